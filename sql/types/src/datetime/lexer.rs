//! Cuts date, time and interval input into fields, as PostgreSQL's date/time input does before it looks at any of them.
//!
//! Which characters run together decides much of what is accepted: `2001-02-03` is one field, `2001 02 03` are three,
//! and `20011227T040506-08` ends in a time with its zone.

use super::words::is_date_word;

/// What a field looks like. What it means is decided in the context of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Digits, perhaps with one point: 2001, 040506.789, 2001.360.
    Number,
    /// Digits and two separators, digits with letters, or a time zone's name with punctuation.
    Date,
    /// Digits with colons.
    Time,
    /// Letters.
    Word,
    /// A sign and letters: -infinity.
    SignedWord,
    /// A sign and digits: a time zone's offset, or a number of an interval.
    Signed,
}

/// A field in lower case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Field {
    pub(super) kind: Kind,
    pub(super) text: String,
}

/// PostgreSQL reads no more fields than this.
const FIELDS_MAX: usize = 25;

/// Bytes that the fields of a date, each with a byte behind it, may take in PostgreSQL.
pub(super) const DATE_BYTES: usize = 129;
/// The same for timestamps.
pub(super) const TIMESTAMP_BYTES: usize = 153;
/// The same for intervals.
pub(super) const INTERVAL_BYTES: usize = 256;

struct Lexer<'t> {
    bytes: &'t [u8],
    at: usize,
    text: String,
}

/// The fields of an input; `None` if a character fits nowhere or there is too much of it.
pub(super) fn fields(text: &str, bytes_max: usize) -> Option<Vec<Field>> {
    let mut lexer = Lexer { bytes: text.as_bytes(), at: 0, text: String::new() };
    let mut found = Vec::new();
    let mut taken = 0;
    while let Some(byte) = lexer.peek() {
        if is_space(byte) {
            lexer.at += 1;
            continue;
        }
        if found.len() >= FIELDS_MAX {
            return None;
        }
        let kind = match byte {
            b'0'..=b'9' => lexer.digits(),
            b'.' => lexer.fraction(),
            byte if byte.is_ascii_alphabetic() => lexer.word(),
            b'+' | b'-' => lexer.signed()?,
            // Other punctuation only separates.
            byte if byte.is_ascii_punctuation() => {
                lexer.at += 1;
                continue;
            }
            _ => return None,
        };
        let text = std::mem::take(&mut lexer.text);
        taken += text.len() + 1;
        if taken > bytes_max {
            return None;
        }
        found.push(Field { kind, text });
    }
    Some(found)
}

/// White space as C's `isspace` has it.
pub(super) fn is_space(byte: u8) -> bool {
    byte.is_ascii_whitespace() || byte == 0x0b
}

impl Lexer<'_> {
    fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    fn take(&mut self) {
        if let Some(byte) = self.peek() {
            self.text.push(char::from(byte.to_ascii_lowercase()));
            self.at += 1;
        }
    }

    fn take_while(&mut self, wanted: impl Fn(u8) -> bool) {
        while self.peek().is_some_and(&wanted) {
            self.take();
        }
    }

    /// A field that begins with a digit.
    fn digits(&mut self) -> Kind {
        self.take_while(|byte| byte.is_ascii_digit());
        match self.peek() {
            Some(b':') => {
                self.take_while(|byte| byte.is_ascii_digit() || matches!(byte, b':' | b'.'));
                Kind::Time
            }
            Some(separator @ (b'-' | b'/' | b'.')) => self.date(separator),
            _ => Kind::Number,
        }
    }

    /// What follows the first separator of a date; the others must be the same.
    fn date(&mut self, separator: u8) -> Kind {
        self.take();
        if !self.peek().is_some_and(|byte| byte.is_ascii_digit()) {
            self.take_while(|byte| byte.is_ascii_alphanumeric() || byte == separator);
            return Kind::Date;
        }
        self.take_while(|byte| byte.is_ascii_digit());
        if self.peek() == Some(separator) {
            self.take_while(|byte| byte.is_ascii_digit() || byte == separator);
            return Kind::Date;
        }
        if separator == b'.' { Kind::Number } else { Kind::Date }
    }

    fn fraction(&mut self) -> Kind {
        self.take();
        self.take_while(|byte| byte.is_ascii_digit());
        Kind::Number
    }

    /// Letters, which begin a date or the name of a zone where punctuation or digits follow.
    fn word(&mut self) -> Kind {
        self.take_while(|byte| byte.is_ascii_alphabetic());
        let goes_on = match self.peek() {
            Some(b'-' | b'/' | b'.') => true,
            // y2001m12 are four fields, gmt+4 is one.
            Some(byte) if byte == b'+' || byte.is_ascii_digit() => !is_date_word(&self.text),
            _ => false,
        };
        if !goes_on {
            return Kind::Word;
        }
        self.take_while(|byte| byte.is_ascii_alphanumeric() || b"+-/_.:".contains(&byte));
        Kind::Date
    }

    fn signed(&mut self) -> Option<Kind> {
        self.take();
        while self.peek().is_some_and(is_space) {
            self.at += 1;
        }
        match self.peek()? {
            byte if byte.is_ascii_digit() => {
                self.take_while(|byte| byte.is_ascii_digit() || b":.-".contains(&byte));
                Some(Kind::Signed)
            }
            byte if byte.is_ascii_alphabetic() => {
                self.take_while(|byte| byte.is_ascii_alphabetic());
                Some(Kind::SignedWord)
            }
            _ => None,
        }
    }
}
