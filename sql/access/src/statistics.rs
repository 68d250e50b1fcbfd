//! ANALYZE: what a table's columns look like, and keys of its indexes that are no columns.
//!
//! Reads every row, or of a large table some [`blocks`]. Distinct values are estimated from the smallest hashes (k minimum values): exact up to
//! a thousand, then within a few percent. How values are spread is found in a sample of rows. Beyond the first
//! [`DECODED_ROWS_MAX`] rows, distinct values are told by their stored bytes, and only some rows are decoded for the other figures.
//! In a cluster, such a table is read by [`tasks`]. Expressions of indexes and own writes rule out both sampled blocks and tasks.

mod blocks;
mod distinct;
mod distribution;
mod groups;
mod hash_sample;
mod row_count;
mod sample;
mod size;
mod summary;
mod tasks;

use std::{cmp::Ordering, hash::BuildHasher};

use ahash::RandomState;
use catalog::{
    Catalog, ColumnId, ColumnStatistics, IndexStatistics, TableDescriptor, TableStatistics, row::RowDecoder,
};
use functions::{EvalContext, value_size};
use plan::Expr;
use sql_error::SqlResult;
use types::{Datum, FormatSettings, Oid, SqlType, compare};

use self::{
    distinct::{Distinct, StoredValues},
    distribution::{Distribution, Origin},
    sample::Sample,
    summary::{Source, Summary},
};
pub use self::{
    row_count::RowCount,
    size::{BLOCK_BYTES, Probe},
    tasks::run_task,
};
use crate::{
    CancelHandle, eval,
    handover::blocking,
    progress::{Command, ProgressRegistry},
    rows::{Histograms, IndexPlan, TableScanner, row_spans, yield_point},
    text::datum_text,
};

/// Rows up to which all are decoded.
const DECODED_ROWS_MAX: u64 = 100_000;
/// Sampled blocks with fewer bytes of rows held mostly old versions, and say too little. The table is then read whole.
const SAMPLED_BYTES_MIN: u64 = 1 << 20;
/// Longest value kept as a bound, in characters.
const BOUND_CHARS_MAX: usize = 256;
/// Longest value of which the distribution tells, in bytes: others are left out, as in PostgreSQL.
const WIDTH_MAX: i32 = 1024;

#[derive(Default)]
struct Column {
    /// Values that were decoded, and the NULLs among them, each counted for the rows that it stands for.
    values: u64,
    nulls: u64,
    /// Likewise their bytes.
    bytes: u64,
    distinct: Distinct,
    /// The estimate from stored bytes, where not all rows were decoded.
    stored_distinct: u64,
    min: Option<Datum>,
    max: Option<Datum>,
}

impl Column {
    /// Returns the value's width in bytes.
    fn add(&mut self, value: &Datum, weight: u64, state: &RandomState) -> i32 {
        self.values += weight;
        if value.is_null() {
            self.nulls += weight;
            return 0;
        }
        let width = value_size(value);
        self.bytes += weight * u64::from(width.unsigned_abs());
        let mut hasher = state.build_hasher();
        compare::hash(value, &mut hasher);
        let hash = std::hash::Hasher::finish(&hasher);
        if !self.distinct.add(hash, 0) {
            return width;
        }
        if self.min.as_ref().is_none_or(|min| compare::compare(value, min) == Ordering::Less) {
            self.min = Some(value.clone());
        }
        if self.max.as_ref().is_none_or(|max| compare::compare(value, max) == Ordering::Greater) {
            self.max = Some(value.clone());
        }
        width
    }

    /// What is kept of a column of so many rows, some of whose values are given.
    fn statistics(
        &self,
        (column, sql_type): (ColumnId, SqlType),
        (rows, block_rows): (u64, usize),
        mut values: Vec<Datum>,
        format: &FormatSettings,
    ) -> ColumnStatistics {
        let text = |value: &Datum| datum_text(value, sql_type, format);
        let bound = |value: &Option<Datum>| {
            let text = text(value.as_ref()?);
            (text.chars().count() <= BOUND_CHARS_MAX).then_some(text)
        };
        // Rows from before a column was added store nothing for it.
        let distinct = self.distinct.estimate().max(self.stored_distinct).min(rows);
        let origin = Origin { sampled: values.len(), rows, distinct, block_rows };
        values.retain(|value| !value.is_null());
        let spread = match sql_type.oid.has_order() {
            true => Distribution::of(values, origin),
            false => Distribution::default(),
        };
        let known = (self.values - self.nulls).max(1);
        ColumnStatistics {
            column,
            null_fraction: self.nulls as f64 / self.values.max(1) as f64,
            distinct,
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
    /// How many there were when the last one was decoded.
    decoded_at: u64,
    /// See [`Origin::block_rows`].
    block_rows: usize,
    columns: Vec<Column>,
    sample: Sample,
    state: RandomState,
}

impl Gathered {
    /// Of `width` columns, among `all` that share the memory for samples.
    fn new(width: usize, all: usize) -> Self {
        let columns = std::iter::repeat_with(Column::default).take(width).collect();
        let sample = Sample::new(sample::BYTES_MAX / all.max(1) * width);
        Self { rows: 0, decoded_at: 0, block_rows: 0, columns, sample, state: distinct::hasher() }
    }

    fn of_summary(summary: &Summary, table: &TableDescriptor, decoder: &RowDecoder) -> SqlResult<Self> {
        let mut found = Self::new(table.columns.len(), table.columns.len());
        let mut sample: Vec<_> = summary.sample.rows.iter().map(|row| (&row.key[..], &row.value)).collect();
        sample.sort_unstable_by_key(|(key, _)| *key);
        sample.iter().try_for_each(|(_, value)| found.add(true, || decoder.decode(value)))?;
        for row in &summary.ends {
            for (column, value) in found.columns.iter_mut().zip(decoder.decode(row)?) {
                column.add(&value, 0, &found.state);
            }
        }
        let Summary { count, sampled, .. } = *summary;
        found.take_stored(&summary.stored, table, sampled.rows as f64 / count.rows.max(1) as f64);
        if sampled.rows < count.rows {
            found.block_rows = sample.len() / (sampled.bytes / blocks::SAMPLED_BLOCK_BYTES).max(1) as usize;
        }
        Ok(Self { rows: count.rows, ..found })
    }

    /// Takes the distinct values of a fraction of the rows.
    fn take_stored(&mut self, stored: &StoredValues, table: &TableDescriptor, fraction: f64) {
        for (at, distinct) in
            stored.0.iter().filter_map(|(column, distinct)| Some((table.position(*column)?, distinct)))
        {
            self.columns[at].stored_distinct = distinct.extrapolate(fraction);
        }
    }

    /// Counts a row, and looks at its values if the sample takes it, or if it `is_wanted`.
    fn add(&mut self, is_wanted: bool, row: impl FnOnce() -> SqlResult<Vec<Datum>>) -> SqlResult<()> {
        self.rows += 1;
        let place = self.sample.place();
        if place.is_none() && !is_wanted {
            return Ok(());
        }
        let (mut row, weight) = (row()?, self.rows - std::mem::replace(&mut self.decoded_at, self.rows));
        let mut heap_bytes = 0;
        for (column, value) in self.columns.iter_mut().zip(&mut row) {
            match column.add(value, weight, &self.state) {
                // The distribution leaves wide values out as it does NULLs, so the sample need not hold them in memory.
                width if width > WIDTH_MAX => *value = Datum::Null,
                width => heap_bytes += value.heap_bytes().max(width.unsigned_abs() as usize),
            }
        }
        if let Some(place) = place {
            self.sample.put(place, row, heap_bytes);
        }
        Ok(())
    }

    /// The values of each column in the sample, which is empty afterwards.
    fn take_sample(&mut self) -> Vec<Vec<Datum>> {
        std::mem::replace(&mut self.sample, Sample::new(0)).columns(self.columns.len())
    }

    fn finish(
        &self,
        sampled: Vec<Vec<Datum>>,
        of: &[(ColumnId, SqlType)],
        format: &FormatSettings,
    ) -> Vec<ColumnStatistics> {
        let columns = self.columns.iter().zip(of).zip(sampled);
        columns
            .map(|((found, of), values)| found.statistics(*of, (self.rows, self.block_rows), values, format))
            .collect()
    }
}

/// An index with keys that are no columns.
struct Keys {
    plan: IndexPlan,
    gathered: Gathered,
}

impl Keys {
    fn plans(table: &TableDescriptor, bind: impl Fn(&str) -> SqlResult<Expr>) -> SqlResult<Vec<IndexPlan>> {
        let computed = table.indexes.iter().filter(|index| index.columns.iter().any(|key| key.expression.is_some()));
        computed.map(|index| IndexPlan::new(index, &bind)).collect()
    }

    fn add(&mut self, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<()> {
        let is_covered =
            self.plan.predicate.as_ref().map_or(Ok(true), |predicate| context.condition(predicate, row))?;
        if is_covered {
            self.gathered.add(true, || self.plan.computed(row, context))?;
        }
        Ok(())
    }

    /// `None` if no row is covered.
    fn finish(mut self, format: &FormatSettings) -> Option<IndexStatistics> {
        let sampled = self.gathered.take_sample();
        let (index, rows) = (&self.plan.index, self.gathered.rows);
        let keys = index.columns.iter().zip(1..);
        let computed = keys.filter_map(|(key, number)| Some((ColumnId(number), key.expression.as_ref()?.sql_type)));
        let (index, of) = (index.oid, computed.collect::<Vec<_>>());
        (rows > 0).then(|| IndexStatistics { index, rows, keys: self.gathered.finish(sampled, &of, format) })
    }
}

/// Reads a table as the transaction sees it. `bind` turns the texts of its indexes into expressions.
pub async fn collect(
    txn: &mut kv::Txn,
    (catalog, table): (&Catalog, &TableDescriptor),
    bind: impl Fn(&str) -> SqlResult<Expr>,
    eval: &EvalContext,
    cancel: &CancelHandle,
    registry: &ProgressRegistry,
    histograms: &dyn Histograms,
) -> SqlResult<TableStatistics> {
    let decoder = RowDecoder::all(table)?;
    let plans = Keys::plans(table, bind)?;
    let all = table.columns.len() + plans.iter().map(|plan| plan.expressions.len()).sum::<usize>();
    let mut keys: Vec<Keys> =
        plans.into_iter().map(|plan| Keys { gathered: Gathered::new(plan.expressions.len(), all), plan }).collect();
    let (mut count, mut found) = (RowCount::default(), Gathered::new(table.columns.len(), all));
    let context = eval::Context { session: eval, params: &[] };
    let mut scanner = TableScanner::new(txn, table, decoder.columns()).await?.reading_ahead(txn, histograms);
    let mut stored = StoredValues::new(decoder.columns());
    let progress = registry.begin(eval, Command::Analyze, table, Oid::INVALID);
    let is_distributed = keys.is_empty() && scanner.can_distribute(txn);
    let (client, columns, snapshot) = (txn.client(), decoder.columns(), scanner.timestamp());
    let source = |stride| Source { client, histograms, columns, snapshot, stride };
    let bytes = blocks::estimate_bytes(client, histograms, &row_spans(table));
    let stride = blocks::stride_for(bytes.or(table.statistics.as_ref().map(|known| known.bytes)).unwrap_or(0));
    let mut summary = None;
    if stride > 1 && keys.is_empty() && !scanner.sees_own_writes(txn) {
        let found = tasks::summarize(&source(stride), table, &progress).await?;
        summary = Some(found).filter(|found| found.sampled.bytes >= SAMPLED_BYTES_MIN);
    }
    while summary.is_none()
        && let Some(batch) = scanner.next(txn).await?
    {
        cancel.check()?;
        count.add_batch(&batch);
        progress.show(count);
        if is_distributed && count.rows > DECODED_ROWS_MAX {
            scanner.resume(Vec::new());
            summary = Some(tasks::summarize(&source(1), table, &progress).await?);
            break;
        }
        for (at, (_, value)) in batch.iter().enumerate() {
            yield_point().await?;
            stored.add(value, 0, &found.state)?;
            // The last row has the greatest value of a column that grows with the key.
            let is_wanted = found.rows < DECODED_ROWS_MAX || at + 1 == batch.len() || !keys.is_empty();
            found.add(is_wanted, || {
                let row = decoder.decode(value)?;
                keys.iter_mut().try_for_each(|keys| keys.add(&row, &context)).map(|()| row)
            })?;
        }
    }
    match summary {
        Some(summary) => {
            (count, found) = (summary.count, blocking(|| Gathered::of_summary(&summary, table, &decoder))?)
        }
        None if found.rows > DECODED_ROWS_MAX => found.take_stored(&stored, table, 1.0),
        None => {}
    }
    // Whoever reads it may have other settings.
    let format = FormatSettings { names: eval.format.names.clone(), ..FormatSettings::default() };
    let of: Vec<_> = table.columns.iter().map(|column| (column.id, column.sql_type)).collect();
    // Sorting the sample takes long for a thread that also serves sockets.
    Ok(blocking(|| {
        let indexes = keys.into_iter().filter_map(|keys| keys.finish(&format)).collect();
        let (wanted, sampled) = (groups::wanted(catalog, table), found.take_sample());
        let hashed = groups::Hashed::of(&wanted, table, &sampled);
        let (rows, columns) = (found.rows, found.finish(sampled, &of, &format));
        let groups = wanted.iter().filter_map(|group| hashed.group(group, rows, &columns)).collect();
        TableStatistics { rows, bytes: count.bytes, columns, indexes, groups, ..TableStatistics::default() }
    }))
}
