//! Replicas that were left behind on this node: taken off their groups, or merged away, while it could not be reached.
//!
//! The range map tells which replicas may be; it may be old, and a change may be under way, so that a replica is looked at for
//! some time and its leader asked before it goes (see the shard's `replica_gc`).

use std::{collections::BTreeSet, time::Duration};

use kv::Client;
use proto::{NodeId, ShardId, kv::ShardDescription};
use shard::Node;

use crate::debounce::Debounce;

/// Time between looks. Each is a walk over this node's replicas.
const INTERVAL: Duration = Duration::from_secs(5);
/// Removes such replicas.
pub(crate) struct ReplicaGc {
    pub(crate) node: Node,
    pub(crate) client: Client,
    pub(crate) own: NodeId,
}

impl ReplicaGc {
    /// Works for as long as the task runs.
    pub(crate) async fn remove(self) {
        let mut looks = Debounce::default();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let (merged, stale) = self.left_behind();
            for shard in looks.ripe(&merged.union(&stale).copied().collect()) {
                let removed = match merged.contains(&shard) {
                    true => self.node.remove_merged(shard).await.map_err(|error| error.to_string()),
                    false => self.remove_if_stale(shard).await,
                };
                match removed {
                    Ok(true) => tracing::info!(%shard, "removed a replica that was left behind"),
                    Ok(false) => {}
                    Err(reason) => tracing::debug!(%shard, reason, "a replica may have been left behind"),
                }
            }
        }
    }

    /// The replicas of this node whose shards were merged away, and those that the range map does not place here. A shard keeps
    /// its first key for life, so it is gone once another one has that key in a later epoch. One that the map does not know yet is
    /// left alone.
    fn left_behind(&self) -> (BTreeSet<ShardId>, BTreeSet<ShardId>) {
        let (map, mut merged, mut stale) = (self.client.ranges(), BTreeSet::new(), BTreeSet::new());
        for range in self.node.ranges() {
            let (shard, route) = (ShardId(range.shard), map.route(&range.span.unwrap_or_default().start));
            if route.shard != shard && route.epoch.0 > range.epoch {
                merged.insert(shard);
            } else if route.shard == shard && !route.replicas.contains(&self.own) {
                stale.insert(shard);
            }
        }
        (merged, stale)
    }

    async fn remove_if_stale(&self, shard: ShardId) -> Result<bool, String> {
        let suspect = self.node.suspect(shard).await.map_err(|error| error.to_string())?;
        let Some(suspect) = suspect else { return Ok(false) };
        let leader = self.client.shard_at_leader(shard).await.map_err(|error| error.to_string())?;
        if may_be_member(&leader, self.own) {
            return Ok(false);
        }
        self.node.remove_stale(&suspect).await.map_err(|error| error.to_string())
    }
}

/// Whether a node is a member of a group or may be one again without being asked, as the group's leader says.
pub(crate) fn may_be_member(leader: &ShardDescription, node: NodeId) -> bool {
    let voters = leader.range.iter().flat_map(|range| &range.replicas);
    let named = voters.chain(&leader.learners).any(|member| *member == node.0);
    named || leader.joint || !leader.members_committed
}

#[cfg(test)]
mod tests {
    use proto::kv::Range;

    use super::*;

    #[test]
    fn only_a_group_that_has_settled_without_a_node_lets_it_go() {
        let range = Range { replicas: vec![1, 2, 4], ..Range::default() };
        let settled = ShardDescription { range: Some(range), members_committed: true, ..ShardDescription::default() };
        assert!(!may_be_member(&settled, NodeId(3)));
        assert!(may_be_member(&settled, NodeId(4)));
        assert!(may_be_member(&ShardDescription { learners: vec![3], ..settled.clone() }, NodeId(3)));
        assert!(may_be_member(&ShardDescription { joint: true, ..settled.clone() }, NodeId(3)));
        assert!(may_be_member(&ShardDescription { members_committed: false, ..settled }, NodeId(3)));
    }
}
