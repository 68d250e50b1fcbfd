//! The equalities of a join's condition, by which its sides can be hashed or looked up.

use std::collections::BTreeSet;

use functions::{Function, resolve_operator};
use plan::Expr;
use types::{Oid, SqlType};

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
pub(super) fn by_side(left: &Expr, right: &Expr, width: usize) -> Option<(Expr, Expr, bool)> {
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
