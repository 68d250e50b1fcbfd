//! What has become of the rows of the transaction's open cursors.
//!
//! A cursor knows a row by the key that it had when the cursor was declared. The transaction may have changed the row since, given
//! it another key, or deleted it and given its key to another row.

use bytes::Bytes;
use query::QueryEngine;
use sql_error::SqlResult;
use types::Oid;

use crate::{write_log::Writer, written_rows::WrittenRows};

#[derive(Default)]
pub struct CursorRows {
    followed: Vec<FollowedRow>,
    watches: Vec<Watch>,
    /// Numbers the moves and the watches, so that a savepoint knows the later ones.
    clock: u64,
}

/// A row on which a cursor stands.
struct FollowedRow {
    cursor: String,
    fetched: Bytes,
    /// Each move's number and the row's key after it; `None` once it has gone.
    moves: Vec<(u64, Option<Bytes>)>,
}

/// The rows that were updated or deleted since a cursor that locks its rows was declared. It skips them.
struct Watch {
    cursor: String,
    number: u64,
    tables: Vec<Oid>,
    changed: WrittenRows,
}

#[derive(Clone)]
pub(crate) struct CursorMark {
    clock: u64,
    /// Each watch's number and how many rows it had.
    watches: Vec<(u64, usize)>,
}

impl FollowedRow {
    fn key(&self) -> Option<&Bytes> {
        self.moves.last().map_or(Some(&self.fetched), |(_, key)| key.as_ref())
    }
}

impl CursorRows {
    /// A cursor that locks rows of these tables was declared.
    pub fn watch(&mut self, cursor: &str, tables: Vec<Oid>) {
        self.clock += 1;
        let changed = WrittenRows::default();
        self.watches.push(Watch { cursor: cursor.to_owned(), number: self.clock, tables, changed });
    }

    /// A cursor has come to a row, which has these keys in its tables.
    pub fn position(&mut self, cursor: &str, keys: impl Iterator<Item = Bytes>) {
        self.followed.retain(|row| row.cursor != cursor);
        self.followed.extend(keys.map(|fetched| FollowedRow { cursor: cursor.to_owned(), fetched, moves: Vec::new() }));
    }

    pub fn close(&mut self, cursor: &str) {
        self.followed.retain(|row| row.cursor != cursor);
        self.watches.retain(|watch| watch.cursor != cursor);
    }

    /// Whether a cursor that locks its rows is to skip the one that it has found at a key.
    pub fn is_changed(&self, cursor: &str, key: &[u8]) -> bool {
        self.watches.iter().any(|watch| watch.cursor == cursor && watch.changed.writer(key).is_some())
    }

    /// The present key of the row that a cursor has fetched at a key; `None` if it has gone.
    pub(crate) fn key_now(&self, cursor: &str, fetched: Bytes) -> Option<Bytes> {
        let row = self.followed.iter().find(|row| row.cursor == cursor && row.fetched == fetched);
        row.map_or(Some(fetched), |row| row.key().cloned())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.followed.is_empty() && self.watches.is_empty()
    }

    /// The row at a key of a table was updated, perhaps to another key, or has gone.
    pub(crate) fn record(
        &mut self,
        table: Oid,
        (from, to): (&Bytes, Option<&Bytes>),
        queries: &QueryEngine,
    ) -> SqlResult<()> {
        for row in self.followed.iter_mut().filter(|row| row.key() == Some(from) && to != Some(from)) {
            self.clock += 1;
            row.moves.push((self.clock, to.cloned()));
        }
        let mut watches = self.watches.iter_mut().filter(|watch| watch.tables.contains(&table));
        watches.try_for_each(|watch| watch.changed.add(from, Writer::Nested, queries))
    }

    pub(crate) fn mark(&self) -> CursorMark {
        let watches = self.watches.iter().map(|watch| (watch.number, watch.changed.nested_count())).collect();
        CursorMark { clock: self.clock, watches }
    }

    pub(crate) fn rollback_to(&mut self, mark: &CursorMark) {
        self.followed.iter_mut().for_each(|row| row.moves.retain(|(number, _)| *number <= mark.clock));
        for watch in &mut self.watches {
            let kept = mark.watches.iter().find(|(number, _)| *number == watch.number);
            watch.changed.truncate_nested(kept.map_or(0, |(_, count)| *count));
        }
    }
}
