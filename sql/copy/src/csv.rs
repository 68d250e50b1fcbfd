//! The CSV format: quoted fields, which may hold delimiters and line breaks.

use std::borrow::Cow;

use crate::{CopyOptions, Text};

/// The fields of a line, which should be so many; `None` is NULL. A quoted field is never NULL unless FORCE_NULL says so.
pub(crate) fn fields<'l>(line: &'l str, columns: usize, options: &CopyOptions) -> Vec<Text<'l>> {
    let (delimiter, quote) = (char::from(options.delimiter), char::from(options.quote));
    let escape = char::from(options.escape);
    let mut fields = Vec::with_capacity(columns);
    if !line.contains(quote) {
        let is_null = |at: usize, raw: &str| raw == options.null && !options.force_not_null.contains(&at);
        let field = |(at, raw): (usize, &'l str)| (!is_null(at, raw)).then_some(Cow::Borrowed(raw));
        fields.extend(line.split(delimiter).enumerate().map(field));
        return fields;
    }
    let mut chars = line.chars().peekable();
    loop {
        let mut value = String::new();
        let (mut was_quoted, mut inside) = (false, false);
        let mut more = false;
        while let Some(c) = chars.next() {
            if inside {
                if c == escape && chars.peek().is_some_and(|next| *next == quote || *next == escape) {
                    value.extend(chars.next());
                } else if c == quote {
                    inside = false;
                } else {
                    value.push(c);
                }
            } else if c == quote {
                (inside, was_quoted) = (true, true);
            } else if c == delimiter {
                more = true;
                break;
            } else {
                value.push(c);
            }
        }
        let column = fields.len();
        let matches = value == options.null;
        let null = match was_quoted {
            true => matches && options.force_null.contains(&column),
            false => matches && !options.force_not_null.contains(&column),
        };
        fields.push((!null).then_some(Cow::Owned(value)));
        if !more {
            return fields;
        }
    }
}
