//! Keys as the tree stores them: the column family's number, then the key.
//!
//! The tree takes keys of up to 64 KiB, and the engine keys of any length. Long keys that begin alike therefore share one entry, a
//! bucket, under their common beginning. Its value lists their rests and their values in order, each after its length (u32 LE).

use std::{
    collections::BTreeMap,
    ops::{Bound, RangeBounds},
};

use lsm_tree::{Slice, Table};
use storage::{Cf, Result};

use crate::corrupt;

/// The length from which a key is long. Part of the format.
const LONG_BYTES: usize = 32 << 10;

pub(super) type Bounds = (Bound<Slice>, Bound<Slice>);

/// The values of a bucket, by the rests of their keys.
pub(super) type Bucket<'b> = BTreeMap<&'b [u8], &'b [u8]>;

pub(super) fn joined(start: &[u8], rest: &[u8]) -> Slice {
    [start, rest].concat().into()
}

pub(super) fn stored(cf: Cf, key: &[u8]) -> Slice {
    joined(&[cf as u8], &key[..key.len().min(LONG_BYTES)])
}

/// What a long key has beyond its stored key; `None` for other keys.
pub(super) fn rest(key: &[u8]) -> Option<&[u8]> {
    key.get(LONG_BYTES..)
}

/// The stored keys that hold the keys between two bounds. A bucket at either end may hold others too.
pub(super) fn stored_bounds(cf: Cf, start: Bound<&[u8]>, end: Bound<&[u8]>) -> Bounds {
    let store = |bound: Bound<&[u8]>, unbounded| match bound {
        Bound::Excluded(key) if rest(key).is_none() => Bound::Excluded(stored(cf, key)),
        Bound::Included(key) | Bound::Excluded(key) => Bound::Included(stored(cf, key)),
        Bound::Unbounded => unbounded,
    };
    (store(start, Bound::Included([cf as u8].into())), store(end, Bound::Excluded([cf as u8 + 1].into())))
}

/// Whether all keys of a table are within bounds.
pub(super) fn covers(bounds: &Bounds, table: &Table) -> bool {
    let keys = &table.metadata.key_range;
    bounds.contains(keys.min()) && bounds.contains(keys.max())
}

pub(super) fn decode(mut bucket: &[u8]) -> Result<Bucket<'_>> {
    let mut entries = Bucket::new();
    while !bucket.is_empty() {
        let entry = take(&mut bucket).zip(take(&mut bucket));
        entries.extend([entry.ok_or_else(|| corrupt("a bucket of long keys is cut off".to_owned()))?]);
    }
    Ok(entries)
}

fn take<'b>(bucket: &mut &'b [u8]) -> Option<&'b [u8]> {
    let length = u32::from_le_bytes(bucket.split_off(..4)?.try_into().ok()?);
    bucket.split_off(..length as usize)
}

pub(super) fn encode(bucket: &Bucket<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    for part in bucket.iter().flat_map(|(rest, value)| [rest, value]) {
        bytes.extend((part.len() as u32).to_le_bytes());
        bytes.extend_from_slice(part);
    }
    bytes
}
