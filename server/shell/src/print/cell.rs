//! How a value looks on a terminal.

use std::borrow::Cow;

use unicode_width::UnicodeWidthChar;

/// Columns between tab stops.
const TAB: usize = 8;

/// Columns of a terminal that a line takes.
pub(crate) fn width(line: &str) -> usize {
    if line.is_ascii() { line.len() } else { line.chars().map(|c| c.width().unwrap_or(0)).sum() }
}

/// The widest of a value's lines.
pub(super) fn widest(value: &str) -> usize {
    lines(value).iter().map(|line| width(line)).max().unwrap_or(0)
}

/// A value as lines in which every character is visible: tabs become spaces, control characters their codes.
pub(super) fn lines(value: &str) -> Vec<Cow<'_, str>> {
    value.split('\n').map(visible).collect()
}

fn visible(line: &str) -> Cow<'_, str> {
    if !line.chars().any(char::is_control) {
        return Cow::Borrowed(line);
    }
    let (mut text, mut column) = (String::with_capacity(line.len()), 0);
    for c in line.chars() {
        match c {
            '\t' => text.push_str(&" ".repeat(TAB - column % TAB)),
            '\r' => text.push_str("\\r"),
            _ if c.is_ascii_control() => text.push_str(&format!("\\x{:02X}", u32::from(c))),
            _ if c.is_control() => text.push_str(&format!("\\u{:04X}", u32::from(c))),
            _ => text.push(c),
        }
        column = width(&text);
    }
    Cow::Owned(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn widths_are_those_of_terminals() {
        assert_eq!([width("abc"), width("é"), width("数据"), width("e\u{301}")], [3, 1, 4, 1]);
        assert_eq!(widest("a\nbcd\n"), 3);
    }

    #[test]
    fn every_character_is_visible() {
        assert_eq!(lines("x\ty\rz\u{1}"), ["x       y\\rz\\x01"]);
        assert_eq!(lines("a\n"), ["a", ""]);
    }
}
