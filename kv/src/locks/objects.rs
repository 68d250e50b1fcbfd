//! A transaction's locks on objects of the catalog.
//!
//! They make transactions wait for each other as in PostgreSQL. Weak locks on relations take the [fast path](super::fast_path), and all
//! others are kept by the leader of the system range.

use std::{sync::atomic::Ordering, time::Duration};

use ahash::AHashMap;
use proto::{
    ClusterVersion, HeldMode, LockedObject, NodeId, ObjectModes, TxnId,
    kv::{self, WaitPolicy, request, response},
};
use tokio::time::Instant;

use super::fast_path::Closing;
use crate::{Attempts, Client, Error, Prefetch, Result, Txn, client::Routed};

/// How often a strong lock is given back because fast-path locks were not in the shard's table. That takes a lost leader, or another
/// strong locker at the same moment.
const ROUNDS_MAX: u32 = 1000;
/// Locks of one request.
const LOCKS_MAX: usize = 4096;

#[derive(Default)]
pub(crate) struct ObjectLocks {
    held: AHashMap<LockedObject, ObjectModes>,
    /// Every request, in order.
    log: Vec<Taken>,
    /// It has closed the fast path for something.
    has_closed: bool,
}

struct Taken {
    object: LockedObject,
    /// Those that it did not hold before.
    modes: ObjectModes,
    is_fast: bool,
    /// That of the lock at the shard, if the commit has to prove it.
    tenure: Option<u64>,
}

/// Objects with the modes that are wanted, in the order in which they are locked.
type Wanted = [(LockedObject, ObjectModes)];

impl ObjectLocks {
    /// A position to roll back to.
    pub(crate) fn mark(&self) -> usize {
        self.log.len()
    }

    fn of(&self, object: LockedObject) -> ObjectModes {
        self.held.get(&object).copied().unwrap_or_default()
    }

    /// The locks that the shard has to vouch for.
    pub(super) fn claims(&self) -> impl Iterator<Item = kv::LockedKey> {
        let claim =
            |taken: &Taken| Some(kv::LockedKey { tenure: taken.tenure?, key: taken.object.key(), locked_version: 0 });
        self.log.iter().filter_map(claim)
    }

    fn add(&mut self, object: LockedObject, modes: ObjectModes) {
        let held = self.held.entry(object).or_default();
        *held = held.with(modes);
    }
}

pub(crate) fn held_lock(txn: TxnId, object: LockedObject, modes: ObjectModes) -> kv::HeldLock {
    kv::HeldLock { key: object.key(), txn: txn.0, mode: modes.code(), tenure: 0 }
}

impl Txn {
    /// Whether it has these locks.
    pub fn holds_object(&self, object: LockedObject, modes: ObjectModes) -> bool {
        self.locks.objects.of(object).contains(modes)
    }

    /// Takes a weak lock on a relation whose rows lie in `storage`, after a wait for whoever has closed the fast path.
    pub async fn lock_weakly(
        &mut self,
        (object, storage): (LockedObject, Option<u32>),
        modes: ObjectModes,
        timeout_ms: u32,
    ) -> Result<()> {
        if self.holds_object(object, modes) || self.lock_fast(object, modes) {
            return Ok(());
        }
        // It has come to the rows through another relation. The strong locker waits for these, so waiting here would deadlock.
        if self.locks.objects.of(object).is_empty()
            && storage.is_some_and(|storage| self.locks.tables.strongest(storage).is_some())
        {
            return Ok(());
        }
        Box::pin(self.lock_objects([(object, modes)], WaitPolicy::Block, timeout_ms)).await.map(drop)
    }

    /// Takes a weak lock on a relation by the [fast path](super::fast_path). Answers false if that is closed.
    pub fn lock_fast(&mut self, object: LockedObject, modes: ObjectModes) -> bool {
        debug_assert!(ObjectModes::WEAK.contains(modes));
        let modes = modes.without(self.locks.objects.of(object));
        let Some(epoch) = self.client.inner.lease.known_epoch() else { return false };
        let is_taken =
            *self.lease_epoch.get_or_insert(epoch) == epoch && self.client.inner.fast_path.take(self.id, object, modes);
        if is_taken {
            self.locks.objects.log.push(Taken { object, modes, is_fast: true, tenure: None });
            self.locks.objects.add(object, modes);
        }
        is_taken
    }

    /// Locks objects at the shard, in their order. Answers whether any lock is new. A cluster of the first release has no such locks.
    pub async fn lock_objects(
        &mut self,
        locks: impl IntoIterator<Item = (LockedObject, ObjectModes)>,
        wait: WaitPolicy,
        timeout_ms: u32,
    ) -> Result<bool> {
        let missing = locks.into_iter().map(|(object, modes)| (object, modes.without(self.locks.objects.of(object))));
        let mut missing: Vec<_> = missing.filter(|(_, modes)| !modes.is_empty()).collect();
        if missing.is_empty() || self.client.cluster_version() < ClusterVersion::OBJECT_LOCKS {
            return Ok(false);
        }
        Prefetch::of(self).end().await;
        // Of several modes the strongest comes first, as an upgrade could deadlock.
        missing.sort_unstable_by_key(|(object, modes)| (*object, std::cmp::Reverse(*modes)));
        if wait != WaitPolicy::Block {
            self.client.inner.releasing.wait(None).await;
        }
        let strong = missing.iter().filter(|(object, modes)| object.is_strong(*modes));
        let strong: Vec<kv::HeldLock> = strong.map(|(object, modes)| held_lock(self.id, *object, *modes)).collect();
        match strong.is_empty() {
            true => self.request_objects(&missing, wait, timeout_ms).await?,
            false => Box::pin(self.lock_strongly(&missing, strong, wait, timeout_ms)).await?,
        }
        missing.into_iter().for_each(|(object, modes)| self.locks.objects.add(object, modes));
        Ok(true)
    }

    /// Locks objects, some of them in modes that conflict with the fast path.
    async fn lock_strongly(
        &mut self,
        wanted: &Wanted,
        strong: Vec<kv::HeldLock>,
        wait: WaitPolicy,
        timeout_ms: u32,
    ) -> Result<()> {
        let (client, began, key) = (self.client.clone(), Instant::now(), strong[0].key.clone());
        // From here on, nodes that ask are told that it runs.
        self.locks.sites.note(&client, self.id, client.ranges().route(&key).node);
        self.locks.objects.has_closed = true;
        let closing = Closing { client: &client, locks: strong };
        if client.cluster_version() < ClusterVersion::NODE_LEASES {
            closing.transfer(None).await?;
            return self.request_objects(wanted, wait, timeout_ms).await;
        }
        let mark = self.locks.objects.mark();
        for round in 0..ROUNDS_MAX {
            let left_ms =
                u32::try_from(began.elapsed().as_millis()).map_or(0, |spent| timeout_ms.saturating_sub(spent));
            // Mostly nobody is in the way. Otherwise it waits at the shard, which then has to know of all that it waits for.
            let locked = match round {
                0 => self.request_objects(wanted, WaitPolicy::Nowait, 0).await,
                _ if timeout_ms > 0 && left_ms == 0 => return Err(Error::LockTimeout { key }),
                _ => self.request_objects(wanted, wait, left_ms).await,
            };
            match locked {
                Ok(()) if closing.finds_no_holder(round > 0).await? => return Ok(()),
                Ok(()) | Err(Error::LockNotAvailable { .. }) => self.release_objects_since(mark).await,
                Err(error) => return Err(error),
            }
            if wait != WaitPolicy::Block {
                break;
            }
            closing.transfer((timeout_ms > 0).then(|| began + Duration::from_millis(timeout_ms.into()))).await?;
            pause::task("strong lock: between the transfer and the wait").await;
        }
        Err(Error::LockNotAvailable { key })
    }

    async fn request_objects(&mut self, wanted: &Wanted, wait: WaitPolicy, timeout_ms: u32) -> Result<()> {
        // Logged first: a request that fails may have been granted in part.
        let mark = self.locks.objects.mark();
        let taken = |(object, modes): &(LockedObject, ObjectModes)| Taken {
            object: *object,
            modes: *modes,
            is_fast: false,
            tenure: None,
        };
        self.locks.objects.log.extend(wanted.iter().map(taken));
        let (client, id, beside) = (self.client.clone(), self.id, self.beside.load(Ordering::Relaxed));
        let locks = wanted.iter().map(|(object, modes)| held_lock(id, *object, *modes)).collect();
        let request = kv::LockObjects { locks, wait: wait.into(), timeout_ms, beside, sequence: 0 };
        let note = |node| {
            self.locks.sites.note(&client, id, node);
            self.locks.sites.sequence()
        };
        let tenures = client.lock_objects(id, request, note).await?;
        if client.cluster_version() >= ClusterVersion::NODE_LEASES {
            self.locks.objects.log[mark..].iter_mut().zip(tenures).for_each(|(taken, tenure)| taken.tenure = tenure);
        }
        Ok(())
    }

    /// For a transaction that is to outlive its session: has the shard keep all its locks on relations, and gives back the others.
    pub(crate) async fn detach_objects(&mut self) -> Result<()> {
        let mut kept: Vec<(LockedObject, ObjectModes)> =
            self.locks.objects.held.iter().map(|(object, modes)| (*object, *modes)).collect();
        kept.retain(|(object, modes)| object.class == LockedObject::RELATION && !modes.is_empty());
        kept.sort_unstable();
        if self.client.cluster_version() < ClusterVersion::NODE_LEASES {
            kept.clear();
        }
        self.request_objects(&kept, WaitPolicy::Block, 0).await?;
        self.check_lease().await?;
        let objects = &mut self.locks.objects;
        let is_kept = |taken: &Taken| kept.binary_search_by_key(&taken.object, |(object, _)| *object).is_ok();
        let (mut log, others): (Vec<_>, Vec<_>) = std::mem::take(&mut objects.log).into_iter().partition(is_kept);
        log.retain(|taken| !taken.is_fast);
        let mark = log.len();
        objects.log = log.into_iter().chain(others).collect();
        self.release_objects_since(mark).await;
        self.client.inner.fast_path.end(self.id);
        if std::mem::take(&mut self.locks.objects.has_closed) {
            self.client.reopen_later(self.id);
        }
        Ok(())
    }

    /// Gives back the locks on objects that were taken since a mark.
    pub(crate) async fn release_objects_since(&mut self, mark: usize) {
        let undone = self.locks.objects.log.split_off(mark.min(self.locks.objects.mark()));
        let transferred =
            self.client.inner.fast_path.give_back(self.id, undone.iter().filter(|one| one.is_fast).count());
        for Taken { object, modes, .. } in &undone {
            self.locks.objects.held.entry(*object).and_modify(|held| *held = held.without(*modes));
        }
        let at_shard = undone.iter().filter(|one| !one.is_fast || transferred.contains(&one.object));
        let mut left: Vec<_> = at_shard.map(|one| (self.locks.objects.of(one.object), one.object)).collect();
        left.sort_unstable();
        left.dedup();
        for same in left.chunk_by(|a, b| a.0 == b.0).flat_map(|same| same.chunks(LOCKS_MAX)) {
            let kept = (!same[0].0.is_empty()).then_some(HeldMode::Object(same[0].0));
            let release = self.locks.sites.release_of(same.iter().map(|(_, object)| object.key()).collect(), kept);
            self.client.release_objects(self.id, release).await;
        }
    }

    /// Ends its fast-path locks. The answer, if any, releases those that were transferred; the others go with its row locks.
    pub(crate) fn end_fast_path(&mut self) -> Option<impl Future<Output = ()> + use<>> {
        let (objects, fast_path) = (std::mem::take(&mut self.locks.objects), &self.client.inner.fast_path);
        if objects.has_closed {
            fast_path.reopen(self.id);
        }
        let transferred = if objects.held.is_empty() { Vec::new() } else { fast_path.end(self.id) };
        let (client, id) = (!transferred.is_empty()).then(|| (self.client.clone(), self.id))?;
        let release =
            kv::ReleaseLocks { keys: transferred.into_iter().map(LockedObject::key).collect(), ..Default::default() };
        Some(Box::pin(async move { client.release_objects(id, release).await }))
    }
}

impl Client {
    /// Sends a request to the shards of its keys, and answers the tenures of its locks; `None` for a refused transfer. `note` hears of
    /// each node before it is asked, and numbers the request.
    pub(super) async fn lock_objects(
        &self,
        txn: TxnId,
        mut request: kv::LockObjects,
        mut note: impl FnMut(NodeId) -> u64,
    ) -> Result<Vec<Option<u64>>> {
        let (locks, mut attempts) = (std::mem::take(&mut request.locks), Attempts::of_lock_wait());
        let (mut left, mut tenures) = (&locks[..], Vec::with_capacity(locks.len()));
        while let Some(first) = left.first() {
            let route = self.ranges().route(&first.key).clone();
            let count = left.iter().take(LOCKS_MAX).take_while(|lock| route.contains(&lock.key)).count();
            let part = kv::LockObjects { locks: left[..count].to_vec(), sequence: note(route.node), ..request.clone() };
            match self.send(&route, txn, request::Body::LockObjects(part)).await? {
                Routed::Done(answer) => {
                    if let response::Body::Lock(kv::LockResult { rows, tenure }) = answer {
                        let of = |row: kv::LockedRow| {
                            row.locked.then_some(if row.tenure == 0 { tenure } else { row.tenure })
                        };
                        tenures.extend(rows.into_iter().map(of));
                    }
                    left = &left[count..];
                }
                Routed::Stale(reason) => self.reroute(&mut attempts, reason).await?,
            }
        }
        Ok(tenures)
    }

    /// If the request is lost, the locks stay until the transaction is found to have ended.
    async fn release_objects(&self, txn: TxnId, release: kv::ReleaseLocks) {
        let shard_of = |key: &[u8]| self.ranges().route(key).shard;
        for keys in release.keys.chunk_by(|a, b| shard_of(a) == shard_of(b)) {
            let part = request::Body::ReleaseLocks(kv::ReleaseLocks { keys: keys.to_vec(), ..release.clone() });
            let header = kv::Header { txn: txn.0, ..kv::Header::default() };
            let node = self.ranges().route(&keys[0]).node;
            self.exchange(node, header, part).await;
        }
    }
}
