//! Whether a unique key is free, and the row in the way for ON CONFLICT.
//!
//! A row's own lock protects its index entries, whose keys are locked only by those who want them. So a taken entry is final only
//! once nobody changes its row. Whoever waits for that row holds no lock on the entry, because the row's writer may need it.

use bytes::Bytes;
use catalog::{IndexId, key::PRIMARY_INDEX};
use proto::{
    SqlError, SqlResult, SqlState,
    kv::{LockMode, WaitPolicy},
};

use super::{NewRow, TableWriter, WriteEnv, yield_point};

/// The lock on a key that a row is to get. It does not hold up foreign key checks: they find the key as it is committed.
pub(super) const CLAIM: LockMode = LockMode::NoKeyUpdate;

/// How often a key is looked at anew. Each round waits for the transaction in the way.
const ROUNDS_MAX: usize = 1000;

/// A row in the way of a new one, locked as for an update that leaves its keys alone.
#[derive(Debug)]
pub struct Conflict {
    pub row_key: Bytes,
    /// Its newest version.
    pub value: Bytes,
    pub newer_than_snapshot: bool,
    /// For whoever leaves the row alone.
    pub prior: kv::PriorLocks,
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

/// Whether another row has a key that is locked with [`CLAIM`].
pub(super) async fn is_taken(
    index: IndexId,
    key: &Bytes,
    mut locked: kv::LockedRow,
    env: &mut WriteEnv<'_>,
) -> SqlResult<bool> {
    for _ in 0..ROUNDS_MAX {
        let Some(row_key) = locked.value.clone().filter(|_| index != PRIMARY_INDEX) else {
            return Ok(locked.value.is_some());
        };
        if !locked.was_held {
            env.txn.unlock(key).await?;
        }
        let prior = env.txn.prior_locks([&row_key], LockMode::Share);
        env.lock(std::slice::from_ref(&row_key), LockMode::Share).await?;
        let stays = env.txn.get_latest(key).await?.as_ref() == Some(&row_key);
        env.txn.restore_locks(prior).await;
        if stays {
            return Ok(true);
        }
        locked = env.lock(std::slice::from_ref(key), CLAIM).await?.swap_remove(0);
    }
    Err(keys_keep_changing())
}

fn keys_keep_changing() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "could not insert a row because of concurrent changes")
}

fn is_arbiter(index: IndexId, arbiters: Option<&[IndexId]>) -> bool {
    arbiters.is_none_or(|arbiters| arbiters.contains(&index))
}

impl TableWriter {
    /// The row that is in a new one's way in some indexes, or in any. If there is none, the new row's keys in them are locked.
    /// While it waits for one key it holds no other, so upserts do not deadlock over them.
    pub async fn find_conflict(
        &self,
        new: &NewRow,
        arbiters: Option<&[IndexId]>,
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<Option<Conflict>> {
        let (indexes, keys): (Vec<IndexId>, Vec<Bytes>) = self
            .unique_keys(new)
            .filter(|(index, _)| is_arbiter(*index, arbiters))
            .map(|(index, key)| (index, key.clone()))
            .unzip();
        indexes.iter().try_for_each(|index| self.check_arbiter(*index))?;
        let mut awaited = None;
        for _ in 0..ROUNDS_MAX {
            yield_point().await?;
            match self.look_for_conflict(new, arbiters, (&indexes, &keys), awaited, env).await? {
                Found::Free => return Ok(None),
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
        arbiters: Option<&[IndexId]>,
        (indexes, keys): (&[IndexId], &[Bytes]),
        awaited: Option<usize>,
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<Found> {
        let prior = env.txn.prior_locks(keys, CLAIM);
        let own_row = env.txn.prior_locks([&new.key], CLAIM);
        let locks = claim(keys, awaited, env).await?;
        if let Some((at, value)) = locks.iter().enumerate().find_map(|(at, row)| Some((at, row.value.clone()?))) {
            if indexes[at] != PRIMARY_INDEX {
                env.txn.restore_locks(prior).await;
                return row_in_the_way(value, Some(&keys[at]), env).await;
            }
            env.txn.restore_locks(prior.without(|key| *key == new.key)).await;
            let (row_key, newer_than_snapshot) = (new.key.clone(), locks[at].newer_than_snapshot);
            return Ok(Found::InTheWay(Conflict { row_key, value, newer_than_snapshot, prior: own_row }));
        }
        if let Some(at) = locks.iter().position(|row| !row.locked) {
            env.txn.restore_locks(prior).await;
            return Ok(Found::Held(at));
        }
        let exclusions = self.indexes.iter().filter(|plan| plan.exclusion.is_some());
        for plan in exclusions.filter(|plan| is_arbiter(plan.index.id, arbiters)) {
            self.check_arbiter(plan.index.id)?;
            if let Some((row_key, _)) = Box::pin(self.excluding(plan, (&new.key, &new.row), env)).await? {
                env.txn.restore_locks(prior).await;
                return row_in_the_way(row_key, None, env).await;
            }
        }
        Ok(Found::Free)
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
    if keys.len() < 2 {
        return env.lock(keys, CLAIM).await;
    }
    if let Some(at) = awaited {
        env.lock(&keys[at..=at], CLAIM).await?;
    }
    Ok(env.txn.lock(keys, kv::RowLock { mode: CLAIM, wait: WaitPolicy::Skip, timeout_ms: 0 }).await?)
}

/// Locks a row that was found in the way, by an index entry or by an exclusion constraint.
async fn row_in_the_way(row_key: Bytes, entry: Option<&Bytes>, env: &mut WriteEnv<'_>) -> SqlResult<Found> {
    let prior = env.txn.prior_locks([&row_key], CLAIM);
    let row = env.lock(std::slice::from_ref(&row_key), CLAIM).await?.swap_remove(0);
    let stays = match entry {
        Some(entry) => env.txn.get_latest(entry).await?.as_ref() == Some(&row_key),
        None => true,
    };
    if let Some(value) = row.value.filter(|_| stays) {
        return Ok(Found::InTheWay(Conflict { row_key, value, newer_than_snapshot: row.newer_than_snapshot, prior }));
    }
    env.txn.restore_locks(prior).await;
    Ok(Found::Gone)
}
