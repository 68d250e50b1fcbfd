//! Events of deferred constraints and constraint triggers, which wait for the end of the transaction.
//!
//! They are kept when they have fired, since a rollback to a savepoint may bring them back. DDL of the same transaction may have changed
//! their tables meanwhile, so each is bound anew when its time comes.

use std::{collections::HashMap, sync::Arc};

use access::rows::ForeignKey;
use catalog::Deferrable;
use query::Spill;
use settings::Shortcuts;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::{
    Event, Kind,
    fire::{Window, finish_inserts},
    queue::WINDOW_EVENTS,
};
use crate::{At, Host, planning::Table, statement::Scope, write_log::Recording};

/// What the rows of deferred triggers may take.
const TRIGGER_BYTES_MAX: usize = 256 << 20;

#[derive(Default)]
pub struct DeferredEvents {
    /// Each with whether it has fired.
    events: Vec<(Event, bool)>,
    trigger_bytes: usize,
    /// Positions of those that have fired, in that order.
    fired: Vec<usize>,
    /// All before this position have fired.
    next: usize,
    modes: Modes,
}

/// What SET CONSTRAINTS has asked for; otherwise each constraint is checked when it says.
#[derive(Clone, Default)]
struct Modes {
    /// SET CONSTRAINTS ALL: whether they are deferred.
    all: Option<bool>,
    /// Single constraints since then.
    single: Vec<(Oid, bool)>,
}

#[derive(Clone)]
pub(crate) struct DeferredMark {
    events: usize,
    trigger_bytes: usize,
    fired: usize,
    modes: Modes,
}

/// Deferred events whose time has come.
pub struct DueEvents(Vec<Event>);

impl DeferredEvents {
    /// SET CONSTRAINTS; without constraints it is about all of them.
    pub fn set_mode(&mut self, constraints: Option<&[Oid]>, deferred: bool) {
        let Some(constraints) = constraints else {
            self.modes = Modes { all: Some(deferred), single: Vec::new() };
            return;
        };
        self.modes.single.retain(|(known, _)| !constraints.contains(known));
        self.modes.single.extend(constraints.iter().map(|constraint| (*constraint, deferred)));
    }

    /// Whether the events of a constraint wait for the end of the transaction.
    pub(crate) fn defers(&self, constraint: Option<(Oid, Deferrable)>) -> bool {
        let Some((oid, deferrable)) = constraint.filter(|(_, deferrable)| *deferrable != Deferrable::No) else {
            return false;
        };
        let single = self.modes.single.iter().find(|(known, _)| *known == oid);
        single.map(|(_, deferred)| *deferred).or(self.modes.all).unwrap_or(deferrable == Deferrable::Deferred)
    }

    pub(super) fn append(&mut self, events: Vec<Event>) -> SqlResult<()> {
        let of_triggers = events.iter().filter(|event| event.kind.is_trigger());
        self.trigger_bytes += of_triggers.map(|event| size_of::<Event>() + event.values.memory()).sum::<usize>();
        if self.trigger_bytes > TRIGGER_BYTES_MAX {
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, "too many rows wait for deferred triggers"));
        }
        self.events.extend(events.into_iter().map(|event| (event, false)));
        Ok(())
    }

    /// The next events that fire: of all, or of those that may wait no longer.
    pub fn take_due(&mut self, all: bool) -> Option<DueEvents> {
        self.next += self.events[self.next..].iter().take_while(|(_, has_fired)| *has_fired).count();
        let is_due = |at: &usize| !self.events[*at].1 && (all || !self.defers(self.events[*at].0.kind.constraint()));
        let due: Vec<usize> = (self.next..self.events.len()).filter(is_due).take(WINDOW_EVENTS).collect();
        due.iter().for_each(|at| self.events[*at].1 = true);
        self.fired.extend(&due);
        (!due.is_empty()).then(|| DueEvents(due.iter().map(|at| self.events[*at].0.clone()).collect()))
    }

    /// Frees the events if all have fired. Only while nothing can be rolled back but the whole transaction.
    pub fn forget_fired(&mut self) {
        if self.next == self.events.len() {
            *self = Self { modes: std::mem::take(&mut self.modes), ..Self::default() };
        }
    }

    /// Whether events of rows of a table wait.
    pub fn concerns(&self, table: Oid) -> bool {
        self.events[self.next..].iter().any(|(event, has_fired)| !has_fired && event.kind.table() == table)
    }

    pub(crate) fn mark(&self) -> DeferredMark {
        DeferredMark {
            events: self.events.len(),
            trigger_bytes: self.trigger_bytes,
            fired: self.fired.len(),
            modes: self.modes.clone(),
        }
    }

    pub(crate) fn rollback_to(&mut self, mark: &DeferredMark) {
        for at in self.fired.split_off(mark.fired.min(self.fired.len())) {
            self.events[at].1 = false;
            self.next = self.next.min(at);
        }
        self.events.truncate(mark.events);
        (self.next, self.trigger_bytes) = (self.next.min(self.events.len()), mark.trigger_bytes);
        self.modes.clone_from(&mark.modes);
    }
}

impl DueEvents {
    #[boxed::future]
    pub async fn fire(self, host: &mut dyn Host, at: At<'_>) -> SqlResult<()> {
        let (mut rebound, mut events) = (HashMap::new(), Vec::with_capacity(self.0.len()));
        for event in &self.0 {
            if let Kind::Trigger { queuer, .. } = *event.kind
                && queuer != host.current_role(None)
            {
                // By SET CONSTRAINTS, restricted code would have it run under settings of its own choice.
                host.restriction().check_may_leave("fire deferred trigger")?;
            }
            let kind = match rebound.get(&Arc::as_ptr(&event.kind).addr()) {
                Some(known) => Option::clone(known),
                None => present(&event.kind, at)?,
            };
            rebound.insert(Arc::as_ptr(&event.kind).addr(), kind.clone());
            events.extend(kind.map(|kind| Event { kind, ..event.clone() }));
        }
        let mut tables: Vec<Oid> =
            rebound.into_values().flatten().filter(|kind| !kind.is_trigger()).map(|kind| kind.table()).collect();
        tables.sort_unstable();
        tables.dedup();
        let watch = host.change_state().log.watch(tables.into(), Recording::Nothing);
        let mut scope = Scope::new(Shortcuts::of(at.eval), None);
        let fired = Window::new(host, at, &mut scope, &events).fire().await;
        let fired = finish_inserts(host).await.and(fired);
        assert!(scope.events.is_empty(), "referential actions are never deferred");
        host.change_state().log.end(watch);
        fired
    }
}

/// A kind as the catalog has it now; `None` if its constraint or trigger was dropped.
fn present(kind: &Arc<Kind>, at: At<'_>) -> SqlResult<Option<Arc<Kind>>> {
    let catalog = at.catalog();
    let is_current = |table: &catalog::TableDescriptor| catalog.table(table.oid).is_some_and(|now| **now == *table);
    let key_now = |key: &ForeignKey| {
        let Some(child) = catalog.table(key.child.oid) else { return Ok(None) };
        let constraint = child.constraints.iter().find(|constraint| constraint.oid == key.oid);
        constraint.map_or(Ok(None), |constraint| ForeignKey::of(child, constraint, catalog))
    };
    let rebound = match &**kind {
        Kind::Child(key) | Kind::Parent { key, .. }
            if is_current(&key.child) && is_current(&key.parent) && !key.parent.family.is_partitioned() =>
        {
            return Ok(Some(Arc::clone(kind)));
        }
        Kind::Child(key) => key_now(key)?.map(|key| Kind::Child(Arc::new(key))),
        Kind::Parent { key, is_delete, .. } => key_now(key)?.map(|key| Kind::Parent {
            key: Arc::new(key),
            is_delete: *is_delete,
            action: Default::default(),
        }),
        Kind::Unique { table, .. } if is_current(table.descriptor()) => return Ok(Some(Arc::clone(kind))),
        Kind::Unique { table, index, constraint, queuer } => match catalog.table(table.descriptor().oid) {
            None => None,
            Some(now) => {
                let table = Arc::new(Table::new(now, true, catalog, at.eval)?);
                Some(Kind::Unique { table, index: *index, constraint: *constraint, queuer: *queuer })
            }
        },
        Kind::Trigger { table, number, event, queuer, changes } => {
            let own = &table.triggers.list[*number];
            let is_own = |trigger: &catalog::TriggerDescriptor| trigger.oid == own.descriptor.oid;
            let now = catalog.table(table.descriptor().oid).filter(|now| now.triggers.iter().any(is_own));
            let Some(now) = now else { return Ok(None) };
            if is_current(table.descriptor()) && catalog.routine(own.routine.oid) == Some(&own.routine) {
                return Ok(Some(Arc::clone(kind)));
            }
            let table = Arc::new(Table::new(now, true, catalog, at.eval)?);
            // One that the session's replication role has made inactive since then fires as it was.
            let Some(number) = table.triggers.list.iter().position(|trigger| is_own(&trigger.descriptor)) else {
                return Ok(Some(Arc::clone(kind)));
            };
            Some(Kind::Trigger { table, number, event: *event, queuer: *queuer, changes: *changes })
        }
    };
    Ok(rebound.map(Arc::new))
}
