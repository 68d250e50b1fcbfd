//! Rows computed once and read by several: WITH queries, and the rows of a recursive query's last round.
//!
//! Readers pull the rows one batch at a time, whoever comes first, so nothing is computed that no reader asks for.

use std::{fmt, sync::Arc};

use arrow::record_batch::RecordBatch;
use datafusion::{
    execution::{SendableRecordBatchStream, TaskContext},
    physical_plan::{ExecutionPlan, execute_stream},
};
use futures::StreamExt;
use sql_error::SqlResult;
use tokio::sync::Mutex;

use super::{Inputs, Operator, keys::relabel};
use crate::{
    context::{Statement, failed},
    spill::BatchStore,
};

/// Rows that several readers share.
pub(crate) struct Shared(Rows);

enum Rows {
    Ready(Vec<RecordBatch>),
    Computed(Box<Mutex<Computed>>),
}

struct Computed {
    batches: BatchStore,
    source: Source,
}

enum Source {
    Planned(Arc<dyn ExecutionPlan>, Arc<TaskContext>),
    Running(SendableRecordBatchStream),
    Ended,
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").finish_non_exhaustive()
    }
}

impl Shared {
    /// Rows of a plan, computed when they are asked for.
    pub(crate) fn planned(plan: Arc<dyn ExecutionPlan>, statement: &Statement) -> Self {
        let task = statement.task();
        let batches = BatchStore::new("Materialize", &task, &statement.queries.spill_directory);
        Self(Rows::Computed(Box::new(Mutex::new(Computed { batches, source: Source::Planned(plan, task) }))))
    }

    /// Rows that are there.
    pub(crate) fn ready(batches: Vec<RecordBatch>) -> Self {
        Self(Rows::Ready(batches))
    }

    /// The batch at a position; `None` behind the last one.
    async fn batch(&self, at: usize) -> SqlResult<Option<RecordBatch>> {
        match &self.0 {
            Rows::Ready(batches) => Ok(batches.get(at).cloned()),
            Rows::Computed(computed) => computed.lock().await.batch(at).await,
        }
    }
}

impl Computed {
    /// Readers ask for the batches in order.
    async fn batch(&mut self, at: usize) -> SqlResult<Option<RecordBatch>> {
        assert!(at <= self.batches.len(), "no batch is skipped");
        if at < self.batches.len() {
            return self.batches.get(at);
        }
        if let Source::Planned(plan, task) = &self.source {
            self.source = Source::Running(execute_stream(Arc::clone(plan), Arc::clone(task)).map_err(failed)?);
        }
        let Source::Running(stream) = &mut self.source else { return Ok(None) };
        let batch = stream.next().await.transpose().map_err(failed)?;
        match &batch {
            None => self.source = Source::Ended,
            Some(batch) => self.batches.push(batch.clone())?,
        }
        Ok(batch)
    }
}

/// Reads shared rows.
#[derive(Debug)]
pub(crate) struct SharedScan(pub(crate) Arc<Shared>);

impl Operator for SharedScan {
    fn name(&self) -> &'static str {
        "CTE Scan"
    }

    fn open(&self, inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let (shared, schema) = (Arc::clone(&self.0), Arc::clone(&inputs.schema));
        let batches = futures::stream::try_unfold((shared, schema, 0), |(shared, schema, at)| async move {
            match shared.batch(at).await? {
                None => Ok(None),
                Some(batch) => Ok(Some((relabel(batch, &schema)?, (shared, schema, at + 1)))),
            }
        });
        Ok(inputs.answer(batches))
    }
}
