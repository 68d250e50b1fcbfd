//! Backslash escapes of `E'…'`.

use sql_error::{SqlError, SqlResult, SqlState};

use super::Lexer;

impl Lexer<'_> {
    /// Text up to the closing quote with its escapes resolved. Reads it together with `ahead` bytes in front; `start` is
    /// where the string began.
    pub(super) fn escaped(&mut self, ahead: usize, start: usize) -> SqlResult<String> {
        let bytes = self.rest().as_bytes();
        let mut text: Vec<u8> = Vec::new();
        let mut at = ahead;
        loop {
            match (bytes.get(at), bytes.get(at + 1)) {
                (None, _) | (Some(b'\\'), None) => {
                    return Err(self.error("unterminated quoted string", start, &self.text[start..]));
                }
                (Some(b'\''), Some(b'\'')) => {
                    text.push(b'\'');
                    at += 2;
                }
                (Some(b'\''), _) => break,
                (Some(b'\\'), Some(b'u' | b'U')) => {
                    let (character, length) = self.character(at)?;
                    text.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
                    at += length;
                }
                (Some(b'\\'), Some(_)) => {
                    let (byte, length) = escaped_byte(&bytes[at + 1..]);
                    text.push(byte);
                    at += 1 + length;
                }
                (Some(byte), _) => {
                    text.push(*byte);
                    at += 1;
                }
            }
        }
        self.skip(at + 1);
        if text.contains(&0) {
            return Err(bad_bytes(&[0]));
        }
        String::from_utf8(text).map_err(|error| {
            let first = error.utf8_error().valid_up_to();
            let length = error.utf8_error().error_len().unwrap_or(error.as_bytes().len() - first);
            bad_bytes(&error.as_bytes()[first..first + length])
        })
    }

    /// The character of `\u0041` or `\U00000041`, which may take two escapes, and their length.
    fn character(&self, at: usize) -> SqlResult<(char, usize)> {
        let (code, length) = self.code(at).ok_or_else(|| {
            SqlError::new(SqlState::InvalidEscapeSequence, "invalid Unicode escape")
                .with_hint("Unicode escapes must be \\uXXXX or \\UXXXXXXXX.")
                .with_position(self.positions.position(self.at + at))
        })?;
        if let Some(character) = char::from_u32(code) {
            return Ok((character, length));
        }
        if !(0xD800..0xE000).contains(&code) {
            let near = &self.rest()[at..at + length];
            return Err(self.error("invalid Unicode escape value", self.at + at, near));
        }
        let second = self.code(at + length);
        let pair = second.and_then(|(low, _)| surrogates(code, low));
        match (pair, second) {
            (Some(character), Some((_, more))) => Ok((character, length + more)),
            _ => {
                let rest = &self.rest()[at + length..];
                let near = second.map_or_else(|| rest.chars().next().map_or(0, char::len_utf8), |(_, length)| length);
                Err(self.error("invalid Unicode surrogate pair", self.at + at + length, &rest[..near]))
            }
        }
    }

    /// The number of an escape and its length.
    fn code(&self, at: usize) -> Option<(u32, usize)> {
        let rest = &self.rest()[at..];
        let digits = match rest.as_bytes() {
            [b'\\', b'u', ..] => 4,
            [b'\\', b'U', ..] => 8,
            _ => return None,
        };
        let digits = rest.get(2..2 + digits).filter(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
        Some((u32::from_str_radix(digits, 16).ok()?, 2 + digits.len()))
    }
}

/// The character of two halves.
pub(super) fn surrogates(high: u32, low: u32) -> Option<char> {
    match (high, low) {
        (0xD800..=0xDBFF, 0xDC00..=0xDFFF) => char::from_u32(0x10000 + ((high - 0xD800) << 10) + (low - 0xDC00)),
        _ => None,
    }
}

/// The byte that stands behind a backslash, and how many bytes were used.
fn escaped_byte(bytes: &[u8]) -> (u8, usize) {
    let digits = |from: usize, most: usize, base: u32| {
        let run = bytes[from..].iter().take(most).take_while(|byte| char::from(**byte).is_digit(base)).count();
        let value = bytes[from..from + run]
            .iter()
            .fold(0u32, |value, byte| value * base + char::from(*byte).to_digit(base).unwrap_or_default());
        // PostgreSQL keeps the low eight bits, too.
        (value.to_le_bytes()[0], run)
    };
    match bytes[0] {
        b'b' => (8, 1),
        b'f' => (12, 1),
        b'n' => (b'\n', 1),
        b'r' => (b'\r', 1),
        b't' => (b'\t', 1),
        b'v' => (11, 1),
        b'0'..=b'7' => digits(0, 3, 8),
        b'x' => match digits(1, 2, 16) {
            (_, 0) => (b'x', 1),
            (byte, length) => (byte, 1 + length),
        },
        other => (other, 1),
    }
}

fn bad_bytes(bytes: &[u8]) -> SqlError {
    let shown: Vec<String> = bytes.iter().map(|byte| format!("0x{byte:02x}")).collect();
    let message = format!("invalid byte sequence for encoding \"UTF8\": {}", shown.join(" "));
    SqlError::new(SqlState::CharacterNotInRepertoire, message)
}
