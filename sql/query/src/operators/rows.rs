//! Rows that are not stored: VALUES, system catalog tables, LATERAL.

use std::{collections::VecDeque, sync::Arc};

use arrow::{
    array::{ArrayRef, UInt32Array},
    compute::concat_batches,
    datatypes::{Schema, SchemaRef},
    record_batch::{RecordBatch, RecordBatchOptions},
};
use datafusion::{
    execution::SendableRecordBatchStream, physical_expr::PhysicalExprRef,
    physical_plan::stream::RecordBatchStreamAdapter,
};
use fragment::{BATCH_BYTES, ColumnBuilder, from_arrow, null_array};
use futures::{StreamExt, TryStreamExt, stream};
use optimizer::virtual_tables::Wanted;
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid};

use super::{
    Inputs, Operator, Subplan,
    apply::Prefetched,
    keys::{evaluate, relabel},
    memoize::LateralMemo,
    repetition::{gather, row_bytes},
    run_ahead,
};
use crate::context::{Statement, failed};

/// Rows of expressions without columns.
#[derive(Debug)]
pub(crate) struct ValuesRows {
    pub rows: Arc<Vec<Vec<PhysicalExprRef>>>,
}

impl Operator for ValuesRows {
    fn name(&self) -> &'static str {
        "Values Scan"
    }

    fn open(&self, inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let schema = Arc::clone(&inputs.schema);
        let unit = unit_batch()?;
        let chunks: Vec<Vec<usize>> =
            (0..self.rows.len()).collect::<Vec<_>>().chunks(inputs.batch_rows()).map(<[usize]>::to_vec).collect();
        let rows = Arc::clone(&self.rows);
        let batches = stream::iter(chunks).map(move |chunk| {
            let one = |at: usize| -> SqlResult<RecordBatch> { batch(&schema, evaluate(&rows[at], &unit)?, 1) };
            let ones = chunk.into_iter().map(one).collect::<SqlResult<Vec<_>>>()?;
            concat_batches(&schema, &ones).map_err(|error| from_arrow(&error))
        });
        Ok(inputs.answer(batches))
    }
}

/// A batch of one row without columns.
pub(super) fn unit_batch() -> SqlResult<RecordBatch> {
    batch(&Arc::new(arrow::datatypes::Schema::empty()), Vec::new(), 1)
}

/// A batch of columns.
pub(super) fn batch(schema: &SchemaRef, columns: Vec<ArrayRef>, rows: usize) -> SqlResult<RecordBatch> {
    let options = RecordBatchOptions::new().with_row_count(Some(rows));
    RecordBatch::try_new_with_options(Arc::clone(schema), columns, &options).map_err(|error| from_arrow(&error))
}

/// Arrays of rows of datums.
pub(crate) fn batch_of(schema: &SchemaRef, types: &[Oid], rows: &[Vec<Datum>]) -> SqlResult<RecordBatch> {
    let mut columns = Vec::with_capacity(types.len());
    for (at, oid) in types.iter().enumerate() {
        let mut builder = ColumnBuilder::new(*oid, rows.len());
        for row in rows {
            builder.append(&row[at])?;
        }
        columns.push(builder.finish());
    }
    batch(schema, columns, rows.len())
}

/// Rows of a system catalog table.
#[derive(Debug)]
pub(crate) struct VirtualRows {
    pub statement: Arc<Statement>,
    pub schema: String,
    pub name: String,
    pub wanted: Arc<Wanted>,
    /// Types of the wanted columns.
    pub types: Vec<Oid>,
}

impl Operator for VirtualRows {
    fn name(&self) -> &'static str {
        "Catalog Scan"
    }

    fn open(&self, inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let (statement, arrow) = (Arc::clone(&self.statement), Arc::clone(&inputs.schema));
        let (schema, name, types) = (self.schema.clone(), self.name.clone(), self.types.clone());
        let wanted = Arc::clone(&self.wanted);
        let size = inputs.batch_rows();
        let batches = stream::once(async move {
            let missing = || sql_error::SqlError::internal("a statement without a session reads the system catalog");
            let rows = statement.virtuals.as_ref().ok_or_else(missing)?.rows(&schema, &name, &wanted).await?;
            let chunk = |rows: &[Vec<Datum>]| batch_of(&arrow, &types, rows);
            SqlResult::Ok(stream::iter(rows.chunks(size).map(chunk).collect::<Vec<_>>()))
        });
        Ok(inputs.answer(batches.try_flatten()))
    }
}

/// The rows of several inputs, one input after the other.
#[derive(Debug)]
pub(crate) struct Append {
    /// How many inputs are started before their turn.
    ahead: usize,
}

/// Tables behind a parent that are read beside each other.
const TABLES_AHEAD: usize = 16;

impl Append {
    /// No input begins before the one in front of it has ended.
    pub(crate) fn one_by_one() -> Self {
        Self { ahead: 0 }
    }

    /// Inputs that are scans.
    pub(crate) fn of_scans() -> Self {
        Self { ahead: TABLES_AHEAD }
    }
}

impl Operator for Append {
    fn name(&self) -> &'static str {
        "Append"
    }

    fn is_transparent(&self) -> bool {
        self.ahead > 0
    }

    fn is_append(&self) -> bool {
        true
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let schema = Arc::clone(&inputs.schema);
        let streams = stream::iter(std::mem::take(&mut inputs.streams));
        let relabelled = move |batch: datafusion::common::Result<RecordBatch>| relabel(batch.map_err(failed)?, &schema);
        if self.ahead == 0 {
            return Ok(inputs.answer(streams.flatten().map(relabelled)));
        }
        let started = streams.map(|mut rows| async move {
            let first = rows.next().await;
            stream::iter(first).chain(rows)
        });
        Ok(inputs.answer(started.buffered(self.ahead).flatten().map(relabelled)))
    }
}

/// Joins each left row with the rows that a subplan gives for it.
#[derive(Debug)]
pub(crate) struct Lateral {
    pub plan: Arc<Subplan>,
    /// Keeps left rows without a match.
    pub(crate) outer: bool,
    /// The condition over both sides' columns.
    pub filter: Option<PhysicalExprRef>,
    pub(crate) right_types: Vec<Oid>,
}

struct LateralRun {
    left: SendableRecordBatchStream,
    plan: Arc<Subplan>,
    outer: bool,
    filter: Option<PhysicalExprRef>,
    right_types: Vec<Oid>,
    schema: SchemaRef,
    batch_rows: usize,
    /// The present left batch, its outer values and the present row.
    batch: Option<(RecordBatch, Vec<super::apply::OuterRow>, usize)>,
    right: Option<SendableRecordBatchStream>,
    /// What is left of the batch that `right` gave last.
    rest: Option<RecordBatch>,
    matched: bool,
    /// The results for the next left rows, as far as they have run ahead.
    ahead: VecDeque<Option<Prefetched>>,
    memo: LateralMemo,
}

impl Operator for Lateral {
    fn name(&self) -> &'static str {
        "Nested Loop"
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let run = LateralRun {
            left: inputs.single(),
            plan: Arc::clone(&self.plan),
            outer: self.outer,
            filter: self.filter.clone(),
            right_types: self.right_types.clone(),
            schema: Arc::clone(&inputs.schema),
            batch_rows: inputs.batch_rows(),
            batch: None,
            right: None,
            rest: None,
            matched: false,
            ahead: VecDeque::new(),
            memo: LateralMemo::new(inputs.reservation()),
        };
        let batches = stream::try_unfold(run, |mut run| async move {
            let batch = run.next().await?;
            Ok(batch.map(|batch| (batch, run)))
        });
        Ok(inputs.answer(batches))
    }
}

impl LateralRun {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        loop {
            if let Some(rest) = self.rest.take() {
                tokio::task::consume_budget().await;
                let rows = rest.num_rows().min(BATCH_BYTES.div_ceil(self.left_bytes().max(1)));
                self.rest = (rows < rest.num_rows()).then(|| rest.slice(rows, rest.num_rows() - rows));
                let joined = self.joined(&rest.slice(0, rows))?;
                if joined.num_rows() > 0 {
                    self.matched = true;
                    return Ok(Some(joined));
                }
                continue;
            }
            if let Some(right) = &mut self.right {
                match right.next().await {
                    Some(batch) => self.rest = Some(batch.map_err(failed)?),
                    None => {
                        self.right = None;
                        let unmatched = self.outer && !self.matched;
                        let alone = unmatched.then(|| self.alone()).transpose()?;
                        self.advance();
                        if alone.is_some() {
                            return Ok(alone);
                        }
                    }
                }
                continue;
            }
            let Some((_, outer, row)) = &self.batch else {
                let Some(batch) = self.left.next().await else { return Ok(None) };
                let batch = batch.map_err(failed)?;
                if batch.num_rows() > 0 {
                    let outer = self.plan.outer_rows(&batch)?;
                    self.batch = Some((batch, outer, 0));
                }
                continue;
            };
            if self.ahead.is_empty() && *row + 1 < outer.len() && self.plan.runs_ahead() {
                let next = &outer[*row..outer.len().min(*row + run_ahead::ROWS_MAX)];
                self.ahead = self.memo.ahead(&self.plan, next).await?.into();
            }
            if self.filter.is_none() && self.bytes_ahead().is_some_and(|bytes| bytes <= BATCH_BYTES) {
                match self.joined_ahead()? {
                    joined if joined.num_rows() > 0 => return Ok(Some(joined)),
                    _ => continue,
                }
            }
            self.right = Some(match self.ahead.pop_front().flatten() {
                Some(Prefetched::Batches(batches)) => batches,
                Some(Prefetched::Rows(rows)) => {
                    let right = self.right_batch(&rows)?;
                    Box::pin(RecordBatchStreamAdapter::new(right.schema(), stream::iter([Ok(right)])))
                }
                None => self.plan.start(&outer[*row]).await?,
            });
            self.matched = false;
        }
    }

    /// Bytes of the present left row.
    fn left_bytes(&self) -> usize {
        self.batch.as_ref().map_or(0, |(left, _, row)| row_bytes(left.columns(), *row))
    }

    /// Bytes of that row beside each of its right rows, if these are there.
    fn bytes_ahead(&self) -> Option<usize> {
        let Some(Some(Prefetched::Rows(rows))) = self.ahead.front() else { return None };
        Some(self.left_bytes() * rows.len().max(1))
    }

    /// The next left rows whose right rows are there, joined in one batch. There is no condition.
    fn joined_ahead(&mut self) -> SqlResult<RecordBatch> {
        let Some(left) = self.batch.as_ref().map(|(left, ..)| left.clone()) else {
            return Err(SqlError::internal("runs are ahead of no left rows"));
        };
        let (mut places, mut right, mut room) = (Vec::new(), Vec::new(), BATCH_BYTES);
        while right.len() < self.batch_rows
            && let Some((.., row)) = self.batch
            && let Some(bytes) = self.bytes_ahead().filter(|bytes| *bytes <= room)
            && let Some(Some(Prefetched::Rows(mut rows))) = self.ahead.pop_front()
        {
            room -= bytes;
            if rows.is_empty() && self.outer {
                rows.push(vec![Datum::Null; self.right_types.len()]);
            }
            places.resize(places.len() + rows.len(), row as u32);
            right.append(&mut rows);
            self.advance();
        }
        let places = UInt32Array::from(places);
        let mut columns = left.columns().iter().map(|column| gather(column, &places)).collect::<SqlResult<Vec<_>>>()?;
        columns.extend_from_slice(self.right_batch(&right)?.columns());
        batch(&self.schema, columns, right.len())
    }

    fn right_batch(&self, rows: &[Vec<Datum>]) -> SqlResult<RecordBatch> {
        let fields = &self.schema.fields()[self.schema.fields().len() - self.right_types.len()..];
        batch_of(&Arc::new(Schema::new(fields.to_vec())), &self.right_types, rows)
    }

    fn advance(&mut self) {
        if let Some((batch, _, row)) = &mut self.batch {
            *row += 1;
            if *row == batch.num_rows() {
                self.batch = None;
            }
        }
    }

    /// The present left row's columns, repeated.
    fn left_columns(&self, times: usize) -> SqlResult<Vec<ArrayRef>> {
        let Some((batch, _, row)) = &self.batch else { return Ok(Vec::new()) };
        let indexes = UInt32Array::from(vec![*row as u32; times]);
        batch.columns().iter().map(|column| gather(column, &indexes)).collect()
    }

    fn joined(&self, right: &RecordBatch) -> SqlResult<RecordBatch> {
        let mut columns = self.left_columns(right.num_rows())?;
        columns.extend(right.columns().iter().cloned());
        let joined = batch(&self.schema, columns, right.num_rows())?;
        let Some(filter) = &self.filter else { return Ok(joined) };
        let kept = datafusion::physical_plan::filter::batch_filter(&joined, filter).map_err(failed)?;
        relabel(kept, &self.schema)
    }

    fn alone(&self) -> SqlResult<RecordBatch> {
        let mut columns = self.left_columns(1)?;
        columns.extend(self.right_types.iter().map(|oid| null_array(*oid, 1)));
        batch(&self.schema, columns, 1)
    }
}
