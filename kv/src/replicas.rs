//! Changing where a shard's replicas are, step by step. Every step may be repeated, so whoever asks for a change that broke
//! off asks again.

use std::{collections::BTreeSet, time::Duration};

use futures::future::join_all;
use proto::{
    NodeId, ShardId, TxnId,
    kv::{self, request, response},
    meta::RangeDescriptor,
};
use sql_error::SqlState;
use tokio::time::Instant;

use crate::{
    Attempts, Client, Error, Result, Route,
    client::{Routed, failure_of, unexpected},
    retry::{Fate, Stale},
};

/// Entries that a learner may lack when it becomes a voter: it gets them while the change is agreed on.
const CATCH_UP_ENTRIES: u64 = 64;
/// Time between looks at how far a learner is.
const CATCH_UP_CHECK: Duration = Duration::from_millis(20);
/// Longest time without any progress of a learner.
const CATCH_UP_STALL_MAX: Duration = Duration::from_secs(60);

/// Hears how many bytes of a move are copied, and of how many.
pub type CopyProgress<'a> = dyn Fn(u64, u64) + Sync + 'a;

impl Client {
    /// Makes these nodes the voters of a shard: brings up replicas where there are none, and removes those on other nodes
    /// that can be reached. Fails with the first step before that does; what was done stays. `progress` hears how many bytes
    /// are copied, and of how many.
    #[boxed::future]
    pub async fn place_replicas(
        &self,
        shard: ShardId,
        voters: &BTreeSet<u64>,
        progress: &CopyProgress<'_>,
    ) -> Result<()> {
        let before = self.shard_at_leader(shard).await?;
        let range = before.range.clone().unwrap_or_default();
        let present: BTreeSet<u64> = range.replicas.iter().copied().collect();
        let fresh: Vec<u64> = voters.difference(&present).copied().collect();
        if !fresh.is_empty() {
            self.add_learners(range, &fresh, progress).await?;
        }
        self.lead_within(shard, voters).await?;
        let all = voters.iter().copied().collect();
        self.change_members(shard, kv::ChangeMembers { voters: all, ..Default::default() }).await?;
        // Left by a change that broke off, unless they may be read replicas.
        let are_kept = self.route_of(shard).await?.has_read_replicas;
        let learners = before.learners.into_iter().filter(|node| !are_kept && !voters.contains(node)).collect();
        self.remove_replicas(shard, present.difference(voters).copied().collect(), learners).await
    }

    /// Gives a node a replica that does not vote, and waits until it has caught up.
    #[boxed::future]
    pub async fn add_read_replica(&self, shard: ShardId, node: u64, progress: &CopyProgress<'_>) -> Result<()> {
        let range = self.shard_at_leader(shard).await?.range.unwrap_or_default();
        self.add_learners(range, &[node], progress).await
    }

    /// Removes those of the replicas on some nodes that do not vote.
    #[boxed::future]
    pub async fn remove_learners(&self, shard: ShardId, nodes: &[u64]) -> Result<()> {
        let mut learners = self.shard_at_leader(shard).await?.learners;
        learners.retain(|node| nodes.contains(node));
        if learners.is_empty() { Ok(()) } else { self.remove_replicas(shard, Vec::new(), learners).await }
    }

    async fn add_learners(&self, range: kv::Range, nodes: &[u64], progress: &CopyProgress<'_>) -> Result<()> {
        let shard = ShardId(range.shard);
        for node in nodes {
            self.create_replica(NodeId(*node), range.clone()).await?;
        }
        let add = kv::ChangeMembers { learners: nodes.to_vec(), learners_epoch: range.epoch, ..Default::default() };
        self.change_members(shard, add).await?;
        // So that the next meta leader can resume the move.
        self.publish(shard).await?;
        self.catch_up(shard, nodes, progress).await
    }

    /// Dismisses learners, and deletes their replicas and those of former voters.
    async fn remove_replicas(&self, shard: ShardId, former: Vec<u64>, learners: Vec<u64>) -> Result<()> {
        if !learners.is_empty() {
            self.change_members(shard, kv::ChangeMembers { dismissed: learners.clone(), ..Default::default() }).await?;
        }
        self.publish(shard).await?;
        for node in former.iter().chain(&learners) {
            // The node may be gone for good, which is why its replica is replaced. One that comes back finds out by itself.
            if let Err(error) = self.delete_replica(NodeId(*node), shard).await {
                tracing::warn!(%shard, node, %error, "a replica that is out of its group keeps what it has for now");
            }
        }
        Ok(())
    }

    /// Ends a change of a shard's voters that broke off, with all that vote now, and tells meta who they are.
    #[boxed::future]
    pub async fn settle_replicas(&self, shard: ShardId) -> Result<()> {
        let leader = self.shard_at_leader(shard).await?;
        if leader.joint {
            let voters = leader.range.unwrap_or_default().replicas;
            self.change_members(shard, kv::ChangeMembers { voters, ..Default::default() }).await?;
        }
        self.publish(shard).await
    }

    /// The same for a shard that a known node leads, so that the range map need not name any of its replicas.
    #[boxed::future]
    pub async fn settle_replicas_at(&self, leader: NodeId, shard: ShardId) -> Result<()> {
        let description = self.describe_shard(leader, shard).await?;
        if description.serves {
            self.put_description(description).await?;
        }
        self.settle_replicas(shard).await
    }

    /// Hands a shard's leadership to one of its voters; nothing happens if it has it.
    #[boxed::future]
    pub async fn place_leader(&self, shard: ShardId, node: NodeId) -> Result<()> {
        if self.shard_at_leader(shard).await?.leader_node == node.0 {
            return Ok(());
        }
        self.to_leader(shard, request::Body::TransferLeader(kv::TransferLeader { to: node.0 })).await.map(drop)
    }

    /// What a shard's leader says of it.
    #[boxed::future]
    pub async fn shard_at_leader(&self, shard: ShardId) -> Result<kv::ShardDescription> {
        let mut attempts = Attempts::default();
        loop {
            let route = self.route_of(shard).await?;
            let stale = match self.send(&route, TxnId::default(), request::Body::Describe(kv::Describe {})).await? {
                Routed::Done(response::Body::Description(description)) if description.serves => return Ok(description),
                Routed::Done(response::Body::Description(description)) => {
                    let not = kv::NotLeader { leader_node: description.leader_node };
                    self.learn(&route, &kv::failure::Kind::NotLeader(not));
                    Stale {
                        reason: format!("{shard} has no leader at {}", route.node),
                        map_is_old: false,
                        fate: Fate::Refused,
                    }
                }
                Routed::Done(_) => return Err(unexpected("Describe")),
                Routed::Stale(stale) => stale,
            };
            self.reroute(&mut attempts, stale).await?;
        }
    }

    pub(crate) async fn route_of(&self, shard: ShardId) -> Result<Route> {
        let find = || self.ranges().all().find(|route| route.shard == shard).cloned();
        if let Some(route) = find() {
            return Ok(route);
        }
        self.refresh_ranges().await?;
        find().ok_or_else(|| Error::Unavailable { reason: format!("there is no {shard}") })
    }

    pub(crate) async fn to_leader(&self, shard: ShardId, body: request::Body) -> Result<response::Body> {
        let mut attempts = Attempts::default();
        loop {
            let route = self.route_of(shard).await?;
            match self.send(&route, TxnId::default(), body.clone()).await? {
                Routed::Done(answer) => return Ok(answer),
                Routed::Stale(stale) => self.reroute(&mut attempts, stale).await?,
            }
        }
    }

    async fn change_members(&self, shard: ShardId, change: kv::ChangeMembers) -> Result<()> {
        self.to_leader(shard, request::Body::ChangeMembers(change)).await.map(drop)
    }

    async fn create_replica(&self, node: NodeId, range: kv::Range) -> Result<()> {
        let shard = ShardId(range.shard);
        let body = request::Body::CreateReplica(kv::CreateReplica { range: Some(range) });
        self.to_node(node, shard, body).await
    }

    async fn delete_replica(&self, node: NodeId, shard: ShardId) -> Result<()> {
        self.to_node(node, shard, request::Body::DeleteReplica(kv::DeleteReplica {})).await
    }

    pub(crate) async fn to_node(&self, node: NodeId, shard: ShardId, body: request::Body) -> Result<()> {
        let header = kv::Header { shard: shard.0, ..kv::Header::default() };
        let answer = self.exchange(node, header, body).await.ok_or_else(|| unexpected("a placement"))?;
        failure_of(&answer).map_or(Ok(()), |kind| Err(Error::from_failure(kind)))
    }

    /// Waits until learners have nearly all of the log.
    async fn catch_up(&self, shard: ShardId, learners: &[u64], progress: &CopyProgress<'_>) -> Result<()> {
        let (mut seen, mut since) = ((0, 0), Instant::now());
        loop {
            let leader = self.shard_at_leader(shard).await?;
            let of = |node: &u64| leader.progress.iter().find(|progress| progress.node == *node);
            let matched = |node| of(node).map_or(0, |progress| progress.matched);
            let least = learners.iter().map(matched).min().unwrap_or(leader.committed_index);
            if least > 0 && least + CATCH_UP_ENTRIES >= leader.committed_index {
                return Ok(());
            }
            let (fetched, bytes) = self.snapshot_progress(shard, learners).await;
            if bytes > 0 {
                progress(fetched, bytes);
            }
            if (least, fetched) != seen {
                (seen, since) = ((least, fetched), Instant::now());
            } else if since.elapsed() > CATCH_UP_STALL_MAX {
                let reason = format!("a new replica of {shard} does not catch up");
                return Err(Error::Unavailable { reason });
            }
            tokio::time::sleep(CATCH_UP_CHECK).await;
        }
    }

    /// The bytes that nodes have fetched of the snapshots that they are receiving, and the size of these.
    async fn snapshot_progress(&self, shard: ShardId, nodes: &[u64]) -> (u64, u64) {
        let described = join_all(nodes.iter().map(|node| self.describe_shard(NodeId(*node), shard))).await;
        let sum = |(fetched, bytes), replica: kv::ShardDescription| {
            (fetched + replica.snapshot_fetched_bytes, bytes + replica.snapshot_bytes)
        };
        described.into_iter().flatten().fold((0, 0), sum)
    }

    /// Sees to it that one of these nodes leads: a leader cannot leave its group.
    async fn lead_within(&self, shard: ShardId, voters: &BTreeSet<u64>) -> Result<()> {
        let leader = self.shard_at_leader(shard).await?;
        if voters.contains(&leader.leader_node) {
            return Ok(());
        }
        let present: BTreeSet<u64> = leader.range.unwrap_or_default().replicas.into_iter().collect();
        // A voter that lags or is down cannot take over.
        let matched = |node: &u64| leader.progress.iter().find(|of| of.node == *node).map(|of| of.matched);
        let stays = present.intersection(voters).copied().max_by_key(matched);
        let to = match stays.or_else(|| voters.first().copied()) {
            Some(to) => to,
            None => return Err(Error::Internal("a shard without voters".to_owned())),
        };
        if stays.is_none() {
            let voters = present.iter().copied().chain([to]).collect();
            self.change_members(shard, kv::ChangeMembers { voters, ..Default::default() }).await?;
        }
        self.place_leader(shard, NodeId(to)).await
    }

    /// Tells meta a shard's range and replicas.
    pub(crate) async fn publish(&self, shard: ShardId) -> Result<()> {
        self.put_description(self.shard_at_leader(shard).await?).await
    }

    async fn put_description(&self, description: kv::ShardDescription) -> Result<()> {
        self.put_ranges(vec![crate::admin::descriptor(description).ok_or_else(|| unexpected("Describe"))?]).await?;
        self.refresh_ranges().await
    }

    /// Meta refuses ranges that leave a gap, because one of them was split meanwhile. Heartbeats then bring all parts.
    pub(crate) async fn put_ranges(&self, ranges: Vec<RangeDescriptor>) -> Result<()> {
        match self.meta().put_ranges(ranges).await {
            Err(Error::Refused { state: SqlState::ObjectNotInPrerequisiteState, .. }) => Ok(()),
            put => put,
        }
    }
}
