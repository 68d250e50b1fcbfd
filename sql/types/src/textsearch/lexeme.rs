//! Reads lexemes as tsvector and tsquery write them: `'a b':1A,2`, with quotes and backslashes.

use sql_error::{SqlError, SqlResult, SqlState};

use super::vector::{LEXEME_MAX, Place, weight_of};

/// What a lexeme stands in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Within {
    /// Positions may follow.
    Vector,
    /// Operators end it.
    Query,
    /// What a user types into a search box: nothing is special but double quotes.
    Web,
}

/// Characters that no word of a query begins with.
pub(super) fn is_operator(c: char) -> bool {
    matches!(c, '!' | '&' | '|' | '(' | ')' | '<')
}

/// Reads lexemes one after the other.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lexemes<'a> {
    pub(super) source: &'a str,
    pub(super) at: usize,
    pub(super) within: Within,
}

impl<'a> Lexemes<'a> {
    pub(super) fn new(source: &'a str, within: Within) -> Self {
        Self { source, at: 0, within }
    }

    pub(super) fn peek(&self) -> Option<char> {
        self.source[self.at..].chars().next()
    }

    pub(super) fn bump(&mut self) -> Option<char> {
        let c = self.peek()?;
        self.at += c.len_utf8();
        Some(c)
    }

    pub(super) fn skip_spaces(&mut self) {
        while self.peek().is_some_and(char::is_whitespace) {
            self.bump();
        }
    }

    /// 42601 with the whole text.
    pub(super) fn syntax(&self) -> SqlError {
        let kind = if self.within == Within::Vector { "tsvector" } else { "tsquery" };
        SqlError::new(SqlState::SyntaxError, format!("syntax error in {kind}: \"{}\"", self.source))
    }

    /// The next lexeme; `None` at the end.
    pub(super) fn word(&mut self) -> SqlResult<Option<String>> {
        self.skip_spaces();
        let word = match self.peek() {
            None => return Ok(None),
            Some('\'') if self.within != Within::Web => {
                self.bump();
                self.quoted()?
            }
            Some(c) if self.within != Within::Vector && is_operator(c) => return Err(self.syntax()),
            Some(_) => self.plain()?,
        };
        if word.len() > LEXEME_MAX {
            let message = format!("word is too long ({} bytes, max {LEXEME_MAX} bytes)", word.len());
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        Ok(Some(word))
    }

    fn escaped(&mut self) -> SqlResult<char> {
        let missing =
            || SqlError::new(SqlState::SyntaxError, format!("there is no escaped character: \"{}\"", self.source));
        let c = self.peek().ok_or_else(missing)?;
        self.at += c.len_utf8();
        Ok(c)
    }

    fn quoted(&mut self) -> SqlResult<String> {
        let mut word = String::new();
        loop {
            match self.bump() {
                Some('\'') if self.peek() == Some('\'') => {
                    self.bump();
                    word.push('\'');
                }
                Some('\'') if word.is_empty() => return Err(self.syntax()),
                Some('\'') => return Ok(word),
                Some('\\') => word.push(self.escaped()?),
                Some(c) => word.push(c),
                None => return Err(self.syntax()),
            }
        }
    }

    fn plain(&mut self) -> SqlResult<String> {
        let mut word = String::new();
        while let Some(c) = self.peek() {
            let ends = match self.within {
                _ if c.is_whitespace() => true,
                // The first character is part of the word, whatever it is.
                _ if c == ':' => !word.is_empty(),
                Within::Vector => false,
                Within::Query => is_operator(c),
                Within::Web => is_operator(c) || c == '"',
            };
            if ends {
                break;
            }
            self.bump();
            word.push(if c == '\\' && self.within != Within::Web { self.escaped()? } else { c });
        }
        Ok(word)
    }

    /// What may follow a lexeme of a vector: `:1A,2`.
    pub(super) fn places(&mut self) -> SqlResult<Vec<Place>> {
        let mut places = Vec::new();
        if self.peek() != Some(':') {
            return Ok(places);
        }
        loop {
            self.bump();
            places.push(self.place()?);
            if self.peek() != Some(',') {
                return Ok(places);
            }
        }
    }

    fn place(&mut self) -> SqlResult<Place> {
        let rest = &self.source[self.at..];
        let digits = rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len());
        if digits == 0 {
            return Err(self.syntax());
        }
        let position = rest[..digits].parse::<u32>().unwrap_or(u32::MAX);
        if position == 0 {
            let message = format!("wrong position info in tsvector: \"{}\"", self.source);
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        self.at += digits;
        let mut weight = None;
        while let Some(c) = self.peek().filter(|c| *c != ',' && !c.is_whitespace()) {
            if !c.is_ascii_digit() {
                let found = if c == '*' { Some(3) } else { weight_of(c) };
                // D is the weight of what has none, so it may be followed by another.
                if weight.is_some_and(|weight| weight != 0) || found.is_none() {
                    return Err(self.syntax());
                }
                weight = found;
            }
            self.bump();
        }
        Ok(Place::new(position, weight.unwrap_or(0)))
    }
}

/// Appends a lexeme in quotes.
pub(super) fn write_quoted(text: &str, out: &mut String) {
    crate::text::write_quoted(text, '\'', out);
}
