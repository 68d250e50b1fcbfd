//! Commit of a transaction that wrote several shards.
//!
//! # Order
//! 1. Prepare on every written shard, in parallel: intents in the log, and a lower bound for the commit timestamp. Beside that,
//!    fences at every shard of a locked table, and the locks on keys that are not written are stored.
//! 2. The commit timestamp: the highest answer. With earlier intents, or once readers have passed by, also above every timestamp
//!    handed out so far.
//! 3. Validate locked tables, and for SERIALIZABLE every read span. Only now, when all writes are in place,
//!    does a clean answer prove that no writer slipped in between.
//! 4. The commit record at the primary's shard: the transaction is committed.
//! 5. Answer; then resolve the intents, the primary's last, and forget the record. A very large transaction answers after that.
//!
//! Most transactions need no second round ([`parallel_commit`](crate::parallel_commit)).

use std::time::Duration;

use bytes::Bytes;

use proto::{
    ClusterVersion, Timestamp, TxnId,
    kv::{self, request, response, txn_status},
};
use telemetry::round_trips::{self, fork};
use tokio::sync::{oneshot, watch};

use crate::{
    Attempts, Client, Error, Result, Route, Txn,
    client::{Routed, unexpected},
    fan_out::join_all,
    intents::{EXPIRY_MS, Flushed, hull, keep_alive},
    locks::{exclusive::ExclusiveLocks, proof::Claims, sites::LockSites},
    one_phase::unknown_outcome,
    parallel_commit::Staged,
    reads::{group_by_route, point_span},
    resolver::{Resolver, Urgency},
    retry::Fate,
};

/// Timestamps tried for a commit that readers keep passing by.
const DECIDE_ATTEMPTS_MAX: u32 = 64;
/// Keys that a Resolve names one by one; above this it names the spans around them.
const RESOLVE_KEYS_MAX: usize = 1024;
/// Intents that a commit may leave to the background. More would pile up behind a series of large statements, and slow each of them.
const UNRESOLVED_MAX: usize = 1 << 16;
/// The longest wait for each of them, several times what it takes: a lost shard must not keep a client from its answer.
const RESOLUTION_WAIT: Duration = Duration::from_micros(20);

/// Up to this age a transaction's timestamp serves for its prepares. Shards judge the age of intents and records by it.
const FLOOR_AGE_MAX: Duration = Duration::from_secs(2);

/// Lower bounds for a commit that spare it a timestamp of its own. Real-time order needs only one from after the transaction began.
#[derive(Clone, Copy)]
pub(crate) struct Floor {
    handed_out: Timestamp,
    /// The newest version that the transaction has seen. The primary has no newer one.
    observed: Timestamp,
    /// About the present, as the oracle has it.
    present_ms: u64,
}

impl Floor {
    pub(crate) fn of(txn: &Txn) -> Option<Self> {
        let age = txn.handed_out_at?.elapsed();
        let handed_out = txn.commit_floor();
        let present_ms = handed_out.millis().max(txn.handed_out().millis() + age.as_millis() as u64);
        (age < FLOOR_AGE_MAX && txn.client.cluster_version() >= ClusterVersion::STAGED_LOCKS).then_some(Self {
            handed_out,
            observed: txn.observed,
            present_ms,
        })
    }

    fn at(now: Timestamp) -> Self {
        Self { handed_out: now, observed: Timestamp::ZERO, present_ms: now.millis() }
    }
}

/// Tells the session how its commit has ended, and after how many round trips.
pub(crate) struct Outcome(pub(crate) oneshot::Sender<(Result<Timestamp>, u64)>);

impl Outcome {
    pub(crate) fn send(self, result: Result<Timestamp>) {
        // A client that went away hears nothing; the outcome holds all the same.
        let _gone = self.0.send((result, round_trips::count()));
    }
}

/// What every prepare of a transaction says.
#[derive(Clone, Copy, Default)]
struct Round {
    begun_ms: u64,
    expires_ms: u64,
    min_commit_ts: u64,
    observed_ts: u64,
    batch: u64,
}

/// What the prepares of a transaction have answered.
pub(crate) struct PrepareAnswers {
    /// The highest lower bound of the commit timestamp.
    pub(crate) highest: Timestamp,
    /// One was sent again after an attempt that may have been applied.
    pub(crate) is_repeated: bool,
}

/// Everything a two-phase commit needs, detached from the session.
pub(crate) struct TwoPhase {
    pub(crate) client: Client,
    pub(crate) id: TxnId,
    pub(crate) primary: Bytes,
    /// In key order.
    pub(crate) writes: Vec<kv::Write>,
    /// Spans read, for SERIALIZABLE.
    pub(crate) read_spans: Vec<kv::Span>,
    /// Keys locked and not written, in key order.
    pub(crate) locked: Vec<kv::LockedKey>,
    pub(crate) snapshot: Timestamp,
    pub(crate) fences: Vec<kv::Fence>,
    pub(crate) guards: Vec<kv::Guard>,
    pub(crate) exclusive_locks: ExclusiveLocks,
    pub(crate) flushed: Option<Flushed>,
    pub(crate) lock_sites: LockSites,
    /// Set if it commits in one round.
    pub(crate) staged: Option<Staged>,
    pub(crate) floor: Option<Floor>,
}

impl TwoPhase {
    /// `holding` is dropped once the locks are released.
    pub(crate) async fn run(mut self, answer: Outcome, holding: watch::Sender<()>) {
        if self.staged.is_some() {
            return self.run_staged(answer, holding).await;
        }
        // A late decision may still commit it, so stored locks must stay. The shards free the others once they hear that it has ended.
        if self.run_recorded(answer).await || self.stored_claims().is_none() {
            self.take_lock_sites().release().await;
        }
    }

    /// Its locks on keys that it does not write.
    pub(crate) fn claims(&self) -> Claims<'_> {
        Claims { client: &self.client, txn: self.id, locks: &self.locked }
    }

    /// Those, if they are stored by requests of their own.
    fn stored_claims(&self) -> Option<Claims<'_>> {
        Some(self.claims()).filter(|claims| self.staged.is_none() && !claims.are_safe())
    }

    /// Stored locks may have come to other leaders since they were granted.
    pub(crate) fn take_lock_sites(&mut self) -> LockSites {
        let (mut lock_sites, map) = (std::mem::take(&mut self.lock_sites), self.client.ranges());
        self.locked.iter().for_each(|locked| lock_sites.note(&self.client, self.id, map.route(&locked.key).node));
        lock_sites
    }

    /// Answers whether the outcome is known.
    async fn run_recorded(&self, answer: Outcome) -> bool {
        let mut sent = false;
        // Validating a locked table may take longer than the lease.
        let decided = tokio::select! {
            biased;
            decided = self.decide(&mut sent) => decided,
            never = keep_alive(self.client.clone(), self.id, self.primary.clone()) => match never {},
        };
        // A commit that was sent may have been carried out, whatever failed after it.
        let is_open = sent || matches!(decided, Err(Error::CommitUnknown { .. }));
        let result = match decided {
            // It had a record: if that is gone, nobody knows any more.
            Err(error) if is_open => self.give_up(error, || false).await,
            result => result,
        };
        let mut outcome = outcome_of(&result);
        if let Some(wait) = self.resolution_wait().filter(|_| result.is_ok()) {
            let mut resolving = Box::pin(self.resolve(outcome.flatten(), Urgency::Locked));
            let is_late = tokio::time::timeout(wait, &mut resolving).await.is_err();
            answer.send(result);
            if is_late {
                resolving.await;
            }
            return true;
        }
        answer.send(result);
        let is_known = outcome.is_some();
        if outcome == Some(None) && !is_open {
            // Only what the record says counts. Without its answer the intents are left to whoever meets them.
            outcome = self.record_abort().await;
        }
        if let Some(outcome) = outcome {
            self.resolve(outcome, Urgency::Locked).await;
        }
        is_known
    }

    /// How long the answer to a commit waits for the resolution of its intents. One that alters a table never does, since
    /// other sessions wait to hear of that.
    fn resolution_wait(&self) -> Option<Duration> {
        let intents = self.flushed.as_ref()?.intents + self.writes.len();
        (intents > UNRESOLVED_MAX && self.fences.is_empty() && self.exclusive_locks.is_empty())
            .then(|| RESOLUTION_WAIT.mul_f64(intents as f64))
    }

    /// `sent` tells whether an attempt may have been carried out that had no answer.
    async fn decide(&self, sent: &mut bool) -> Result<Timestamp> {
        let store = async {
            let Some(claims) = self.stored_claims() else { return Ok(()) };
            claims.store(&self.primary, &self.guards).await
        };
        let (prepared, fenced, stored) =
            tokio::join!(fork(self.prepare()), fork(self.fence_locked_tables()), fork(store));
        let prepared = stored.and(fenced).and(prepared)?.highest;
        pause::task("two-phase commit: after the intents").await;
        for attempt in 0..DECIDE_ATTEMPTS_MAX {
            let commit_ts = match self.client.meta().try_timestamp() {
                None if attempt == 0 && self.floor.is_some() => prepared,
                None => prepared.max(self.client.timestamp().await?),
                Some(now) => prepared.max(now),
            };
            self.validate(commit_ts).await?;
            pause::task("two-phase commit: after the validation").await;
            let status = self.record_commit(commit_ts, sent).await?;
            match status.state() {
                txn_status::State::Committed => return Ok(Timestamp(status.commit_ts)),
                txn_status::State::Aborted => return Err(Error::Expired),
                // Readers passed by above this timestamp.
                txn_status::State::Pending => {}
            }
        }
        Err(Error::Unavailable { reason: "readers moved the commit timestamp again and again".to_owned() })
    }

    /// `sent` tells whether an earlier attempt may have been carried out. If it has, others may have resolved everything by
    /// now and forgotten the record; then that there is none says nothing.
    async fn record_commit(&self, commit_ts: Timestamp, sent: &mut bool) -> Result<kv::TxnStatus> {
        let record = kv::Decide {
            primary: self.primary.clone(),
            commit: true,
            commit_ts: commit_ts.0,
            intent_spans: self.intent_spans(),
            ..kv::Decide::default()
        };
        let unknown = |reason: &str| Err(Error::CommitUnknown { reason: reason.to_owned() });
        let mut attempts = Attempts::default();
        loop {
            let route = self.client.ranges().route(&self.primary).clone();
            let sending = self.client.send(&route, self.id, request::Body::Decide(record.clone()));
            let stale = match sending.await.map_err(|error| open_outcome(error, *sent))? {
                Routed::Done(response::Body::TxnStatus(status)) if status.unrecorded && *sent => {
                    return unknown("the transaction's record is gone");
                }
                Routed::Done(response::Body::TxnStatus(status)) => return Ok(status),
                Routed::Done(_) => return unknown("an answer of the wrong kind to Decide"),
                Routed::Stale(stale) => stale,
            };
            *sent = true;
            self.client.reroute(&mut attempts, stale).await.map_err(|error| open_outcome(error, true))?;
        }
    }

    /// Prepares every shard.
    pub(crate) async fn prepare(&self) -> Result<PrepareAnswers> {
        let floor = match (self.client.meta().try_timestamp(), self.floor) {
            (Some(now), _) => Floor::at(now),
            (None, Some(floor)) => floor,
            (None, None) => Floor::at(self.client.timestamp().await?),
        };
        let flushed = self.flushed.as_ref().map(|flushed| (flushed.begun_ms, flushed.batches + 1));
        let (begun_ms, batch) = flushed.unwrap_or((floor.handed_out.millis(), 0));
        let mut round =
            Round { begun_ms, expires_ms: 0, min_commit_ts: floor.handed_out.0, observed_ts: floor.observed.0, batch };
        let (mut highest, mut is_repeated) = (Timestamp::ZERO, false);
        let keys: Vec<&Bytes> = self.prepared_keys().collect();
        let mut left: Vec<usize> = (0..keys.len()).collect();
        let mut attempts = Attempts::default();
        while !left.is_empty() {
            let present_ms =
                if attempts.is_first() { floor.present_ms } else { self.client.timestamp().await?.millis() };
            round.expires_ms = present_ms + EXPIRY_MS;
            left.sort_unstable();
            let groups = group_by_route(&self.client, left.iter().map(|i| (*i, keys[*i])));
            let answers = groups.iter().map(|(route, positions)| self.prepare_shard(route, positions, round));
            let mut stale = None;
            left.clear();
            for (answer, (_, positions)) in join_all(answers).await.into_iter().zip(&groups) {
                match answer? {
                    Routed::Done(response::Body::Prepare(done)) => highest = highest.max(Timestamp(done.min_commit_ts)),
                    Routed::Done(_) => return Err(unexpected("Prepare")),
                    Routed::Stale(reason) => {
                        left.extend(positions);
                        is_repeated |= reason.fate == Fate::Unknown;
                        stale = Some(reason);
                    }
                }
            }
            if let Some(reason) = stale {
                self.client.reroute(&mut attempts, reason).await?;
            }
        }
        Ok(PrepareAnswers { highest, is_repeated })
    }

    /// The written keys, followed by the others that prepares name.
    fn prepared_keys(&self) -> impl Iterator<Item = &Bytes> {
        self.writes.iter().map(|write| &write.key).chain(self.staged.iter().flat_map(Staged::keys))
    }

    /// The same in order, each once.
    fn distinct_keys(&self) -> Vec<Bytes> {
        let mut keys: Vec<Bytes> = self.prepared_keys().cloned().collect();
        keys.sort();
        keys.dedup();
        keys
    }

    /// Brings the fences to shards of the tables where nothing is written.
    async fn fence_locked_tables(&self) -> Result<()> {
        let mut left: Vec<kv::Span> = self.exclusive_locks.spans().cloned().collect();
        let mut attempts = Attempts::default();
        while !left.is_empty() {
            let parts: Vec<(Route, kv::Span)> =
                left.drain(..).flat_map(|span| self.client.ranges().routes(&span)).collect();
            let fencing = parts.iter().map(|(route, _)| self.prepare_shard(route, &[], Round::default()));
            let mut stale = None;
            for (answer, (_, part)) in join_all(fencing).await.into_iter().zip(&parts) {
                if let Routed::Stale(reason) = answer? {
                    left.push(part.clone());
                    stale = Some(reason);
                }
            }
            if let Some(reason) = stale {
                self.client.reroute(&mut attempts, reason).await?;
            }
        }
        Ok(())
    }

    async fn prepare_shard(&self, route: &Route, positions: &[usize], round: Round) -> Result<Routed<response::Body>> {
        // A staged record is written together with the primary's intent, or not at all.
        let (written, others) = positions.split_at(positions.partition_point(|i| *i < self.writes.len()));
        let has_primary = || written.iter().any(|i| self.writes[*i].key == self.primary);
        let staged = self.staged.is_some();
        let is_primary = !written.is_empty() && route.contains(&self.primary) && (!staged || has_primary());
        let mut prepare = kv::Prepare {
            writes: written.iter().map(|i| self.writes[*i].clone()).collect(),
            primary: self.primary.clone(),
            expires_ms: round.expires_ms,
            fences: self.fences.clone(),
            is_primary,
            begun_ms: round.begun_ms,
            min_commit_ts: round.min_commit_ts,
            observed_ts: round.observed_ts,
            staged,
            staged_keys: if staged && is_primary { self.distinct_keys() } else { Vec::new() },
            batch: round.batch,
            ..kv::Prepare::default()
        };
        if let Some(staged) = &self.staged {
            staged.add_to(&mut prepare, others.iter().map(|i| i - self.writes.len()), self.snapshot);
        }
        self.client.send_guarded(route, self.id, self.guards.clone(), request::Body::Prepare(prepare)).await
    }

    /// Spans around everything this transaction may have left as intents: one for each shard, and the flushed ones.
    pub(crate) fn intent_spans(&self) -> Vec<kv::Span> {
        let groups = group_by_route(&self.client, self.writes.iter().map(|write| &write.key).enumerate());
        let hulls = groups.into_iter().filter_map(|(_, positions)| {
            let (first, last) = (*positions.first()?, *positions.last()?);
            hull(&self.writes[first..=last])
        });
        let stored = self.staged.iter().flat_map(Staged::keys).map(point_span);
        let stored = stored.chain(self.stored_claims().into_iter().flat_map(Claims::spans));
        hulls.chain(stored).chain(self.flushed.iter().flat_map(|flushed| flushed.spans.iter().cloned())).collect()
    }

    async fn record_abort(&self) -> Option<Option<Timestamp>> {
        record_abort(&self.client, self.id, &self.primary, self.intent_spans()).await
    }

    /// Resolves every intent, the primary's shard last, and forgets the record.
    pub(crate) async fn resolve(&self, outcome: Option<Timestamp>, urgency: Urgency) {
        pause::task("commit: before intents are resolved").await;
        let stored = self.stored_claims().map_or(&[][..], |claims| claims.locks);
        let spans = if self.flushed.is_none() && self.writes.len().max(stored.len()) <= RESOLVE_KEYS_MAX {
            self.distinct_keys().iter().chain(stored.iter().map(|locked| &locked.key)).map(point_span).collect()
        } else {
            self.intent_spans()
        };
        Resolver { client: &self.client, id: self.id, outcome, primary: &self.primary, urgency }.resolve(&spans).await;
    }
}

/// When a transaction was committed, if it was; `None` when nobody knows.
pub(crate) fn outcome_of(result: &Result<Timestamp>) -> Option<Option<Timestamp>> {
    match result {
        Ok(commit_ts) => Some(Some(*commit_ts)),
        Err(Error::CommitUnknown { .. }) => None,
        Err(_) => Some(None),
    }
}

/// What a failed attempt to commit tells, when an earlier one was `sent` that may have been carried out.
fn open_outcome(error: Error, sent: bool) -> Error {
    match unknown_outcome(error) {
        error @ Error::CommitUnknown { .. } => error,
        error if sent => Error::CommitUnknown { reason: error.to_string() },
        error => error,
    }
}

/// Records that a transaction is aborted, unless it is decided already. Answers what the record says: when it was committed,
/// if it was.
pub(crate) async fn record_abort(
    client: &Client,
    id: TxnId,
    primary: &Bytes,
    intent_spans: Vec<kv::Span>,
) -> Option<Option<Timestamp>> {
    let record = kv::Decide { primary: primary.clone(), intent_spans, ..kv::Decide::default() };
    match client.send_to_key(primary, id, request::Body::Decide(record)).await {
        Ok(response::Body::TxnStatus(status)) => match status.state() {
            txn_status::State::Committed => Some(Some(Timestamp(status.commit_ts))),
            txn_status::State::Aborted => Some(None),
            txn_status::State::Pending => None,
        },
        Ok(_) => None,
        Err(error) => {
            tracing::debug!(txn = %id, %error, "could not record an abort; it expires");
            None
        }
    }
}
