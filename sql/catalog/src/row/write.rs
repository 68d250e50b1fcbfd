//! Encoding of row values.

use sql_error::{SqlError, SqlResult};
use types::{Datum, payload::encode_payload};

use super::{FORMAT, Kind, LONG_DISTANCE, Misfit, RawField, misfit, out_of_line::is_pointer_placeholder};
use crate::{ColumnDescriptor, ColumnId, TableDescriptor};

/// The value of a row: one datum for each live column of the table, in table order, and the number of the transaction that writes
/// it.
///
/// # Errors
/// XX000 for a value that its column [cannot hold](misfit).
pub fn encode_row(table: &TableDescriptor, row: &[Datum], writer: u32) -> SqlResult<Vec<u8>> {
    for (column, value) in table.columns.iter().zip(row) {
        if let Some(misfit) = misfit(column.sql_type, value).filter(|_| !is_pointer_placeholder(value)) {
            return Err(cannot_hold(table, column, misfit));
        }
    }
    encode_stored_row(table, row, writer)
}

/// It shows no value: the writer may not be allowed to read the column.
#[cold]
fn cannot_hold(table: &TableDescriptor, column: &ColumnDescriptor, misfit: Misfit) -> SqlError {
    let (column, table, why) = (&column.name, &table.name, misfit.words());
    SqlError::internal(format!("column \"{column}\" of relation \"{table}\" cannot hold a value that {why}"))
        .with_hint("If the value is stored already, sharddb check finds its row.")
}

/// The same without the check, for a copy of what is stored: a damaged row must stay readable, and its deletion publishable.
pub fn encode_stored_row(table: &TableDescriptor, row: &[Datum], writer: u32) -> SqlResult<Vec<u8>> {
    if row.len() != table.columns.len() {
        return Err(SqlError::internal("row has another number of columns than its table"));
    }
    // Growing behind a large value would copy it once more, into twice the memory.
    let strings: usize = row.iter().map(string_bytes).sum();
    let mut fields = Writer::new(FORMAT, row.len(), strings);
    if table.columns.is_sorted_by_key(|column| column.id) {
        for (column, value) in table.columns.iter().zip(row) {
            fields.field(column, value)?;
        }
    } else {
        let mut order: Vec<usize> = (0..row.len()).collect();
        order.sort_unstable_by_key(|at| table.columns[*at].id);
        for at in order {
            fields.field(&table.columns[at], &row[at])?;
        }
    }
    Ok(fields.finish(writer))
}

/// The length of a value that is stored as it is in memory; 0 for any other.
fn string_bytes(value: &Datum) -> usize {
    match value {
        Datum::Text(v) | Datum::Json(v) | Datum::Jsonb(v) => v.len(),
        Datum::Bytes(v) => v.len(),
        _ => 0,
    }
}

pub(super) struct Writer {
    out: Vec<u8>,
    /// Number of the last column written.
    last: u16,
}

impl Writer {
    /// Starts a row with room for so many fields, and for so many bytes of long payloads.
    pub(super) fn new(format: u8, fields: usize, bytes: usize) -> Self {
        let mut out = Vec::with_capacity(16 + fields * 12 + bytes);
        out.push(format);
        Self { out, last: 0 }
    }

    /// Adds a field as it is.
    pub(super) fn raw(&mut self, field: &RawField<'_>) -> SqlResult<()> {
        match field.kind {
            Kind::Variable => self.variable(field.column, field.bytes),
            kind => self.fixed(field.column, kind, field.bytes),
        }
    }

    /// Ends the row with the number of the transaction that writes it.
    pub(super) fn finish(mut self, writer: u32) -> Vec<u8> {
        self.out.extend_from_slice(&writer.to_le_bytes());
        self.out
    }

    fn field(&mut self, descriptor: &ColumnDescriptor, value: &Datum) -> SqlResult<()> {
        let column = descriptor.id;
        match value {
            Datum::Null if descriptor.missing.is_some() => self.tag(column, Kind::Null)?,
            Datum::Null => {}
            Datum::Bool(v) => self.fixed(column, Kind::Fixed1, &[u8::from(*v)])?,
            Datum::Int2(v) => self.fixed(column, Kind::Fixed2, &v.to_le_bytes())?,
            Datum::Int4(v) | Datum::Date(v) => self.fixed(column, Kind::Fixed4, &v.to_le_bytes())?,
            Datum::Int8(v) | Datum::Time(v) | Datum::Timestamp(v) | Datum::TimestampTz(v) => {
                self.fixed(column, Kind::Fixed8, &v.to_le_bytes())?;
            }
            Datum::Enum(_, v) => self.fixed(column, Kind::Fixed8, &v.to_le_bytes())?,
            Datum::Float4(v) => self.fixed(column, Kind::Fixed4, &v.to_le_bytes())?,
            Datum::Float8(v) => self.fixed(column, Kind::Fixed8, &v.to_le_bytes())?,
            Datum::Char(v) => self.fixed(column, Kind::Fixed1, &[*v])?,
            Datum::Oid(v) => self.fixed(column, Kind::Fixed4, &v.to_le_bytes())?,
            Datum::Uuid(v) => self.fixed(column, Kind::Fixed16, v)?,
            Datum::Text(v) | Datum::Json(v) | Datum::Jsonb(v) => self.variable(column, v.as_bytes())?,
            Datum::Bytes(v) => self.variable(column, v)?,
            Datum::Numeric(_)
            | Datum::Interval(_)
            | Datum::TimeTz(..)
            | Datum::Array(_)
            | Datum::Record(_)
            | Datum::Extended(_) => {
                self.tag(column, Kind::Variable)?;
                // The length of most payloads takes one byte, so they are written in place.
                let at = self.out.len();
                self.out.push(0);
                encode_payload(value, &mut self.out);
                match self.out.len() - at - 1 {
                    length @ ..0x80 => self.out[at] = length as u8,
                    length => {
                        let payload = self.out.split_off(at);
                        self.varint(length as u64);
                        self.out.extend_from_slice(&payload[1..]);
                    }
                }
            }
        }
        Ok(())
    }

    #[inline]
    fn fixed(&mut self, column: ColumnId, kind: Kind, payload: &[u8]) -> SqlResult<()> {
        self.tag(column, kind)?;
        self.out.extend_from_slice(payload);
        Ok(())
    }

    fn variable(&mut self, column: ColumnId, payload: &[u8]) -> SqlResult<()> {
        self.tag(column, Kind::Variable)?;
        self.varint(payload.len() as u64);
        self.out.extend_from_slice(payload);
        Ok(())
    }

    #[inline]
    fn tag(&mut self, column: ColumnId, kind: Kind) -> SqlResult<()> {
        let distance = column.0.checked_sub(self.last).filter(|distance| *distance > 0);
        let distance = distance.ok_or_else(|| SqlError::internal("column numbers are not ascending"))?;
        self.last = column.0;
        self.out.push((distance.min(LONG_DISTANCE) << 3) as u8 | kind as u8);
        if distance >= LONG_DISTANCE {
            self.varint(distance.into());
        }
        Ok(())
    }

    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.out.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.out.push(value as u8);
    }
}
