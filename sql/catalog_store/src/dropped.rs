//! Notes of storage that tables have given up: rows of the system range, read by whoever empties it (`reclaim`).
//!
//! Storage that is loaded by a transaction that has made it has a note, too, marked as such, in case the transaction fails.
//!
//! A note is keyed by the storage id, and by that of an index if only its entries go. Its value says how the rows were spread, as
//! JSON.

use bytes::Bytes;
use catalog::{
    IndexId, Sharding, TableDescriptor,
    key::{KeySpan, entry_spans, table_spans},
};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::keys;

/// What the value of a note begins with whose storage is being loaded. JSON does not.
const LOADING: &[u8] = b"loading ";

/// The value of a note while its storage is being loaded.
pub fn loading(note: &[u8]) -> Bytes {
    [LOADING, note].concat().into()
}

/// The value that such a note gets once nobody loads the storage any more.
pub fn given_up(note: &[u8]) -> Option<Bytes> {
    note.strip_prefix(LOADING).map(Bytes::copy_from_slice)
}

/// Key and value of the note for a table's present storage.
pub fn dropped(table: &TableDescriptor) -> SqlResult<(Bytes, Bytes)> {
    note_on(table.storage_id, &table.sharding)
}

/// The same for storage that is not sharded by hash.
pub(crate) fn dropped_plain(storage: u32) -> SqlResult<(Bytes, Bytes)> {
    note_on(storage, &Sharding::Range { shards: 1 })
}

fn note_on(storage: u32, sharding: &Sharding) -> SqlResult<(Bytes, Bytes)> {
    let sharding = serde_json::to_vec(sharding)
        .map_err(|error| SqlError::internal(format!("a table's sharding cannot be encoded: {error}")))?;
    Ok((keys::dropped_key(storage), sharding.into()))
}

/// The same for the entries of one index.
pub fn dropped_index(table: &TableDescriptor, index: IndexId) -> SqlResult<(Bytes, Bytes)> {
    let (_, note) = dropped(table)?;
    Ok((keys::dropped_index_key(table.storage_id, index), note))
}

/// The storage id and the index whose entries a note names; `None` for a note on a whole table.
pub fn dropped_entries(key: &[u8]) -> Option<(u32, IndexId)> {
    keys::parse_dropped_key(key).and_then(|(storage, index)| Some((storage, index?)))
}

/// Every key of the storage that a note names.
pub fn dropped_spans(key: &[u8], note: &[u8]) -> SqlResult<Vec<KeySpan>> {
    let damaged = || SqlError::new(SqlState::DataCorrupted, "a note of dropped storage cannot be read");
    let (storage, index) = keys::parse_dropped_key(key).ok_or_else(damaged)?;
    let sharding: Sharding = serde_json::from_slice(note).map_err(|_| damaged())?;
    Ok(index.map_or_else(|| table_spans(storage, &sharding), |index| entry_spans(storage, &sharding, index)))
}
