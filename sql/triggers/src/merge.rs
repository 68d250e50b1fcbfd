//! MERGE.

use std::sync::Arc;

use ahash::AHashSet;
use bytes::Bytes;
use catalog::TriggerEvent;
use dml::{Checked, InsertPlan, JoinedRow, MergeChecks, MergeRow, RowPolicies, Written, merged_twice};
use plan::{Merge, MergeAction};
use sql_error::{SqlError, SqlResult};

use crate::{At, Executor, Occasion, Triggered, change::Wanted, planning::Way};

/// What an action is to triggers, with the columns that it sets.
fn occasion(action: &MergeAction) -> (TriggerEvent, &[usize]) {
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

impl Executor<'_> {
    pub(crate) async fn merge(&mut self, triggered: &Triggered, merge: &Merge, at: At<'_>) -> SqlResult<Written> {
        let Way::Merge(inserts) = &triggered.way else { return Err(SqlError::internal("a MERGE without its plans")) };
        let occasions = occasions(merge);
        for (event, columns) in &occasions {
            self.begin_change(&triggered.table, Occasion { event: *event, columns }, at).await?;
        }
        let mut rows = self.host.lock_merge_rows(merge, at.params).await?.into_iter().peekable();
        let mut written = Written::default();
        let policies = MergeChecks::new(&merge.policies);
        let mut touched: AHashSet<Bytes> = AHashSet::new();
        let returning = dml::target_columns(merge);
        while let Some(mut first) = rows.next() {
            let found = vec![std::mem::take(&mut first.found)];
            let action = first.action;
            let mut group = vec![first];
            // A trigger may leave a row out, and RETURNING must know which.
            while let Some(next) = rows.next_if(|row| row.action == action && returning.is_none()) {
                group.push(next);
            }
            if !group.iter().filter_map(|row| row.key.clone()).all(|key| touched.insert(key)) {
                return Err(merged_twice());
            }
            let (insert, action) = (inserts[action].as_ref(), &merge.actions[action]);
            let stored = self
                .merge_group(triggered, (action, insert, returning.as_ref()), group, (&policies, &mut written), at)
                .await?;
            self.dml_at(at).return_merged((merge, action), found, stored, &mut written)?;
        }
        for (event, columns) in occasions.iter().rev() {
            self.end_change(&triggered.table, Occasion { event: *event, columns });
        }
        Ok(written)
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
