//! The queue of a statement's events, and what its triggers for the statement share.

use std::{collections::BTreeMap, sync::Arc};

use catalog::TriggerEvent;
use datafusion::execution::memory_pool::MemoryReservation;
use query::{QueryEngine, Spill, SpillQueue};
use settings::{Shortcut, Shortcuts};
use sql_error::SqlResult;
use types::{ArrayValue, Datum, Oid};

use super::{Event, Kind, SPILLED_FROM_SMALL};
use crate::Host;

/// Events that fire with shared requests, and the bytes after which fewer will do.
pub(super) const WINDOW_EVENTS: usize = 4096;
const WINDOW_BYTES: usize = 2 << 20;
/// Parents of one foreign key among them. A search for their children has room for a few dozen of each.
const WINDOW_PARENTS: usize = 512;

/// Tells the kinds of a statement apart. Tables and keys are known by their addresses, since the kinds keep them alive.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum KindId {
    Trigger { table: usize, number: usize, event: u8, queuer: Oid, changes: usize },
    Child { key: usize },
    Parent { key: usize, is_delete: bool },
    Unique { table: usize, constraint: Oid, queuer: Oid },
}

pub(crate) struct EventQueue {
    pub(super) shortcuts: Shortcuts,
    kinds: Vec<Arc<Kind>>,
    known: BTreeMap<KindId, u32>,
    /// Of each event: the position of its kind, its stamp, its values.
    events: SpillQueue<((u32, u32), Vec<Datum>)>,
    /// Events that go to the transaction when the others begin to fire.
    pub(super) deferred: Vec<Event>,
    pub(super) changes: Vec<TableChanges>,
    /// Accounts for the rows of transition tables.
    memory: Option<MemoryReservation>,
    /// The number of the change that is running.
    pub(crate) change: u32,
}

/// The changes of one kind that a statement makes to a table, with its WITH queries and referential actions. Triggers for the statement
/// fire once for all of them. After a trigger has read the transition tables, further changes count as those of another statement.
pub(super) struct TableChanges {
    table: Oid,
    event: TriggerEvent,
    pub(super) has_begun: bool,
    /// The stamp of the last events after the statement. Earlier ones do not fire.
    pub(super) last_end: u32,
    /// The old and the new rows.
    rows: [Vec<Datum>; 2],
    /// The same as transition tables, once a trigger has read them.
    tables: Option<[Datum; 2]>,
}

impl EventQueue {
    pub(crate) fn new(shortcuts: Shortcuts) -> Self {
        let events = if shortcuts.small_thresholds {
            SpillQueue::spilling_from(SPILLED_FROM_SMALL)
        } else {
            SpillQueue::default()
        };
        let (kinds, known, deferred, changes, memory, change) = Default::default();
        Self { shortcuts, kinds, known, events, deferred, changes, memory, change }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.events.is_empty() && self.deferred.is_empty()
    }

    pub(crate) fn begin_change(&mut self) {
        self.change = self.change.wrapping_add(1);
    }

    pub(super) fn push(
        &mut self,
        host: &mut dyn Host,
        (id, kind): (KindId, impl FnOnce() -> Kind),
        stamp: u32,
        values: Vec<Datum>,
    ) -> SqlResult<()> {
        let number = *self.known.entry(id).or_insert_with(|| {
            self.kinds.push(Arc::new(kind()));
            self.kinds.len() as u32 - 1
        });
        let kind = &self.kinds[number as usize];
        if !host.change_state().deferred.defers(kind.constraint()) {
            return self.events.push(((number, stamp), values), host.engine());
        }
        if kind.is_trigger() {
            host.restriction().check_may_defer()?;
        }
        self.deferred.push(Event { kind: Arc::clone(kind), stamp: 0, values });
        Ok(())
    }

    /// The next events; none at the end.
    pub(super) fn pop_window(&mut self) -> SqlResult<Vec<Event>> {
        let (mut window, mut bytes, mut parents) = (Vec::new(), 0, BTreeMap::new());
        let events_max = if self.shortcuts.allow(Shortcut::Batches) { WINDOW_EVENTS } else { 1 };
        while let Some(((number, stamp), values)) = self.events.pop()? {
            let kind = Arc::clone(&self.kinds[number as usize]);
            let count = parents.entry(number).or_insert(0);
            *count += usize::from(matches!(*kind, Kind::Parent { .. }));
            bytes += values.memory();
            window.push(Event { kind, stamp, values });
            if window.len() == events_max || bytes >= WINDOW_BYTES || *count == WINDOW_PARENTS {
                break;
            }
        }
        Ok(window)
    }

    /// The position of the changes of a table that are still being added to.
    pub(super) fn changes_of(&mut self, table: Oid, event: TriggerEvent) -> usize {
        let is_open =
            |changes: &TableChanges| (changes.table, changes.event) == (table, event) && changes.tables.is_none();
        self.changes.iter().rposition(is_open).unwrap_or_else(|| {
            self.changes.push(TableChanges {
                table,
                event,
                has_begun: false,
                last_end: 0,
                rows: Default::default(),
                tables: None,
            });
            self.changes.len() - 1
        })
    }

    /// Adds the old and the new version of a row to transition tables.
    pub(super) fn capture(
        &mut self,
        changes: usize,
        versions: [Option<Datum>; 2],
        queries: &QueryEngine,
    ) -> SqlResult<()> {
        let memory = self.memory.get_or_insert_with(|| queries.reservation("rows of transition tables"));
        for (rows, row) in self.changes[changes].rows.iter_mut().zip(versions) {
            memory
                .try_grow(row.as_ref().map_or(0, Datum::heap_bytes))
                .map_err(|error| fragment::from_datafusion(&error))?;
            rows.extend(row);
        }
        Ok(())
    }
}

impl TableChanges {
    /// OLD TABLE and NEW TABLE.
    pub(super) fn transition_tables(&mut self) -> &[Datum; 2] {
        self.tables.get_or_insert_with(|| {
            std::mem::take(&mut self.rows).map(|values| {
                let dims = if values.is_empty() {
                    Vec::new()
                } else {
                    vec![(i32::try_from(values.len()).unwrap_or(i32::MAX), 1)]
                };
                Datum::Array(Arc::new(ArrayValue { element: Oid::RECORD, dims, values }))
            })
        })
    }
}
