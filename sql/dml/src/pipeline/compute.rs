//! The stage that makes each row what is to be written: its values and defaults, its partition, the triggers before or instead of its
//! change, and its generated columns.

use access::{partitions::partition_of, rows::yield_point};
use ahash::AHashSet;
use bytes::Bytes;
use catalog::{TriggerEvent, TriggerTiming, row::is_unread};
use sql_error::{SqlError, SqlResult, SqlState};
use triggers::{RowVersion, is_untouched};
use types::Datum;

use super::{Batch, Pipeline, Row, Step, check::Violation};
use crate::{
    events::condition_holds,
    locking::concurrent_change,
    planning::{Action, Table},
    source::Source,
    write_log::{Writer, already_modified},
};

impl Pipeline<'_> {
    /// Rows drop out here if they were changed before, or if a trigger does not want them.
    pub(crate) async fn compute(&mut self, batch: &mut Batch) {
        let count = batch.len();
        let rows = std::mem::replace(&mut batch.rows, Vec::with_capacity(count));
        let may_repeat = count > 1 && matches!(&self.plan.source, Source::Joined(source) if source.may_repeat);
        let mut taken = may_repeat.then(AHashSet::new);
        for row in rows.into_iter().take(count) {
            let line = row.line;
            if let Err(error) = self.compute_row(row, taken.as_mut(), &mut batch.rows).await {
                return batch.fail_behind(batch.rows.len(), copy::at_line(error, line));
            }
        }
        batch.failure.iter_mut().for_each(|(at, _)| *at = batch.rows.len());
    }

    /// `taken` has the keys of this batch's rows so far, which the write log does not know yet.
    async fn compute_row(
        &mut self,
        mut row: Row,
        taken: Option<&mut AHashSet<Bytes>>,
        out: &mut Vec<Row>,
    ) -> SqlResult<()> {
        yield_point().await?;
        let action = &self.plan.actions[row.action];
        if action.event == TriggerEvent::Insert {
            if self.compute_new(&mut row, action).await? && self.place(&mut row).await? {
                out.push(row);
            }
            return Ok(());
        }
        let is_taken = taken.as_ref().is_some_and(|taken| taken.contains(&row.key));
        let is_changeable = self.is_changeable(&row, is_taken);
        if action.event == TriggerEvent::Update {
            // As in PostgreSQL, also for a row that is then left alone.
            self.assign_update(&mut row, action).await?;
        }
        if !matches!(is_changeable, Ok(true)) {
            if action.event == TriggerEvent::Update {
                self.check_unwritten(row, action).await?;
            }
            return is_changeable.map(drop);
        }
        let (key, before) = (taken.is_some().then(|| row.key.clone()), out.len());
        if action.event == TriggerEvent::Delete {
            row.step = Step::Delete;
            if self.passes_triggers(&mut row).await? {
                out.push(row);
            }
        } else if self.complete_update(&mut row, action).await? {
            match self.leaves_partition(&row, action)? {
                true => self.move_row(row, out).await?,
                false => out.push(row),
            }
        }
        if let Some(taken) = taken.filter(|_| out.len() > before) {
            taken.extend(key);
        }
        Ok(())
    }

    /// PostgreSQL notices that it has changed a row before only when it locks the row: for a trigger, or else after the checks.
    #[boxed::future]
    async fn check_unwritten(&mut self, mut row: Row, action: &Action) -> SqlResult<()> {
        let table = self.plan.target.table(row.holder);
        // The columns that only a child by inheritance has are unknown if the row has gone.
        let assigned = self.plan.target.own_columns(row.holder, &action.assigned);
        let is_unknown =
            table.outdated(&assigned).flat_map(|generated| &generated.inputs).any(|at| is_unread(&row.new.row[*at]));
        if is_unknown || table.triggers.has(TriggerTiming::Before, true, TriggerEvent::Update) {
            return Ok(());
        }
        self.complete_update(&mut row, action).await?;
        if self.leaves_partition(&row, action)? {
            return Ok(());
        }
        let mut single = Batch::new(vec![row]);
        self.check_new_rows(&mut single).await;
        single.take_failure()
    }

    /// A statement changes a row once. For MERGE a second time is an error, and so it is for all if a routine has changed it.
    fn is_changeable(&mut self, row: &Row, is_taken: bool) -> SqlResult<bool> {
        match self.writer_of(&row.key).or(is_taken.then_some(Writer::Change)) {
            None => Ok(true),
            Some(Writer::Nested) => Err(already_modified(self.plan.actions[row.action].event == TriggerEvent::Delete)),
            Some(_) if !self.plan.is_merge => Ok(false),
            // It has inserted a row with the key of one that it has found, and that another transaction has deleted.
            Some(Writer::Insert) => Err(concurrent_change(true)),
            Some(Writer::Change | Writer::Upsert(_)) => {
                Err(SqlError::new(SqlState::CardinalityViolation, "MERGE command cannot affect row a second time")
                    .with_hint("Ensure that not more than one source row matches any one target row."))
            }
        }
    }

    /// Gives a row its values as the named table has them; answers whether it is wanted.
    async fn compute_new(&mut self, row: &mut Row, action: &Action) -> SqlResult<bool> {
        let plan = self.plan;
        let mut new = if action.is_given_whole {
            std::mem::take(&mut row.extra)
        } else {
            vec![Datum::Null; plan.target.named.width()]
        };
        // Only in MERGE the target's columns precede what the source has, and only its RETURNING reads that.
        let is_merge = plan.is_merge;
        if let Source::Values(rows) = &plan.source {
            self.evaluator().assign(&rows[row.number], &[], (&mut new, None)).await?;
            // Rules take their rows away before these get any volatile default.
            if !self.passes_filter(&new).await? {
                return Ok(false);
            }
        }
        if !action.computed.columns.is_empty() {
            let input = if is_merge { row.input(&plan.target) } else { row.extra[..].into() };
            self.evaluator().assign(&action.computed, &input, (&mut new, None)).await?;
        }
        for (column, at) in action.given.iter().filter(|_| !action.is_given_whole) {
            new[*column] = std::mem::replace(&mut row.extra[*at], Datum::Null);
        }
        if !is_merge {
            row.extra = Vec::new();
        }
        row.new.row = new;
        Ok(matches!(plan.source, Source::Values(_)) || self.passes_filter(&row.new.row).await?)
    }

    async fn passes_filter(&mut self, new: &[Datum]) -> SqlResult<bool> {
        match &self.plan.filter {
            Some(filter) => self.evaluator().holds(filter, new).await,
            None => Ok(true),
        }
    }

    /// Takes a new row of the named table to the one that is to hold it; answers whether that one's triggers want it.
    async fn place(&mut self, row: &mut Row) -> SqlResult<bool> {
        let (target, at) = (&self.plan.target, self.at);
        if let Some(partitions) = target.partitions() {
            row.holder = Some(partition_of(partitions, &row.new.row, &at.context(), at.catalog())?);
            row.new.row = target.own_row(row.holder, std::mem::take(&mut row.new.row));
        }
        let table = target.bind(row.holder, at.catalog(), at.eval)?;
        if !self.passes_triggers(row).await? {
            // COPY counts each row that it has shown to the triggers of a view.
            return Ok(table.descriptor().is_view() && matches!(self.plan.source, Source::Caller));
        }
        for generated in &table.generated {
            row.new.row[generated.column] = self.evaluator().value(&generated.value, &row.new.row).await?;
        }
        Ok(true)
    }

    /// Gives a stored row the values that the statement assigns.
    pub(super) async fn assign_update(&mut self, row: &mut Row, action: &Action) -> SqlResult<()> {
        let (target, mut new) = (&self.plan.target, row.old.clone());
        if !action.computed.columns.is_empty() {
            let places = target.member(row.holder).map(|member| &member.places[..]);
            self.evaluator().assign(&action.computed, &row.input(target), (&mut new, places)).await?;
        }
        for (column, at) in &action.given {
            new[target.own_column(row.holder, *column)] = std::mem::replace(&mut row.extra[*at], Datum::Null);
        }
        (row.step, row.new.row) = (Step::Update, new);
        Ok(())
    }

    /// Shows such a row to its triggers, and computes its generated columns if they want it. Answers whether they do.
    pub(super) async fn complete_update(&mut self, row: &mut Row, action: &Action) -> SqlResult<bool> {
        let target = &self.plan.target;
        let table = target.table(row.holder);
        let assigned =
            if table.generated.is_empty() { Vec::new() } else { target.own_columns(row.holder, &action.assigned) };
        // Triggers do not see what is yet to be computed.
        table.outdated(&assigned).for_each(|generated| row.new.row[generated.column] = Datum::Null);
        if !self.passes_triggers(row).await? {
            return Ok(false);
        }
        for generated in table.outdated(&assigned) {
            row.new.row[generated.column] = self.evaluator().value(&generated.value, &row.new.row).await?;
        }
        Ok(true)
    }

    /// Whether an updated row belongs into another partition of the named table, or into none.
    pub(super) fn leaves_partition(&self, row: &Row, action: &Action) -> SqlResult<bool> {
        let (target, at) = (&self.plan.target, self.at);
        let Some(partitions) = target.partitions().filter(|_| action.may_move) else { return Ok(false) };
        match partition_of(partitions, &row.named_new(target), &at.context(), at.catalog()) {
            Err(error) if error.state() == SqlState::CheckViolation => Ok(true),
            to => Ok(Some(to?) != row.holder),
        }
    }

    /// Makes a deletion and an insertion of an update, each with its triggers.
    #[boxed::future]
    async fn move_row(&mut self, mut row: Row, out: &mut Vec<Row>) -> SqlResult<()> {
        let Row { action, holder, writer, line, .. } = row;
        let mut leaving = Row {
            action,
            step: Step::Leave,
            holder,
            key: row.key.clone(),
            old: row.old.clone(),
            writer,
            line,
            ..Row::default()
        };
        if !self.passes_triggers(&mut leaving).await? {
            return Ok(());
        }
        out.push(leaving);
        if self.plan.traits.is_row_by_row {
            // The triggers at its new place see that it has gone. No other row is under way.
            let mut batch = Batch::new(std::mem::take(out));
            self.store(&mut batch).await;
            batch.take_failure()?;
        }
        (row.new.row, row.step) = (row.named_new(&self.plan.target).into_owned(), Step::Arrive { from: holder });
        if self.place(&mut row).await? {
            out.push(row);
            return Ok(());
        }
        row.holder = holder;
        self.enqueuer().after_vanished(&row)
    }

    /// Shows a row to the triggers before or instead of its change, which may alter its new values. Answers false if one of them wants
    /// nothing to happen.
    async fn passes_triggers(&mut self, row: &mut Row) -> SqlResult<bool> {
        let table = self.plan.target.table(row.holder);
        if table.triggers.list.is_empty() { Ok(true) } else { self.fire_row_triggers(table, row).await }
    }

    #[boxed::future]
    async fn fire_row_triggers(&mut self, table: &Table, row: &mut Row) -> SqlResult<bool> {
        let timing = if table.descriptor().is_view() { TriggerTiming::InsteadOf } else { TriggerTiming::Before };
        let event = row.step.event();
        if !table.triggers.has(timing, true, event) {
            return Ok(true);
        }
        let (plan, holder) = (self.plan, row.holder);
        let assigned = || table.with_outdated(&plan.target.own_columns(holder, &plan.updated));
        let old = if row.step.inserts() {
            RowVersion::absent()
        } else {
            table.triggers.version(&row.old, &row.key, row.writer)
        };
        let mut new =
            if row.step.deletes() { RowVersion::absent() } else { table.triggers.version(&row.new.row, &[], 0) };
        for (_, trigger) in
            table.triggers.matching(timing, true, event).filter(|(_, trigger)| trigger.is_about(event, assigned))
        {
            if !condition_holds(self.host, (table, trigger), (&old, &new), self.at).await? {
                continue;
            }
            let answer = self.host.fire(&table.triggers.firing(trigger, event, old.clone(), new.clone())).await?;
            let Datum::Record(fields) = &answer else { return Ok(false) };
            if row.step.deletes() || is_untouched(&new.row, &answer) {
                continue;
            }
            row.new.row = fields.iter().map(|(_, value)| value.clone()).collect();
            if row.step.inserts()
                && trigger.descriptor.parent.is_some()
                && !table.admits(&row.new.row, &self.at.context())?
            {
                return Err(Violation::MovedBy(&trigger.descriptor.name).error(table, &row.new.row, self.at.eval));
            }
            new.row = answer;
        }
        Ok(true)
    }
}
