//! MERGE.

use std::sync::Arc;

use dml::{InsertPlan, JoinedTarget, MergeChecks, MergePlan, MergeRow, RowRequest, Unfinished, Written};
use executable::Plan;
use functions::EvalContext;
use plan::{Merge, MergeAction};
use sql_error::{SqlError, SqlResult};
use triggers::At;
use types::Datum;

use crate::session::{
    Session,
    execute::target_rows::{LockedRow, Options, TargetRows},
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
        let (at, mut so_far) = (At { snapshot: &plan.snapshot, eval, params }, Unfinished::default());
        let mut found = TargetRows::begin(self, RowRequest::of_merge(merge), Options::default(), at).await?;
        while let Some(rows) = found.next(self).await? {
            self.dml(plan, eval, params).merge(&merging, merge_rows(merge, rows)?, &mut so_far).await?;
        }
        so_far.finish(&mut self.dml(plan, eval, params)).await
    }
}

/// Rows of the query taken apart. One whose match has changed before it was locked has got its action anew, which is one of
/// NOT MATCHED if the match is gone.
pub(super) fn merge_rows(merge: &Merge, rows: Vec<LockedRow>) -> SqlResult<Vec<MergeRow>> {
    rows.into_iter().map(|row| merge_row(merge, row)).collect()
}

fn merge_row(merge: &Merge, LockedRow { key, values: mut row, is_repeated, .. }: LockedRow) -> SqlResult<MergeRow> {
    let found = if merge.returning.is_some() { row.clone() } else { Vec::new() };
    let mut rest = row.split_off(merge.target.table.columns.len());
    let Some(Datum::Int4(number)) = rest.first() else { return Err(SqlError::internal("a row without its action")) };
    let action = usize::try_from(*number).unwrap_or_default();
    let first = 1 + merge.actions[..action].iter().map(MergeAction::width).sum::<usize>();
    let values = rest.drain(first..first + merge.actions[action].width()).collect();
    let key = key.filter(|_| !matches!(merge.actions[action], MergeAction::Insert(_)));
    Ok(MergeRow { is_repeated: is_repeated && key.is_some(), key, old: row, action, values, found })
}
