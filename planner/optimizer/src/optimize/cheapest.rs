//! The order in which conditions are tried: cheap ones first, as in PostgreSQL. So a row that a look at a column rules out is
//! spared what is expensive, or fails for it.

use plan::{Expr, walk::children};

use crate::expr::is_fence;

/// What a subquery or a function of the catalog costs, as the call of a built-in function is 2.
const ROUTINE: usize = 200;

/// Puts conditions in the order of what they cost. Behind a fence they stay as they are: it is there for their order.
pub(super) fn first(conditions: &mut [Expr]) {
    if !conditions.iter().any(is_fence) {
        conditions.sort_by_cached_key(cost);
    }
}

fn cost(expr: &Expr) -> usize {
    let own = match expr {
        Expr::Call { .. } | Expr::IsDistinct { .. } | Expr::Cast { .. } => 2,
        // Half of the list is looked at.
        Expr::InList { list, .. } => list.len(),
        Expr::Quantified { .. } => 10,
        Expr::Subquery { .. } | Expr::Routine(_) => ROUTINE,
        _ => 0,
    };
    own + children(expr).into_iter().map(cost).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use types::{Oid, SqlType};

    use super::*;

    #[test]
    fn tests_for_null_come_first() {
        let column = || Box::new(Expr::Column { index: 0, sql_type: SqlType::new(Oid::BOOL) });
        let context = types::CastContext::Explicit;
        let cast = Expr::Cast { input: column(), sql_type: SqlType::new(Oid::INT4), context };
        let mut conditions = vec![Expr::Not(Box::new(cast)), Expr::IsNull { input: column(), negated: false }];
        first(&mut conditions);
        assert!(matches!(conditions[0], Expr::IsNull { .. }));
    }
}
