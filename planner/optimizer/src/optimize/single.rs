//! A scalar subquery that shows values of one row, as a left join with the rows that equal the outer one.
//!
//! * `(SELECT f(row) FROM t WHERE unique key = outer)`: a join finds at most one row.
//! * `(SELECT f(row) FROM t WHERE key = outer ORDER BY … LIMIT 1)`: of the rows of each key the first one stays.
//! * `(SELECT f(row) FROM t WHERE key = outer)`: the rows of each key become one, which knows how many they were. More than
//!   one is an error for those outer rows that meet them, and for no others.
//!
//! `f` is computed above the join, so that it fails for no row that nobody asks for.

use functions::FIRST;
use plan::{AggregateCall, Expr, nullable_rows::is_null_with, walk::any};
use types::{Datum, Oid, SqlType};

use super::{
    decorrelate::{Groups, Scalar, groups, over_outer},
    derive::is_unique_by,
    pull::{Pulled, pull},
};
use crate::{
    expr::{only_if, substitute},
    ir::{Column, Node, Rel, constant},
    optimize::equality::divide,
};

const BOOL: SqlType = SqlType::new(Oid::BOOL);

/// The subquery's value over `rel`, whose rows it shows one of, as a join; `None` if the rows do not go by equality with the
/// outer row, which has `width` columns.
pub(super) fn single_row(rel: Rel, mut value: Expr, width: usize) -> Option<Scalar> {
    let (rel, takes_first) = match rel.node {
        Node::Limit {
            input,
            limit: Some(Expr::Constant { value: Datum::Int8(1), .. }),
            offset: None | Some(Expr::Constant { value: Datum::Int8(0) | Datum::Null, .. }),
            ties: None,
        } => (below_projections(*input, &mut value), true),
        // One row has no order.
        Node::Sort { input, .. } => (below_projections(*input, &mut value), false),
        node => (Rel::new(node, rel.columns), false),
    };
    let Pulled { rel: rows, conditions } = pull(rel.clone(), width)?;
    let (equalities, rest) = divide(&conditions, width);
    if equalities.is_empty() || equalities.iter().any(|equality| equality.nulls) {
        return None;
    }
    let keys: Vec<&Expr> = equalities.iter().map(|equality| &equality.right).collect();
    if is_unique_by(&rows, &keys) {
        return Some(joined(rows, conditions, value, width));
    }
    if !rest.is_empty() {
        return None;
    }
    if !takes_first {
        return counted(rel, value, width);
    }
    let on = keys.into_iter().cloned().collect();
    let columns = rows.columns.clone();
    Some(joined(Rel::new(Node::Distinct { input: Box::new(rows), on }, columns), conditions, value, width))
}

/// What lies below projections, and the value over it.
pub(super) fn below_projections(mut rel: Rel, value: &mut Expr) -> Rel {
    while let Node::Project { input, exprs } = rel.node {
        substitute(value, &exprs);
        rel = *input;
    }
    rel
}

/// A join that finds at most one row.
fn joined(rel: Rel, on: Vec<Expr>, value: Expr, width: usize) -> Scalar {
    let value = over_outer(value, &|at| Expr::Column { index: width + at, sql_type: rel.columns[at].sql_type });
    if is_null_with(&value, &|at| at >= width) {
        return Scalar { rel, on, value };
    }
    // A column that is never NULL tells whether there was a row.
    let found = Expr::Column { index: width + rel.arity(), sql_type: BOOL };
    let mut exprs = rel.all_columns();
    exprs.push(constant(Datum::Bool(true), BOOL));
    let mut columns = rel.columns.clone();
    columns.push(Column::new("found", BOOL));
    Scalar { rel: rel.project(exprs, columns), on, value: only_if(found, value) }
}

/// The rows of each key as one row, and their number.
fn counted(rel: Rel, value: Expr, width: usize) -> Option<Scalar> {
    let count = functions::resolve_aggregate("count", &[]).ok()?.function;
    let mut read = Vec::new();
    any(&value, &mut |node| {
        if let Expr::Column { index, .. } = node
            && !read.contains(index)
        {
            read.push(*index);
        }
        false
    });
    let call = |function, args, sql_type| AggregateCall {
        function,
        args,
        distinct: false,
        filter: None,
        order_by: Vec::new(),
        sql_type,
    };
    let first = |at: &usize| call(&FIRST, vec![rel.column(*at)], rel.columns[*at].sql_type);
    let mut calls: Vec<AggregateCall> = read.iter().map(first).collect();
    calls.push(call(count, Vec::new(), SqlType::new(Oid::INT8)));
    let number = read.len();
    let types: Vec<SqlType> = rel.columns.iter().map(|column| column.sql_type).collect();
    let Groups { rel, on, keys, .. } = groups(rel, calls, width)?;
    let place = |at: usize| read.iter().position(|known| *known == at).unwrap_or_default();
    let value = over_outer(value, &|at| Expr::Column { index: width + keys + place(at), sql_type: types[at] });
    let count = Expr::Column { index: width + keys + number, sql_type: SqlType::new(Oid::INT8) };
    // NULL, and so not true, where there is no row.
    let is_one = Expr::Call { function: functions::is_one_row(), args: vec![count], sql_type: BOOL };
    Some(Scalar { rel, on, value: only_if(is_one, value) })
}
