//! What waits for the end of a statement: cascades, checks, and triggers after rows and statements.

use std::{collections::HashMap, sync::Arc};

use access::rows::yield_point;
use catalog::{TriggerDescriptor, TriggerEvent, TriggerTiming};
use datafusion::execution::memory_pool::MemoryReservation;
use dml::CascadeQueue;
use functions::RunAs;
use query::{QueryEngine, SpillQueue};
use sql_error::SqlResult;
use types::{ArrayValue, Datum, Oid};

use crate::{At, Executor, Occasion, TriggeredTable, before::firing};

/// What a statement that triggers attend leaves to its end.
pub struct After {
    waiting: Vec<Waiting>,
    /// Statements whose triggers before have fired, with the places of those after among `waiting`.
    statements: HashMap<(Oid, TriggerEvent), Option<usize>>,
    /// Rows for transition tables.
    changed: HashMap<(Oid, TriggerEvent), Changed>,
    /// What row events have in common, without their rows. The tables, triggers and roles of a statement bound their number.
    kinds: Vec<RowEvent>,
    /// The position of each row event's kind, with its old and its new row.
    rows: SpillQueue<(u32, (Datum, Datum))>,
    pub(crate) cascades: CascadeQueue,
    /// A trigger or a routine may have written between the statement's rows.
    pub(crate) is_interleaved: bool,
    pub(crate) queries: Arc<QueryEngine>,
    /// Accounts for the rows of transition tables.
    memory: MemoryReservation,
}

/// Triggers that fire at the end.
enum Waiting {
    /// Those of so many rows.
    Rows(usize),
    /// All after a statement.
    Statement(StatementEvent),
    /// Others took their place.
    Nothing,
}

/// A changed row whose triggers wait.
#[derive(Clone)]
pub(crate) struct RowEvent {
    pub(crate) table: Arc<TriggeredTable>,
    pub(crate) event: TriggerEvent,
    /// Numbers of the triggers.
    pub(crate) triggers: Vec<usize>,
    pub(crate) old: Datum,
    pub(crate) new: Datum,
    /// The current user when the row was changed.
    pub(crate) queuer: Oid,
}

/// A statement whose triggers wait.
struct StatementEvent {
    table: Arc<TriggeredTable>,
    event: TriggerEvent,
    /// Those that it has set.
    columns: Vec<usize>,
    /// The current user when it ended.
    queuer: Oid,
}

/// All rows that a statement has changed.
#[derive(Default)]
struct Changed {
    old: Vec<Datum>,
    new: Vec<Datum>,
}

/// The same as values of transition tables.
pub(crate) struct Tables {
    old: Datum,
    new: Datum,
}

impl After {
    fn push_row(&mut self, mut row: RowEvent) -> SqlResult<()> {
        let versions = (std::mem::replace(&mut row.old, Datum::Null), std::mem::replace(&mut row.new, Datum::Null));
        let is_same = |kind: &RowEvent| {
            Arc::ptr_eq(&kind.table, &row.table)
                && (kind.event, kind.queuer, &kind.triggers) == (row.event, row.queuer, &row.triggers)
        };
        let kind = self.kinds.iter().rposition(is_same).unwrap_or(self.kinds.len());
        if kind == self.kinds.len() {
            self.kinds.push(row);
        }
        match self.waiting.last_mut() {
            Some(Waiting::Rows(count)) => *count += 1,
            _ => self.waiting.push(Waiting::Rows(1)),
        }
        self.rows.push((kind as u32, versions), &self.queries)
    }
}

impl Executor<'_> {
    /// Begins to collect what waits for the end; answers whether that is the caller's to bring about.
    pub(crate) fn begin_events(&mut self) -> bool {
        if self.state().after.is_some() {
            return false;
        }
        let (waiting, statements, changed, kinds, rows, cascades, is_interleaved) = Default::default();
        let (memory, queries) =
            (self.host.queries().reservation("rows of transition tables"), Arc::clone(self.host.queries()));
        self.state().after =
            Some(After { waiting, statements, changed, kinds, rows, cascades, is_interleaved, queries, memory });
        self.deferral().begin_parts();
        true
    }

    /// Fires the triggers before a statement, once for all changes of this kind that belong to one statement.
    pub(crate) async fn begin_change(
        &mut self,
        table: &Arc<TriggeredTable>,
        occasion: Occasion<'_>,
        at: At<'_>,
    ) -> SqlResult<()> {
        let Some(after) = &mut self.state().after else { return Ok(()) };
        let key = (table.relation.oid, occasion.event);
        if after.statements.contains_key(&key) {
            return Ok(());
        }
        after.statements.insert(key, None);
        self.before_statement(table, occasion, at).await
    }

    /// A change has ended: the triggers after it come behind what waits already.
    pub(crate) fn end_change(&mut self, table: &Arc<TriggeredTable>, occasion: Occasion<'_>) {
        if table.firing(TriggerTiming::After, false, occasion).next().is_none() {
            return;
        }
        let queuer = self.host.current_role(None);
        let Some(after) = &mut self.state().after else { return };
        let (event, columns) = (occasion.event, occasion.columns.to_vec());
        let event = Waiting::Statement(StatementEvent { table: Arc::clone(table), event, columns, queuer });
        let place = after.waiting.len();
        after.waiting.push(event);
        if let Some(Some(before)) = after.statements.insert((table.relation.oid, occasion.event), Some(place)) {
            after.waiting[before] = Waiting::Nothing;
        }
    }

    /// A row was changed: keeps it for the triggers that want it.
    pub(crate) async fn after_row(
        &mut self,
        table: &Arc<TriggeredTable>,
        occasion: Occasion<'_>,
        (old, new): (Option<&[Datum]>, Option<&[Datum]>),
        at: At<'_>,
    ) -> SqlResult<()> {
        if table.named().wants_rows(occasion.event) {
            let whole = |row: Option<&[Datum]>| row.map(|row| table.place.named_row(row));
            self.keep_rows(table.named(), occasion.event, (whole(old), whole(new)))?;
        }
        self.queue_after_row(table, occasion, (old, new), at).await
    }

    /// Keeps a row for transition tables, if there are some.
    pub(crate) fn keep_rows(
        &mut self,
        table: &TriggeredTable,
        event: TriggerEvent,
        (old, new): (Option<Vec<Datum>>, Option<Vec<Datum>>),
    ) -> SqlResult<()> {
        let Some(after) = self.state().after.as_mut().filter(|_| table.wants_rows(event)) else { return Ok(()) };
        let changed = after.changed.entry((table.relation.oid, event)).or_default();
        for (rows, row) in [(&mut changed.old, old), (&mut changed.new, new)] {
            let Some(row) = row.map(|row| table.record(&row)) else { continue };
            after.memory.try_grow(row.heap_bytes()).map_err(|error| fragment::from_datafusion(&error))?;
            rows.push(row);
        }
        Ok(())
    }

    /// Has the triggers after a row wait for the end of the statement, or of the transaction.
    pub(crate) async fn queue_after_row(
        &mut self,
        table: &Arc<TriggeredTable>,
        occasion: Occasion<'_>,
        (old, new): (Option<&[Datum]>, Option<&[Datum]>),
        at: At<'_>,
    ) -> SqlResult<()> {
        let event = occasion.event;
        let mut firing = table.firing(TriggerTiming::After, true, occasion).peekable();
        if firing.peek().is_none() {
            return Ok(());
        }
        let record = |row: Option<&[Datum]>| row.map_or(Datum::Null, |row| table.record(row));
        let (old, new) = (record(old), record(new));
        let mut triggers = Vec::new();
        let mut deferred = Vec::new();
        for (number, trigger) in firing {
            if self.is_wanted((table, trigger), &old, &new, at).await? {
                let descriptor = &trigger.descriptor;
                let waits =
                    descriptor.constraint.is_some_and(|deferrable| self.deferral().defers(descriptor.oid, deferrable));
                if waits { deferred.push(number) } else { triggers.push(number) }
            }
        }
        let queuer = self.host.current_role(Some(at.catalog()));
        let row = |triggers| RowEvent {
            table: Arc::clone(table),
            event,
            triggers,
            old: old.clone(),
            new: new.clone(),
            queuer,
        };
        if !deferred.is_empty() {
            self.host.restriction().check_may_defer()?;
        }
        for number in deferred {
            let row = row(vec![number]);
            self.host.deferred().0.push(row)?;
        }
        let Some(after) = self.state().after.as_mut().filter(|_| !triggers.is_empty()) else { return Ok(()) };
        after.push_row(row(triggers))
    }

    /// The end of a statement; one that has failed leaves nothing to do.
    pub(crate) async fn end_events(&mut self, ok: bool, at: At<'_>) -> SqlResult<()> {
        let result = if ok { self.settle_events(at).await } else { Ok(()) };
        let result = self.finish_inserts().await.and(result);
        self.state().after = None;
        self.deferral().end_parts();
        result
    }

    pub(crate) async fn finish_inserts(&mut self) -> SqlResult<()> {
        match self.host.finish_inserts() {
            Some(finishing) => finishing.await,
            None => Ok(()),
        }
    }

    async fn settle_events(&mut self, at: At<'_>) -> SqlResult<()> {
        while let Some(after) = &mut self.state().after
            && let Some(cascade) = after.cascades.pop()?
        {
            yield_point().await?;
            // PostgreSQL runs referential actions as triggers, and `pg_trigger_depth()` is how users tell them apart.
            let _running = self.host.enter_trigger();
            let (child, _) = self.surroundings(cascade.child(), at)?;
            if [TriggerEvent::Update, TriggerEvent::Delete].into_iter().any(|event| child.is_seen_between(event)) {
                for cascade in cascade.for_each_parent() {
                    self.cascade(&cascade, at).await?;
                }
            } else {
                self.cascade(&cascade, at).await?;
            }
        }
        let checks = self.deferral().end_parts();
        self.host.writer(at).check_waiting(checks).await?;
        let Some(mut after) = self.state().after.take() else { return Ok(()) };
        let changed: HashMap<_, _> = after.changed.into_iter().map(|(key, rows)| (key, rows.into_tables())).collect();
        for waiting in after.waiting {
            yield_point().await?;
            match waiting {
                Waiting::Rows(count) => {
                    for _ in 0..count {
                        yield_point().await?;
                        let (kind, versions) = after.rows.pop()?.expect("every counted row was queued");
                        let row = &mut after.kinds[kind as usize];
                        (row.old, row.new) = versions;
                        self.fire_after_row(row, changed.get(&(row.table.relation.oid, row.event))).await?;
                    }
                }
                Waiting::Statement(statement) => {
                    self.finish_inserts().await?;
                    let rows = changed.get(&(statement.table.relation.oid, statement.event));
                    self.fire_after_statement(&statement, rows, at).await?;
                }
                Waiting::Nothing => {}
            }
        }
        Ok(())
    }

    async fn fire_after_statement(
        &mut self,
        statement: &StatementEvent,
        changed: Option<&Tables>,
        at: At<'_>,
    ) -> SqlResult<()> {
        let StatementEvent { table, event, columns, queuer } = statement;
        for (_, trigger) in table.firing(TriggerTiming::After, false, Occasion { event: *event, columns }) {
            let queuer = RunAs::Queuer(*queuer).enter(at.catalog(), at.eval)?;
            if self.is_wanted((table, trigger), &Datum::Null, &Datum::Null, At { eval: &queuer.eval, ..at }).await? {
                let mut firing = firing(table, trigger, *event, Datum::Null, Datum::Null);
                (firing.old_rows, firing.new_rows) = transition_tables(&trigger.descriptor, changed);
                self.host.fire(&firing).await?;
            }
        }
        Ok(())
    }

    /// Fires the triggers of a row.
    pub(crate) async fn fire_after_row(&mut self, row: &RowEvent, changed: Option<&Tables>) -> SqlResult<()> {
        let RowEvent { table, event, triggers, old, new, queuer } = row;
        for trigger in triggers.iter().filter_map(|number| table.triggers.get(*number)) {
            let _queuer = self.host.switch_role(RunAs::Queuer(*queuer));
            let mut firing = firing(table, trigger, *event, old.clone(), new.clone());
            (firing.old_rows, firing.new_rows) = transition_tables(&trigger.descriptor, changed);
            self.host.fire(&firing).await?;
        }
        Ok(())
    }
}

impl Changed {
    fn into_tables(self) -> Tables {
        Tables { old: list(self.old), new: list(self.new) }
    }
}

fn list(values: Vec<Datum>) -> Datum {
    let length = i32::try_from(values.len()).unwrap_or(i32::MAX);
    let dims = if values.is_empty() { Vec::new() } else { vec![(length, 1)] };
    Datum::Array(Arc::new(ArrayValue { element: Oid::RECORD, dims, values }))
}

/// OLD TABLE and NEW TABLE of a trigger; without changes they are empty.
fn transition_tables(trigger: &TriggerDescriptor, rows: Option<&Tables>) -> (Datum, Datum) {
    let rows = |wanted: &Option<String>, pick: fn(&Tables) -> &Datum| match (wanted, rows) {
        (None, _) => Datum::Null,
        (Some(_), Some(rows)) => pick(rows).clone(),
        (Some(_), None) => list(Vec::new()),
    };
    (rows(&trigger.old_table, |rows| &rows.old), rows(&trigger.new_table, |rows| &rows.new))
}
