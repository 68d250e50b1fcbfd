//! A transaction's locks on objects of the catalog.
//!
//! They make transactions wait for each other as in PostgreSQL, and no commit relies on them: a failed leader loses them unnoticed.
//! Rows are protected by their own locks, and changes of the catalog are validated when they commit.

use std::sync::atomic::Ordering;

use ahash::AHashMap;
use proto::{
    ClusterVersion, LockedObject, NodeId, ObjectModes, TxnId,
    kv::{self, WaitPolicy, request},
};

use crate::{Attempts, Client, Prefetch, Result, Txn, client::Routed};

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
}

impl ObjectLocks {
    /// A position to roll back to.
    pub(crate) fn mark(&self) -> usize {
        self.log.len()
    }

    fn of(&self, object: LockedObject) -> ObjectModes {
        self.held.get(&object).copied().unwrap_or_default()
    }

    fn add(&mut self, object: LockedObject, modes: ObjectModes) {
        let held = self.held.entry(object).or_default();
        *held = held.with(modes);
    }
}

pub(crate) fn held_lock(txn: TxnId, object: LockedObject, modes: ObjectModes) -> kv::HeldLock {
    kv::HeldLock { key: object.key(), txn: txn.0, mode: modes.code() }
}

impl Txn {
    /// Whether it has these locks.
    pub fn holds_object(&self, object: LockedObject, modes: ObjectModes) -> bool {
        self.objects.of(object).contains(modes)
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
        if self.objects.of(object).is_empty() && storage.is_some_and(|storage| self.tables.strongest(storage).is_some())
        {
            return Ok(());
        }
        Box::pin(self.lock_objects([(object, modes)], WaitPolicy::Block, timeout_ms)).await.map(drop)
    }

    /// Takes a weak lock on a relation by the [fast path](crate::fast_path). Answers false if that is closed.
    pub fn lock_fast(&mut self, object: LockedObject, modes: ObjectModes) -> bool {
        debug_assert!(ObjectModes::WEAK.contains(modes));
        let modes = modes.without(self.objects.of(object));
        let is_taken = self.client.inner.fast_path.take(self.id, object, modes);
        if is_taken {
            self.objects.log.push(Taken { object, modes, is_fast: true });
            self.objects.add(object, modes);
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
        let missing = locks.into_iter().map(|(object, modes)| (object, modes.without(self.objects.of(object))));
        let mut missing: Vec<_> = missing.filter(|(_, modes)| !modes.is_empty()).collect();
        if missing.is_empty() || self.client.cluster_version() < ClusterVersion::OBJECT_LOCKS {
            return Ok(false);
        }
        Prefetch::of(self).end().await;
        // Of several modes the strongest comes first, as an upgrade could deadlock.
        missing.sort_unstable_by_key(|(object, modes)| (*object, std::cmp::Reverse(*modes)));
        // Logged first: a request that fails may have been granted in part.
        self.objects.log.extend(missing.iter().map(|(object, modes)| Taken {
            object: *object,
            modes: *modes,
            is_fast: false,
        }));
        let (client, id) = (self.client.clone(), self.id);
        let wire = |(object, modes): &(LockedObject, ObjectModes)| held_lock(id, *object, *modes);
        let is_strong = |(object, modes): &&(LockedObject, ObjectModes)| {
            object.class == LockedObject::RELATION && modes.conflicts(ObjectModes::WEAK)
        };
        let strong: Vec<kv::HeldLock> = missing.iter().filter(is_strong).map(wire).collect();
        if let Some(first) = strong.first() {
            // From here on, nodes that ask are told that it runs.
            self.lock_spans.note(&client, id, client.ranges().route(&first.key).node);
            self.objects.has_closed = true;
            client.close_fast_paths(strong).await?;
        }
        if wait != WaitPolicy::Block {
            client.inner.releasing.wait(None).await;
        }
        let (locks, beside) = (missing.iter().map(wire).collect(), self.beside.load(Ordering::Relaxed));
        let request = kv::LockObjects { locks, wait: wait.into(), timeout_ms, beside };
        client.lock_objects(id, request, |node| self.lock_spans.note(&client, id, node)).await?;
        missing.into_iter().for_each(|(object, modes)| self.objects.add(object, modes));
        Ok(true)
    }

    /// Gives back the locks on objects that were taken since a mark.
    pub(crate) async fn release_objects_since(&mut self, mark: usize) {
        let undone = self.objects.log.split_off(mark.min(self.objects.mark()));
        let transferred =
            self.client.inner.fast_path.give_back(self.id, undone.iter().filter(|one| one.is_fast).count());
        for Taken { object, modes, .. } in &undone {
            self.objects.held.entry(*object).and_modify(|held| *held = held.without(*modes));
        }
        let at_shard = undone.iter().filter(|one| !one.is_fast || transferred.contains(&one.object));
        let mut left: Vec<_> = at_shard.map(|one| (self.objects.of(one.object), one.object)).collect();
        left.sort_unstable();
        left.dedup();
        for same in left.chunk_by(|a, b| a.0 == b.0).flat_map(|same| same.chunks(LOCKS_MAX)) {
            self.client.release_objects(self.id, same.iter().map(|(_, object)| *object).collect(), same[0].0).await;
        }
    }

    /// Ends its fast-path locks. The answer, if any, releases those that were transferred; the others go with its row locks.
    pub(crate) fn end_fast_path(&mut self) -> Option<impl Future<Output = ()> + use<>> {
        let (objects, fast_path) = (std::mem::take(&mut self.objects), &self.client.inner.fast_path);
        if objects.has_closed {
            fast_path.reopen(self.id);
        }
        let transferred = if objects.held.is_empty() { Vec::new() } else { fast_path.end(self.id) };
        let (client, id) = (!transferred.is_empty()).then(|| (self.client.clone(), self.id))?;
        Some(Box::pin(async move { client.release_objects(id, transferred, ObjectModes::default()).await }))
    }
}

impl Client {
    /// Sends a request to the shards of its keys. `note` hears of each node before it is asked.
    pub(crate) async fn lock_objects(
        &self,
        txn: TxnId,
        mut request: kv::LockObjects,
        mut note: impl FnMut(NodeId),
    ) -> Result<()> {
        let (locks, mut attempts) = (std::mem::take(&mut request.locks), Attempts::default());
        let mut left = &locks[..];
        while let Some(first) = left.first() {
            let route = self.ranges().route(&first.key).clone();
            let count = left.iter().take(LOCKS_MAX).take_while(|lock| route.contains(&lock.key)).count();
            note(route.node);
            let part = kv::LockObjects { locks: left[..count].to_vec(), ..request.clone() };
            match self.send(&route, txn, request::Body::LockObjects(part)).await? {
                Routed::Done(_) => left = &left[count..],
                Routed::Stale(reason) => self.reroute(&mut attempts, reason).await?,
            }
        }
        Ok(())
    }

    /// Leaves a transaction no more than `kept`. If the request is lost, the locks stay until the transaction is found to have ended.
    async fn release_objects(&self, txn: TxnId, objects: Vec<LockedObject>, kept: ObjectModes) {
        let keys: Vec<_> = objects.into_iter().map(LockedObject::key).collect();
        let node_of = |key: &[u8]| self.ranges().route(key).node;
        for keys in keys.chunk_by(|a, b| node_of(a) == node_of(b)) {
            let keep_mode = (!kept.is_empty()).then(|| kept.code());
            let release = kv::ReleaseLocks {
                keys: keys.to_vec(),
                keep_share: keep_mode.is_some(),
                keep_mode,
                ..Default::default()
            };
            let header = kv::Header { txn: txn.0, ..kv::Header::default() };
            self.exchange(node_of(&keys[0]), header, request::Body::ReleaseLocks(release)).await;
        }
    }
}
