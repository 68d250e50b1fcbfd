//! How a bound statement is carried out.

use std::sync::Arc;

use access::point_get::KeyedSelect;
use catalog::Catalog;
use dml::{ChangePlan, WithPlan, locking::LockedSelect};
use functions::EvalContext;
use plan::{Expr, Query, Relation, Statement};
use query::interpreter::RowPlan;
use sql_error::SqlResult;

/// How a statement is carried out.
#[derive(Clone, Debug)]
pub enum Work {
    /// A SELECT without FROM: one row of these.
    Computed(Vec<Expr>),
    /// A SELECT of at most one row by key.
    Keyed(Arc<KeyedSelect>),
    /// A SELECT that an index may lead to few rows of one table.
    Interpreted(Arc<RowPlan>),
    /// A SELECT of at most one row by key, with a row lock.
    Locked(Arc<LockedSelect>),
    /// INSERT, UPDATE, DELETE or MERGE.
    Change(Arc<ChangePlan>),
    /// A statement whose WITH queries run ahead of it.
    With(Arc<WithPlan>),
    /// As the statement says.
    Statement,
    /// No statement.
    Empty,
}

/// How a bound statement is carried out.
pub fn work_of(statement: &Statement, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Work> {
    if let Some(with) = WithPlan::of(statement, catalog, eval) {
        return Ok(Work::With(Arc::new(with)));
    }
    Ok(match statement {
        Statement::Query(query) if let Some(exprs) = computed(query) => Work::Computed(exprs.to_vec()),
        Statement::Query(query) => match KeyedSelect::of(query)? {
            Some(keyed) => Work::Keyed(Arc::new(keyed)),
            None => match LockedSelect::of(query)? {
                Some(locked) => Work::Locked(Arc::new(locked)),
                None => {
                    let extent = |schema: &str, name: &str| pg_catalog::extent(catalog, schema, name);
                    RowPlan::of(query, &[], &extent)
                        .map_or(Work::Statement, |row_plan| Work::Interpreted(Arc::new(row_plan)))
                }
            },
        },
        Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_) | Statement::Merge(_) => {
            Work::Change(Arc::new(ChangePlan::new(statement, catalog, eval)?))
        }
        _ => Work::Statement,
    })
}

/// The select list of a query that reads nothing.
fn computed(query: &Query) -> Option<&[Expr]> {
    let Relation::Project { input, exprs, .. } = &query.body else { return None };
    let is_plain = matches!(**input, Relation::Unit) && query.ctes.is_empty() && query.locks.is_empty();
    let asks = |expr| plan::walk::any(expr, &mut |node| matches!(node, Expr::Subquery { .. }));
    (is_plain && !exprs.iter().any(asks)).then_some(exprs)
}
