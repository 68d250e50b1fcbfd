//! Borders of the key space, and what every layer must agree on about keys.

use bytes::Bytes;

/// In place of the version seen at a key's lock (`kv::Write::locked_version`): the lock on another key protects this one,
/// as that on a row protects its index entries.
pub const LOCKED_ELSEWHERE: u64 = u64::MAX;

/// The storage id of the catalog and the system's other bookkeeping. Shards accept small writes to it on a full disk, so that
/// DROP and TRUNCATE can free room.
pub const SYSTEM_STORAGE: u32 = 10;

/// The index whose keys say what became of rows. Those of one row are read together, from one shard.
pub const FORWARDING_INDEX: u32 = 0;

/// The index that holds a table's rows.
pub const ROWS_INDEX: u32 = 1;

/// The index whose keys are entries of transactions' journals. No snapshot reads them, so they are garbage below the safe point.
pub const JOURNAL_INDEX: u32 = u32::MAX - 1;

/// The storage id of the journal entries that lie with no table.
pub const JOURNAL_STORAGE: u32 = 13;

/// Bytes of a table's id.
const TABLE_ID: usize = 4;
/// Where the id stands in the keys of a colocation group: behind the group's (u32) and the slot (u16).
const IN_GROUP: usize = 6;
/// Bit of the first byte that keys of colocation groups have, and no others.
const GROUP_BIT: u8 = 0x80;

/// The part of a key that names its table. It stands for the table's rows at one place: of a table in a colocation group there
/// is one for each slot.
pub fn table_part(key: &[u8]) -> &[u8] {
    let is_in_group = key.first().is_some_and(|first| first & GROUP_BIT != 0);
    let length = if is_in_group { IN_GROUP + TABLE_ID } else { TABLE_ID };
    &key[..key.len().min(length)]
}

/// The same, sharing the key's bytes.
pub fn table_prefix(key: &Bytes) -> Bytes {
    key.slice_ref(table_part(key))
}

/// The id of a key's table; `None` if the key does not name one.
pub fn table_id(key: &[u8]) -> Option<u32> {
    let part = table_part(key);
    let is_whole = part.len() == TABLE_ID || part.len() == IN_GROUP + TABLE_ID;
    part.last_chunk::<TABLE_ID>().filter(|_| is_whole).map(|id| u32::from_be_bytes(*id))
}

/// Whether a key is one within a table and not the table's own.
pub fn is_in_table(key: &[u8]) -> bool {
    key.len() > table_part(key).len()
}

/// The first bytes of all keys in a colocation group. Ids of groups and of tables are given out together, below 2³¹.
pub fn group_prefix(group: u32) -> [u8; TABLE_ID] {
    let mut prefix = group.to_be_bytes();
    prefix[0] |= GROUP_BIT;
    prefix
}

/// The colocation group whose keys begin at a border of a shard.
pub fn group_at(border: &[u8]) -> Option<u32> {
    let mut id: [u8; TABLE_ID] = border.try_into().ok()?;
    let is_group = id[0] & GROUP_BIT != 0;
    id[0] &= !GROUP_BIT;
    is_group.then(|| u32::from_be_bytes(id))
}

/// Whether a border of a shard lies within a slot of a colocation group, and parts rows that belong together.
pub fn cuts_slot(border: &[u8]) -> bool {
    border.len() > IN_GROUP && border[0] & GROUP_BIT != 0
}

/// The group and slot that a key begins with, if it lies in a slot.
pub fn slot_part(key: &[u8]) -> Option<&[u8]> {
    cuts_slot(key).then(|| &key[..IN_GROUP])
}

/// The id of a key's index, which follows its table's.
pub fn index_id(key: &[u8]) -> Option<u32> {
    key[table_part(key).len()..].first_chunk().map(|id| u32::from_be_bytes(*id))
}

/// Whether a key is an entry of a journal.
pub fn is_journal(key: &[u8]) -> bool {
    index_id(key) == Some(JOURNAL_INDEX)
}

/// Whether a key is one that DROP and TRUNCATE write: the catalog's, or an entry that tells the change feed of them.
pub fn is_bookkeeping(key: &[u8]) -> bool {
    matches!(table_id(key), Some(SYSTEM_STORAGE | JOURNAL_STORAGE))
}

/// The smallest key after every key that starts with `prefix`; empty (the end of the key space) if there is none.
///
/// Keys are prefix-free within an index, so for a whole key this is the border right after it. Borders made by
/// appending a byte would not do: a stored version is its key with a timestamp appended, and would lie beyond them.
pub fn after_prefix(prefix: &[u8]) -> Bytes {
    let kept = prefix.iter().rposition(|byte| *byte != 0xff).map_or(0, |last| last + 1);
    let mut end = prefix[..kept].to_vec();
    if let Some(last) = end.last_mut() {
        *last += 1;
    }
    end.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_border_lies_after_every_extension_and_before_everything_else() {
        assert_eq!(after_prefix(b"ab")[..], b"ac"[..]);
        assert_eq!(after_prefix(b"a\xff")[..], b"b"[..]);
        assert_eq!(after_prefix(b"\xff\xff")[..], b""[..]);
        assert_eq!(after_prefix(b"")[..], b""[..]);
        assert!(b"a\xff\xff\xff"[..] < after_prefix(b"a")[..]);
    }

    #[test]
    fn keys_name_their_table_wherever_its_rows_are() {
        let id = 70_000_u32.to_be_bytes();
        let own = Bytes::from([&id[..], b"row"].concat());
        let slot = [&group_prefix(9)[..], &[0, 3], &id].concat();
        let in_group = Bytes::from([&slot[..], b"row"].concat());
        assert_eq!((table_prefix(&own), table_id(&own)), (Bytes::copy_from_slice(&id), Some(70_000)));
        assert_eq!((table_prefix(&in_group), table_id(&in_group)), (Bytes::from(slot.clone()), Some(70_000)));
        assert!(is_in_table(&own) && is_in_table(&in_group) && !is_in_table(&slot) && !is_in_table(&id));
        assert_eq!((table_id(&slot[..8]), table_id(b"")), (None, None));
    }
}
