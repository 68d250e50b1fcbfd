//! Rows of answers as DataRow messages.
//!
//! Values go straight into the output buffer: numbers and text without any intermediate copy, everything else through
//! one reused string. Arrow columns are downcast once for a batch. pgwire's DataRow is not used: it owns its bytes, so
//! every value would be copied once more.

mod arrow;
mod datum;
#[cfg(test)]
mod tests;

pub(crate) use arrow::ArrowRows;
use bytes::{BufMut, BytesMut};
use pgwire::messages::data::{FORMAT_CODE_BINARY, FORMAT_CODE_TEXT, MESSAGE_TYPE_BYTE_DATA_ROW};
use plan::Field;
use smallvec::SmallVec;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, FormatSettings};

use crate::wire::{self, MESSAGE_BYTES_MAX};

/// Format codes of a portal's result columns: none for text, one for all, or one for each. True is binary.
#[derive(Clone, Debug, Default)]
pub(crate) struct Formats(SmallVec<bool, 8>);

impl Formats {
    /// Checks the codes of a Bind message against the number of columns.
    pub(crate) fn new(codes: &[i16], columns: usize) -> SqlResult<Self> {
        if codes.len() > 1 && codes.len() != columns {
            let message = format!("bind message has {} result formats but query has {columns} columns", codes.len());
            return Err(SqlError::new(SqlState::ProtocolViolation, message));
        }
        codes.iter().copied().map(is_binary).collect::<SqlResult<_>>().map(Self)
    }

    /// One format for all columns.
    pub(crate) fn all(binary: bool) -> Self {
        if binary { Self(SmallVec::from([true])) } else { Self::default() }
    }

    /// Whether the column at this position is binary.
    #[inline]
    pub(crate) fn binary(&self, position: usize) -> bool {
        match self.0.as_slice() {
            [] => false,
            [all] => *all,
            each => each.get(position).copied().unwrap_or(false),
        }
    }
}

/// The meaning of a format code.
#[inline]
pub(crate) fn is_binary(code: i16) -> SqlResult<bool> {
    match code {
        FORMAT_CODE_TEXT => Ok(false),
        FORMAT_CODE_BINARY => Ok(true),
        _ => {
            let message = format!("unsupported format code: {}", code.cast_unsigned());
            Err(SqlError::new(SqlState::InvalidParameterValue, message))
        }
    }
}

/// Writes rows of known columns.
pub(crate) struct RowWriter<'a> {
    pub(crate) fields: &'a [Field],
    pub(crate) formats: &'a Formats,
    pub(crate) settings: &'a FormatSettings,
    pub(crate) scratch: &'a mut String,
}

impl RowWriter<'_> {
    /// Writes one row of datums.
    pub(crate) fn datums(&mut self, row: &[Datum], out: &mut BytesMut) -> SqlResult<()> {
        self.row(out, row.len(), |writer, out| {
            for (position, value) in row.iter().enumerate() {
                if value.is_null() {
                    out.put_i32(-1);
                } else {
                    sized(out, |out| writer.value(position, value, out))?;
                }
            }
            Ok(())
        })
    }

    /// Writes one row of an Arrow batch.
    pub(crate) fn arrow(&mut self, rows: &ArrowRows<'_>, row: usize, out: &mut BytesMut) -> SqlResult<()> {
        self.row(out, rows.columns(), |writer, out| rows.write(writer, row, out))
    }

    /// Writes a DataRow with what `columns` writes; leaves no trace of one that fails.
    #[inline]
    fn row(
        &mut self,
        out: &mut BytesMut,
        count: usize,
        columns: impl FnOnce(&mut Self, &mut BytesMut) -> SqlResult<()>,
    ) -> SqlResult<()> {
        let start = out.len();
        let at = wire::start_message(out, MESSAGE_TYPE_BYTE_DATA_ROW);
        out.put_u16(u16::try_from(count).unwrap_or(u16::MAX));
        let written = match columns(self, out) {
            Ok(()) if out.len() - at > MESSAGE_BYTES_MAX => Err(too_long()),
            written => written,
        };
        match written {
            Ok(()) => wire::finish_message(out, at),
            Err(_) => out.truncate(start),
        }
        written
    }

    #[inline]
    fn value(&mut self, position: usize, value: &Datum, out: &mut BytesMut) -> SqlResult<()> {
        let Some(field) = self.fields.get(position) else {
            return Err(SqlError::internal("a row has more values than columns"));
        };
        if self.formats.binary(position) {
            datum::binary(value, field.sql_type, self.settings, out)
        } else {
            datum::text(value, field.sql_type, self.settings, self.scratch, out);
            Ok(())
        }
    }
}

/// Writes a value with its length in front.
#[inline]
fn sized(out: &mut BytesMut, value: impl FnOnce(&mut BytesMut) -> SqlResult<()>) -> SqlResult<()> {
    let at = out.len();
    out.put_i32(0);
    value(out)?;
    let length = i32::try_from(out.len() - at - 4).map_err(|_| too_long())?;
    out[at..at + 4].copy_from_slice(&length.to_be_bytes());
    Ok(())
}

fn too_long() -> SqlError {
    SqlError::new(SqlState::ProgramLimitExceeded, "row is too long for a message")
        .with_detail(format!("A row can have at most {MESSAGE_BYTES_MAX} bytes as sent to the client."))
}
