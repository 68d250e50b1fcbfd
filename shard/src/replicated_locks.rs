//! Locks that outlive their leader: those of a transaction that commits in several shards or is prepared (PREPARE TRANSACTION), on keys
//! that it does not write. The [read markers](crate::read_markers) of a parallel commit are stored alike.
//!
//! All other locks live in the memory of leaders, and who loses one cannot commit. But once a shard has said that the locks are held, the
//! commit no longer depends on that shard: nothing may be lost. Its writes are intents, which keep others out by themselves; what it has only
//! locked is stored. For a prepared transaction so is a written key of each table, which stands for its share of the table. Every replica knows
//! these locks, and a new leader takes them before it serves.
//!
//! # Invariants
//! * A stored lock goes when its transaction's intents in the shard are resolved, and is swept if that was left undone.
//! * Locks of a transaction that has some stored here are taken away by nobody but its end.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use parking_lot::RwLock;
use proto::{
    TxnId,
    kv::{self, command, txn_status},
};
use tokio::time::Instant;

use crate::{
    checks::{Checked, Repairs, conflict},
    replica::{Failure, Replica},
    write::Latched,
};

/// Keys that one command of the sweep frees.
const SWEPT_KEYS_MAX: usize = 4096;

/// The stored locks of a shard.
#[derive(Debug, Default)]
pub(crate) struct Kept {
    locks: RwLock<BTreeMap<TxnId, OfTxn>>,
}

/// Those of one transaction: all staged, or none.
type OfTxn = BTreeMap<Bytes, kv::KeptLock>;

impl Kept {
    /// Begins with these.
    pub(crate) fn reset(&self, locks: BTreeMap<(TxnId, Bytes), kv::KeptLock>) {
        let mut by_txn: BTreeMap<TxnId, OfTxn> = BTreeMap::new();
        locks.into_iter().for_each(|((txn, key), lock)| drop(by_txn.entry(txn).or_default().insert(key, lock)));
        *self.locks.write() = by_txn;
    }

    pub(crate) fn add(&self, txn: TxnId, key: Bytes, lock: kv::KeptLock) {
        self.locks.write().entry(txn).or_default().insert(key, lock);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.locks.read().is_empty()
    }

    /// Whether a transaction has any.
    pub(crate) fn has(&self, txn: TxnId) -> bool {
        self.locks.read().contains_key(&txn)
    }

    pub(crate) fn get(&self, txn: TxnId, key: &Bytes) -> Option<kv::KeptLock> {
        self.locks.read().get(&txn)?.get(key).cloned()
    }

    /// The timestamp at which what a staged transaction has stored on a key counts as its intent.
    pub(crate) fn staged_at(&self, txn: TxnId, key: &Bytes) -> Option<u64> {
        self.get(txn, key).filter(|lock| lock.staged).map(|lock| lock.since_ts)
    }

    /// Each transaction, with one of its locks.
    pub(crate) fn owners(&self) -> Vec<(TxnId, kv::KeptLock)> {
        self.locks.read().iter().filter_map(|(txn, own)| Some((*txn, own.values().next()?.clone()))).collect()
    }

    pub(crate) fn find_marker(&self, matters: impl Fn(TxnId, &Bytes) -> bool) -> Option<(TxnId, Bytes, kv::KeptLock)> {
        self.locks.read().iter().find_map(|(txn, own)| {
            let mut staged = own.iter().take_while(|(_, lock)| lock.staged);
            let (key, lock) = staged.find(|(key, lock)| lock.is_read && matters(*txn, key))?;
            Some((*txn, key.clone(), lock.clone()))
        })
    }

    /// Takes out those locks of a transaction that are among these keys and spans. Answers their keys.
    pub(crate) fn remove(&self, txn: TxnId, keys: &[Bytes], spans: &[kv::Span]) -> Vec<Bytes> {
        if !self.has(txn) {
            return Vec::new();
        }
        let mut locks = self.locks.write();
        let Some(own) = locks.get_mut(&txn) else { return Vec::new() };
        let mut removed: Vec<Bytes> = keys.to_vec();
        for span in spans {
            let from = own.range(span.start.clone()..).map(|(key, _)| key);
            removed.extend(from.take_while(|key| span.end.is_empty() || **key < span.end).cloned());
        }
        removed.retain(|key| own.remove(key).is_some());
        if own.is_empty() {
            locks.remove(&txn);
        }
        removed
    }

    fn keys_of(&self, txn: TxnId) -> Vec<Bytes> {
        self.locks.read().get(&txn).into_iter().flat_map(BTreeMap::keys).cloned().collect()
    }

    fn all(&self) -> Vec<(TxnId, Bytes, kv::KeptLock)> {
        let locks = self.locks.read();
        locks.iter().flat_map(|(txn, own)| own.iter().map(|(key, lock)| (*txn, key.clone(), lock.clone()))).collect()
    }
}

/// What is needed to query the transaction that has stored a lock.
pub(crate) fn owner(txn: TxnId, lock: &kv::KeptLock) -> kv::Intent {
    kv::Intent { txn: txn.0, primary: lock.primary.clone(), prepare_ts: lock.since_ts, ..kv::Intent::default() }
}

impl Replica {
    /// Stores locks, once it is sure that each has been held all the time.
    pub(crate) async fn keep_locks(self: &Arc<Self>, header: &kv::Header, keep: kv::KeepLocks) -> Result<(), Failure> {
        let at = self.check(header, keep.locked.iter().map(|locked| &locked.key))?;
        let txn = TxnId(header.txn);
        if keep.locked.is_empty() {
            return Ok(());
        }
        // While it has a latch, nobody takes its locks away.
        let (since, latched) = Latched::with_markers(self, txn, &[], Some(Arc::default()), self.fresh());
        self.check_locks(txn, keep.locked.iter().map(Checked::from), &mut Repairs::default()).await?;
        let mut locks = Vec::with_capacity(keep.locked.len());
        for kv::LockedKey { key, .. } in keep.locked {
            let mode = self.shared.locks.secure(txn, &key).ok_or_else(|| conflict(&key, kv::LOCK_LOST))?;
            locks.push(kv::HeldLock { key, txn: txn.0, mode, tenure: 0 });
        }
        let command = kv::KeepCommand { primary: keep.primary, since_ts: since.0, locks };
        latched.propose(at, command::Body::Keep(command)).await.map(drop)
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
        for (txn, lock) in self.shared.kept.owners().into_iter().filter(|(txn, _)| is_meant(*txn)) {
            let owner = owner(txn, &lock);
            let status = match lock.staged {
                true => self.environment.query_to_end(&owner).await?,
                false => self.environment.query(&owner, Instant::now(), None).await?,
            };
            if status.state() != txn_status::State::Pending {
                for keys in self.shared.kept.keys_of(txn).chunks(SWEPT_KEYS_MAX) {
                    self.resolve_keys(txn, &status, keys.to_vec()).await?;
                }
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
