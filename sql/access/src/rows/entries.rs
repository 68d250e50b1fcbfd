//! Index entries of a row.

use std::{collections::BTreeSet, sync::Arc};

use ahash::AHashSet;
use bytes::Bytes;
use catalog::{ColumnId, IndexDescriptor, IndexId, TableDescriptor, key, row::RowDecoder, vector_keys};
use functions::inverted::Terms;
use plan::Expr;
use sql_error::{SqlError, SqlResult};
use types::{Datum, payload::encode_payload};

use super::Exclusion;
use crate::eval;

/// Entries that are compared one by one: rows have as many in ordinary indexes, documents have thousands.
const FEW_ENTRIES: usize = 16;

/// A secondary index as writers keep it.
#[derive(Clone, Debug)]
pub struct IndexPlan {
    pub index: IndexDescriptor,
    /// Condition of a partial index, over the table's row.
    pub predicate: Option<Expr>,
    /// Its keys that are no columns, in order, over the table's row.
    pub expressions: Vec<Expr>,
    /// What rows may not have in common, if it keeps an exclusion constraint. Then `index` has the keys that entries go by.
    pub exclusion: Option<Box<Exclusion>>,
}

/// An entry of a secondary index; its value is the row's key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    pub index: IndexId,
    pub key: Bytes,
    /// Excludes every other row with the same values.
    pub unique: bool,
}

/// The table's secondary indexes that have entries. `bind` turns the texts of conditions and keys into expressions.
pub fn index_plans(table: &TableDescriptor, bind: impl Fn(&str) -> SqlResult<Expr>) -> SqlResult<Vec<IndexPlan>> {
    let kept = table.indexes.iter().skip(1).filter(|index| index.is_stored());
    kept.map(|index| IndexPlan::of(table, index, &bind)).collect()
}

/// Those of some entries that are not among others.
pub(super) fn lacking<'e>(entries: &'e [Entry], others: &[Entry]) -> Vec<&'e Entry> {
    if others.len() <= FEW_ENTRIES {
        return entries.iter().filter(|entry| !others.contains(entry)).collect();
    }
    let others: AHashSet<&Entry> = others.iter().collect();
    entries.iter().filter(|entry| !others.contains(entry)).collect()
}

/// Whether two values are stored alike. Equal ones need not be: an expression can tell 1.0 from 1.00.
pub fn is_unchanged(old: &Datum, new: &Datum) -> bool {
    let stored = |value: &Datum| {
        let mut bytes = Vec::new();
        encode_payload(value, &mut bytes);
        bytes
    };
    match (old, new) {
        (Datum::Text(a), Datum::Text(b)) | (Datum::Json(a), Datum::Json(b)) | (Datum::Jsonb(a), Datum::Jsonb(b)) => {
            Arc::ptr_eq(a, b) || a == b
        }
        (Datum::Null, Datum::Null) => true,
        (Datum::Int2(a), Datum::Int2(b)) => a == b,
        (Datum::Int4(a), Datum::Int4(b)) | (Datum::Date(a), Datum::Date(b)) => a == b,
        (Datum::Int8(a), Datum::Int8(b))
        | (Datum::Timestamp(a), Datum::Timestamp(b))
        | (Datum::TimestampTz(a), Datum::TimestampTz(b)) => a == b,
        (Datum::Uuid(a), Datum::Uuid(b)) => a == b,
        (Datum::Bytes(a), Datum::Bytes(b)) => Arc::ptr_eq(a, b) || a == b,
        (Datum::Array(a), Datum::Array(b)) if Arc::ptr_eq(a, b) => true,
        _ => stored(old) == stored(new),
    }
}

/// Decodes rows of which few columns are asked for; the others are NULL.
pub struct PartDecoder {
    positions: Vec<usize>,
    decoder: RowDecoder,
    row: Vec<Datum>,
}

impl PartDecoder {
    pub fn new(table: &TableDescriptor, positions: impl IntoIterator<Item = usize>) -> SqlResult<Self> {
        let positions: BTreeSet<usize> = positions.into_iter().collect();
        let decoder = RowDecoder::new(table, positions.iter().copied())?;
        let row = vec![Datum::Null; table.columns.len()];
        Ok(Self { positions: positions.into_iter().collect(), decoder, row })
    }

    /// Numbers of the columns that are asked for.
    pub fn columns(&self) -> &[ColumnId] {
        self.decoder.columns()
    }

    /// The row in table order, until the next is decoded.
    pub fn decode(&mut self, value: &[u8]) -> SqlResult<&mut [Datum]> {
        self.decoder.decode_into(value, &self.positions, &mut self.row)?;
        Ok(&mut self.row)
    }

    /// The row with NULL for each field that is no value of its column's type, and those columns.
    pub fn decode_readable(&mut self, value: &[u8]) -> SqlResult<(Vec<Datum>, Vec<ColumnId>)> {
        let unreadable = self.decoder.decode_readable(value, &self.positions, &mut self.row)?;
        Ok((self.row.clone(), unreadable))
    }
}

impl IndexPlan {
    /// How a table keeps one of its secondary indexes.
    pub fn of(
        table: &TableDescriptor,
        index: &IndexDescriptor,
        bind: &impl Fn(&str) -> SqlResult<Expr>,
    ) -> SqlResult<Self> {
        if index.excludes() { Exclusion::plan(table, index, bind) } else { Self::new(index, bind) }
    }

    pub fn new(index: &IndexDescriptor, bind: &impl Fn(&str) -> SqlResult<Expr>) -> SqlResult<Self> {
        let expressions = index.columns.iter().filter_map(|column| column.expression.as_ref());
        Ok(Self {
            predicate: index.predicate.as_deref().map(bind).transpose()?,
            expressions: expressions.map(|expression| bind(&expression.text)).collect::<SqlResult<_>>()?,
            index: index.clone(),
            exclusion: None,
        })
    }

    /// Positions of the columns that the row's entry depends on.
    pub fn columns(&self, table: &TableDescriptor) -> Vec<usize> {
        if self.exclusion.is_some() {
            return (0..table.columns.len()).collect();
        }
        let keys = self.index.columns.iter().filter(|key| key.expression.is_none());
        let keys = keys.filter_map(|key| table.columns.iter().position(|column| column.id == key.column));
        let computed = self.expressions.iter().chain(&self.predicate).flat_map(plan::visit::columns_of);
        keys.chain(computed).filter(|at| *at < table.columns.len()).collect()
    }

    fn is_costly(&self) -> bool {
        self.index.has_derived_keys() || !self.expressions.is_empty() || self.predicate.is_some()
    }

    /// Values of the keys that are no columns.
    pub fn computed(&self, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<Vec<Datum>> {
        self.expressions.iter().map(|expression| context.value(expression, row)).collect()
    }

    /// Adds the entries of a row with its key: one, or in an inverted index any number.
    pub fn add_entries(
        &self,
        table: &TableDescriptor,
        (row, row_key): (&[Datum], &[u8]),
        context: &eval::Context<'_>,
        entries: &mut Vec<Entry>,
    ) -> SqlResult<()> {
        if !self.index.inverted {
            entries.extend(self.entry(table, row, row_key, context)?);
        } else if self.covers(row, context)? {
            let entry = |key: Vec<u8>| Entry { index: self.index.id, key: key.into(), unique: false };
            for (at, terms) in self.terms(table, row, context)? {
                let prefix = key::terms_prefix(table, self.index.id, at);
                entries.extend(terms.iter().map(|term| entry(key::term_key(&prefix, term, row_key))));
            }
        }
        Ok(())
    }

    /// Hands the same to `take`, each with whether it is unique, until that answers false. Answers whether it has taken all.
    /// Keys of plain columns are made in `buffer`, without an allocation.
    pub fn visit_entries(
        &self,
        table: &TableDescriptor,
        (row, row_key): (&[Datum], &[u8]),
        context: &eval::Context<'_>,
        buffer: &mut Vec<u8>,
        take: &mut dyn FnMut(&[u8], bool) -> bool,
    ) -> SqlResult<bool> {
        if self.is_costly() {
            let mut entries = Vec::new();
            self.add_entries(table, (row, row_key), context, &mut entries)?;
            return Ok(entries.iter().all(|entry| take(&entry.key, entry.unique)));
        }
        buffer.clear();
        let is_unique = key::write_index_key(table, &self.index, (row, &[]), row_key, buffer)?;
        Ok(take(buffer, is_unique))
    }

    /// Whether a partial index has the row.
    fn covers(&self, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<bool> {
        self.predicate.as_ref().map_or(Ok(true), |predicate| context.condition(predicate, row))
    }

    /// The row's value for each key; `None` when a partial index leaves the row out.
    pub fn key_values(
        &self,
        table: &TableDescriptor,
        row: &[Datum],
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Vec<Datum>>> {
        if !self.covers(row, context)? {
            return Ok(None);
        }
        let mut computed = self.computed(row, context)?.into_iter();
        let values = self.index.columns.iter().map(|key| match key.expression {
            Some(_) => computed.next(),
            None => table.position(key.column).map(|at| row[at].clone()),
        });
        values.collect::<Option<_>>().map(Some).ok_or_else(|| SqlError::internal("key column is missing"))
    }

    /// The terms of each key that has some, by its position.
    fn terms(
        &self,
        table: &TableDescriptor,
        row: &[Datum],
        context: &eval::Context<'_>,
    ) -> SqlResult<Vec<(usize, Vec<Vec<u8>>)>> {
        let computed = self.computed(row, context)?;
        let (mut computed, mut all) = (computed.iter(), Vec::new());
        for (at, key) in self.index.columns.iter().enumerate() {
            let value = match key.expression {
                Some(_) => computed.next(),
                None => table.position(key.column).map(|at| &row[at]),
            };
            if let (Some(terms), Some(value)) = (Terms::of_key(table, key), value) {
                all.push((at, terms.of_value(value)?));
            }
        }
        Ok(all)
    }

    /// The key of the row's entry if that is unique, and so does not depend on the row's own key.
    pub(super) fn unique_key(
        &self,
        table: &TableDescriptor,
        row: &[Datum],
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Bytes>> {
        if !self.covers(row, context)? {
            return Ok(None);
        }
        let computed = self.computed(row, context)?;
        let key = || key::index_key(table, &self.index, row, &computed, &[]).map(Bytes::from);
        key::is_unique_entry(table, &self.index, row, &computed).then(key).transpose()
    }

    /// The row's entry in an index that is not inverted; `None` when a partial index leaves the row out.
    pub fn entry(
        &self,
        table: &TableDescriptor,
        row: &[Datum],
        row_key: &[u8],
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Entry>> {
        if let Some(stored) = &self.index.codebook {
            let (codebook, values) = (stored.get()?, self.key_values(table, row, context)?);
            let Some((vector, ordinary)) = values.as_deref().and_then(<[_]>::split_last) else { return Ok(None) };
            let point = vector_keys::point(vector);
            let lists = key::VectorLists::of(table, &self.index, ordinary)?
                .filter(|_| point.as_ref().is_none_or(|point| point.len() == codebook.dimensions()))
                .ok_or_else(|| SqlError::internal("a row does not fit the keys of its vector index"))?;
            let (list, code) = codebook.encode(point.as_deref());
            let key = lists.entry((list, &code), row_key).into();
            return Ok(Some(Entry { index: self.index.id, key, unique: false }));
        }
        if !self.covers(row, context)? {
            return Ok(None);
        }
        let computed = self.computed(row, context)?;
        let key = key::index_key(table, &self.index, row, &computed, row_key)?.into();
        let unique = key::is_unique_entry(table, &self.index, row, &computed);
        Ok(Some(Entry { index: self.index.id, key, unique }))
    }
}
