//! Commit and rollback.
//!
//! One shard written: one request (`commit_one_phase`). Several: two phases, run by a task of their own
//! (`TwoPhase::run`) so that a client that goes away cannot leave the transaction half way.

use proto::{ClusterVersion, LOCKED_ELSEWHERE, Timestamp, TxnId, kv};
use telemetry::{metrics::CommitKind, round_trips, trace};
use tokio::sync::{oneshot, watch};

use crate::{
    Client, Error, Isolation, PendingSplit, Result, Route, Txn,
    in_flight::InFlight,
    intents::Flushed,
    locks::{proof::Claims, sites::LockSites},
    one_phase::OnePhase,
    parallel_commit::Staged,
    reads::ReadSet,
    resolver::resolve_spans,
    two_phase::{Floor, Outcome, TwoPhase, record_abort},
};

/// Two-phase commits whose intents are not all resolved. At this bound a commit waits for an earlier one.
pub(crate) const RESOLVING_MAX: usize = 4096;

/// Written keys among which one with a local leader is sought for the primary. A larger commit gains little by that.
const PRIMARY_CANDIDATES_MAX: usize = 32;

/// Locks that are freed within a few milliseconds.
const UNDONE_AT_ONCE_MAX: usize = 10_000;

impl Txn {
    /// Commits. Answers the commit timestamp, or `None` if nothing was written.
    #[boxed::future]
    pub async fn commit(mut self) -> Result<Option<Timestamp>> {
        if self.split.is_some()
            && let Err(error) = PendingSplit::await_applied(&mut self).await
        {
            self.rollback().await;
            return Err(error);
        }
        self.finished = true;
        let committed = self.commit_writes().await;
        if let Some(release) = self.end_fast_path() {
            release.await;
        }
        if let Some(split) = self.split.take() {
            split.finish().await;
        }
        committed
    }

    async fn commit_writes(&mut self) -> Result<Option<Timestamp>> {
        if let Err(error) = InFlight::settle_whole(self).await {
            self.undo().await;
            return Err(error);
        }
        if !self.has_writes() {
            return self.commit_locks().await.map(|()| None);
        }
        if let Err(error) = self.relieve_for_commit().await.and(self.check_lease().await) {
            self.undo().await;
            return Err(error);
        }
        let route = self.single_route();
        let _timer = if route.is_some() { CommitKind::OnePhase } else { CommitKind::Distributed }.histogram().time();
        let result = match route {
            Some(route) => self.commit_one_phase(route).await,
            None => self.commit_two_phase().await,
        };
        result.map(Some)
    }

    /// Commits a transaction that has written nothing. Its client may still have acted on its locks.
    async fn commit_locks(&mut self) -> Result<()> {
        let (locks, mut verified) = (self.locks.take_claims(), self.check_lease().await);
        let (claims, sites) =
            (Claims { client: &self.client, txn: self.id, locks: &locks }, std::mem::take(&mut self.locks.sites));
        let at = self.commit_floor();
        if verified.is_ok() && !claims.are_safe() {
            verified = Box::pin(claims.verify()).await;
            if verified.is_ok()
                && at != Timestamp::ZERO
                && self.client.cluster_version() >= ClusterVersion::STAGED_LOCKS
            {
                // This needs no answer, so the commit takes one round trip.
                sites.release_committed(at, false).await;
                return Ok(());
            }
        }
        sites.release().await;
        verified
    }

    /// Undoes everything and frees the locks.
    #[boxed::future]
    pub async fn rollback(mut self) {
        if let Some(split) = self.split.take() {
            split.finish().await;
        }
        self.finished = true;
        self.undo().await;
        if let Some(release) = self.end_fast_path() {
            release.await;
        }
    }

    /// The same for somebody in a hurry. Where there is much to undo, that goes on in the background, and the locks are held
    /// until it is done.
    pub async fn rollback_soon(self) {
        let is_much = self.is_large() || self.locks.rows.len() > UNDONE_AT_ONCE_MAX;
        let permit = is_much.then(|| self.client.inner.resolving.clone().try_acquire_owned().ok()).flatten();
        let Some(permit) = permit else { return self.rollback().await };
        tokio::spawn(async move {
            self.rollback().await;
            drop(permit);
        });
    }

    /// Rolls back in the background; for a transaction that is dropped.
    pub(crate) fn abandon(&mut self) {
        if self.locks.sites.is_empty() && self.flushed.is_none() {
            return;
        }
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return };
        runtime.spawn(self.undoing());
    }

    pub(crate) async fn undo(&mut self) {
        Box::pin(self.undoing()).await;
    }

    fn undoing(&mut self) -> impl Future<Output = ()> + use<> {
        let (in_flight, lock_sites) = (std::mem::take(&mut self.in_flight), std::mem::take(&mut self.locks.sites));
        let (client, id, flushed) = (self.client.clone(), self.id, self.flushed.take());
        async move {
            in_flight.end().await;
            undo(client, id, flushed, lock_sites).await;
        }
    }

    /// The one route that holds every write and every span to validate, if there is one.
    fn single_route(&self) -> Option<Route> {
        if self.flushed.is_some() || !self.locks.exclusive.is_empty() {
            return None;
        }
        let map = self.client.ranges();
        let (first, last) = self.buffer.ends()?;
        let route = map.route(first);
        let spans_inside = || {
            self.reads.spans.iter().all(|span| {
                route.contains(&span.start) && (route.end.is_empty() || (!span.end.is_empty() && span.end <= route.end))
            })
        };
        (route.contains(last) && self.locks.claimed_keys().all(|key| route.contains(&key)) && spans_inside())
            .then(|| route.clone())
    }

    async fn commit_one_phase(&mut self, route: Route) -> Result<Timestamp> {
        let beginning = self.beginning().await?;
        self.begin_at(beginning);
        let Changes { writes, locked, may_guard } = self.take_changes();
        let commit = kv::Commit {
            writes,
            locked,
            read_spans: self.reads.spans.clone(),
            snapshot_ts: self.registered_snapshot().map_or(0, |snapshot| snapshot.0),
            min_commit_ts: self.observed.0,
            handed_out_ts: self.commit_floor().0,
            fences: self.fences.clone(),
            retried: false,
        };
        let client = self.client.clone();
        let mut attempts = OnePhase::new(&client, self.id, self.guards.clone(), commit);
        let outcome = attempts.run(route).await;
        match outcome {
            Ok(Some((timestamp, node))) => {
                std::mem::take(&mut self.locks.sites).release_but(Some(node)).await;
                Ok(timestamp)
            }
            // The range was split: the writes may belong to several shards now.
            Ok(None) => {
                let kv::Commit { writes, locked, .. } = attempts.into_commit();
                self.two_phase(Changes { writes, locked, may_guard }).await
            }
            Err(error) => {
                self.undo().await;
                Err(error)
            }
        }
    }

    async fn commit_two_phase(&mut self) -> Result<Timestamp> {
        let changes = self.take_changes();
        self.two_phase(changes).await
    }

    async fn two_phase(&mut self, changes: Changes) -> Result<Timestamp> {
        let permit = self.client.inner.resolving.clone().acquire_owned().await.map_err(|_| Error::Expired)?;
        let task = self.hand_over(changes)?;
        let keys = task.writes.iter().map(|write| &write.key).chain(task.locked.iter().map(|locked| &locked.key));
        let (keys, has_tables) = (keys.cloned().collect(), !task.exclusive_locks.is_empty());
        let ((answer, answered), (holding, released)) = (oneshot::channel(), watch::channel(()));
        let wait = round_trips::Wait::begin();
        tokio::spawn(trace::scope(round_trips::scope(async move {
            task.run(Outcome(answer), holding).await;
            drop(permit);
        })));
        let outcome = answered.await;
        self.client.inner.releasing.add(keys, has_tables, released);
        let (result, count) =
            outcome.map_err(|_| Error::CommitUnknown { reason: "the commit task ended".to_owned() })?;
        wait.end(count, "distributed commit");
        result
    }

    /// Hands everything that the transaction has done to a task of its own.
    pub(crate) fn hand_over(&mut self, changes: Changes) -> Result<TwoPhase> {
        let flushed = self.flushed.take();
        // One whose version the transaction knows, if there is one. At this node its record is decided a round trip sooner.
        let is_new = |write: &kv::Write| !changes.may_guard || self.generated.as_ref() == Some(&write.key);
        let known = || changes.writes.iter().filter(|write| write.locked_version != LOCKED_ELSEWHERE || is_new(write));
        let is_near = |write: &&kv::Write| self.client.is_near(self.client.ranges().route(&write.key).node);
        let known = known().take(PRIMARY_CANDIDATES_MAX).find(is_near).or_else(|| known().next());
        let first = known.or(changes.writes.first()).map(|write| write.key.clone());
        let Some(primary) = flushed.as_ref().map(|flushed| flushed.primary.clone()).or(first) else {
            return Err(Error::Internal("a two-phase commit without writes".to_owned()));
        };
        let mut reads = std::mem::take(&mut self.reads);
        if self.options.isolation != Isolation::Serializable {
            reads = ReadSet::default();
        }
        let is_plain = flushed.is_none() && self.fences.is_empty() && self.locks.exclusive.is_empty();
        let are_safe = Claims { client: &self.client, txn: self.id, locks: &changes.locked }.are_safe();
        Ok(TwoPhase {
            staged: is_plain.then(|| Staged::of(&self.client, &changes, are_safe, &reads)).flatten(),
            floor: (flushed.is_none() && known.is_some()).then(|| Floor::of(self)).flatten(),
            client: self.client.clone(),
            id: self.id,
            primary,
            writes: changes.writes,
            read_spans: reads.spans,
            locked: changes.locked,
            snapshot: self.registered_snapshot().unwrap_or(Timestamp::ZERO),
            fences: std::mem::take(&mut self.fences),
            guards: std::mem::take(&mut self.guards),
            exclusive_locks: std::mem::take(&mut self.locks.exclusive),
            flushed,
            lock_sites: std::mem::take(&mut self.locks.sites),
        })
    }

    /// Takes out what a commit is about.
    pub(crate) fn take_changes(&mut self) -> Changes {
        assert!(self.in_flight.is_idle(), "a batch is settled before the transaction commits");
        let may_guard = self.locks.rows.values().any(|grant| grant.mode != kv::LockMode::KeyShare);
        let writes = self.buffer.take_all().map(|write| self.locks.take_write(write)).collect();
        Changes { writes, locked: self.locks.take_claims(), may_guard }
    }
}

/// What a commit is about, in key order.
pub(crate) struct Changes {
    pub(crate) writes: Vec<kv::Write>,
    /// Keys locked but not written.
    pub(crate) locked: Vec<kv::LockedKey>,
    /// It holds a lock that can protect other keys. Otherwise the keys that it writes without a lock are new.
    may_guard: bool,
}

/// Aborts what was flushed and frees the locks.
async fn undo(client: Client, id: TxnId, flushed: Option<Flushed>, lock_sites: LockSites) {
    if let Some(flushed) = flushed
        && let Some(decided) = record_abort(&client, id, &flushed.primary, flushed.spans.clone()).await
    {
        resolve_spans(&client, id, decided, flushed.spans.clone(), &flushed.primary).await;
    }
    lock_sites.release().await;
}
