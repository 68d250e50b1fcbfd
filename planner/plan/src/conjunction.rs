//! The parts of a condition, and the order in which they may be computed.

use types::{Datum, Oid, SqlType};

use crate::Expr;

/// The parts of a condition that must all be true.
pub fn conjuncts(expr: &Expr) -> Vec<&Expr> {
    match expr {
        Expr::And(parts) => parts.iter().flat_map(conjuncts).collect(),
        other => vec![other],
    }
}

/// Moves the [`conjuncts`] of a condition to a list, apart from the constant TRUE.
pub fn push_conjuncts(expr: Expr, out: &mut Vec<Expr>) {
    match expr {
        Expr::And(args) => args.into_iter().for_each(|arg| push_conjuncts(arg, out)),
        Expr::Constant { value: Datum::Bool(true), .. } => {}
        other => out.push(other),
    }
}

/// Conditions of policies behind which others stand, and these.
pub fn policy_part(condition: &Expr) -> (Vec<&Expr>, Vec<&Expr>) {
    let parts = operands(condition);
    match parts.first() {
        Some(Expr::Call { function, args, .. }) if std::ptr::eq(*function, functions::row_barrier()) => {
            (args.iter().flat_map(operands).collect(), parts[1..].to_vec())
        }
        _ => (Vec::new(), parts),
    }
}

/// The condition for who looks at one row after the other: parts are computed in order, until one is false.
pub fn in_order(condition: &Expr) -> Expr {
    let (policies, others) = policy_part(condition);
    all_of(policies.into_iter().chain(others).cloned().collect())
}

/// One condition for some that must all be true.
pub fn all_of(mut conditions: Vec<Expr>) -> Expr {
    if conditions.len() == 1 { conditions.swap_remove(0) } else { Expr::And(conditions) }
}

/// A value that is true exactly if a condition is. AND goes on to the parts behind one that is NULL; this computes none of them that
/// `may_fail`.
pub fn short_circuited(condition: &Expr, may_fail: fn(&Expr) -> bool) -> Expr {
    let (parts, sql_type) = (operands(condition), SqlType::new(Oid::BOOL));
    let nested =
        |part: &&Expr| if matches!(part, Expr::And(_)) { short_circuited(part, may_fail) } else { (*part).clone() };
    let mut runs =
        Vec::from_iter(parts.chunk_by(|_, next| !may_fail(next)).map(|run| all_of(run.iter().map(nested).collect())));
    let last = runs.pop();
    let or_false =
        |run| Expr::Coalesce { args: vec![run, Expr::Constant { value: Datum::Bool(false), sql_type }], sql_type };
    all_of(runs.into_iter().map(or_false).chain(last).collect())
}

/// Unlike [`conjuncts`], it leaves nested conjunctions whole: a barrier counts only for those beside it.
fn operands(condition: &Expr) -> Vec<&Expr> {
    match condition {
        Expr::And(parts) => parts.iter().collect(),
        other => vec![other],
    }
}
