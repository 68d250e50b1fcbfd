//! Pointers to values that are stored out of line, under keys of their own (`key::value_key`).
//!
//! A pointer is a field of [`Kind::OutOfLine`]: the value's length (u32) and its id (u64), little endian. The value's key holds what
//! would have been the field's payload.
//!
//! # Invariants
//! * A row has the format [`POINTING_FORMAT`] exactly if it has a pointer.
//! * A value never changes: another value gets another id. So whatever is found under a pointer's key is the right value.
//!
//! Does not: read or write values (`access::rows` does).

use std::sync::{Arc, LazyLock};

use proto::NeedsGateway;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use super::{FORMAT, Kind, POINTING_FORMAT, RawField, RowReader, WRITER, read::corrupted, write::Writer, writer_of};
use crate::{ColumnId, key};

/// Bytes from which a value is stored out of line. Copying it then costs more than the request that fetches it, and ordinary rows
/// stay far below.
pub const OUT_OF_LINE_MIN: usize = 32 << 10;

/// Bytes of a pointer's payload.
pub(super) const POINTER_BYTES: usize = 12;

const UNEXPANDED: &str = "a value that is stored out of line was not fetched";

/// Known by its address.
static UNREAD: LazyLock<Arc<str>> = LazyLock::new(|| Arc::from("..."));

/// What a row holds in place of a large value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pointer {
    /// Number of the column.
    pub column: ColumnId,
    /// Bytes of the value.
    pub length: u32,
    /// Tells the value from all others that were ever stored for this row key.
    pub id: u64,
}

impl Pointer {
    /// The pointer in a field, if it is one.
    #[inline]
    pub fn of(field: &RawField<'_>) -> Option<Self> {
        if field.kind != Kind::OutOfLine {
            return None;
        }
        let (length, id) = field.bytes.split_first_chunk::<4>()?;
        let id = u64::from_le_bytes(id.try_into().ok()?);
        Some(Self { column: field.column, length: u32::from_le_bytes(*length), id })
    }

    /// The key of the value, given that of its row.
    pub fn key(self, row_key: &[u8]) -> Vec<u8> {
        key::value_key(row_key, self.id)
    }

    /// The field that it stands for, given what is stored under its key.
    pub fn field(self, value: &[u8]) -> SqlResult<RawField<'_>> {
        if value.len() != self.length as usize {
            return Err(SqlError::new(SqlState::DataCorrupted, "a value that is stored out of line is corrupted"));
        }
        Ok(RawField { column: self.column, kind: Kind::Variable, bytes: value })
    }

    fn payload(self) -> Vec<u8> {
        [&self.length.to_le_bytes()[..], &self.id.to_le_bytes()].concat()
    }
}

/// The pointers of a row. They end where it is damaged, which its decoder reports.
#[inline]
pub fn pointers(value: &[u8]) -> impl Iterator<Item = Pointer> {
    let mut reader = if value.first() == Some(&POINTING_FORMAT) { RowReader::new(value).ok() } else { None };
    std::iter::from_fn(move || reader.as_mut()?.next_field().ok()?).filter_map(|field| Pointer::of(&field))
}

/// Bytes that a row has with all its values in it.
#[inline]
pub fn full_size(value: &[u8]) -> u64 {
    let inline = |length: u32| u64::from(length) + u64::from(length.max(1).ilog2() / 7 + 1);
    pointers(value).fold(value.len() as u64, |size, pointer| size + inline(pointer.length) - POINTER_BYTES as u64)
}

/// The fields of a row that are large enough to be stored out of line.
pub fn large_fields(value: &[u8]) -> SqlResult<Vec<RawField<'_>>> {
    let (mut reader, mut large) = (RowReader::new(value)?, Vec::new());
    while let Some(field) = reader.next_field()? {
        if field.bytes.len() >= OUT_OF_LINE_MIN {
            large.push(field);
        }
    }
    Ok(large)
}

/// A row with pointers in place of the fields of their columns.
pub fn with_pointers(value: &[u8], pointers: &[Pointer]) -> SqlResult<Vec<u8>> {
    let payloads: Vec<Vec<u8>> = pointers.iter().map(|pointer| pointer.payload()).collect();
    let mut fields = Vec::with_capacity(pointers.len());
    for (pointer, bytes) in pointers.iter().zip(&payloads) {
        fields.push(RawField { column: pointer.column, kind: Kind::OutOfLine, bytes });
    }
    with_fields(value, &fields)
}

/// A row with NULL in place of its pointers.
pub fn without_pointers(value: &[u8]) -> SqlResult<Vec<u8>> {
    let null = |pointer: Pointer| RawField { column: pointer.column, kind: Kind::Null, bytes: &[] };
    let row = with_fields(value, &pointers(value).map(null).collect::<Vec<_>>())?;
    // Only a damaged row has pointers that its format byte does not announce.
    if row.first() == Some(&POINTING_FORMAT) { Err(corrupted()) } else { Ok(row) }
}

/// A row with these fields in place of those that it has for their columns.
pub fn with_fields(value: &[u8], others: &[RawField<'_>]) -> SqlResult<Vec<u8>> {
    let (mut reader, mut fields) = (RowReader::new(value)?, Vec::new());
    while let Some(field) = reader.next_field()?.filter(|field| field.column != WRITER) {
        fields.push(others.iter().find(|other| other.column == field.column).copied().unwrap_or(field));
    }
    let format = if fields.iter().any(|field| field.kind == Kind::OutOfLine) { POINTING_FORMAT } else { FORMAT };
    let mut writer = Writer::new(format, fields.len(), fields.iter().map(|field| field.bytes.len()).sum());
    for field in &fields {
        writer.raw(field)?;
    }
    Ok(writer.finish(writer_of(value)?))
}

/// The error of a reader that wants a value and meets its pointer.
#[cold]
pub fn unexpanded() -> SqlError {
    SqlError::internal(UNEXPANDED).with_cause(NeedsGateway)
}

/// Whether an error is [`unexpanded`].
pub fn is_unexpanded(error: &SqlError) -> bool {
    error.has_cause::<NeedsGateway>()
}

/// The placeholder for a value that was left out of line. It is not NULL, as the value is not.
pub fn unread() -> Datum {
    Datum::Text(Arc::clone(&UNREAD))
}

static POINTED: LazyLock<Arc<str>> = LazyLock::new(|| Arc::from(" "));

/// What a row of any type is encoded with in the place of a value whose pointer it keeps.
pub fn pointer_placeholder() -> Datum {
    Datum::Text(Arc::clone(&POINTED))
}

pub(super) fn is_pointer_placeholder(value: &Datum) -> bool {
    matches!(value, Datum::Text(text) if Arc::ptr_eq(text, &POINTED))
}

/// Whether a datum is a placeholder of [`RowDecoder::decode_unread`](super::RowDecoder::decode_unread).
pub fn is_unread(value: &Datum) -> bool {
    matches!(value, Datum::Text(text) if Arc::ptr_eq(text, &UNREAD))
}
