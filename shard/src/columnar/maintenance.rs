//! What a node does for its columnar caches in the background: checkpoints, keeping files within their bound, and warming followers.

use std::{sync::Arc, time::Duration};

use proto::{ClusterVersion, kv::command};
use storage::blocking;
use tokio::time::{Instant, sleep};

use super::{
    ColumnarDisk,
    cache::Eviction,
    warming::{REPEAT_INTERVAL, announcement},
};
use crate::{fragment::build_segments, node::Node, replica::Replica};

const INTERVAL: Duration = Duration::from_secs(2);
/// Least time between two flushes of the engine for new records. An idle node would never flush them.
const FLUSH_INTERVAL: Duration = Duration::from_secs(20);
/// How long a segment must not have been read to give way on disk. Longer than followers wait for an announcement, which counts as a read.
const IDLE: Duration = Duration::from_secs(900);
/// The longest pause between two steps of a follower's build. A step that was starved of the processor may take minutes.
const PAUSE_MAX: Duration = Duration::from_secs(3);

impl Node {
    /// Has the columnar caches keep files. Without this they keep only what fits their memory.
    pub fn set_columnar_disk(&self, disk: ColumnarDisk) {
        blocking(|| self.inner.environment.column_files.attach(disk));
    }

    /// The size of those files.
    pub fn columnar_disk_bytes(&self) -> u64 {
        self.inner.environment.column_files.bytes()
    }

    /// Runs until it is dropped.
    #[boxed::future]
    pub async fn maintain_columns(&self) {
        tokio::join!(keep_files(self), warm_followers(self));
    }

    /// Records every stored segment, once no commands are applied any more.
    pub fn close_columns(&self) {
        blocking(|| {
            while checkpoint(self, true) {}
            if self.columnar_disk_bytes() > 0 {
                flush(self);
            }
        });
    }
}

async fn keep_files(node: &Node) {
    let (files, memory) = (&node.inner.environment.column_files, &node.inner.environment.columnar_memory);
    let (mut flushed, mut is_unflushed) = (None::<Instant>, false);
    loop {
        sleep(INTERVAL).await;
        if files.bytes() == 0 {
            continue;
        }
        blocking(|| {
            files.remove_unused();
            for cache in memory.caches().take_while(|_| !files.has_room()) {
                cache.evict(Eviction::Regions, if files.is_exceeded() { Duration::ZERO } else { IDLE });
                files.remove_unused();
            }
            is_unflushed |= checkpoint(node, false);
            if is_unflushed && flushed.is_none_or(|at| at.elapsed() >= FLUSH_INTERVAL) {
                flush(node);
                (flushed, is_unflushed) = (Some(Instant::now()), false);
            }
        });
    }
}

/// Answers whether anything was recorded.
fn checkpoint(node: &Node, at_shutdown: bool) -> bool {
    let mut has_recorded = false;
    for replica in replicas_with_columns(node) {
        let checkpoint = || replica.shared.columnar.checkpoint(replica.engine(), at_shutdown);
        match replica.shared.unless_retired(checkpoint).transpose() {
            Ok(recorded) => has_recorded |= recorded == Some(true),
            Err(error) => tracing::warn!(shard = %replica.shared.shard, %error, "could not record columnar segments"),
        }
    }
    has_recorded
}

fn flush(node: &Node) {
    if let Err(error) = node.inner.environment.engine.flush() {
        tracing::warn!(%error, "could not flush the records of columnar segments");
    }
}

/// None while the cluster version allows neither records nor announcements.
fn replicas_with_columns(node: &Node) -> Vec<Arc<Replica>> {
    let environment = &node.inner.environment;
    if environment.oracle.cluster_version() < ClusterVersion::STORED_COLUMNS {
        return Vec::new();
    }
    environment.columnar_memory.caches().filter_map(|cache| node.replica(cache.shard.0)).collect()
}

async fn warm_followers(node: &Node) {
    loop {
        sleep(INTERVAL).await;
        for replica in replicas_with_columns(node) {
            announce(&replica).await;
            build_wanted(&replica).await;
        }
    }
}

async fn announce(replica: &Replica) {
    let cache = &replica.shared.columnar;
    if cache.warming.take_turn()
        && replica.group.members().voters.len() > 1
        && let Ok(at) = replica.here()
        && let segments = cache.recent_segments(REPEAT_INTERVAL)
        && !segments.is_empty()
        && let Err(failure) = replica.propose(at, command::Body::BuildColumns(announcement(segments))).await
    {
        tracing::debug!(shard = %replica.shared.shard, ?failure, "could not announce columns");
    }
}

async fn build_wanted(replica: &Arc<Replica>) {
    let (warming, environment) = (&replica.shared.columnar.warming, &replica.environment);
    while let Some(wanted) = warming.next_wanted() {
        if replica.group.is_leader() || !environment.column_files.has_room() {
            warming.advance(&wanted, None);
            continue;
        }
        let began = Instant::now();
        warming.advance(&wanted, build_segments(replica, wanted.clone()).await);
        sleep(PAUSE_MAX.min(began.elapsed() * environment.admission.pause_percent() / 100)).await;
    }
}
