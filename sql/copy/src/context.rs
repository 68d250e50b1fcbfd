//! Where in the data an error arose, as PostgreSQL's context says it: `COPY t, line 2, column id: "x"`.
//!
//! Code that knows the line adds it; the session, which knows the table, completes the context with `in_table`.

use std::borrow::Cow;

use sql_error::SqlError;

/// Longest line or value shown in an error's context.
const SHOWN_CHARS: usize = 100;

/// The cause of an error whose context names a line, but no table yet.
struct NamedLine {
    /// Where in the context.
    offset: usize,
    /// Its number, if the error is about the row as a whole.
    row: Option<u64>,
}

fn with_line(error: SqlError, row: Option<u64>, place: String) -> SqlError {
    let offset = error.fields().context.as_ref().map_or(0, |lines| lines.len() + 1);
    error.with_context(place).with_cause(NamedLine { offset, row })
}

/// Names the line of an error. Line 0 stands for a row that does not come from COPY.
pub fn at_line(error: SqlError, line: u64) -> SqlError {
    if line == 0 { error } else { with_line(error, Some(line), format!("line {line}")) }
}

/// Names a line and shows it.
pub(crate) fn in_record(error: SqlError, line: u64, text: &str) -> SqlError {
    with_line(error, None, format!("line {line}: \"{}\"", shortened(text)))
}

/// Names a line and a column, and shows the value if it is text.
pub(crate) fn in_column(error: SqlError, line: u64, column: &str, value: Option<&str>) -> SqlError {
    let value = value.map(|value| format!(": \"{}\"", shortened(value))).unwrap_or_default();
    with_line(error, None, format!("line {line}, column {column}{value}"))
}

/// Puts the table in front of the line that an error names, if it names one.
pub fn in_table(error: SqlError, table: &str) -> SqlError {
    let mut fields = error.fields().clone();
    let (Some(context), Some(line)) = (&mut fields.context, error.cause::<NamedLine>()) else { return error };
    context.insert_str(context.floor_char_boundary(line.offset), &format!("COPY {table}, "));
    error.with_fields(fields).without_cause::<NamedLine>()
}

/// Whether `at_line` has named this line.
pub(crate) fn is_at_line(error: &SqlError, line: u64) -> bool {
    error.cause::<NamedLine>().is_some_and(|named| named.row == Some(line))
}

fn shortened(text: &str) -> Cow<'_, str> {
    match text.char_indices().nth(SHOWN_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]).into(),
        None => text.into(),
    }
}
