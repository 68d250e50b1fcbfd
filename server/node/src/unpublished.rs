//! Shards whose replicas the range map has wrong: whoever changed them ended before it said so, or half way.
//!
//! The meta group plans by the map. What it does not know of, it neither replaces nor misses.

use std::{collections::BTreeSet, time::Duration};

use kv::Client;
use proto::{NodeId, ShardId};
use shard::Node;

use crate::debounce::Debounce;

/// Time between looks. Each is a walk over the range map in memory; a change under way takes less than some of them.
const INTERVAL: Duration = Duration::from_secs(10);

/// Tells the meta group of such shards that this node leads.
pub(crate) struct Unpublished {
    pub(crate) node: Node,
    pub(crate) client: Client,
}

impl Unpublished {
    /// Works for as long as the task runs.
    pub(crate) async fn publish(self) {
        let mut looks = Debounce::default();
        loop {
            tokio::time::sleep(INTERVAL).await;
            for shard in looks.ripe(&self.differing()) {
                match self.client.settle_replicas(shard).await {
                    Ok(()) => tracing::info!(%shard, "the range map knows its replicas again"),
                    Err(error) => tracing::debug!(%shard, %error, "the range map has other replicas"),
                }
            }
        }
    }

    fn differing(&self) -> BTreeSet<ShardId> {
        let (map, voters) = (self.client.ranges(), self.node.voters());
        let differs = |route: &&kv::Route| {
            let known = || route.replicas.iter().map(|NodeId(node)| *node).collect();
            voters.get(&route.shard).is_some_and(|voters| *voters != known())
        };
        map.all().iter().filter(differs).map(|route| route.shard).collect()
    }
}
