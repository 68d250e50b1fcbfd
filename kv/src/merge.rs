//! Merging two adjacent shards whose replicas are on the same nodes. They share each node's engine, so no data moves.
//!
//! # Protocol
//! 1. The left shard *begins* the merge. Until it ends, neither its range nor its members change.
//! 2. The right shard is *frozen*: it serves nothing, and its members do not change.
//! 3. Every node *confirms* that both steps are applied and durable there.
//! 4. The left shard *commits*. Each of its replicas takes over the frozen replica beside it.
//!
//! The left shard's log alone decides. To give up, it *aborts*, which bars step 4; the right shard is *thawed*; and the left one
//! *ends* the merge. A left leader that finds a merge unfinished does the same, so any party may crash at any step.
//!
//! # Invariants
//! * Every step names the epoch at which the merge began. Commit, thaw and end raise it, so a late copy of a step has no effect.
//! * A right shard is thawed only after the abort, and the left one remembers the merge until then.

use futures::future::join_all;
use proto::{
    ClusterVersion, Epoch, NodeId, ShardId, TxnId,
    kv::{self, change_range::Step, failure::Kind, request},
};
use sql_error::SqlState;

use crate::{
    Attempts, Client, Error, Result, Route,
    client::{Routed, failure_of},
    split::changed_meanwhile,
};

impl Client {
    /// Merges a shard with its right neighbour, whose leadership first moves to the same node so that its locks stay.
    #[boxed::future]
    pub async fn merge_shards(&self, left: ShardId, right: ShardId) -> Result<()> {
        self.require_version(ClusterVersion::SELF_SHARDING, "merging shards")?;
        let described = self.shard_at_leader(left).await?;
        let (leader, range) = (NodeId(described.leader_node), described.range.unwrap_or_default());
        let other = self.shard_at_leader(right).await?.range.unwrap_or_default();
        check_mergeable(&range, &other)?;
        self.place_leader(right, leader).await?;
        self.shard_at_leader(right).await?;
        let nodes: Vec<NodeId> = range.replicas.iter().copied().map(NodeId).collect();
        // Finds a dead node before anything is frozen, and shortens the flush that follows the freeze.
        self.flush_replicas(&nodes, left, None).await?;

        let merge = kv::PendingMerge { right: right.0, right_epoch: other.epoch, aborted: false };
        let attempt = async {
            self.take_step(left, range.epoch, step(Step::BeginMerge, Some(merge))).await?;
            self.take_step(right, other.epoch, step(Step::Freeze, None)).await?;
            self.flush_replicas(&nodes, left, Some(merge)).await?;
            let commit = kv::ChangeRange { confirmed: range.replicas.clone(), ..step(Step::CommitMerge, Some(merge)) };
            self.take_step(left, range.epoch, commit).await
        };
        let attempted = attempt.await;
        // A commit whose answer was lost looks like a failure.
        if self.settle_merge(left).await?.merged_epoch > range.epoch { Ok(()) } else { attempted }
    }

    /// Gives up a shard's unfinished merge, if it has one, and tells meta what the shard is now. Answers that.
    #[boxed::future]
    pub async fn settle_merge(&self, left: ShardId) -> Result<kv::Range> {
        let mut range = self.shard_at_leader(left).await?.range.unwrap_or_default();
        if let Some(merge) = range.merge {
            if self.try_step(left, range.epoch, step(Step::AbortMerge, None)).await? {
                let right = ShardId(merge.right);
                self.try_step(right, merge.right_epoch, step(Step::Thaw, None)).await?;
                self.publish(right).await?;
                self.try_step(left, range.epoch, step(Step::EndMerge, None)).await?;
            }
            range = self.shard_at_leader(left).await?.range.unwrap_or_default();
        }
        self.publish(left).await?;
        Ok(range)
    }

    /// Makes a shard refuse writes with 25006, or accept them again.
    #[boxed::future]
    pub async fn set_read_only(&self, shard: ShardId, read_only: bool) -> Result<()> {
        self.require_version(ClusterVersion::SELF_SHARDING, "changing the mode of a shard")?;
        let range = self.shard_at_leader(shard).await?.range.unwrap_or_default();
        if range.read_only != read_only {
            let mode = if read_only { Step::ReadOnly } else { Step::ReadWrite };
            self.take_step(shard, range.epoch, step(mode, None)).await?;
        }
        self.publish(shard).await
    }

    async fn take_step(&self, shard: ShardId, epoch: u64, change: kv::ChangeRange) -> Result<()> {
        if self.try_step(shard, epoch, change).await? { Ok(()) } else { Err(changed_meanwhile(shard)) }
    }

    /// Sends a step to a shard's leader, wherever that is. Answers false if the shard is past the epoch.
    async fn try_step(&self, shard: ShardId, epoch: u64, change: kv::ChangeRange) -> Result<bool> {
        let mut attempts = Attempts::default();
        loop {
            let route = Route { epoch: Epoch(epoch), ..self.route_of(shard).await? };
            let body = request::Body::ChangeRange(change.clone());
            let answer = self.call_guarded(&route, TxnId::default(), Vec::new(), body).await?;
            if let Some(Kind::StaleEpoch(_)) = failure_of(&answer) {
                return Ok(false);
            }
            let stale = match self.routed(&route, answer)? {
                Routed::Done(_) => return Ok(true),
                Routed::Stale(stale) => stale,
            };
            self.reroute(&mut attempts, stale).await?;
        }
    }

    /// Has nodes make durable what they have applied; with a merge, once that includes its first two steps.
    pub(crate) async fn flush_replicas(
        &self,
        nodes: &[NodeId],
        shard: ShardId,
        merge: Option<kv::PendingMerge>,
    ) -> Result<()> {
        let flushes = nodes.iter().map(|node| self.to_node(*node, shard, request::Body::Flush(kv::Flush { merge })));
        join_all(flushes).await.into_iter().collect()
    }
}

fn step(step: Step, merge: Option<kv::PendingMerge>) -> kv::ChangeRange {
    kv::ChangeRange { step: step.into(), merge, confirmed: Vec::new() }
}

fn check_mergeable(left: &kv::Range, right: &kv::Range) -> Result<()> {
    let (end, start) = (left.span.as_ref().map(|span| &span.end), right.span.as_ref().map(|span| &span.start));
    let reason = if end != start || end.is_none_or(|end| end.is_empty()) {
        "are not adjacent"
    } else if left.replicas != right.replicas {
        "have their replicas on different nodes"
    } else if left.read_only != right.read_only {
        "are not both read-only"
    } else {
        return Ok(());
    };
    let message = format!("shards {} and {} {reason}", left.shard, right.shard);
    Err(Error::Refused { state: SqlState::ObjectNotInPrerequisiteState, message })
}
