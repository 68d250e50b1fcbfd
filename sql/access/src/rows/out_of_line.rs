//! Writing large values out of line, and removing them again.
//!
//! # Invariants
//! * The values of a table are exactly those that its rows point to, at every snapshot.
//! * A value is written and deleted only together with its row. So the row's lock protects it, and SERIALIZABLE sees it change.
//! * What goes with a row is told by the stored version, not by the caller's datums, which lack dropped columns.
//!
//! Does not: read values (see `expand`).

use std::{
    borrow::Cow,
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
};

use bytes::Bytes;
use catalog::{
    TableDescriptor,
    row::{self, OUT_OF_LINE_MIN, POINTING_FORMAT, Pointer},
};
use kv::KeyValue;
use proto::ClusterVersion;
use sql_error::SqlResult;
use types::Datum;

use super::{RowChange, WriteEnv, entries::is_unchanged, expand::lost_lock};

/// A row as it is stored.
pub struct StoredRow {
    /// What its key holds.
    pub value: Bytes,
    /// The new values that it points to, with their keys.
    pub out_of_line: Vec<KeyValue>,
}

impl StoredRow {
    /// Takes the large values out of an encoded row, and puts `kept` in place of the fields of their columns.
    pub fn new(client: &kv::Client, key: &[u8], value: Bytes, kept: &[Pointer]) -> SqlResult<Self> {
        // Each `RandomState` has other keys, so the id is a random number.
        Self::with_ids(client, (key, value), kept, |column| RandomState::new().hash_one(column.0))
    }

    /// The same for the first version of a row in a new storage. Every attempt of a task gives its values the same keys.
    pub fn first_version(client: &kv::Client, key: &[u8], value: Bytes) -> SqlResult<Self> {
        Self::with_ids(client, (key, value), &[], |column| u64::from(crc32c::crc32c(key)) << 32 | u64::from(column.0))
    }

    fn with_ids(
        client: &kv::Client,
        (key, value): (&[u8], Bytes),
        kept: &[Pointer],
        id_of: impl Fn(catalog::ColumnId) -> u64,
    ) -> SqlResult<Self> {
        let may_move = value.len() >= OUT_OF_LINE_MIN && client.cluster_version() >= ClusterVersion::OUT_OF_LINE_VALUES;
        let mut out_of_line = Vec::new();
        if !may_move && kept.is_empty() {
            return Ok(Self { value, out_of_line });
        }
        // Readers still hold a row in memory as a whole.
        let kept_bytes: usize = kept.iter().map(|pointer| pointer.length as usize).sum();
        kv::check_row_size(key.len() + value.len() + kept_bytes)?;
        let mut pointers = kept.to_vec();
        let large = if may_move { row::large_fields(&value)? } else { Vec::new() };
        for field in large {
            let pointer = Pointer { column: field.column, length: field.bytes.len() as u32, id: id_of(field.column) };
            out_of_line.push((Bytes::from(pointer.key(key)), value.slice_ref(field.bytes)));
            pointers.push(pointer);
        }
        let value = if pointers.is_empty() { value } else { Bytes::from(row::with_pointers(&value, &pointers)?) };
        Ok(Self { value, out_of_line })
    }

    /// Buffers the values, and answers what the row's key is to hold.
    pub(super) fn put_values(self, txn: &mut kv::Txn) -> Bytes {
        for (key, value) in self.out_of_line {
            txn.put_guarded(key, value);
        }
        self.value
    }

    /// Adds the values to keys that are written without locks, and answers what the row's key is to hold.
    pub fn add_values(self, keys: &mut Vec<kv::NewKey>) -> Bytes {
        keys.extend(self.out_of_line.into_iter().map(|(key, value)| kv::NewKey { key, value, guarded: true }));
        self.value
    }
}

/// The pointers in the present versions of some locked rows.
#[derive(Default)]
pub(super) struct Pointers(BTreeMap<Bytes, Vec<Pointer>>);

impl Pointers {
    /// Those among the keys whose rows may have pointers. The lock has shown of nearly all rows that they have none.
    pub(super) fn candidates<'k>(txn: &kv::Txn, keys: impl Iterator<Item = &'k Bytes>) -> Vec<Bytes> {
        keys.filter(|key| txn.locked_format(key).is_none_or(|format| format == POINTING_FORMAT)).cloned().collect()
    }

    pub(super) async fn read(txn: &mut kv::Txn, keys: Vec<Bytes>) -> SqlResult<Self> {
        let mut pointers = Self::default();
        if keys.is_empty() {
            return Ok(pointers);
        }
        let (reader, _pin) = txn.newest_reader().await?;
        let values = Box::pin(reader.get(&keys)).await?;
        for (key, value) in keys.into_iter().zip(values) {
            pointers.0.insert(key, row::pointers(&value.unwrap_or_default()).collect());
        }
        Ok(pointers)
    }

    pub(super) fn of(&self, key: &Bytes) -> &[Pointer] {
        self.0.get(key).map(Vec::as_slice).unwrap_or_default()
    }
}

/// Deletes the values that a row points to.
pub(super) fn delete_values(txn: &mut kv::Txn, key: &[u8], pointers: &[Pointer]) {
    for pointer in pointers {
        txn.delete_guarded(pointer.key(key).into());
    }
}

/// Writes the values that a change gives a row, deletes those that it replaces, and leaves the others alone. Answers what the row's
/// key is to hold.
pub(super) fn replace_values(
    table: &TableDescriptor,
    (change, new_key): (&RowChange<'_>, &Bytes),
    pointers: &[Pointer],
    env: &mut WriteEnv<'_>,
) -> SqlResult<Bytes> {
    let (mut new, mut kept, mut replaced) = (Cow::Borrowed(change.new), Vec::new(), Vec::new());
    for pointer in pointers {
        match table.position(pointer.column) {
            Some(at) if new_key == change.key && stays(&change.old[at], &change.new[at]) => {
                new.to_mut()[at] = row::pointer_placeholder();
                kept.push(*pointer);
            }
            _ => replaced.push(*pointer),
        }
    }
    if new.iter().any(row::is_unread) {
        return Err(lost_lock());
    }
    let value = row::encode_row(table, &new, env.context.session.writer()?)?;
    let stored = StoredRow::new(env.client, new_key, value.into(), &kept)?;
    delete_values(env.txn, change.key, &replaced);
    Ok(stored.put_values(env.txn))
}

fn stays(old: &Datum, new: &Datum) -> bool {
    row::is_unread(old) == row::is_unread(new) && is_unchanged(old, new)
}
