//! Requests whose reads may wait for the disk.
//!
//! The engine hands a worker's other tasks to another thread before it waits, so a miss holds up only the task that reads. But a
//! link polls a request in its own task, which also carries Raft's messages and heartbeats. So while reads miss, every request leaves
//! the link first, and its keys are prefetched, many at a time and within a bound. While none does, this costs two atomic loads.
//!
//! Does not: foresee the first miss after a quiet period. A request of few keys then waits in the link's task.

use std::{
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::future::join_all;
use proto::kv::{self, request::Body};
use storage::{Engine, disk_waits, misses_cache};
use tokio::sync::Semaphore;

use crate::{mvcc, node::Environment};

/// Time without a miss after which the data counts as cached.
const QUIET_PERIOD: Duration = Duration::from_secs(30);
/// Prefetches of a volume at once, each on a thread. The runtime has 512 for blocking work.
const READS_MAX: usize = 128;
/// The same for one request.
const REQUEST_READS_MAX: usize = 16;
/// Keys of a request that a link may read in its own task.
const INLINE_KEYS_MAX: usize = 16;
/// Keys that are read first, to see whether the others are worth threads.
const SAMPLED_KEYS: usize = 2;
/// Misses among the last 64 samples from which the next is read on another thread.
const POOLED_MISSES_MIN: u32 = 28;

pub(crate) struct ColdReads {
    /// What [`disk_waits`] was at least a quiet period ago.
    earlier_waits: AtomicU64,
    /// A bit for each of the latest samples: whether it has waited for the disk.
    misses: AtomicU64,
    reads: Arc<Semaphore>,
}

impl Default for ColdReads {
    fn default() -> Self {
        Self { earlier_waits: AtomicU64::new(0), misses: AtomicU64::new(0), reads: Arc::new(Semaphore::new(READS_MAX)) }
    }
}

impl ColdReads {
    /// Whether a request has to be [prepared](Self::prepare).
    pub(crate) fn may_wait(&self, body: &Body) -> bool {
        self.is_cold() || keys_of(body).len() > INLINE_KEYS_MAX
    }

    fn is_cold(&self) -> bool {
        disk_waits() != self.earlier_waits.load(Relaxed)
    }

    pub(crate) async fn prepare(&self, engine: &Arc<dyn Engine>, header: &kv::Header, body: &Body) {
        if header.sender != 0 {
            // The link gives what is not done at its first poll a task of its own.
            tokio::task::yield_now().await;
        }
        let keys = keys_of(body);
        if self.is_cold() && !keys.is_empty() {
            self.prefetch(engine, keys).await;
            if header.sender != 0 && matches!(body, Body::Lock(_)) {
                // If it was cancelled during the wait, it must end here: its transaction has released its locks already.
                tokio::task::yield_now().await;
            }
        }
    }

    /// Answers whether a key has missed the caches.
    ///
    /// While most do, the reads go to another thread and the worker stays on its own. If each miss moved the worker instead, all of its
    /// tasks would run on a stack and a heap that the processor's caches have lost.
    async fn read_sample(&self, engine: &Arc<dyn Engine>, keys: Vec<Bytes>) -> bool {
        let (permit, engine) = (Arc::clone(&self.reads).acquire_owned().await, Arc::clone(engine));
        let read = move || {
            let _permit = permit;
            misses_cache(|| keys.iter().for_each(|key| drop(mvcc::newest(engine.as_ref(), key))))
        };
        let has_missed = if self.misses.load(Relaxed).count_ones() >= POOLED_MISSES_MIN {
            tokio::task::spawn_blocking(read).await.unwrap_or(true)
        } else {
            read()
        };
        // An update that is lost to a race only skips a sample.
        self.misses.store(self.misses.load(Relaxed) << 1 | u64::from(has_missed), Relaxed);
        has_missed
    }

    /// Brings keys into the engine's caches. A failure is left to the request's own read.
    async fn prefetch(&self, engine: &Arc<dyn Engine>, keys: &[Bytes]) {
        let has_missed =
            self.read_sample(engine, keys.iter().step_by(keys.len().div_ceil(SAMPLED_KEYS)).cloned().collect()).await;
        if keys.len() <= SAMPLED_KEYS || !has_missed {
            return;
        }
        let reads = keys.chunks(keys.len().div_ceil(REQUEST_READS_MAX)).map(|keys| async move {
            let (permit, engine, keys) =
                (Arc::clone(&self.reads).acquire_owned().await, Arc::clone(engine), keys.to_vec());
            tokio::task::spawn_blocking(move || drop((mvcc::newest_of(engine.as_ref(), &keys), permit))).await
        });
        join_all(reads).await;
    }
}

/// Forgets old misses, for as long as the node lives.
pub(crate) async fn age(environment: Weak<Environment>) {
    loop {
        let waits = disk_waits();
        tokio::time::sleep(QUIET_PERIOD).await;
        let Some(environment) = environment.upgrade() else { return };
        environment.cold_reads.earlier_waits.store(waits, Relaxed);
    }
}

/// The keys whose versions a request is sure to read.
fn keys_of(body: &Body) -> &[Bytes] {
    match body {
        Body::Get(get) if get.deleted_since == 0 => &get.keys,
        Body::Lock(lock) if !lock.only_look && lock.grants_max == 0 => &lock.keys,
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use storage::MemoryEngine;

    use super::*;

    #[tokio::test]
    async fn after_a_miss_requests_of_other_nodes_leave_their_link_and_reads_are_bounded() {
        let get = |keys| Body::Get(kv::Get { keys: vec![Bytes::from_static(b"k"); keys], ..kv::Get::default() });
        let (reads, engine): (_, Arc<dyn Engine>) = (ColdReads::default(), Arc::new(MemoryEngine::default()));
        assert!(!reads.may_wait(&get(1)) && reads.may_wait(&get(INLINE_KEYS_MAX + 1)));
        storage::waiting_for_disk(|| ());
        assert!(reads.may_wait(&get(1)));
        let is_done_at_once = |sender| {
            reads.prepare(&engine, &kv::Header { sender, ..kv::Header::default() }, &get(1)).now_or_never().is_some()
        };
        assert!(is_done_at_once(0) && !is_done_at_once(2));
        let _all = reads.reads.acquire_many(READS_MAX as u32).await;
        assert!(!is_done_at_once(0));
    }
}
