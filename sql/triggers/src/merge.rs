//! MERGE.

use std::sync::Arc;

use catalog::TriggerEvent;
use dml::{Checked, InsertPlan, JoinedRow, MergeChecks, MergeRow, RowPolicies, Written, merged_twice};
use futures::future::BoxFuture;
use plan::{Merge, MergeAction};
use sql_error::{SqlError, SqlResult};

use crate::{At, Executor, Host, Occasion, RowConsumer, Triggered, change::Wanted, planning::Way};

/// What an action is to triggers, with the columns that it sets.
pub(crate) fn occasion(action: &MergeAction) -> (TriggerEvent, &[usize]) {
    match action {
        MergeAction::Insert(_) => (TriggerEvent::Insert, &[]),
        MergeAction::Update(columns) => (TriggerEvent::Update, columns),
        MergeAction::Delete => (TriggerEvent::Delete, &[]),
    }
}

/// What all actions together are: each event once, with all columns.
fn occasions(merge: &Merge) -> Vec<(TriggerEvent, Vec<usize>)> {
    let events = [TriggerEvent::Insert, TriggerEvent::Update, TriggerEvent::Delete];
    let of = |event: TriggerEvent| {
        let mut actions = merge.actions.iter().map(occasion).filter(|(own, _)| *own == event).peekable();
        actions.peek()?;
        Some((event, actions.flat_map(|(_, columns)| columns).copied().collect()))
    };
    events.into_iter().filter_map(of).collect()
}

/// A MERGE under way.
struct Merging<'m> {
    triggered: &'m Triggered,
    merge: &'m Merge,
    /// For each INSERT among the actions.
    inserts: &'m [Option<Arc<InsertPlan>>],
    policies: MergeChecks,
    at: At<'m>,
    written: Written,
}

impl RowConsumer<MergeRow> for Merging<'_> {
    fn take<'s>(&'s mut self, host: &'s mut dyn Host, rows: Vec<MergeRow>) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            let (triggered, merge, at, mut executor) = (self.triggered, self.merge, self.at, Executor { host });
            let (mut rows, returning) = (rows.into_iter().peekable(), dml::target_columns(merge));
            while let Some(mut first) = rows.next() {
                let found = vec![std::mem::take(&mut first.found)];
                let number = first.action;
                let mut group = vec![first];
                // A trigger may leave a row out, and RETURNING must know which.
                while let Some(next) = rows.next_if(|row| row.action == number && returning.is_none()) {
                    group.push(next);
                }
                if group.iter().any(|row| row.is_repeated) {
                    return Err(merged_twice());
                }
                let action = (&merge.actions[number], self.inserts[number].as_ref(), returning.as_ref());
                let stored =
                    executor.merge_group(triggered, action, group, (&self.policies, &mut self.written), at).await?;
                executor.dml_at(at).return_merged((merge, action.0), found, stored, &mut self.written)?;
            }
            Ok(())
        })
    }
}

impl Executor<'_> {
    pub(crate) async fn merge(&mut self, triggered: &Triggered, merge: &Merge, at: At<'_>) -> SqlResult<Written> {
        let Way::Merge(inserts) = &triggered.way else { return Err(SqlError::internal("a MERGE without its plans")) };
        let occasions = occasions(merge);
        for (event, columns) in &occasions {
            self.begin_change(&triggered.table, Occasion { event: *event, columns }, at).await?;
        }
        let (policies, written) = (MergeChecks::new(&merge.policies), Written::default());
        let mut merging = Merging { triggered, merge, inserts, policies, at, written };
        self.host.lock_merge_rows(merge, at, &mut merging).await?;
        for (event, columns) in occasions.iter().rev() {
            self.end_change(&triggered.table, Occasion { event: *event, columns });
        }
        Ok(merging.written)
    }

    /// Does the same for some rows.
    async fn merge_group(
        &mut self,
        triggered: &Triggered,
        (action, insert, returning): (&MergeAction, Option<&Arc<InsertPlan>>, Option<&plan::Returning>),
        rows: Vec<MergeRow>,
        (policies, written): (&MergeChecks, &mut Written),
        at: At<'_>,
    ) -> SqlResult<Vec<Vec<types::Datum>>> {
        if let Some(insert) = insert {
            let mut inserting = crate::Inserting::new(triggered, insert);
            for row in rows {
                self.take_row(&mut inserting, row.values, at).await?;
            }
            self.write_rows(&mut inserting, at).await?;
            written.count += inserting.written.count;
            written.unchecked.append(&mut inserting.written.unchecked);
            return Ok(inserting.written.returned);
        }
        written.count += rows.len() as u64;
        let (event, columns) = occasion(action);
        let (existing, kind) = match event {
            TriggerEvent::Delete => (&policies.deleted, Checked::Deleted),
            _ => (&policies.updated, Checked::Updated),
        };
        for row in &rows {
            self.check_row(existing, (kind, &triggered.table), &row.old, (&mut *written, at))?;
        }
        let mut changed = Written::default();
        let checked = if event == TriggerEvent::Delete { &RowPolicies::default() } else { &policies.changed };
        let behind = triggered.behind.as_ref();
        let system = catalog::SystemColumns::default();
        let wanted = Wanted { event, returning, policies: checked, system, behind };
        let rows = rows.into_iter().map(JoinedRow::from).collect();
        for share in self.shares(triggered, rows, columns, at).await? {
            self.change_found(share, wanted, at, &mut changed).await?;
        }
        written.unchecked.extend(changed.unchecked.into_iter().map(|(_, row)| (Checked::Resolved, row)));
        Ok(changed.returned)
    }
}
