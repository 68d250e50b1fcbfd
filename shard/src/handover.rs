//! Planned changes of leader, which lose no lock.
//!
//! # Invariants
//! * A successor that takes over exported locks finds them as they were when their leader last served. A leader that has exported
//!   its locks serves on only after it has committed an entry, which voids the export.
//! * Locks are exported only in a term in which they were served.
//! * While a split leaves its new shards to any node, no lock is granted in them.
//! * Neither shard of a merge is handed over while its commit is in flight: the export would have the locks of the old span.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use proto::kv::{self, command};
use storage::Span;
use tokio::sync::OwnedMutexGuard;

use crate::{
    node::Node,
    replica::{Failure, Replica, in_use, stale},
};

/// Between attempts to commit an entry after a handover has failed. The lease is back after one round of appends.
const RESUME_PAUSE: Duration = Duration::from_millis(5);
/// Handovers under way at a node that stops.
const HANDOVERS_MAX: usize = 128;

#[derive(Default)]
pub(crate) struct Handover {
    /// The term in which the locks were exported, unless that is void.
    exported_in: AtomicU64,
    /// Held for a whole attempt, and by whoever [excludes](Self::exclude) one.
    attempt: Arc<tokio::sync::Mutex<()>>,
    /// The first key of the shards that a split is about to leave to any node.
    closed_from: Mutex<Option<Bytes>>,
}

/// Keeps locks from being granted in the new shards of a split.
pub(crate) struct Closed<'h>(&'h Handover);

impl Drop for Closed<'_> {
    fn drop(&mut self) {
        *self.0.closed_from.lock() = None;
    }
}

impl Handover {
    pub(crate) fn has_exported_in(&self, term: u64) -> bool {
        self.exported_in.load(Ordering::SeqCst) == term
    }

    /// Keeps the lead from being handed over, unless that is under way.
    pub(crate) fn exclude(replica: &Replica) -> Result<OwnedMutexGuard<()>, Failure> {
        let held = Arc::clone(&replica.handover.attempt).try_lock_owned();
        held.map_err(|_| in_use(replica.shared.shard, "is being handed over or merged"))
    }

    /// Hands the lead to another voter. Unless it `is_urgent`, it refuses where a transaction has more locks than can go along.
    async fn run(replica: &Replica, to: u64, is_urgent: bool) -> Result<(), Failure> {
        let this = &replica.handover;
        let _attempt = if is_urgent { Arc::clone(&this.attempt).lock_owned().await } else { Self::exclude(replica)? };
        let at = replica.here()?;
        let export = || replica.shared.locks.export(&replica.shared.span(), raft::TRANSFER_PAYLOAD_BYTES_MAX);
        if !is_urgent && !export().is_whole {
            return Err(in_use(replica.shared.shard, "has more locks than can be handed over"));
        }
        // The range stays marked after a failure, so the successor waits for the leases itself.
        let _suspended = replica.read_leases.suspend(replica, at).await.inspect_err(|failure| {
            tracing::debug!(shard = %replica.shared.shard, ?failure, "the lead is handed over with read leases out");
        });
        if replica.serving_term()? != at.term {
            return Err(replica.not_leader());
        }
        let payload = || {
            // In a later term its locks may be left over from before another leader.
            if replica.group.term() != at.term {
                return Bytes::new();
            }
            this.exported_in.store(at.term, Ordering::SeqCst);
            export().payload
        };
        replica.group.transfer_with_payload(to, payload).await.map_err(|error| replica.refused(&error))
    }

    /// Has a leader serve on whose handover has failed. One that has paused within its term needs this again when it goes on.
    pub(crate) async fn resume(replica: Arc<Replica>) {
        let _attempt = replica.handover.attempt.lock().await;
        let term = replica.handover.exported_in.load(Ordering::SeqCst);
        while replica.group.term() == term && replica.has_begun() {
            let at = crate::serving::At { term, epoch: proto::Epoch(replica.range().epoch) };
            let nothing = command::Body::Resolve(kv::ResolveCommand::default());
            // An entry of another epoch does nothing either.
            if let Ok(_) | Err(Failure::StaleEpoch(_)) = replica.propose(at, nothing).await {
                replica.handover.exported_in.store(0, Ordering::SeqCst);
                return replica.began.notify_waiters();
            }
            tokio::time::sleep(RESUME_PAUSE).await;
        }
    }

    /// For a split whose new shards begin at a key. `None` if a row or a table is locked there, so that they have to be led here.
    pub(crate) fn close_from<'h>(replica: &'h Replica, first: &Bytes) -> Option<Closed<'h>> {
        match &mut *replica.handover.closed_from.lock() {
            // Another split is under way, and only one of the two will be applied.
            Some(_) => return None,
            open => *open = Some(first.clone()),
        }
        let closed = Closed(&replica.handover);
        let span = Span::new(&first[..], replica.shared.span().end);
        (!replica.shared.locks.has_locks_in(&span)).then_some(closed)
    }

    /// After locks were granted on these keys, and before that is answered.
    pub(crate) fn check_open(replica: &Replica, keys: &[Bytes]) -> Result<(), Failure> {
        let from = replica.handover.closed_from.lock().clone();
        if from.is_some_and(|from| keys.iter().any(|key| *key >= from)) { Err(stale(&replica.range())) } else { Ok(()) }
    }
}

/// Hands a lead over, or else keeps it. That goes on to its end if the caller gives up.
pub(crate) async fn transfer(replica: Arc<Replica>, to: u64, is_urgent: bool) -> Result<(), Failure> {
    let attempt = tokio::spawn(async move {
        let outcome = Handover::run(&replica, to, is_urgent).await;
        if outcome.is_err() {
            tokio::spawn(Handover::resume(replica));
        }
        outcome
    });
    attempt.await.unwrap_or_else(|error| Err(Failure::Internal(error.to_string())))
}

impl Node {
    /// Hands over every shard that is led here, for a node that is about to stop. `may_lead` tells which nodes are to get some.
    #[boxed::future]
    pub async fn hand_over_all(&self, may_lead: &(dyn Fn(u64) -> bool + Sync)) {
        let led = self.inner.replicas().into_iter().filter(|replica| replica.serving_term().is_ok());
        let handovers: Vec<_> = led.map(|replica| hand_over(replica, may_lead)).collect();
        stream::iter(handovers).buffer_unordered(HANDOVERS_MAX).count().await;
    }
}

async fn hand_over(replica: Arc<Replica>, may_lead: &(dyn Fn(u64) -> bool + Sync)) {
    let (shard, own) = (replica.shared.shard, replica.environment.raft.node());
    let mut voters: Vec<u64> =
        replica.group.members().voters.into_iter().filter(|voter| *voter != own && may_lead(*voter)).collect();
    // So that the shards are spread.
    let first = (shard.0 as usize).checked_rem(voters.len()).unwrap_or(0);
    voters.rotate_left(first);
    for voter in voters {
        match transfer(Arc::clone(&replica), voter, true).await {
            Ok(()) => return,
            Err(failure) => tracing::debug!(%shard, voter, ?failure, "a lead was not handed over"),
        }
        tokio::select! {
            () = replica.served() => {}
            () = replica.group.deposed(replica.begun.load(Ordering::Acquire)) => return,
        }
    }
}
