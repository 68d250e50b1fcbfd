//! Forwarding keys: what became of the row that stood at a key, for transactions that waited for it there.
//!
//! Key = the row key's table part · index id 0 (u32) · the row key's columns · step (u64) · fate (u8) · for a move, the new key.
//!
//! A forwarding key is only ever *deleted*: all it says is in the key. So no scan shows it, and garbage collection drops it as
//! soon as no snapshot is older than the change. It lies in the row's slot, and goes with the table's storage.

use super::{INDEX_ID, own_part};

/// What a transaction has done to the row at a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate<'k> {
    /// Given it this key in the same table.
    Moved(&'k [u8]),
    /// Deleted it, and given its key to another row.
    Replaced,
    /// Moved it to another partition.
    LeftPartition,
}

/// Tags of fates; part of the disk format.
const MOVED: u8 = 1;
const REPLACED: u8 = 2;
const LEFT_PARTITION: u8 = 3;

/// What the forwarding keys of a row key begin with.
pub fn prefix(row_key: &[u8]) -> Vec<u8> {
    [proto::table_part(row_key), &[0; INDEX_ID], own_part(row_key)].concat()
}

/// The forwarding key for a row key. `step` orders those of one transaction.
pub fn encode(row_key: &[u8], step: u64, fate: Fate<'_>) -> Vec<u8> {
    let (tag, to) = match fate {
        Fate::Moved(to) => (MOVED, to),
        Fate::Replaced => (REPLACED, &[][..]),
        Fate::LeftPartition => (LEFT_PARTITION, &[][..]),
    };
    [&prefix(row_key)[..], &step.to_be_bytes(), &[tag], to].concat()
}

/// Step and fate of one of a row key's forwarding keys; `None` if it is damaged.
pub fn decode<'k>(row_key: &[u8], key: &'k [u8]) -> Option<(u64, Fate<'k>)> {
    let (step, rest) = key.get(row_key.len()..)?.split_first_chunk()?;
    let fate = match rest {
        [MOVED, to @ ..] if !to.is_empty() => Fate::Moved(to),
        [REPLACED] => Fate::Replaced,
        [LEFT_PARTITION] => Fate::LeftPartition,
        _ => return None,
    };
    Some((u64::from_be_bytes(*step), fate))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fates_are_read_as_written_and_lie_before_the_rows() {
        let plain = [0, 0, 0, 9, 0, 0, 0, 1, 1, b'k'];
        let in_slot = [0x80, 0, 0, 5, 0, 3, 0, 0, 0, 9, 0, 0, 0, 1, 1, b'k'];
        for row_key in [&plain[..], &in_slot] {
            for fate in [Fate::Moved(&plain), Fate::Replaced, Fate::LeftPartition] {
                let key = encode(row_key, 7, fate);
                assert_eq!(decode(row_key, &key), Some((7, fate)));
                assert_eq!(proto::table_part(&key), proto::table_part(row_key));
                assert!(key[..] < row_key[..row_key.len() - 2]);
            }
            assert_eq!(decode(row_key, &prefix(row_key)), None);
        }
    }
}
