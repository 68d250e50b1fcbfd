//! Serving a split, and holding a bulk load back until a shard that has grown too large is split.

use std::{sync::atomic::Ordering, time::Duration};

use futures::future::join_all;
use proto::kv::{self, command, response};
use tokio::time::{Instant, sleep, timeout};

use crate::{
    handover::Handover,
    node::Node,
    replica::{Failure, Replica, read_failure},
    requests::done,
    serving::At,
    split_keys::first_key,
};

/// About what an empty shard takes in the log and the engine.
const NEW_SHARD_BYTES: usize = 512;

/// How long the answer waits for the new shards' elections. Clients learn of the shards from it, and would find no leader.
const ELECTION_WAIT: Duration = Duration::from_secs(1);

/// How long a load waits for a split: a heartbeat, a round of placement and the split itself.
const SPLIT_WAIT: Duration = Duration::from_secs(4);

/// Between looks whether it has come.
const SPLIT_CHECK: Duration = Duration::from_millis(10);

impl Node {
    pub(crate) async fn split(&self, header: &kv::Header, mut split: kv::Split) -> Result<response::Body, Failure> {
        let replica = self.replica(header.shard).ok_or(Failure::UnknownShard(kv::Done {}))?;
        let at = replica.check(header, split.at.iter())?;
        // TRUNCATE may split for its new storage.
        replica.admit(split.at.len() * NEW_SHARD_BYTES, true)?;
        let _suspended = replica.read_leases.suspend(&replica, at).await?;
        // Shards in use keep their leader, which has their locks. The many empty ones of a new table are spread by their elections.
        let spread = match &split.at[..] {
            [first, _, ..] => first_key(replica.engine(), first, &replica.shared.span().end)
                .map_err(|error| read_failure(&error))?
                .map_or_else(|| Handover::close_from(&replica, first), |_| None),
            _ => None,
        };
        let stays = spread.is_none();
        split.first_leader = if stays { self.inner.environment.raft.node() } else { 0 };
        let led_here = if stays { split.new_shards.clone() } else { Vec::new() };
        replica.propose(at, command::Body::Split(split)).await?;
        replica.group.heartbeat();
        self.start_known().await.map_err(|error| Failure::Internal(error.to_string()))?;
        let split_off: Vec<_> = led_here.into_iter().filter_map(|shard| self.replica(shard)).collect();
        let _elected = timeout(ELECTION_WAIT, join_all(split_off.iter().map(|replica| replica.served()))).await;
        Ok(done())
    }
}

impl Replica {
    /// Waits while the shard is so far above its size limit that a load would outrun the splits. It waits once for each epoch, so
    /// that a shard that is not split slows nobody down for long.
    pub(crate) async fn await_split(&self, at: At) -> Result<(), Failure> {
        let max_bytes = self.environment.max_bytes.load(Ordering::Relaxed);
        let deadline = Instant::now() + SPLIT_WAIT;
        while max_bytes > 0
            && self.shared.histogram.size().bytes > max_bytes + max_bytes / 2
            && self.unsplit_epoch.load(Ordering::Relaxed) != at.epoch.0
        {
            if Instant::now() >= deadline {
                self.unsplit_epoch.store(at.epoch.0, Ordering::Relaxed);
            }
            sleep(SPLIT_CHECK).await;
            self.check_still(at)?;
        }
        Ok(())
    }
}
