//! Which computations can fail for some rows and not for others.
//!
//! A rewrite may compute on rows that the query as written never reaches, but only what cannot fail. When in doubt, it can.

use functions::Function;
use plan::{AggregateCall, Expr, walk::any};
use types::{Oid, SqlType};

use crate::{
    expr::is_correlated,
    ir::{Call, CallKind, Node, Rel},
};

/// Functions that have a value for all texts.
const TOTAL_OF_TEXT: [&str; 12] = [
    "lower",
    "upper",
    "length",
    "char_length",
    "octet_length",
    "left",
    "right",
    "btrim",
    "ltrim",
    "rtrim",
    "starts_with",
    "md5",
];

/// Whether an expression can fail for some values of the row or of an outer row.
pub(crate) fn may_fail(expr: &Expr) -> bool {
    fails_by(expr, |leaf| matches!(leaf, Expr::Column { .. } | Expr::Outer { .. }))
}

/// Whether it can for some values of the row alone.
pub(crate) fn may_fail_by_row(expr: &Expr) -> bool {
    fails_by(expr, |leaf| matches!(leaf, Expr::Column { .. }))
}

fn fails_by(expr: &Expr, is_input: fn(&Expr) -> bool) -> bool {
    any(expr, &mut |node| !is_total(node) && any(node, &mut |leaf| is_input(leaf)))
}

/// Whether a relation can fail for some rows of its tables.
pub(crate) fn rel_may_fail(rel: &mut Rel) -> bool {
    let own = match &mut rel.node {
        Node::Aggregate(aggregate) => !aggregate.calls.iter().all(is_total_aggregate),
        Node::ProjectSet { input, .. } => !matches!(input.node, Node::Unit),
        Node::Apply { calls, .. } => calls.iter_mut().any(call_may_fail),
        _ => false,
    };
    own || rel.exprs_mut().into_iter().any(|expr| may_fail_by_row(expr))
        || rel.inputs_mut().into_iter().any(rel_may_fail)
}

/// One that reads no row gives the same for all. A scalar one fails if it has several rows.
fn call_may_fail(call: &mut Call) -> bool {
    is_correlated(&mut call.rel) && (matches!(call.kind, CallKind::Scalar) || rel_may_fail(&mut call.rel))
}

/// Whether a node has a value whenever its operands have.
fn is_total(node: &Expr) -> bool {
    match node {
        Expr::Call { function, args, .. } => is_total_function(function) || is_total_with_constants(function, args),
        Expr::Quantified { operator, .. } => is_total_function(operator),
        Expr::Cast { input, sql_type, .. } => is_total_cast(input.sql_type().oid, *sql_type),
        Expr::Array { elements, .. } => elements.iter().all(|element| element.sql_type().oid.element_type().is_none()),
        Expr::Routine(_) | Expr::Subquery { .. } => false,
        _ => true,
    }
}

fn is_total_function(function: &Function) -> bool {
    let all_are = |oid: Oid| function.args.iter().all(|arg| *arg == oid);
    match function.operator {
        Some("=" | "<>" | "<" | "<=" | ">" | ">=") => true,
        // A numeric has room for 131,072 digits.
        Some("+" | "-" | "*") if all_are(Oid::NUMERIC) => true,
        Some("||") if all_are(Oid::TEXT) => true,
        Some("->" | "->>" | "#>" | "#>>" | "@>" | "?") if function.args.first() == Some(&Oid::JSONB) => true,
        _ => TOTAL_OF_TEXT.contains(&function.name) || functions::builtin::is_leakproof(function),
    }
}

/// These fail only by a pattern, a unit or a length, and then for every row.
fn is_total_with_constants(function: &Function, args: &[Expr]) -> bool {
    let are_fixed = |args: &[Expr]| args.iter().all(crate::optimize::estimate::is_fixed);
    match (function.operator, function.name) {
        (Some("~~" | "~~*" | "!~~" | "!~~*"), _) => are_fixed(&args[1..]),
        (None, "substr" | "substring") => function.args.get(1) == Some(&Oid::INT4) && are_fixed(&args[1..]),
        (None, "extract" | "date_part" | "date_trunc") => args.len() == 2 && are_fixed(&args[..1]),
        _ => false,
    }
}

fn is_total_cast(from: Oid, to: SqlType) -> bool {
    let is_lossless = matches!(
        (from, to.oid),
        (Oid::INT2, Oid::INT4 | Oid::INT8)
            | (Oid::INT4, Oid::INT8)
            | (Oid::INT2 | Oid::INT4 | Oid::INT8, Oid::NUMERIC | Oid::FLOAT4 | Oid::FLOAT8)
            | (Oid::FLOAT4, Oid::FLOAT8)
            | (Oid::TIMESTAMP | Oid::TIMESTAMPTZ, Oid::DATE)
            | (_, Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR)
    );
    to.modifier == -1 && (from == to.oid || is_lossless)
}

fn is_total_aggregate(call: &AggregateCall) -> bool {
    let first = call.args.first().map(|arg| arg.sql_type().oid);
    match call.function.name {
        "count" | "min" | "max" | "bool_and" | "bool_or" | "every" | "string_agg" | "json_agg" | "jsonb_agg" => true,
        "sum" | "avg" => matches!(first, Some(Oid::INT2 | Oid::INT4 | Oid::INT8 | Oid::NUMERIC)),
        "array_agg" => first.is_some_and(|oid| oid.element_type().is_none()),
        _ => false,
    }
}
