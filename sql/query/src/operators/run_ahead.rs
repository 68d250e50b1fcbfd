//! Runs a subquery for many outer rows at once, so that they share their round trips.
//!
//! Only a small result that came without an error is kept. For any other the subquery runs again in its row's turn, so errors and the
//! use of memory are those of one run after the other.

use std::sync::atomic::{AtomicBool, Ordering};

use arrow::record_batch::RecordBatch;
use datafusion::{execution::SendableRecordBatchStream, physical_plan::stream::RecordBatchStreamAdapter};
use fragment::batch_bytes;
use futures::{StreamExt, future::join_all, stream};
use optimizer::{
    expr::{calls_routine, is_fence, is_volatile, rewrite_rel},
    ir::{Node, Rel},
};
use telemetry::round_trips;

use super::apply::{OuterRow, Subplan};

/// Runs that are under way together.
pub(super) const ROWS_MAX: usize = 256;
/// Runs that are planned without yielding. All of them at once would keep the thread from its sockets and timers.
const STARTS_PER_POLL: usize = 16;
/// Bytes of a result that is kept.
const RESULT_BYTES_MAX: usize = 64 << 10;

/// Whether a subquery runs ahead.
#[derive(Debug)]
pub(super) struct RunAhead(AtomicBool);

impl RunAhead {
    /// One in a cluster does, if it has no effects, comes to an end, and runs no subquery of its own.
    pub(super) fn of(rel: &mut Rel, client: &kv::Client) -> Self {
        let mut has_effects = false;
        rewrite_rel(rel, 0, &mut |expr, _| {
            has_effects |= (is_volatile(expr) && !is_fence(expr)) || calls_routine(expr)
        });
        Self(AtomicBool::new(!has_effects && only_reads_tables(rel) && client.has_peers()))
    }

    pub(super) fn is_on(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// The results that could be kept, one for each row. They end after `enough` rows.
    pub(super) async fn results(
        &self,
        plan: &Subplan,
        rows: Vec<&OuterRow>,
        enough: usize,
    ) -> Vec<Option<SendableRecordBatchStream>> {
        debug_assert!(rows.len() <= ROWS_MAX);
        let run = |(at, row)| {
            round_trips::fork(async move {
                for _ in 0..at / STARTS_PER_POLL {
                    tokio::task::yield_now().await;
                }
                small_result(plan, row, enough).await
            })
        };
        let runs: Vec<_> = rows.into_iter().enumerate().map(run).collect();
        let results = join_all(runs).await;
        if results.iter().flatten().count() * 2 < results.len() {
            self.0.store(false, Ordering::Relaxed);
        }
        results
    }
}

fn only_reads_tables(rel: &Rel) -> bool {
    match &rel.node {
        Node::Scan(_) => true,
        Node::Filter { .. }
        | Node::Project { .. }
        | Node::Aggregate(_)
        | Node::Distinct { .. }
        | Node::Join { .. }
        | Node::Sort { .. }
        | Node::Limit { .. }
        | Node::Window { .. }
        | Node::SetOperation { .. } => rel.inputs().into_iter().all(only_reads_tables),
        _ => false,
    }
}

async fn small_result(plan: &Subplan, row: &OuterRow, enough: usize) -> Option<SendableRecordBatchStream> {
    let mut running = plan.start(row).await.ok()?;
    let (mut batches, mut rows, mut bytes) = (Vec::<RecordBatch>::new(), 0, 0);
    while rows < enough
        && let Some(batch) = running.next().await
    {
        let batch = batch.ok()?;
        (rows, bytes) = (rows + batch.num_rows(), bytes + batch_bytes(&batch));
        if bytes > RESULT_BYTES_MAX {
            return None;
        }
        batches.push(batch);
    }
    Some(Box::pin(RecordBatchStreamAdapter::new(running.schema(), stream::iter(batches).map(Ok))))
}
