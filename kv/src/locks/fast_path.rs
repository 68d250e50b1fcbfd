//! Fast-path locks: the weak locks of queries and DML on relations, which stay in this process's memory.
//!
//! Weak modes do not conflict with each other, so they need not reach the lock table until somebody wants a strong one. Once the shard
//! has granted that, its holder *closes* the fast path of the relation on every node, which sends new requests to the shard from then on.
//! If a node has a conflicting lock, the locker gives its own back, has the nodes *transfer* theirs to the shard in their holders'
//! names, and asks again. So the strong locker pays, and waits and deadlocks are the shard's.
//!
//! # Invariants
//! * A strong lock counts once it is granted and afterwards no node has named a conflicting lock. A transferred lock is only
//!   a copy, which may be lost.
//! * A node that does not answer is passed over only once its [lease](crate::node_lease) has ended. Its holders cannot commit then,
//!   and it closes the path for all of the shard's strong locks before it takes a lock under its next lease.
//! * A path reopens only if the shard has said, after the last closing, that the locker has no strong lock.
//! * After a transfer it reopens only once the locker has ended too, or its node does not answer. Its request may still be on its way
//!   to the shard's queue, and later readers would pass it.

use std::{
    collections::{BTreeMap, HashMap},
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use proto::{
    ClusterVersion, LockedObject, NodeId, ObjectModes, TxnId,
    kv::{self, WaitPolicy, request, response},
};
use telemetry::round_trips::fork;
use tokio::time::{Instant, sleep, timeout};

use super::objects::held_lock;
use crate::{
    Attempts, Client, Result,
    client::{Routed, unexpected},
};

/// Parts of the set of holders, so that sessions do not wait for each other.
const PARTS: usize = 16;
/// How long a coordinator may take to say whether a strong locker has ended.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(1);
/// A node asks whether a strong locker has ended after the first time, and then less and less often.
const ASK_AFTER: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));
/// The first and the last pause before a locker looks again for holders that are ending.
const ENDING_PAUSES: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(512));
/// Between transfers that another strong locker is in the way of, and for how long they are repeated: well beyond all those pauses.
const TRANSFER_PAUSE: Duration = Duration::from_millis(10);
const TRANSFER_TIME_MAX: Duration = ENDING_PAUSES.1.saturating_mul(8);

#[derive(Default)]
pub(crate) struct FastPath {
    holders: [Mutex<HashMap<TxnId, Holder, ahash::RandomState>>; PARTS],
    /// What strong lockers have asked for.
    closed: Mutex<BTreeMap<(LockedObject, TxnId), ObjectModes>>,
    /// Locked before `closed`.
    closings: Mutex<BTreeMap<TxnId, Closings>>,
    /// The length of `closed`, which spares its lock while it is empty.
    closed_count: AtomicUsize,
}

/// How one strong locker has closed the path.
#[derive(Clone, Copy, Default, PartialEq)]
struct Closings {
    count: u64,
    /// The shard knew of its lock at the last one.
    is_at_shard: bool,
}

/// What a node knows of a strong locker when it closes the path.
#[derive(Clone, Copy)]
struct Locker {
    /// It runs at another node, or may.
    is_foreign: bool,
    /// The shard knows of its lock.
    is_at_shard: bool,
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

    /// Closes the path and answers the conflicting locks, and whether the locker is new here.
    fn close(
        &self,
        locker: TxnId,
        wanted: &BTreeMap<LockedObject, ObjectModes>,
        is_at_shard: bool,
    ) -> (Vec<kv::HeldLock>, bool) {
        let (mut closings, mut closed) = (self.closings.lock(), self.closed.lock());
        let own = closings.entry(locker).or_default();
        let is_new = own.count == 0;
        *own = Closings { count: own.count + 1, is_at_shard };
        for (object, modes) in wanted {
            let known = closed.entry((*object, locker)).or_default();
            *known = known.with(*modes);
        }
        self.closed_count.store(closed.len(), Ordering::SeqCst);
        drop((closed, closings));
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
        self.reopen_if(locker, |_| true);
    }

    /// The same depending on how it has closed the path. Answers whether that is open now.
    fn reopen_if(&self, locker: TxnId, is_over: impl FnOnce(Closings) -> bool) -> bool {
        let mut closings = self.closings.lock();
        if closings.get(&locker).is_some_and(|own| !is_over(*own)) {
            return false;
        }
        closings.remove(&locker);
        let mut closed = self.closed.lock();
        closed.retain(|(_, known), _| *known != locker);
        self.closed_count.store(closed.len(), Ordering::SeqCst);
        true
    }
}

/// A strong locker's requests to all nodes.
pub(super) struct Closing<'c> {
    pub(super) client: &'c Client,
    /// Those that it wants, of one transaction.
    pub(super) locks: Vec<kv::HeldLock>,
}

impl Closing<'_> {
    /// Closes the fast path after the shard has granted the locks. Answers whether no node has a conflicting one.
    ///
    /// If it `has_waited` for transferred locks, their holders get time to end. A commit releases the copy at the shard first, and giving the
    /// strong lock back would let the queue behind it pass.
    pub(super) async fn finds_no_holder(&self, has_waited: bool) -> Result<bool> {
        let mut pause = ENDING_PAUSES.0;
        while !self.send(true).await? {
            if !has_waited || pause > ENDING_PAUSES.1 {
                return Ok(false);
            }
            sleep(pause).await;
            pause *= 2;
        }
        Ok(true)
    }

    /// Closes it before, and has the conflicting locks brought to the shard.
    ///
    /// The shard refuses them while another locker has a strong lock that it is about to give back. Were this one to queue then, the
    /// two would pass that lock to and fro, and neither would ever be seen to wait for the holders.
    pub(super) async fn transfer(&self, deadline: Option<Instant>) -> Result<()> {
        let latest = Instant::now() + TRANSFER_TIME_MAX;
        let deadline = deadline.map_or(latest, |deadline| deadline.min(latest));
        // Binaries below that version do not tell what was refused.
        let is_told = self.client.cluster_version() >= ClusterVersion::NODE_LEASES;
        while !self.send(false).await? && is_told && Instant::now() < deadline {
            sleep(TRANSFER_PAUSE).await;
        }
        Ok(())
    }

    /// Answers whether no node has a conflicting lock, other than those that it has now brought to the shard.
    async fn send(&self, is_granted: bool) -> Result<bool> {
        let close = kv::CloseFastPath { locks: self.locks.clone(), node: self.client.node(), is_granted };
        let others = self.client.broadcast(request::Body::CloseFastPath(close.clone()));
        let (own, others) = tokio::join!(fork(self.client.close_fast_path(&close)), fork(others));
        let has_none =
            |answer: &response::Body| matches!(answer, response::Body::HeldLocks(held) if held.locks.is_empty());
        Ok(own?.is_empty() & others?.iter().all(has_none))
    }
}

impl Client {
    /// Whether a statement outside any transaction may use a relation in a weak mode without a lock.
    pub fn is_open(&self, object: LockedObject, modes: ObjectModes) -> bool {
        !self.inner.fast_path.is_closed(TxnId::default(), object, modes)
    }

    /// Serves the request of another node.
    #[boxed::future]
    pub async fn answer_close_fast_path(&self, close: &kv::CloseFastPath) -> kv::Response {
        let body = match self.close_fast_path(close).await {
            Ok(locks) => response::Body::HeldLocks(kv::HeldLocks { locks }),
            Err(error) => {
                response::Body::Failure(kv::Failure { kind: Some(kv::failure::Kind::Ambiguous(error.to_string())) })
            }
        };
        kv::Response { body: Some(body), ..kv::Response::default() }
    }

    /// Answers the conflicting locks that it has not brought to the shard.
    async fn close_fast_path(&self, close: &kv::CloseFastPath) -> Result<Vec<kv::HeldLock>> {
        let locker = Locker { is_foreign: close.node != self.node(), is_at_shard: close.is_granted };
        let found = self.close_for(&close.locks, locker);
        if close.is_granted {
            return Ok(found);
        }
        let request = kv::LockObjects { locks: found.clone(), wait: WaitPolicy::Skip.into(), ..Default::default() };
        let tenures = self.lock_objects(TxnId::default(), request, |_| 0).await?;
        // The release of one that has ended meanwhile may have come before its lock.
        for lock in found.iter().filter(|lock| !self.inner.fast_path.has(TxnId(lock.txn))) {
            self.release(TxnId(lock.txn), &lock.key).await?;
        }
        Ok(found.into_iter().zip(tenures).filter(|(_, tenure)| tenure.is_none()).map(|(lock, _)| lock).collect())
    }

    /// Closes the path for the locks of one transaction. One that runs here reopens it by itself.
    fn close_for(&self, locks: &[kv::HeldLock], Locker { is_foreign, is_at_shard }: Locker) -> Vec<kv::HeldLock> {
        let Some(locker) = locks.first().map(|lock| TxnId(lock.txn)) else { return Vec::new() };
        let mut wanted: BTreeMap<LockedObject, ObjectModes> = BTreeMap::new();
        for (object, modes) in
            locks.iter().filter_map(|lock| LockedObject::from_key(&lock.key).zip(ObjectModes::from_code(lock.mode)))
        {
            wanted.entry(object).and_modify(|known| *known = known.with(modes)).or_insert(modes);
        }
        let (found, is_new) = self.inner.fast_path.close(locker, &wanted, is_at_shard);
        if is_new && is_foreign {
            self.reopen_later(locker);
        }
        found
    }

    /// Closes the path for every strong lock that there is, under a new lease.
    pub(crate) async fn learn_strong_locks(&self) -> Result<()> {
        let mut locks = self.strong_locks(TxnId::default()).await?;
        locks.sort_by_key(|lock| lock.txn);
        let locker = Locker { is_foreign: true, is_at_shard: true };
        locks.chunk_by(|a, b| a.txn == b.txn).for_each(|of_one| drop(self.close_for(of_one, locker)));
        Ok(())
    }

    /// Those of one transaction, or of all.
    async fn strong_locks(&self, txn: TxnId) -> Result<Vec<kv::HeldLock>> {
        let (mut left, mut found, mut attempts) = (vec![LockedObject::relations()], Vec::new(), Attempts::default());
        while let Some(span) = left.pop() {
            let parts = self.ranges().routes(&span);
            for (route, part) in parts {
                let find = kv::FindStrongLocks { span: Some(part.clone()), txn: txn.0 };
                match self.send(&route, TxnId::default(), request::Body::FindStrongLocks(find)).await? {
                    Routed::Done(response::Body::HeldLocks(held)) => found.extend(held.locks),
                    Routed::Done(_) => return Err(unexpected("FindStrongLocks")),
                    Routed::Stale(reason) => {
                        left.push(part);
                        self.reroute(&mut attempts, reason).await?;
                    }
                }
            }
        }
        Ok(found)
    }

    /// Reopens the path once a locker has no strong lock any more.
    pub(super) fn reopen_later(&self, locker: TxnId) {
        let client = std::sync::Arc::downgrade(&self.inner);
        tokio::spawn(async move {
            let mut pause = ASK_AFTER.0;
            loop {
                sleep(pause).await;
                pause = (pause * 2).min(ASK_AFTER.1);
                let Some(client) = client.upgrade().map(|inner| Self { inner }) else { return };
                let Some(closings) = client.inner.fast_path.closings.lock().get(&locker).copied() else { return };
                if client.has_unlocked(locker, closings).await
                    && client.inner.fast_path.reopen_if(locker, |now| now == closings)
                {
                    return;
                }
            }
        });
    }

    async fn has_unlocked(&self, locker: TxnId, closings: Closings) -> bool {
        if self.cluster_version() < ClusterVersion::NODE_LEASES {
            return self.has_locker_ended(locker).await;
        }
        let locks = self.strong_locks(locker).await;
        let locks = locks.inspect_err(|error| tracing::debug!(%error, "the fast path stays closed for now"));
        locks.is_ok_and(|locks| locks.is_empty()) && (closings.is_at_shard || self.has_locker_ended(locker).await)
    }

    async fn has_locker_ended(&self, locker: TxnId) -> bool {
        let asked = [locker];
        let ended = self.find_ended(NodeId(locker.coordinator().node), NodeId(self.node()), &asked);
        // Without an answer it has gone with its node.
        !matches!(timeout(ANSWER_TIME_MAX, ended).await, Ok(Some(ended)) if ended.is_empty())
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
        let (found, _) = path.close(TxnId(3), &[(table, Share.into())].into(), false);
        assert_eq!(found, [held_lock(TxnId(2), table, RowExclusive.into())]);
        assert!(path.take(TxnId(4), table, AccessShare.into()) && !path.take(TxnId(4), table, RowExclusive.into()));
        assert_eq!((path.end(TxnId(1)), path.end(TxnId(2))), (Vec::new(), vec![table]));
        path.reopen(TxnId(3));
        assert!(path.take(TxnId(4), table, RowExclusive.into()));
    }
}
