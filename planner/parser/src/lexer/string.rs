//! Text in quotes and in dollars.

use sql_error::SqlResult;
use sqlparser::{ast::DollarQuotedString, tokenizer::Token};

use super::{Lexer, begins_word, line_length};

/// What a backslash means in a string.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Itself.
    Plain,
    /// The beginning of an escape.
    Escaped,
}

impl Lexer<'_> {
    /// A string whose opening quote ends at `ahead`, with what continues it on later lines.
    pub(super) fn string(&mut self, ahead: usize, kind: Kind) -> SqlResult<String> {
        let start = self.at;
        let mut text = String::new();
        let mut ahead = ahead;
        loop {
            match kind {
                Kind::Plain => text.push_str(&self.quoted(ahead, '\'', "unterminated quoted string")?),
                Kind::Escaped => text.push_str(&self.escaped(ahead, start)?),
            }
            match self.continuation() {
                Some(gap) => ahead = gap + 1,
                None => return Ok(text),
            }
        }
    }

    /// Text up to the closing quote, where two quotes stand for one. Reads it together with `ahead` bytes in front.
    pub(super) fn quoted(&mut self, ahead: usize, quote: char, unterminated: &str) -> SqlResult<String> {
        let start = self.at;
        let mut text = String::new();
        let mut at = ahead;
        loop {
            let rest = &self.rest()[at..];
            let Some(length) = rest.find(quote) else {
                return Err(self.error(unterminated, start, self.rest()));
            };
            text.push_str(&rest[..length]);
            at += length + 1;
            if rest[length + 1..].starts_with(quote) {
                text.push(quote);
                at += 1;
                continue;
            }
            self.skip(at);
            return Ok(text);
        }
    }

    /// How far it is to the quote that goes on with a string: there must be a line break in between, and nothing but white
    /// space and comments of one line.
    pub(super) fn continuation(&self) -> Option<usize> {
        let bytes = self.rest().as_bytes();
        let (mut at, mut broken) = (0, false);
        loop {
            match bytes.get(at)? {
                b'\n' | b'\r' => broken = true,
                b' ' | b'\t' | 0x0b | 0x0c => {}
                b'-' if bytes.get(at + 1) == Some(&b'-') => {
                    at += line_length(&self.rest()[at..]);
                    continue;
                }
                b'\'' if broken => return Some(at),
                _ => return None,
            }
            at += 1;
        }
    }

    /// `$tag$…$tag$`; `None` when the dollar begins none.
    pub(super) fn dollar_string(&mut self) -> SqlResult<Option<Token>> {
        let rest = self.rest();
        let inside = |byte: &u8| begins_word(*byte) || byte.is_ascii_digit();
        let length = rest[1..].bytes().take_while(inside).count();
        if self.byte(1 + length) != Some(b'$') {
            return Ok(None);
        }
        let quote = &rest[..length + 2];
        let Some(end) = rest[quote.len()..].find(quote) else {
            return Err(self.error("unterminated dollar-quoted string", self.at, rest));
        };
        let value = rest[quote.len()..quote.len() + end].to_owned();
        self.skip(2 * quote.len() + end);
        let tag = (length > 0).then(|| quote[1..=length].to_owned());
        Ok(Some(Token::DollarQuotedString(DollarQuotedString { value, tag })))
    }
}
