//! Quotes around texts that stand inside of other values: fields of rows, bounds of ranges, lexemes.

/// Appends a text in quotes; quotes and backslashes in it are doubled.
pub(crate) fn write_quoted(text: &str, quote: char, out: &mut String) {
    out.push(quote);
    for c in text.chars() {
        if c == quote || c == '\\' {
            out.push(c);
        }
        out.push(c);
    }
    out.push(quote);
}

/// Appends a part of a list, in quotes if it is empty or has something in it that would end it: blanks, commas, quotes or one
/// of the `brackets` of the list.
pub(crate) fn write_part(text: &str, brackets: &[char], out: &mut String) {
    let special = |c: char| c.is_ascii_whitespace() || matches!(c, '"' | '\\' | ',' | '\u{b}') || brackets.contains(&c);
    if text.is_empty() || text.contains(special) {
        write_quoted(text, '"', out);
    } else {
        out.push_str(text);
    }
}
