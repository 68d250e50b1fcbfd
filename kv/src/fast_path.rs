//! Fast-path locks: the weak locks of queries and DML on relations, which stay in this process's memory.
//!
//! Weak modes do not conflict with each other, so they need not reach the lock table until somebody wants a strong one. That
//! transaction first *closes* the fast path of the relation on every node. Each node then transfers the conflicting locks to the
//! shard, in their holders' names, and sends new requests there. So the strong locker pays, and waits and deadlocks are the shard's.
//!
//! A node that cannot be reached, or starts later, keeps its fast path open. Its readers are not held up then. Its writers are, by
//! the locks on the table's rows.

use std::{
    collections::{BTreeMap, HashMap},
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use proto::{
    LockedObject, NodeId, ObjectModes, TxnId,
    kv::{self, WaitPolicy, request, response},
};
use telemetry::round_trips::fork;
use tokio::time::{sleep, timeout};

use crate::{Client, Result, fan_out::join_all, object_locks::held_lock};

/// Parts of the set of holders, so that sessions do not wait for each other.
const PARTS: usize = 16;
/// How long another node may take to answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(1);
/// A node asks whether a strong locker has ended after the first time, and then less and less often.
const ASK_AFTER: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));
/// After so many questions without an answer, the locker has gone with its node.
const UNANSWERED_MAX: u32 = 3;

#[derive(Default)]
pub(crate) struct FastPath {
    holders: [Mutex<HashMap<TxnId, Holder, ahash::RandomState>>; PARTS],
    /// What strong lockers have asked for.
    closed: Mutex<BTreeMap<(LockedObject, TxnId), ObjectModes>>,
    /// The length of `closed`, which spares its lock while it is empty.
    closed_count: AtomicUsize,
}

#[derive(Default)]
struct Holder {
    /// In the order in which they were taken.
    locks: Vec<(LockedObject, ObjectModes)>,
    /// Those that the shard has, or may get at any moment.
    transferred: Vec<LockedObject>,
}

impl FastPath {
    fn part(&self, txn: TxnId) -> &Mutex<HashMap<TxnId, Holder, ahash::RandomState>> {
        &self.holders[txn.0 as usize % PARTS]
    }

    /// Whether another transaction has closed the fast path for these modes.
    pub(crate) fn is_closed(&self, txn: TxnId, object: LockedObject, modes: ObjectModes) -> bool {
        if self.closed_count.load(Ordering::SeqCst) == 0 {
            return false;
        }
        let closed = self.closed.lock();
        let mut lockers = closed.range((object, TxnId(0))..=(object, TxnId(u64::MAX)));
        lockers.any(|((_, locker), strong)| *locker != txn && strong.conflicts(modes))
    }

    /// Takes a lock unless the path is closed. Whoever closes it later looks at this part afterwards, and finds the lock.
    pub(crate) fn take(&self, txn: TxnId, object: LockedObject, modes: ObjectModes) -> bool {
        let mut part = self.part(txn).lock();
        let is_open = !self.is_closed(txn, object, modes);
        if is_open {
            part.entry(txn).or_default().locks.push((object, modes));
        }
        is_open
    }

    /// Gives back a transaction's newest locks. Answers the objects on which some of its locks were transferred.
    pub(crate) fn give_back(&self, txn: TxnId, count: usize) -> Vec<LockedObject> {
        let mut part = self.part(txn).lock();
        let Some(holder) = part.get_mut(&txn) else { return Vec::new() };
        holder.locks.truncate(holder.locks.len().saturating_sub(count));
        holder.transferred.clone()
    }

    /// The same for all of them, at its end.
    pub(crate) fn end(&self, txn: TxnId) -> Vec<LockedObject> {
        self.part(txn).lock().remove(&txn).map(|holder| holder.transferred).unwrap_or_default()
    }

    pub(crate) fn has(&self, txn: TxnId) -> bool {
        self.part(txn).lock().contains_key(&txn)
    }

    /// Closes the path and answers the locks that are to be transferred, and whether the locker is new here.
    fn close(&self, locker: TxnId, wanted: &BTreeMap<LockedObject, ObjectModes>) -> (Vec<kv::HeldLock>, bool) {
        let mut closed = self.closed.lock();
        let is_new = closed.keys().all(|(_, known)| *known != locker);
        for (object, modes) in wanted {
            let known = closed.entry((*object, locker)).or_default();
            *known = known.with(*modes);
        }
        self.closed_count.store(closed.len(), Ordering::SeqCst);
        drop(closed);
        let mut found = Vec::new();
        for part in &self.holders {
            for (txn, holder) in part.lock().iter_mut().filter(|(txn, _)| **txn != locker) {
                for (object, modes) in &holder.locks {
                    if wanted.get(object).is_some_and(|strong| strong.conflicts(*modes)) {
                        found.push(held_lock(*txn, *object, *modes));
                        if !holder.transferred.contains(object) {
                            holder.transferred.push(*object);
                        }
                    }
                }
            }
        }
        found.sort_by(|a, b| (&a.key, a.txn).cmp(&(&b.key, b.txn)));
        (found, is_new)
    }

    /// A strong locker has ended.
    pub(crate) fn reopen(&self, locker: TxnId) {
        let mut closed = self.closed.lock();
        closed.retain(|(_, known), _| *known != locker);
        self.closed_count.store(closed.len(), Ordering::SeqCst);
    }
}

impl Client {
    /// Whether a statement outside any transaction may use a relation in a weak mode without a lock.
    pub fn is_open(&self, object: LockedObject, modes: ObjectModes) -> bool {
        !self.inner.fast_path.is_closed(TxnId::default(), object, modes)
    }

    /// Closes the fast path on every node that answers.
    pub(crate) async fn close_fast_paths(&self, locks: Vec<kv::HeldLock>) -> Result<()> {
        let close = kv::CloseFastPath { locks, node: self.node() };
        let others = self.inner.transport.others().into_iter().map(|node| {
            let body = request::Body::CloseFastPath(close.clone());
            async move {
                if timeout(ANSWER_TIME_MAX, self.exchange(node, kv::Header::default(), body)).await.is_err() {
                    tracing::warn!(%node, "a node did not close its fast path in time: DDL may not wait for its readers");
                }
            }
        });
        tokio::join!(fork(self.close_fast_path(&close)), join_all(others)).0
    }

    /// Serves the request of another node.
    #[boxed::future]
    pub async fn answer_close_fast_path(&self, close: &kv::CloseFastPath) -> kv::Response {
        if let Err(error) = self.close_fast_path(close).await {
            tracing::warn!(%error, "could not transfer fast-path locks: DDL will not wait for this node's readers");
        }
        kv::Response { body: Some(response::Body::Done(kv::Done {})), ..kv::Response::default() }
    }

    async fn close_fast_path(&self, close: &kv::CloseFastPath) -> Result<()> {
        let Some(locker) = close.locks.first().map(|lock| TxnId(lock.txn)) else { return Ok(()) };
        let wanted = |lock: &kv::HeldLock| LockedObject::from_key(&lock.key).zip(ObjectModes::from_code(lock.mode));
        let (found, is_new) = self.inner.fast_path.close(locker, &close.locks.iter().filter_map(wanted).collect());
        if is_new && close.node != self.node() {
            tokio::spawn(self.clone().reopen_after(locker, NodeId(close.node)));
        }
        let request = kv::LockObjects { locks: found.clone(), wait: WaitPolicy::Skip.into(), ..Default::default() };
        self.lock_objects(TxnId::default(), request, |_| {}).await?;
        // The release of one that has ended meanwhile may have come before its lock.
        for lock in found.iter().filter(|lock| !self.inner.fast_path.has(TxnId(lock.txn))) {
            self.release(TxnId(lock.txn), &lock.key).await?;
        }
        Ok(())
    }

    async fn reopen_after(self, locker: TxnId, coordinator: NodeId) {
        let (mut pause, mut unanswered) = (ASK_AFTER.0, 0);
        while unanswered < UNANSWERED_MAX {
            sleep(pause).await;
            pause = (pause * 2).min(ASK_AFTER.1);
            match timeout(ANSWER_TIME_MAX, self.find_ended(coordinator, NodeId(self.node()), &[locker])).await {
                Ok(Some(ended)) if ended.is_empty() => unanswered = 0,
                Ok(Some(_)) => break,
                Ok(None) | Err(_) => unanswered += 1,
            }
        }
        self.inner.fast_path.reopen(locker);
    }
}

#[cfg(test)]
mod tests {
    use proto::ObjectMode::{AccessShare, RowExclusive, Share};

    use super::*;

    #[test]
    fn closing_transfers_and_refuses_only_what_conflicts() {
        let (path, table) = (FastPath::default(), LockedObject::relation(5, 20_000));
        assert!(path.take(TxnId(1), table, AccessShare.into()) && path.take(TxnId(2), table, RowExclusive.into()));
        let (found, _) = path.close(TxnId(3), &[(table, Share.into())].into());
        assert_eq!(found, [held_lock(TxnId(2), table, RowExclusive.into())]);
        assert!(path.take(TxnId(4), table, AccessShare.into()) && !path.take(TxnId(4), table, RowExclusive.into()));
        assert_eq!((path.end(TxnId(1)), path.end(TxnId(2))), (Vec::new(), vec![table]));
        path.reopen(TxnId(3));
        assert!(path.take(TxnId(4), table, RowExclusive.into()));
    }
}
