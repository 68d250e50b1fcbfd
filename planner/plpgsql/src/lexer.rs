//! A function's body as tokens.
//!
//! Only what tells statements apart is told apart here: SQL is cut out of the text between tokens and lexed again by its
//! own parser. Comments are skipped. An unterminated string or comment is an error at its beginning.

use sql_error::{SqlError, SqlResult, SqlState};

/// What a token is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A name or keyword, in lower case.
    Word(String),
    /// A quoted name.
    Quoted(String),
    /// A string literal of any kind, with its value as far as no escape is in it.
    Text(String),
    /// A number.
    Number,
    /// `$1`
    Parameter(usize),
    /// Punctuation: one character, or `:=`, `..`, `<<`, `>>`, `=>`.
    Symbol(&'static str),
    /// Any other character.
    Other,
    /// Behind the last token.
    End,
}

/// A token and its place in the text.
#[derive(Clone, Debug)]
pub(crate) struct Token {
    pub(crate) kind: Kind,
    pub(crate) start: usize,
    pub(crate) end: usize,
}

/// Symbols of several characters come first.
const SYMBOLS: [&str; 18] =
    [":=", "..", "<<", ">>", "=>", "::", ";", ",", "(", ")", "[", "]", ".", "=", "#", "%", ":", "<"];

struct Lexer<'t> {
    text: &'t str,
    at: usize,
}

/// The tokens of a text, with [`Kind::End`] last.
pub(crate) fn tokens(text: &str) -> SqlResult<Vec<Token>> {
    let mut lexer = Lexer { text, at: 0 };
    let mut tokens = Vec::with_capacity(text.len() / 5 + 1);
    loop {
        lexer.skip_blanks()?;
        let start = lexer.at;
        let kind = lexer.next()?;
        let ended = kind == Kind::End;
        tokens.push(Token { kind, start, end: lexer.at });
        if ended {
            return Ok(tokens);
        }
    }
}

impl Lexer<'_> {
    fn rest(&self) -> &str {
        &self.text[self.at..]
    }

    fn skip_blanks(&mut self) -> SqlResult<()> {
        loop {
            let rest = self.rest();
            let blank = rest.len() - rest.trim_start().len();
            self.at += blank;
            let rest = self.rest();
            if rest.starts_with("--") {
                self.at += rest.find('\n').unwrap_or(rest.len());
            } else if rest.starts_with("/*") {
                self.at += comment_length(rest).ok_or_else(|| self.unterminated("/* comment"))?;
            } else {
                return Ok(());
            }
        }
    }

    fn unterminated(&self, what: &str) -> SqlError {
        let message = format!("unterminated {what} at or near \"{}\"", self.rest());
        SqlError::new(SqlState::SyntaxError, message).with_position(position(self.text, self.at))
    }

    fn next(&mut self) -> SqlResult<Kind> {
        let rest = self.rest();
        let Some(first) = rest.chars().next() else { return Ok(Kind::End) };
        if let Some(length) = escaped_prefix(rest) {
            return self.string(length, rest.as_bytes()[0].eq_ignore_ascii_case(&b'e'));
        }
        match first {
            '\'' => self.string(0, false),
            '"' => self.quoted(),
            '$' => self.dollar(),
            c if c.is_alphabetic() || c == '_' => {
                let end = rest.find(|c: char| !(c.is_alphanumeric() || matches!(c, '_' | '$'))).unwrap_or(rest.len());
                let word = rest[..end].to_ascii_lowercase();
                self.at += end;
                Ok(Kind::Word(word))
            }
            c if c.is_ascii_digit() => {
                self.at += number_length(rest);
                Ok(Kind::Number)
            }
            _ => {
                let symbol = SYMBOLS.into_iter().find(|symbol| rest.starts_with(symbol));
                self.at += symbol.map_or(first.len_utf8(), str::len);
                Ok(symbol.map_or(Kind::Other, Kind::Symbol))
            }
        }
    }

    /// A string whose quote stands behind a prefix of this length.
    fn string(&mut self, prefix: usize, escapes: bool) -> SqlResult<Kind> {
        let rest = &self.rest()[prefix + 1..];
        let end = closing(rest, '\'', escapes).ok_or_else(|| self.unterminated("quoted string"))?;
        let value = rest[..end].replace("''", "'");
        self.at += prefix + end + 2;
        Ok(Kind::Text(value))
    }

    fn quoted(&mut self) -> SqlResult<Kind> {
        let rest = &self.rest()[1..];
        let end = closing(rest, '"', false).ok_or_else(|| self.unterminated("quoted identifier"))?;
        let name = rest[..end].replace("\"\"", "\"");
        self.at += end + 2;
        Ok(Kind::Quoted(name))
    }

    /// `$1` or a dollar-quoted string.
    fn dollar(&mut self) -> SqlResult<Kind> {
        let rest = self.rest();
        let digits = rest[1..].bytes().take_while(u8::is_ascii_digit).count();
        if digits > 0 {
            let number = rest[1..=digits].parse().unwrap_or(usize::MAX);
            self.at += digits + 1;
            return Ok(Kind::Parameter(number));
        }
        let tag = rest[1..].find(|c: char| !(c.is_alphanumeric() || c == '_')).unwrap_or(rest.len() - 1);
        if !rest[1 + tag..].starts_with('$') {
            self.at += 1;
            return Ok(Kind::Other);
        }
        let quote = &rest[..tag + 2];
        let inside = &rest[quote.len()..];
        let end = inside.find(quote).ok_or_else(|| self.unterminated("dollar-quoted string"))?;
        let value = inside[..end].to_owned();
        let length = end + 2 * quote.len();
        self.at += length;
        Ok(Kind::Text(value))
    }
}

/// Length of the `E`, `B`, `X`, `N` or `U&` in front of a string.
fn escaped_prefix(rest: &str) -> Option<usize> {
    let bytes = rest.as_bytes();
    match bytes {
        [b'e' | b'E' | b'b' | b'B' | b'x' | b'X' | b'n' | b'N', b'\'', ..] => Some(1),
        [b'u' | b'U', b'&', b'\'', ..] => Some(2),
        _ => None,
    }
}

/// Where a quoted thing ends: at a quote that is not doubled.
fn closing(rest: &str, quote: char, escapes: bool) -> Option<usize> {
    let bytes = rest.as_bytes();
    let quote = quote as u8;
    let mut at = 0;
    while at < bytes.len() {
        match bytes[at] {
            b'\\' if escapes => at += 2,
            byte if byte == quote && bytes.get(at + 1) == Some(&quote) => at += 2,
            byte if byte == quote => return Some(at),
            _ => at += 1,
        }
    }
    None
}

/// Comments nest.
fn comment_length(rest: &str) -> Option<usize> {
    let bytes = rest.as_bytes();
    let (mut depth, mut at) = (0usize, 0);
    while at + 1 < bytes.len() {
        match &bytes[at..at + 2] {
            b"/*" => (depth, at) = (depth + 1, at + 2),
            b"*/" => (depth, at) = (depth - 1, at + 2),
            _ => at += 1,
        }
        if depth == 0 {
            return Some(at);
        }
    }
    None
}

/// In `1..10`, the first number ends before the dots.
fn number_length(rest: &str) -> usize {
    let bytes = rest.as_bytes();
    let mut at = bytes.iter().take_while(|byte| byte.is_ascii_digit()).count();
    if bytes.get(at) == Some(&b'.') && bytes.get(at + 1) != Some(&b'.') {
        at += 1;
        at += bytes[at..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    }
    let exponent = match &bytes[at..] {
        [b'e' | b'E', b'+' | b'-', digit, ..] if digit.is_ascii_digit() => 2,
        [b'e' | b'E', digit, ..] if digit.is_ascii_digit() => 1,
        _ => return at,
    };
    at + exponent + bytes[at + exponent..].iter().take_while(|byte| byte.is_ascii_digit()).count()
}

/// A byte offset as PostgreSQL counts positions: characters, from 1.
pub(crate) fn position(text: &str, offset: usize) -> u32 {
    let before = text.get(..offset).unwrap_or(text);
    u32::try_from(before.chars().count() + 1).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinds(text: &str) -> Vec<Kind> {
        tokens(text).expect("the text is whole").into_iter().map(|token| token.kind).collect()
    }

    #[test]
    fn ranges_are_no_decimals() {
        let expected = vec![Kind::Number, Kind::Symbol(".."), Kind::Number, Kind::End];
        assert_eq!(kinds("1..10"), expected);
        assert_eq!(kinds("1.5 .. 2e3"), expected);
    }

    #[test]
    fn strings_of_every_kind_are_one_token() {
        let text = |value: &str| Kind::Text(value.to_owned());
        assert_eq!(kinds("'it''s' -- end"), [text("it's"), Kind::End]);
        assert_eq!(kinds("$a$ 'x' $$ $a$/* a /* b */ c */"), [text(" 'x' $$ "), Kind::End]);
        assert_eq!(kinds(r"e'a\'b'"), [text(r"a\'b"), Kind::End]);
    }

    #[test]
    fn what_does_not_end_is_an_error() {
        for text in ["'a", "\"a", "$x$ a", "/* /* */"] {
            assert_eq!(tokens(text).expect_err(text).state(), SqlState::SyntaxError);
        }
    }

    #[test]
    fn words_are_folded_and_parameters_numbered() {
        let expected =
            [Kind::Word("a_b".to_owned()), Kind::Symbol(":="), Kind::Parameter(2), Kind::Symbol(";"), Kind::End];
        assert_eq!(kinds("A_b := $2;"), expected);
    }
}
