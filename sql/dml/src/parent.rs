//! UPDATE and DELETE of a parent's rows that stay in their tables: one plan for each table that can hold them.

use std::sync::{Arc, OnceLock};

use access::partitions;
use catalog::Catalog;
use functions::EvalContext;
use plan::{Delete, Expr, Members, Returning, TableScan, Update, ViewCheck};
use sql_error::SqlResult;

use crate::{DeletePlan, Dml, TablePlan, UpdatePlan, Written, tree::Tree};

/// A change of a parent ready to run.
#[derive(Debug)]
pub struct ParentChange {
    change: Change,
    condition: Option<Expr>,
    members: Arc<Members>,
    /// What the views demand through which the rows are written.
    checks: Vec<ViewCheck>,
    /// Made when the first row of a table may be concerned.
    plans: Vec<OnceLock<MemberPlan>>,
}

#[derive(Debug)]
enum Change {
    Update { assignments: Vec<(usize, Expr)>, returning: Option<Returning> },
    Delete { returning: Option<Returning> },
}

#[derive(Debug)]
enum MemberPlan {
    Update(UpdatePlan),
    Delete(DeletePlan),
}

/// OLD and NEW have the parent's columns, which the plan of a member does not know.
fn reads_versions(returning: Option<&Returning>) -> bool {
    returning.is_some_and(|returning| returning.versions.is_some())
}

impl ParentChange {
    /// An UPDATE, unless it can take rows to another partition or policies are to be asked.
    pub fn of_update(update: &Update) -> Option<Self> {
        let members = update
            .target
            .members
            .as_ref()
            .filter(|_| update.row_checks.is_empty() && !reads_versions(update.returning.as_ref()))?;
        let columns: Vec<usize> = update.assignments.iter().map(|(column, _)| *column).collect();
        if Tree::new(members).may_move(&columns) {
            return None;
        }
        let assigned = |(column, value): &(usize, Expr)| match value {
            // The parent's default counts.
            Expr::Default => (*column, update.defaults[*column].clone()),
            value => (*column, value.clone()),
        };
        let assignments = update.assignments.iter().map(assigned).collect();
        let change = Change::Update { assignments, returning: update.returning.clone() };
        Some(Self::new(change, update.condition.as_ref(), members, &update.view_checks))
    }

    /// A DELETE, unless a row can take others with it: all are found before the first goes then.
    pub fn of_delete(delete: &Delete) -> Option<Self> {
        let TableScan { table, members, .. } = &delete.target;
        let members = members.as_ref().filter(|_| !reads_versions(delete.returning.as_ref()))?;
        let all = members.all_tables();
        let in_tree = |oid: &types::Oid| *oid == table.oid || all.iter().any(|known| known.oid == *oid);
        if all.iter().chain([table]).any(|known| known.referenced_by.iter().any(in_tree)) {
            return None;
        }
        let change = Change::Delete { returning: delete.returning.clone() };
        Some(Self::new(change, delete.condition.as_ref(), members, &[]))
    }

    fn new(change: Change, condition: Option<&Expr>, members: &Arc<Members>, checks: &[ViewCheck]) -> Self {
        let plans = members.tables.iter().map(|_| OnceLock::new()).collect();
        Self { change, condition: condition.cloned(), members: Arc::clone(members), checks: checks.to_vec(), plans }
    }

    fn plan(&self, at: usize, catalog: &Catalog, eval: &EvalContext) -> SqlResult<&MemberPlan> {
        if let Some(known) = self.plans[at].get() {
            return Ok(known);
        }
        let member = &self.members.tables[at];
        let over = |expr: &Expr| partitions::over_member(expr, member);
        let returning = |returning: &Option<Returning>| {
            returning.as_ref().map(|returning| Returning {
                exprs: returning.exprs.iter().map(over).collect(),
                fields: returning.fields.clone(),
                versions: None,
            })
        };
        let condition = self.condition.as_ref().map(over);
        let checks = partitions::checks_over_member(&self.checks, member);
        let table = Arc::new(TablePlan::within(&member.table, catalog, eval)?.through_views(&checks));
        let scan = member.scan();
        let plan = match &self.change {
            Change::Update { assignments, returning: asked } => {
                let assigned = |(column, value): &(usize, Expr)| (member.places[*column], over(value));
                let assignments = assignments.iter().map(assigned).collect();
                let returning = returning(asked);
                MemberPlan::Update(UpdatePlan::of_table(table, &scan, assignments, condition.as_ref(), returning)?)
            }
            Change::Delete { returning: asked } => {
                MemberPlan::Delete(DeletePlan::of_table(table, &scan, condition.as_ref(), returning(asked))?)
            }
        };
        Ok(self.plans[at].get_or_init(|| plan))
    }
}

impl Dml<'_> {
    /// UPDATE or DELETE of the rows of a parent.
    #[boxed::future]
    pub async fn change_parent(&mut self, change: &ParentChange) -> SqlResult<Written> {
        let conditions: Vec<&Expr> = change.condition.iter().collect();
        let mut written = Written::default();
        for at in partitions::surviving(&change.members, &conditions, &self.context())? {
            match change.plan(at, self.catalog, self.eval)? {
                MemberPlan::Update(plan) => self.update_all(plan, &mut written).await?,
                MemberPlan::Delete(plan) => self.delete_all(plan, &mut written).await?,
            }
        }
        self.run_deferred().await?;
        Ok(written)
    }
}
