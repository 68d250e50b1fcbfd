//! Read leases at a shard's leader: promises to other nodes that nothing is written, so that a follower's state is the present one.
//!
//! # Invariants
//! * A lease is granted only while no write is under way and no intent stands.
//! * A write or a split begins only after every lease was given back or has expired. Then the timestamp cache is raised to a
//!   new timestamp of the oracle, which covers every snapshot that was read under them.
//! * While a lease may be out, the range says so, and of which kind. A new leader of it, or of a part of it, lets such leases expire first, and it
//!   takes no part in a merge.
//!
//! A leader that splits its range or hands over the lead revokes the leases and clears the mark first, so that its successor
//! need not wait. The list of holders could not go with a transfer instead: its payload may be older than the last grant.

use std::{collections::BTreeMap, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use proto::{
    NodeId, Timestamp,
    kv::{self, ReadLeaseKind, change_range::Step, command},
};
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::{
    replica::{Failure, Replica},
    serving::At,
};

/// Once no lease of a kind was granted for so long, the range no longer says that any is out.
const UNUSED_TIME: Duration = Duration::from_secs(10);
const _: () = assert!(UNUSED_TIME.as_millis() > ReadLeaseKind::Declared.time().as_millis());

/// No lease is granted for so long after a write has begun.
fn quiet_time(kind: ReadLeaseKind) -> Duration {
    match kind {
        // A burst of writes revokes them once.
        ReadLeaseKind::Declared => Duration::from_millis(250),
        // At most one write a second pays for a revocation.
        ReadLeaseKind::Automatic => Duration::from_secs(1),
    }
}

/// One value for each [`ReadLeaseKind`].
type ByKind<T> = [Option<T>; ReadLeaseKind::ALL.len()];

#[derive(Default)]
pub(crate) struct ReadLeases {
    state: Mutex<State>,
    /// The term in which this leader has last marked the range, unless it has since proposed to clear that. Held across either proposal.
    marked: tokio::sync::Mutex<ByKind<u64>>,
    /// Held by the writer that revokes for all.
    revoking: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    /// When the leases expire that no write has revoked yet. `None` stands for the unknown holders of an earlier leader.
    expiries: BTreeMap<Option<NodeId>, Instant>,
    writers: usize,
    /// When the range's mark was last needed.
    needed: ByKind<Instant>,
    /// When the last write began.
    written: Option<Instant>,
}

impl State {
    fn is_quiet(&self, replica: &Replica, kind: ReadLeaseKind) -> bool {
        // In the order in which a write passes through them.
        self.writers == 0
            && self.written.is_none_or(|written| written.elapsed() >= quiet_time(kind))
            && !replica.shared.latches.blocks_span(&kv::Span::default(), Timestamp::MAX)
            && replica.shared.intents.is_empty()
    }

    fn enter(&mut self, holder: Option<NodeId>, kind: ReadLeaseKind) {
        let now = Instant::now();
        let expiry = self.expiries.entry(holder).or_insert(now);
        *expiry = (*expiry).max(now + kind.time());
        self.needed[kind as usize] = Some(now);
    }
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
    _marked: tokio::sync::MutexGuard<'l, ByKind<u64>>,
}

impl ReadLeases {
    /// Makes a new leader wait for the leases that its range says may be out.
    pub(crate) fn inherit(&self, range: &kv::Range) {
        for kind in ReadLeaseKind::ALL.into_iter().filter(|kind| range.is_read_leased(*kind)) {
            self.state.lock().enter(None, kind);
        }
    }

    /// Answers zeros unless the shard is quiet.
    pub(crate) async fn grant(
        &self,
        replica: &Replica,
        header: &kv::Header,
        holder: NodeId,
        kind: ReadLeaseKind,
    ) -> Result<kv::HighWater, Failure> {
        let at = replica.check(header, std::iter::empty())?;
        // A shard that is being written is not marked, or its next leader would wait for nothing.
        if !self.state.lock().is_quiet(replica, kind) {
            return Ok(kv::HighWater::default());
        }
        let mut marked = self.marked.lock().await;
        if marked[kind as usize] != Some(at.term) {
            self.state.lock().needed[kind as usize] = Some(Instant::now());
            let step = match kind {
                ReadLeaseKind::Declared => Step::BeginReadLeases,
                ReadLeaseKind::Automatic => Step::BeginAutomaticReadLeases,
            };
            propose(replica, at, step).await?;
            marked[kind as usize] = Some(at.term);
        }
        {
            let mut state = self.state.lock();
            if !state.is_quiet(replica, kind) {
                return Ok(kv::HighWater::default());
            }
            state.enter(Some(holder), kind);
        }
        drop(marked);
        let index = replica.group.applied();
        let ts = replica.high_water(at, Timestamp::ZERO).await?;
        replica.group.flush_appends();
        Ok(kv::HighWater { ts: ts.0, index })
    }

    /// Returns once no lease is valid. The write must pick its timestamp afterwards.
    pub(crate) async fn exclude(&self, replica: &Replica, at: At) -> Result<WriteGuard<'_>, Failure> {
        let (guard, is_leased) = {
            let mut state = self.state.lock();
            state.writers += 1;
            state.written = Some(Instant::now());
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
        if replica.shared.range.read().has_read_leases() {
            *marked = ByKind::default();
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

    /// Clears the range's marks if a kind of lease is no longer granted. Holders of the other kind then ask again.
    pub(crate) async fn end_if_unused(&self, replica: &Replica) -> Result<(), Failure> {
        let needed = self.state.lock().needed;
        let is_unused = |kind: ReadLeaseKind| {
            replica.shared.range.read().is_read_leased(kind)
                && needed[kind as usize].is_none_or(|needed| needed.elapsed() >= UNUSED_TIME)
        };
        match replica.here() {
            Ok(at) if ReadLeaseKind::ALL.into_iter().any(is_unused) => self.suspend(replica, at).await.map(drop),
            _ => Ok(()),
        }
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
