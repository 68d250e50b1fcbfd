//! LATERAL items that read no relation, as columns beside the left row.
//!
//! `LATERAL (SELECT price * count AS total)` names a value, and `LATERAL (VALUES (a), (b))` turns columns into rows. To plan and
//! start them for each left row would cost a hundred times what they compute.

use plan::Expr;
use types::{Datum, Oid, SqlType};

use super::decorrelate::over_outer;
use crate::{
    ir::{Column, Node, Rel, SetCall, constant},
    optimize::equality::equality_of,
};

const INT4: SqlType = SqlType::new(Oid::INT4);

/// Rows of VALUES: each row of the result looks through all of them for its own.
const ROWS_MAX: usize = 100;

/// Each left row with the rows that the right side has for it, of which there is at least one; `None` if the right side is no such
/// item. Nothing in it may be volatile.
pub(super) fn beside(left: &Rel, right: &Rel) -> Option<Rel> {
    let (below, exprs) = match &right.node {
        Node::Unit => return Some(left.clone()),
        Node::Project { input, exprs } => (beside(left, input)?, exprs.clone()),
        Node::Values(rows) if let [only] = &rows[..] => (left.clone(), only.clone()),
        Node::Values(rows) if (2..=ROWS_MAX).contains(&rows.len()) => {
            let columns = right.columns.iter().enumerate().map(|(at, column)| by_number(rows, at, column.sql_type));
            (numbered(left, rows.len()), columns.collect::<Option<_>>()?)
        }
        _ => return None,
    };
    let own = |at: usize| below.column(left.arity() + at);
    let exprs = left.all_columns().into_iter().chain(exprs.into_iter().map(|expr| over_outer(expr, &own))).collect();
    Some(below.project(exprs, [&left.columns[..], &right.columns].concat()))
}

/// Each row so many times, with the numbers from 1 behind it.
fn numbered(rel: &Rel, times: usize) -> Rel {
    let series = SetCall { name: "generate_series".to_owned(), args: vec![number(1), number(times)], width: 1 };
    let node = Node::ProjectSet { input: Box::new(rel.clone()), functions: vec![series], ordinality: false };
    Rel::new(node, [&rel.columns[..], &[Column::new("row", INT4)]].concat())
}

/// A column of VALUES in the row whose number is the only own column.
fn by_number(rows: &[Vec<Expr>], column: usize, sql_type: SqlType) -> Option<Expr> {
    let own = Expr::Column { index: 0, sql_type: INT4 };
    let function = equality_of(&own, &own)?;
    let is = |row| Expr::Call { function, args: vec![own.clone(), number(row)], sql_type: SqlType::new(Oid::BOOL) };
    let branches = rows.iter().zip(1..).map(|(row, at)| (is(at), row[column].clone())).collect();
    Some(Expr::Case { branches, otherwise: Box::new(constant(Datum::Null, sql_type)), sql_type })
}

fn number(value: usize) -> Expr {
    constant(Datum::Int4(i32::try_from(value).unwrap_or(i32::MAX)), INT4)
}
