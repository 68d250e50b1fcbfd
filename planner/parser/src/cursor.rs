//! Reading a statement's tokens one after the other.

use plan::limits::{DEPTH_MAX, NESTING_MAX, too_deep};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{self, helpers::attached_token::AttachedToken},
    tokenizer::{Span, Token, TokenWithSpan},
};
use types::interrupt;

use crate::{Positions, error};

/// Stack that must be left for one level of nesting.
const STACK_AHEAD: usize = 256 << 10;
/// Stack that is added when less is left.
const STACK_MORE: usize = 4 << 20;

/// A place in the tokens of one statement.
pub(crate) struct Cursor<'t> {
    tokens: &'t [TokenWithSpan],
    at: usize,
    /// Constructs around the present place.
    depth: usize,
    /// Depth of the deepest leaf that the innermost construct has so far, counted from the statement's root.
    deepest: usize,
    /// Subqueries without an alias so far.
    pub unnamed: usize,
    pub positions: &'t Positions<'t>,
}

impl<'t> Cursor<'t> {
    pub(crate) fn new(tokens: &'t [TokenWithSpan], positions: &'t Positions<'t>) -> Self {
        Self { tokens, at: 0, depth: 0, deepest: 0, unnamed: 0, positions }
    }

    /// Reads other tokens, as far within other constructs as this one.
    pub(crate) fn within<'s>(&'s self, tokens: &'s [TokenWithSpan]) -> Cursor<'s> {
        Cursor {
            tokens,
            at: 0,
            depth: self.depth,
            deepest: self.depth,
            unnamed: self.unnamed,
            positions: self.positions,
        }
    }

    /// The tokens that were not read yet.
    pub(crate) fn rest(&self) -> &'t [TokenWithSpan] {
        &self.tokens[self.at..]
    }

    /// The text of the tokens that were not read yet.
    pub(crate) fn rest_text(&self) -> &'t str {
        text_of(self.rest(), self.positions)
    }

    pub(crate) fn at_end(&self) -> bool {
        self.at == self.tokens.len()
    }

    pub(crate) fn peek(&self) -> Option<&'t Token> {
        self.tokens.get(self.at).map(|token| &token.token)
    }

    /// A token further on.
    pub(crate) fn peek_at(&self, ahead: usize) -> Option<&'t Token> {
        self.tokens.get(self.at + ahead).map(|token| &token.token)
    }

    /// The next token with its place, as syntax trees keep it.
    pub(crate) fn token(&self) -> AttachedToken {
        self.tokens.get(self.at).map_or_else(AttachedToken::empty, |token| AttachedToken(token.clone()))
    }

    /// Where the next token is.
    pub(crate) fn span(&self) -> Span {
        self.tokens.get(self.at).map_or_else(Span::empty, |token| token.span)
    }

    /// Reads one level of nesting, on a stack of sufficient size.
    pub(crate) fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> SqlResult<T>) -> SqlResult<T> {
        if self.depth == NESTING_MAX {
            return Err(too_deep());
        }
        interrupt::check()?;
        self.depth += 1;
        let beside = std::mem::replace(&mut self.deepest, self.depth);
        let result = stacker::maybe_grow(STACK_AHEAD, STACK_MORE, || read(self));
        self.deepest = self.deepest.max(beside);
        self.depth -= 1;
        result
    }

    /// Counts a node that is put above what the innermost construct has so far, as a loop does that builds a chain.
    pub(crate) fn deepen(&mut self) -> SqlResult<()> {
        self.deepest += 1;
        if self.deepest > DEPTH_MAX { Err(too_deep()) } else { Ok(()) }
    }

    pub(crate) fn next(&mut self) -> Option<&'t Token> {
        let token = self.peek();
        self.at += usize::from(token.is_some());
        token
    }

    /// "syntax error at or near" the next token.
    pub(crate) fn error<T>(&self) -> SqlResult<T> {
        Err(match self.tokens.get(self.at) {
            Some(token) => error::near(token, self.positions),
            None => error::behind(self.tokens, self.positions),
        })
    }

    /// An error about the token that was read last, with its position.
    pub(crate) fn blame(&self, error: SqlError) -> SqlError {
        match self.at.checked_sub(1).and_then(|at| self.tokens.get(at)) {
            Some(token) => error.with_position(self.positions.of(token.span.start)),
            None => error,
        }
    }

    /// Whether the words follow; nothing is read.
    pub(crate) fn looking_at(&self, words: &[&str]) -> bool {
        words.iter().enumerate().all(|(ahead, word)| self.is_word(ahead, word))
    }

    pub(crate) fn is_word(&self, ahead: usize, expected: &str) -> bool {
        matches!(self.tokens.get(self.at + ahead).map(|token| &token.token),
            Some(Token::Word(word)) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(expected))
    }

    /// Reads the word if it is next.
    pub(crate) fn take(&mut self, word: &str) -> bool {
        self.take_all(&[word])
    }

    /// Reads the words if they are next.
    pub(crate) fn take_all(&mut self, words: &[&str]) -> bool {
        let found = self.looking_at(words);
        if found {
            self.at += words.len();
        }
        found
    }

    /// Reads any one of the words if it is next.
    pub(crate) fn take_any(&mut self, words: &[&str]) -> bool {
        words.iter().any(|word| self.take(word))
    }

    pub(crate) fn expect(&mut self, word: &str) -> SqlResult<()> {
        if self.take(word) { Ok(()) } else { self.error() }
    }

    pub(crate) fn take_token(&mut self, token: &Token) -> bool {
        let found = self.peek() == Some(token);
        self.at += usize::from(found);
        found
    }

    pub(crate) fn expect_token(&mut self, token: &Token) -> SqlResult<()> {
        if self.take_token(token) { Ok(()) } else { self.error() }
    }

    /// IF EXISTS
    pub(crate) fn take_if_exists(&mut self) -> bool {
        self.take_all(&["if", "exists"])
    }

    /// IF NOT EXISTS
    pub(crate) fn take_if_not_exists(&mut self) -> bool {
        self.take_all(&["if", "not", "exists"])
    }

    /// A name, folded to lower case unless quoted.
    pub(crate) fn name(&mut self) -> SqlResult<String> {
        match self.peek() {
            Some(Token::Word(word)) if matches!(word.quote_style, None | Some('"')) => {
                self.at += 1;
                Ok(if word.quote_style.is_some() { word.value.clone() } else { word.value.to_ascii_lowercase() })
            }
            _ => self.error(),
        }
    }

    /// A possibly qualified name.
    pub(crate) fn qualified_name(&mut self) -> SqlResult<Vec<String>> {
        let mut parts = vec![self.name()?];
        while self.take_token(&Token::Period) {
            parts.push(self.name()?);
        }
        Ok(parts)
    }

    /// Names separated by commas.
    pub(crate) fn names(&mut self) -> SqlResult<Vec<String>> {
        self.list(Self::name)
    }

    /// One or more of something, separated by commas.
    pub(crate) fn list<T>(&mut self, mut read: impl FnMut(&mut Self) -> SqlResult<T>) -> SqlResult<Vec<T>> {
        let mut items = vec![read(self)?];
        while self.take_token(&Token::Comma) {
            items.push(read(self)?);
        }
        Ok(items)
    }

    /// A string literal.
    pub(crate) fn string(&mut self) -> SqlResult<String> {
        match self.peek() {
            Some(Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text)) => {
                self.at += 1;
                Ok(text.clone())
            }
            Some(Token::DollarQuotedString(ast::DollarQuotedString { value, .. })) => {
                self.at += 1;
                Ok(value.clone())
            }
            _ => self.error(),
        }
    }

    /// An integer with an optional sign.
    pub(crate) fn integer(&mut self) -> SqlResult<i64> {
        let before = self.at;
        let negative = self.take_token(&Token::Minus);
        if !negative {
            self.take_token(&Token::Plus);
        }
        if let Some(Token::Number(digits, _)) = self.peek() {
            let signed = if negative { format!("-{digits}") } else { digits.clone() };
            if let Ok(value) = signed.parse() {
                self.at += 1;
                return Ok(value);
            }
        }
        self.at = before;
        self.error()
    }

    /// ON / OFF / TRUE / FALSE / 1 / 0; true when nothing of the kind follows.
    pub(crate) fn flag(&mut self) -> bool {
        if self.take_any(&["off", "false"]) {
            return false;
        }
        match self.peek() {
            Some(Token::Number(digits, _)) => {
                self.at += 1;
                digits != "0"
            }
            Some(Token::SingleQuotedString(text)) => {
                self.at += 1;
                !matches!(text.to_lowercase().as_str(), "off" | "false" | "0" | "no")
            }
            _ => {
                self.take_any(&["on", "true"]);
                true
            }
        }
    }

    /// The value of an option in a list, which must be boolean if there is one.
    pub(crate) fn boolean(&mut self, option: &str) -> SqlResult<bool> {
        let text = match self.peek() {
            None | Some(Token::Comma) => return Ok(true),
            Some(Token::Word(word)) => &word.value,
            Some(Token::Number(text, _) | Token::SingleQuotedString(text)) => text,
            Some(_) => return self.error(),
        };
        self.at += 1;
        match text.to_ascii_lowercase().as_str() {
            "true" | "on" | "1" => Ok(true),
            "false" | "off" | "0" => Ok(false),
            _ => Err(SqlError::new(SqlState::SyntaxError, format!("{option} requires a Boolean value"))),
        }
    }

    /// The tokens up to the bracket that closes the one just read, which is read too.
    pub(crate) fn inside_brackets(&mut self) -> SqlResult<&'t [TokenWithSpan]> {
        let start = self.at;
        let mut depth = 1usize;
        while let Some(token) = self.next() {
            match token {
                Token::LParen => depth += 1,
                Token::RParen => depth -= 1,
                _ => {}
            }
            if depth == 0 {
                return Ok(&self.tokens[start..self.at - 1]);
            }
        }
        self.error()
    }

    pub(crate) fn expect_end(&self) -> SqlResult<()> {
        if self.at_end() { Ok(()) } else { self.error() }
    }
}

/// The text that tokens were read from.
pub(crate) fn text_of<'t>(tokens: &[TokenWithSpan], positions: &Positions<'t>) -> &'t str {
    match (tokens.first(), tokens.last()) {
        (Some(first), Some(last)) => {
            let start = positions.offset(first.span.start);
            &positions.text()[start..positions.offset(last.span.end).max(start)]
        }
        _ => "",
    }
}
