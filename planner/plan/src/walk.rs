//! Walking bound expressions. Subqueries are not entered.

use crate::Expr;

/// Operands of an expression, in order of evaluation.
pub fn children(expr: &Expr) -> Vec<&Expr> {
    match expr {
        Expr::Column { .. }
        | Expr::Outer { .. }
        | Expr::Parameter { .. }
        | Expr::Constant { .. }
        | Expr::Subquery { .. }
        | Expr::Default => Vec::new(),
        Expr::Call { args, .. } | Expr::And(args) | Expr::Or(args) | Expr::Coalesce { args, .. } | Expr::Row(args) => {
            args.iter().collect()
        }
        Expr::Routine(call) => call.args.iter().collect(),
        Expr::Cast { input, .. } | Expr::Not(input) | Expr::IsNull { input, .. } | Expr::IsBool { input, .. } => {
            vec![input]
        }
        Expr::IsDistinct { left, right, .. } => vec![left, right],
        Expr::Case { branches, otherwise, .. } => {
            branches.iter().flat_map(|(when, then)| [when, then]).chain([&**otherwise]).collect()
        }
        Expr::InList { input, list, .. } => [&**input].into_iter().chain(list).collect(),
        Expr::Quantified { input, array, .. } => vec![input, array],
        Expr::Array { elements, .. } => elements.iter().collect(),
        Expr::Subscript { array, indexes, .. } => {
            let bounds = indexes.iter().flat_map(|(lower, upper)| lower.iter().chain(upper.iter().flatten()));
            [&**array].into_iter().chain(bounds).collect()
        }
    }
}

/// The same, to change.
pub fn children_mut(expr: &mut Expr) -> Vec<&mut Expr> {
    match expr {
        Expr::Column { .. }
        | Expr::Outer { .. }
        | Expr::Parameter { .. }
        | Expr::Constant { .. }
        | Expr::Subquery { .. }
        | Expr::Default => Vec::new(),
        Expr::Call { args, .. } | Expr::And(args) | Expr::Or(args) | Expr::Coalesce { args, .. } | Expr::Row(args) => {
            args.iter_mut().collect()
        }
        Expr::Routine(call) => call.args.iter_mut().collect(),
        Expr::Cast { input, .. } | Expr::Not(input) | Expr::IsNull { input, .. } | Expr::IsBool { input, .. } => {
            vec![input]
        }
        Expr::IsDistinct { left, right, .. } => vec![left, right],
        Expr::Case { branches, otherwise, .. } => {
            branches.iter_mut().flat_map(|(when, then)| [when, then]).chain([&mut **otherwise]).collect()
        }
        Expr::InList { input, list, .. } => [&mut **input].into_iter().chain(list).collect(),
        Expr::Quantified { input, array, .. } => vec![input, array],
        Expr::Array { elements, .. } => elements.iter_mut().collect(),
        Expr::Subscript { array, indexes, .. } => {
            let bounds =
                indexes.iter_mut().flat_map(|(lower, upper)| lower.iter_mut().chain(upper.iter_mut().flatten()));
            [&mut **array].into_iter().chain(bounds).collect()
        }
    }
}

/// Whether any node of an expression passes a test.
pub fn any(expr: &Expr, test: &mut dyn FnMut(&Expr) -> bool) -> bool {
    test(expr) || children(expr).into_iter().any(|child| any(child, test))
}

/// Whether an expression cannot be computed without the session.
pub fn needs_session(expr: &Expr) -> bool {
    any(expr, &mut |node| matches!(node, Expr::Routine(_) | Expr::Subquery { .. }))
}
