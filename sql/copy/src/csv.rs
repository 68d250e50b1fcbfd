//! The CSV format: quoted fields, which may hold delimiters and line breaks.

use std::borrow::Cow;

use crate::{CopyOptions, Text};

/// The fields of a line, which should be so many; `None` is NULL. A quoted field is never NULL unless FORCE_NULL says so.
pub(crate) fn fields<'l>(line: &'l str, columns: usize, options: &CopyOptions) -> Vec<Text<'l>> {
    let (mut fields, mut rest) = (Vec::with_capacity(columns), line);
    loop {
        let plain =
            rest.bytes().position(|byte| byte == options.delimiter || byte == options.quote).unwrap_or(rest.len());
        let is_quoted = rest.as_bytes().get(plain) == Some(&options.quote);
        let (value, end) = if is_quoted { unquoted(rest, options) } else { (Cow::Borrowed(&rest[..plain]), plain) };
        let column = fields.len();
        let may_be_null =
            || if is_quoted { options.force_null.contains(&column) } else { !options.force_not_null.contains(&column) };
        fields.push(Some(value).filter(|value| !(*value == options.null && may_be_null())));
        match rest.get(end + 1..) {
            Some(after) => rest = after,
            None => return fields,
        }
    }
}

/// The first field of a text without its quotes and escapes, and where it ends. It is copied only if it has several pieces.
fn unquoted<'l>(text: &'l str, options: &CopyOptions) -> (Cow<'l, str>, usize) {
    let (bytes, quote, escape) = (text.as_bytes(), options.quote, options.escape);
    let (mut value, mut at, mut inside) = (Cow::Borrowed(""), 0, false);
    loop {
        let special = memchr::memchr2(quote, if inside { escape } else { options.delimiter }, &bytes[at..]);
        let end = special.map_or(bytes.len(), |distance| at + distance);
        value += &text[at..end];
        at = end + 1;
        match bytes[end..] {
            [byte, next, ..] if inside && byte == escape && (next == quote || next == escape) => {
                value += &text[at..=at];
                at += 1;
            }
            [byte, ..] if byte == quote => inside = !inside,
            [_, ..] if inside => value += &text[end..at],
            _ => return (value, end),
        }
    }
}
