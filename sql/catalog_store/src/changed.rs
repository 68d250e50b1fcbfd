//! Which descriptors a change of the catalog has touched, so that everybody reads these again and no others.
//!
//! A transaction that changes the catalog leaves a note with the version that it makes. Notes lie in a ring: a version
//! that is too far behind reads the whole catalog. Versions without a note have changed nothing.

use std::{collections::BTreeSet, sync::Arc};

use bytes::{BufMut, Bytes, BytesMut};
use proto::{
    CatalogVersion,
    kv::{CatalogChange, Span},
};
use sql_error::SqlResult;
use types::Oid;

use crate::{Snapshot, changes_only_statistics, keys};

/// Notes that are kept. Whoever is further behind has been away for long, and reads as much in one go.
const NOTES: u64 = 256;

/// Descriptors that a note names; with more it says that there were many.
const NAMED_MAX: usize = 1000;

/// Owner and OID of a descriptor.
pub(crate) type Id = (Oid, Oid);

fn note_key(version: u64) -> Bytes {
    keys::changed_key((version % NOTES) as u32)
}

/// The note on what a transaction has [`written`], to be committed with it.
pub(crate) fn note(written: Option<&[(Id, Option<Bytes>)]>, version: u64) -> (Bytes, Bytes) {
    let ids = written.filter(|written| written.len() <= NAMED_MAX);
    (note_key(version), encode(version, ids.map(|written| written.iter().map(|(id, _)| *id).collect())))
}

/// The descriptors that a transaction has written, as they are stored; `None` if its buffer no longer has them all.
pub(crate) fn written(txn: &kv::Txn) -> Option<Vec<(Id, Option<Bytes>)>> {
    let (start, end) = keys::descriptor_span();
    let writes = txn.overlay(&Span { start, end }).into_iter();
    let written = writes.filter_map(|write| Some((keys::parse_descriptor_key(&write.key)?, write.value)));
    (!txn.is_large()).then(|| written.collect())
}

/// What the nodes are told of a transaction that has [`written`] these descriptors, and has this catalog.
pub(crate) fn announcement(
    version: CatalogVersion,
    written: Option<&[(Id, Option<Bytes>)]>,
    own: &Arc<Snapshot>,
) -> CatalogChange {
    let Some(written) = written else { return kv::any_change(version) };
    let databases: BTreeSet<u32> = written.iter().map(|((owner, _), _)| owner.0).collect();
    let differences = own.committed().catalog.differences(&own.catalog);
    let mut left: Vec<Oid> = differences.iter().map(|difference| difference.oid).collect();
    let is_known = |((owner, oid), _): &(Id, _)| *owner == own.database.oid && left.contains(oid);
    let mut analyzed = BTreeSet::new();
    if written.len() <= NAMED_MAX && differences.iter().all(changes_only_statistics) && written.iter().all(is_known) {
        // A statement that names an ancestor reads the table too.
        while let Some(oid) = left.pop() {
            if analyzed.insert(oid.0) {
                left.extend(own.catalog.table(oid).into_iter().flat_map(|table| &table.family.parents));
            }
        }
    }
    CatalogChange { version: version.0, databases: Vec::from_iter(databases), analyzed: Vec::from_iter(analyzed) }
}

/// The note for a version that changes these descriptors.
pub(crate) fn note_on(version: u64, ids: Vec<Id>) -> (Bytes, Bytes) {
    let named = ids.len() <= NAMED_MAX;
    (note_key(version), encode(version, named.then_some(ids)))
}

/// The version, then the descriptors. A single byte instead of these stands for many.
fn encode(version: u64, ids: Option<Vec<Id>>) -> Bytes {
    let mut note = BytesMut::new();
    note.put_u64(version);
    match ids {
        None => note.put_u8(0),
        Some(ids) => ids.iter().flat_map(|(owner, oid)| [owner.0, oid.0]).for_each(|part| note.put_u32(part)),
    }
    note.freeze()
}

/// The descriptors of a version's note; `None` if there were many.
fn decode(note: &[u8], version: u64) -> Option<Vec<Id>> {
    let (written, ids) = note.split_at_checked(8)?;
    if written != version.to_be_bytes() {
        // The note of another version, which has this one's place: this one was not committed.
        return Some(Vec::new());
    }
    let (ids, rest) = ids.as_chunks::<8>();
    let id = |id: &[u8; 8]| {
        let id = u64::from_be_bytes(*id);
        (Oid((id >> 32) as u32), Oid(id as u32))
    };
    rest.is_empty().then(|| ids.iter().map(id).collect())
}

/// What has changed after one version and up to another; `None` if that is not known.
pub(crate) async fn between(txn: &mut kv::Txn, from: u64, to: u64) -> SqlResult<Option<BTreeSet<Id>>> {
    if to < from || to - from > NOTES {
        return Ok(None);
    }
    let versions: Vec<u64> = (from + 1..=to).collect();
    let keys: Vec<Bytes> = versions.iter().map(|version| note_key(*version)).collect();
    let mut changed = BTreeSet::new();
    for (version, note) in versions.into_iter().zip(txn.get(&keys).await?) {
        let Some(note) = note else { continue };
        match decode(&note, version) {
            Some(ids) => changed.extend(ids),
            None => return Ok(None),
        }
    }
    Ok(Some(changed).filter(|changed| changed.len() <= NAMED_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_tell_what_their_version_changed() {
        let ids = vec![(Oid(5), Oid(16_400)), (Oid(0), Oid(u32::MAX))];
        assert_eq!(decode(&encode(7, Some(ids.clone())), 7), Some(ids));
        assert_eq!(decode(&encode(7, None), 7), None);
        assert_eq!(decode(&encode(7, None), 7 + NOTES), Some(Vec::new()));
    }
}
