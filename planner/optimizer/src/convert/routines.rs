//! Calls of routines stand in projections only.
//!
//! The session runs them, one row after the other, and the operator that asks it to is a projection
//! (`operators::Compute`). What any other node computes by a routine becomes a column of a projection below it. A whole
//! expression moves, so that a branch of CASE that is not taken calls nothing.

use plan::{Expr, SetOperator, WindowCall, WindowFunction};
use sql_error::{SqlError, SqlResult};

use super::relation::{add_level, set_operation};
use crate::{
    expr::{calls_routine, columns_of, remap, rewrite, rewrite_rel},
    ir::{Call, Column, Join, Node, Rel},
};

/// Whether a relation or anything below it calls routines.
pub(super) fn any_calls(rel: &mut Rel) -> bool {
    let mut found = has_own_windows(rel);
    rewrite_rel(rel, 0, &mut |expr, _| found |= calls_routine(expr));
    found
}

/// Whether window functions are aggregates of the catalog. Their operator asks the session itself.
fn has_own_windows(rel: &Rel) -> bool {
    let own = |call: &WindowCall| matches!(call.function, WindowFunction::Own(_));
    let here = match &rel.node {
        Node::Window { calls, .. } => calls.iter().any(own),
        Node::Apply { calls, .. } => calls.iter().any(|call| has_own_windows(&call.rel)),
        _ => false,
    };
    here || rel.inputs().into_iter().any(has_own_windows)
}

/// Rewrites a relation and everything below it.
pub(super) fn separate(mut rel: Rel) -> SqlResult<Rel> {
    for input in rel.inputs_mut() {
        let inner = std::mem::replace(input, Rel::unit());
        *input = separate(inner)?;
    }
    if let Node::Apply { calls, .. } = &mut rel.node {
        for call in calls {
            let inner = std::mem::replace(&mut call.rel, Rel::unit());
            call.rel = separate(inner)?;
        }
    }
    if matches!(rel.node, Node::Project { .. }) || !rel.exprs_mut().into_iter().any(|expr| calls_routine(expr)) {
        return Ok(rel);
    }
    let Rel { node, columns } = rel;
    match node {
        Node::Filter { input, conditions } => Ok(filter(*input, conditions)),
        Node::Values(rows) => Ok(values(rows, columns)),
        Node::Join { kind: Join::Inner, left, right, on } => {
            let joined = Rel::join(Join::Inner, *left, *right, Vec::new());
            Ok(filter(joined, on))
        }
        Node::Join { kind: Join::Left, left, right, on } => Ok(left_join(*left, *right, on)),
        Node::Join { kind: Join::Right, left, right, mut on } => {
            let (left_width, right_width) = (left.arity(), right.arity());
            let place = |at: usize| if at < left_width { at + right_width } else { at - left_width };
            on.iter_mut().for_each(|condition| remap(condition, &place));
            let order: Vec<usize> = (0..left_width + right_width).map(place).collect();
            Ok(left_join(*right, *left, on).select(&order))
        }
        Node::Join { .. } => Err(SqlError::unsupported("a function of one's own in the condition of a FULL JOIN")),
        Node::Lateral { left, right, outer, on } => Ok(lateral(*left, *right, outer, on)),
        Node::Limit { .. } => Err(SqlError::unsupported("a function of one's own in LIMIT or OFFSET")),
        node => below(Rel::new(node, columns)),
    }
}

/// Conditions with routines come last, one after the other: each is asked only for rows that have passed those before it.
fn filter(input: Rel, conditions: Vec<Expr>) -> Rel {
    let kept: Vec<usize> = (0..input.arity()).collect();
    let (called, plain): (Vec<Expr>, Vec<Expr>) = conditions.into_iter().partition(calls_routine);
    let mut rel = input.filter(plain);
    for condition in called {
        let (computed, column) = with_column(rel, condition);
        rel = computed.filter(vec![column]).select(&kept);
    }
    rel
}

/// A left join whose condition calls routines: they choose among the right rows, for each left row if they look at it.
fn left_join(left: Rel, mut right: Rel, on: Vec<Expr>) -> Rel {
    let width = left.arity();
    let (called, plain): (Vec<Expr>, Vec<Expr>) = on.into_iter().partition(calls_routine);
    if called.iter().flat_map(columns_of).all(|at| at >= width) {
        let own = |mut condition: Expr| {
            remap(&mut condition, &|at| at - width);
            condition
        };
        return Rel::join(Join::Left, left, filter(right, called.into_iter().map(own).collect()), plain);
    }
    add_level(&mut right);
    lateral(left, right, true, [plain, called].concat())
}

/// A LATERAL join whose condition calls routines: they stand in the right side, which is computed for each left row.
fn lateral(left: Rel, right: Rel, outer: bool, on: Vec<Expr>) -> Rel {
    let width = left.arity();
    let columns = [left.columns.clone(), right.columns.clone()].concat();
    let (called, plain): (Vec<Expr>, Vec<Expr>) = on.into_iter().partition(calls_routine);
    let inside = |mut condition: Expr| {
        rewrite(&mut condition, &mut |node| match node {
            Expr::Outer { depth, .. } => *depth += 1,
            Expr::Column { index, sql_type } if *index < width => {
                *node = Expr::Outer { depth: 1, index: *index, sql_type: *sql_type };
            }
            Expr::Column { index, .. } => *index -= width,
            _ => {}
        });
        condition
    };
    let right = filter(right, called.into_iter().map(inside).collect());
    Rel::new(Node::Lateral { left: Box::new(left), right: Box::new(right), outer, on: plain }, columns)
}

/// A relation with one more column, and a reference to it.
fn with_column(rel: Rel, expr: Expr) -> (Rel, Expr) {
    let sql_type = expr.sql_type();
    let (mut exprs, mut columns) = (rel.all_columns(), rel.columns.clone());
    let column = Expr::Column { index: exprs.len(), sql_type };
    exprs.push(expr);
    columns.push(Column::new("?column?", sql_type));
    (rel.project(exprs, columns), column)
}

fn values(rows: Vec<Vec<Expr>>, columns: Vec<Column>) -> Rel {
    let mut rows = rows.into_iter().map(|row| Rel::unit().project(row, columns.clone()));
    let first = rows.next().unwrap_or_else(|| Rel::empty(columns.clone()));
    rows.fold(first, |all, row| set_operation(SetOperator::Union, true, all, row, columns.clone()))
}

/// Expressions of a node over its one input become columns of that.
fn below(mut rel: Rel) -> SqlResult<Rel> {
    let input = match &mut rel.node {
        Node::Aggregate(aggregate) => &mut aggregate.input,
        Node::Apply { input, .. }
        | Node::ProjectSet { input, .. }
        | Node::Window { input, .. }
        | Node::Distinct { input, .. }
        | Node::Sort { input, .. } => &mut **input,
        _ => return Err(SqlError::internal("a routine where there is no row")),
    };
    let mut computed = std::mem::replace(input, Rel::unit());
    let width = computed.arity();
    if let Node::Apply { calls, .. } = &mut rel.node {
        drop_guards(calls);
    }
    let added = rel.exprs_mut().into_iter().filter(|expr| calls_routine(expr)).count();
    let is_apply = matches!(rel.node, Node::Apply { .. });
    let mut exprs: Vec<&mut Expr> = rel.exprs_mut();
    for expr in exprs.iter_mut().filter(|_| is_apply) {
        if calls_routine(expr) && columns_of(expr).iter().any(|at| *at >= width) {
            return Err(SqlError::unsupported("a function of a subquery's value before another subquery"));
        }
        // Columns of earlier subqueries come behind those that are added.
        remap(expr, &|at| if at < width { at } else { at + added });
    }
    for expr in exprs.iter_mut().filter(|expr| calls_routine(expr)) {
        let moved = std::mem::replace(&mut **expr, Expr::Default);
        let (with, column) = with_column(computed, moved);
        (computed, **expr) = (with, column);
    }
    let keeps_input = !matches!(rel.node, Node::Aggregate(_));
    let old = rel.columns.clone();
    match &mut rel.node {
        Node::Aggregate(aggregate) => aggregate.input = computed,
        Node::Apply { input, .. }
        | Node::ProjectSet { input, .. }
        | Node::Window { input, .. }
        | Node::Distinct { input, .. }
        | Node::Sort { input, .. } => {
            rel.columns = computed.columns.iter().chain(&old[width..]).cloned().collect();
            **input = computed;
        }
        _ => {}
    }
    if !keeps_input {
        return Ok(rel);
    }
    let kept: Vec<usize> = (0..width).chain(width + added..rel.arity()).collect();
    Ok(rel.select(&kept))
}

/// A subquery in a branch that a routine decides about runs for every row.
fn drop_guards(calls: &mut [Call]) {
    for call in calls.iter_mut().filter(|call| call.guard.as_ref().is_some_and(calls_routine)) {
        call.guard = None;
    }
}
