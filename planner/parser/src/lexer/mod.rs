//! SQL text to tokens, by PostgreSQL's lexical rules.
//!
//! Makes the tokens of `sqlparser`, which the rest of the parser reads. White space and comments are left out; string
//! literals come with their escapes resolved, and continued ones as one.

mod conforming;
mod escape;
mod operator;
mod redact;
mod shape;
mod string;
mod unicode;

pub use conforming::{conforming_body, conforming_text};
use plan::limits::TOKENS_MAX;
pub use redact::{redact, redact_whole, without_secrets};
pub use shape::{Shape, shape};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan};
use types::interrupt;

use crate::Positions;

/// Tokens for which room is made at first: a long text may be one literal.
const TOKENS_AHEAD: usize = 4096;

/// Bytes of a name; what is longer is cut off.
const NAME_BYTES_MAX: usize = 63;

/// The tokens of a text.
///
/// # Errors
/// 42601 for what is no token, 22025 and 22021 for bad escapes, 54000 for too many tokens.
pub(crate) fn tokens(positions: &Positions<'_>) -> SqlResult<Vec<TokenWithSpan>> {
    let text = positions.text();
    let place = Location { line: 1, column: 1 };
    let mut lexer = Lexer { text, at: 0, place, plain: string::Kind::Plain, positions };
    // A token takes a hundred times the memory of its text, so too many are refused before any is kept.
    if text.len() > TOKENS_MAX {
        lexer.clone().check_count()?;
    }
    // A token takes about five bytes.
    let mut tokens = Vec::with_capacity((text.len() / 5 + 1).min(TOKENS_AHEAD));
    while let Some(token) = lexer.next()? {
        interrupt::check()?;
        tokens.push(token);
    }
    Ok(tokens)
}

/// A place in the text.
#[derive(Clone)]
struct Lexer<'t> {
    text: &'t str,
    /// Byte offset.
    at: usize,
    /// The same as line and column.
    place: Location,
    /// What a backslash means in strings without a letter in front.
    plain: string::Kind,
    positions: &'t Positions<'t>,
}

impl<'t> Lexer<'t> {
    fn rest(&self) -> &'t str {
        &self.text[self.at..]
    }

    fn byte(&self, ahead: usize) -> Option<u8> {
        self.text.as_bytes().get(self.at + ahead).copied()
    }

    fn check_count(mut self) -> SqlResult<()> {
        for _ in 0..=TOKENS_MAX {
            interrupt::check()?;
            if self.next()?.is_none() {
                return Ok(());
            }
        }
        let message = format!("query string has more than {TOKENS_MAX} tokens");
        Err(SqlError::new(SqlState::ProgramLimitExceeded, message).with_hint("Use COPY for many rows."))
    }

    /// Goes on by some bytes.
    fn skip(&mut self, length: usize) {
        for byte in &self.text.as_bytes()[self.at..self.at + length] {
            match byte {
                b'\n' => self.place = Location { line: self.place.line + 1, column: 1 },
                // Bytes inside of a character.
                0x80..=0xBF => {}
                _ => self.place.column += 1,
            }
        }
        self.at += length;
    }

    fn next(&mut self) -> SqlResult<Option<TokenWithSpan>> {
        self.skip_space()?;
        let start = self.place;
        let Some(first) = self.byte(0) else { return Ok(None) };
        let token = match first {
            b'a'..=b'z' | b'A'..=b'Z' | b'_' | 0x80.. => self.word_or_string()?,
            b'0'..=b'9' => self.number()?,
            b'.' if self.byte(1).is_some_and(|next| next.is_ascii_digit()) => self.number()?,
            b'\'' => Token::SingleQuotedString(self.string(1, self.plain)?),
            b'"' => self.quoted_name()?,
            b'$' => self.dollar()?,
            _ => self.symbol(),
        };
        Ok(Some(TokenWithSpan::new(token, Span::new(start, self.place))))
    }

    /// Skips white space and comments, which may be nested.
    fn skip_space(&mut self) -> SqlResult<()> {
        loop {
            let rest = self.rest();
            let space = rest.len() - rest.trim_start_matches([' ', '\t', '\n', '\r', '\x0b', '\x0c']).len();
            self.skip(space);
            if self.rest().starts_with("--") {
                self.skip(line_length(self.rest()));
            } else if self.rest().starts_with("/*") {
                let length = self.comment_length()?;
                self.skip(length);
            } else {
                return Ok(());
            }
        }
    }

    fn comment_length(&self) -> SqlResult<usize> {
        let (mut depth, mut at) = (0usize, 0);
        let bytes = self.rest().as_bytes();
        while let Some(pair) = bytes.get(at..at + 2) {
            match pair {
                b"/*" => depth += 1,
                b"*/" => depth -= 1,
                _ => {
                    at += 1;
                    continue;
                }
            }
            at += 2;
            if depth == 0 {
                return Ok(at);
            }
        }
        Err(self.error("unterminated /* comment", self.at, self.rest()))
    }

    /// An error with the text that it is about.
    fn error(&self, what: &str, offset: usize, near: &str) -> SqlError {
        SqlError::new(SqlState::SyntaxError, format!("{what} at or near \"{near}\""))
            .with_position(self.positions.position(offset))
    }

    /// A name, a keyword, or a string with letters in front.
    fn word_or_string(&mut self) -> SqlResult<Token> {
        let quote = self.byte(1) == Some(b'\'');
        match self.byte(0) {
            Some(b'e' | b'E') if quote => self.string(2, string::Kind::Escaped).map(Token::SingleQuotedString),
            Some(b'b' | b'B') if quote => self.string(2, string::Kind::Plain).map(Token::SingleQuotedByteStringLiteral),
            Some(b'x' | b'X') if quote => self.string(2, string::Kind::Plain).map(Token::HexStringLiteral),
            Some(b'n' | b'N') if quote => self.string(2, string::Kind::Plain).map(Token::NationalStringLiteral),
            Some(b'u' | b'U') if self.byte(1) == Some(b'&') && matches!(self.byte(2), Some(b'\'' | b'"')) => {
                self.unicode()
            }
            _ => {
                let length = word_length(self.rest());
                let word = cut(&self.rest()[..length]);
                self.skip(length);
                Ok(Token::make_word(word, None))
            }
        }
    }

    fn quoted_name(&mut self) -> SqlResult<Token> {
        let name = self.quoted(1, '"', "unterminated quoted identifier")?;
        if name.is_empty() {
            return Err(self.error("zero-length delimited identifier", self.at - 2, "\"\""));
        }
        Ok(Token::make_word(cut(&name), Some('"')))
    }

    /// An integer, a number with fraction or exponent. Letters behind it are an error.
    fn number(&mut self) -> SqlResult<Token> {
        let bytes = self.rest().as_bytes();
        let digits = |from: usize| bytes[from..].iter().take_while(|byte| matches!(byte, b'0'..=b'9' | b'_')).count();
        if let [b'0', b'x' | b'X' | b'o' | b'O' | b'b' | b'B', ..] = bytes {
            return self.spelled_number(word_length(self.rest()));
        }
        let mut length = digits(0);
        // `1..2` is no number with a fraction.
        if bytes.get(length) == Some(&b'.') && bytes.get(length + 1) != Some(&b'.') {
            length += 1 + digits(length + 1);
        }
        let mut junk = false;
        if matches!(bytes.get(length), Some(b'e' | b'E')) {
            let signed = usize::from(matches!(bytes.get(length + 1), Some(b'+' | b'-')));
            match digits(length + 1 + signed) {
                0 => {
                    junk = true;
                    length += 1 + signed;
                }
                exponent => length += 1 + signed + exponent,
            }
        }
        if !junk && bytes.get(length).copied().is_some_and(begins_word) {
            junk = true;
            length += word_length(&self.rest()[length..]);
        }
        let text = &self.rest()[..length];
        if junk {
            return Err(self.error("trailing junk after numeric literal", self.at, text));
        }
        if text.contains('_') {
            return self.spelled_number(length);
        }
        self.skip(length);
        Ok(Token::Number(text.to_owned(), false))
    }

    /// A number of so many bytes that has a radix or underscores.
    fn spelled_number(&mut self, length: usize) -> SqlResult<Token> {
        let text = &self.rest()[..length];
        let digits = types::text::plain_digits(text)
            .ok_or_else(|| self.error("trailing junk after numeric literal", self.at, text))?;
        self.skip(length);
        Ok(Token::Number(digits, false))
    }

    /// A parameter or a string in dollars.
    fn dollar(&mut self) -> SqlResult<Token> {
        let rest = self.rest();
        let digits = rest[1..].bytes().take_while(u8::is_ascii_digit).count();
        if digits > 0 {
            let length = 1 + digits;
            if self.byte(length).is_some_and(begins_word) {
                let length = length + word_length(&rest[length..]);
                return Err(self.error("trailing junk after parameter", self.at, &rest[..length]));
            }
            self.skip(length);
            return Ok(Token::Placeholder(rest[..length].to_owned()));
        }
        match self.dollar_string()? {
            Some(token) => Ok(token),
            None => {
                self.skip(1);
                Ok(Token::Char('$'))
            }
        }
    }
}

/// Bytes of a line without its end.
fn line_length(text: &str) -> usize {
    text.find(['\n', '\r']).unwrap_or(text.len())
}

fn begins_word(byte: u8) -> bool {
    byte.is_ascii_alphabetic() || byte == b'_' || byte >= 0x80
}

fn word_length(text: &str) -> usize {
    text.bytes().take_while(|byte| begins_word(*byte) || byte.is_ascii_digit() || *byte == b'$').count()
}

/// A name as far as it counts.
fn cut(name: &str) -> &str {
    &name[..name.floor_char_boundary(NAME_BYTES_MAX)]
}
