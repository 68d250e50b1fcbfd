//! Cutting valid JSON text into pieces without parsing all of it, and quoting JSON strings.

use sql_error::{SqlError, SqlResult, SqlState};

use crate::interrupt::{self, Polled};

/// Bytes of a string that are scanned between two checkpoints.
const CHUNK_BYTES: usize = 256;

/// What a piece of JSON text is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Object,
    Array,
    String,
    Number,
    Boolean,
    Null,
}

impl Kind {
    /// Judged by the first character.
    pub fn of(text: &str) -> Self {
        match text.trim_start().as_bytes().first() {
            Some(b'{') => Self::Object,
            Some(b'[') => Self::Array,
            Some(b'"') => Self::String,
            Some(b't' | b'f') => Self::Boolean,
            Some(b'n') => Self::Null,
            _ => Self::Number,
        }
    }

    /// As json_typeof names it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Object => "object",
            Self::Array => "array",
            Self::String => "string",
            Self::Number => "number",
            Self::Boolean => "boolean",
            Self::Null => "null",
        }
    }
}

/// The length of the string that a text begins with, including its quotes.
#[inline]
pub fn string_length(text: &[u8]) -> usize {
    let mut at = 1;
    loop {
        let up_to_checkpoint = &text[..text.len().min(at + CHUNK_BYTES)];
        while let Some(byte) = up_to_checkpoint.get(at) {
            match byte {
                b'"' => return at + 1,
                b'\\' => at += 2,
                _ => at += 1,
            }
        }
        if at >= text.len() {
            return text.len();
        }
        interrupt::poll();
    }
}

/// Walks over the text of an array or object.
struct Scanner<'t> {
    text: &'t str,
    at: usize,
}

impl<'t> Scanner<'t> {
    /// Past the opening bracket.
    fn inside(text: &'t str) -> Self {
        let start = text.len() - text.trim_start().len();
        Self { text, at: start + 1 }
    }

    fn peek(&mut self) -> Option<u8> {
        let bytes = self.text.as_bytes();
        while bytes.get(self.at).is_some_and(u8::is_ascii_whitespace) {
            self.at += 1;
        }
        bytes.get(self.at).copied()
    }

    /// Takes a separator if it is next.
    fn accept(&mut self, byte: u8) -> bool {
        let found = self.peek() == Some(byte);
        self.at += usize::from(found);
        found
    }

    /// The value that begins here.
    fn value(&mut self) -> &'t str {
        self.peek();
        let bytes = self.text.as_bytes();
        let start = self.at;
        let mut depth = 0;
        while let Some(byte) = bytes.get(self.at) {
            match byte {
                b'"' => {
                    self.at += string_length(&bytes[self.at..]);
                    if depth == 0 {
                        break;
                    }
                    continue;
                }
                b'{' | b'[' => depth += 1,
                b'}' | b']' if depth == 0 => break,
                b'}' | b']' => {
                    depth -= 1;
                    if depth == 0 {
                        self.at += 1;
                        break;
                    }
                }
                b',' if depth == 0 => break,
                byte if depth == 0 && byte.is_ascii_whitespace() => break,
                _ => {}
            }
            self.at += 1;
        }
        interrupt::poll();
        &self.text[start..self.at]
    }
}

/// Texts of an array's elements.
pub fn elements(text: &str) -> Vec<&str> {
    let mut scanner = Scanner::inside(text);
    let mut found = Vec::new();
    while !matches!(scanner.peek(), None | Some(b']')) {
        found.push(scanner.value());
        if !scanner.accept(b',') {
            break;
        }
    }
    found
}

/// Keys and texts of an object's members, in the order of the text.
pub fn members(text: &str) -> Vec<(String, &str)> {
    quoted_members(text).map(|(key, value)| (unquote(key), value)).collect()
}

fn quoted_members(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let (mut scanner, mut more) = (Scanner::inside(text), true);
    std::iter::from_fn(move || {
        scanner.peek().filter(|next| more && *next != b'}')?;
        let key = scanner.value();
        scanner.accept(b':');
        let value = scanner.value();
        more = scanner.accept(b',');
        Some((key, value))
    })
}

/// The characters of a JSON string.
pub fn unquote(text: &str) -> String {
    let inner = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text);
    if !inner.contains('\\') {
        return inner.to_owned();
    }
    serde_json::from_str(text).unwrap_or_else(|_| inner.to_owned())
}

/// A piece as text: strings without quotes, null as nothing. 22P05 for a string that no text can be.
pub fn as_text(piece: &str) -> SqlResult<Option<String>> {
    match Kind::of(piece) {
        Kind::Null => Ok(None),
        Kind::String => {
            let text = unquote(piece);
            if text.contains('\0') {
                return Err(SqlError::new(SqlState::UntranslatableCharacter, "unsupported Unicode escape sequence")
                    .with_detail("\\u0000 cannot be converted to text."));
            }
            Ok(Some(text))
        }
        _ => Ok(Some(piece.to_owned())),
    }
}

/// The member of a key; the last of several.
pub fn member<'t>(text: &'t str, key: &str) -> Option<&'t str> {
    if Kind::of(text) != Kind::Object {
        return None;
    }
    let is_key =
        |quoted: &str| if quoted.contains('\\') { unquote(quoted) == key } else { quoted.trim_matches('"') == key };
    quoted_members(text).filter(|(quoted, _)| is_key(quoted)).last().map(|(_, value)| value)
}

/// The element at a place; negative places count from the end.
pub fn element(text: &str, at: i32) -> Option<&str> {
    if Kind::of(text) != Kind::Array {
        return None;
    }
    let all = elements(text);
    let at = if at < 0 { all.len().checked_sub(at.unsigned_abs() as usize)? } else { at as usize };
    all.get(at).copied()
}

/// Appends a JSON string.
pub fn write_string(text: &str, out: &mut String) {
    out.push('"');
    for c in text.chars().polled() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            c if u32::from(c) < 0x20 => out.push_str(&format!("\\u{:04x}", u32::from(c))),
            c => out.push(c),
        }
    }
    out.push('"');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_are_cut_out_as_they_are() {
        assert_eq!(elements(" [1 , \"a,]\\\"\" ,{\"x\":[1,2]}, [ ] ]"), ["1", "\"a,]\\\"\"", "{\"x\":[1,2]}", "[ ]"]);
        assert_eq!(elements("[]"), Vec::<&str>::new());
        let found = members("{\"a\" : 1, \"b\\n\":{\"c\":2} }");
        assert_eq!(found, [("a".to_owned(), "1"), ("b\n".to_owned(), "{\"c\":2}")]);
        assert_eq!(member("{\"a\":1,\"a\":2}", "a"), Some("2"));
        assert_eq!(element("[1,2,3]", -1), Some("3"));
        assert_eq!(element("[1,2,3]", -4), None);
    }

    #[test]
    fn a_string_ends_alike_wherever_the_checkpoints_fall() {
        for length in 0..3 * CHUNK_BYTES {
            for ending in [r#"""#, r#"\"""#, r#"\\""#, r#"é""#] {
                let string = format!("\"{}{ending}", "a".repeat(length));
                assert_eq!(string_length(format!("{string}, \"b\"").as_bytes()), string.len(), "{string}");
            }
            let unclosed = format!("\"{}\\", "a".repeat(length));
            assert_eq!(string_length(unclosed.as_bytes()), unclosed.len());
        }
    }
}
