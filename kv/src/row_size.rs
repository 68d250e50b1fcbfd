//! The largest row. A key and its value travel whole: in one request, one log entry and one write to the storage engine.

use sql_error::SqlState;

use crate::{Error, Result};

/// Bytes of a stored row or index entry with its key: a value of 256 MiB, and room for other columns.
pub const ROW_BYTES_MAX: usize = 260 << 20;

/// 54000 for a row that is too large, before any of it is sent.
pub fn check(bytes: usize) -> Result<()> {
    if bytes <= ROW_BYTES_MAX {
        return Ok(());
    }
    let message = format!("row is too big: size {bytes}, maximum size {ROW_BYTES_MAX}");
    Err(Error::Refused { state: SqlState::ProgramLimitExceeded, message })
}
