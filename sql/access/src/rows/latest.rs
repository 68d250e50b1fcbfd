//! Locking the latest version of a row, whatever key it has by now.
//!
//! A row is known by its key, so a change of the primary key is stored as a deletion and an insertion. To tell it from these, the
//! writer leaves a forwarding key (`key::forwarding`), as it does when it gives a deleted row's key to another row. READ COMMITTED
//! reads them, and the deletions of the row key itself, for rows that have changed since its snapshot.
//!
//! # Invariants
//! * Commit timestamp and step order everything that happens at a key.
//! * A key's history is read under its lock, so none of it is still to come.

use ahash::AHashSet;
use bytes::Bytes;
use catalog::{
    ColumnId, TableDescriptor,
    key::forwarding::{self, Fate},
    row::decode_row,
};
use proto::{Timestamp, kv::LockMode};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    expand_locked, expand_seen,
    writer::{changes_any, key_columns},
    yield_point,
};

/// Changes of one row's key that a statement follows. Each costs two requests, so this many take some seconds.
const MOVES_MAX: usize = 100_000;

const LEFT_PARTITION: &str = "tuple to be locked was already moved to another partition due to concurrent update";

/// The cause of an error with that message.
struct LeftPartition;

/// When something has happened at a key: commit timestamp and step.
type Moment = (Timestamp, u64);

/// A row's latest key and what locking it has found. A row that was deleted has no value, and no lock to give back.
pub type Latest = (Bytes, kv::LockedRow);

/// What has happened next to a row at a key.
#[derive(Debug, PartialEq, Eq)]
enum Next {
    Stayed,
    Deleted,
    Moved(Bytes, Moment),
}

/// Records what this transaction does to the row at a key.
pub fn forward(txn: &mut kv::Txn, row_key: &[u8], fate: Fate<'_>) {
    let step = txn.next_step();
    txn.delete_guarded(forwarding::encode(row_key, step, fate).into());
}

/// Locks the rows that had these keys at the statement's snapshot; one answer for each, in order. READ COMMITTED follows them. The
/// other levels fail on a row that is `newer_than_snapshot`, unless it is [only shared](share_snapshot_version).
pub async fn lock_latest(txn: &mut kv::Txn, keys: &[Bytes], lock: kv::RowLock) -> SqlResult<Vec<Latest>> {
    let mut rows: Vec<Latest> = Vec::with_capacity(keys.len());
    // In parts, so that a deleted row's key is unlocked before the wait for a later row. PostgreSQL holds nothing of such a row.
    while let left @ [_, ..] = &keys[rows.len()..] {
        let done = rows.len();
        let locked = txn.lock_until_missing(left, lock).await?;
        rows.extend(left.iter().cloned().zip(locked));
        let part = &mut rows[done..];
        let follows = txn.isolation() == kv::Isolation::ReadCommitted || lock.mode == LockMode::KeyShare;
        if follows && part.iter().any(|(_, row)| row.newer_than_snapshot) {
            let since = txn.snapshot().await?;
            Box::pin(follow(txn, part, (lock, since))).await?;
        }
    }
    Ok(rows)
}

/// What FOR KEY SHARE answers for the row that had a key: at the stricter levels the version of the snapshot, if its keys are still those.
#[boxed::future]
pub async fn share_snapshot_version(
    txn: &mut kv::Txn,
    table: &TableDescriptor,
    key: &Bytes,
    latest: Latest,
) -> SqlResult<Latest> {
    let is_changed = txn.isolation() != kv::Isolation::ReadCommitted && latest.1.newer_than_snapshot && latest.0 == key;
    let Some(new) = latest.1.value.clone().filter(|_| is_changed) else { return Ok(latest) };
    let Some(old) = txn.get(std::slice::from_ref(key)).await?.swap_remove(0) else { return Ok(latest) };
    let all: Vec<ColumnId> = table.columns.iter().map(|column| column.id).collect();
    let (old, new) = (expand_seen(txn, key, old, &all).await?, expand_locked(txn, key, new, &all).await?);
    if changes_any(&key_columns(table), &decode_row(table, &old)?, &decode_row(table, &new)?) {
        return Ok(latest);
    }
    Ok((latest.0, kv::LockedRow { value: Some(old), newer_than_snapshot: false, ..latest.1 }))
}

/// Waits for the row whose version of `seen_at` was the newest at a key. It has no value if it has left the key by then, even if
/// another row has come there.
#[boxed::future]
pub async fn lock_same_row(
    txn: &mut kv::Txn,
    key: &Bytes,
    seen_at: Timestamp,
    lock: kv::RowLock,
) -> SqlResult<kv::LockedRow> {
    let found = txn.lock(std::slice::from_ref(key), lock).await?.swap_remove(0);
    if !found.may_be_replaced || found.value.is_none() || seen_at == Timestamp::ZERO {
        return Ok(found);
    }
    let newer_than_snapshot = found.newer_than_snapshot;
    let mut rows = [(key.clone(), kv::LockedRow { newer_than_snapshot: true, ..found })];
    follow(txn, &mut rows, (lock, seen_at)).await?;
    let [(now_at, found)] = rows;
    Ok(kv::LockedRow { newer_than_snapshot, value: found.value.filter(|_| now_at == key), ..found })
}

async fn follow(txn: &mut kv::Txn, rows: &mut [Latest], (lock, since): (kv::RowLock, Timestamp)) -> SqlResult<()> {
    let changed = (0..rows.len()).filter(|at| rows[*at].1.newer_than_snapshot);
    let mut open: Vec<(usize, Moment)> = changed.map(|at| (at, (Timestamp::ZERO, 0))).collect();
    for _ in 0..=MOVES_MAX {
        yield_point().await?;
        let mut passed = Vec::new();
        let moved = advance(txn, rows, (open, since), &mut passed).await?;
        // Before the next wait: whoever holds the new key may want to move the row back.
        unlock_passed(txn, rows, passed).await?;
        if moved.is_empty() {
            return Ok(());
        }
        let keys: Vec<Bytes> = moved.iter().map(|(at, _)| rows[*at].0.clone()).collect();
        for ((at, _), locked) in moved.iter().zip(txn.lock(&keys, lock).await?) {
            rows[*at].1 = kv::LockedRow { newer_than_snapshot: true, ..locked };
        }
        open = moved.into_iter().filter(|(at, _)| rows[*at].1.locked).collect();
    }
    Err(SqlError::new(SqlState::SerializationFailure, "could not follow a row because of too many concurrent updates"))
}

/// Takes rows that came to their keys at some moments one change further, and answers those that have moved on. Keys that were
/// locked for nothing go to `passed`.
async fn advance(
    txn: &mut kv::Txn,
    rows: &mut [Latest],
    (open, since): (Vec<(usize, Moment)>, Timestamp),
    passed: &mut Vec<Bytes>,
) -> SqlResult<Vec<(usize, Moment)>> {
    let prefixes = |(at, _): &(usize, Moment)| [forwarding::prefix(&rows[*at].0).into(), rows[*at].0.clone()];
    let prefixes: Vec<Bytes> = open.iter().flat_map(prefixes).collect();
    let histories = txn.deletions(&prefixes, since).await?;
    let mut moved = Vec::new();
    for ((at, since), history) in open.into_iter().zip(histories.as_chunks::<2>().0) {
        let (key, row) = &mut rows[at];
        let next = next_change(key, since, &history[0], &history[1])?;
        if next == Next::Stayed && row.value.is_some() {
            continue;
        }
        passed.extend((!row.was_held).then(|| key.clone()));
        (row.value, row.was_held) = (None, true);
        if let Next::Moved(to, moment) = next {
            *key = to;
            moved.push((at, moment));
        }
    }
    Ok(moved)
}

/// The first thing that has happened to the row which came to `key` at a moment.
fn next_change(key: &[u8], since: Moment, forwarded: &[kv::Deletion], deleted: &[kv::Deletion]) -> SqlResult<Next> {
    let mut first: Option<(Moment, Fate<'_>)> = None;
    for entry in forwarded {
        let damaged = || SqlError::new(SqlState::DataCorrupted, "a forwarding key is corrupted");
        let (step, fate) = forwarding::decode(key, &entry.key).ok_or_else(damaged)?;
        let moment = (entry.commit_ts, step);
        if moment > since && first.is_none_or(|(known, _)| moment < known) {
            first = Some((moment, fate));
        }
    }
    // A transaction that moves a row deletes its old key too: only a deletion by an earlier one comes first.
    let comes_first = |at: Timestamp| at >= since.0 && first.is_none_or(|((moved, _), _)| at < moved);
    if deleted.iter().any(|deletion| comes_first(deletion.commit_ts)) {
        return Ok(Next::Deleted);
    }
    match first {
        None => Ok(Next::Stayed),
        Some((_, Fate::Replaced)) => Ok(Next::Deleted),
        Some((moment, Fate::Moved(to))) => Ok(Next::Moved(Bytes::copy_from_slice(to), moment)),
        Some((_, Fate::LeftPartition)) => {
            Err(SqlError::new(SqlState::SerializationFailure, LEFT_PARTITION).with_cause(LeftPartition))
        }
    }
}

/// Gives back the locks of keys that rows have left, unless another of the rows has come there.
async fn unlock_passed(txn: &mut kv::Txn, rows: &[Latest], passed: Vec<Bytes>) -> SqlResult<()> {
    let taken: AHashSet<&Bytes> = rows.iter().filter(|(_, row)| row.value.is_some()).map(|(key, _)| key).collect();
    for key in passed.iter().filter(|key| !taken.contains(key)) {
        yield_point().await?;
        txn.unlock(key).await?;
    }
    Ok(())
}

/// Whether a statement has failed on a row that went to another partition. Clients of PostgreSQL expect to hear of that.
pub fn has_left_partition(error: &SqlError) -> bool {
    error.has_cause::<LeftPartition>()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &[u8] = &[0, 0, 0, 9, 0, 0, 0, 1, 1, b'k'];

    /// What comes after `since`, given forwarding keys (timestamp, step, new key) and the timestamps of deletions.
    fn next(since: (u64, u64), moves: &[(u64, u64, &'static str)], deletions: &[u64]) -> Next {
        let forwarded = moves.iter().map(|(ts, step, to)| {
            let fate = if to.is_empty() { Fate::Replaced } else { Fate::Moved(to.as_bytes()) };
            kv::Deletion { key: forwarding::encode(KEY, *step, fate).into(), commit_ts: Timestamp(*ts) }
        });
        let deleted = deletions.iter().map(|ts| kv::Deletion { key: KEY.into(), commit_ts: Timestamp(*ts) });
        let (forwarded, deleted): (Vec<_>, Vec<_>) = (forwarded.collect(), deleted.collect());
        next_change(KEY, (Timestamp(since.0), since.1), &forwarded, &deleted).expect("the history is whole")
    }

    #[test]
    fn a_row_goes_by_the_first_change_after_it_came() {
        let moved = |to: &'static str, ts, step| Next::Moved(to.into(), (Timestamp(ts), step));
        assert_eq!(next((0, 0), &[], &[]), Next::Stayed);
        assert_eq!(next((0, 0), &[(7, 1, "later"), (5, 2, "first")], &[5, 7]), moved("first", 5, 2));
        assert_eq!(next((5, 3), &[(5, 2, "other"), (5, 4, "own")], &[5]), moved("own", 5, 4));
        assert_eq!(next((5, 3), &[(5, 2, "")], &[4]), Next::Stayed);
    }

    #[test]
    fn a_deleted_row_does_not_go_with_the_next_one_at_its_key() {
        assert_eq!(next((0, 0), &[(7, 1, "other")], &[5, 7]), Next::Deleted);
        assert_eq!(next((0, 0), &[(5, 1, ""), (5, 2, "other")], &[5]), Next::Deleted);
        assert_eq!(next((5, 1), &[], &[5]), Next::Deleted);
    }
}
