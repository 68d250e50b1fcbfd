//! Text of other encodings to UTF-8 and back.

use std::borrow::Cow;

use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    Encoding,
    characters::{Characters, characters, code},
    sequence::{announced, character},
};
use crate::wire::decode_utf8;

/// Bytes that PostgreSQL shows of a sequence.
const SHOWN_BYTES_MAX: usize = 8;

/// Encodings that are converted into each other.
const RELATED: [&[&str]; 5] = [
    &["EUC_JP", "SJIS"],
    &["EUC_JIS_2004", "SHIFT_JIS_2004"],
    &["EUC_TW", "BIG5"],
    &["LATIN2", "WIN1250"],
    &["ISO_8859_5", "KOI8R", "WIN1251", "WIN866"],
];

impl Encoding {
    /// Whether there is a conversion between this encoding and UTF8.
    pub fn is_converted(self) -> bool {
        self.is_text() || characters(self).is_some()
    }

    /// Bytes in this encoding as text: 22021 for what no character has, 22P05 for what has no equivalent.
    pub fn decode(self, bytes: &[u8]) -> SqlResult<Cow<'_, str>> {
        if self.is_text() || (bytes.is_ascii() && !bytes.contains(&0)) {
            return decode_utf8(bytes).map(Cow::Borrowed);
        }
        let mut text = String::with_capacity(bytes.len() * 2);
        let rest = self.decode_whole(bytes, &mut text)?;
        if rest.is_empty() { Ok(Cow::Owned(text)) } else { Err(self.invalid_sequence(rest)) }
    }

    /// Appends the characters of bytes that were cut anywhere. Answers what belongs to a character whose rest is still to come.
    /// What stands before an error is appended, too.
    pub fn decode_whole<'b>(self, bytes: &'b [u8], text: &mut String) -> SqlResult<&'b [u8]> {
        let characters = self.characters()?;
        let mut rest = bytes;
        loop {
            let plain = rest.iter().position(|byte| !matches!(byte, 1..=127)).unwrap_or(rest.len());
            text.extend(rest[..plain].iter().copied().map(char::from));
            rest = &rest[plain..];
            if rest.len() < announced(self, rest) {
                return Ok(rest);
            }
            let whole = character(self, rest).ok_or_else(|| self.invalid_sequence(rest))?;
            match (characters.character(code(whole)), characters.pair(code(whole))) {
                (Some(character), _) => text.push(character),
                (None, Some(pair)) => text.extend(pair),
                (None, None) => return Err(without_equivalent(whole, self, Self::UTF8)),
            }
            rest = &rest[whole.len()..];
        }
    }

    /// Text in this encoding: 22P05 for a character that it does not have.
    pub fn encode(self, text: &str) -> SqlResult<Cow<'_, [u8]>> {
        if self.is_text() || text.is_ascii() {
            return Ok(Cow::Borrowed(text.as_bytes()));
        }
        let characters = self.characters()?;
        let mut bytes = Vec::with_capacity(text.len());
        let mut rest = text.chars().peekable();
        while let Some(c) = rest.next() {
            if c.is_ascii() {
                bytes.push(c as u8);
                continue;
            }
            let together = rest.peek().and_then(|next| characters.code_of_pair([c, *next]));
            if together.is_some() {
                rest.next();
            }
            let code = together
                .or_else(|| characters.code(c))
                .ok_or_else(|| without_equivalent(c.encode_utf8(&mut [0; 4]).as_bytes(), Self::UTF8, self))?;
            bytes.extend(code.to_be_bytes().into_iter().skip_while(|byte| *byte == 0));
        }
        Ok(Cow::Owned(bytes))
    }

    /// How many characters the bytes are.
    pub fn count(self, bytes: &[u8]) -> SqlResult<usize> {
        match self {
            Self::SQL_ASCII => return Ok(bytes.len()),
            Self::UTF8 => return decode_utf8(bytes).map(|text| text.chars().count()),
            _ => self.characters()?,
        };
        let (mut rest, mut count) = (bytes, 0);
        while !rest.is_empty() {
            let whole = character(self, rest).ok_or_else(|| self.invalid_sequence(rest))?;
            rest = &rest[whole.len()..];
            count += 1;
        }
        Ok(count)
    }

    /// Bytes in this encoding as bytes in another one. Where neither is UTF8, few encodings have a conversion.
    pub fn convert(self, bytes: &[u8], to: Self) -> SqlResult<Vec<u8>> {
        self.count(bytes)?;
        match (self, to) {
            (Self::SQL_ASCII, _) => to.count(bytes).map(|_| bytes.to_vec()),
            (_, Self::SQL_ASCII) => Ok(bytes.to_vec()),
            _ if self == to => Ok(bytes.to_vec()),
            (_, Self::UTF8) => self.decode(bytes).map(|text| text.into_owned().into_bytes()),
            (Self::UTF8, _) => to.encode(decode_utf8(bytes)?).map(Cow::into_owned),
            _ => self.convert_directly(bytes, to),
        }
    }

    fn convert_directly(self, mut rest: &[u8], to: Self) -> SqlResult<Vec<u8>> {
        if !RELATED.iter().any(|group| group.contains(&self.name()) && group.contains(&to.name())) {
            let (from, to) = (self.name(), to.name());
            let message = format!("default conversion function for encoding \"{from}\" to \"{to}\" does not exist");
            return Err(SqlError::new(SqlState::UndefinedFunction, message));
        }
        let mut bytes = Vec::with_capacity(rest.len());
        while let Some(whole) = character(self, rest) {
            let converted = self.decode(whole).and_then(|text| to.encode(&text).map(Cow::into_owned));
            bytes.extend(converted.map_err(|_| without_equivalent(whole, self, to))?);
            rest = &rest[whole.len()..];
        }
        Ok(bytes)
    }

    fn characters(self) -> SqlResult<&'static Characters> {
        characters(self).ok_or_else(|| SqlError::unsupported(format!("conversion between {} and UTF8", self.name())))
    }

    /// 22021 naming the bytes at the front.
    pub fn invalid_sequence(self, rest: &[u8]) -> SqlError {
        let bytes = &rest[..announced(self, rest).min(rest.len())];
        let message = format!("invalid byte sequence for encoding \"{}\": {}", self.name(), shown(bytes));
        let error = SqlError::new(SqlState::CharacterNotInRepertoire, message);
        if bytes == [0] { error.with_cause(crate::wire::ZeroByte) } else { error }
    }
}

fn shown(bytes: &[u8]) -> String {
    let bytes: Vec<String> = bytes.iter().take(SHOWN_BYTES_MAX).map(|byte| format!("0x{byte:02x}")).collect();
    bytes.join(" ")
}

/// 22P05 naming the bytes of a character.
fn without_equivalent(character: &[u8], from: Encoding, to: Encoding) -> SqlError {
    let (bytes, from, to) = (shown(character), from.name(), to.name());
    let message =
        format!("character with byte sequence {bytes} in encoding \"{from}\" has no equivalent in encoding \"{to}\"");
    SqlError::new(SqlState::UntranslatableCharacter, message)
}
