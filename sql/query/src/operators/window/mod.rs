//! Window functions over rows that come sorted by partition and order.
//!
//! Whole partitions are collected, a batch of them or one large one, and go on with one more column for each call.
//! The rows of a large partition spill. What the calls read and compute stays in memory; beyond the limit the statement fails with 53200.

mod builtin;
mod collected;
mod frame;
mod kernels;
mod moving;
mod own;
mod partition;

use std::{collections::HashSet, sync::Arc};

use arrow::{array::ArrayRef, datatypes::SchemaRef, record_batch::RecordBatch, row::RowConverter};
use datafusion::{
    execution::SendableRecordBatchStream,
    physical_expr::{PhysicalExprRef, utils::collect_columns},
};
use fragment::ColumnBuilder;
use futures::{StreamExt, stream::Fuse};
use plan::{FrameExclusion, FrameUnit, WindowFunction};
use sql_error::SqlResult;
use types::{Datum, SqlType};

use self::{
    collected::Collected,
    partition::{Partition, Peers},
};
use super::{
    Inputs, Operator,
    keys::{evaluate, row_keys},
};
use crate::{
    context::{Statement, failed},
    spill::BatchStore,
};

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
    input: Fuse<SendableRecordBatchStream>,
    statement: Arc<Statement>,
    partition_by: Vec<PhysicalExprRef>,
    order_by: Vec<PhysicalExprRef>,
    calls: Arc<Vec<WindowColumn>>,
    schema: SchemaRef,
    converter: Option<RowConverter>,
    /// Rows that are not given out yet, where their partitions start, and the key of the last.
    collected: Collected,
    starts: Vec<usize>,
    key: Vec<u8>,
    /// The beginning of the partition after them.
    following: Option<RecordBatch>,
}

impl Window {
    /// The columns that the calls are computed from.
    fn operands(&self) -> HashSet<usize> {
        let ranges = self.calls.iter().filter_map(|call| Some(&call.frame.range.as_ref()?.value));
        let exprs = self.calls.iter().flat_map(|call| call.args.iter().chain(&call.filter));
        exprs.chain(ranges).chain(&self.order_by).flat_map(collect_columns).map(|column| column.index()).collect()
    }
}

impl Operator for Window {
    fn name(&self) -> &'static str {
        "WindowAgg"
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let input = inputs.single();
        let rows = BatchStore::new(self.name(), &inputs.task, &self.statement.queries.spill_directory);
        let run = Run {
            collected: Collected::new(rows, &input.schema(), &self.operands(), inputs.reservation()),
            input: input.fuse(),
            statement: Arc::clone(&self.statement),
            partition_by: self.partition_by.clone(),
            order_by: self.order_by.clone(),
            calls: Arc::clone(&self.calls),
            schema: Arc::clone(&inputs.schema),
            converter: None,
            starts: Vec::new(),
            key: Vec::new(),
            following: None,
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
            if let Some(batch) = self.collected.next_output(&self.schema)? {
                return Ok(Some(batch));
            }
            if let Some(rows) = self.following.take() {
                self.collected.push(rows)?;
            }
            match self.input.next().await {
                Some(batch) => self.take(batch.map_err(failed)?).await?,
                None if self.collected.is_empty() => return Ok(None),
                None => {
                    self.starts.push(self.collected.len());
                    self.finish().await?;
                }
            }
        }
    }

    /// Divides a batch by partition.
    async fn take(&mut self, batch: RecordBatch) -> SqlResult<()> {
        let keys = row_keys(&self.partition_by, &batch, &mut self.converter)?;
        let mut last_start = None;
        for row in 0..batch.num_rows() {
            let key = keys.row(row);
            if self.starts.is_empty() || *key != self.key {
                self.starts.push(self.collected.len() + row);
                key.clone_into(&mut self.key);
                last_start = Some(row);
            }
        }
        let Some(start) = last_start else { return self.collected.push(batch) };
        // The last partition may go on in the next batch.
        self.collected.push(batch.slice(0, start))?;
        self.following = Some(batch.slice(start, batch.num_rows() - start));
        self.finish().await
    }

    /// Computes the collected partitions. The last of the starts is their end.
    async fn finish(&mut self) -> SqlResult<()> {
        if self.collected.is_empty() {
            return Ok(());
        }
        let rows = self.collected.take_operands()?;
        let peers =
            Peers::new(&row_keys(&self.order_by, &rows, &mut None)?, &std::mem::replace(&mut self.starts, vec![0]));
        let partitions = peers.partitions();
        let mut values = Vec::with_capacity(self.calls.len());
        for call in self.calls.iter() {
            values.push(call.compute(&self.statement, &rows, &partitions).await?);
        }
        self.collected.complete(values);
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
