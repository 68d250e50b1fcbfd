//! The stages that refuse rows: policies, NOT NULL, CHECK, the bounds of a partition, and the check options of views.

use std::borrow::Cow;

use access::rows::{check_violation, hidden_row, null_value, outside_partition, read_expanded, yield_point};
use catalog::row::is_unread;
use functions::EvalContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use super::{Batch, Pipeline, Row, Step};
use crate::planning::{Check, Table};

/// Why a table does not take a row.
#[derive(Clone, Copy)]
pub(super) enum Violation<'v> {
    /// NULL in the column at this position.
    Null(usize),
    /// The CHECK constraint of this name.
    Check(&'v str),
    Partition,
    /// The trigger of this name, which is one of the whole table, would send it to another partition.
    MovedBy(&'v str),
}

impl Violation<'_> {
    pub(super) fn error(self, table: &Table, row: &[Datum], eval: &EvalContext) -> SqlError {
        let (descriptor, schema) = (table.descriptor(), &*table.writer.schema);
        match self {
            Self::Null(column) => null_value(descriptor, schema, column, row, eval),
            Self::Check(name) => check_violation(descriptor, schema, name, row, eval),
            Self::Partition => outside_partition(descriptor, schema, row, eval),
            Self::MovedBy(trigger) => {
                let message = "moving row to another partition during a BEFORE FOR EACH ROW trigger is not supported";
                let partition = format!("{schema}.{}", descriptor.name);
                let detail =
                    format!("Before executing trigger \"{trigger}\", the row was to be in partition \"{partition}\".");
                SqlError::new(SqlState::FeatureNotSupported, message).with_detail(detail)
            }
        }
    }
}

/// The rows that a condition is about.
#[derive(Clone, Copy)]
enum Subject {
    /// Those of an action, as they were found.
    Old(usize),
    /// Those of an action, as they are written.
    New(usize),
    /// All that were written.
    Written,
}

impl Pipeline<'_> {
    /// The policies for the rows that MERGE or ON CONFLICT is about to change. Unlike for UPDATE, it is an error if one does not hold.
    pub(super) async fn check_old_rows(&mut self, batch: &mut Batch) {
        let plan = self.plan;
        for (number, action) in plan.actions.iter().enumerate() {
            for policy in &action.old_policies {
                let Some(at) = self.first_refused(batch, policy, Subject::Old(number)).await else { continue };
                let row = if plan.on_conflict.is_some() { "new" } else { "target" };
                batch.fail(at, policy_violation(policy, (row, " (USING expression)"), &plan.table().name));
            }
        }
    }

    /// Policies come first, so that no other error tells anything of a row that they refuse.
    pub(crate) async fn check_new_rows(&mut self, batch: &mut Batch) {
        let plan = self.plan;
        if plan.table().is_view() {
            return;
        }
        if plan.table().family.is_partition() {
            self.check_each(batch, true).await;
        }
        for (number, action) in plan.actions.iter().enumerate() {
            for policy in &action.new_policies {
                let Some(at) = self.first_refused(batch, policy, Subject::New(number)).await else { continue };
                batch.fail(at, policy_violation(policy, ("new", ""), &plan.table().name));
            }
        }
        self.check_each(batch, false).await;
    }

    /// WITH CHECK OPTION. A row that was only proposed, and gave way to another, may look as it likes.
    pub(crate) async fn check_views(&mut self, batch: &mut Batch) {
        let plan = self.plan;
        for check in &plan.view_checks {
            let Some(at) = self.first_refused(batch, check, Subject::Written).await else { continue };
            let (row, view) = (&batch.rows[at], check.name.as_deref().unwrap_or_default());
            let error = match self.whole_row(row, true).await {
                Ok(whole) => hidden_row(plan.table(), view, &plan.target.named_row(row.holder, &whole), self.at.eval),
                Err(error) => error,
            };
            batch.fail(at, error);
        }
    }

    /// The first row for which a condition is not true. If computing it fails at an earlier one, so does the batch.
    #[boxed::future]
    async fn first_refused(&mut self, batch: &mut Batch, check: &Check, subject: Subject) -> Option<usize> {
        let target = &self.plan.target;
        let (mut positions, mut inputs, mut verdicts) = (Vec::new(), Vec::<Cow<'_, [Datum]>>::new(), Vec::new());
        for (at, row) in batch.live().iter().enumerate() {
            inputs.push(match subject {
                Subject::Old(action) if action == row.action => row.named_old(target),
                Subject::New(action) if action == row.action && !row.step.deletes() => row.named_new(target),
                Subject::Written if !row.step.deletes() => row.named_new(target),
                _ => continue,
            });
            positions.push(at);
        }
        let computed = self.evaluator().extend(&check.condition, &inputs, &mut verdicts).await;
        let refused = verdicts.iter().position(|verdict| !matches!(verdict[..], [Datum::Bool(true)]));
        if let Err(error) = computed {
            batch.fail(positions[verdicts.len()], error);
        }
        refused.map(|number| positions[number]).filter(|at| *at < batch.len())
    }

    /// The constraints of each row's table, or only whether an updated row stays in the partition that the statement names.
    async fn check_each(&mut self, batch: &mut Batch, only_bounds: bool) {
        for at in 0..batch.len() {
            let row = &batch.rows[at];
            let table = self.plan.target.table(row.holder);
            let error = match self.violation(table, row, only_bounds).await {
                Ok(None) => continue,
                Ok(Some(violation)) => match self.whole_row(row, false).await {
                    Ok(whole) => violation.error(table, &whole, self.at.eval),
                    Err(error) => error,
                },
                Err(error) => error,
            };
            return batch.fail(at, error);
        }
    }

    async fn violation<'t>(
        &mut self,
        table: &'t Table,
        row: &Row,
        only_bounds: bool,
    ) -> SqlResult<Option<Violation<'t>>> {
        let (new, context) = (&row.new.row[..], self.at.context());
        if only_bounds || row.step.deletes() {
            return Ok((row.step == Step::Update && row.holder.is_none() && !table.admits(new, &context)?)
                .then_some(Violation::Partition));
        }
        yield_point().await?;
        if let Some(column) =
            table.descriptor().columns.iter().zip(new).position(|(column, value)| column.not_null && value.is_null())
        {
            return Ok(Some(Violation::Null(column)));
        }
        // A row that is only checked may lack the columns that a child by inheritance adds.
        let is_lacking = row.holder.is_some() && !table.checks.is_empty() && new.iter().any(is_unread);
        let is_known = |check: &&Check| {
            !is_lacking || !check.condition.columns().iter().any(|at| new.get(*at).is_some_and(is_unread))
        };
        for check in table.checks.iter().filter(is_known) {
            if matches!(self.evaluator().value(&check.condition, new).await?, Datum::Bool(false)) {
                return Ok(Some(Violation::Check(check.name.as_deref().unwrap_or_default())));
            }
        }
        Ok((row.step.inserts() && !table.admits(new, &context)?).then_some(Violation::Partition))
    }

    /// A row's new values for an error to show, with those that the statement has left out of line.
    #[boxed::future]
    async fn whole_row(&mut self, row: &Row, is_written: bool) -> SqlResult<Vec<Datum>> {
        let (table, mut whole) = (self.plan.target.table(row.holder), row.new.row.clone());
        if whole.iter().any(is_unread) {
            let key = if is_written { row.new_key(table)? } else { row.key.clone() };
            let stored = match read_expanded(self.host.txn(), &key, table.decoder.columns()).await? {
                Some(stored) => table.decoder.decode(&stored)?,
                // The statement has deleted it or given it another key, and checks it all the same.
                None if self.writer_of(&key).is_some() => vec![Datum::Null; whole.len()],
                None => return Err(SqlError::internal("a locked row has gone")),
            };
            whole
                .iter_mut()
                .zip(stored)
                .filter(|(value, _)| is_unread(value))
                .for_each(|(value, stored)| *value = stored);
        }
        Ok(whole)
    }
}

/// 42501 for a row that a policy refuses.
fn policy_violation(policy: &Check, (row, clause): (&str, &str), table: &str) -> SqlError {
    let name = policy.name.as_ref().map_or_else(String::new, |name| format!(" \"{name}\""));
    let message = format!("{row} row violates row-level security policy{name}{clause} for table \"{table}\"");
    SqlError::new(SqlState::InsufficientPrivilege, message)
}
