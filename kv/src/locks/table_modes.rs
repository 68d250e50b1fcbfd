//! A transaction's account of its locks on tables' rows as a whole. A table that is sharded by hash has one such lock for each slot.

use std::collections::BTreeMap;

use proto::{TableMode, table_id, table_part};

/// By storage id, and by the bytes that stand before it in a key: the colocation group and the slot.
#[derive(Debug, Default)]
pub(crate) struct TableLocks(BTreeMap<(u32, u64), TableMode>);

fn place(key: &[u8]) -> Option<(u32, u64)> {
    let slot = table_part(key).iter().rev().skip(size_of::<u32>());
    Some((table_id(key)?, slot.fold(0, |number, byte| number << 8 | u64::from(*byte))))
}

impl TableLocks {
    /// The lock that covers a key.
    pub(crate) fn get(&self, key: &[u8]) -> Option<TableMode> {
        self.0.get(&place(key)?).copied()
    }

    pub(crate) fn add(&mut self, key: &[u8], mode: TableMode) {
        let Some(place) = place(key) else { return };
        self.0.entry(place).and_modify(|held| *held = held.with(mode)).or_insert(mode);
    }

    pub(crate) fn restore(&mut self, key: &[u8], mode: Option<TableMode>) {
        let Some(place) = place(key) else { return };
        self.0.remove(&place);
        self.0.extend(mode.map(|mode| (place, mode)));
    }

    /// Whether it holds a lock on any part of a table that lets it write there.
    pub(crate) fn is_writing(&self, table: u32) -> bool {
        let writes =
            |mode: &TableMode| matches!(mode, TableMode::Writing | TableMode::SoleWriter | TableMode::Exclusive);
        self.0.range((table, 0)..=(table, u64::MAX)).any(|(_, mode)| writes(mode))
    }

    /// The strongest lock on any part of a table.
    pub(crate) fn strongest(&self, table: u32) -> Option<TableMode> {
        self.0.range((table, 0)..=(table, u64::MAX)).map(|(_, mode)| *mode).max()
    }

    pub(crate) fn tables(&self) -> impl Iterator<Item = u32> + '_ {
        let mut last = None;
        self.0.keys().map(|(table, _)| *table).filter(move |table| last.replace(*table) != Some(*table))
    }
}
