//! MERGE.

use std::sync::Arc;

use dml::{BATCH_ROWS, InsertPlan, JoinedTarget, LockRequest, MergeChecks, MergePlan, MergeRow, Written};
use executable::Plan;
use functions::EvalContext;
use plan::{Merge, MergeAction};
use proto::kv::LockMode;
use sql_error::{SqlError, SqlResult};
use types::Datum;

use crate::session::{
    Session,
    execute::recheck::{Locker, Reading, key_in},
};

impl Session {
    pub(crate) async fn merge(
        &mut self,
        plan: &Plan,
        merge: &Merge,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        let catalog = &plan.snapshot.catalog;
        let target = JoinedTarget::of_merge(&merge.target, catalog, eval)?;
        let insert = |action: &MergeAction| match action {
            MergeAction::Insert(insert) => InsertPlan::new(insert, catalog, eval).map(|plan| Some(Arc::new(plan))),
            _ => Ok(None),
        };
        let inserts = merge.actions.iter().map(insert).collect::<SqlResult<_>>()?;
        let policies = MergeChecks::new(&merge.policies);
        let merging = MergePlan { target: &target, merge, inserts, policies };
        let rows = self.locked_merge_rows(merge, params).await?;
        self.dml(plan, eval, params).merge(&merging, rows).await
    }

    /// The rows that something is done for, with those that matched locked. One whose match has changed meanwhile gets its action
    /// anew, which is one of NOT MATCHED if the match is gone.
    pub(crate) async fn locked_merge_rows(&mut self, merge: &Merge, params: &[Datum]) -> SqlResult<Vec<MergeRow>> {
        let deletes = merge.actions.iter().any(|action| matches!(action, MergeAction::Delete));
        let mode = if deletes { LockMode::Update } else { LockMode::NoKeyUpdate };
        let lock = (vec![merge.target.reference], LockRequest::waiting(mode));
        let mut running =
            self.start_locking((&merge.rows, Reading::All(None)), (Locker::Merge, vec![lock]), params).await?;
        let mut rows = Vec::new();
        while let Some(found) = self.next_found(&mut running, BATCH_ROWS).await? {
            for row in self.lock_found(&mut running, found).await?.into_iter().flatten() {
                rows.push(merge_row(merge, row)?);
            }
        }
        // Another part of the statement's WITH.
        if let Some(frozen) = self.frozen.clone()
            && rows.iter().flat_map(|row| &row.key).any(|key| frozen.is_changed(&self.state.transaction().kv, key))
        {
            return Err(dml::merged_twice());
        }
        Ok(rows)
    }
}

/// A row of the query taken apart.
fn merge_row(merge: &Merge, mut row: Vec<Datum>) -> SqlResult<MergeRow> {
    let key = row.pop().as_ref().and_then(key_in);
    let found = if merge.returning.is_some() { row.clone() } else { Vec::new() };
    let mut rest = row.split_off(merge.target.table.columns.len());
    let Some(Datum::Int4(number)) = rest.first() else { return Err(SqlError::internal("a row without its action")) };
    let action = usize::try_from(*number).unwrap_or_default();
    let first = 1 + merge.actions[..action].iter().map(MergeAction::width).sum::<usize>();
    let values = rest.drain(first..first + merge.actions[action].width()).collect();
    let key = key.filter(|_| !matches!(merge.actions[action], MergeAction::Insert(_)));
    Ok(MergeRow { key, old: row, action, values, found })
}
