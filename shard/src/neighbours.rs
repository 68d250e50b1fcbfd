//! What the state machines of a node's replicas hand to each other in splits and merges.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;
use proto::ShardId;

use crate::{apply::Shared, histogram::Buckets};

/// The replicas of one node.
#[derive(Default)]
pub(crate) struct Neighbours {
    states: Mutex<BTreeMap<ShardId, Weak<Shared>>>,
    /// The histograms of shards that were split off and have not started yet.
    split_off: Mutex<BTreeMap<ShardId, Buckets>>,
}

impl Neighbours {
    pub(crate) fn enter(&self, shared: &Arc<Shared>) {
        self.states.lock().insert(shared.shard, Arc::downgrade(shared));
    }

    pub(crate) fn leave(&self, shard: ShardId) {
        self.states.lock().remove(&shard);
    }

    pub(crate) fn state(&self, shard: ShardId) -> Option<Arc<Shared>> {
        self.states.lock().get(&shard)?.upgrade()
    }

    pub(crate) fn hand_histogram(&self, shard: ShardId, buckets: Buckets) {
        self.split_off.lock().insert(shard, buckets);
    }

    pub(crate) fn take_histogram(&self, shard: ShardId) -> Option<Buckets> {
        self.split_off.lock().remove(&shard)
    }
}
