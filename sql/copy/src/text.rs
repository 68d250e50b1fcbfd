//! The text format: fields between delimiters, backslash escapes.

use std::borrow::Cow;

use sql_error::SqlResult;
use types::wire::decode_utf8;

use crate::{CopyOptions, Text};

/// The fields of a line, which should be so many; `None` is NULL. 22021 for escaped bytes that are no characters.
pub(crate) fn fields<'l>(line: &'l str, columns: usize, options: &CopyOptions) -> SqlResult<Vec<Text<'l>>> {
    let delimiter = char::from(options.delimiter);
    let mut fields = Vec::with_capacity(columns);
    if !line.contains('\\') {
        fields.extend(line.split(delimiter).map(|raw| (raw != options.null).then_some(Cow::Borrowed(raw))));
        return Ok(fields);
    }
    let mut rest = line;
    loop {
        let end = field_end(rest, delimiter);
        let raw = &rest[..end];
        fields.push(if raw == options.null { None } else { Some(unescape(raw)?) });
        match rest[end..].strip_prefix(delimiter) {
            Some(after) => rest = after,
            None => return Ok(fields),
        }
    }
}

fn field_end(text: &str, delimiter: char) -> usize {
    let mut escaped = false;
    for (at, c) in text.char_indices() {
        if escaped {
            escaped = false;
        } else if c == '\\' {
            escaped = true;
        } else if c == delimiter {
            return at;
        }
    }
    text.len()
}

/// Replaces backslash sequences.
fn unescape(raw: &str) -> SqlResult<Cow<'_, str>> {
    if !raw.contains('\\') {
        return Ok(Cow::Borrowed(raw));
    }
    let mut bytes = Vec::with_capacity(raw.len());
    let mut rest = raw.bytes().peekable();
    while let Some(byte) = rest.next() {
        if byte != b'\\' {
            bytes.push(byte);
            continue;
        }
        match rest.next() {
            // PostgreSQL drops a backslash at the end of the data.
            None => {}
            Some(b'b') => bytes.push(8),
            Some(b'f') => bytes.push(12),
            Some(b'n') => bytes.push(b'\n'),
            Some(b'r') => bytes.push(b'\r'),
            Some(b't') => bytes.push(b'\t'),
            Some(b'v') => bytes.push(11),
            Some(b'x') => bytes.push(digits(&mut rest, 16, 2, None).unwrap_or(b'x')),
            Some(first @ b'0'..=b'7') => bytes.push(digits(&mut rest, 8, 2, Some(first)).unwrap_or(first)),
            Some(other) => bytes.push(other),
        }
    }
    decode_utf8(&bytes).map(|text| Cow::Owned(text.to_owned()))
}

/// A byte given by up to `most` digits after the first.
fn digits(
    rest: &mut std::iter::Peekable<std::str::Bytes<'_>>,
    radix: u32,
    most: usize,
    first: Option<u8>,
) -> Option<u8> {
    let mut value = first.and_then(|first| char::from(first).to_digit(radix));
    for _ in 0..most {
        let Some(digit) = rest.peek().and_then(|byte| char::from(*byte).to_digit(radix)) else { break };
        value = Some(value.unwrap_or(0) * radix + digit);
        rest.next();
    }
    value.map(|value| (value & 0xFF) as u8)
}
