//! A transaction's locks, as its coordinator knows them.
//!
//! # Invariant
//! Of two transactions with conflicting locks, at most one commits as if it had held its lock. A lock lives in some node's memory and
//! can be lost, so every commit proves that each of its locks was held from the grant to the commit point, or fails with 40001:
//!
//! | Lock | Proof |
//! |---|---|
//! | On a written key | Its shard finds the tenure of the grant, in the request that replaces the lock by a version or an intent. |
//! | On any other row or object at a shard | The same. Unless that request is the commit, the shard stores the lock until the end. |
//! | By the [fast path](fast_path) | The [node's lease](crate::node_lease) is still in the epoch of the grant. |
//! | On a table's [rows as a whole](exclusive) | No row was written since the grant. Its holder also has a lock on the object. |

pub(crate) mod exclusive;
pub(crate) mod fast_path;
pub(crate) mod objects;
pub(crate) mod prefetch;
mod prior;
pub(crate) mod proof;
pub(crate) mod releasing;
mod requests;
pub(crate) mod rows;
mod session;
pub(crate) mod sites;
mod table_modes;
mod tables;

use ahash::AHashMap;
use bytes::Bytes;
use proto::{LOCKED_ELSEWHERE, kv};

use self::{
    exclusive::ExclusiveLocks, objects::ObjectLocks, prefetch::Prefetched, rows::Grant, sites::LockSites,
    table_modes::TableLocks,
};
pub use self::{
    prefetch::{Lookahead, Prefetch, WantedLocks},
    prior::PriorLocks,
    rows::{LockedRow, RowLock},
};
use crate::buffer::Buffered;

/// All that a transaction has locked.
#[derive(Default)]
pub(crate) struct Locks {
    pub(crate) rows: AHashMap<Bytes, Grant>,
    pub(crate) prefetched: Prefetched,
    pub(crate) objects: ObjectLocks,
    pub(crate) tables: TableLocks,
    /// Spans of tables that others are kept from.
    pub(crate) exclusive: ExclusiveLocks,
    /// What was locked how before each request since the oldest open savepoint.
    pub(crate) log: PriorLocks,
    pub(crate) sites: LockSites,
}

impl Locks {
    /// A write as requests carry it, with the lock on its key, which is taken out.
    pub(crate) fn take_write(&mut self, (key, buffered): (Bytes, Buffered)) -> kv::Write {
        let unlocked = (if buffered.guarded { LOCKED_ELSEWHERE } else { 0 }, 0);
        let (locked_version, tenure) = self.rows.remove(&key).map_or(unlocked, |grant| (grant.version, grant.tenure));
        kv::Write { key, value: buffered.value, locked_version, tenure }
    }

    /// The keys of the locks that shards have to vouch for.
    pub(crate) fn claimed_keys(&self) -> impl Iterator<Item = Bytes> {
        self.rows.keys().cloned().chain(self.objects.claims().map(|claim| claim.key))
    }

    /// Takes out those locks, in key order, once the writes have taken theirs.
    pub(crate) fn take_claims(&mut self) -> Vec<kv::LockedKey> {
        let row = |(key, Grant { version, tenure, .. })| kv::LockedKey { key, locked_version: version, tenure };
        let rows = std::mem::take(&mut self.rows).into_iter().map(row);
        let mut claims: Vec<kv::LockedKey> = rows.chain(self.objects.claims()).collect();
        claims.sort_unstable_by(|a, b| (&a.key, a.tenure).cmp(&(&b.key, b.tenure)));
        claims.dedup();
        claims
    }
}
