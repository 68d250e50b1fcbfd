//! Keys of the system range: storage id 10, one index id for each kind of row. Part of the disk format.

use bytes::{BufMut, Bytes, BytesMut};
use catalog::IndexId;
use types::Oid;

const DESCRIPTORS: u32 = 1;
const VERSION: u32 = 2;
const SEQUENCES: u32 = 3;
const DROPPED: u32 = 4;
const NOTIFIED: u32 = 5;
const NOTIFICATIONS: u32 = 6;
const ADVISORY: u32 = 7;
const SEATS: u32 = 8;
const PREPARED: u32 = 9;
const NOTHING: u32 = 10;
const TYPE_NUMBERS: u32 = 16;
const CHANGED: u32 = 17;
const BUILDING: u32 = 18;
const BUILDERS: u32 = 19;
const MOCK_SECRET: u32 = 24;
const ANALYZER: u32 = 25;
// 26 is that of `proto::LockedObject`.
pub(crate) const JOBS: u32 = 27;
pub(crate) const SLOTS: u32 = 28;
pub(crate) const ORIGINS: u32 = 29;
const CLAIMS: u32 = 30;
pub(crate) const UNDELETED: u32 = 31;
const RESERVED: u32 = 32;

/// In a note on dropped storage, in place of an index: there is none with this id.
const WHOLE_TABLE: u32 = 0;

fn key(index: u32, parts: &[u32]) -> Bytes {
    let mut key = BytesMut::with_capacity(8 + 4 * parts.len());
    key.put_u32(proto::SYSTEM_STORAGE);
    key.put_u32(index);
    for part in parts {
        key.put_u32(*part);
    }
    key.freeze()
}

/// Every row of one kind.
pub(crate) fn span(index: u32) -> (Bytes, Bytes) {
    let start = key(index, &[]);
    let end = proto::after_prefix(&start);
    (start, end)
}

fn number_at(key: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_be_bytes(*key.get(at..)?.first_chunk()?))
}

/// The row of an object. Objects of no database (databases, roles, system schemas) have database 0.
pub fn descriptor_key(database: Oid, oid: Oid) -> Bytes {
    key(DESCRIPTORS, &[database.0, oid.0])
}

/// Every descriptor.
pub fn descriptor_span() -> (Bytes, Bytes) {
    span(DESCRIPTORS)
}

/// Database and OID of a descriptor's key.
pub fn parse_descriptor_key(key: &[u8]) -> Option<(Oid, Oid)> {
    Some((Oid(number_at(key, 8)?), Oid(number_at(key, 12)?)))
}

/// The row that holds the version of the last committed change; locked by whoever commits one.
pub fn version_key() -> Bytes {
    key(VERSION, &[])
}

/// The secret for the SCRAM salts of users who do not exist.
pub fn mock_secret_key() -> Bytes {
    key(MOCK_SECRET, &[])
}

/// The position of a sequence.
pub fn sequence_key(sequence: Oid) -> Bytes {
    key(SEQUENCES, &[sequence.0])
}

/// The positions of all sequences.
pub fn sequence_span() -> (Bytes, Bytes) {
    span(SEQUENCES)
}

/// The row of a [record](crate::records). As in [`prepared_key`], a zero ends the name.
pub(crate) fn record_key(kind: u32, name: &str) -> Bytes {
    [&key(kind, &[])[..], name.as_bytes(), &[0]].concat().into()
}

/// What the process that works on such a record locks. There is never a value.
pub(crate) fn claim_key(kind: u32, name: &str) -> Bytes {
    [&key(CLAIMS, &[kind])[..], name.as_bytes(), &[0]].concat().into()
}

/// The number of the newest notification; locked by whoever adds one.
pub fn notified_key() -> Bytes {
    key(NOTIFIED, &[])
}

/// A place for notifications.
pub fn notification_key(slot: u32) -> Bytes {
    key(NOTIFICATIONS, &[slot])
}

/// What an advisory lock of a database locks. There is never a value.
pub fn advisory_key(database: Oid, class: u32, object: u32, kind: u32) -> Bytes {
    key(ADVISORY, &[database.0, kind, class, object])
}

/// A place for a session of a role or a database whose sessions are limited. There is never a value.
pub fn seat_key(object: Oid, number: u32) -> Bytes {
    key(SEATS, &[object.0, number])
}

/// The row of a prepared transaction. A zero ends the identifier, which has none: no key may begin with the whole of another one,
/// between whose versions it would lie.
pub(crate) fn prepared_key(gid: &str) -> Bytes {
    let mut row = BytesMut::from(&key(PREPARED, &[])[..]);
    row.put_slice(gid.as_bytes());
    row.put_u8(0);
    row.freeze()
}

/// The identifier in such a key.
pub(crate) fn parse_prepared_key(row: &[u8]) -> Option<&str> {
    let gid = row.strip_prefix(&key(PREPARED, &[])[..])?.strip_suffix(&[0])?;
    std::str::from_utf8(gid).ok()
}

/// Every such row.
pub(crate) fn prepared_span() -> (Bytes, Bytes) {
    span(PREPARED)
}

/// A key for a prepared transaction that has written nothing. There is never a value.
pub fn nothing_key(txn: u64) -> Bytes {
    key(NOTHING, &[(txn >> 32) as u32, txn as u32])
}

/// A place for the note on what a change of the catalog has touched.
pub(crate) fn changed_key(slot: u32) -> Bytes {
    key(CHANGED, &[slot])
}

/// The note that an index is built while others write.
pub fn building_key(database: Oid, table: Oid, index: Oid) -> Bytes {
    key(BUILDING, &[database.0, table.0, index.0])
}

/// Database, table and index of such a note.
pub fn parse_building_key(key: &[u8]) -> Option<(Oid, Oid, Oid)> {
    Some((Oid(number_at(key, 8)?), Oid(number_at(key, 12)?), Oid(number_at(key, 16)?)))
}

/// Every such note.
pub fn building_span() -> (Bytes, Bytes) {
    span(BUILDING)
}

/// What the builder of such an index locks. There is never a value.
pub fn builder_key(index: Oid) -> Bytes {
    key(BUILDERS, &[index.0])
}

/// What the node that runs a round of auto-analyze locks. There is never a value.
pub fn analyzer_key() -> Bytes {
    key(ANALYZER, &[])
}

/// The record of an id that a node has [reserved](crate::reserved_ids).
pub(crate) fn reserved_key(node: u64, id: u32) -> Bytes {
    key(RESERVED, &[(node >> 32) as u32, node as u32, id])
}

/// Every such record of a node.
pub(crate) fn reserved_span(node: u64) -> (Bytes, Bytes) {
    let start = key(RESERVED, &[(node >> 32) as u32, node as u32]);
    let end = proto::after_prefix(&start);
    (start, end)
}

/// The id of such a record.
pub(crate) fn parse_reserved_key(key: &[u8]) -> Option<u32> {
    number_at(key, 16)
}

/// The number of the next user-defined type.
pub fn type_numbers_key() -> Bytes {
    key(TYPE_NUMBERS, &[])
}

/// The note that a storage id is no longer used. It is as long as those on its indexes, which would otherwise lie between its
/// versions and hide them.
pub fn dropped_key(storage: u32) -> Bytes {
    key(DROPPED, &[storage, WHOLE_TABLE])
}

/// The note that the entries of an index are no longer used.
pub(crate) fn dropped_index_key(storage: u32, index: IndexId) -> Bytes {
    key(DROPPED, &[storage, index.0])
}

/// Every note of a dropped storage id.
pub fn dropped_span() -> (Bytes, Bytes) {
    span(DROPPED)
}

/// The storage id of such a note, and the index if it is about one.
pub(crate) fn parse_dropped_key(key: &[u8]) -> Option<(u32, Option<IndexId>)> {
    Some((number_at(key, 8)?, number_at(key, 12).filter(|index| *index != WHOLE_TABLE).map(IndexId)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptor_keys_are_read_back() {
        assert_eq!(parse_descriptor_key(&descriptor_key(Oid(5), Oid(16_400))), Some((Oid(5), Oid(16_400))));
        let (start, end) = descriptor_span();
        let key = descriptor_key(Oid(u32::MAX), Oid(u32::MAX));
        assert!(start < key && key < end);
    }

    #[test]
    fn prepared_transactions_lie_together() {
        let (start, end) = prepared_span();
        assert!(start < prepared_key("a") && prepared_key("\u{10ffff}") < end);
        assert_eq!(parse_prepared_key(&prepared_key("a b")), Some("a b"));
        assert!(
            !prepared_key("ab").starts_with(&prepared_key("a")) && !prepared_key("a").starts_with(&prepared_key(""))
        );
    }

    #[test]
    fn notes_name_tables_and_indexes() {
        assert_eq!(parse_dropped_key(&dropped_key(7)), Some((7, None)));
        assert_eq!(parse_dropped_key(&dropped_index_key(7, IndexId(3))), Some((7, Some(IndexId(3)))));
        assert!(!dropped_index_key(7, IndexId(3)).starts_with(&dropped_key(7)));
    }
}
