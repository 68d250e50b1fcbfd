//! Reads queries: as tsquery writes them, and as users type them.

use sql_error::SqlResult;

use super::{
    lexeme::{Lexemes, Within, is_operator},
    query::{Item, Word, distance},
    vector::weight_of,
};

/// A part of a query while it is read.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Part {
    Item(Item),
    /// An operand of which nothing is left.
    Stop,
}

/// What appends an operand: the word's lexemes, or [`Part::Stop`].
pub(super) trait Operands {
    /// Appends one operand in postfix order.
    fn push(&mut self, word: Word, parts: &mut Vec<Part>) -> SqlResult<()>;
}

/// Words as they stand.
pub(super) struct Literal;

impl Operands for Literal {
    fn push(&mut self, word: Word, parts: &mut Vec<Part>) -> SqlResult<()> {
        parts.push(Part::Item(Item::Word(word)));
        Ok(())
    }
}

/// Parentheses within each other and operators before their operand.
const PENDING_MAX: usize = 1 << 16;

/// What waits for its right operand.
#[derive(Clone, Debug)]
enum Pending {
    Operator(Item),
    Parenthesis,
}

struct Reader<'a, 'o> {
    text: Lexemes<'a>,
    operands: &'o mut dyn Operands,
    parts: Vec<Part>,
    pending: Vec<Pending>,
}

/// Reads the text of a tsquery into postfix order.
pub(super) fn parse(text: &str, operands: &mut dyn Operands) -> SqlResult<Vec<Part>> {
    let text = Lexemes::new(text, Within::Query);
    let mut reader = Reader { text, operands, parts: Vec::new(), pending: Vec::new() };
    reader.text.skip_spaces();
    if reader.text.peek().is_none() {
        return Ok(reader.parts);
    }
    loop {
        reader.operand()?;
        if !reader.operator()? {
            return Ok(reader.parts);
        }
    }
}

impl Reader<'_, '_> {
    /// Reads prefix operators, opening parentheses and a word.
    fn operand(&mut self) -> SqlResult<()> {
        loop {
            self.text.skip_spaces();
            let pending = match self.text.peek() {
                Some('!') => Pending::Operator(Item::Not),
                Some('(') => Pending::Parenthesis,
                None => {
                    let message = format!("no operand in tsquery: \"{}\"", self.text.source);
                    return Err(sql_error::SqlError::new(sql_error::SqlState::SyntaxError, message));
                }
                Some(':') => return Err(self.text.syntax()),
                Some(_) => break,
            };
            self.text.bump();
            if self.pending.len() >= PENDING_MAX {
                return Err(sql_error::SqlError::new(
                    sql_error::SqlState::StatementTooComplex,
                    "stack depth limit exceeded",
                ));
            }
            self.pending.push(pending);
        }
        let text = self.text.word()?.ok_or_else(|| self.text.syntax())?;
        let (weights, prefix) = self.flags();
        self.operands.push(Word { text: text.into(), weights, prefix }, &mut self.parts)
    }

    /// `:*AB` behind a word.
    fn flags(&mut self) -> (u8, bool) {
        let (mut weights, mut prefix) = (0, false);
        if self.text.peek() == Some(':') {
            self.text.bump();
            while let Some(c) = self.text.peek() {
                match weight_of(c) {
                    Some(weight) => weights |= 1 << weight,
                    None if c == '*' => prefix = true,
                    None => break,
                }
                self.text.bump();
            }
        }
        (weights, prefix)
    }

    /// Reads closing parentheses and an operator between operands; false at the end.
    fn operator(&mut self) -> SqlResult<bool> {
        loop {
            self.text.skip_spaces();
            let item = match self.text.peek() {
                Some(')') => {
                    self.text.bump();
                    self.close()?;
                    continue;
                }
                None => {
                    self.reduce(0);
                    return if self.pending.is_empty() { Ok(false) } else { Err(self.text.syntax()) };
                }
                Some('&') => Item::And,
                Some('|') => Item::Or,
                Some('<') => self.phrase()?,
                Some(_) => return Err(self.text.syntax()),
            };
            self.text.bump();
            self.reduce(item.priority());
            self.pending.push(Pending::Operator(item));
            return Ok(true);
        }
    }

    /// `<->` or `<2>`, up to before its end.
    fn phrase(&mut self) -> SqlResult<Item> {
        self.text.bump();
        let rest = &self.text.source[self.text.at..];
        let (length, found) = match rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len()) {
            0 if rest.starts_with('-') => (1, 1),
            0 => return Err(self.text.syntax()),
            digits => (digits, rest[..digits].parse().unwrap_or(i64::MAX)),
        };
        let found = distance(found)?;
        self.text.at += length;
        if self.text.peek() == Some('>') { Ok(Item::Phrase(found)) } else { Err(self.text.syntax()) }
    }

    /// Applies waiting operators that bind at least this strongly.
    fn reduce(&mut self, priority: u8) {
        while let Some(Pending::Operator(item)) =
            self.pending.pop_if(|pending| matches!(pending, Pending::Operator(item) if item.priority() >= priority))
        {
            self.parts.push(Part::Item(item));
        }
    }

    fn close(&mut self) -> SqlResult<()> {
        self.reduce(0);
        match self.pending.pop() {
            Some(_) => Ok(()),
            None => Err(self.text.syntax()),
        }
    }
}

/// Reads what a user types into a search box: words, phrases in double quotes, `or`, and `-` for not.
pub(super) fn parse_web(text: &str, operands: &mut dyn Operands) -> SqlResult<Vec<Part>> {
    let mut text = Lexemes::new(text, Within::Web);
    let mut reader = Reader { text, operands, parts: Vec::new(), pending: Vec::new() };
    loop {
        let negations = web_operand(&mut text, reader.operands, &mut reader.parts)?;
        let Some(negations) = negations else {
            if !reader.pending.is_empty() {
                reader.parts.push(Part::Stop);
            }
            reader.reduce(0);
            return Ok(reader.parts);
        };
        reader.parts.extend(std::iter::repeat_n(Part::Item(Item::Not), negations));
        while text.peek().is_some_and(|c| c.is_whitespace() || is_operator(c)) {
            text.bump();
        }
        if text.peek().is_none() {
            reader.reduce(0);
            return Ok(reader.parts);
        }
        let item = if takes_or(&mut text) { Item::Or } else { Item::And };
        reader.reduce(item.priority());
        reader.pending.push(Pending::Operator(item));
    }
}

/// Reads a word or phrase with the signs before it and says how many of these deny it; `None` at the end.
fn web_operand(text: &mut Lexemes<'_>, operands: &mut dyn Operands, parts: &mut Vec<Part>) -> SqlResult<Option<usize>> {
    let mut negations = 0;
    loop {
        text.skip_spaces();
        let word = match text.peek() {
            None if negations == 0 => return Ok(None),
            None => {
                parts.push(Part::Stop);
                return Ok(Some(negations));
            }
            Some('-') => {
                text.bump();
                negations += 1;
                continue;
            }
            Some('"') => {
                text.bump();
                let rest = &text.source[text.at..];
                let end = rest.find('"').unwrap_or(rest.len());
                text.at = (text.at + end + 1).min(text.source.len());
                rest[..end].to_owned()
            }
            Some(c) if is_operator(c) => {
                text.bump();
                continue;
            }
            Some(_) => text.word()?.unwrap_or_default(),
        };
        operands.push(Word { text: word.into(), weights: 0, prefix: false }, parts)?;
        return Ok(Some(negations));
    }
}

/// Takes the word `or` if an operand may follow.
fn takes_or(text: &mut Lexemes<'_>) -> bool {
    let rest = &text.source[text.at..];
    let Some((word, after)) = rest.split_at_checked(2) else { return false };
    let joined = after.starts_with(|c: char| matches!(c, '-' | '_') || c.is_alphanumeric());
    let found = word.eq_ignore_ascii_case("or") && !joined && !after.trim_start().is_empty();
    if found {
        text.at += 2;
    }
    found
}
