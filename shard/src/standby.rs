//! Stale reads from a shared volume at a node that is not its primary.
//!
//! The primary closes a timestamp on all of its shards (see `closed_timestamp`) and then makes a checkpoint of its engine. A standby
//! opens that checkpoint, and reads at or below the timestamp from versions alone.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures::future::join_all;
use parking_lot::RwLock;
use proto::{NodeId, Timestamp, kv};
use serde::{Deserialize, Serialize};
use storage::Snapshot;

use crate::{node::Node, replica::Failure};

/// A shard that is not closed by then, as one with a prepared transaction, is left to the primary for this round.
const CLOSE_TIME_MAX: Duration = Duration::from_secs(1);

/// A shard whose checkpoint has every version up to the closed timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClosedShard {
    shard: u64,
    epoch: u64,
    /// The position of its log.
    index: u64,
    /// Versions that a reader below this timestamp needs may be gone.
    collected: u64,
}

/// A checkpoint of a shared volume.
#[derive(Clone)]
pub struct Standby {
    pub snapshot: Arc<dyn Snapshot>,
    pub closed: Timestamp,
    /// In the order of their ids.
    pub shards: Vec<ClosedShard>,
}

/// By volume.
#[derive(Default)]
pub(crate) struct Standbys(RwLock<BTreeMap<NodeId, Standby>>);

impl Standbys {
    /// What a reader of the past sees of a shard. The epoch vouches for its spans.
    pub(crate) fn view(&self, header: &kv::Header, read_ts: u64) -> Result<Box<dyn Snapshot>, Failure> {
        let answers = |standby: &&Standby| {
            let at = standby.shards.binary_search_by_key(&header.shard, |closed| closed.shard);
            at.map(|at| standby.shards[at]).is_ok_and(|closed| {
                closed.epoch == header.epoch && (closed.collected.max(1)..=standby.closed.0).contains(&read_ts)
            })
        };
        let snapshot = self.0.read().values().find(answers).map(|standby| Arc::clone(&standby.snapshot));
        Ok(Box::new(snapshot.ok_or(Failure::UnknownShard(kv::Done {}))?))
    }
}

impl Node {
    /// Begins or ceases to answer reads from a checkpoint of another volume.
    pub fn set_standby(&self, volume: NodeId, standby: Option<Standby>) {
        let mut standbys = self.inner.environment.standbys.0.write();
        let _closed_after_the_lock = standbys.remove(&volume);
        standbys.extend(standby.map(|standby| (volume, standby)));
        drop(standbys);
    }

    /// Closes a timestamp on the shards that are served here, and has `checkpoint` save the engine's state. Answers the shards
    /// that stayed as they were meanwhile.
    pub async fn close_for_standbys<E>(
        &self,
        ts: Timestamp,
        checkpoint: impl FnOnce(&[ClosedShard]) -> Result<(), E>,
    ) -> Result<Vec<ClosedShard>, E> {
        let closing = self.inner.replicas().into_iter().map(|replica| async move {
            let (at, shard) = (replica.here().ok()?, replica.shared.shard.0);
            let (header, close) =
                (kv::Header { shard, epoch: at.epoch.0, ..kv::Header::default() }, kv::Close { ts: ts.0 });
            let index = tokio::time::timeout(CLOSE_TIME_MAX, replica.close(&header, &close)).await.ok()?.ok()?.index;
            let collected = replica.shared.collected.load(Ordering::SeqCst);
            Some((ClosedShard { shard, epoch: at.epoch.0, index, collected }, (replica, at)))
        });
        let (shards, replicas): (Vec<_>, Vec<_>) = join_all(closing).await.into_iter().flatten().unzip();
        checkpoint(&shards)?;
        let stayed = shards.into_iter().zip(replicas).filter(|(_, (replica, at))| replica.check_still(*at).is_ok());
        let renewed = stayed.map(|(closed, (replica, _))| ClosedShard {
            collected: replica.shared.collected.load(Ordering::SeqCst),
            ..closed
        });
        Ok(renewed.collect())
    }
}
