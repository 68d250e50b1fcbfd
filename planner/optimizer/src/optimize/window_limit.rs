//! A LIMIT above window functions that only look at earlier rows is repeated below them, where an index may give its rows.

use plan::{Expr, FrameBound, FrameExclusion, FrameUnit, SortKey, WindowCall, WindowFunction};
use types::{Datum, Oid, SqlType};

use crate::{
    expr::{is_volatile, substitute},
    ir::{Node, Rel, constant},
};

pub(super) fn push_limits(rel: &mut Rel) {
    if let Node::Limit { input, limit: Some(limit), offset, ties: None } = &mut rel.node
        && let Some(needed) = needed_rows(limit, offset.as_ref())
    {
        limit_window(input, None, needed);
    }
    rel.inputs_mut().into_iter().for_each(push_limits);
}

fn needed_rows(limit: &Expr, offset: Option<&Expr>) -> Option<i64> {
    let count = |expr: &Expr| match expr {
        Expr::Constant { value: Datum::Int8(count @ 0..), .. } => Some(*count),
        _ => None,
    };
    count(limit)?.checked_add(offset.map_or(Some(0), count)?)
}

/// Only the `needed` first rows of a relation are read, in the order of `keys` if there are any.
fn limit_window(rel: &mut Rel, keys: Option<Vec<SortKey>>, needed: i64) {
    match (&mut rel.node, keys) {
        (Node::Sort { input, keys }, None) => limit_window(input, Some(keys.clone()), needed),
        (Node::Project { input, exprs }, mut keys) if !exprs.iter().any(is_volatile) => {
            keys.iter_mut().flatten().for_each(|key| substitute(&mut key.expr, exprs));
            limit_window(input, keys, needed);
        }
        (Node::Window { input, calls }, keys) => {
            let Some(order) = common_order(calls, &keys.unwrap_or_default()) else { return };
            let mut rows = std::mem::replace(&mut **input, Rel::unit());
            let columns = rows.columns.clone();
            if !order.is_empty() {
                rows = Rel::new(Node::Sort { input: Box::new(rows), keys: order }, columns.clone());
            }
            let limit = Some(constant(Datum::Int8(needed), SqlType::new(Oid::INT8)));
            **input = Rel::new(Node::Limit { input: Box::new(rows), limit, offset: None, ties: None }, columns);
        }
        _ => {}
    }
}

/// The order of all calls, if it begins with `keys` and no call looks at a later row.
fn common_order(calls: &[WindowCall], keys: &[SortKey]) -> Option<Vec<SortKey>> {
    let order = &calls.first()?.order_by;
    let same = |a: &[SortKey], b: &[SortKey]| format!("{a:?}") == format!("{b:?}");
    let fits = |call: &WindowCall| call.partition_by.is_empty() && same(&call.order_by, order) && looks_back(call);
    let is_steady = !order.iter().any(|key| is_volatile(&key.expr));
    (is_steady && same(order.get(..keys.len())?, keys) && calls.iter().all(fits)).then(|| order.clone())
}

fn looks_back(call: &WindowCall) -> bool {
    match call.function {
        WindowFunction::Builtin("row_number" | "rank" | "dense_rank") => true,
        // With an offset it may be negative.
        WindowFunction::Builtin("lag") => call.args.len() == 1,
        WindowFunction::Aggregate(_) => {
            call.frame.unit == FrameUnit::Rows
                && call.frame.exclusion == FrameExclusion::NoOthers
                && matches!(call.frame.end, FrameBound::CurrentRow | FrameBound::Preceding(_))
        }
        _ => false,
    }
}
