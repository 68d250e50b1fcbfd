//! Whether a unique key is free, and the row in the way for ON CONFLICT.
//!
//! A row's own lock protects its index entries, whose keys are locked only by those who want them. So a taken entry is final only
//! once nobody changes its row. Whoever waits for that row holds no lock on the entry, because the row's writer may need it.

use ahash::AHashSet;
use bytes::Bytes;
use catalog::{
    IndexId,
    key::{self, PRIMARY_INDEX},
    row::is_unread,
};
use proto::kv::{LockMode, WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use super::{NewRow, RowChange, TableWriter, WriteEnv, entries::is_unchanged, yield_point};
use crate::eval;

/// The lock on a key that a row is to get. It does not hold up foreign key checks: they find the key as it is committed.
pub const CLAIM: LockMode = LockMode::NoKeyUpdate;

/// How often a key is looked at anew. Each round waits for the transaction in the way.
const ROUNDS_MAX: usize = 1000;

/// A row in the way of a new one. For DO UPDATE it is locked as for an update that leaves its keys alone.
#[derive(Debug)]
pub struct Conflict {
    pub row_key: Bytes,
    /// Its newest version.
    pub value: Bytes,
    pub newer_than_snapshot: bool,
}

/// What ON CONFLICT looks for.
#[derive(Clone, Copy)]
pub struct ConflictSearch<'a> {
    /// The indexes that count; `None` for all.
    pub arbiters: Option<&'a [IndexId]>,
    /// The row in the way is to be locked. Otherwise only its writer is waited for.
    pub locks: bool,
}

/// What one round of a search has come to.
enum Found {
    Free,
    InTheWay(Conflict),
    /// Another transaction holds the key at this position.
    Held(usize),
    /// The row that was in the way has left it.
    Gone,
}

/// Whether another row has a key; if not, the key is locked with [`CLAIM`]. Waits for writers, but not for one who has only locked
/// the row in the way.
pub(super) async fn is_taken(index: IndexId, key: &Bytes, env: &mut WriteEnv<'_>) -> SqlResult<bool> {
    let keys = std::slice::from_ref(key);
    for _ in 0..ROUNDS_MAX {
        let prior = env.txn.prior_locks(keys, CLAIM);
        let mut found = try_claim(keys, env).await?.swap_remove(0);
        if !found.locked {
            found = env.txn.probe(key, env.lock_timeout_ms).await?;
            if found.value.is_none() {
                found = env.lock(keys, CLAIM).await?.swap_remove(0);
            }
        }
        let Some(row_key) = found.value else { return Ok(false) };
        env.txn.restore_locks(prior).await;
        if index == PRIMARY_INDEX {
            return Ok(true);
        }
        env.txn.probe(&row_key, env.lock_timeout_ms).await?;
        if env.txn.get_latest(key).await? == Some(row_key) {
            return Ok(true);
        }
    }
    Err(keys_keep_changing())
}

/// Locks the keys of new rows in their order, many with one round trip.
pub(super) struct Claims<'k> {
    keys: &'k [Bytes],
    /// The next key.
    at: usize,
    /// Those before this are locked and free.
    free: usize,
    /// That at `free` is taken or held.
    is_stopped: bool,
    /// Keys of the next try. After a stop it begins small, so what is locked in vain is bounded by the progress made.
    count: usize,
}

impl<'k> Claims<'k> {
    pub(super) fn new(keys: &'k [Bytes]) -> Self {
        Self { keys, at: 0, free: 0, is_stopped: false, count: keys.len() }
    }

    /// Whether the next key is locked and free. Otherwise it is for [`is_taken`].
    pub(super) async fn next_is_free(&mut self, env: &mut WriteEnv<'_>) -> SqlResult<bool> {
        if self.at >= self.free && !self.is_stopped {
            let tried = &self.keys[self.at..self.keys.len().min(self.at + self.count)];
            let free = claim_free(tried, env).await?;
            (self.free, self.is_stopped, self.count) = (self.at + free, free < tried.len(), 2 * free + 1);
        }
        self.at += 1;
        self.is_stopped &= self.at <= self.free;
        Ok(self.at <= self.free)
    }
}

/// Locks the leading ones of some keys that are free and that nobody else holds, and answers their number. The next one is for
/// [`is_taken`], which may wait and so must not hold those behind it.
async fn claim_free(keys: &[Bytes], env: &mut WriteEnv<'_>) -> SqlResult<usize> {
    let prior = env.txn.prior_locks(keys, CLAIM);
    let free = try_claim(keys, env).await?.iter().take_while(|row| is_free(row)).count();
    if free < keys.len() {
        let kept: AHashSet<&Bytes> = keys[..free].iter().collect();
        Box::pin(env.txn.restore_locks(prior.without(|key| kept.contains(key)))).await;
    }
    Ok(free)
}

fn is_free(row: &kv::LockedRow) -> bool {
    row.locked && row.value.is_none()
}

async fn try_claim(keys: &[Bytes], env: &mut WriteEnv<'_>) -> SqlResult<Vec<kv::LockedRow>> {
    Ok(env.txn.lock(keys, kv::RowLock { mode: CLAIM, wait: WaitPolicy::Skip, timeout_ms: 0 }).await?)
}

fn keys_keep_changing() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "could not insert a row because of concurrent changes")
}

fn is_arbiter(index: IndexId, arbiters: Option<&[IndexId]>) -> bool {
    arbiters.is_none_or(|arbiters| arbiters.contains(&index))
}

impl TableWriter {
    /// The keys that a row with these values would have to be alone with. Those over values that were not read are left out.
    pub fn unique_keys_of(&self, row: &[Datum], context: &eval::Context<'_>) -> SqlResult<Vec<(IndexId, Bytes)>> {
        let (table, mut keys) = (&*self.table, Vec::new());
        let mut primary = table.primary().columns.iter().filter_map(|key| table.position(key.column));
        if !table.has_hidden_row_id() && !primary.any(|at| row[at].is_null() || is_unread(&row[at])) {
            keys.push((PRIMARY_INDEX, key::primary_key(table, row, None)?.into()));
        }
        let has_unread = row.iter().any(is_unread);
        for plan in self.indexes.iter().filter(|plan| plan.index.unique && plan.exclusion.is_none()) {
            if has_unread && plan.columns(table).into_iter().any(|at| is_unread(&row[at])) {
                continue;
            }
            keys.extend(plan.unique_key(table, row, context)?.map(|key| (plan.index.id, key)));
        }
        Ok(keys)
    }

    /// Adds the locks that [`Self::update`] is going to ask for.
    pub fn want_for_update(&self, change: &RowChange<'_>, context: &eval::Context<'_>, wanted: &mut kv::WantedLocks) {
        let is_changed = |at: &usize| !is_unchanged(&change.old[*at], &change.new[*at]);
        let mut unique = self.indexes.iter().zip(&self.inputs).filter(|(plan, _)| plan.index.unique);
        if self.changes_key(change.old, change.new) {
            wanted.add(LockMode::Update, change.key.clone());
        } else if !unique.any(|(_, inputs)| inputs.iter().any(is_changed)) {
            return;
        }
        let [old, new] = [change.old, change.new].map(|row| self.unique_keys_of(row, context).unwrap_or_default());
        new.into_iter().filter(|key| !old.contains(key)).for_each(|(_, key)| wanted.add(CLAIM, key));
    }

    /// The row that is in a new one's way in some indexes, or in any. If there is none, the new row's keys in them are locked.
    /// While it waits for one key it holds no other, so upserts do not deadlock over them.
    pub async fn find_conflict(
        &self,
        new: &NewRow,
        search @ ConflictSearch { arbiters, .. }: ConflictSearch<'_>,
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<Option<Conflict>> {
        // A deferrable arbiter is an error only for a row that has found no conflict in the indexes before it.
        let deferrable = self.first_deferrable(arbiters);
        let (indexes, keys): (Vec<IndexId>, Vec<Bytes>) = self
            .unique_keys(new)
            .filter(|(index, _)| is_arbiter(*index, arbiters) && deferrable.is_none_or(|first| *index < first))
            .map(|(index, key)| (index, key.clone()))
            .unzip();
        let mut awaited = None;
        for _ in 0..ROUNDS_MAX {
            yield_point().await?;
            match self.look_for_conflict(new, search, (&indexes, &keys), awaited, env).await? {
                Found::Free => return deferrable.map_or(Ok(()), |index| self.check_arbiter(index)).map(|()| None),
                Found::InTheWay(conflict) => return Ok(Some(conflict)),
                Found::Held(at) => awaited = Some(at),
                Found::Gone => awaited = None,
            }
        }
        Err(keys_keep_changing())
    }

    /// Whether a row without a conflict can be [put](Self::put_new) as it is, since the search has locked all that it needs.
    pub fn is_claimed(&self, new: &NewRow, arbiters: Option<&[IndexId]>) -> bool {
        let mut keys = self.unique_keys(new).peekable();
        !self.compares_rows() && keys.peek().is_some() && keys.all(|(index, _)| is_arbiter(index, arbiters))
    }

    async fn look_for_conflict(
        &self,
        new: &NewRow,
        ConflictSearch { arbiters, locks }: ConflictSearch<'_>,
        (indexes, keys): (&[IndexId], &[Bytes]),
        awaited: Option<usize>,
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<Found> {
        let prior = env.txn.prior_locks(keys, CLAIM);
        let mut claimed = claim(keys, awaited.or((locks && keys.len() == 1).then_some(0)), env).await?;
        if let Some(at) = claimed.iter().position(|row| !is_free(row)) {
            let (mut found, is_row) = (claimed.swap_remove(at), indexes[at] == PRIMARY_INDEX);
            let keeps_row = locks && is_row && found.locked;
            env.txn.restore_locks(prior.without(|key| keeps_row && *key == new.key)).await;
            if !found.locked && is_row && !locks {
                found = env.txn.probe(&new.key, env.lock_timeout_ms).await?;
            }
            let kv::LockedRow { value: Some(value), newer_than_snapshot, .. } = found else {
                return Ok(Found::Held(at));
            };
            return match is_row {
                true => Ok(Found::InTheWay(Conflict { row_key: new.key.clone(), value, newer_than_snapshot })),
                false => row_in_the_way(value, Some(&keys[at]), locks, env).await,
            };
        }
        let exclusions = self.indexes.iter().filter(|plan| plan.exclusion.is_some());
        for plan in exclusions.filter(|plan| is_arbiter(plan.index.id, arbiters)) {
            if self.first_deferrable(arbiters).is_some_and(|first| first <= plan.index.id) {
                continue;
            }
            if let Some((row_key, _)) = Box::pin(self.excluding(plan, (&new.key, &new.row), env)).await? {
                env.txn.restore_locks(prior).await;
                return row_in_the_way(row_key, None, locks, env).await;
            }
        }
        Ok(Found::Free)
    }

    fn first_deferrable(&self, arbiters: Option<&[IndexId]>) -> Option<IndexId> {
        let all = self.indexes.iter().map(|plan| plan.index.id);
        all.filter(|index| is_arbiter(*index, arbiters) && self.may_wait(*index)).min()
    }

    /// 55000 if ON CONFLICT goes by an index whose check may wait.
    fn check_arbiter(&self, index: IndexId) -> SqlResult<()> {
        if !self.may_wait(index) {
            return Ok(());
        }
        let message = "ON CONFLICT does not support deferrable unique constraints/exclusion constraints as arbiters";
        let name = self.table.index(index).map_or("", |index| index.name.as_str());
        Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
            .with_table(&*self.schema, &self.table.name)
            .with_constraint(name))
    }
}

/// Locks those of some keys that nobody else holds, after a wait for one of them.
async fn claim(keys: &[Bytes], awaited: Option<usize>, env: &mut WriteEnv<'_>) -> SqlResult<Vec<kv::LockedRow>> {
    if let Some(at) = awaited {
        let locked = env.lock(&keys[at..=at], CLAIM).await?;
        if keys.len() == 1 {
            return Ok(locked);
        }
    }
    try_claim(keys, env).await
}

/// Locks or probes a row that was found in the way, by an index entry or by an exclusion constraint.
async fn row_in_the_way(
    row_key: Bytes,
    entry: Option<&Bytes>,
    locks: bool,
    env: &mut WriteEnv<'_>,
) -> SqlResult<Found> {
    let prior = env.txn.prior_locks(locks.then_some(&row_key), CLAIM);
    let row = match locks {
        true => env.lock(std::slice::from_ref(&row_key), CLAIM).await?.swap_remove(0),
        false => env.txn.probe(&row_key, env.lock_timeout_ms).await?,
    };
    let stays = match entry {
        Some(entry) => env.txn.get_latest(entry).await?.as_ref() == Some(&row_key),
        None => true,
    };
    if let Some(value) = row.value.filter(|_| stays) {
        return Ok(Found::InTheWay(Conflict { row_key, value, newer_than_snapshot: row.newer_than_snapshot }));
    }
    env.txn.restore_locks(prior).await;
    Ok(Found::Gone)
}
