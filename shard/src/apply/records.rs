//! Transaction records: the one place that says how a transaction of several shards ended.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use prost::Message;
use proto::{
    TxnId,
    kv::{self, response, txn_status},
};
use raft::Fatal;
use storage::Cf;

use super::{
    machine::{Effect, Run, done, fatal},
    range::load_aborts,
};
use crate::{local, mvcc};

impl Run<'_> {
    /// Writes the outcome unless one is written; answers the one that holds. A missing record can only be aborted: the
    /// coordinator's own commit finds the record it made, unless somebody aborted the transaction and cleaned up.
    pub(super) fn decide(&mut self, command: kv::DecideCommand) -> Result<response::Body, Fatal> {
        let key = local::record(&command.primary, TxnId(command.txn));
        let present = self.read_record(&key)?;
        let stands = |status: &kv::TxnStatus| {
            // Whoever does not know that the transaction was staged meanwhile cannot know that it is not committed.
            status.state() != txn_status::State::Pending || (status.staged && !command.staged)
        };
        if let Some(status) = present.as_ref().filter(|status| stands(status)) {
            return Ok(response::Body::TxnStatus(status.clone()));
        }
        if command.one_phase
            && let Some(committed) = self.committed_in_one_phase(&command)?
        {
            return Ok(response::Body::TxnStatus(committed));
        }
        let commits = command.commit && present.is_some();
        let state = if commits { txn_status::State::Committed } else { txn_status::State::Aborted };
        self.shared.has_aborts.fetch_or(!commits, Ordering::SeqCst);
        let status = kv::TxnStatus {
            state: state.into(),
            commit_ts: if commits { command.commit_ts } else { 0 },
            expires_ms: 0,
            intent_spans: command.intent_spans,
            decided_ms: command.now_ms,
            unrecorded: present.is_none(),
            ..kv::TxnStatus::default()
        };
        self.put_record(key, present.as_ref(), &status);
        self.after(Effect::Decided);
        Ok(response::Body::TxnStatus(status))
    }

    /// Looks for a staged transaction's intents and sees to it that those missing never come. A record that says aborted,
    /// where the missing intent would be, tells a late prepare; it lies in the key's range and goes the way of all records.
    pub(super) fn bar(&mut self, command: kv::BarCommand) -> Result<response::Body, Fatal> {
        let mut found = kv::FoundIntents { all: true, highest_ts: 0 };
        for key in &command.keys {
            let record = local::record(key, TxnId(command.txn));
            let present = self.read_record(&record)?;
            let intent = self.read_intent(key)?.filter(|intent| intent.txn == command.txn);
            let stored = || self.shared.kept.staged_at(TxnId(command.txn), key);
            if let Some(ts) = marked_commit(present.as_ref()).or(intent.map(|intent| intent.prepare_ts)).or_else(stored)
            {
                found.highest_ts = found.highest_ts.max(ts);
                continue;
            }
            found.all = false;
            if present.is_none() {
                let state = txn_status::State::Aborted.into();
                let status = kv::TxnStatus { state, decided_ms: command.now_ms, ..kv::TxnStatus::default() };
                self.shared.has_aborts.store(true, Ordering::SeqCst);
                self.put_record(record, present.as_ref(), &status);
            }
        }
        Ok(response::Body::FoundIntents(found))
    }

    /// Keeps the proof that an intent was, when it is resolved before the decision. The primary's decides the record instead.
    pub(super) fn mark_commit(
        &mut self,
        key: &[u8],
        intent: kv::Intent,
        commit_ts: u64,
        now_ms: u64,
    ) -> Result<(), Fatal> {
        let record = local::record(key, TxnId(intent.txn));
        let state = txn_status::State::Committed.into();
        let committed = kv::TxnStatus { state, commit_ts, decided_ms: now_ms, ..kv::TxnStatus::default() };
        match self.read_record(&record)? {
            None if key != intent.primary => {
                self.records.put(record, false, kv::TxnStatus { marker_of: Some(intent.primary), ..committed });
            }
            Some(present) if present.staged => {
                let point = |key: &Bytes| kv::Span { start: key.clone(), end: proto::after_prefix(key) };
                let intent_spans = present.staged_keys.iter().map(point).collect();
                self.put_record(record, Some(&present), &kv::TxnStatus { intent_spans, ..committed });
                self.after(Effect::Decided);
            }
            _ => {}
        }
        Ok(())
    }

    /// Once the record says what the marker does.
    pub(super) fn forget_commit_marker(&mut self, key: &[u8], txn: TxnId) -> Result<(), Fatal> {
        let record = local::record(key, txn);
        if marked_commit(self.read_record(&record)?.as_ref()).is_some() {
            self.records.remove(record);
        }
        Ok(())
    }

    fn committed_in_one_phase(&mut self, command: &kv::DecideCommand) -> Result<Option<kv::TxnStatus>, Fatal> {
        self.settle_versions(&command.primary)?;
        let txn = TxnId(command.txn);
        let found = mvcc::signed_by(self.shared.engine.as_ref(), &command.primary, txn).map_err(fatal)?;
        let state = txn_status::State::Committed.into();
        Ok(found.map(|ts| kv::TxnStatus { state, commit_ts: ts.0, ..kv::TxnStatus::default() }))
    }

    /// Extends the lease of a pending transaction; nothing happens to a decided or unknown one.
    pub(super) fn heartbeat(&mut self, command: kv::HeartbeatCommand) -> Result<response::Body, Fatal> {
        let key = local::record(&command.primary, TxnId(command.txn));
        if let Some(present) = self.read_record(&key)?
            && present.state() == txn_status::State::Pending
        {
            let expires_ms = present.expires_ms.max(command.expires_ms);
            self.put_record(key, Some(&present), &kv::TxnStatus { expires_ms, ..present.clone() });
        }
        Ok(done())
    }

    /// Drops records of aborted transactions, which only keep a late prepare from bringing its transaction back. Those
    /// transactions set out before they were aborted, so from now on `open_record` refuses whatever set out as early.
    pub(super) fn sweep_records(&mut self, command: kv::SweepRecords) -> Result<response::Body, Fatal> {
        self.settle()?;
        let before = self.shared.swept_ms.fetch_max(command.before_ms, Ordering::SeqCst).max(command.before_ms);
        let mark = local::swept(self.shared.shard);
        self.batch().put(Cf::Local, mark, before.to_be_bytes());
        for name in &command.records {
            let key = local::record(&name.primary, TxnId(name.txn));
            let status = self.read_record(&key)?;
            if status.is_some_and(|status| is_swept(&status, before)) {
                self.records.remove(key);
            }
        }
        self.settle()?;
        load_aborts(self.shared, &self.shared.span())?;
        Ok(done())
    }

    /// Writes a record in place of the `present` one.
    pub(super) fn put_record(&mut self, key: Vec<u8>, present: Option<&kv::TxnStatus>, status: &kv::TxnStatus) {
        let is_open = present.is_none_or(|present| present.state() == txn_status::State::Pending);
        assert!(is_open, "a record that says committed or aborted never changes");
        assert!(present.is_some() || status.state() != txn_status::State::Committed, "only a pending record commits");
        self.records.put(key, present.is_some(), status.clone());
    }

    pub(super) fn read_record(&self, key: &[u8]) -> Result<Option<kv::TxnStatus>, Fatal> {
        if let Some(unwritten) = self.records.get(key) {
            return Ok(unwritten.cloned());
        }
        let stored = self.shared.engine.get(Cf::Local, key).map_err(fatal)?;
        let decode = |bytes: Vec<u8>| kv::TxnStatus::decode(&bytes[..]);
        stored
            .map(decode)
            .transpose()
            .map_err(|error| Fatal::damaged(format!("a transaction record is damaged: {error}")))
    }
}

/// The commit timestamp, if what is stored under a key is a commit marker.
pub(crate) fn marked_commit(stored: Option<&kv::TxnStatus>) -> Option<u64> {
    stored.filter(|status| status.marker_of.is_some()).map(|marker| marker.commit_ts)
}

/// Whether a record may go once nothing as old as `before_ms` can open one.
pub(crate) fn is_swept(status: &kv::TxnStatus, before_ms: u64) -> bool {
    status.state() == txn_status::State::Aborted && status.decided_ms <= before_ms
}
