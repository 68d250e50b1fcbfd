//! Locks that outlive their leader: those of prepared transactions (PREPARE TRANSACTION), and those of a parallel commit on keys that
//! it does not write. The latter's [read markers](crate::read_markers) are stored alike.
//!
//! All other locks live in the memory of leaders, and commits make up for lost ones. A prepared transaction has promised to
//! commit, maybe much later: nothing may be lost. Its writes are intents, which keep others out by themselves; what it has only
//! locked is stored, and so is a written key of each table, which stands for its share of the table. Every replica knows
//! these locks, and a new leader takes them before it serves.
//!
//! # Invariants
//! * A stored lock goes when its transaction's intents in the shard are resolved, and is swept if that was left undone.
//! * Locks of a transaction that has some stored here are taken away by nobody but its end.

use std::collections::BTreeMap;

use bytes::Bytes;
use parking_lot::RwLock;
use proto::{
    Timestamp, TxnId,
    kv::{self, command, txn_status},
};
use tokio::time::Instant;

use crate::{
    checks::{Checked, Repairs},
    replica::{Failure, Replica},
};

/// The stored locks of a shard.
#[derive(Debug, Default)]
pub(crate) struct Kept {
    locks: RwLock<BTreeMap<(TxnId, Bytes), kv::KeptLock>>,
}

impl Kept {
    /// Begins with these.
    pub(crate) fn reset(&self, locks: BTreeMap<(TxnId, Bytes), kv::KeptLock>) {
        *self.locks.write() = locks;
    }

    pub(crate) fn add(&self, txn: TxnId, key: Bytes, lock: kv::KeptLock) {
        self.locks.write().insert((txn, key), lock);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.locks.read().is_empty()
    }

    /// Whether a transaction has any.
    pub(crate) fn has(&self, txn: TxnId) -> bool {
        self.locks.read().range((txn, Bytes::new())..).next().is_some_and(|((owner, _), _)| *owner == txn)
    }

    pub(crate) fn get(&self, txn: TxnId, key: &Bytes) -> Option<kv::KeptLock> {
        self.locks.read().get(&(txn, key.clone())).cloned()
    }

    /// The timestamp at which what a staged transaction has stored on a key counts as its intent.
    pub(crate) fn staged_at(&self, txn: TxnId, key: &Bytes) -> Option<u64> {
        self.get(txn, key).filter(|lock| lock.staged).map(|lock| lock.since_ts)
    }

    /// Whether such a transaction has some by a parallel commit.
    pub(crate) fn has_staged(&self, is_meant: impl Fn(TxnId) -> bool) -> bool {
        self.locks.read().iter().any(|((txn, _), lock)| lock.staged && is_meant(*txn))
    }

    pub(crate) fn find_marker(&self, matters: impl Fn(TxnId, &Bytes) -> bool) -> Option<(TxnId, Bytes, kv::KeptLock)> {
        let locks = self.locks.read();
        let ((txn, key), lock) = locks.iter().find(|((txn, key), lock)| lock.is_read && matters(*txn, key))?;
        Some((*txn, key.clone(), lock.clone()))
    }

    /// Takes out those locks of a transaction that are among these keys and spans. Answers their keys.
    pub(crate) fn remove(&self, txn: TxnId, keys: &[Bytes], spans: &[kv::Span]) -> Vec<Bytes> {
        if !self.has(txn) {
            return Vec::new();
        }
        let is_in = |span: &kv::Span, key: &Bytes| *key >= span.start && (span.end.is_empty() || *key < span.end);
        let mut removed = Vec::new();
        self.locks.write().retain(|(owner, key), _| {
            let goes = *owner == txn && (keys.contains(key) || spans.iter().any(|span| is_in(span, key)));
            if goes {
                removed.push(key.clone());
            }
            !goes
        });
        removed
    }

    fn all(&self) -> Vec<(TxnId, Bytes, kv::KeptLock)> {
        self.locks.read().iter().map(|((txn, key), lock)| (*txn, key.clone(), lock.clone())).collect()
    }
}

/// What is needed to query the transaction that has stored a lock.
pub(crate) fn owner(txn: TxnId, lock: &kv::KeptLock) -> kv::Intent {
    kv::Intent { txn: txn.0, primary: lock.primary.clone(), prepare_ts: lock.since_ts, ..kv::Intent::default() }
}

impl Replica {
    /// Stores locks, once it is sure that each has been held all the time.
    pub(crate) async fn keep_locks(&self, header: &kv::Header, keep: kv::KeepLocks) -> Result<(), Failure> {
        let at = self.check(header, keep.locked.iter().map(|locked| &locked.key))?;
        let txn = TxnId(header.txn);
        self.check_locks(at, header, keep.locked.iter().map(Checked::from), &mut Repairs::default()).await?;
        let mut locks = Vec::with_capacity(keep.locked.len());
        for kv::LockedKey { key, .. } in keep.locked {
            let Some(mode) = self.shared.locks.secure(txn, &key) else {
                return Err(Failure::Conflict(kv::Conflict { key, reason: "write".to_owned() }));
            };
            locks.push(kv::HeldLock { key, txn: txn.0, mode });
        }
        let command = kv::KeepCommand { primary: keep.primary, since_ts: self.fresh().0, locks };
        self.propose(at, command::Body::Keep(command)).await.map(drop)
    }

    /// Takes every stored lock, for a leader that is about to serve. Of two that conflict the later one counts: it was granted, so
    /// the other's transaction had ended.
    pub(crate) fn take_kept_locks(&self) {
        let mut locks = self.shared.kept.all();
        locks.retain(|(.., lock)| !lock.is_unlocked);
        locks.sort_by_key(|(.., lock)| std::cmp::Reverse(lock.since_ts));
        for (txn, key, lock) in locks {
            self.shared.locks.take_secured(txn, &key, lock.mode);
        }
    }

    /// Frees what some transactions have left behind, if they have ended.
    pub(crate) async fn sweep_kept_locks(&self, is_meant: impl Fn(TxnId) -> bool) -> Result<(), Failure> {
        let mut by_txn: BTreeMap<TxnId, (kv::KeptLock, Vec<Bytes>)> = BTreeMap::new();
        for (txn, key, lock) in self.shared.kept.all() {
            by_txn.entry(txn).or_insert_with(|| (lock, Vec::new())).1.push(key);
        }
        by_txn.retain(|txn, _| is_meant(*txn));
        for (txn, (lock, keys)) in by_txn {
            let owner = owner(txn, &lock);
            let status = match lock.staged {
                true => self.environment.query_to_end(&owner).await?,
                false => self.environment.query(&owner, Instant::now(), Timestamp::ZERO).await?,
            };
            if status.state() != txn_status::State::Pending {
                self.resolve_keys(txn, &status, keys).await?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &'static str) -> Bytes {
        Bytes::from_static(name.as_bytes())
    }

    #[test]
    fn locks_go_with_the_keys_and_spans_that_are_resolved() {
        let kept = Kept::default();
        for (txn, name) in [(1, "a"), (1, "c"), (1, "e"), (2, "a")] {
            kept.add(TxnId(txn), key(name), kv::KeptLock::default());
        }
        let span = kv::Span { start: key("b"), end: key("d") };
        assert_eq!(kept.remove(TxnId(1), &[key("a")], &[span]), [key("a"), key("c")]);
        assert!(kept.has(TxnId(1)) && kept.has(TxnId(2)) && !kept.has(TxnId(3)));
        assert_eq!(kept.remove(TxnId(1), &[], &[kv::Span::default()]), [key("e")]);
        assert!(!kept.has(TxnId(1)) && !kept.is_empty());
    }
}
