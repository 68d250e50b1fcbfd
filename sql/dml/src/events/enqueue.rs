//! The stage that queues the events of written rows, and the triggers around a statement.
//!
//! A row's parent is looked for already now, so that its lock shares a round trip with those of the row. That decides nothing: if it is
//! missing, or if its table is written before the event's turn, the event looks again.

use std::sync::Arc;

use access::{
    partitions::root_of,
    rows::{ForeignKey, WaitingEntry, is_unchanged, yield_point},
};
use ahash::AHashMap;
use bytes::Bytes;
use catalog::{ReferentialAction, TriggerEvent, TriggerTiming};
use functions::EvalContext;
use kv::Lookahead;
use settings::Shortcut;
use sql_error::{SqlError, SqlResult, SqlState};
use triggers::RowVersion;
use types::{Datum, Oid};

use super::{EventQueue, Kind, condition_holds, queue::KindId};
use crate::{
    At, ChangePlan, Dml, Host, Prefetcher,
    pipeline::{Batch, Row, Step},
    planning::{Handler, Holder, Table},
};

pub(crate) struct Enqueuer<'e> {
    pub(crate) host: &'e mut dyn Host,
    pub(crate) plan: &'e ChangePlan,
    pub(crate) at: At<'e>,
    pub(crate) queue: &'e mut EventQueue,
}

/// Whether the parents of a foreign key are looked for as rows are written. In the rows' own table they may be still to come.
pub(crate) fn is_checked_early(dml: &Dml<'_>, plan: &ChangePlan, key: &ForeignKey) -> bool {
    plan.shortcuts.allow(Shortcut::EarlyChecks)
        && !dml.state.deferred.defers(Some((key.oid, key.deferrable)))
        && root_of(&key.parent, dml.catalog).oid != plan.target.named.root
}

/// Whether a row that is written has to be checked for its parent.
pub(crate) fn needs_parent(row: &Row, key: &ForeignKey, plan: &ChangePlan, eval: &EvalContext) -> bool {
    // A cascade may have rounded the new key to the old one.
    let is_cascaded =
        |own: &ForeignKey| own.defined_as() == key.defined_as() && own.on_update == ReferentialAction::Cascade;
    // As in PostgreSQL, a row of the transaction's own is checked whatever has changed: its last check may be still to come.
    let is_trusted = row.step == Step::Update
        && !plan.action_of.as_deref().is_some_and(is_cascaded)
        && !eval.is_own_writer(row.writer);
    !row.step.deletes() && key.needs_check(&row.new.row, is_trusted.then_some(&row.old))
}

impl Enqueuer<'_> {
    /// Fires the triggers before the statement, unless another part of it has.
    #[boxed::future]
    pub(crate) async fn before_statement(&mut self) -> SqlResult<()> {
        let (table, absent) = (&self.plan.target.named, RowVersion::absent());
        if self.plan.traits.writes_first && self.plan.source.reads_tables() {
            self.host.txn().snapshot().await?;
        }
        let assigned = || table.with_outdated(&self.plan.updated);
        for event in self.plan.events() {
            let changes = self.queue.changes_of(table.descriptor().oid, event);
            if std::mem::replace(&mut self.queue.changes[changes].has_begun, true) {
                continue;
            }
            for (_, trigger) in table.triggers.matching(TriggerTiming::Before, false, event) {
                if trigger.is_about(event, assigned)
                    && condition_holds(self.host, (table, trigger), (&absent, &absent), self.at).await?
                {
                    self.host.fire(&table.triggers.firing(trigger, event, absent.clone(), absent.clone())).await?;
                }
            }
        }
        Ok(())
    }

    /// Queues the triggers after the statement, in the place of those that another part of it has queued.
    #[boxed::future]
    pub(crate) async fn after_statement(&mut self) -> SqlResult<()> {
        let (table, absent) = (&self.plan.target.named, RowVersion::absent());
        let assigned = || table.with_outdated(&self.plan.updated);
        for event in self.plan.events().rev() {
            let changes = self.queue.changes_of(table.descriptor().oid, event);
            self.queue.changes[changes].last_end += 1;
            for (number, trigger) in table.triggers.matching(TriggerTiming::After, false, event) {
                if trigger.is_about(event, assigned)
                    && condition_holds(self.host, (table, trigger), (&absent, &absent), self.at).await?
                {
                    let stamp = self.queue.changes[changes].last_end;
                    self.push_trigger(table, (number, event), stamp, Vec::new())?;
                }
            }
        }
        Ok(())
    }

    #[boxed::future]
    pub(crate) async fn after_rows(&mut self, batch: &mut Batch) {
        let mut unchecked: AHashMap<Bytes, Vec<WaitingEntry>> = AHashMap::new();
        std::mem::take(&mut batch.unchecked)
            .into_iter()
            .for_each(|entry| unchecked.entry(entry.row_key.clone()).or_default().push(entry));
        let (count, mut lookahead) = (batch.len(), Lookahead::begin(self.host.txn()));
        for at in 0..count {
            let window = lookahead.due(self.host.txn(), at, count).unwrap_or_default();
            let mut queued = if window.len() > 1 { self.prefetch_parents(&batch.rows[window]).await } else { Ok(()) };
            if queued.is_ok() {
                queued = self.after_row(&batch.rows[at], &mut unchecked).await;
            }
            if let Err(error) = queued {
                return batch.fail(at, error);
            }
        }
        assert!(unchecked.is_empty() || batch.has_failed(), "every entry that waits becomes an event");
    }

    /// Those that writing the rows has prefetched cost nothing here.
    async fn prefetch_parents(&mut self, rows: &[Row]) -> SqlResult<()> {
        let (plan, mut prefetcher) = (self.plan, Prefetcher::default());
        let mut dml = self.host.storage(self.at);
        rows.iter()
            .filter(|_| plan.shortcuts.allow(Shortcut::Prefetch))
            .for_each(|row| prefetcher.add_parents(&mut dml, plan, row));
        prefetcher.lock(&mut dml).await
    }

    async fn after_row(&mut self, row: &Row, unchecked: &mut AHashMap<Bytes, Vec<WaitingEntry>>) -> SqlResult<()> {
        yield_point().await?;
        let table = self.plan.target.table(row.holder);
        if self.plan.traits.has_triggers {
            self.capture(row)?;
        }
        let entries =
            if unchecked.is_empty() || row.step.deletes() { None } else { unchecked.remove(&row.new_key(table)?) };
        let mut versions = None;
        for handler in &table.handlers {
            match *handler {
                Handler::Trigger(number) => self.after_trigger(row, number, &mut versions).await?,
                Handler::Child(key) if !row.step.deletes() => self.after_child(row, &table.outgoing[key]).await?,
                // For the keys that refer to the whole of a partitioned table, a row that moves is updated.
                Handler::Parent(key) if row.step == Step::Leave && table.incoming[key].refers_to_whole.is_some() => {}
                Handler::Parent(key) if !row.step.inserts() => {
                    let new = (row.step == Step::Update).then_some(&row.new.row[..]);
                    self.after_parent(&table.incoming[key], (&row.old, new))?;
                }
                Handler::Unique(index)
                    if let Some(entry) = entries.iter().flatten().find(|entry| entry.index == index) =>
                {
                    let (queuer, constraint) = (self.host.current_role(Some(self.at.catalog())), entry.constraint);
                    let kind = || Kind::Unique { table: Arc::clone(table), index, constraint, queuer };
                    let id = KindId::Unique { table: Arc::as_ptr(table).addr(), constraint: constraint.0, queuer };
                    self.queue.push(self.host, (id, kind), 0, vec![Datum::Bytes(entry.row_key[..].into())])?;
                }
                Handler::Child(_) | Handler::Parent(_) | Handler::Unique(_) => {}
            }
        }
        match row.step {
            Step::Arrive { from } => {
                let new = self.plan.target.own_row(from, row.named_new(&self.plan.target).into_owned());
                self.after_move(from, &row.old, Some(&new))
            }
            _ => Ok(()),
        }
    }

    /// A row has left its partition, and a trigger has kept it out of the next one.
    pub(crate) fn after_vanished(&mut self, row: &Row) -> SqlResult<()> {
        self.after_move(row.holder, &row.old, None)
    }

    fn after_move(&mut self, from: Holder, old: &[Datum], new: Option<&[Datum]>) -> SqlResult<()> {
        let table = self.plan.target.table(from);
        for handler in &table.handlers {
            if let Handler::Parent(key) = *handler
                && let Some(whole) = table.incoming[key].refers_to_whole
            {
                self.check_ancestor(whole)?;
                self.after_parent(&table.incoming[key], (old, new))?;
            }
        }
        Ok(())
    }

    /// 0A000 where a foreign key refers to a table between the partition and the named one: the row would leave that too.
    fn check_ancestor(&self, referenced: Oid) -> SqlResult<()> {
        let mut between = self.plan.target.members.iter().flat_map(|members| members.levels.iter().skip(1));
        let Some(ancestor) = between.find(|level| level.table.oid == referenced) else { return Ok(()) };
        let message = "cannot move tuple across partitions when a non-root ancestor of the source partition is directly \
                       referenced in a foreign key";
        let (ancestor, root) = (&ancestor.table.name, &self.plan.table().name);
        Err(SqlError::new(SqlState::FeatureNotSupported, message)
            .with_detail(format!(
                "A foreign key points to ancestor \"{ancestor}\" but not the root ancestor \"{root}\"."
            ))
            .with_hint(format!("Consider defining the foreign key on table \"{root}\".")))
    }

    /// Keeps a row for the transition tables of the named table, if it has some.
    fn capture(&mut self, row: &Row) -> SqlResult<()> {
        let (target, event) = (&self.plan.target, self.plan.actions[row.action].event);
        let [has_old, has_new] = target.named.triggers.transition_tables(event);
        if has_old || has_new {
            let old = (has_old && !row.step.inserts()).then(|| target.named.triggers.record(&row.named_old(target)));
            let new = (has_new && !row.step.deletes()).then(|| target.named.triggers.record(&row.named_new(target)));
            let changes = self.queue.changes_of(self.plan.table().oid, event);
            self.queue.capture(changes, [old, new], self.host.engine())?;
        }
        Ok(())
    }

    /// `versions` are made for the first trigger that needs them.
    async fn after_trigger(
        &mut self,
        row: &Row,
        number: usize,
        versions: &mut Option<(RowVersion, RowVersion)>,
    ) -> SqlResult<()> {
        let (target, event) = (&self.plan.target, row.step.event());
        let (table, assigned) = (target.table(row.holder), &self.plan.updated);
        let trigger = &table.triggers.list[number];
        if !trigger.descriptor.events.contains(&event)
            || !trigger.is_about(event, || table.with_outdated(&target.own_columns(row.holder, assigned)))
        {
            return Ok(());
        }
        let (old, new) = match versions {
            Some(known) => known,
            none => none.insert((
                if row.step.inserts() {
                    RowVersion::absent()
                } else {
                    table.triggers.version(&row.old, &row.key, row.writer)
                },
                match row.step.deletes() {
                    true => RowVersion::absent(),
                    false => table.triggers.version(&row.new.row, &row.new_key(table)?, self.at.eval.writer()?),
                },
            )),
        };
        if condition_holds(self.host, (table, trigger), (old, new), self.at).await? {
            self.push_trigger(table, (number, event), 0, old.to_values().into_iter().chain(new.to_values()).collect())?;
        }
        Ok(())
    }

    fn push_trigger(
        &mut self,
        table: &Arc<Table>,
        (number, event): (usize, TriggerEvent),
        stamp: u32,
        values: Vec<Datum>,
    ) -> SqlResult<()> {
        let (queuer, changes) =
            (self.host.current_role(Some(self.at.catalog())), self.queue.changes_of(self.plan.table().oid, event));
        let id = KindId::Trigger { table: Arc::as_ptr(table).addr(), number, event: event as u8, queuer, changes };
        self.queue.push(
            self.host,
            (id, || Kind::Trigger { table: Arc::clone(table), number, event, queuer, changes }),
            stamp,
            values,
        )
    }

    async fn after_child(&mut self, row: &Row, key: &Arc<ForeignKey>) -> SqlResult<()> {
        let (plan, new) = (self.plan, &row.new.row[..]);
        let is_needed = needs_parent(row, key, plan, self.at.eval);
        // As in PostgreSQL, the deferred check of a new row keeps DDL off its table even if the reference is NULL.
        let is_deferred =
            row.step.inserts() && self.host.change_state().deferred.defers(Some((key.oid, key.deferrable)));
        if !is_needed && !is_deferred {
            return Ok(());
        }
        let (mut dml, mut stamp) = (self.host.storage(self.at), 0);
        if is_checked_early(&dml, plan, key) && dml.missing_parent(key, new).await?.is_none() {
            if plan.traits.keeps_parents {
                return Ok(());
            }
            stamp = dml.state.log.stamp(root_of(&key.parent, dml.catalog).oid);
        }
        let own_key = Datum::Bytes(row.new_key(plan.target.table(row.holder))?[..].into());
        let values = key.columns.iter().map(|column| new[*column].clone()).chain([own_key]).collect();
        self.queue.push(
            self.host,
            (KindId::Child { key: Arc::as_ptr(key).addr() }, || Kind::Child(Arc::clone(key))),
            stamp,
            values,
        )
    }

    /// Children follow a key that is only written otherwise, as by another case of `citext`.
    fn after_parent(&mut self, key: &Arc<ForeignKey>, (old, new): (&[Datum], Option<&[Datum]>)) -> SqlResult<()> {
        let stays = new.is_some_and(|new| key.referenced.iter().all(|at| is_unchanged(&old[*at], &new[*at])));
        if stays || key.referenced.iter().any(|at| old[*at].is_null()) {
            return Ok(());
        }
        let values =
            [old].into_iter().chain(new).flat_map(|row| key.referenced.iter().map(|at| row[*at].clone())).collect();
        let kind = || Kind::Parent { key: Arc::clone(key), is_delete: new.is_none(), action: Default::default() };
        let id = KindId::Parent { key: Arc::as_ptr(key).addr(), is_delete: new.is_none() };
        self.queue.push(self.host, (id, kind), self.queue.change, values)
    }
}
