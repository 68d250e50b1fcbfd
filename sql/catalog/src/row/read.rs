//! Decoding of row values: a walk over raw fields, and datums on top of it.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType, payload};

use super::{
    ANONYMOUS_FORMAT, FORMAT, Kind, LONG_DISTANCE, POINTING_FORMAT, WRITER,
    out_of_line::{POINTER_BYTES, unexpanded, unread},
};
use crate::{ColumnDescriptor, ColumnId, TableDescriptor};

#[cold]
pub(super) fn corrupted() -> SqlError {
    SqlError::new(SqlState::DataCorrupted, "row value is corrupted")
}

/// One stored field of a row: a column's number and its payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RawField<'a> {
    /// Number of the column.
    pub column: ColumnId,
    /// Form of the payload.
    pub kind: Kind,
    /// The payload; empty for NULL.
    pub bytes: &'a [u8],
}

impl<'a> RawField<'a> {
    /// Whether this is a stored NULL.
    #[inline]
    pub fn is_null(&self) -> bool {
        self.kind == Kind::Null
    }

    /// A boolean.
    pub fn bool(&self) -> SqlResult<bool> {
        match self.array::<1>()? {
            [0] => Ok(false),
            [1] => Ok(true),
            _ => Err(corrupted()),
        }
    }

    /// An integer of any width up to 8 bytes: a column that was widened still reads its old rows.
    pub fn int(&self) -> SqlResult<i64> {
        match self.kind {
            Kind::Fixed4 => Ok(i32::from_le_bytes(self.array()?).into()),
            Kind::Fixed8 => Ok(i64::from_le_bytes(self.array()?)),
            Kind::Fixed2 => Ok(i16::from_le_bytes(self.array()?).into()),
            _ => Err(corrupted()),
        }
    }

    /// A fixed number of bytes.
    pub fn array<const N: usize>(&self) -> SqlResult<[u8; N]> {
        self.bytes.try_into().map_err(|_| corrupted())
    }

    /// Bytes of any length.
    pub fn variable(&self) -> SqlResult<&'a [u8]> {
        match self.kind {
            Kind::Variable => Ok(self.bytes),
            Kind::OutOfLine => Err(unexpanded()),
            _ => Err(corrupted()),
        }
    }

    /// Text.
    pub fn text(&self) -> SqlResult<&'a str> {
        std::str::from_utf8(self.variable()?).map_err(|_| corrupted())
    }
}

/// Walks the fields of a row in ascending order of column numbers, without allocating.
#[derive(Clone, Debug)]
pub struct RowReader<'a> {
    rest: &'a [u8],
    /// Number of the last column read.
    last: u16,
    /// Read by `seek` but beyond what it was asked for.
    pending: Option<RawField<'a>>,
    /// The number of the transaction that wrote the row; empty once it was read, or if there is none.
    writer: &'a [u8],
}

/// Bytes of a transaction's number.
const WRITER_BYTES: usize = 4;

impl<'a> RowReader<'a> {
    /// Reads a row value.
    #[inline]
    pub fn new(value: &'a [u8]) -> SqlResult<Self> {
        match value.split_first() {
            Some((&(FORMAT | POINTING_FORMAT), rest)) if rest.len() >= WRITER_BYTES => {
                let (rest, writer) = rest.split_at(rest.len() - WRITER_BYTES);
                Ok(Self { rest, last: 0, pending: None, writer })
            }
            Some((&ANONYMOUS_FORMAT, rest)) => Ok(Self { rest, last: 0, pending: None, writer: &[] }),
            _ => Err(corrupted()),
        }
    }

    /// The next field.
    #[inline]
    pub fn next_field(&mut self) -> SqlResult<Option<RawField<'a>>> {
        match self.pending.take() {
            Some(field) => Ok(Some(field)),
            None => self.read(),
        }
    }

    /// The field of this column, skipping those before it; `None` when the row has none. Calls must ask for
    /// ascending columns.
    #[inline]
    pub fn seek(&mut self, column: ColumnId) -> SqlResult<Option<RawField<'a>>> {
        self.skip_before(column);
        while let Some(field) = self.next_field()? {
            if field.column >= column {
                if field.column == column {
                    return Ok(Some(field));
                }
                self.pending = Some(field);
                return Ok(None);
            }
        }
        Ok(None)
    }

    /// Steps over the usual fields before a column. Others, and damage, are left to [`Self::read`].
    #[inline]
    fn skip_before(&mut self, column: ColumnId) {
        while let [tag, first, ..] = *self.rest {
            let distance = u16::from(tag >> 3);
            if self.last.saturating_add(distance) >= column.0 || distance == 0 || distance == LONG_DISTANCE {
                return;
            }
            let length = match tag & 7 {
                0 if first < 0x80 => 1 + usize::from(first),
                fixed @ 1..=6 => (1 << fixed) >> 2,
                _ => return,
            };
            let Some(rest) = self.rest.get(1 + length..) else { return };
            (self.rest, self.last) = (rest, self.last + distance);
        }
    }

    #[inline]
    fn read(&mut self) -> SqlResult<Option<RawField<'a>>> {
        let Some((tag, rest)) = self.rest.split_first() else { return Ok(self.writer()) };
        self.rest = rest;
        let mut distance = u16::from(tag >> 3);
        if distance == LONG_DISTANCE {
            distance = u16::try_from(self.varint()?).map_err(|_| corrupted())?;
        }
        if distance == 0 {
            return Err(corrupted());
        }
        self.last = self.last.checked_add(distance).ok_or_else(corrupted)?;
        let (kind, length) = match tag & 7 {
            0 => (Kind::Variable, usize::try_from(self.varint()?).map_err(|_| corrupted())?),
            1 => (Kind::Null, 0),
            2 => (Kind::Fixed1, 1),
            3 => (Kind::Fixed2, 2),
            4 => (Kind::Fixed4, 4),
            5 => (Kind::Fixed8, 8),
            6 => (Kind::Fixed16, 16),
            _ => (Kind::OutOfLine, POINTER_BYTES),
        };
        let (bytes, rest) = self.rest.split_at_checked(length).ok_or_else(corrupted)?;
        self.rest = rest;
        Ok(Some(RawField { column: ColumnId(self.last), kind, bytes }))
    }

    /// Behind the last field stands the row's writer, once.
    fn writer(&mut self) -> Option<RawField<'a>> {
        let bytes = std::mem::take(&mut self.writer);
        (!bytes.is_empty()).then_some(RawField { column: WRITER, kind: Kind::Fixed4, bytes })
    }

    #[inline]
    fn varint(&mut self) -> SqlResult<u64> {
        let mut value = 0u64;
        for shift in (0..64).step_by(7) {
            let (byte, rest) = self.rest.split_first().ok_or_else(corrupted)?;
            self.rest = rest;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(corrupted())
    }
}

/// The datum of a stored field in a column of this type.
pub fn decode_value(sql_type: SqlType, field: &RawField<'_>) -> SqlResult<Datum> {
    if field.is_null() {
        return Ok(Datum::Null);
    }
    let narrow = |_| corrupted();
    Ok(match sql_type.oid {
        Oid::BOOL => Datum::Bool(field.bool()?),
        Oid::INT2 => Datum::Int2(i16::try_from(field.int()?).map_err(narrow)?),
        Oid::INT4 => Datum::Int4(i32::try_from(field.int()?).map_err(narrow)?),
        Oid::INT8 => Datum::Int8(field.int()?),
        Oid::FLOAT4 => Datum::Float4(f32::from_le_bytes(field.array()?)),
        Oid::FLOAT8 => Datum::Float8(f64::from_le_bytes(field.array()?)),
        Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR | Oid::NAME | Oid::UNKNOWN | Oid::ACLITEM => {
            Datum::Text(Arc::from(field.text()?))
        }
        Oid::CHAR => Datum::Char(field.array::<1>()?[0]),
        Oid::BYTEA => Datum::Bytes(Arc::from(field.variable()?)),
        Oid::DATE => Datum::Date(i32::from_le_bytes(field.array()?)),
        Oid::TIME => Datum::Time(i64::from_le_bytes(field.array()?)),
        Oid::TIMESTAMP => Datum::Timestamp(i64::from_le_bytes(field.array()?)),
        Oid::TIMESTAMPTZ => Datum::TimestampTz(i64::from_le_bytes(field.array()?)),
        Oid::UUID => Datum::Uuid(field.array()?),
        Oid::JSON => Datum::Json(Arc::from(field.text()?)),
        Oid::JSONB => Datum::Jsonb(Arc::from(field.text()?)),
        oid if oid.is_enum() => Datum::Enum(oid, field.int()?),
        oid if oid.is_unsigned() => Datum::Oid(u32::from_le_bytes(field.array()?)),
        _ => payload::decode_payload(field.variable()?)?,
    })
}

/// What a row without this column reads as.
pub fn missing_value(column: &ColumnDescriptor) -> SqlResult<Datum> {
    match &column.missing {
        None => Ok(Datum::Null),
        Some(text) => super::missing::parse_missing(column.sql_type, text),
    }
}

/// Decodes rows of one table into datums of chosen columns; made once, used for many rows.
#[derive(Clone, Debug)]
pub struct RowDecoder {
    /// Ascending by column number: number, type, place in the output.
    columns: Vec<(ColumnId, SqlType, usize)>,
    /// What rows without the column read as, in output order.
    missing: Vec<Datum>,
    /// The numbers alone.
    ids: Vec<ColumnId>,
}

impl RowDecoder {
    /// A decoder of these positions in the table's columns; output is in the order given.
    pub fn new(table: &TableDescriptor, positions: impl IntoIterator<Item = usize>) -> SqlResult<Self> {
        let mut columns = Vec::new();
        let mut missing = Vec::new();
        for (place, position) in positions.into_iter().enumerate() {
            let column = table.columns.get(position).ok_or_else(|| SqlError::internal("no such column"))?;
            columns.push((column.id, column.sql_type, place));
            missing.push(missing_value(column)?);
        }
        columns.sort_unstable_by_key(|column| column.0);
        let ids = columns.iter().map(|column| column.0).collect();
        Ok(Self { columns, missing, ids })
    }

    /// A decoder of all live columns in table order.
    pub fn all(table: &TableDescriptor) -> SqlResult<Self> {
        Self::new(table, 0..table.columns.len())
    }

    /// Numbers of the chosen columns. Their values must be in a row before it is decoded, not out of line.
    pub fn columns(&self) -> &[ColumnId] {
        &self.ids
    }

    /// The chosen columns of a row.
    pub fn decode(&self, value: &[u8]) -> SqlResult<Vec<Datum>> {
        self.decode_with(value, decode_value)
    }

    /// The same with a [placeholder](super::is_unread) for each value that is out of line, for a caller that does not look at these.
    pub fn decode_unread(&self, value: &[u8]) -> SqlResult<Vec<Datum>> {
        self.decode_with(value, |sql_type, field| match field.kind {
            Kind::OutOfLine => Ok(unread()),
            _ => decode_value(sql_type, field),
        })
    }

    /// Puts the chosen columns of a row at these positions of another row.
    pub fn decode_into(&self, value: &[u8], positions: &[usize], row: &mut [Datum]) -> SqlResult<()> {
        self.for_each(value, decode_value, |place, datum| row[positions[place]] = datum)
    }

    /// The same with NULL for each field that is no value of its column's type. Answers those columns.
    pub fn decode_readable(&self, value: &[u8], positions: &[usize], row: &mut [Datum]) -> SqlResult<Vec<ColumnId>> {
        let unreadable = std::cell::RefCell::new(Vec::new());
        let decode = |sql_type, field: &RawField<'_>| match decode_value(sql_type, field) {
            Err(error) if error.state() == SqlState::DataCorrupted => {
                unreadable.borrow_mut().push(field.column);
                Ok(Datum::Null)
            }
            decoded => decoded,
        };
        self.for_each(value, decode, |place, datum| row[positions[place]] = datum)?;
        Ok(unreadable.into_inner())
    }

    fn decode_with(
        &self,
        value: &[u8],
        decode: impl Fn(SqlType, &RawField<'_>) -> SqlResult<Datum>,
    ) -> SqlResult<Vec<Datum>> {
        let mut row: Vec<Datum> = self.columns.iter().map(|_| Datum::Null).collect();
        self.for_each(value, decode, |place, datum| row[place] = datum)?;
        Ok(row)
    }

    #[inline]
    fn for_each(
        &self,
        value: &[u8],
        decode: impl Fn(SqlType, &RawField<'_>) -> SqlResult<Datum>,
        mut put: impl FnMut(usize, Datum),
    ) -> SqlResult<()> {
        let (mut reader, mut field) = (RowReader::new(value)?, None::<RawField<'_>>);
        for (id, sql_type, place) in &self.columns {
            // A column may be chosen twice.
            if field.is_none_or(|field| field.column != *id) {
                field = reader.seek(*id)?;
            }
            put(
                *place,
                match &field {
                    Some(field) => decode(*sql_type, field)?,
                    None => self.missing[*place].clone(),
                },
            );
        }
        Ok(())
    }
}

/// All live columns of a row in table order.
pub fn decode_row(table: &TableDescriptor, value: &[u8]) -> SqlResult<Vec<Datum>> {
    RowDecoder::all(table)?.decode(value)
}

/// A row's `xmin`.
pub fn writer_of(value: &[u8]) -> SqlResult<u32> {
    Ok(RowReader::new(value)?.writer.try_into().map_or(crate::system_column::FROZEN, u32::from_le_bytes))
}
