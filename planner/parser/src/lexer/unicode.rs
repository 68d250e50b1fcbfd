//! `U&'…'` and `U&"…"`, with UESCAPE or without.

use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Token;

use super::{Lexer, conforming::unsafe_string, cut, escape::surrogates, string::Kind};

impl Lexer<'_> {
    pub(super) fn unicode(&mut self) -> SqlResult<Token> {
        let is_name = self.byte(2) == Some(b'"');
        let inside = self.at + 3;
        let raw = match is_name {
            true => self.quoted(3, '"', "unterminated quoted identifier")?,
            false if self.plain == Kind::Escaped => {
                return Err(unsafe_string().with_position(self.positions.position(self.at)));
            }
            false => self.string(3, Kind::Plain)?,
        };
        if is_name && raw.is_empty() {
            return Err(self.error("zero-length delimited identifier", inside - 3, &self.text[inside - 3..self.at]));
        }
        let escape = self.unicode_escape()?.unwrap_or('\\');
        let text = self.resolve(&raw, escape, inside)?;
        Ok(match is_name {
            true => Token::make_word(cut(&text), Some('"')),
            false => Token::SingleQuotedString(text),
        })
    }

    /// The character of `UESCAPE '!'`, if it is next.
    fn unicode_escape(&mut self) -> SqlResult<Option<char>> {
        let mut ahead = self.clone();
        let is_word = |token: &Token| matches!(token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case("uescape"));
        if !ahead.next()?.is_some_and(|next| is_word(&next.token)) {
            return Ok(None);
        }
        ahead.skip_space()?;
        let start = ahead.at;
        let next = ahead.next()?;
        let near = &self.text[start..ahead.at];
        let Some(Token::SingleQuotedString(text)) = next.map(|next| next.token) else {
            return Err(self.error("UESCAPE must be followed by a simple string literal", start, near));
        };
        let mut characters = text.chars();
        match (characters.next(), characters.next()) {
            (Some(escape), None) if may_escape(escape) => {
                *self = ahead;
                Ok(Some(escape))
            }
            _ => Err(self.error("invalid Unicode escape character", start, near)),
        }
    }

    /// The text with `\0041` and `\+000041` resolved; `inside` is where it began.
    fn resolve(&self, raw: &str, escape: char, inside: usize) -> SqlResult<String> {
        let refuse = |what: &str, at: usize| {
            let error = SqlError::new(SqlState::SyntaxError, what.to_owned());
            Err(error.with_position(self.positions.position(inside + at)))
        };
        let mut text = String::with_capacity(raw.len());
        let mut at = 0;
        while let Some(next) = raw[at..].chars().next() {
            let behind = &raw[at + next.len_utf8()..];
            if next != escape {
                text.push(next);
                at += next.len_utf8();
                continue;
            }
            if behind.starts_with(escape) {
                text.push(escape);
                at += 2 * escape.len_utf8();
                continue;
            }
            let Some((code, length)) = code(behind) else {
                return refuse("invalid Unicode escape", at)
                    .map_err(|error| error.with_hint("Unicode escapes must be \\XXXX or \\+XXXXXX."));
            };
            let end = at + escape.len_utf8() + length;
            if let Some(character) = char::from_u32(code) {
                text.push(character);
                at = end;
                continue;
            }
            if !(0xD800..0xE000).contains(&code) {
                return refuse("invalid Unicode escape value", at);
            }
            let second = raw[end..].strip_prefix(escape).and_then(self::code);
            match second.and_then(|(low, length)| Some((surrogates(code, low)?, length))) {
                Some((character, length)) => {
                    text.push(character);
                    at = end + escape.len_utf8() + length;
                }
                None => return refuse("invalid Unicode surrogate pair", end),
            }
        }
        Ok(text)
    }
}

/// The number behind an escape character and the length of its digits.
fn code(text: &str) -> Option<(u32, usize)> {
    let (digits, length) = match text.strip_prefix('+') {
        Some(long) => (long.get(..6)?, 7),
        None => (text.get(..4)?, 4),
    };
    let plain = digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    plain.then(|| u32::from_str_radix(digits, 16).ok().map(|code| (code, length))).flatten()
}

fn may_escape(character: char) -> bool {
    !character.is_ascii_hexdigit() && !matches!(character, '+' | '\'' | '"') && !character.is_ascii_whitespace()
}
