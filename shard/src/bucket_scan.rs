//! Scans that count the buckets of a replica's histogram anew, and drop their garbage.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use proto::Timestamp;
use raft::Blocking;
use tokio::time::{Instant, sleep};

use crate::{
    apply::Shared,
    histogram::{Histogram, Purpose, Run, Scan},
    mvcc,
    replica::{Failure, Replica, read_failure},
    uncancellable::Uncancellable,
};

/// Threads that collect a shard's garbage while a statement waits, each at least so many runs of buckets. Background work takes one.
const VACUUM_THREADS: usize = 4;
const THREAD_RUNS_MIN: usize = 8;

/// What periodic garbage collection reads without a pause. A split or VACUUM waits for one step only.
const STEP_BYTES: u64 = 8 << 20;
/// All pauses of a round, so that garbage cannot pile up under a load that never ends.
const ROUND_PAUSES_MAX: Duration = Duration::from_secs(120);

/// A round of periodic garbage collection over a node's replicas, which yields to statements.
#[derive(Default)]
pub(crate) struct PacedCollection {
    paused: Duration,
}

impl PacedCollection {
    /// Answers whether any garbage is left for later.
    pub(crate) async fn collect(&mut self, replica: &Replica, safe: Timestamp) -> Result<bool, Failure> {
        let (purpose, admission) = (Purpose::CollectPaced(safe), &replica.environment.admission);
        let turn = replica.scanning.lock().await;
        let steps = replica.shared.histogram.plan(purpose).steps(STEP_BYTES);
        drop(turn);
        let (mut is_dirty, mut pause) = (true, Duration::ZERO);
        for spans in steps {
            if !pause.is_zero() {
                sleep(pause).await;
                self.paused += pause;
            }
            let began = Instant::now();
            is_dirty = scan_in_turn(replica, purpose, safe, |histogram| histogram.plan_step(&spans)).await?;
            pause = began.elapsed() * admission.background_pause_percent() / 100;
            pause = pause.min(ROUND_PAUSES_MAX.saturating_sub(self.paused));
        }
        Ok(is_dirty)
    }
}

/// Counts buckets of a replica's histogram anew, and drops their garbage below `safe`. Answers whether any is left for later.
pub(crate) async fn scan_buckets(replica: &Replica, purpose: Purpose, safe: Timestamp) -> Result<bool, Failure> {
    scan_in_turn(replica, purpose, safe, |histogram| histogram.plan(purpose)).await
}

async fn scan_in_turn(
    replica: &Replica,
    purpose: Purpose,
    safe: Timestamp,
    plan: impl FnOnce(&Histogram) -> Scan,
) -> Result<bool, Failure> {
    let turn = Arc::clone(&replica.scanning).lock_owned().await;
    let planned = Arc::new(plan(&replica.shared.histogram));
    let scanning = scan(Arc::clone(&replica.shared), replica.environment.raft.blocking(), planned, purpose, safe);
    // A request may time out before a large shard is read. The next one must find the result.
    Uncancellable::new(async move {
        let _turn = turn;
        scanning.await
    })
    .await
}

async fn scan(
    shared: Arc<Shared>,
    blocking: Blocking,
    planned: Arc<Scan>,
    purpose: Purpose,
    safe: Timestamp,
) -> Result<bool, Failure> {
    let (runs, bucket_bytes) = (planned.runs.len(), shared.histogram.bucket_bytes());
    let threads = if purpose == Purpose::Collect { (runs / THREAD_RUNS_MIN).clamp(1, VACUUM_THREADS) } else { 1 };
    let scan_part = |part: usize| {
        let (planned, shared) = (Arc::clone(&planned), Arc::clone(&shared));
        blocking.run(move || {
            let tally = |run: &Run| {
                let gaps = matches!(purpose, Purpose::Collect | Purpose::CollectPaced(_)).then(|| {
                    mvcc::GapFinder::new(Arc::clone(&shared.empty_spans), run.span.clone(), mvcc::Direction::Forward)
                });
                mvcc::collect(shared.engine.as_ref(), &run.span, safe, bucket_bytes, gaps).map(|found| found.tallies)
            };
            let own = &planned.runs[part * runs / threads..(part + 1) * runs / threads];
            let found: storage::Result<Vec<_>> = own.iter().map(tally).collect();
            pause::thread("bucket scan: before its result counts");
            found
        })
    };
    let mut found = Vec::with_capacity(runs);
    for scanned in join_all((0..threads).map(scan_part)).await {
        let scanned = scanned.ok_or_else(|| Failure::Internal("scanning a shard panicked".to_owned()))?;
        found.extend(scanned.map_err(|error| read_failure(&error))?);
    }
    Ok(shared.histogram.finish(&planned, found))
}
