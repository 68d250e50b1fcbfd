//! ANALYZE: what a table's columns look like, and keys of its indexes that are no columns.
//!
//! Reads every row. Distinct values are estimated from the smallest hashes (k minimum values): exact up to
//! [`HASHES_MAX`], then within a few percent. How values are spread is found in a sample of rows.

mod distribution;
mod row_count;
mod sample;
mod size;

use std::{cmp::Ordering, collections::BTreeSet, hash::BuildHasher};

use ahash::RandomState;
use catalog::{ColumnId, ColumnStatistics, IndexStatistics, TableDescriptor, TableStatistics, row::RowDecoder};
use functions::{EvalContext, value_size};
use plan::Expr;
use proto::SqlResult;
use types::{Datum, FormatSettings, SqlType, compare};

use self::{
    distribution::{Distribution, Origin},
    sample::Sample,
};
pub use self::{
    row_count::RowCount,
    size::{BLOCK_BYTES, Probe},
};
use crate::{
    CancelHandle, eval,
    handover::blocking,
    rows::{IndexPlan, TableScanner, yield_point},
    text::datum_text,
};

/// Hashes kept for each column: the estimate's error is about one in the root of this.
const HASHES_MAX: usize = 1024;
/// Hashes by which the values of a column with few of them are recognized.
const RECENT: usize = 32;
/// Longest value kept as a bound, in characters.
const BOUND_CHARS_MAX: usize = 256;
/// Longest value of which the distribution tells, in bytes: others are left out, as in PostgreSQL.
const WIDTH_MAX: i32 = 1024;

#[derive(Default)]
struct Column {
    nulls: u64,
    /// Bytes of all values.
    bytes: u64,
    hashes: BTreeSet<u64>,
    /// The least hash that is too great to be kept.
    dropped: Option<u64>,
    recent: [Option<u64>; RECENT],
    min: Option<Datum>,
    max: Option<Datum>,
}

impl Column {
    /// Returns the value's width in bytes.
    fn add(&mut self, value: &Datum, state: &RandomState) -> i32 {
        if value.is_null() {
            self.nulls += 1;
            return 0;
        }
        let width = value_size(value);
        self.bytes += u64::from(width.unsigned_abs());
        let mut hasher = state.build_hasher();
        compare::hash(value, &mut hasher);
        let hash = std::hash::Hasher::finish(&hasher);
        // The same value again changes nothing.
        if self.recent[hash as usize % RECENT].replace(hash) == Some(hash) {
            return width;
        }
        if self.dropped.is_none_or(|dropped| hash < dropped)
            && self.hashes.insert(hash)
            && self.hashes.len() > HASHES_MAX
        {
            self.dropped = self.hashes.pop_last();
        }
        if self.min.as_ref().is_none_or(|min| compare::compare(value, min) == Ordering::Less) {
            self.min = Some(value.clone());
        }
        if self.max.as_ref().is_none_or(|max| compare::compare(value, max) == Ordering::Greater) {
            self.max = Some(value.clone());
        }
        width
    }

    fn distinct(&self) -> u64 {
        match self.hashes.last() {
            Some(last) if self.hashes.len() == HASHES_MAX => {
                let fraction = *last as f64 / u64::MAX as f64;
                ((HASHES_MAX - 1) as f64 / fraction) as u64
            }
            _ => self.hashes.len() as u64,
        }
    }
}

impl Column {
    /// What is kept of a column of so many rows, some of whose values are given.
    fn statistics(
        &self,
        (column, sql_type): (ColumnId, SqlType),
        rows: u64,
        mut values: Vec<Datum>,
        format: &FormatSettings,
    ) -> ColumnStatistics {
        let text = |value: &Datum| datum_text(value, sql_type, format);
        let bound = |value: &Option<Datum>| {
            let text = text(value.as_ref()?);
            (text.chars().count() <= BOUND_CHARS_MAX).then_some(text)
        };
        let origin = Origin { sampled: values.len(), rows, distinct: self.distinct() };
        values.retain(|value| !value.is_null());
        let spread = match sql_type.oid.has_order() {
            true => Distribution::of(values, origin),
            false => Distribution::default(),
        };
        let known = (rows - self.nulls).max(1);
        ColumnStatistics {
            column,
            null_fraction: if rows == 0 { 0.0 } else { self.nulls as f64 / rows as f64 },
            distinct: self.distinct(),
            min: bound(&self.min),
            max: bound(&self.max),
            width: u32::try_from(self.bytes / known).unwrap_or(u32::MAX),
            common: spread.common.iter().map(|(value, part)| (text(value), *part as f32)).collect(),
            bounds: spread.bounds.iter().map(text).collect(),
            correlation: spread.correlation.map(|value| value as f32),
        }
    }
}

/// What is gathered of rows: those of a table, or the keys of an index.
struct Gathered {
    rows: u64,
    columns: Vec<Column>,
    sample: Sample,
    state: RandomState,
}

impl Gathered {
    fn new(width: usize) -> Self {
        let columns = std::iter::repeat_with(Column::default).take(width).collect();
        Self { rows: 0, columns, sample: Sample::default(), state: RandomState::with_seeds(1, 2, 3, 4) }
    }

    fn add(&mut self, mut row: Vec<Datum>) {
        self.rows += 1;
        for (column, value) in self.columns.iter_mut().zip(&mut row) {
            // The distribution leaves wide values out as it does NULLs, so the sample need not hold them in memory.
            if column.add(value, &self.state) > WIDTH_MAX {
                *value = Datum::Null;
            }
        }
        self.sample.add(row);
    }

    fn finish(self, of: &[(ColumnId, SqlType)], format: &FormatSettings) -> Vec<ColumnStatistics> {
        let sampled = self.sample.columns(self.columns.len());
        let columns = self.columns.iter().zip(of).zip(sampled);
        columns.map(|((found, of), values)| found.statistics(*of, self.rows, values, format)).collect()
    }
}

/// An index with keys that are no columns.
struct Keys {
    plan: IndexPlan,
    gathered: Gathered,
}

impl Keys {
    fn all(table: &TableDescriptor, bind: impl Fn(&str) -> SqlResult<Expr>) -> SqlResult<Vec<Self>> {
        let computed = table.indexes.iter().filter(|index| index.columns.iter().any(|key| key.expression.is_some()));
        let keys = |index| {
            let plan = IndexPlan::new(index, &bind)?;
            let gathered = Gathered::new(plan.expressions.len());
            Ok(Self { plan, gathered })
        };
        computed.map(keys).collect()
    }

    fn add(&mut self, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<()> {
        let is_covered =
            self.plan.predicate.as_ref().map_or(Ok(true), |predicate| context.condition(predicate, row))?;
        if is_covered {
            self.gathered.add(self.plan.computed(row, context)?);
        }
        Ok(())
    }

    /// `None` if no row is covered.
    fn finish(self, format: &FormatSettings) -> Option<IndexStatistics> {
        let (index, rows) = (&self.plan.index, self.gathered.rows);
        let keys = index.columns.iter().zip(1..);
        let computed = keys.filter_map(|(key, number)| Some((ColumnId(number), key.expression.as_ref()?.sql_type)));
        let (index, of) = (index.oid, computed.collect::<Vec<_>>());
        (rows > 0).then(|| IndexStatistics { index, rows, keys: self.gathered.finish(&of, format) })
    }
}

/// Reads a table as the transaction sees it. `bind` turns the texts of its indexes into expressions.
pub async fn collect(
    txn: &mut kv::Txn,
    table: &TableDescriptor,
    bind: impl Fn(&str) -> SqlResult<Expr>,
    eval: &EvalContext,
    cancel: &CancelHandle,
) -> SqlResult<TableStatistics> {
    let decoder = RowDecoder::all(table)?;
    let (mut bytes, mut found, mut keys) = (0u64, Gathered::new(table.columns.len()), Keys::all(table, bind)?);
    let context = eval::Context { session: eval, params: &[] };
    let mut scanner = TableScanner::new(txn, table, decoder.columns()).await?;
    while let Some(batch) = scanner.next(txn).await? {
        cancel.check()?;
        for (_, value) in batch {
            yield_point().await?;
            bytes += catalog::row::full_size(&value);
            let row = decoder.decode(&value)?;
            keys.iter_mut().try_for_each(|keys| keys.add(&row, &context))?;
            found.add(row);
        }
    }
    // Whoever reads it may have other settings.
    let format = FormatSettings { names: eval.format.names.clone(), ..FormatSettings::default() };
    let of: Vec<_> = table.columns.iter().map(|column| (column.id, column.sql_type)).collect();
    // Sorting the sample takes long for a thread that also serves sockets.
    Ok(blocking(|| {
        let indexes = keys.into_iter().filter_map(|keys| keys.finish(&format)).collect();
        let (rows, columns) = (found.rows, found.finish(&of, &format));
        TableStatistics { rows, bytes, columns, indexes, ..TableStatistics::default() }
    }))
}
