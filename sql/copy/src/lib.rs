//! The data formats of COPY: text, CSV and binary, read and written incrementally.
//!
//! Data passes through `decoder` (to UTF-8), `records` (to lines), `text` or `csv` (to fields) and `values` (to datums).
//!
//! # Invariants
//! * Pure: the same data gives the same rows and the same error, however it is split into chunks.
//! * Every record becomes a row or an error, unless an option skips it or a warning names it.
//! * Hints only describe: no delimiter, header or encoding is ever guessed.
//!
//! Does not: know tables, transactions or the protocol; sessions do.

mod binary;
mod context;
mod csv;
mod decoder;
mod hints;
mod options;
mod reader;
mod records;
mod rejects;
#[cfg(test)]
mod tests;
mod text;
mod values;
mod writer;

pub use context::{at_line, in_table};
pub use options::{CopyFormat, CopyOptions};
pub use reader::Reader;
pub use rejects::{Tolerance, Verbosity};
use sql_error::{SqlError, SqlState};
pub use values::Column;
pub use writer::Writer;

/// A field in text form; `None` is NULL. It borrows from the data unless something in it was escaped.
type Text<'r> = Option<std::borrow::Cow<'r, str>>;

/// 22P04.
fn malformed(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::BadCopyFileFormat, message)
}
