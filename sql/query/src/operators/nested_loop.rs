//! Joins without an equality to hash by: every pair of rows is looked at, or those that a [`RangeIndex`] finds.
//!
//! One side is kept, the other streams past it. Pairs are made in portions, and between portions the operator gives way,
//! so that a statement of any size can be cancelled.

use std::sync::Arc;

use arrow::{
    array::{ArrayRef, AsArray, BooleanArray, BooleanBufferBuilder},
    compute::{concat_batches, filter_record_batch},
    datatypes::SchemaRef,
    record_batch::RecordBatch,
};
use datafusion::{
    common::JoinSide,
    execution::{SendableRecordBatchStream, memory_pool::MemoryReservation},
    physical_plan::joins::utils::{ColumnIndex, JoinFilter},
};
use fragment::from_arrow;
use futures::StreamExt;
use optimizer::ir::Join;
use sql_error::SqlResult;

use super::{
    Inputs, Operator,
    pairs::{Pairs, Side},
    range_index::{Matches, Probe, RangeIndex, RangeKey},
    rows::batch,
};
use crate::context::failed;

/// Pairs looked at between two chances to cancel: some milliseconds at most.
const PORTION: usize = 1 << 16;

/// Kept rows from which an index pays.
const INDEXED_ROWS_MIN: usize = 32;

/// A join by comparing each pair. Inputs: left, right.
#[derive(Debug)]
pub(crate) struct NestedLoop {
    pub kind: Join,
    /// The right side is kept and the left one streams; otherwise the other way round.
    pub(crate) keep_right: bool,
    pub filter: Option<Arc<JoinFilter>>,
    /// Up to two inequalities that the filter implies.
    pub(crate) ranges: Vec<RangeKey>,
    /// They are the whole filter.
    pub(crate) is_exact: bool,
}

struct Run {
    kind: Join,
    keep_right: bool,
    filter: Option<Arc<JoinFilter>>,
    schema: SchemaRef,
    memory: MemoryReservation,
    kept_input: Option<SendableRecordBatchStream>,
    kept_schema: SchemaRef,
    stream: SendableRecordBatchStream,
    kept: RecordBatch,
    kept_matched: BooleanBufferBuilder,
    ranges: Vec<RangeKey>,
    matches: Matches,
    index: Option<RangeIndex>,
    /// The streamed batch, which of its rows have matched, and the next pairs to look at.
    present: Option<Present>,
    ended: bool,
}

struct Present {
    batch: RecordBatch,
    matched: BooleanBufferBuilder,
    row: usize,
    kept_row: usize,
    /// With these, `kept_row` is a position in the index.
    probes: Option<Vec<Probe>>,
    /// What is left of the last portion: the pairs that the filter has not seen, and those that it has passed.
    candidates: Pairs,
    passed: Pairs,
}

impl Present {
    /// The next portion of the pairs with every kept row.
    fn all_pairs(&mut self, kept_rows: usize) -> Pairs {
        let rows = self.batch.num_rows();
        let kept_end = kept_rows.min(self.kept_row + PORTION);
        let whole = self.kept_row == 0 && kept_end == kept_rows;
        let row_end = if whole { rows.min(self.row + (PORTION / kept_rows).max(1)) } else { self.row + 1 };
        let pairs = Pairs::product(self.row..row_end, self.kept_row..kept_end);
        if kept_end == kept_rows {
            (self.row, self.kept_row) = (row_end, 0);
        } else {
            self.kept_row = kept_end;
        }
        pairs
    }

    /// The next portion of the pairs that the index finds, if the batch has its keys.
    fn searched_pairs(&mut self, index: &mut RangeIndex, matches: Matches) -> Option<Pairs> {
        let (probes, mut streamed, mut kept) = (self.probes.as_ref()?, Vec::new(), Vec::new());
        while self.row < probes.len() && kept.len() < PORTION {
            match index.next(probes[self.row], &mut self.kept_row, matches) {
                Some(found) => {
                    streamed.push(self.row as u32);
                    kept.push(found);
                }
                None => (self.row, self.kept_row) = (self.row + 1, 0),
            }
        }
        Some(Pairs::new(streamed, kept))
    }
}

impl Operator for NestedLoop {
    fn name(&self) -> &'static str {
        "Nested Loop"
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let memory = inputs.reservation();
        let mut streams = std::mem::take(&mut inputs.streams).into_iter();
        let (Some(left), Some(right)) = (streams.next(), streams.next()) else {
            return Err(sql_error::SqlError::internal("a join has two inputs"));
        };
        let (kept, stream) = if self.keep_right { (right, left) } else { (left, right) };
        let run = Run {
            kind: self.kind,
            keep_right: self.keep_right,
            filter: self.filter.clone(),
            schema: Arc::clone(&inputs.schema),
            memory,
            kept_schema: kept.schema(),
            kept: RecordBatch::new_empty(kept.schema()),
            kept_input: Some(kept),
            stream,
            kept_matched: BooleanBufferBuilder::new(0),
            ranges: self.ranges.clone(),
            matches: match self.kind {
                Join::Semi | Join::Anti if self.is_exact && self.keep_right => Matches::First,
                Join::Semi | Join::Anti if self.is_exact => Matches::Unseen,
                _ => Matches::All,
            },
            index: None,
            present: None,
            ended: false,
        };
        let batches = futures::stream::try_unfold(run, |mut run| async move {
            let batch = run.next().await?;
            Ok(batch.map(|batch| (batch, run)))
        });
        Ok(inputs.answer(batches))
    }
}

impl Run {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        if let Some(input) = self.kept_input.take() {
            self.keep(input).await?;
        }
        while !self.ended {
            tokio::task::consume_budget().await;
            let output = match self.present.take() {
                Some(present) => self.portion(present)?,
                None => match self.stream.next().await {
                    Some(batch) => {
                        let batch = batch.map_err(failed)?;
                        let matched = unmatched(batch.num_rows());
                        let probes = self.index.as_ref().and_then(|index| index.probes(&batch).ok());
                        let (candidates, passed) = Default::default();
                        self.present =
                            Some(Present { batch, matched, row: 0, kept_row: 0, probes, candidates, passed });
                        None
                    }
                    None => {
                        self.ended = true;
                        self.finish_kept()?
                    }
                },
            };
            if let Some(output) = output.filter(|output| output.num_rows() > 0) {
                return Ok(Some(output));
            }
        }
        Ok(None)
    }

    async fn keep(&mut self, mut input: SendableRecordBatchStream) -> SqlResult<()> {
        let mut batches = Vec::new();
        while let Some(batch) = input.next().await {
            let batch = batch.map_err(failed)?;
            // Once as it came and once joined into one.
            self.memory.try_grow(2 * batch.get_array_memory_size()).map_err(failed)?;
            batches.push(batch);
        }
        let rows = batches.iter().map(RecordBatch::num_rows).sum();
        self.kept = if self.kept_schema.fields().is_empty() {
            batch(&self.kept_schema, Vec::new(), rows)?
        } else {
            concat_batches(&self.kept_schema, &batches).map_err(|error| from_arrow(&error))?
        };
        self.kept_matched = unmatched(rows);
        // Operators of ranges have no kernels, so for them an index always pays.
        if let Some(first) = self.ranges.first().filter(|key| rows >= INDEXED_ROWS_MIN || !key.is_explicit) {
            // A key of either side may fail on a row that another condition rules out. Then all pairs go to the filter, which decides.
            let index = RangeIndex::new(first, self.ranges.get(1), &self.kept).ok();
            self.index = index.filter(|index| self.memory.try_grow(index.bytes()).is_ok());
        }
        Ok(())
    }

    /// Gives the next matches of the present batch, or looks at its next pairs.
    fn portion(&mut self, mut present: Present) -> SqlResult<Option<RecordBatch>> {
        if present.passed.is_empty() {
            if present.candidates.is_empty() {
                let kept_rows = self.kept.num_rows();
                if present.row >= present.batch.num_rows() || kept_rows == 0 {
                    return self.finish_streamed(present);
                }
                let searched = self.index.as_mut().and_then(|index| present.searched_pairs(index, self.matches));
                present.candidates = searched.unwrap_or_else(|| present.all_pairs(kept_rows));
            }
            let matches = self.matching(&present.batch, &mut present.candidates)?;
            matches.streamed.values().iter().for_each(|row| present.matched.set_bit(*row as usize, true));
            matches.kept.values().iter().for_each(|row| self.kept_matched.set_bit(*row as usize, true));
            if !matches!(self.kind, Join::Semi | Join::Anti) {
                present.passed = matches;
            }
        }
        let joined = (!present.passed.is_empty()).then(|| self.joined(&present.batch, &mut present.passed));
        self.present = Some(present);
        joined.transpose()
    }

    /// Takes the first of the candidates, and answers with those that pass the filter.
    fn matching(&self, streamed: &RecordBatch, candidates: &mut Pairs) -> SqlResult<Pairs> {
        let Some(filter) = self.filter.as_ref().filter(|_| !candidates.is_empty()) else {
            return Ok(candidates.take_first(candidates.len()));
        };
        let column = |at: &ColumnIndex| match (at.side == JoinSide::Right) == self.keep_right {
            true => (self.kept.column(at.index), Side::Kept),
            false => (streamed.column(at.index), Side::Streamed),
        };
        let (pairs, columns) = candidates.take_batch(&Vec::from_iter(filter.column_indices().iter().map(column)))?;
        let rows = batch(filter.schema(), columns, pairs.len())?;
        let passes = filter.expression().evaluate(&rows).and_then(|value| value.into_array(rows.num_rows()));
        pairs.filter(passes.map_err(failed)?.as_boolean())
    }

    /// Takes the first of the matches, and answers with their columns, left before right.
    fn joined(&self, streamed: &RecordBatch, matches: &mut Pairs) -> SqlResult<RecordBatch> {
        let streamed = streamed.columns().iter().map(|column| (column, Side::Streamed)).collect();
        let kept = self.kept.columns().iter().map(|column| (column, Side::Kept)).collect();
        let (pairs, columns) = matches.take_batch(&self.in_order(streamed, kept))?;
        batch(&self.schema, columns, pairs.len())
    }

    fn in_order<T>(&self, mut streamed: Vec<T>, mut kept: Vec<T>) -> Vec<T> {
        if self.keep_right {
            streamed.append(&mut kept);
            streamed
        } else {
            kept.append(&mut streamed);
            kept
        }
    }

    /// What the rows of a streamed batch give that have met every kept row.
    fn finish_streamed(&mut self, mut present: Present) -> SqlResult<Option<RecordBatch>> {
        let is_left = self.keep_right;
        let matched = BooleanArray::new(present.matched.finish(), None);
        self.finish_side(&present.batch, &matched, is_left, false)
    }

    /// What the kept rows give that have met every streamed row.
    fn finish_kept(&mut self) -> SqlResult<Option<RecordBatch>> {
        let is_left = !self.keep_right;
        let matched = BooleanArray::new(self.kept_matched.finish(), None);
        let kept = self.kept.clone();
        self.finish_side(&kept, &matched, is_left, true)
    }

    fn finish_side(
        &self,
        rows: &RecordBatch,
        matched: &BooleanArray,
        is_left: bool,
        is_kept: bool,
    ) -> SqlResult<Option<RecordBatch>> {
        let wanted = match (self.kind, is_left) {
            (Join::Semi, true) => matched.clone(),
            (Join::Anti | Join::Left | Join::Full, true) | (Join::Right | Join::Full, false) => {
                arrow::compute::not(matched).map_err(|error| from_arrow(&error))?
            }
            _ => return Ok(None),
        };
        let rows = filter_record_batch(rows, &wanted).map_err(|error| from_arrow(&error))?;
        let count = rows.num_rows();
        let own: Vec<ArrayRef> = rows.columns().to_vec();
        if matches!(self.kind, Join::Semi | Join::Anti) {
            return batch(&self.schema, own, count).map(Some);
        }
        let others = self.schema.fields().len() - own.len();
        let fields = self.schema.fields();
        let other_fields = if is_left { &fields[own.len()..] } else { &fields[..others] };
        let nulls = other_fields.iter().map(|field| arrow::array::new_null_array(field.data_type(), count)).collect();
        let columns = if is_kept { self.in_order(nulls, own) } else { self.in_order(own, nulls) };
        batch(&self.schema, columns, count).map(Some)
    }
}

fn unmatched(rows: usize) -> BooleanBufferBuilder {
    let mut builder = BooleanBufferBuilder::new(rows);
    builder.append_n(rows, false);
    builder
}
