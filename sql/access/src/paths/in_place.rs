//! Functions of the catalog that conditions on a table may call without the session.

use plan::{Expr, IndexShape, RoutineCall, TableScan};

/// Whether an index of the table calls the function, too: then it only computes, and is computed in place.
pub fn computes_in_place(call: &RoutineCall, shapes: &[IndexShape]) -> bool {
    let calls = |expr: &Expr| plan::visit::calls_routine_with(expr, call.routine.oid);
    call.in_place().is_some()
        && shapes.iter().any(|shape| shape.keys.iter().flatten().chain(&shape.predicate).any(calls))
}

/// Whether only the session can compute a condition on a table's rows.
pub fn needs_session_over(condition: &Expr, scan: &TableScan) -> bool {
    plan::walk::any(condition, &mut |node| match node {
        Expr::Routine(call) => scan.members.is_some() || !computes_in_place(call, &scan.shapes),
        Expr::Subquery { .. } => true,
        _ => false,
    })
}
