//! Writing and resolving intents.

use std::sync::{Arc, atomic::Ordering};

use bytes::Bytes;
use prost::Message;
use proto::{
    Timestamp, TxnId,
    kv::{self, failure, response, txn_status},
};
use raft::Fatal;
use storage::{Cf, Span};

use super::machine::{Effect, Run, failed, fatal};
use crate::{local, mvcc};

/// Adjacent intents from which one range deletion removes them. Many small ones would slow the engine's reads.
const RANGE_DELETION_MIN: usize = 1024;
/// New intents from which a command bypasses the write set, whose tree costs more than the engine's write.
const BULK_INTENTS_MIN: usize = 256;

impl Run<'_> {
    /// Writes intents, and the pending record when this shard holds the primary. Refused once the transaction is aborted.
    pub(super) fn intent(&mut self, command: kv::IntentCommand) -> Result<response::Body, Fatal> {
        let latch = (TxnId(command.txn), Timestamp(command.prepare_ts));
        self.shared.latches.note_applied(command.prepare_ts);
        self.shared.large.note_writes(&command.writes);
        let is_late = command.staged && self.is_barred_from_staging(&command)?;
        let standing = if is_late { Vec::new() } else { self.standing(&command.writes)? };
        // The leader has found none of others, but two may have been on their way for a key whose lock is in another shard, and
        // lost there.
        if let Some((at, _)) = standing.iter().find(|(_, intent)| intent.txn != command.txn) {
            let (key, reason) = (command.writes[*at].key.clone(), "intent".to_owned());
            self.after(Effect::Prepared(latch, command.writes));
            return Ok(failed(failure::Kind::Conflict(kv::Conflict { key, reason })));
        }
        if is_late || (command.write_record && !self.open_record(&command)?) {
            self.after(Effect::Prepared(latch, command.writes));
            return Ok(failed(failure::Kind::Aborted(kv::Done {})));
        }
        let is_bulk = command.writes.len() >= BULK_INTENTS_MIN
            && standing.is_empty()
            && self.intents.is_empty()
            && command.writes.is_sorted_by(|one, next| one.key < next.key);
        let min_commit_ts = if is_bulk { self.put_new_intents(&command) } else { self.put_intents(&command, standing) };
        let min_commit_ts = min_commit_ts.max(self.keep_staged(&command));
        self.put_fences(&command.fences);
        self.after(Effect::Prepared(latch, command.writes));
        if is_bulk {
            // Later commands would not find them in the write set.
            self.settle()?;
        }
        Ok(response::Body::Prepare(kv::PrepareResult { min_commit_ts }))
    }

    /// The intents that stand on written keys, with the positions of these.
    fn standing(&self, writes: &[kv::Write]) -> Result<Vec<(usize, kv::Intent)>, Fatal> {
        let mut standing = Vec::new();
        for (at, write) in writes.iter().enumerate() {
            standing.extend(self.read_intent(&write.key)?.map(|intent| (at, intent)));
        }
        Ok(standing)
    }

    /// Writes a command's intents; answers the least timestamp at which they can be committed. An intent keeps the timestamp
    /// that it got first, and its value if a later request has written that. A staged transaction's intent does not change at
    /// all: its commit timestamp follows from those that stand, whoever looks and whenever.
    fn put_intents(&mut self, command: &kv::IntentCommand, own: Vec<(usize, kv::Intent)>) -> u64 {
        let mut min_commit_ts = if command.staged { 0 } else { command.prepare_ts };
        let mut standing = own.into_iter().peekable();
        for (at, write) in command.writes.iter().enumerate() {
            let own = standing.next_if(|(place, _)| *place == at).map(|(_, intent)| intent);
            assert!(own.as_ref().is_none_or(|own| own.txn == command.txn), "a key has at most one intent");
            let prepare_ts = own.as_ref().map_or(command.prepare_ts, |intent| intent.prepare_ts);
            min_commit_ts = min_commit_ts.max(prepare_ts);
            if own.as_ref().is_some_and(|own| command.staged || own.batch > command.batch) {
                continue;
            }
            let (primary, value) = (command.primary.clone(), write.value.clone());
            let intent = kv::Intent { txn: command.txn, primary, prepare_ts, value, batch: command.batch };
            self.intents.put(write.key.clone(), own.is_some(), intent);
        }
        min_commit_ts
    }

    /// The same straight to the batch, for distinct keys that have none.
    fn put_new_intents(&mut self, command: &kv::IntentCommand) -> u64 {
        let kv::IntentCommand { txn, prepare_ts, batch, .. } = *command;
        let mut intent = kv::Intent { txn, primary: command.primary.clone(), prepare_ts, value: None, batch };
        // The fields of a write take more beside its key and value than the intent's value does.
        let (common, mut encoded) = (intent.encoded_len(), Vec::new());
        self.batch()
            .reserve(command.writes.len(), command.writes.iter().map(|write| common + write.encoded_len()).sum());
        for write in &command.writes {
            intent.value.clone_from(&write.value);
            encoded.clear();
            intent.encode(&mut encoded).expect("a vector grows");
            self.batch().put(Cf::Intents, &write.key, &encoded);
        }
        self.intents_added.extend(command.writes.iter().map(|write| write.key.clone()));
        prepare_ts
    }

    /// Whether a staged transaction's prepare comes too late: somebody has been told that one of its intents is missing.
    fn is_barred_from_staging(&self, command: &kv::IntentCommand) -> Result<bool, Fatal> {
        if self.is_swept_away(command.begun_ms) {
            return Ok(true);
        }
        if !self.shared.has_aborts.load(Ordering::SeqCst) {
            return Ok(false);
        }
        let keys = command.writes.iter().map(|write| &write.key).chain(command.locks.iter().map(|lock| &lock.key));
        for key in keys.filter(|key| **key != command.primary) {
            if self.read_record(&local::record(key, TxnId(command.txn)))?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether records of transactions that set out then may have been swept.
    fn is_swept_away(&self, begun_ms: u64) -> bool {
        let swept = self.shared.swept_ms.load(Ordering::SeqCst);
        swept > 0 && begun_ms <= swept
    }

    /// Writes the pending record unless there is one. Answers false if it says aborted, or may have said so.
    fn open_record(&mut self, command: &kv::IntentCommand) -> Result<bool, Fatal> {
        let key = local::record(&command.primary, TxnId(command.txn));
        if let Some(status) = self.read_record(&key)? {
            return Ok(status.state() == txn_status::State::Pending && status.staged == command.staged);
        }
        if self.is_swept_away(command.begun_ms) || (command.staged && self.is_written_since(command)?) {
            return Ok(false);
        }
        let status = kv::TxnStatus {
            expires_ms: command.expires_ms,
            staged: command.staged,
            staged_keys: command.staged_keys.clone(),
            ..kv::TxnStatus::default()
        };
        self.put_record(key, None, &status);
        Ok(true)
    }

    /// Whether the primary was written since the transaction set out to commit. If by itself, this is a late copy of its
    /// prepare, its record is forgotten already, and it must not be committed once more.
    fn is_written_since(&mut self, command: &kv::IntentCommand) -> Result<bool, Fatal> {
        self.settle_versions(&command.primary)?;
        let newest = mvcc::newest(self.shared.engine.as_ref(), &command.primary).map_err(fatal)?;
        Ok(newest.is_some_and(|newest| newest.commit_ts.0 > command.min_commit_ts))
    }

    /// Turns a transaction's intents into versions, or removes them. Answers what is left of the last span.
    pub(super) fn resolve(&mut self, command: kv::ResolveCommand) -> Result<response::Body, Fatal> {
        let is_of_keys = command.spans.is_empty() && !command.forget_record;
        assert!(
            command.early_ms.is_none() || (command.commit && is_of_keys),
            "only single intents of a commit go early"
        );
        let commit = command.commit.then_some(Timestamp(command.commit_ts));
        self.shared.latches.note_applied(command.commit_ts);
        for key in &command.keys {
            let intent = self.read_intent(key)?.filter(|intent| intent.txn == command.txn);
            if let Some(intent) = &intent {
                self.commit_intent(key, intent, commit);
                self.intents.remove(key.clone());
            }
            // A later one is that of a late copy of the prepare, so the key's own is gone already.
            match (intent.filter(|intent| intent.prepare_ts <= command.commit_ts), command.early_ms) {
                (Some(intent), Some(now_ms)) => self.mark_commit(key, intent, command.commit_ts, now_ms)?,
                (None, None) if command.commit => self.forget_commit_marker(key, TxnId(command.txn))?,
                _ => {}
            }
        }
        let mut rest = Bytes::new();
        for span in &command.spans {
            // A span is read and changed in the engine, past the write set.
            self.settle()?;
            rest = self.resolve_span(span, &command, commit)?;
            self.settle()?;
        }
        self.forget_kept(&command);
        if command.forget_record {
            self.records.remove(local::record(&command.primary, TxnId(command.txn)));
        }
        self.after(Effect::Resolved(TxnId(command.txn)));
        Ok(response::Body::Resolve(kv::ResolveResult { rest }))
    }

    fn resolve_span(
        &mut self,
        span: &kv::Span,
        command: &kv::ResolveCommand,
        commit: Option<Timestamp>,
    ) -> Result<Bytes, Fatal> {
        let engine = Arc::clone(&self.shared.engine);
        let mut cursor = engine.cursor(Cf::Intents, &self.clip(span)).map_err(fatal)?;
        let (mut seen, mut own) = (0, Vec::new());
        let mut more = cursor.first().map_err(fatal)?;
        while more && (command.intents_max == 0 || seen < command.intents_max as usize) {
            seen += 1;
            let intent = decode_intent(cursor.value())?;
            if intent.txn == command.txn {
                self.commit_intent(cursor.key(), &intent, commit);
                own.push(Bytes::copy_from_slice(cursor.key()));
            }
            more = cursor.next().map_err(fatal)?;
        }
        match &own[..] {
            [first, .., last] if own.len() == seen && seen >= RANGE_DELETION_MIN => {
                self.batch().delete_range(Cf::Intents, Span::new(&first[..], [&last[..], &[0]].concat()));
            }
            _ => own.iter().for_each(|key| self.batch().delete(Cf::Intents, key)),
        }
        self.intents_removed.append(&mut own);
        Ok(if more { Bytes::copy_from_slice(cursor.key()) } else { Bytes::new() })
    }

    fn commit_intent(&mut self, key: &[u8], intent: &kv::Intent, commit: Option<Timestamp>) {
        // Above its commit timestamp is only what a late copy of a prepare has left after the intent was resolved.
        if let Some(ts) = commit.filter(|ts| ts.0 >= intent.prepare_ts) {
            self.put_version(key, ts, intent.value.as_deref());
        }
    }

    pub(super) fn read_intent(&self, key: &[u8]) -> Result<Option<kv::Intent>, Fatal> {
        if let Some(unwritten) = self.intents.get(key) {
            return Ok(unwritten.cloned());
        }
        if !self.shared.intents.may_have(key) {
            return Ok(None);
        }
        let stored = self.shared.engine.get(Cf::Intents, key).map_err(fatal)?;
        stored.map(|bytes| decode_intent(&bytes)).transpose()
    }

    /// The part of a span inside the shard's range.
    fn clip(&self, span: &kv::Span) -> Span {
        let own = self.shared.span();
        let start = own.start.max(span.start.to_vec());
        let end = match (own.end.is_empty(), span.end.is_empty()) {
            (true, _) => span.end.to_vec(),
            (false, true) => own.end,
            (false, false) => own.end.min(span.end.to_vec()),
        };
        if end.is_empty() || start < end { Span::new(start, end) } else { Span::new(start.clone(), start) }
    }
}

fn decode_intent(bytes: &[u8]) -> Result<kv::Intent, Fatal> {
    kv::Intent::decode(bytes).map_err(|error| Fatal::damaged(format!("an intent is damaged: {error}")))
}
