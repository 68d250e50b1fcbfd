//! Taking locks back to what they were: after a rollback to a savepoint, and before a wait that must hold nobody up.
//!
//! The prior state is noted before a request is sent, since one that fails may have been granted in part.
//!
//! A release is not acknowledged. If it is lost, the lock stays until the transaction ends. So it does if the release arrives
//! after a later request for locks.

use std::collections::BTreeMap;

use ahash::AHashSet;
use bytes::Bytes;
use proto::{
    ClusterVersion, HeldMode, NodeId, TableMode, is_in_table,
    kv::{self, LockMode},
    table_id, table_part, table_prefix,
};

use crate::Txn;

/// Keys of one request.
const RELEASED_KEYS_MAX: usize = 4096;

/// How a row or a table was locked, if at all.
type Prior = Option<HeldMode>;

/// Keys of rows and tables, each with its lock before a request for a stronger one. A key's first entry counts.
#[derive(Debug, Default)]
pub struct PriorLocks(Vec<(Bytes, Prior)>);

impl PriorLocks {
    /// Rows with the modes that they are to be left in.
    pub(crate) fn of_rows(mut rows: Vec<(Bytes, Option<LockMode>)>) -> Self {
        rows.sort_unstable();
        Self(rows.into_iter().map(|(key, mode)| (key, mode.map(HeldMode::Row))).collect())
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn split_off(&mut self, at: usize) -> Self {
        Self(self.0.split_off(at.min(self.0.len())))
    }

    /// Leaves out some rows, and the tables that must stay shared for them.
    pub fn without(mut self, stays: impl Fn(&Bytes) -> bool) -> Self {
        let staying = self.0.iter().map(|(key, _)| key).filter(|key| is_in_table(key) && stays(key));
        let tables: AHashSet<Bytes> = staying.map(table_prefix).collect();
        self.0.retain(|(key, _)| !is_in_table(key) || !stays(key));
        let writing = HeldMode::Table(TableMode::Writing);
        for (_, prior) in self.0.iter_mut().filter(|(key, _)| tables.contains(key)) {
            *prior = Some(prior.map_or(writing, |prior| prior.with(writing)));
        }
        self
    }
}

impl Txn {
    /// The present locks on those keys that a request for `mode` would change.
    pub fn prior_locks<'k>(&self, keys: impl IntoIterator<Item = &'k Bytes>, mode: LockMode) -> PriorLocks {
        let prior = |key: &Bytes| match self.locks.rows.get(key).map(|grant| grant.mode) {
            None => Some((key.clone(), None)),
            Some(held) => (held.with(mode) != held).then(|| (key.clone(), Some(held.into()))),
        };
        PriorLocks(keys.into_iter().filter_map(prior).collect())
    }

    /// Notes for the open savepoints that rows are about to be locked, and their tables shared.
    pub(crate) fn log_rows(&mut self, keys: &[Bytes], mode: LockMode) {
        if self.buffer.has_savepoints() {
            for rows in keys.chunk_by(|a, b| table_part(a) == table_part(b)) {
                self.log_table(&rows[0], mode.table_mode());
            }
            let prior = self.prior_locks(keys, mode);
            self.locks.log.0.extend(prior.0);
        }
    }

    /// The same for the table of a key.
    pub(crate) fn log_table(&mut self, key: &Bytes, mode: TableMode) {
        if self.buffer.has_savepoints() {
            let prior = self.prior_tables([key], mode);
            self.locks.log.0.extend(prior.0);
        }
    }

    /// The present locks on the keys' tables that a request for `mode` would change.
    pub(crate) fn prior_tables<'k>(&self, keys: impl IntoIterator<Item = &'k Bytes>, mode: TableMode) -> PriorLocks {
        let held = keys.into_iter().filter(|key| table_id(key).is_some()).map(|key| (key, self.locks.tables.get(key)));
        let changed = held.filter(|(_, held)| held.is_none_or(|held| held.with(mode) != held));
        PriorLocks(changed.map(|(key, held)| (table_prefix(key), held.map(HeldMode::Table))).collect())
    }

    /// Keeps the lock on a row that was locked for a write which will not come, as a locking read would have it.
    #[boxed::future]
    pub async fn only_lock(&mut self, key: &Bytes) {
        let Some(grant) = self.locks.rows.get(key) else { return };
        let mode = grant.mode.only_locking();
        self.restore_locks(PriorLocks(vec![(key.clone(), Some(mode.into()))])).await;
    }

    /// Takes locks back to what they were. Those that a buffered write needs stay.
    pub async fn restore_locks(&mut self, prior: PriorLocks) {
        // A node of the first release can weaken a lock to a share only.
        let can_weaken = self.client.cluster_version() >= ClusterVersion::SELF_SHARDING;
        let mut seen = AHashSet::new();
        let mut requests: BTreeMap<(NodeId, Option<u32>), Vec<Bytes>> = BTreeMap::new();
        for (key, prior) in prior.0 {
            let is_needed = self.buffer.get(&key).is_some() && prior != Some(LockMode::NoKeyUpdate.into());
            if !seen.insert(key.clone()) || is_needed || (prior.is_some() && !can_weaken) {
                continue;
            }
            self.forget_lock(&key, prior);
            if self.locks.prefetched.contains(&key) {
                continue;
            }
            let nodes =
                if is_in_table(&key) { vec![self.client.ranges().route(&key).node] } else { self.locks.sites.known() };
            for node in nodes {
                requests.entry((node, prior.map(HeldMode::code))).or_default().push(key.clone());
            }
        }
        let mut releases = Vec::new();
        for ((node, keep_mode), keys) in requests {
            let kept = keep_mode.and_then(HeldMode::from_code);
            let release = |keys: &[Bytes]| (node, self.locks.sites.release_of(keys.to_vec(), kept));
            releases.extend(keys.chunks(RELEASED_KEYS_MAX).map(release));
        }
        self.client.send_releases(self.id, releases).await;
    }

    fn forget_lock(&mut self, key: &Bytes, prior: Prior) {
        if let Some(HeldMode::Row(mode)) = prior {
            self.locks.rows.entry(key.clone()).and_modify(|grant| grant.mode = mode);
        } else if is_in_table(key) {
            self.locks.rows.remove(key);
        } else if let Some(table) = table_id(key) {
            self.locks.tables.restore(key, if let Some(HeldMode::Table(mode)) = prior { Some(mode) } else { None });
            let kept = self.locks.tables.strongest(table);
            if kept < Some(TableMode::Frozen) {
                self.locks.exclusive.release(table);
            }
            let least = |guard: &kv::Guard| if guard.only_locks { TableMode::Locking } else { TableMode::Writing };
            self.guards.retain(|guard| guard.table != table || kept >= Some(least(guard)));
        }
    }
}
