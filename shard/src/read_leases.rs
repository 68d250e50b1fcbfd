//! Read leases at a shard's leader: promises to other nodes that nothing is written, so that a follower's state is the present one.
//!
//! # Invariants
//! * A lease is granted only while no write is under way and no intent stands.
//! * A write or a split begins only after every lease was given back or has expired. Then the timestamp cache is raised to a
//!   new timestamp of the oracle, which covers every snapshot that was read under them.
//! * While a lease may be out, the range says so. A new leader of it, or of a part of it, lets such leases expire first, and it
//!   takes no part in a merge.
//!
//! A leader that splits its range or hands over the lead revokes the leases and clears the mark first, so that its successor
//! need not wait. The list of holders could not go with a transfer instead: its payload may be older than the last grant.

use std::{collections::BTreeMap, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use proto::{
    NodeId, Timestamp,
    kv::{self, READ_LEASE_TIME, change_range::Step, command},
};
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::{
    replica::{Failure, Replica},
    serving::At,
};

/// No lease is granted for so long after a write has begun, so that a burst of writes revokes them once.
const QUIET_TIME: Duration = Duration::from_millis(250);
/// Once nobody has asked for a lease for so long, the range no longer says that any is out.
const UNUSED_TIME: Duration = Duration::from_secs(10);
const _: () = assert!(UNUSED_TIME.as_millis() > READ_LEASE_TIME.as_millis());

#[derive(Default)]
pub(crate) struct ReadLeases {
    state: Mutex<State>,
    /// The term in which this leader has last marked the range, unless it has since proposed to clear that. Held across either proposal.
    marked: tokio::sync::Mutex<Option<u64>>,
    /// Held by the writer that revokes for all.
    revoking: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    /// When the leases expire that no write has revoked yet. `None` stands for the unknown holders of an earlier leader.
    expiries: BTreeMap<Option<NodeId>, Instant>,
    writers: usize,
    /// When a lease was last wanted, and when the last write began since the first was.
    wanted: Option<Instant>,
    written: Option<Instant>,
}

/// Keeps leases from being granted. Once a write is proposed, its latches do that too.
pub(crate) struct WriteGuard<'l>(&'l ReadLeases);

impl Drop for WriteGuard<'_> {
    fn drop(&mut self) {
        self.0.state.lock().writers -= 1;
    }
}

/// Keeps leases from being granted, and the range from being marked again.
pub(crate) struct SuspensionGuard<'l> {
    _writing: WriteGuard<'l>,
    _marked: tokio::sync::MutexGuard<'l, Option<u64>>,
}

impl ReadLeases {
    /// For a new leader of a range that is marked.
    pub(crate) fn inherit(&self) {
        let (mut state, now) = (self.state.lock(), Instant::now());
        state.expiries.insert(None, now + READ_LEASE_TIME);
        state.wanted = Some(now);
    }

    pub(crate) async fn grant(
        &self,
        replica: &Replica,
        header: &kv::Header,
        holder: NodeId,
    ) -> Result<kv::HighWater, Failure> {
        let at = replica.check(header, std::iter::empty())?;
        let mut marked = self.marked.lock().await;
        self.state.lock().wanted = Some(Instant::now());
        if *marked != Some(at.term) {
            propose(replica, at, Step::BeginReadLeases).await?;
            *marked = Some(at.term);
        }
        let is_granted = self.enter_holder(replica, holder);
        drop(marked);
        if !is_granted {
            return Ok(kv::HighWater::default());
        }
        let index = replica.group.applied();
        let ts = replica.high_water(at, Timestamp::ZERO).await?;
        replica.group.flush_appends();
        Ok(kv::HighWater { ts: ts.0, index })
    }

    fn enter_holder(&self, replica: &Replica, holder: NodeId) -> bool {
        let (mut state, now) = (self.state.lock(), Instant::now());
        // In the order in which a write passes through them.
        let is_quiet = state.writers == 0
            && state.written.is_none_or(|written| now >= written + QUIET_TIME)
            && !replica.shared.latches.blocks_span(&kv::Span::default(), Timestamp::MAX)
            && replica.shared.intents.is_empty();
        if is_quiet {
            state.expiries.insert(Some(holder), now + READ_LEASE_TIME);
            state.wanted = Some(now);
        }
        is_quiet
    }

    /// Returns once no lease is valid. The write must pick its timestamp afterwards.
    pub(crate) async fn exclude(&self, replica: &Replica, at: At) -> Result<WriteGuard<'_>, Failure> {
        let (guard, is_leased) = {
            let mut state = self.state.lock();
            state.writers += 1;
            state.written = state.wanted.map(|_| Instant::now());
            (WriteGuard(self), !state.expiries.is_empty())
        };
        if is_leased {
            Box::pin(self.revoke_all(replica)).await?;
            replica.check_still(at)?;
        }
        Ok(guard)
    }

    /// Returns once no lease is valid and the log says so. Grants wait until the guard is dropped, and then mark the range again.
    pub(crate) async fn suspend(&self, replica: &Replica, at: At) -> Result<SuspensionGuard<'_>, Failure> {
        let writing = self.exclude(replica, at).await?;
        let mut marked = self.marked.lock().await;
        if replica.shared.range.read().read_leased {
            *marked = None;
            // In the term whose leases were revoked, or not at all.
            propose(replica, at, Step::EndReadLeases).await?;
        }
        Ok(SuspensionGuard { _writing: writing, _marked: marked })
    }

    async fn revoke_all(&self, replica: &Replica) -> Result<(), Failure> {
        let _revoking = self.revoking.lock().await;
        let expiries = self.state.lock().expiries.clone();
        if expiries.is_empty() {
            return Ok(());
        }
        let revocations: Vec<_> = expiries.iter().map(|(holder, expiry)| revoke(replica, *holder, *expiry)).collect();
        join_all(revocations).await;
        let floor = replica.environment.oracle.timestamp().await.map_err(Failure::Unreachable)?;
        replica.shared.latches.raise_timestamp_cache(floor);
        let mut state = self.state.lock();
        // What a later term has inherited meanwhile stays.
        state.expiries.retain(|holder, expiry| expiries.get(holder) != Some(expiry));
        assert!(state.expiries.keys().all(Option::is_none), "no lease is granted beside a write");
        Ok(())
    }

    /// Clears the range's mark if leases are no longer asked for.
    pub(crate) async fn end_if_unused(&self, replica: &Replica) -> Result<(), Failure> {
        let is_marked = replica.shared.range.read().read_leased;
        let (true, Ok(at), Ok(mut marked)) = (is_marked, replica.here(), self.marked.try_lock()) else { return Ok(()) };
        if self.state.lock().wanted.is_some_and(|wanted| wanted.elapsed() < UNUSED_TIME) {
            return Ok(());
        }
        *marked = None;
        propose(replica, at, Step::EndReadLeases).await
    }
}

async fn revoke(replica: &Replica, holder: Option<NodeId>, expiry: Instant) {
    if let Some((holder, others)) = holder.zip(replica.environment.other_shards()).filter(|_| Instant::now() < expiry) {
        match timeout_at(expiry, others.revoke_read_lease(replica.shared.shard, holder)).await {
            Ok(Ok(())) => return,
            failed => tracing::debug!(shard = %replica.shared.shard, %holder, ?failed, "a read lease has to expire"),
        }
    }
    sleep_until(expiry).await;
}

async fn propose(replica: &Replica, at: At, step: Step) -> Result<(), Failure> {
    let change = kv::ChangeRange { step: step.into(), ..kv::ChangeRange::default() };
    replica.propose(at, command::Body::ChangeRange(change)).await.map(drop)
}
