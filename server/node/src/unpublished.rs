//! Shards whose replicas the range map has wrong: whoever changed them ended before it said so, or half way, or a
//! follower's report came late.
//!
//! The meta group plans by the map. What it does not know of, it neither replaces nor misses.

use std::{collections::BTreeSet, time::Duration};

use kv::Client;
use proto::{NodeId, ShardId, meta::RangeDescriptor};
use shard::Node;

use crate::debounce::Debounce;

/// Time between looks. A change under way takes less than some of them.
const INTERVAL: Duration = Duration::from_secs(10);

/// Tells the meta group of such shards that this node leads.
pub(crate) struct Unpublished {
    pub(crate) node: Node,
    pub(crate) client: Client,
    pub(crate) own: NodeId,
}

impl Unpublished {
    /// Works for as long as the task runs.
    pub(crate) async fn publish(self) {
        let mut looks = Debounce::default();
        loop {
            tokio::time::sleep(INTERVAL).await;
            for shard in looks.ripe(&self.differing()) {
                match self.client.settle_replicas_at(self.own, shard).await {
                    Ok(()) => tracing::info!(%shard, "the range map knows its replicas again"),
                    Err(error) => tracing::debug!(%shard, %error, "the range map has other replicas"),
                }
            }
        }
    }

    fn differing(&self) -> BTreeSet<ShardId> {
        let map = self.client.ranges();
        let differs = |range: &RangeDescriptor| {
            let route = map.route(&range.start);
            let same = |known: &[NodeId], nodes: &[u64]| {
                known.iter().map(|node| node.0).collect::<BTreeSet<_>>().iter().eq(nodes)
            };
            let learners = route.learners.as_deref().unwrap_or_default();
            route.shard.0 == range.shard && !(same(&route.replicas, &range.replicas) && same(learners, &range.learners))
        };
        let served = self.node.served();
        let led = self.node.descriptors().into_iter().filter(|range| served.contains(&range.shard));
        led.filter(differs).map(|range| ShardId(range.shard)).collect()
    }
}
