//! Expanding stored rows: putting the values that are stored out of line in place of their pointers.
//!
//! Only the `wanted` columns are expanded; the decoder refuses a pointer in a column that it is asked for. A value never changes and
//! goes with the last row version that points to it, so the reader that found a row finds its values, or else nothing.
//!
//! Does not: serve fragments, whose shards look values up themselves.

use bytes::Bytes;
use catalog::{
    ColumnId,
    row::{self, Pointer},
};
use kv::{KeyValue, SnapshotReader};
use sql_error::{SqlError, SqlResult, SqlState};

use super::yield_point;

/// Bytes of values in one request and one batch, unless a single row has more: as much as a shard sends of a scan at once.
const BATCH_BYTES: usize = 4 << 20;

fn wanted_pointers(value: &[u8], wanted: &[ColumnId]) -> Vec<Pointer> {
    row::pointers(value).filter(|pointer| wanted.contains(&pointer.column)).collect()
}

/// Bytes that expanding a row would fetch; 0 if it has all wanted values in it.
pub fn unread_bytes(value: &[u8], wanted: &[ColumnId]) -> usize {
    let pointers = row::pointers(value).filter(|pointer| wanted.contains(&pointer.column));
    pointers.map(|pointer| pointer.length as usize).sum()
}

/// How many of the first rows make a batch.
fn batch_len(rows: &[KeyValue], wanted: &[ColumnId]) -> usize {
    let mut bytes = 0;
    let beyond = rows.iter().position(|(_, value)| {
        bytes += unread_bytes(value, wanted);
        bytes > BATCH_BYTES
    });
    beyond.map_or(rows.len(), |beyond| beyond.max(1))
}

/// Takes as many of the first rows as may be held in memory together once they are expanded.
pub fn take_batch(rows: &mut Vec<KeyValue>, wanted: &[ColumnId]) -> Vec<KeyValue> {
    let count = batch_len(rows, wanted);
    let rest = rows.split_off(count);
    std::mem::replace(rows, rest)
}

/// Expands rows that a reader has read.
pub async fn expand(reader: &SnapshotReader, rows: &mut [KeyValue], wanted: &[ColumnId]) -> SqlResult<()> {
    let mut done = 0;
    while done < rows.len() {
        let end = done + batch_len(&rows[done..], wanted);
        if !expand_batch(reader, &mut rows[done..end], wanted).await? {
            return Err(missing());
        }
        done = end;
    }
    Ok(())
}

/// Expands rows with one request to each shard. Answers false if a value is gone.
async fn expand_batch(reader: &SnapshotReader, rows: &mut [KeyValue], wanted: &[ColumnId]) -> SqlResult<bool> {
    let mut keys: Vec<Bytes> = Vec::new();
    for (key, value) in rows.iter() {
        keys.extend(wanted_pointers(value, wanted).into_iter().map(|pointer| Bytes::from(pointer.key(key))));
    }
    if keys.is_empty() {
        return Ok(true);
    }
    yield_point().await?;
    let found = reader.get(&keys).await?;
    let mut values = Vec::with_capacity(keys.len());
    for (key, value) in keys.into_iter().zip(found) {
        // A row that the transaction has locked or written may point to a value that was committed after the snapshot.
        let value = if value.is_some() { value } else { reader.get_committed(key).await? };
        let Some(value) = value else { return Ok(false) };
        values.push(value);
    }
    put_values(rows, wanted, &values)?;
    Ok(true)
}

/// Replaces the wanted pointers of rows with their values, which come in the same order.
fn put_values(rows: &mut [KeyValue], wanted: &[ColumnId], values: &[Bytes]) -> SqlResult<()> {
    let mut values = values.iter();
    for (_, stored) in rows {
        let pointers = wanted_pointers(stored, wanted).into_iter().zip(values.by_ref());
        let fields = pointers.map(|(pointer, value)| pointer.field(value)).collect::<SqlResult<Vec<_>>>()?;
        if !fields.is_empty() {
            *stored = row::with_fields(stored, &fields)?.into();
        }
    }
    Ok(())
}

async fn expand_one(
    reader: SnapshotReader,
    key: &Bytes,
    value: Bytes,
    wanted: &[ColumnId],
) -> SqlResult<Option<Bytes>> {
    let mut rows = [(key.clone(), value)];
    let is_complete = Box::pin(expand_batch(&reader, &mut rows, wanted)).await?;
    let [(_, value)] = rows;
    Ok(is_complete.then_some(value))
}

/// Expands a row that was read at the statement's snapshot; `None` if the transaction has replaced a value since.
pub async fn try_expand_seen(
    txn: &mut kv::Txn,
    key: &Bytes,
    value: Bytes,
    wanted: &[ColumnId],
) -> SqlResult<Option<Bytes>> {
    if unread_bytes(&value, wanted) == 0 {
        return Ok(Some(value));
    }
    let own = txn.own_writes();
    let reader = Box::pin(txn.reader(own)).await?;
    expand_one(reader, key, value, wanted).await
}

/// The same where the transaction has written nothing since.
pub async fn expand_seen(txn: &mut kv::Txn, key: &Bytes, value: Bytes, wanted: &[ColumnId]) -> SqlResult<Bytes> {
    try_expand_seen(txn, key, value, wanted).await?.ok_or_else(missing)
}

/// Expands a row that was read by a scan, or as of the same moment.
pub async fn expand_beside(
    (txn, scanner): (&kv::Txn, &kv::Scanner),
    key: &Bytes,
    value: Bytes,
    wanted: &[ColumnId],
) -> SqlResult<Bytes> {
    if unread_bytes(&value, wanted) == 0 {
        return Ok(value);
    }
    expand_one(txn.reader_beside(scanner), key, value, wanted).await?.ok_or_else(missing)
}

/// Expands the newest version of a row that the transaction has locked. FOR KEY SHARE lets others replace its values meanwhile: then
/// the answer is the version that they have made, unless the snapshot shows the locked one.
pub async fn expand_locked(txn: &mut kv::Txn, key: &Bytes, value: Bytes, wanted: &[ColumnId]) -> SqlResult<Bytes> {
    if unread_bytes(&value, wanted) == 0 {
        return Ok(value);
    }
    if !txn.sees_newest()
        && let Some(value) = Box::pin(try_expand_seen(txn, key, value, wanted)).await?
    {
        return Ok(value);
    }
    Box::pin(read_expanded(txn, key, wanted)).await?.ok_or_else(lost_lock)
}

/// Reads a row and its wanted values as of now, whatever the transaction's snapshot.
pub async fn read_expanded(txn: &mut kv::Txn, key: &Bytes, wanted: &[ColumnId]) -> SqlResult<Option<Bytes>> {
    let (reader, _pin) = txn.newest_reader().await?;
    let Some(value) = reader.get(std::slice::from_ref(key)).await?.swap_remove(0) else { return Ok(None) };
    expand_one(reader, key, value, wanted).await?.ok_or_else(missing).map(Some)
}

fn missing() -> SqlError {
    SqlError::internal("a value that is stored out of line is missing")
}

/// 40001 for a locked row that somebody else has changed: its lock was lost with a leader.
pub(super) fn lost_lock() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "could not serialize access due to concurrent update")
}
