//! Expressions that are computed where nothing can wait for the session: keys of indexes, conditions of domains.

use plan::{Expr, RoutineCall, visit};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult};

/// Refuses functions of the catalog that do more than compute.
///
/// # Errors
/// 0A000, which names the `place`.
pub(super) fn check_in_place(expr: &Expr, place: &str, context: &BindContext<'_>) -> SqlResult<()> {
    match visit::any(expr, &|node, _| matches!(node, Expr::Routine(call) if !only_computes(call, context))) {
        true => Err(SqlError::unsupported(format!("{place} over a function that does more than compute"))),
        false => Ok(()),
    }
}

fn only_computes(call: &RoutineCall, context: &BindContext<'_>) -> bool {
    let (Some(host), Some(call)) = (context.eval.host.as_deref(), call.in_place()) else { return false };
    // One that cannot be planned computes nothing.
    host.only_computes(context.eval, call).unwrap_or(false)
}
