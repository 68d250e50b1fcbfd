//! Serving the steps of a merge (`kv::merge` has the protocol), and changes of a shard's mode.
//!
//! # Why every replica that applies a commit has the frozen shard beside it
//! * Members change neither while a step is proposed, nor while a merge is pending or a shard frozen. So the commit names every
//!   member, and each has confirmed that the frozen replica is durable.
//! * A frozen replica is removed only once it is known to be thawed, or no replica beside it waits for it.
//! * A replica that the commit does not name has left the group. It ignores the commit, and by its old epoch all that follows. It
//!   cannot rejoin before it has been removed (`replicas`).

use std::{sync::Arc, time::Duration};

use proto::{
    Epoch, ShardId,
    kv::{self, change_range::Step, command, response},
};
use tokio::{
    sync::OwnedMutexGuard,
    time::{Instant, sleep},
};

use crate::{
    handover::Handover,
    node::Node,
    replica::{Failure, Replica, in_use, read_failure},
    requests::done,
    serving::At,
};

/// How long a follower may take to apply the first steps of a merge. The right shard serves nothing meanwhile.
const CONFIRM_WAIT: Duration = Duration::from_secs(1);

/// Between looks whether it has.
const CONFIRM_CHECK: Duration = Duration::from_millis(2);

impl Node {
    pub(crate) async fn change_range(
        &self,
        header: &kv::Header,
        change: kv::ChangeRange,
    ) -> Result<response::Body, Failure> {
        let replica = self.replica(header.shard).ok_or(Failure::UnknownShard(kv::Done {}))?;
        let at = At { term: replica.serving_term()?, epoch: Epoch(header.epoch) };
        let range = replica.range();
        if range.epoch != header.epoch {
            return Err(Failure::StaleEpoch(Box::new(range)));
        }
        let step = Step::try_from(change.step).map_err(|_| Failure::Internal("an unknown step".to_owned()))?;
        let members = match step {
            Step::BeginMerge | Step::Freeze | Step::CommitMerge => Some(replica.hold_members()?),
            Step::AbortMerge | Step::EndMerge | Step::Thaw | Step::ReadOnly | Step::ReadWrite => None,
            Step::BeginReadLeases | Step::BeginAutomaticReadLeases | Step::EndReadLeases => {
                return Err(Failure::Internal("only a leader takes this step".to_owned()));
            }
        };
        // Nobody has asked for automatic leases, so they give way. Declared ones refuse the step.
        let ends_leases = matches!(step, Step::BeginMerge | Step::Freeze) && !range.read_leased;
        let _suspended = if ends_leases { Some(replica.read_leases.suspend(&replica, at).await?) } else { None };
        let leads = if step == Step::CommitMerge { Some(self.prepare_commit(&replica, &change).await?) } else { None };
        // In a task of its own, so that the members and the leads stay for as long as the outcome is open.
        let proposer = Arc::clone(&replica);
        let proposal = tokio::spawn(async move {
            let outcome = proposer.propose_to_end(at, command::Body::ChangeRange(change), Vec::new()).await;
            proposer.group.heartbeat();
            drop((members, leads));
            outcome
        });
        tokio::select! {
            biased;
            outcome = proposal => outcome.map_err(|error| Failure::Internal(error.to_string()))?,
            () = replica.group.deposed(at.term) => Err(Failure::Ambiguous("the leader lost touch".to_owned())),
        }
    }

    /// Makes up for what lives only in the memory of the right shard's leader. A later leader does so when it takes over.
    /// The answer keeps both shards from being handed over.
    async fn prepare_commit(
        &self,
        left: &Replica,
        commit: &kv::ChangeRange,
    ) -> Result<[OwnedMutexGuard<()>; 2], Failure> {
        let (merge, range) = (commit.merge.unwrap_or_default(), left.range());
        let right =
            self.replica(merge.right).filter(|right| right.is_frozen_for(&merge) && right.serving_term().is_ok());
        let is_adjacent = |right: &Arc<Replica>| right.shared.span().start == left.shared.span().end;
        // Led here, its locks are in this node's table.
        let Some(right) = right.filter(|right| range.merge == Some(merge) && is_adjacent(right)) else {
            return Err(in_use(left.shared.shard, "does not have its right neighbour frozen and led beside it"));
        };
        let leads = [Handover::exclude(left)?, Handover::exclude(&right)?];
        if !left.group.members().voters.iter().all(|node| commit.confirmed.contains(node)) {
            return Err(in_use(left.shared.shard, "has got another replica"));
        }
        // Handed out after the freeze: above every snapshot that has read the right shard.
        let floor = left.environment.oracle.timestamp().await.map_err(Failure::Unreachable)?;
        left.shared.latches.raise_timestamp_cache(floor);
        left.min_commits.raise_all(floor);
        Ok(leads)
    }

    pub(crate) async fn flush(&self, left: u64, flush: kv::Flush) -> Result<response::Body, Failure> {
        let is_applied = |merge: &kv::PendingMerge| {
            let has_begun =
                |left: Arc<Replica>| left.range().merge == Some(*merge) && left.shared.generation().is_some();
            self.replica(left).is_some_and(has_begun)
                && self.replica(merge.right).is_some_and(|right| right.is_frozen_for(merge))
        };
        let deadline = Instant::now() + CONFIRM_WAIT;
        while !flush.merge.as_ref().is_none_or(is_applied) {
            if Instant::now() >= deadline {
                return Err(in_use(ShardId(left), "has a replica that lags"));
            }
            sleep(CONFIRM_CHECK).await;
        }
        let engine = Arc::clone(&self.inner.environment.engine);
        let flushed = self.inner.environment.raft.blocking().run(move || engine.flush()).await;
        let flushed = flushed.ok_or_else(|| Failure::Internal("a flush panicked".to_owned()))?;
        flushed.map(|()| done()).map_err(|error| read_failure(&error))
    }

    /// The served shards that have begun a merge and not ended it.
    pub fn pending_merges(&self) -> Vec<ShardId> {
        let is_pending = |replica: &&Arc<Replica>| replica.shared.range.read().merge.is_some() && replica.has_begun();
        self.inner.replicas.read().values().filter(is_pending).map(|replica| replica.shared.shard).collect()
    }
}

impl Replica {
    fn is_frozen_for(&self, merge: &kv::PendingMerge) -> bool {
        let range = self.range();
        range.frozen && range.epoch == merge.right_epoch && self.shared.generation().is_some()
    }

    /// Keeps the members from changing; refused unless all of them are voters, and that is agreed on.
    fn hold_members(&self) -> Result<OwnedMutexGuard<()>, Failure> {
        let held = Arc::clone(&self.changing_members).try_lock_owned().ok();
        let members = self.group.members();
        let is_settled = !members.joint && members.learners.is_empty() && self.group.members_are_committed();
        held.filter(|_| is_settled).ok_or_else(|| in_use(self.shared.shard, "is being moved"))
    }
}
