//! Serving what concerns transaction records: decisions, questions, heartbeats, and resolving what was decided.

use prost::Message;
use proto::{
    Timestamp, TxnId,
    kv::{self, command, response, txn_status},
};
use storage::Cf;
use tokio::time::{Instant, timeout_at};

use crate::{
    intent_resolution::committed,
    local,
    node::PENDING_RECHECK,
    piggyback::{Applied, Piggyback},
    replica::{Failure, Replica, is_open, read_failure},
    serving::At,
    span_resolution::{RESOLVE_INTENTS_MAX, SpanResolver},
};

/// How much longer than its lease a transaction lives whose coordinator can be heard. It ends what it gives up by itself; this is
/// for what it could not reach then.
const BUSY_MS: u64 = 9_000;

impl Replica {
    /// Decides a transaction whose primary lies here. Answers the outcome that holds; still pending, with its minimum commit
    /// timestamp, if readers have pushed that.
    pub(crate) async fn decide(&self, header: &kv::Header, decide: kv::Decide) -> Result<kv::TxnStatus, Failure> {
        let at = self.check(header, std::iter::once(&decide.primary))?;
        let txn = TxnId(header.txn);
        // A staged transaction is never pushed.
        if decide.commit
            && !decide.staged
            && let Err(floor) = self.min_commits.begin_decision(txn, Timestamp(decide.commit_ts))
        {
            return Ok(kv::TxnStatus { floor_ts: floor.0, ..kv::TxnStatus::default() });
        }
        let command = kv::DecideCommand {
            txn: header.txn,
            primary: decide.primary,
            commit: decide.commit,
            commit_ts: decide.commit_ts,
            intent_spans: decide.intent_spans,
            now_ms: self.fresh().millis(),
            one_phase: false,
            staged: decide.staged,
        };
        if !(decide.commit && decide.staged) {
            return self.propose_decision(at, command).await;
        }
        if decide.may_wait
            && let Some(applied) = self.piggybacks.wait(at, Piggyback::Decide(command.clone())).await
            && let Some(status) = self.record(&command.primary, txn)?
            && status.state() == txn_status::State::Committed
        {
            self.environment.commits.note_decided(txn, Timestamp(status.commit_ts));
            return Ok(kv::TxnStatus { was_demanded: applied == Applied::Demanded, ..status });
        }
        self.commit_staged(at, command).await
    }

    async fn commit_staged(&self, at: At, command: kv::DecideCommand) -> Result<kv::TxnStatus, Failure> {
        let txn = TxnId(command.txn);
        // Not all of its prepares may have come so far.
        let reached = self.environment.reach(Timestamp(command.commit_ts));
        let (decided, reached) = tokio::join!(self.propose_decision(at, command), reached);
        let status = decided.and_then(|status| reached.map(|()| status))?;
        if status.state() == txn_status::State::Committed {
            self.environment.commits.note_decided(txn, Timestamp(status.commit_ts));
        }
        Ok(status)
    }

    async fn propose_decision(&self, at: At, command: kv::DecideCommand) -> Result<kv::TxnStatus, Failure> {
        let txn = TxnId(command.txn);
        let outcome = self.propose(at, command::Body::Decide(command)).await;
        // Whoever does not know whether it was decided must not let readers pass by.
        if !matches!(&outcome, Err(failure) if is_open(failure)) {
            self.min_commits.forget(txn);
        }
        match outcome? {
            response::Body::TxnStatus(status) => Ok(status),
            _ => Err(Failure::Internal("a decision with an outcome of the wrong kind".to_owned())),
        }
    }

    /// Status of a transaction whose primary lies here. Without a record it counts as pending until it is pushed, which
    /// writes an aborted one, so that a late prepare cannot bring it back.
    pub(crate) async fn query_txn(&self, header: &kv::Header, query: kv::QueryTxn) -> Result<kv::TxnStatus, Failure> {
        let at = self.check(header, std::iter::once(&query.primary))?;
        if query.one_phase {
            return self.settle_one_phase(at, query).await;
        }
        let (commits, txn) = (&self.environment.commits, TxnId(query.txn));
        let needs_decision = !query.is_for_read || commits.commit_ts(txn).is_none();
        if needs_decision && let Some((decision, waiters)) = self.piggybacks.take_decision(txn) {
            return self.commit_staged(at, decision).await.inspect(|_| waiters.tell(Applied::Demanded));
        }
        let record = tokio::select! {
            biased;
            commit_ts = commits.acknowledged(txn), if query.is_for_read => return Ok(committed(commit_ts)),
            record = self.decided_record(&query) => record?,
        };
        let mut status = record.clone().unwrap_or_default();
        // What is decided is decided, whoever leads.
        if status.state() != txn_status::State::Pending {
            return Ok(status);
        }
        // A prepared one waits for whoever ends it.
        let is_prepared = status.expires_ms == u64::MAX;
        let is_gone = !is_prepared && self.environment.liveness.is_gone(txn);
        // It may be committed already: nobody can abort it here, or push its timestamp.
        if status.staged {
            if is_gone {
                status.expires_ms = 0;
            }
            return self.check_still(at).map(|()| status);
        }
        let now_ms = self.fresh().millis();
        // That a coordinator which lives is late with its sign says that it has much to do.
        let patience_ms = if self.environment.liveness.lives(txn) { BUSY_MS } else { 0 };
        if query.push && (is_gone || status.expires_ms.saturating_add(patience_ms) < now_ms) {
            let abort =
                kv::DecideCommand { txn: query.txn, primary: query.primary, now_ms, ..kv::DecideCommand::default() };
            return self.propose_decision(at, abort).await;
        }
        let answer = if query.above_ts == 0 || record.is_none() { status } else { self.push_timestamp(&query)? };
        self.check_still(at)?;
        Ok(answer)
    }

    /// Outcome of a one-phase commit that may still be on its way: it is committed already, or never will be.
    async fn settle_one_phase(&self, at: At, query: kv::QueryTxn) -> Result<kv::TxnStatus, Failure> {
        let command = kv::DecideCommand {
            txn: query.txn,
            primary: query.primary,
            now_ms: self.fresh().millis(),
            one_phase: true,
            ..kv::DecideCommand::default()
        };
        self.propose_decision(at, command).await
    }

    /// Raises the minimum commit timestamp of a transaction that has a record.
    fn push_timestamp(&self, query: &kv::QueryTxn) -> Result<kv::TxnStatus, Failure> {
        let txn = TxnId(query.txn);
        let is_pushed = self.min_commits.raise(txn, Timestamp(query.above_ts));
        let status = self.record(&query.primary, txn)?.unwrap_or_default();
        if !is_pushed {
            return Ok(status);
        }
        if status.state() != txn_status::State::Pending || status.staged {
            self.min_commits.forget(txn);
            return Ok(status);
        }
        Ok(kv::TxnStatus { floor_ts: query.above_ts, ..status })
    }

    pub(crate) fn record(&self, primary: &[u8], txn: TxnId) -> Result<Option<kv::TxnStatus>, Failure> {
        let key = local::record(primary, txn);
        let stored = self.engine().get(Cf::Local, &key).map_err(|error| read_failure(&error))?;
        let status = stored.map(|bytes| kv::TxnStatus::decode(&bytes[..])).transpose();
        status.map_err(|error| Failure::Internal(error.to_string()))
    }

    /// The record. Of a staged transaction it is about to be decided: whoever does not want to find out waits for that for a
    /// moment.
    async fn decided_record(&self, query: &kv::QueryTxn) -> Result<Option<kv::TxnStatus>, Failure> {
        let until = Instant::now() + PENDING_RECHECK;
        loop {
            let changed = self.shared.latches.changed();
            let record = self.record(&query.primary, TxnId(query.txn))?;
            let waits = !query.find_out && record.as_ref().is_some_and(|status| status.staged) && self.has_begun();
            if !waits || timeout_at(until, changed).await.is_err() {
                return Ok(record);
            }
        }
    }

    /// Extends the lease of a pending transaction.
    pub(crate) async fn heartbeat(&self, header: &kv::Header, beat: kv::Heartbeat) -> Result<(), Failure> {
        let at = self.check(header, std::iter::once(&beat.primary))?;
        let beat = kv::HeartbeatCommand { txn: header.txn, primary: beat.primary, expires_ms: beat.expires_ms };
        self.propose(at, command::Body::Heartbeat(beat)).await.map(drop)
    }

    /// Turns a decided transaction's intents into versions or removes them: spans part by part, single keys and the
    /// record at last.
    pub(crate) async fn resolve(&self, header: &kv::Header, resolve: kv::Resolve) -> Result<(), Failure> {
        let at = self.check(header, resolve.keys.iter())?;
        // An intent that moved to another shard must not count as resolved: its record is about to be forgotten.
        for span in &resolve.spans {
            self.check_span(header, span)?;
        }
        // Spans take long. Meanwhile, a writer that did not know would resolve each intent that it meets by a command of its own.
        if resolve.commit && (resolve.may_wait || !resolve.spans.is_empty()) {
            self.environment.commits.note_decided(TxnId(header.txn), Timestamp(resolve.commit_ts));
        }
        let command = kv::ResolveCommand {
            txn: header.txn,
            commit: resolve.commit,
            commit_ts: resolve.commit_ts,
            intents_max: RESOLVE_INTENTS_MAX,
            ..kv::ResolveCommand::default()
        };
        for span in resolve.spans {
            SpanResolver { replica: self, at, command: &command }.resolve(span).await?;
        }
        let last = kv::ResolveCommand {
            keys: resolve.keys,
            forget_record: resolve.forget_record,
            primary: resolve.primary,
            ..command
        };
        if resolve.may_wait && self.piggybacks.wait(at, Piggyback::Resolve(last.clone())).await.is_some() {
            return Ok(());
        }
        self.propose(at, command::Body::Resolve(last)).await.map(drop)
    }

    /// Resolves the intents that a decided transaction has in a span, as far as that lies in this shard.
    pub(crate) async fn resolve_within(
        &self,
        txn: TxnId,
        status: &kv::TxnStatus,
        span: kv::Span,
    ) -> Result<(), Failure> {
        let command = kv::ResolveCommand {
            txn: txn.0,
            commit: status.state() == txn_status::State::Committed,
            commit_ts: status.commit_ts,
            intents_max: RESOLVE_INTENTS_MAX,
            ..kv::ResolveCommand::default()
        };
        if command.commit {
            self.environment.commits.note_decided(txn, Timestamp(status.commit_ts));
        }
        SpanResolver { replica: self, at: self.here()?, command: &command }.resolve(span).await
    }
}
