//! MERGE: doing what was chosen for each row.

use std::sync::Arc;

use access::rows::yield_point;
use bytes::Bytes;
use kv::Lookahead;
use plan::{Merge, MergeAction, Returning};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{
    BATCH_ROWS, Change, Checked, Dml, InsertPlan, Inserter, JoinedChange, JoinedRow, JoinedTarget, MergeChecks,
    Prefetcher, Unfinished, Written,
};

/// A row that something is done for.
#[derive(Clone, Debug)]
pub struct MergeRow {
    /// Key of the target's row, if one matched.
    pub key: Option<Bytes>,
    /// An earlier row has matched the same one.
    pub is_repeated: bool,
    /// The target's columns.
    pub old: Vec<Datum>,
    /// Number of the action.
    pub action: usize,
    /// The action's values.
    pub values: Vec<Datum>,
    /// The whole row of the query if the statement has RETURNING.
    pub found: Vec<Datum>,
}

/// The actions of a MERGE, ready to run.
pub struct MergePlan<'p> {
    pub target: &'p JoinedTarget,
    pub merge: &'p Merge,
    /// For each INSERT among the actions.
    pub inserts: Vec<Option<Arc<InsertPlan>>>,
    pub policies: MergeChecks,
}

impl Dml<'_> {
    /// Does what was chosen for some rows that are locked, in their order.
    #[boxed::future]
    pub async fn merge(
        &mut self,
        plan: &MergePlan<'_>,
        mut rows: Vec<MergeRow>,
        so_far: &mut Unfinished,
    ) -> SqlResult<()> {
        let Unfinished { written, deferred } = so_far;
        for row in &mut rows {
            yield_point().await?;
            if let Some(insert) = &plan.inserts[row.action] {
                row.values = self.new_row(insert, std::mem::take(&mut row.values))?;
            }
        }
        let (count, mut rows, mut ahead) = (rows.len(), rows.into_iter(), Lookahead::begin(self.txn));
        while let Some(number) = rows.as_slice().first().map(|row| row.action) {
            if let Some(window) = ahead.due(self.txn, count - rows.len(), count) {
                self.prefetch_merged(plan, &rows.as_slice()[..window.len()]).await?;
            }
            let same = rows.as_slice().iter().take_while(|row| row.action == number).count();
            let mut group: Vec<MergeRow> = rows.by_ref().take(same).collect();
            let action = &plan.merge.actions[number];
            let found = group.iter_mut().map(|row| std::mem::take(&mut row.found)).collect();
            let stored = match &plan.inserts[number] {
                Some(insert) => {
                    let mut inserter = Inserter::new(Arc::clone(insert));
                    for row in group {
                        inserter.push_row(row.values, 0, self).await?;
                    }
                    // Before the next action: a transaction has one batch in flight, which only its own inserter can write again.
                    let added = inserter.finish(self).await?;
                    written.count += added.count;
                    written.unchecked.extend(added.unchecked);
                    added.returned
                }
                None if group.iter().any(|row| row.is_repeated) => return Err(merged_twice()),
                None => self.change_merged(plan, action, group, written).await?,
            };
            deferred.append(&mut self.deferred);
            self.return_merged((plan.merge, action), found, stored, written)?;
        }
        ahead.end(self.txn).await;
        Ok(())
    }

    /// Locks the keys of new rows together, if other actions come between them.
    async fn prefetch_merged(&mut self, plan: &MergePlan<'_>, rows: &[MergeRow]) -> SqlResult<()> {
        let groups = rows.chunk_by(|one, next| one.action == next.action);
        let inserted: Vec<_> =
            groups.filter_map(|group| Some((plan.inserts[group[0].action].as_ref()?, group))).collect();
        if inserted.len() < 2 {
            return Ok(());
        }
        let mut prefetcher = Prefetcher::default();
        for (insert, group) in inserted {
            prefetcher.add_source(self, insert, &group.iter().map(|row| &row.values[..]).collect::<Vec<_>>());
        }
        prefetcher.lock(self).await
    }

    /// Keeps the values of RETURNING for rows of the query, each with the target's row that the action has written or deleted.
    pub fn return_merged(
        &self,
        (merge, action): (&Merge, &MergeAction),
        found: Vec<Vec<Datum>>,
        stored: Vec<Vec<Datum>>,
        written: &mut Written,
    ) -> SqlResult<()> {
        for (found, mut row) in found.into_iter().zip(stored) {
            row.extend_from_slice(&found[row.len()..]);
            let change = match action {
                MergeAction::Insert(_) => Change::Inserted,
                MergeAction::Update(_) => Change::Updated(&found),
                MergeAction::Delete => Change::Deleted,
            };
            self.returned(merge.returning.as_ref(), &row, change, written)?;
        }
        Ok(())
    }

    /// Updates or deletes rows. Answers them if the statement has RETURNING.
    async fn change_merged(
        &mut self,
        plan: &MergePlan<'_>,
        action: &MergeAction,
        rows: Vec<MergeRow>,
        written: &mut Written,
    ) -> SqlResult<Vec<Vec<Datum>>> {
        let returning = target_columns(plan.merge);
        let (table, policies) = (&plan.target.table.table().name, &plan.policies);
        let (existing, change) = match action {
            MergeAction::Update(columns) => {
                let (columns, policies) = (columns.clone(), policies.changed.clone());
                (Checked::Updated, JoinedChange::Update { columns, returning: returning.as_ref(), policies })
            }
            _ => (Checked::Deleted, JoinedChange::Delete { returning: returning.as_ref() }),
        };
        let present = if existing == Checked::Updated { &policies.updated } else { &policies.deleted };
        let mut changed = Written::default();
        let mut rows = rows.into_iter().peekable();
        while rows.peek().is_some() {
            let mut batch = Vec::new();
            for row in rows.by_ref().take(BATCH_ROWS) {
                self.check_policies(present, (existing, table), &row.old, written)?;
                batch.push(JoinedRow::from(row));
            }
            self.change_batch(plan.target, batch, &change, &mut changed).await?;
        }
        written.count += changed.count;
        written.unchecked.extend(changed.unchecked.into_iter().map(|(_, row)| (Checked::Resolved, row)));
        Ok(changed.returned)
    }
}

impl From<MergeRow> for JoinedRow {
    fn from(row: MergeRow) -> Self {
        Self { key: row.key.unwrap_or_default(), values: [row.old, row.values].concat() }
    }
}

/// What the actions of a MERGE with RETURNING answer for [`Dml::return_merged`].
pub fn target_columns(merge: &Merge) -> Option<Returning> {
    merge
        .returning
        .as_ref()
        .map(|_| Returning::of_columns(merge.target.fields[..merge.target.table.columns.len()].to_vec()))
}

/// 21000: two source rows match one row.
pub fn merged_twice() -> SqlError {
    SqlError::new(SqlState::CardinalityViolation, "MERGE command cannot affect row a second time")
        .with_hint("Ensure that not more than one source row matches any one target row.")
}
