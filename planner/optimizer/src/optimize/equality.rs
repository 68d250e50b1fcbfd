//! The equalities of a join's condition, by which its sides can be hashed or looked up, and its inequalities.

use std::collections::BTreeSet;

use functions::{Function, resolve_operator};
use plan::Expr;
use types::{CastContext, Oid, SqlType};

use crate::expr::{columns_of, is_volatile, remap, sql_type};

/// An equality between the sides of a join, each side over its own columns.
pub struct Equality {
    pub left: Expr,
    pub right: Expr,
    /// NULL equals NULL.
    pub nulls: bool,
}

/// The equalities of a join condition by which rows can be hashed, and the other conditions.
pub fn divide(on: &[Expr], left: usize) -> (Vec<Equality>, Vec<Expr>) {
    let (mut equalities, mut rest) = (Vec::new(), Vec::new());
    for condition in on {
        match equality(condition, left) {
            Some(equality) => equalities.push(equality),
            None => rest.push(condition.clone()),
        }
    }
    // One hash table treats NULLs in one way.
    let mixed = equalities.iter().any(|equality| !equality.nulls) && equalities.iter().any(|equality| equality.nulls);
    if mixed {
        let strict = |condition: &&Expr| equality(condition, left).is_some_and(|equality| !equality.nulls);
        rest = on.iter().filter(|condition| !strict(condition)).cloned().collect();
        equalities.retain(|equality| !equality.nulls);
    }
    (equalities, rest)
}

fn equality(condition: &Expr, width: usize) -> Option<Equality> {
    let (left, right, nulls) = match condition {
        Expr::Call { function, args, .. } if function.operator == Some("=") && args.len() == 2 => {
            (&args[0], &args[1], false)
        }
        Expr::IsDistinct { left, right, negated: true, .. } => (&**left, &**right, true),
        _ => return None,
    };
    if is_volatile(condition) || !hashable(sql_type(left).oid, sql_type(right).oid) {
        return None;
    }
    let (left, right, _) = by_side(left, right, width)?;
    Some(Equality { left, right, nulls })
}

/// Two operands as one of the left side and one of the right, and whether they were exchanged for that.
fn by_side(left: &Expr, right: &Expr, width: usize) -> Option<(Expr, Expr, bool)> {
    let (in_left, in_right) = (columns_of(left), columns_of(right));
    let is_left = |columns: &BTreeSet<usize>| !columns.is_empty() && columns.iter().all(|at| *at < width);
    let is_right = |columns: &BTreeSet<usize>| !columns.is_empty() && columns.iter().all(|at| *at >= width);
    let (left, mut right) = if is_left(&in_left) && is_right(&in_right) {
        (left.clone(), right.clone())
    } else if is_right(&in_left) && is_left(&in_right) {
        (right.clone(), left.clone())
    } else {
        return None;
    };
    remap(&mut right, &|at| at - width);
    Some((left, right, is_right(&in_left)))
}

/// An inequality between the sides of a join, each side over its own columns.
pub struct Inequality {
    pub left: Expr,
    pub right: Expr,
    pub left_is_less: bool,
    pub or_equal: bool,
}

/// Up to two inequalities of a join condition, by which sorted rows can be searched. A lower and an upper bound are preferred.
pub fn inequalities(on: &[Expr], left: usize) -> Vec<Inequality> {
    if on.iter().any(is_volatile) {
        return Vec::new();
    }
    let mut found: Vec<Inequality> = on.iter().filter_map(|condition| inequality(condition, left)).collect();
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
    (hashable(a, b) && a.has_order()).then_some(Inequality { left, right, left_is_less, or_equal })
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

/// Whether equal values of the types have equal keys. Some types have no equality; integers of different widths are widened.
pub fn hashable(a: Oid, b: Oid) -> bool {
    let integer = |oid| matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8);
    let text = |oid| matches!(oid, Oid::TEXT | Oid::VARCHAR | Oid::NAME);
    (a == b && a.has_equality() && !a.is_row()) || (integer(a) && integer(b)) || (text(a) && text(b))
}

/// Equality of the type looked up, if values of the other type can be compared as it.
pub fn equality_of(own: &Expr, looked_up: &Expr) -> Option<&'static Function> {
    let (a, b) = (own.sql_type().oid, looked_up.sql_type().oid);
    let integer = |oid| matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8);
    if a != b && !(integer(a) && integer(b)) {
        return None;
    }
    let resolved = resolve_operator("=", Some(SqlType::new(b)), SqlType::new(b)).ok()?;
    (resolved.function.args == [b, b]).then_some(resolved.function)
}
