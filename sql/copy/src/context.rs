//! Where in the data an error arose, as PostgreSQL's context says it: `COPY t, line 2, column id: "x"`.
//!
//! Code that knows the line adds it; the session, which knows the table, completes the context with `in_table`.

use std::borrow::Cow;

use proto::SqlError;

/// Longest line or value shown in an error's context.
const SHOWN_CHARS: usize = 100;

/// Names the line of an error. Line 0 stands for a row that does not come from COPY.
pub fn at_line(error: SqlError, line: u64) -> SqlError {
    at_lines(error, line, line)
}

/// Names the lines of a batch of rows, one of which has caused an error.
pub fn at_lines(error: SqlError, first: u64, last: u64) -> SqlError {
    match first {
        0 => error,
        _ if first == last => error.with_context(format!("line {first}")),
        _ => error.with_context(format!("lines {first} to {last}")),
    }
}

/// Names a line and shows it.
pub(crate) fn in_record(error: SqlError, line: u64, text: &str) -> SqlError {
    error.with_context(format!("line {line}: \"{}\"", shortened(text)))
}

/// Names a line and a column, and shows the value if it is text.
pub(crate) fn in_column(error: SqlError, line: u64, column: &str, value: Option<&str>) -> SqlError {
    let value = value.map(|value| format!(": \"{}\"", shortened(value))).unwrap_or_default();
    error.with_context(format!("line {line}, column {column}{value}"))
}

/// Puts the table in front of the line that an error names, if it names one.
pub fn in_table(error: SqlError, table: &str) -> SqlError {
    let mut fields = error.fields().clone();
    let Some(context) = &mut fields.context else { return error };
    let starts = std::iter::once(0).chain(context.match_indices('\n').map(|(at, _)| at + 1));
    let names_line = |at: &usize| {
        let number = context[*at..].strip_prefix("line ").or_else(|| context[*at..].strip_prefix("lines "));
        number.is_some_and(|number| number.starts_with(|c: char| c.is_ascii_digit()))
    };
    let Some(at) = starts.clone().find(names_line) else { return error };
    context.insert_str(at, &format!("COPY {table}, "));
    error.with_fields(fields)
}

/// Whether `at_line` has named this line.
pub(crate) fn is_at_line(error: &SqlError, line: u64) -> bool {
    error.fields().context.as_deref().and_then(|context| context.lines().next_back()) == Some(&format!("line {line}"))
}

fn shortened(text: &str) -> Cow<'_, str> {
    match text.char_indices().nth(SHOWN_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]).into(),
        None => text.into(),
    }
}
