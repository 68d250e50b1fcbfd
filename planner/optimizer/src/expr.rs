//! Walking and rewriting bound expressions and the relations that hold them.
//!
//! Subqueries never appear here: conversion has made them columns of `Apply`.

use std::collections::BTreeSet;

use catalog::Volatility;
use plan::{
    Expr,
    walk::{any, children_mut},
};
use types::{Datum, Oid, SqlType};

use crate::ir::{Node, Rel};

/// What is not built in has OIDs from here on.
const FIRST_OWN_OID: u32 = 16_384;

/// A condition that is always true and stands between the conditions that decide which rows exist for somebody, below it, and
/// those that could tell of other rows. It is the only condition of its filter, and no rewrite removes it: parts of an optimized
/// tree are narrowed and optimized again while they run.
pub(crate) fn fence() -> Expr {
    let sql_type = SqlType::new(Oid::BOOL);
    let args = vec![Expr::Constant { value: Datum::Bool(true), sql_type }];
    Expr::Call { function: functions::row_barrier(), args, sql_type }
}

/// Whether a condition is a fence. A barrier around anything but TRUE is none: it must be computed, wherever it stands.
pub fn is_fence(expr: &Expr) -> bool {
    matches!(expr, Expr::Call { function, args, .. } if std::ptr::eq(*function, functions::row_barrier())
        && matches!(args[..], [Expr::Constant { value: Datum::Bool(true), .. }]))
}

/// Whether a computation could tell of the values it gets other than by its result: by an error, or in any way of its own.
pub fn is_leaky(expr: &Expr) -> bool {
    any(expr, &mut |node| match node {
        Expr::Call { function, .. }
        | Expr::IsDistinct { equal: function, .. }
        | Expr::InList { equal: function, .. }
        | Expr::Quantified { operator: function, .. } => !is_leakproof(function),
        Expr::Cast { .. } => relabelled_column(node).is_none(),
        Expr::Subscript { .. } => true,
        _ => false,
    })
}

/// PostgreSQL marks no comparison of numerics or enums as leakproof. Here they cannot fail, and joins look rows up by them.
fn is_leakproof(function: &functions::Function) -> bool {
    let compares = matches!(function.operator, Some("=" | "<>" | "<" | "<=" | ">" | ">="));
    (compares && matches!(function.args, [Oid::NUMERIC, Oid::NUMERIC] | [Oid::ANYENUM, Oid::ANYENUM]))
        || functions::builtin::is_leakproof(function)
}

/// The type of an expression's value.
pub fn sql_type(expr: &Expr) -> SqlType {
    expr.sql_type()
}

/// The column whose value an expression has, if only under another type: varchar read as text, a wider integer.
pub fn relabelled_column(expr: &Expr) -> Option<usize> {
    match expr {
        Expr::Column { index, .. } => Some(*index),
        Expr::Cast { input, sql_type: to, .. } => {
            let from = sql_type(input).oid;
            let text = |oid| matches!(oid, Oid::TEXT | Oid::VARCHAR);
            let widens = matches!((from, to.oid), (Oid::INT2, Oid::INT4 | Oid::INT8) | (Oid::INT4, Oid::INT8));
            let relabelled = to.modifier == -1 && (from == to.oid || text(from) && text(to.oid) || widens);
            if relabelled { relabelled_column(input) } else { None }
        }
        _ => None,
    }
}

/// Changes every node of an expression, operands first.
pub fn rewrite(expr: &mut Expr, change: &mut dyn FnMut(&mut Expr)) {
    for child in children_mut(expr) {
        rewrite(child, change);
    }
    change(expr);
}

/// Columns an expression reads.
pub fn columns_of(expr: &Expr) -> BTreeSet<usize> {
    let mut columns = BTreeSet::new();
    collect_columns(expr, &mut columns);
    columns
}

/// Adds the columns an expression reads.
pub(crate) fn collect_columns(expr: &Expr, columns: &mut BTreeSet<usize>) {
    any(expr, &mut |node| {
        if let Expr::Column { index, .. } = node {
            columns.insert(*index);
        }
        false
    });
}

/// Moves column references.
pub fn remap(expr: &mut Expr, place: &dyn Fn(usize) -> usize) {
    rewrite(expr, &mut |node| {
        if let Expr::Column { index, .. } = node {
            *index = place(*index);
        }
    });
}

/// Puts expressions in the place of columns.
pub fn substitute(expr: &mut Expr, exprs: &[Expr]) {
    if let Expr::Column { index, .. } = expr {
        *expr = exprs[*index].clone();
        return;
    }
    for child in children_mut(expr) {
        substitute(child, exprs);
    }
}

/// Whether two evaluations over the same row may differ.
pub fn is_volatile(expr: &Expr) -> bool {
    any(expr, &mut |node| volatility(node) == Volatility::Volatile)
}

/// Whether the value depends on nothing but the expression: a shard may compute it.
pub fn is_immutable(expr: &Expr) -> bool {
    !any(expr, &mut |node| volatility(node) != Volatility::Immutable)
}

/// Whether an expression calls a routine, which only the session can run.
pub fn calls_routine(expr: &Expr) -> bool {
    any(expr, &mut |node| matches!(node, Expr::Routine(_)))
}

/// Whether evaluating an expression may do more than give its value, so that it must happen although nobody reads it.
pub fn has_effects(expr: &Expr) -> bool {
    any(expr, &mut |node| match node {
        Expr::Routine(call) => call.volatility() == Volatility::Volatile,
        node => volatility(node) == Volatility::Volatile,
    })
}

fn volatility(node: &Expr) -> Volatility {
    match node {
        // Each call costs a message to the session: it stays where it is, once for each row.
        Expr::Routine(_) => Volatility::Volatile,
        Expr::Call { function, args, .. } if args.first().is_some_and(is_own_search_object) => {
            function.volatility.max(Volatility::Stable)
        }
        Expr::Call { function, .. }
        | Expr::IsDistinct { equal: function, .. }
        | Expr::InList { equal: function, .. }
        | Expr::Quantified { operator: function, .. } => function.volatility,
        // Names of objects and labels of enums are the session's to know.
        Expr::Cast { input, sql_type: to, .. } if has_names(sql_type(input)) || has_names(*to) => Volatility::Stable,
        // Only the node that has sent a handle of a `ctid` can read it.
        Expr::Cast { sql_type: to, .. } if to.oid.element_type().unwrap_or(to.oid) == Oid::TID => Volatility::Stable,
        _ => Volatility::Immutable,
    }
}

/// Whether a value may name a dictionary or configuration of the catalog, which shards do not know.
fn is_own_search_object(value: &Expr) -> bool {
    let kind = sql_type(value).oid;
    let is_built_in = match value {
        Expr::Constant { value: Datum::Oid(oid), .. } => *oid < FIRST_OWN_OID,
        _ => false,
    };
    matches!(kind, Oid::REGCONFIG | Oid::REGDICTIONARY) && !is_built_in
}

fn has_names(sql_type: SqlType) -> bool {
    types::names::needs_names(sql_type)
}

/// Whether an expression reads an enclosing row.
pub fn has_outer(expr: &Expr) -> bool {
    any(expr, &mut |node| matches!(node, Expr::Outer { .. }))
}

/// The [short-circuited](plan::short_circuited) conjunction of some conditions.
pub fn all_true(conditions: &[Expr]) -> Expr {
    plan::short_circuited(&conjunction(conditions.to_vec()), crate::fallible::may_fail)
}

/// One condition for several.
pub fn conjunction(mut conditions: Vec<Expr>) -> Expr {
    match conditions.len() {
        0 => Expr::Constant { value: Datum::Bool(true), sql_type: SqlType::new(Oid::BOOL) },
        1 => conditions.swap_remove(0),
        _ => Expr::And(conditions),
    }
}

/// The value where a condition is true, and NULL elsewhere.
pub(crate) fn only_if(condition: Expr, value: Expr) -> Expr {
    let sql_type = value.sql_type();
    Expr::Case { branches: vec![(condition, value)], otherwise: Box::new(Expr::null(sql_type)), sql_type }
}

/// Changes every expression of a relation and its inputs. `change` is told how many levels of outer rows lie between the
/// relation and the expression.
pub fn rewrite_rel(rel: &mut Rel, level: usize, change: &mut dyn FnMut(&mut Expr, usize)) {
    for expr in rel.exprs_mut() {
        change(expr, level);
    }
    match &mut rel.node {
        Node::Lateral { left, right, .. } => {
            rewrite_rel(left, level, change);
            rewrite_rel(right, level + 1, change);
        }
        Node::Apply { input, calls } => {
            rewrite_rel(input, level, change);
            for call in calls {
                rewrite_rel(&mut call.rel, level + 1, change);
            }
        }
        _ => {
            for input in rel.inputs_mut() {
                rewrite_rel(input, level, change);
            }
        }
    }
}

/// Changes every outer column of a relation that refers to a row outside of it. `change` is told the depth as seen from
/// the relation: 1 for the row directly around it.
pub(crate) fn rewrite_outer(rel: &mut Rel, change: &mut dyn FnMut(&mut Expr, usize)) {
    rewrite_rel(rel, 0, &mut |expr, level| {
        rewrite(expr, &mut |node| {
            if let Expr::Outer { depth, .. } = node
                && *depth > level
            {
                let depth = *depth - level;
                change(node, depth);
            }
        });
    });
}

/// Puts the values of the row directly around a relation in the place of its outer columns.
pub fn bind_outer(rel: &mut Rel, row: &[Datum]) {
    rewrite_outer(rel, &mut |node, depth| match node {
        Expr::Outer { index, sql_type, .. } if depth == 1 => {
            *node = Expr::Constant { value: row[*index].clone(), sql_type: *sql_type };
        }
        Expr::Outer { depth, .. } => *depth -= 1,
        _ => {}
    });
}

/// Puts parameters in the place of the outer columns of the row directly around a relation.
pub fn parameterize_outer(rel: &mut Rel, parameter: &dyn Fn(usize) -> usize) {
    rewrite_outer(rel, &mut |node, depth| match node {
        Expr::Outer { index, sql_type, .. } if depth == 1 => {
            *node = Expr::Parameter { index: parameter(*index), sql_type: *sql_type };
        }
        Expr::Outer { depth, .. } => *depth -= 1,
        _ => {}
    });
}

/// Columns of the row directly around a relation that it reads. Takes the relation to change only to share the walk; it
/// changes nothing.
pub fn outer_columns(rel: &mut Rel) -> BTreeSet<usize> {
    let mut columns = BTreeSet::new();
    rewrite_outer(rel, &mut |node, depth| {
        if let Expr::Outer { index, .. } = node
            && depth == 1
        {
            columns.insert(*index);
        }
    });
    columns
}

/// Whether a relation reads any row around it.
pub fn is_correlated(rel: &mut Rel) -> bool {
    let mut correlated = false;
    rewrite_outer(rel, &mut |_, _| correlated = true);
    correlated
}
