//! UPDATE or DELETE of the one row that a locking query has found, which is how workers take a job from a queue.
//!
//! The rows of a WITH query stand in the statement as constants, so it is planned for each run. With one row they can be parameters
//! instead, and the plan is kept. `key = (SELECT …)` and `key IN (SELECT …)` then even become a change by key.

use plan::{Expr, Query, Relation, Statement, SubqueryKind, WithChanges};
use sql_error::SqlResult;
use types::{Oid, SqlType};

use super::found::ctes_of;

/// Such a statement.
pub(super) struct Dequeue<'p> {
    pub(super) locking: &'p Query,
    /// Its position in the WITH of `main`.
    pub(super) at: usize,
    pub(super) main: &'p Statement,
}

impl<'p> Dequeue<'p> {
    pub(super) fn of(statement: &'p Statement) -> Option<Self> {
        let Statement::WithChanges(with) = statement else { return None };
        let WithChanges { changes, unread, main } = &**with;
        let [(at, Statement::Query(locking))] = &changes[..] else { return None };
        (unread.is_empty() && matches!(main, Statement::Update(_) | Statement::Delete(_))).then_some(Self {
            locking,
            at: *at,
            main,
        })
    }

    pub(super) fn changes_locked_table(&self) -> bool {
        let target = match self.main {
            Statement::Update(update) => &update.target,
            Statement::Delete(delete) => &delete.target,
            _ => return false,
        };
        plan::visit::scans_of(self.locking).iter().any(|scan| scan.table.oid == target.table.oid)
    }

    /// The statement that takes the row behind `count` other parameters.
    pub(super) fn for_row(&self, count: usize) -> SqlResult<Statement> {
        let mut statement = self.main.clone();
        let cte = &mut ctes_of(&mut statement)?[self.at];
        let row: Vec<Expr> = (count..)
            .zip(&cte.fields)
            .map(|(index, field)| Expr::Parameter { index, sql_type: field.sql_type })
            .collect();
        cte.query.body = Relation::Values { rows: vec![row.clone()], fields: cte.fields.clone() };
        Ok(self.without_subqueries(statement.clone(), &row).unwrap_or(statement))
    }

    /// The statement with the row's values in the place of the subqueries that read it, if it has no others.
    fn without_subqueries(&self, mut statement: Statement, row: &[Expr]) -> Option<Statement> {
        let (ctes, condition) = match &mut statement {
            Statement::Update(update)
                if update.from.is_none()
                    && !super::reads_with(update.returning.as_ref())
                    && !update.assignments.iter().any(|(_, value)| plan::visit::has_subquery(value)) =>
            {
                (&mut update.ctes, update.condition.as_mut()?)
            }
            Statement::Delete(delete) if delete.using.is_none() && !super::reads_with(delete.returning.as_ref()) => {
                (&mut delete.ctes, delete.condition.as_mut()?)
            }
            _ => return None,
        };
        plan::visit::each_subquery(condition, &mut |subquery| {
            if let Some(value) = self.over_row(subquery, row) {
                *subquery = value;
            }
        });
        ctes.clear();
        // A change by key takes the newest version of its row. In another table the snapshot may not have that row.
        (self.changes_locked_table() && !plan::visit::has_subquery(condition)).then_some(statement)
    }

    /// What a subquery is if it only shows a column of the row.
    fn over_row(&self, subquery: &Expr, row: &[Expr]) -> Option<Expr> {
        let Expr::Subquery { kind, query, .. } = subquery else { return None };
        let Relation::Project { input, exprs, .. } = &query.body else { return None };
        let (Relation::CteScan { depth: 1, index: at, .. }, [Expr::Column { index, .. }]) = (&**input, &exprs[..])
        else {
            return None;
        };
        let value = row.get(*index).filter(|_| *at == self.at)?.clone();
        match kind {
            SubqueryKind::Scalar => Some(value),
            SubqueryKind::Any { inputs, operators } => Some(Expr::Call {
                function: operators.first()?,
                args: vec![inputs.first()?.clone(), value],
                sql_type: SqlType::new(Oid::BOOL),
            }),
            _ => None,
        }
    }
}
