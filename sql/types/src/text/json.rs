//! json and jsonb.
//!
//! json keeps its text; jsonb is normalized as PostgreSQL prints it: keys ordered by length and bytes, the last of equal
//! keys kept, one space after colons and commas, numbers as numerics.

use std::io::{self, BufReader, Read};

use serde::de::{Deserialize, DeserializeOwned, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Value;
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{Numeric, interrupt, json_scan};

/// Text that is parsed without a look whether to go on. Its tree may take thirty times as much memory.
const UNPOLLED_BYTES_MAX: usize = 1 << 20;

/// Hands text to the parser, which has no other place to poll.
struct PolledText<'t>(&'t [u8]);

impl Read for PolledText<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        interrupt::poll();
        self.0.read(buffer)
    }
}

/// Any value, of which nothing is kept. Unlike serde's `IgnoredAny` it has the parser check escapes and the depth.
struct Checked;

impl<'de> Deserialize<'de> for Checked {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self)
    }
}

impl<'de> Visitor<'de> for Checked {
    type Value = Self;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_str<E>(self, _: &str) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Self, A::Error> {
        while elements.next_element::<Self>()?.is_some() {}
        Ok(self)
    }

    /// Other numbers come as a map, too.
    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Self, A::Error> {
        while members.next_entry::<Self, Self>()?.is_some() {}
        Ok(self)
    }
}

fn read<T: DeserializeOwned>(text: &str) -> serde_json::Result<T> {
    if text.len() <= UNPOLLED_BYTES_MAX {
        return serde_json::from_str(text);
    }
    serde_json::from_reader(BufReader::new(PolledText(text.as_bytes())))
}

/// The tree of a jsonb value, whose text was checked when it was made.
pub fn jsonb_value(text: &str) -> SqlResult<Value> {
    read(text).map_err(|error| SqlError::internal(format!("a jsonb value is damaged: {error}")))
}

/// Checks that text is JSON.
pub fn check_json(text: &str, kind: &str) -> SqlResult<()> {
    parse(text, kind).map(|Checked| ())
}

/// Text of a jsonb value.
pub fn normalize_jsonb(text: &str) -> SqlResult<String> {
    let value = parse(text, "json")?;
    let mut out = String::with_capacity(text.len());
    write(&value, &mut out)?;
    Ok(out)
}

fn parse<T: DeserializeOwned>(text: &str, kind: &str) -> SqlResult<T> {
    read(text).map_err(|error| {
        let state = SqlState::InvalidTextRepresentation;
        if error.to_string().contains("recursion limit") {
            return SqlError::new(SqlState::StatementTooComplex, "stack depth limit exceeded");
        }
        let detail = if text.trim().is_empty() || error.is_eof() {
            "The input string ended unexpectedly.".to_owned()
        } else {
            format!("Token \"{}\" is invalid.", token_at(text, error.line(), error.column()))
        };
        SqlError::new(state, format!("invalid input syntax for type {kind}")).with_detail(detail)
    })
}

/// The token around a position that a parse error names.
fn token_at(text: &str, line: usize, column: usize) -> String {
    let Some(line) = text.lines().nth(line.saturating_sub(1)) else { return String::new() };
    let part_of_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut at = column.saturating_sub(1).min(line.len());
    while !line.is_char_boundary(at) {
        at -= 1;
    }
    let start = line[..at]
        .rfind(|c| !part_of_word(c))
        .map_or(0, |before| before + line[before..].chars().next().map_or(1, char::len_utf8));
    let word: String = line[start..].chars().take_while(|c| part_of_word(*c)).collect();
    if word.is_empty() { line[at..].chars().take(1).collect() } else { word }
}

/// Writes a value in jsonb's form.
pub fn write(value: &Value, out: &mut String) -> SqlResult<()> {
    interrupt::poll();
    match value {
        Value::Null => out.push_str("null"),
        Value::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
        Value::Number(number) => out.push_str(&Numeric::parse(number.as_str())?.to_string()),
        Value::String(text) => write_string(text, out)?,
        Value::Array(elements) => {
            out.push('[');
            for (at, element) in elements.iter().enumerate() {
                out.push_str(if at > 0 { ", " } else { "" });
                write(element, out)?;
            }
            out.push(']');
        }
        Value::Object(members) => {
            let mut members: Vec<_> = members.iter().collect();
            members.sort_by(|(a, _), (b, _)| a.len().cmp(&b.len()).then_with(|| a.cmp(b)));
            out.push('{');
            for (at, (key, member)) in members.into_iter().enumerate() {
                out.push_str(if at > 0 { ", " } else { "" });
                write_string(key, out)?;
                out.push_str(": ");
                write(member, out)?;
            }
            out.push('}');
        }
    }
    Ok(())
}

fn write_string(text: &str, out: &mut String) -> SqlResult<()> {
    if text.contains('\0') {
        return Err(SqlError::new(SqlState::UntranslatableCharacter, "unsupported Unicode escape sequence")
            .with_detail("\\u0000 cannot be converted to text."));
    }
    json_scan::write_string(text, out);
    Ok(())
}
