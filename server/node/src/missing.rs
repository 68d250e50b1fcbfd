//! Replicas that this node should have and has not. A shard was cut while the node was away, and its replica of what is left
//! was brought up to date by a snapshot, which knows nothing of the parts that were cut off.
//!
//! # Invariants
//! * An empty replica of a voter is made only where the group counts on nothing that the node has promised or acknowledged.
//!   Either the node never had one; then any replica's word will do, since without its vote there may be no leader to ask. Or
//!   the leader names it, and the log knows of every group that the node ever had, but of those that it was taken off.

use std::{
    collections::{BTreeSet, HashSet},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use kv::Client;
use proto::{
    NodeId, ShardId,
    kv::{self as wire, request, response},
};
use raft::{RaftHost, log::GroupId};
use shard::Node;

use crate::debounce::Debounce;

/// Time between looks. Each is a walk over the range map in memory.
const INTERVAL: Duration = Duration::from_secs(3);
/// Makes such replicas, empty, for their leaders to bring up.
pub(crate) struct Missing {
    pub(crate) node: Node,
    pub(crate) client: Client,
    pub(crate) raft: Arc<RaftHost>,
    pub(crate) own: NodeId,
}

impl Missing {
    /// Works for as long as the task runs.
    pub(crate) async fn make(self) {
        let mut looks = Debounce::default();
        loop {
            if let Err(reason) = self.set_floor().await {
                tracing::debug!(reason, "missing replicas are made only on their leaders' word for now");
            }
            tokio::time::sleep(INTERVAL).await;
            for shard in looks.ripe(&self.missed()) {
                match self.make_if_voter(shard).await {
                    Ok(true) => tracing::info!(%shard, "made a replica that was missing since the shard was cut"),
                    Ok(false) => {}
                    Err(reason) => tracing::debug!(%shard, reason, "a replica may be missing"),
                }
            }
        }
    }

    /// Shards that the range map has here and this node has not.
    fn missed(&self) -> BTreeSet<ShardId> {
        let (map, present) = (self.client.ranges(), self.node.shards());
        let present: HashSet<ShardId> = present.into_iter().collect();
        let here = map.all().filter(|route| route.replicas.contains(&self.own)).map(|route| route.shard);
        here.filter(|shard| !present.contains(shard)).collect()
    }

    async fn set_floor(&self) -> Result<(), String> {
        if !self.node.lacks_former_floor().map_err(|error| error.to_string())? {
            return Ok(());
        }
        self.client.refresh_ranges().await.map_err(|error| error.to_string())?;
        let highest = self.client.ranges().all().map(|route| route.shard).max();
        highest.map_or(Ok(()), |highest| self.node.set_former_floor(highest)).map_err(|error| error.to_string())
    }

    /// The newest range that any replica of a shard tells.
    async fn range_at_replicas(&self, shard: ShardId) -> Option<wire::Range> {
        let nodes = self.client.ranges().all().find(|route| route.shard == shard)?.replicas.clone();
        let described = join_all(nodes.iter().map(|node| self.client.describe_shard(*node, shard))).await;
        let ranges = described.into_iter().filter_map(|description| description.ok()?.range);
        ranges.filter(|range| !range.replicas.is_empty()).max_by_key(|range| range.epoch)
    }

    /// The range as the shard's leader tells it, if its members are agreed on.
    async fn range_at_leader(&self, shard: ShardId) -> Result<Option<wire::Range>, String> {
        let leader = self.client.shard_at_leader(shard).await.map_err(|error| error.to_string())?;
        Ok(leader.range.filter(|_| !leader.joint && leader.members_committed))
    }

    async fn make_if_voter(&self, shard: ShardId) -> Result<bool, String> {
        let told = self.range_at_replicas(shard).await;
        let range = match self.node.never_had(shard).map_err(|error| error.to_string())? {
            true => told,
            false => self.range_at_leader(shard).await?,
        };
        let Some(range) = range.filter(|range| range.replicas.contains(&self.own.0) && !range.frozen) else {
            return Ok(false);
        };
        if self.raft.known_groups().contains(&GroupId(shard.0)) {
            return Err("its log is here, and its state is not".to_owned());
        }
        let header = Some(wire::Header { shard: shard.0, ..wire::Header::default() });
        let body = Some(request::Body::CreateReplica(wire::CreateReplica { range: Some(range) }));
        match self.node.execute(wire::Request { header, body }).await.body {
            Some(response::Body::Done(_)) => Ok(true),
            other => Err(format!("{other:?}")),
        }
    }
}
