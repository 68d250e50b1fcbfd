//! From stored rows to record batches, projected columns only.

use std::sync::Arc;

use arrow::{
    array::{ArrayRef, BinaryBuilder},
    datatypes::SchemaRef,
    record_batch::{RecordBatch, RecordBatchOptions},
};
use bytes::Bytes;
use catalog::{
    ColumnId, SystemColumn,
    row::{Pointer, RowReader, unexpanded},
    system_column::place,
};
use sql_error::SqlResult;
use types::{Datum, Oid};

use crate::{builder::ColumnBuilder, error::from_arrow};

/// A column a scan produces.
#[derive(Clone, Debug)]
pub struct ScanColumn {
    /// Its number in the table.
    pub id: ColumnId,
    /// Its type.
    pub oid: Oid,
    /// What rows without it read as.
    pub missing: Datum,
}

/// Equal columns give equal values for the same stored rows.
impl PartialEq for ScanColumn {
    fn eq(&self, other: &Self) -> bool {
        let missing = |column: &Self| crate::scalar_value(column.oid, &column.missing);
        (self.id, self.oid) == (other.id, other.oid)
            && ((self.missing.is_null() && other.missing.is_null()) || missing(self) == missing(other))
    }
}

/// Looks up a value that is stored out of line.
pub type FindValue<'f> = &'f dyn Fn(&[u8]) -> SqlResult<Option<Bytes>>;

/// Decodes rows into batches.
#[derive(Debug)]
pub struct RowsBuilder {
    schema: SchemaRef,
    /// Ascending by column number, each with its place among `builders`.
    columns: Vec<(ColumnId, usize)>,
    missing: Vec<Datum>,
    builders: Vec<ColumnBuilder>,
    /// Builders of `ctid`, which is made of a row's key.
    places: Vec<usize>,
    /// Set when the last column is the row's key.
    keys: Option<BinaryBuilder>,
    rows: usize,
}

impl RowsBuilder {
    /// A builder of batches of about `rows` rows. `schema` has the columns in order, then the key if asked for.
    pub fn new(schema: SchemaRef, columns: &[ScanColumn], with_key: bool, rows: usize) -> Self {
        let order = columns.iter().enumerate().map(|(at, column)| (column.id, at));
        let (places, mut order): (Vec<_>, Vec<_>) = order.partition(|(id, _)| *id == SystemColumn::Ctid.number());
        order.sort_unstable();
        Self {
            schema,
            columns: order,
            places: places.into_iter().map(|(_, at)| at).collect(),
            missing: columns.iter().map(|column| column.missing.clone()).collect(),
            builders: columns.iter().map(|column| ColumnBuilder::new(column.oid, rows)).collect(),
            keys: with_key.then(BinaryBuilder::new),
            rows: 0,
        }
    }

    /// The same for columns without names.
    pub fn unnamed(columns: &[ScanColumn], with_key: bool, rows: usize) -> Self {
        let types = columns.iter().map(|column| column.oid).chain(with_key.then_some(Oid::BYTEA));
        Self::new(crate::plain_schema(types.map(|oid| (String::new(), oid))), columns, with_key, rows)
    }

    /// Rows since the last batch.
    pub fn rows(&self) -> usize {
        self.rows
    }

    /// Adds a row. After an error the builder is of no further use.
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> SqlResult<()> {
        self.push_expanding(key, value, &|_| Ok(None)).map(drop)
    }

    /// The same for a row that may store values out of line, which `find` looks up by their keys. Answers the bytes of the row and
    /// of these values.
    ///
    /// # Errors
    /// [`unexpanded`] if one is not found.
    pub fn push_expanding(&mut self, key: &[u8], value: &[u8], find: FindValue<'_>) -> SqlResult<usize> {
        let (mut reader, mut bytes) = (RowReader::new(value)?, key.len() + value.len());
        for (id, place) in &self.columns {
            let builder = &mut self.builders[*place];
            let Some(field) = reader.seek(*id)? else {
                builder.append(&self.missing[*place])?;
                continue;
            };
            match Pointer::of(&field) {
                None => builder.append_raw(&field)?,
                Some(pointer) => {
                    let found = find(&pointer.key(key))?.ok_or_else(unexpanded)?;
                    builder.append_raw(&pointer.field(&found)?)?;
                    bytes += found.len();
                }
            }
        }
        for at in &self.places {
            self.builders[*at].append(&place(key))?;
        }
        if let Some(keys) = &mut self.keys {
            keys.append_value(key);
        }
        self.rows += 1;
        Ok(bytes)
    }

    /// The batch of the rows added since the last one.
    pub fn finish(&mut self) -> SqlResult<RecordBatch> {
        let mut arrays: Vec<ArrayRef> = self.builders.iter_mut().map(ColumnBuilder::finish).collect();
        arrays.extend(self.keys.as_mut().map(|keys| Arc::new(keys.finish()) as ArrayRef));
        let options = RecordBatchOptions::new().with_row_count(Some(std::mem::take(&mut self.rows)));
        RecordBatch::try_new_with_options(Arc::clone(&self.schema), arrays, &options).map_err(|e| from_arrow(&e))
    }
}
