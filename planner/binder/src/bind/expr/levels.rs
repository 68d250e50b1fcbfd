//! Which query an aggregate belongs to: the innermost one whose columns it reads.
//!
//! `SELECT (SELECT max(t.a)) FROM t` aggregates the rows of `t`, and the inner query has one row whatever they are.

use plan::{
    AggregateCall, Expr, Query, Relation, same,
    visit::{self, inputs},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use crate::bind::scope::{CallKind, Clause, Scope, outer};

/// The column of an aggregate call, in the query that it belongs to; equal calls share one.
pub(super) fn collect_aggregate(mut call: AggregateCall, scope: &Scope<'_>) -> SqlResult<Expr> {
    let levels = level(parts(&mut call).map(|part| &*part)).unwrap_or(0);
    let owner = owner(scope, levels)?;
    check_place(owner.clause.get())?;
    if levels > 0 {
        parts(&mut call).try_for_each(|part| raise(part, levels))?;
        let is_call = |index: usize| matches!(CallKind::of(index), Some((CallKind::Aggregate, _)));
        if parts(&mut call).any(|part| visit::columns_of(part).into_iter().any(is_call)) {
            check_place(Clause::AggregateArgument)?;
        }
    }
    let sql_type = call.sql_type;
    let mut calls = owner.calls.borrow_mut();
    let number = match calls.aggregates.iter().position(|known| same::aggregate(known, &call)) {
        Some(number) => number,
        None => {
            calls.aggregates.push(call);
            calls.aggregates.len() - 1
        }
    };
    let column = CallKind::Aggregate.column(number, sql_type);
    Ok(if levels > 0 { outer(column, levels) } else { column })
}

/// Notes direct arguments of an ordered-set aggregate, which are values of a whole group; `rest` decides whose it is.
pub(super) fn collect_direct<'e>(
    direct: &[Expr],
    rest: impl Iterator<Item = &'e Expr>,
    scope: &Scope<'_>,
) -> SqlResult<()> {
    let levels = level(rest).unwrap_or(0);
    let mut reading: Vec<Expr> = direct.iter().filter(|arg| level([*arg].into_iter()).is_some()).cloned().collect();
    if level(reading.iter()).is_some_and(|own| own < levels) {
        let message = "outer-level aggregate cannot contain a lower-level variable in its direct arguments";
        return Err(SqlError::new(SqlState::GroupingError, message));
    }
    if levels > 0 {
        reading.iter_mut().try_for_each(|arg| raise(arg, levels))?;
    }
    reading.retain(|arg| level([arg].into_iter()) == Some(0));
    owner(scope, levels)?.calls.borrow_mut().direct.extend(reading);
    Ok(())
}

/// The column of a GROUPING call, in the query whose groups it asks for.
pub(super) fn collect_grouping(mut args: Vec<Expr>, scope: &Scope<'_>) -> SqlResult<Expr> {
    let levels = level(args.iter()).unwrap_or(0);
    let owner = owner(scope, levels)?;
    let clause = owner.clause.get();
    if check_place(clause).is_err() {
        let message = format!("grouping operations are not allowed in {}", clause.name());
        return Err(SqlError::new(SqlState::GroupingError, message));
    }
    if levels > 0 {
        args.iter_mut().try_for_each(|arg| raise(arg, levels))?;
    }
    let mut calls = owner.calls.borrow_mut();
    calls.groupings.push(args);
    let column = CallKind::Grouping.column(calls.groupings.len() - 1, SqlType::new(Oid::INT4));
    Ok(if levels > 0 { outer(column, levels) } else { column })
}

fn owner<'s>(scope: &'s Scope<'s>, levels: usize) -> SqlResult<&'s Scope<'s>> {
    let found = (0..levels).try_fold(scope, |scope, _| scope.parent);
    found.ok_or_else(|| SqlError::internal("an aggregate belongs to no query"))
}

/// Whether a clause may aggregate.
fn check_place(clause: Clause) -> SqlResult<()> {
    let message = match clause {
        Clause::SelectList | Clause::Having | Clause::OrderBy | Clause::DistinctOn | Clause::WindowDefinition => {
            return Ok(());
        }
        Clause::AggregateArgument => "aggregate function calls cannot be nested".to_owned(),
        clause => format!("aggregate functions are not allowed in {}", clause.name()),
    };
    Err(SqlError::new(SqlState::GroupingError, message))
}

fn parts(call: &mut AggregateCall) -> impl Iterator<Item = &mut Expr> {
    call.args.iter_mut().chain(&mut call.filter).chain(call.order_by.iter_mut().map(|key| &mut key.expr))
}

/// How far out the nearest query is whose columns are read; `None` if none are.
fn level<'e>(exprs: impl Iterator<Item = &'e Expr>) -> Option<usize> {
    let mut nearest = None;
    for expr in exprs {
        visit::walk_mut(&mut expr.clone(), 0, &mut |node, inside| {
            let found = match node {
                Expr::Column { .. } if inside == 0 => Some(0),
                Expr::Outer { depth, .. } => depth.checked_sub(inside),
                _ => None,
            };
            nearest = nearest.into_iter().chain(found).min();
        });
    }
    nearest
}

/// Makes an expression that reads nothing nearer one of the query so many levels further out.
fn raise(expr: &mut Expr, levels: usize) -> SqlResult<()> {
    if visit::any(expr, &|node, _| matches!(node, Expr::Subquery { query, .. } if reads_outer_with(query, 0))) {
        return Err(SqlError::unsupported("a WITH query inside of an outer query's aggregate"));
    }
    visit::walk_mut(expr, 0, &mut |node, inside| {
        if let Expr::Outer { depth, index, sql_type } = node
            && *depth >= inside + levels
        {
            let depth = *depth - levels;
            *node = match depth {
                0 => Expr::Column { index: *index, sql_type: *sql_type },
                _ => Expr::Outer { depth, index: *index, sql_type: *sql_type },
            };
        }
    });
    Ok(())
}

/// Whether a query may read a WITH query from around it.
fn reads_outer_with(query: &Query, inside: usize) -> bool {
    fn reads(relation: &Relation, inside: usize) -> bool {
        match relation {
            Relation::CteScan { depth, .. } => *depth > inside,
            Relation::Derived { query, .. } => reads_outer_with(query, inside + 1),
            other => inputs(other).into_iter().any(|input| reads(input, inside)),
        }
    }
    reads(&query.body, inside) || query.ctes.iter().any(|cte| reads_outer_with(&cte.query, inside + 1))
}
