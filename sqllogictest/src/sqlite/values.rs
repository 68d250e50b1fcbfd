//! Values as SQLite's sqllogictest writes them, made from PostgreSQL's text format, and their hash.

use md5::{Digest, Md5};

const HASH_INFIX: &str = " values hashing to ";

/// A letter of a query's type string. Values are converted to it, whatever type the server gave them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ColumnType {
    Integer,
    Real,
    Text,
}

impl ColumnType {
    pub(crate) fn parse(letter: char) -> Result<Self, String> {
        match letter {
            'I' => Ok(Self::Integer),
            'R' => Ok(Self::Real),
            'T' => Ok(Self::Text),
            _ => Err(format!("unknown column type `{letter}`; expected I, R or T")),
        }
    }

    /// The line that stands for a value.
    pub(crate) fn format(self, value: Option<&str>) -> String {
        match (self, value) {
            (_, None) => "NULL".to_owned(),
            (Self::Integer, Some(text)) => integer(text).to_string(),
            (Self::Real, Some(text)) => three_decimals(number(text)),
            (Self::Text, Some("")) => "(empty)".to_owned(),
            (Self::Text, Some(text)) => text.bytes().map(printable).collect(),
        }
    }
}

fn printable(byte: u8) -> char {
    if (b' '..=b'~').contains(&byte) { char::from(byte) } else { '@' }
}

/// Truncates towards zero. Decimals do not pass through a float, which would lose digits.
fn integer(text: &str) -> i64 {
    let whole = match text.split_once('.') {
        Some((whole, fraction)) if fraction.bytes().all(|byte| byte.is_ascii_digit()) => whole,
        _ => text,
    };
    whole.parse().unwrap_or_else(|_| number(text) as i64)
}

/// The longest prefix that is a number, or 0. SQLite has no booleans: true is 1.
fn number(text: &str) -> f64 {
    if text == "t" {
        return 1.0;
    }
    let text = text.trim_start();
    let end = text.bytes().take_while(|byte| byte.is_ascii_digit() || b"+-.eE".contains(byte)).count();
    (1..=end).rev().find_map(|end| text[..end].parse::<f64>().ok()).unwrap_or(0.0)
}

/// SQLite rounds a tie away from zero, Rust to even. The only exact ties at three decimals are odd sixteenths.
fn three_decimals(value: f64) -> String {
    let is_tie = (value.abs() * 16.0) % 2.0 == 1.0;
    let magnitude = if is_tie { value.abs() + 0.0001 } else { value.abs() };
    let sign = if value < 0.0 { "-" } else { "" };
    format!("{sign}{magnitude:.3}")
}

/// `N values hashing to MD5`, where each value is followed by a newline.
pub(crate) fn hash(values: &[String]) -> String {
    let mut digest = Md5::new();
    for value in values {
        digest.update(value.as_bytes());
        digest.update(b"\n");
    }
    format!("{}{HASH_INFIX}{}", values.len(), hex::encode(digest.finalize()))
}

/// Whether a line of results has the form of a hash.
pub(crate) fn is_hash(line: &str) -> bool {
    line.split_once(HASH_INFIX).is_some_and(|(count, _)| count.parse::<usize>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_converted_to_the_type_of_their_column() {
        use ColumnType::{Integer, Real, Text};
        for (column, value, expected) in [
            (Integer, "-2.9", "-2"),
            (Integer, "-0.5", "0"),
            (Integer, "9007199254740993.5", "9007199254740993"),
            (Integer, "1.5e+3", "1500"),
            (Integer, "12 eggs", "12"),
            (Integer, "eggs", "0"),
            (Integer, "t", "1"),
            (Integer, "f", "0"),
            (Real, "2", "2.000"),
            (Real, "0.6666", "0.667"),
            (Real, "-0.0625", "-0.063"),
            (Real, "-0", "0.000"),
            (Text, "", "(empty)"),
            (Text, "a\tb é", "a@b @@"),
        ] {
            assert_eq!(column.format(Some(value)), expected, "{value}");
            assert_eq!(column.format(None), "NULL");
        }
    }

    #[test]
    fn the_hash_covers_each_value_with_its_newline() {
        let line = hash(&["1", "2", "3"].map(str::to_owned));
        assert_eq!(line, "3 values hashing to c0710d6b4f15dfa88f600b0e6b624077");
        assert!(is_hash(&line));
        assert!(!is_hash("no values hashing to anything"));
    }
}
