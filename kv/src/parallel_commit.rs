//! Commit of several shards in one round.
//!
//! Every prepare is sent at once. The primary's record is *staged*: it names all keys that are written, and the transaction
//! is committed once each of them has its intent, at the highest of their timestamps. The coordinator knows that first, by
//! the answers to its prepares, and tells its client; then it has the record say so and resolves the intents.
//!
//! # How coordinator and others agree
//! * An intent of a staged transaction never changes, and it or its commit marker stays until the record says how it ended. So
//!   whoever finds all of them finds the same commit timestamp as the coordinator does.
//! * That does not hold for a prepare that is applied twice. In between, others may have decided the transaction and resolved the
//!   intent, and the second answer is then that of a new one. So a coordinator that has repeated a prepare goes by the record.
//! * Whoever wants to abort bars a missing key first ([`FindIntents.bar`](kv::FindIntents)), so that the coordinator never
//!   hears of a success there. The coordinator itself may abort without that: it has acknowledged nothing, and what others
//!   conclude counts only once the record says so.
//! * The record's first outcome stands, and everybody goes by it.
//!
//! A key that the transaction has only locked, or has read under SERIALIZABLE, is staged like a written one. Its shard checks it and
//! stores the lock or a read marker, which counts as its intent. To check it beside the prepares would not do: they would commit the
//! transaction whatever the check says.
//!
//! Not so committed, because more has to happen between prepare and commit: transactions with ranges to validate,
//! fences or exclusive table locks; and those with intents from before their commit, whose timestamp readers may have pushed.

use std::time::Duration;

use bytes::Bytes;

use proto::{
    ClusterVersion, Timestamp, TxnId,
    kv::{self, request, response, txn_status},
};
use tokio::{sync::watch, time::Instant};

use crate::{
    Attempts, Client, Error, Result,
    client::{Routed, unexpected},
    commit::Changes,
    fan_out::join_all,
    intents::keep_alive,
    one_phase::unknown_outcome,
    reads::{ReadSet, group_by_route, point_span},
    resolver::Urgency,
    two_phase::{Outcome, PrepareAnswers, TwoPhase, outcome_of},
};

/// Keys of a transaction that is committed in one round. Whoever meets it may have to ask for each of them.
const STAGED_KEYS_MAX: usize = 1024;
/// Bytes of these keys, which the record holds.
const STAGED_BYTES_MAX: usize = 64 << 10;
/// A committed record is forgotten once its intents are resolved, by others than the coordinator not before it is older than
/// the safe point, which lags by 25 s. Until then a missing record means that the transaction was not committed.
const RECORD_KEPT: Duration = Duration::from_secs(20);

/// The keys that a staged transaction relies on, beside those that it writes.
pub(crate) struct Staged {
    locked: Vec<kv::LockedKey>,
    reads: Vec<Bytes>,
}

impl Staged {
    /// `None` if the transaction takes two rounds.
    pub(crate) fn of(client: &Client, changes: &Changes, are_locks_safe: bool, reads: &ReadSet) -> Option<Self> {
        let locked = if are_locks_safe { &[] } else { &changes.locked[..] };
        if reads.has_ranges || changes.writes.len() + locked.len() > STAGED_KEYS_MAX {
            return None;
        }
        let mut reads: Vec<Bytes> = reads.spans.iter().map(|span| span.start.clone()).collect();
        reads.sort_unstable();
        reads.dedup();
        let staged = Self { locked: locked.to_vec(), reads };
        let keys = || changes.writes.iter().map(|write| &write.key).chain(staged.keys());
        let fits = keys().count() <= STAGED_KEYS_MAX && keys().map(Bytes::len).sum::<usize>() <= STAGED_BYTES_MAX;
        let is_known = staged.keys().next().is_none() || client.cluster_version() >= ClusterVersion::STAGED_LOCKS;
        (fits && is_known).then_some(staged)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.locked.iter().map(|locked| &locked.key).chain(&self.reads)
    }

    /// Has a prepare name some of these keys, by their positions.
    pub(crate) fn add_to(
        &self,
        prepare: &mut kv::Prepare,
        positions: impl Iterator<Item = usize>,
        snapshot: Timestamp,
    ) {
        for at in positions {
            match at.checked_sub(self.locked.len()) {
                None => prepare.locked.push(self.locked[at].clone()),
                Some(read) => prepare.read_keys.push(self.reads[read].clone()),
            }
        }
        // Every participant learns by it that the transaction may have read markers.
        prepare.snapshot_ts = if self.reads.is_empty() { 0 } else { snapshot.0 };
    }
}

impl TwoPhase {
    /// Commits in one round; resolves afterwards.
    pub(crate) async fn run_staged(&mut self, answer: Outcome, holding: watch::Sender<()>) {
        let since = Instant::now();
        let prepared = tokio::select! {
            biased;
            prepared = self.prepare() => prepared,
            never = keep_alive(self.client.clone(), self.id, self.primary.clone()) => match never {},
        };
        let is_recorded = !matches!(prepared, Ok(PrepareAnswers { is_repeated: false, .. }));
        let result = match prepared {
            Ok(PrepareAnswers { highest, is_repeated: true }) => self.record_staged(highest, Urgency::Locked).await,
            Ok(PrepareAnswers { highest, .. }) if self.client.cluster_version() >= ClusterVersion::STAGED_LOCKS => {
                answer.send(Ok(highest));
                return self.release_and_resolve(highest, holding).await;
            }
            Ok(PrepareAnswers { highest, .. }) => Ok(highest),
            Err(error) => self.give_up(error, || since.elapsed() < RECORD_KEPT).await,
        };
        let outcome = outcome_of(&result);
        answer.send(result);
        match outcome {
            Some(Some(commit_ts)) if !is_recorded => self.record_and_resolve(commit_ts, Urgency::Locked).await,
            Some(recorded) => self.resolve(recorded, Urgency::Locked).await,
            // A late prepare may still commit it, so stored locks must stay. The shards free the others once they hear that it has ended.
            None if self.staged.as_ref().is_some_and(|staged| !staged.locked.is_empty()) => return,
            // Left to whoever meets it.
            None => {}
        }
        self.take_lock_sites().release().await;
    }

    /// The outcome is final, so the locks need not wait for the record.
    async fn release_and_resolve(&mut self, commit_ts: Timestamp, holding: watch::Sender<()>) {
        let mut lock_sites = self.take_lock_sites();
        for write in &self.writes {
            lock_sites.note(&self.client, self.id, self.client.ranges().route(&write.key).node);
        }
        let (running, deferral) = (&self.client.inner.running, &self.client.inner.deferral);
        let is_deferred = deferral.defers(|| running.has_sibling(self.id));
        let release = async {
            lock_sites.release_committed(commit_ts, is_deferred).await;
            drop(holding);
        };
        let urgency = if is_deferred { Urgency::Deferred } else { Urgency::Released };
        tokio::join!(release, self.record_and_resolve(commit_ts, urgency));
    }

    async fn record_and_resolve(&self, commit_ts: Timestamp, urgency: Urgency) {
        match self.record_staged(commit_ts, urgency).await {
            Ok(recorded) => {
                assert_eq!(recorded, commit_ts, "everybody finds the same commit timestamp");
                self.resolve(Some(recorded), urgency).await;
            }
            Err(error) => tracing::debug!(txn = %self.id, %error, "a commit is left for whoever meets it to record"),
        }
    }

    /// Has the record say that the transaction is committed. Whoever met it may have done so before.
    async fn record_staged(&self, commit_ts: Timestamp, urgency: Urgency) -> Result<Timestamp> {
        pause::task("parallel commit: before the record").await;
        let commit = decision(&self.primary, Some(commit_ts), self.intent_spans());
        let commit = kv::Decide { may_wait: urgency == Urgency::Deferred, ..commit };
        let reason = match decide(&self.client, self.id, commit).await {
            Ok(status) if status.state() == txn_status::State::Committed => {
                if status.was_demanded {
                    self.client.inner.deferral.note_demand();
                }
                return Ok(Timestamp(status.commit_ts));
            }
            // Only after its record was forgotten, and it forgets late.
            Ok(status) => {
                tracing::warn!(txn = %self.id, ?status, "a committed transaction's record is gone");
                "the transaction's record is gone".to_owned()
            }
            Err(error) => format!("the transaction's record has not confirmed its commit: {error}"),
        };
        Err(Error::CommitUnknown { reason })
    }

    /// Something failed, and the transaction may be committed all the same: the record is asked to say that it is aborted, and
    /// what it says counts. `is_kept` tells whether the record would still be there if the transaction was committed.
    pub(crate) async fn give_up(&self, error: Error, is_kept: impl FnOnce() -> bool) -> Result<Timestamp> {
        let status = match decide(&self.client, self.id, decision(&self.primary, None, self.intent_spans())).await {
            Ok(status) => status,
            Err(unknown) => return Err(Error::CommitUnknown { reason: format!("{error}; {unknown}") }),
        };
        match status.state() {
            txn_status::State::Committed => Ok(Timestamp(status.commit_ts)),
            txn_status::State::Aborted if !status.unrecorded || is_kept() => Err(match unknown_outcome(error) {
                Error::CommitUnknown { reason } => Error::Lost { reason },
                error => error,
            }),
            _ => Err(Error::CommitUnknown { reason: error.to_string() }),
        }
    }
}

/// The decision of a transaction, staged or not.
fn decision(primary: &Bytes, outcome: Option<Timestamp>, intent_spans: Vec<kv::Span>) -> kv::Decide {
    kv::Decide {
        primary: primary.clone(),
        commit: outcome.is_some(),
        commit_ts: outcome.unwrap_or_default().0,
        intent_spans,
        may_wait: false,
        staged: true,
    }
}

/// Decides a transaction unless it is decided. Answers the outcome that holds.
async fn decide(client: &Client, id: TxnId, decision: kv::Decide) -> Result<kv::TxnStatus> {
    match client.send_to_key(&decision.primary.clone(), id, request::Body::Decide(decision)).await? {
        response::Body::TxnStatus(status) => Ok(status),
        _ => Err(unexpected("Decide")),
    }
}

impl Client {
    /// Finds out how a staged transaction stands, and decides it where that is possible. Answers a status that is not
    /// staged: decided; or pending, then it was not committed at some moment of the question and will not be at or below
    /// [`above_ts`](kv::QueryTxn).
    pub(crate) async fn find_out(&self, query: &kv::QueryTxn, staged: kv::TxnStatus) -> Result<kv::TxnStatus> {
        let (id, primary) = (TxnId(query.txn), &query.primary);
        let spans = || staged.staged_keys.iter().map(point_span).collect();
        let look = kv::FindIntents { above_ts: query.above_ts, ..kv::FindIntents::default() };
        let found = self.find_intents(id, &staged.staged_keys, &look).await?;
        if found.all {
            return decide(self, id, decision(primary, Some(Timestamp(found.highest_ts)), spans())).await;
        }
        // Decided meanwhile, it may have had every intent, and some be resolved.
        let again = self.ask_primary(query).await?;
        if !again.staged {
            return Ok(again);
        }
        let now_ms = self.timestamp().await?.millis();
        if again.expires_ms >= now_ms {
            return Ok(kv::TxnStatus { floor_ts: query.above_ts, ..kv::TxnStatus::default() });
        }
        let bar = kv::FindIntents { bar: true, now_ms, ..kv::FindIntents::default() };
        let found = self.find_intents(id, &staged.staged_keys, &bar).await?;
        let outcome = found.all.then_some(Timestamp(found.highest_ts));
        decide(self, id, decision(primary, outcome, spans())).await
    }

    async fn find_intents(&self, id: TxnId, keys: &[Bytes], find: &kv::FindIntents) -> Result<kv::FoundIntents> {
        let mut found = kv::FoundIntents { all: true, highest_ts: 0 };
        let mut left: Vec<usize> = (0..keys.len()).collect();
        let mut attempts = Attempts::default();
        while !left.is_empty() {
            let groups = group_by_route(self, left.drain(..).map(|i| (i, &keys[i])));
            let asking = groups.iter().map(|(route, positions)| {
                let keys = positions.iter().map(|i| keys[*i].clone()).collect();
                self.send(route, id, request::Body::FindIntents(kv::FindIntents { keys, ..find.clone() }))
            });
            let mut stale = None;
            for (answer, (_, positions)) in join_all(asking).await.into_iter().zip(&groups) {
                match answer? {
                    Routed::Done(response::Body::FoundIntents(part)) => {
                        found.all &= part.all;
                        found.highest_ts = found.highest_ts.max(part.highest_ts);
                    }
                    Routed::Done(_) => return Err(unexpected("FindIntents")),
                    Routed::Stale(reason) => {
                        left.extend(positions);
                        stale = Some(reason);
                    }
                }
            }
            if let Some(reason) = stale {
                self.reroute(&mut attempts, reason).await?;
            }
        }
        Ok(found)
    }
}
