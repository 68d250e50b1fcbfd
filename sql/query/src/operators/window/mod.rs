//! Window functions over rows that come sorted by partition and order.
//!
//! Whole partitions are collected, a batch of them or one large one, and go on with one more column for each call.
//! Memory for a partition is accounted; beyond the limit the statement fails with 53200.

mod builtin;
mod frame;
mod kernels;
mod moving;
mod own;
mod partition;

use std::sync::Arc;

use arrow::{
    array::ArrayRef, compute::concat_batches, datatypes::SchemaRef, record_batch::RecordBatch, row::RowConverter,
};
use datafusion::{
    execution::{SendableRecordBatchStream, memory_pool::MemoryReservation},
    physical_expr::PhysicalExprRef,
};
use fragment::{ColumnBuilder, from_arrow};
use futures::StreamExt;
use plan::{FrameExclusion, FrameUnit, WindowFunction};
use sql_error::SqlResult;
use types::{Datum, SqlType};

use self::partition::{Partition, Peers};
use super::{
    Inputs, Operator,
    dedup::{evaluate, row_keys},
    rows::batch,
};
use crate::context::{Statement, failed};

/// Window calls that share partitioning and order.
#[derive(Debug)]
pub(crate) struct Window {
    pub statement: Arc<Statement>,
    /// Keys of PARTITION BY.
    pub(crate) partition_by: Vec<PhysicalExprRef>,
    /// Keys of ORDER BY.
    pub(crate) order_by: Vec<PhysicalExprRef>,
    pub(crate) calls: Arc<Vec<WindowColumn>>,
}

/// One call, lowered.
#[derive(Debug)]
pub(crate) struct WindowColumn {
    pub function: WindowFunction,
    pub args: Vec<PhysicalExprRef>,
    pub(crate) arg_types: Vec<SqlType>,
    pub filter: Option<PhysicalExprRef>,
    pub frame: Frame,
    pub sql_type: SqlType,
}

/// A frame with its offsets evaluated.
#[derive(Debug)]
pub(crate) struct Frame {
    pub(crate) unit: FrameUnit,
    pub start: Bound,
    pub end: Bound,
    /// For RANGE with an offset: the order column, its type and direction.
    pub range: Option<RangeOrder>,
    pub(crate) exclusion: FrameExclusion,
}

/// One end of a frame.
#[derive(Clone, Debug)]
pub(crate) enum Bound {
    UnboundedPreceding,
    Preceding(Datum, SqlType),
    CurrentRow,
    Following(Datum, SqlType),
    UnboundedFollowing,
}

/// The column that RANGE offsets are counted in.
#[derive(Debug)]
pub(crate) struct RangeOrder {
    pub value: PhysicalExprRef,
    pub sql_type: SqlType,
    pub(crate) descending: bool,
    /// What adds or subtracts the offset of the frame's end and of its start.
    pub(crate) operators: [std::sync::OnceLock<SqlResult<&'static functions::Function>>; 2],
}

struct Run {
    input: SendableRecordBatchStream,
    statement: Arc<Statement>,
    partition_by: Vec<PhysicalExprRef>,
    order_by: Vec<PhysicalExprRef>,
    calls: Arc<Vec<WindowColumn>>,
    schema: SchemaRef,
    size: usize,
    memory: MemoryReservation,
    converter: Option<RowConverter>,
    /// Rows that are not computed yet, where their partitions start, and the key of the last.
    collected: Vec<RecordBatch>,
    collected_rows: usize,
    starts: Vec<usize>,
    key: Vec<u8>,
    /// Finished output.
    ready: std::collections::VecDeque<RecordBatch>,
    ended: bool,
}

impl Operator for Window {
    fn name(&self) -> &'static str {
        "WindowAgg"
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let run = Run {
            input: inputs.single(),
            statement: Arc::clone(&self.statement),
            partition_by: self.partition_by.clone(),
            order_by: self.order_by.clone(),
            calls: Arc::clone(&self.calls),
            schema: Arc::clone(&inputs.schema),
            size: inputs.batch_rows(),
            memory: inputs.reservation(),
            converter: None,
            collected: Vec::new(),
            collected_rows: 0,
            starts: Vec::new(),
            key: Vec::new(),
            ready: Default::default(),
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
        loop {
            if let Some(batch) = self.ready.pop_front() {
                return Ok(Some(batch));
            }
            if self.ended {
                return Ok(None);
            }
            match self.input.next().await {
                Some(batch) => self.take(&batch.map_err(failed)?).await?,
                None => {
                    self.ended = true;
                    self.starts.push(self.collected_rows);
                    self.finish().await?;
                }
            }
        }
    }

    /// Divides a batch by partition.
    async fn take(&mut self, batch: &RecordBatch) -> SqlResult<()> {
        let keys = row_keys(&self.partition_by, batch, &mut self.converter)?;
        let mut last_start = None;
        for row in 0..batch.num_rows() {
            let key = keys.row(row);
            if self.starts.is_empty() || *key != self.key {
                self.starts.push(self.collected_rows + row);
                key.clone_into(&mut self.key);
                last_start = Some(row);
            }
        }
        let Some(start) = last_start else { return self.collect(batch.clone()) };
        // The last partition may go on in the next batch.
        self.collect(batch.slice(0, start))?;
        self.finish().await?;
        self.collect(batch.slice(start, batch.num_rows() - start))
    }

    fn collect(&mut self, rows: RecordBatch) -> SqlResult<()> {
        if rows.num_rows() > 0 {
            // Slices share their batch: what counts is the part they show.
            self.memory.try_grow(slice_bytes(&rows)).map_err(failed)?;
            self.collected_rows += rows.num_rows();
            self.collected.push(rows);
        }
        Ok(())
    }

    /// Computes the collected partitions. The last of the starts is their end.
    async fn finish(&mut self) -> SqlResult<()> {
        let Some(first) = self.collected.first() else { return Ok(()) };
        let rows = concat_batches(&first.schema(), &self.collected).map_err(|error| from_arrow(&error))?;
        self.collected.clear();
        self.collected_rows = 0;
        let peers =
            Peers::new(&row_keys(&self.order_by, &rows, &mut None)?, &std::mem::replace(&mut self.starts, vec![0]));
        let partitions = peers.partitions();
        let mut columns: Vec<ArrayRef> = rows.columns().to_vec();
        for call in self.calls.iter() {
            columns.push(call.compute(&self.statement, &rows, &partitions).await?);
        }
        let whole = batch(&self.schema, columns, rows.num_rows())?;
        for start in (0..whole.num_rows()).step_by(self.size) {
            self.ready.push_back(whole.slice(start, self.size.min(whole.num_rows() - start)));
        }
        self.memory.free();
        Ok(())
    }
}

impl WindowColumn {
    /// Its values for the rows of some partitions.
    async fn compute(
        &self,
        statement: &Arc<Statement>,
        rows: &RecordBatch,
        partitions: &[Partition<'_>],
    ) -> SqlResult<ArrayRef> {
        let (args, filter) = (evaluate(&self.args, rows)?, evaluate(self.filter.as_slice(), rows)?);
        let kernels = kernels::Kernels { call: self, eval: &statement.eval, rows, partitions };
        if let Some(values) = kernels.compute(&args, filter.first()) {
            return values;
        }
        let mut builder = ColumnBuilder::new(self.sql_type.oid, rows.num_rows());
        for partition in partitions {
            let (args, filter) = (partition.sliced(&args), partition.sliced(&filter));
            if let WindowFunction::Own(own) = &self.function {
                let request = partition.request(&statement.eval, self, &args, filter.first(), rows)?;
                own::append(statement.call_routines(own, vec![request]).await?, partition.rows, &mut builder)?;
            } else {
                partition.compute(&statement.eval, self, &args, filter.first(), rows, &mut builder)?;
            }
        }
        Ok(builder.finish())
    }
}

fn slice_bytes(rows: &RecordBatch) -> usize {
    let bytes = |column: &ArrayRef| column.to_data().get_slice_memory_size().unwrap_or_default();
    rows.columns().iter().map(bytes).sum()
}
