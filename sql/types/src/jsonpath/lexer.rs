//! Tokens of a path.

use sql_error::{SqlError, SqlResult, SqlState};

use crate::interrupt::{Polled, poll};

/// A token.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Token {
    /// A string in quotes.
    Text(String),
    /// A word, which may be a keyword.
    Word(String),
    /// `$name`
    Variable(String),
    /// A whole number.
    Integer(String),
    /// Another number.
    Number(String),
    /// Punctuation.
    Symbol(&'static str),
}

/// Longer ones first.
const SYMBOLS: [&str; 30] = [
    "&&", "||", "**", "<=", "==", "<>", "!=", ">=", "!", "<", ">", "?", "%", "$", ".", "[", "]", "{", "}", "(", ")",
    "@", ",", "*", ":", "-", "+", "/", "=", "#",
];

/// 42601, as PostgreSQL words it.
pub(super) fn syntax(message: &str, near: &str) -> SqlError {
    let message = match near {
        "" => format!("{message} at end of jsonpath input"),
        near => format!("{message} at or near \"{near}\" of jsonpath input"),
    };
    SqlError::new(SqlState::SyntaxError, message)
}

fn is_special(c: char) -> bool {
    "?%$.[]{}()|&!=<>@#,*:-+/".contains(c)
}

fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\n' | '\r' | '\u{c}')
}

/// What words and names of variables are made of.
fn is_other(c: char) -> bool {
    !is_special(c) && !is_blank(c) && !matches!(c, '\\' | '"')
}

/// Bytes of the characters of some kind that a text begins with.
fn run_length(text: &str, is_of_kind: impl Fn(char) -> bool) -> usize {
    text.char_indices().polled().find(|(_, c)| !is_of_kind(*c)).map_or(text.len(), |(at, _)| at)
}

fn word_length(text: &str) -> usize {
    run_length(text, is_other)
}

struct Lexer<'t> {
    rest: &'t str,
}

/// All tokens of a text, each with what it was written as.
pub(super) fn tokens(text: &str) -> SqlResult<Vec<(Token, String)>> {
    let mut lexer = Lexer { rest: text };
    let mut found = Vec::new();
    loop {
        lexer.rest = &lexer.rest[run_length(lexer.rest, is_blank)..];
        if let Some(comment) = lexer.rest.strip_prefix("/*") {
            let (_, after) = comment.split_once("*/").ok_or_else(|| syntax("unexpected end of comment", ""))?;
            lexer.rest = after;
            poll();
            continue;
        }
        let before = lexer.rest;
        if before.is_empty() {
            return Ok(found);
        }
        let token = lexer.next()?;
        found.push((token, before[..before.len() - lexer.rest.len()].to_owned()));
    }
}

impl Lexer<'_> {
    fn take(&mut self, length: usize) -> String {
        let (taken, rest) = self.rest.split_at(length);
        self.rest = rest;
        taken.to_owned()
    }

    fn next(&mut self) -> SqlResult<Token> {
        poll();
        if let Some(token) = self.number()? {
            return Ok(token);
        }
        if self.rest.starts_with('"') {
            self.rest = &self.rest[1..];
            return self.quoted().map(Token::Text);
        }
        if let Some(name) = self.rest.strip_prefix('$') {
            if let Some(quoted) = name.strip_prefix('"') {
                self.rest = quoted;
                return self.quoted().map(Token::Variable);
            }
            let length = word_length(name);
            if length > 0 {
                self.rest = name;
                return Ok(Token::Variable(self.take(length)));
            }
        }
        match SYMBOLS.iter().find(|symbol| self.rest.starts_with(**symbol)) {
            Some(symbol) => {
                self.take(symbol.len());
                Ok(Token::Symbol(symbol))
            }
            // A single & or | means nothing.
            None if self.rest.starts_with(['&', '|']) => Err(syntax("syntax error", &self.rest[..1])),
            None => self.word().map(Token::Word),
        }
    }

    /// A number, unless the text is a word that begins with digits.
    fn number(&mut self) -> SqlResult<Option<Token>> {
        let bytes = self.rest.as_bytes();
        if !matches!(bytes[0], b'0'..=b'9' | b'.') {
            return Ok(None);
        }
        let word = &self.rest[..run_length(self.rest, |c| c.is_ascii_alphanumeric() || c == '_')];
        if let Some(plain) =
            crate::text::plain_digits(word).filter(|plain| plain.bytes().all(|byte| byte.is_ascii_digit()))
        {
            self.take(word.len());
            return Ok(Some(Token::Integer(plain)));
        }
        let digits = |from: usize| bytes.iter().skip(from).polled().take_while(|b| b.is_ascii_digit()).count();
        // A whole number does not begin with zeros.
        let whole = if bytes[0] == b'0' { 1 } else { digits(0) };
        let mut end = whole;
        if bytes.get(whole) == Some(&b'.') && (whole > 0 || digits(1) > 0) {
            end = whole + 1 + digits(whole + 1);
        }
        if end == 0 {
            return Ok(None);
        }
        let mut real = false;
        if matches!(bytes.get(end), Some(b'e' | b'E')) {
            let sign = usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
            let exponent = digits(end + 1 + sign);
            if exponent > 0 {
                (end, real) = (end + 1 + sign + exponent, true);
            } else if sign > 0 {
                return Err(syntax("invalid numeric literal", &self.rest[..end + 2]));
            }
        }
        // What is longer wins: 123abc is a word, 1a and 1.5a are numbers with something behind them.
        let word = word_length(self.rest);
        if let Some(junk) = self.rest[end..].chars().next().filter(|c| is_other(*c)) {
            let length = end + junk.len_utf8();
            return if word > length {
                Ok(None)
            } else {
                Err(syntax("trailing junk after numeric literal", &self.rest[..length]))
            };
        }
        let text = self.take(end);
        Ok(Some(if real || end > whole { Token::Number(text) } else { Token::Integer(text) }))
    }

    /// A string up to its closing quote.
    fn quoted(&mut self) -> SqlResult<String> {
        let mut out = String::new();
        loop {
            let end = run_length(self.rest, |c| !matches!(c, '"' | '\\'));
            if end == self.rest.len() {
                return Err(syntax("unterminated quoted string", ""));
            }
            out.push_str(&self.take(end));
            if self.rest.starts_with('"') {
                self.rest = &self.rest[1..];
                return Ok(out);
            }
            out.push(self.escape()?);
        }
    }

    fn word(&mut self) -> SqlResult<String> {
        let mut out = String::new();
        loop {
            let end = word_length(self.rest);
            out.push_str(&self.take(end));
            if !self.rest.starts_with('\\') {
                return Ok(out);
            }
            out.push(self.escape()?);
        }
    }

    /// A character written with a backslash, which is next.
    fn escape(&mut self) -> SqlResult<char> {
        self.rest = &self.rest[1..];
        let c = self.rest.chars().next().ok_or_else(|| syntax("unexpected end after backslash", ""))?;
        self.rest = &self.rest[c.len_utf8()..];
        match c {
            'b' => Ok('\u{8}'),
            'f' => Ok('\u{c}'),
            'n' => Ok('\n'),
            'r' => Ok('\r'),
            't' => Ok('\t'),
            'v' => Ok('\u{b}'),
            'x' => {
                let code = self.hex(2, 2).ok_or_else(|| syntax("invalid hexadecimal character sequence", "\\x"))?;
                character(code)
            }
            'u' => self.unicode(),
            c => Ok(c),
        }
    }

    fn hex(&mut self, least: usize, most: usize) -> Option<u32> {
        let length = self.rest.bytes().take(most).take_while(u8::is_ascii_hexdigit).count();
        if length < least {
            return None;
        }
        u32::from_str_radix(&self.take(length), 16).ok()
    }

    fn unicode(&mut self) -> SqlResult<char> {
        let code = self.unicode_code()?;
        match code {
            0xd800..=0xdbff => {
                let second = match self.rest.strip_prefix("\\u") {
                    Some(rest) => {
                        self.rest = rest;
                        self.unicode_code()?
                    }
                    None => 0,
                };
                if !(0xdc00..=0xdfff).contains(&second) {
                    return Err(surrogate("Unicode low surrogate must follow a high surrogate."));
                }
                character(0x10000 + ((code - 0xd800) << 10) + (second - 0xdc00))
            }
            0xdc00..=0xdfff => Err(surrogate("Unicode low surrogate must follow a high surrogate.")),
            code => character(code),
        }
    }

    /// Digits of `\uXXXX` and `\u{X…}`.
    fn unicode_code(&mut self) -> SqlResult<u32> {
        let fail = || syntax("invalid Unicode escape sequence", "\\u");
        match self.rest.strip_prefix('{') {
            Some(rest) => {
                self.rest = rest;
                let code = self.hex(1, 6).ok_or_else(fail)?;
                self.rest = self.rest.strip_prefix('}').ok_or_else(fail)?;
                Ok(code)
            }
            None => self.hex(4, 4).ok_or_else(fail),
        }
    }
}

fn surrogate(detail: &str) -> SqlError {
    SqlError::new(SqlState::InvalidTextRepresentation, "invalid input syntax for type jsonpath").with_detail(detail)
}

fn character(code: u32) -> SqlResult<char> {
    if code == 0 {
        return Err(SqlError::new(SqlState::UntranslatableCharacter, "unsupported Unicode escape sequence")
            .with_detail("\\u0000 cannot be converted to text."));
    }
    char::from_u32(code).ok_or_else(|| syntax("invalid Unicode escape sequence", "\\u"))
}
