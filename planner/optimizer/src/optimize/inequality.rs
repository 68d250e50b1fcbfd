//! The inequalities that a join's condition states or implies, by which its sides can be searched in sorted order.

use functions::resolve_function;
use plan::Expr;
use types::{
    CastContext, Datum, Numeric, Oid, SqlType,
    datetime::{DATE_INFINITY, DATE_NEG_INFINITY, TIMESTAMP_INFINITY, TIMESTAMP_NEG_INFINITY},
};

use super::equality::{by_side, hashable};
use crate::{
    expr::{columns_of, is_volatile},
    ir::constant,
};

/// An inequality between the sides of a join, each side over its own columns.
pub struct Inequality {
    pub left: Expr,
    pub right: Expr,
    pub left_is_less: bool,
    pub or_equal: bool,
    /// It is one of the conditions, and does not just follow from one.
    pub is_explicit: bool,
}

/// Up to two inequalities of a join condition, by which sorted rows can be searched. A lower and an upper bound are preferred.
pub fn inequalities(on: &[Expr], left: usize) -> Vec<Inequality> {
    if on.iter().any(is_volatile) {
        return Vec::new();
    }
    let mut found: Vec<Inequality> = on.iter().filter_map(|condition| inequality(condition, left)).collect();
    found.extend(on.iter().filter_map(|condition| implied_by_overlap(condition, left)).flatten());
    let bound_one_value = |a: &Inequality, b: &Inequality| {
        a.left_is_less != b.left_is_less
            && (columns_of(&a.left) == columns_of(&b.left) || columns_of(&a.right) == columns_of(&b.right))
    };
    // BETWEEN and its like put them next to each other.
    let start = found.windows(2).position(|pair| bound_one_value(&pair[0], &pair[1])).unwrap_or(0);
    found.drain(start..).take(2).collect()
}

fn inequality(condition: &Expr, width: usize) -> Option<Inequality> {
    let Expr::Call { function, args, .. } = condition else { return None };
    let (Some(symbol @ ("<" | "<=" | ">" | ">=")), [left, right]) = (function.operator, args.as_slice()) else {
        return None;
    };
    let (left, right, is_exchanged) = by_side(left, right, width)?;
    let (a, b) = (left.sql_type().oid, right.sql_type().oid);
    let (left, right) = (widened(left, b), widened(right, a));
    let (a, b) = (left.sql_type().oid, right.sql_type().oid);
    let (left_is_less, or_equal) = (symbol.starts_with('<') != is_exchanged, symbol.ends_with('='));
    (hashable(a, b) && a.has_order()).then_some(Inequality { left, right, left_is_less, or_equal, is_explicit: true })
}

/// An operand converted as its comparison with one of another type converts it.
fn widened(operand: Expr, other: Oid) -> Expr {
    match (operand.sql_type().oid, other) {
        (Oid::DATE, Oid::TIMESTAMP) | (Oid::DATE | Oid::TIMESTAMP, Oid::TIMESTAMPTZ) | (Oid::FLOAT4, Oid::FLOAT8) => {
            Expr::Cast { input: Box::new(operand), sql_type: SqlType::new(other), context: CastContext::Implicit }
        }
        _ => operand,
    }
}

/// What `@>`, `<@` or `&&` of built-in ranges implies: neither operand begins behind the end of the other.
fn implied_by_overlap(condition: &Expr, width: usize) -> Option<[Inequality; 2]> {
    let Expr::Call { function, args, .. } = condition else { return None };
    let (Some("@>" | "<@" | "&&"), [left, right]) = (function.operator, args.as_slice()) else { return None };
    let (left, right, _) = by_side(left, right, width)?;
    let range =
        [&left, &right].into_iter().map(|operand| operand.sql_type().oid).find(|oid| extremes(*oid).is_some())?;
    let ([left_low, left_high], [right_low, right_high]) = (bounds(left, range)?, bounds(right, range)?);
    let implied =
        |(left, right, left_is_less)| Inequality { left, right, left_is_less, or_equal: true, is_explicit: false };
    Some([(left_low, right_high, true), (left_high, right_low, false)].map(implied))
}

/// The lower and the upper bound of a range or of an element. An empty range is unbounded here, since every range contains it.
fn bounds(operand: Expr, range: Oid) -> Option<[Expr; 2]> {
    let (sql_type, [least, greatest]) = (SqlType::new(range.range_subtype()?), extremes(range)?);
    if operand.sql_type().oid != range {
        return (operand.sql_type().oid == sql_type.oid).then(|| [operand.clone(), operand]);
    }
    let bound = |name, extreme| {
        let function = resolve_function(name, &[SqlType::new(range)]).ok()?.function;
        let call = Expr::Call { function, args: vec![operand.clone()], sql_type };
        Some(Expr::Coalesce { args: vec![call, constant(extreme, sql_type)], sql_type })
    };
    Some([bound("lower", least)?, bound("upper", greatest)?])
}

/// The least and the greatest element of a built-in range type.
fn extremes(range: Oid) -> Option<[Datum; 2]> {
    Some(match range {
        Oid::INT4RANGE => [i32::MIN, i32::MAX].map(Datum::Int4),
        Oid::INT8RANGE => [i64::MIN, i64::MAX].map(Datum::Int8),
        Oid::NUMRANGE => [Numeric::NegInfinity, Numeric::NaN].map(Datum::Numeric),
        Oid::DATERANGE => [DATE_NEG_INFINITY, DATE_INFINITY].map(Datum::Date),
        Oid::TSRANGE => [TIMESTAMP_NEG_INFINITY, TIMESTAMP_INFINITY].map(Datum::Timestamp),
        Oid::TSTZRANGE => [TIMESTAMP_NEG_INFINITY, TIMESTAMP_INFINITY].map(Datum::TimestampTz),
        _ => return None,
    })
}
