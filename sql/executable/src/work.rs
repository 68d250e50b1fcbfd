//! How a bound statement is carried out.

use std::sync::Arc;

use access::point_get::KeyedSelect;
use catalog::Catalog;
use dml::{
    Checked, DeletePlan, InsertPlan, LockedSelect, ParentChange, UpdatePlan, asked_of,
    source_queries::{is_simple_delete, is_simple_update},
};
use functions::EvalContext;
use plan::{ConflictAction, Expr, InsertSource, Query, Relation, Returning, Statement, ViewCheck};
use query::interpreter::RowPlan;
use sql_error::SqlResult;
use triggers::Triggered;

/// How a statement is carried out.
#[derive(Debug)]
pub enum Work {
    /// A SELECT without FROM: one row of these.
    Computed(Vec<Expr>),
    /// A SELECT of at most one row by key.
    Keyed(Box<KeyedSelect>),
    /// A SELECT that an index may lead to few rows of one table.
    Interpreted(Box<RowPlan>),
    /// A SELECT of at most one row by key, with a row lock.
    Locked(Box<LockedSelect>),
    /// INSERT … VALUES.
    Insert(Arc<InsertPlan>),
    /// An UPDATE of one table.
    Update(Box<UpdatePlan>),
    /// A DELETE from one table.
    Delete(Box<DeletePlan>),
    /// An UPDATE or DELETE of a parent.
    Parent(Box<ParentChange>),
    /// As the statement says.
    Statement,
    /// Several changes in one statement.
    Changing,
    /// A change between whose rows triggers or other routines run.
    Triggered(Box<Triggered>),
    /// No statement.
    Empty,
}

/// How a bound statement is carried out.
pub fn work_of(statement: &Statement, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Work> {
    if is_changing(statement) {
        return Ok(Work::Changing);
    }
    if let Some(triggered) = Triggered::of(statement, catalog, eval)? {
        return Ok(Work::Triggered(Box::new(triggered)));
    }
    Ok(match statement {
        Statement::Query(query) if let Some(exprs) = computed(query) => Work::Computed(exprs.to_vec()),
        Statement::Query(query) => match KeyedSelect::of(query)? {
            Some(keyed) => Work::Keyed(Box::new(keyed)),
            None => match LockedSelect::of(query)? {
                Some(locked) => Work::Locked(Box::new(locked)),
                None => {
                    let extent = |schema: &str, name: &str| pg_catalog::extent(catalog, schema, name);
                    RowPlan::of(query, &[], &extent)
                        .map_or(Work::Statement, |row_plan| Work::Interpreted(Box::new(row_plan)))
                }
            },
        },
        Statement::Insert(insert) => {
            let subqueries = match &insert.source {
                InsertSource::Values(rows) => rows.iter().flatten().any(plan::visit::has_subquery),
                InsertSource::Query(_) | InsertSource::Defaults => false,
            };
            match insert.source {
                InsertSource::Query(_) => Work::Statement,
                _ if subqueries => Work::Statement,
                _ => Work::Insert(Arc::new(InsertPlan::new(insert, catalog, eval)?)),
            }
        }
        Statement::Update(update) if is_simple_update(update) => match &update.target.members {
            None => Work::Update(Box::new(UpdatePlan::new(update, catalog, eval)?)),
            Some(_) => of_parent(ParentChange::of_update(update)),
        },
        Statement::Delete(delete) if is_simple_delete(delete) => match &delete.target.members {
            None => Work::Delete(Box::new(DeletePlan::new(delete, catalog, eval)?)),
            Some(_) => of_parent(ParentChange::of_delete(delete)),
        },
        _ => Work::Statement,
    })
}

fn of_parent(change: Option<ParentChange>) -> Work {
    change.map_or(Work::Statement, |change| Work::Parent(Box::new(change)))
}

/// The select list of a query that reads nothing.
fn computed(query: &Query) -> Option<&[Expr]> {
    let Relation::Project { input, exprs, .. } = &query.body else { return None };
    let is_plain = matches!(**input, Relation::Unit) && query.ctes.is_empty() && query.locks.is_empty();
    let asks = |expr| plan::walk::any(expr, &mut |node| matches!(node, Expr::Subquery { .. }));
    (is_plain && !exprs.iter().any(asks)).then_some(exprs)
}

/// Whether a statement has parts that run apart: changes in WITH, or subqueries over the rows that it writes.
pub fn is_changing(statement: &Statement) -> bool {
    if Checked::ALL.into_iter().any(|kind| asked_of(statement, kind).next().is_some()) {
        return true;
    }
    match statement {
        Statement::WithChanges(_) => true,
        Statement::Insert(insert) => {
            asks_subquery(insert.returning.as_ref())
                || conflict_exprs(statement).any(plan::visit::has_subquery)
                || looked_up(&insert.view_checks).next().is_some()
        }
        Statement::Update(update) => {
            asks_subquery(update.returning.as_ref()) || looked_up(&update.view_checks).next().is_some()
        }
        Statement::Delete(delete) => asks_subquery(delete.returning.as_ref()),
        Statement::Merge(merge) => asks_subquery(merge.returning.as_ref()),
        _ => false,
    }
}

/// Conditions of views that have to look at other rows.
pub fn looked_up(checks: &[ViewCheck]) -> impl Iterator<Item = &ViewCheck> {
    checks.iter().filter(|check| plan::visit::has_subquery(&check.condition))
}

/// Whether RETURNING has one.
pub fn asks_subquery(returning: Option<&Returning>) -> bool {
    returning.is_some_and(|returning| returning.exprs.iter().any(plan::visit::has_subquery))
}

/// The assigned values and the condition of DO UPDATE.
pub fn conflict_exprs(statement: &Statement) -> impl Iterator<Item = &Expr> {
    let action = match statement {
        Statement::Insert(insert) => insert.on_conflict.as_ref().map(|(_, action)| action),
        _ => None,
    };
    let (assignments, condition) = match action {
        Some(ConflictAction::Update { assignments, condition, .. }) => (assignments.as_slice(), condition.as_ref()),
        _ => (&[][..], None),
    };
    assignments.iter().map(|(_, expr)| expr).chain(condition)
}
