//! Runs a fragment at the coordinator, over rows that it reads through `kv`.
//!
//! A split can part a table's rows from the values that they store out of line. A shard that does not find such a value on its
//! node gives its fragment up, and the rest of it is run here.

use std::{collections::VecDeque, sync::Arc};

use access::{
    relation_counts::Counted,
    rows::{expand, take_batch, wire_span, yield_point},
};
use arrow::record_batch::RecordBatch;
use catalog::ColumnId;
use datafusion::{
    common::Result,
    execution::{SendableRecordBatchStream, TaskContext},
    physical_plan::{ExecutionPlan, execution_plan::reset_plan_states, stream::RecordBatchStreamAdapter},
};
use fragment::{
    LeafSource, RowsBuilder, ScanColumn, ScanLeaf, decode_fragment, encode_fragment, row_by_row, to_datafusion,
};
use functions::RelationUse;
use futures::{TryStreamExt, future, stream};
use parking_lot::Mutex;
use proto::kv as wire;
use sql_error::SqlResult;

use crate::context::{Statement, failed};

/// Starts a fragment whose leaves have their spans. It is encoded and decoded as for a shard, so that it shares no state with the
/// other runs of its plan. As after any resumption, its limit is left to the operators above it.
pub(super) fn run(
    statement: &Arc<Statement>,
    plan: &Arc<dyn ExecutionPlan>,
    counted: Option<Counted>,
) -> SqlResult<SendableRecordBatchStream> {
    let encoded = encode_fragment(plan, &statement.eval)?;
    let (source, task) = (KvSource { statement: Arc::clone(statement), counted }, statement.task());
    let Some(leaf) = row_by_row(plan).and_then(|(plan, _)| leaf_of(&plan)) else {
        return decode_fragment(&encoded, Arc::new(source))?.execute(0, task).map_err(failed);
    };
    let slot = Arc::new(OneBatch::default());
    let decoded = decode_fragment(&encoded, Arc::<OneBatch>::clone(&slot))?;
    let runs = source.rows(&leaf).and_then(move |batch| {
        *slot.0.lock() = Some(batch);
        future::ready(reset_plan_states(Arc::clone(&decoded)).and_then(|plan| plan.execute(0, Arc::clone(&task))))
    });
    Ok(Box::pin(RecordBatchStreamAdapter::new(plan.schema(), runs.try_flatten())))
}

/// The first leaf of a plan.
fn leaf_of(plan: &Arc<dyn ExecutionPlan>) -> Option<ScanLeaf> {
    plan.downcast_ref::<ScanLeaf>().cloned().or_else(|| plan.children().into_iter().find_map(leaf_of))
}

/// Gives a leaf the one batch that was put here.
#[derive(Debug, Default)]
struct OneBatch(Mutex<Option<RecordBatch>>);

impl LeafSource for OneBatch {
    fn open(&self, leaf: &ScanLeaf, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let batch: Option<Result<RecordBatch>> = self.0.lock().take().map(Ok);
        Ok(Box::pin(RecordBatchStreamAdapter::new(Arc::clone(leaf.batch_schema()), stream::iter(batch))))
    }
}

/// Gives a leaf the rows of its spans as the statement sees them.
#[derive(Debug)]
struct KvSource {
    statement: Arc<Statement>,
    counted: Option<Counted>,
}

impl KvSource {
    fn rows(&self, leaf: &ScanLeaf) -> SendableRecordBatchStream {
        let (spec, schema) = (leaf.spec(), leaf.batch_schema());
        let columns: Vec<ScanColumn> = spec.columns.iter().map(|(_, column)| column.clone()).collect();
        let left = spec.limit.unwrap_or(usize::MAX);
        let batch_rows = self.statement.task().session_config().batch_size().min(left).max(1);
        let rows = LeafRows {
            statement: Arc::clone(&self.statement),
            counted: self.counted,
            reader: self.statement.reader(),
            spans: spec.spans.iter().cloned().map(wire_span).collect(),
            wanted: columns.iter().map(|column| column.id).collect(),
            pending: Vec::new(),
            builder: RowsBuilder::new(Arc::clone(schema), &columns, spec.with_key, batch_rows),
            batch_rows,
            left,
        };
        let batches = stream::try_unfold(rows, |mut rows| async move {
            let batch = rows.next().await.map_err(to_datafusion)?;
            Ok(batch.map(|batch| (batch, rows)))
        });
        Box::pin(RecordBatchStreamAdapter::new(Arc::clone(schema), batches))
    }
}

impl LeafSource for KvSource {
    fn open(&self, leaf: &ScanLeaf, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        Ok(self.rows(leaf))
    }
}

/// The rows of a leaf, in batches that are bounded by bytes.
struct LeafRows {
    statement: Arc<Statement>,
    counted: Option<Counted>,
    reader: kv::SnapshotReader,
    spans: VecDeque<wire::Span>,
    wanted: Vec<ColumnId>,
    /// Rows that were read and not yet expanded.
    pending: Vec<kv::KeyValue>,
    builder: RowsBuilder,
    batch_rows: usize,
    /// Rows until the leaf's limit.
    left: usize,
}

impl LeafRows {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        while self.pending.is_empty() {
            let Some(span) = self.spans.pop_front().filter(|_| self.left > 0) else { return Ok(None) };
            yield_point().await?;
            let options = kv::ScanOptions { reverse: false, batch_rows: self.batch_rows.min(self.left) as u32 };
            let (rows, rest) = self.reader.scan(&span, options).await?;
            self.left = self.left.saturating_sub(rows.len());
            self.pending = rows;
            if let Some(rest) = rest {
                self.spans.push_front(rest);
            }
        }
        let mut rows = take_batch(&mut self.pending, &self.wanted);
        expand(&self.reader, &mut rows, &self.wanted).await?;
        if let Some(counted) = self.counted {
            counted.add(&self.statement.eval, RelationUse::RowsRead, rows.len());
        }
        for (key, value) in rows {
            self.builder.push(&key, &value)?;
        }
        self.builder.finish().map(Some)
    }
}
