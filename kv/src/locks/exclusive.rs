//! The table locks by which a transaction keeps writers out, and what its commit needs to prove that they did.
//!
//! A lock lives in a leader's memory. It can be lost and come back unnoticed: a deposed leader keeps it and leads again, or a later
//! statement takes it anew. And a new leader grants it although the intents of a writer stand whose locks were lost. So holding it at
//! the commit proves nothing. The commit also validates, as SERIALIZABLE does a read, that no row of the table has a version after
//! the grant or a pending intent. Splits, merges and changes of leader that let nobody in do not fail it.
//!
//! # Invariants
//! * The timestamp of a grant is issued after the last shard has granted the lock, and before anything is read under it. Such a read
//!   raises the timestamp cache, so a write is either seen by it or lands above the grant.
//! * That timestamp stays pinned: garbage collection would remove a deletion without a trace.

use std::{collections::BTreeSet, sync::Arc};

use proto::{ROWS_INDEX, Timestamp, kv, table_id, table_part};

use crate::SnapshotPin;

/// The spans that a transaction has locked against writers.
#[derive(Debug, Default)]
pub(crate) struct ExclusiveLocks {
    /// Each with its first grant; `None` while it is only requested.
    spans: Vec<(kv::Span, Option<Arc<SnapshotPin>>)>,
    /// Tables into which the transaction has loaded rows. Those are versions already, and nobody else can find the table.
    loaded: BTreeSet<u32>,
}

impl ExclusiveLocks {
    pub(crate) fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    pub(crate) fn spans(&self) -> impl Iterator<Item = &kv::Span> {
        self.spans.iter().map(|(span, _)| span)
    }

    /// Whether all of these are locked.
    pub(crate) fn covers(&self, spans: &[kv::Span]) -> bool {
        spans.iter().all(|span| self.spans.iter().any(|(known, granted)| known == span && granted.is_some()))
    }

    /// Notes spans before they are requested: a request that fails may have been granted in part.
    pub(crate) fn request(&mut self, spans: &[kv::Span]) {
        for span in spans {
            if !self.spans().any(|known| known == span) {
                self.spans.push((span.clone(), None));
            }
        }
    }

    /// Notes that they are locked at every shard. An earlier grant stays.
    pub(crate) fn grant(&mut self, spans: &[kv::Span], at: SnapshotPin) {
        self.request(spans);
        let at = Arc::new(at);
        for (_, granted) in self.spans.iter_mut().filter(|(span, _)| spans.contains(span)) {
            granted.get_or_insert_with(|| Arc::clone(&at));
        }
    }

    pub(crate) fn release(&mut self, table: u32) {
        self.spans.retain(|(span, _)| table_id(&span.start) != Some(table));
    }

    /// Notes a load of the keys from `first` to `last`, which lie in one table.
    pub(crate) fn note_load(&mut self, first: &[u8], last: &[u8]) {
        let rows = rows_of(first);
        if *first < rows.end[..] && *last >= rows.start[..] {
            self.loaded.extend(table_id(first));
        }
    }

    /// Each span, with the timestamp after which none of its rows may have been written.
    pub(crate) fn to_validate(&self) -> impl Iterator<Item = (kv::Span, Option<Timestamp>)> {
        self.spans.iter().map(|(span, granted)| {
            let is_own = table_id(&span.start).is_some_and(|table| self.loaded.contains(&table));
            (span.clone(), granted.as_ref().filter(|_| !is_own).map(|at| at.timestamp()))
        })
    }
}

/// The rows of a key's table, at that key's place.
fn rows_of(key: &[u8]) -> kv::Span {
    let index = |id: u32| [table_part(key), &id.to_be_bytes()].concat().into();
    kv::Span { start: index(ROWS_INDEX), end: index(ROWS_INDEX + 1) }
}

/// The rows within a part of a table. Index entries do not count: several transactions may freeze a table, and build indexes.
pub(crate) fn rows_within(part: &kv::Span) -> Option<kv::Span> {
    let rows = rows_of(&part.start);
    let end = if part.end.is_empty() { rows.end } else { rows.end.min(part.end.clone()) };
    let start = rows.start.max(part.start.clone());
    (start < end).then_some(kv::Span { start, end })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_rows_of_a_part_are_validated() {
        let span = |start: &'static str, end: &'static str| kv::Span { start: start.into(), end: end.into() };
        assert_eq!(rows_within(&span("tab1", "tab2")), Some(span("tab1\0\0\0\x01", "tab1\0\0\0\x02")));
        assert_eq!(rows_within(&span("tab1", "tab1\0\0\0\x01m")), Some(span("tab1\0\0\0\x01", "tab1\0\0\0\x01m")));
        assert_eq!(rows_within(&span("tab1\0\0\0\x01m", "")), Some(span("tab1\0\0\0\x01m", "tab1\0\0\0\x02")));
        assert_eq!(rows_within(&span("tab1\0\0\0\x02", "tab2")), None);
    }
}
