//! Stored locks in the log.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message;
use proto::{
    Timestamp, TxnId,
    kv::{self, response},
};
use raft::Fatal;
use storage::{Cf, Span};

use super::machine::{Effect, Run, Shared, done, fatal};
use crate::local;

impl Run<'_> {
    /// Stores locks of a transaction.
    pub(super) fn keep(&mut self, command: &kv::KeepCommand) -> response::Body {
        for lock in &command.locks {
            let (primary, since_ts) = (command.primary.clone(), command.since_ts);
            let kept = kv::KeptLock { primary, since_ts, mode: lock.mode, ..kv::KeptLock::default() };
            self.store_lock(TxnId(lock.txn), &lock.key, kept);
        }
        let latch = command.locks.first().map(|lock| (TxnId(lock.txn), Timestamp(command.since_ts)));
        latch.into_iter().for_each(|latch| self.after(Effect::Prepared(latch, Vec::new())));
        done()
    }

    /// Stores the locks and read markers of a staged transaction; answers their highest timestamp. Like its intents they never change.
    pub(super) fn keep_staged(&mut self, command: &kv::IntentCommand) -> u64 {
        assert!(command.staged || command.locks.is_empty(), "only a staged transaction stores locks with its intents");
        let (txn, mut highest) = (TxnId(command.txn), 0);
        for lock in &command.locks {
            let stored_at = self.shared.kept.staged_at(txn, &lock.key);
            highest = highest.max(stored_at.unwrap_or(command.prepare_ts));
            if stored_at.is_none() {
                let kept = kv::KeptLock {
                    primary: command.primary.clone(),
                    since_ts: command.prepare_ts,
                    mode: lock.mode.unwrap_or_default(),
                    staged: true,
                    is_read: lock.is_read,
                    is_unlocked: lock.mode.is_none(),
                };
                self.store_lock(txn, &lock.key, kept);
            }
        }
        highest
    }

    fn store_lock(&mut self, txn: TxnId, key: &Bytes, lock: kv::KeptLock) {
        self.batch().put(Cf::Local, local::kept(key, txn), lock.encode_to_vec());
        self.shared.kept.add(txn, key.clone(), lock);
    }

    /// Forgets those that a command resolves.
    pub(super) fn forget_kept(&mut self, command: &kv::ResolveCommand) {
        let txn = TxnId(command.txn);
        for key in self.shared.kept.remove(txn, &command.keys, &command.spans) {
            self.batch().delete(Cf::Local, local::kept(&key, txn));
        }
    }
}

/// Reads the locks that are stored in a shard's range.
pub(crate) fn load_kept(shared: &Shared, range: &Span) -> Result<(), Fatal> {
    let mut cursor = shared.engine.cursor(Cf::Local, &local::kept_in(range)).map_err(fatal)?;
    let mut locks = BTreeMap::new();
    let mut more = cursor.first().map_err(fatal)?;
    while more {
        let lock = kv::KeptLock::decode(cursor.value()).ok().zip(local::parse_kept(cursor.key()));
        let (lock, (key, txn)) = lock.ok_or_else(|| Fatal::damaged("a stored lock is damaged"))?;
        if range.contains(key) {
            locks.insert((txn, Bytes::copy_from_slice(key)), lock);
        }
        more = cursor.next().map_err(fatal)?;
    }
    shared.kept.reset(locks);
    Ok(())
}
