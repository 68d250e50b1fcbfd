//! Which rows were written since a running statement began, and by whom. It stands in for PostgreSQL's command ids.
//!
//! A statement *watches* its tables if it may come upon a row that it, or a routine that it calls, has written. It changes no row
//! twice, and never writes one from outdated values, which would leave wrong index entries.
//!
//! # Invariants
//! * Watches nest as their statements do.
//! * While there is a watch, every write is [recorded](WriteLog::record) and [counted](WriteLog::count).
//! * A row keeps the mark of its first write, until that is rolled back.

use std::{collections::BTreeMap, sync::Arc};

use query::QueryEngine;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::written_rows::WrittenRows;

/// Who has written a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Writer {
    /// The statement, as a new row.
    Insert,
    /// The statement's UPDATE or DELETE.
    Change,
    /// An ON CONFLICT of the statement, by the number of its change.
    Upsert(u16),
    /// A statement inside it.
    Nested,
}

/// Whose writes a watch remembers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recording {
    /// Nobody's: its tables are only in use.
    Nothing,
    Nested,
    All,
}

/// A watch, by its depth.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WatchId(usize);

struct Watch {
    tables: Arc<[Oid]>,
    recording: Recording,
    rows: Option<Box<WrittenRows>>,
}

#[derive(Default)]
pub(crate) struct WriteLog {
    watches: Vec<Watch>,
    /// How often a table, or any partition of it, was written.
    counts: BTreeMap<Oid, u32>,
}

/// For each watch, how many rows nested statements had written.
#[derive(Clone)]
pub(crate) struct LogMark(Vec<usize>);

impl WriteLog {
    pub(crate) fn watch(&mut self, tables: Arc<[Oid]>, recording: Recording) -> WatchId {
        self.watches.push(Watch { tables, recording, rows: None });
        WatchId(self.watches.len() - 1)
    }

    /// The statement changes no further rows, though its tables stay in use.
    pub(crate) fn stop_recording(&mut self, id: WatchId) {
        let watch = &mut self.watches[id.0];
        (watch.recording, watch.rows) = (Recording::Nothing, None);
    }

    /// Ends a watch, and any that failed statements have left inside it.
    pub(crate) fn end(&mut self, id: WatchId) {
        self.watches.truncate(id.0);
    }

    pub(crate) fn watched_tables(&self) -> impl Iterator<Item = Oid> {
        self.watches.iter().flat_map(|watch| watch.tables.iter().copied())
    }

    /// Whether anybody wants to hear of the rows that the statement with this watch writes to a table.
    pub(crate) fn is_wanted(&self, table: Oid, own: Option<WatchId>) -> bool {
        self.watches.iter().enumerate().any(|(at, watch)| watch.wants(table, own == Some(WatchId(at))))
    }

    /// # Errors
    /// 53200 if a watch outgrows the statement's share of query memory.
    pub(crate) fn record(
        &mut self,
        (table, key): (Oid, &[u8]),
        (own, writer): (Option<WatchId>, Writer),
        queries: &QueryEngine,
    ) -> SqlResult<()> {
        for (at, watch) in self.watches.iter_mut().enumerate() {
            let is_own = own == Some(WatchId(at));
            if watch.wants(table, is_own) {
                watch.rows.get_or_insert_default().add(key, if is_own { writer } else { Writer::Nested }, queries)?;
            }
        }
        Ok(())
    }

    /// Who has written a row since a watch began, as far as it records that.
    pub(crate) fn writer(&self, id: Option<WatchId>, key: &[u8]) -> Option<Writer> {
        self.watches[id?.0].rows.as_ref()?.writer(key)
    }

    /// Counts a write of a table, which is known by the root of its partitions.
    pub(crate) fn count(&mut self, root: Oid) {
        if !self.watches.is_empty() {
            let count = self.counts.entry(root).or_insert(1);
            *count = count.checked_add(1).unwrap_or(1);
        }
    }

    /// A number other than 0 that stays the same until the table is written, provided that there is a watch all the time.
    pub(crate) fn stamp(&self, root: Oid) -> u32 {
        self.counts.get(&root).copied().unwrap_or(1)
    }

    pub(crate) fn mark(&self) -> LogMark {
        LogMark(self.watches.iter().map(|watch| watch.rows.as_ref().map_or(0, |rows| rows.nested_count())).collect())
    }

    pub(crate) fn rollback_to(&mut self, mark: &LogMark) {
        self.watches.truncate(mark.0.len());
        for (watch, length) in self.watches.iter_mut().zip(&mark.0) {
            watch.rows.iter_mut().for_each(|rows| rows.truncate_nested(*length));
        }
        // A rollback brings rows back, as a write does.
        self.counts.values_mut().for_each(|count| *count = count.checked_add(1).unwrap_or(1));
    }
}

impl Watch {
    fn wants(&self, table: Oid, is_own: bool) -> bool {
        let is_recorded = self.recording == Recording::All || (self.recording == Recording::Nested && !is_own);
        is_recorded && self.tables.contains(&table)
    }
}

/// 27000: a trigger or a routine has changed a row that its statement was about to change.
pub(crate) fn already_modified(is_delete: bool) -> SqlError {
    let what = if is_delete { "deleted" } else { "updated" };
    let message = format!("tuple to be {what} was already modified by an operation triggered by the current command");
    SqlError::new(SqlState::TriggeredDataChangeViolation, message)
        .with_hint("Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.")
}
