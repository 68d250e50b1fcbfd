//! Semi-join reduction: a correlated subquery keeps only the rows that equal some outer row, before it computes what could fail.
//!
//! It stays correlated and has the same value for each outer row. But as a join it then computes on no other rows than its runs would.

use plan::Expr;

use super::{decorrelate::fails_by_unasking_rows, equality::divide, pull::lift, without_unread};
use crate::{
    expr::{columns_of, fence, has_outer, is_correlated, is_volatile, remap, substitute},
    fallible::{may_fail_by_row, rel_may_fail},
    ir::{Call, Join, Node, Rel},
};

/// The call reduced by the rows of `outer`, which are those that it is computed for; `None` if that would not keep it from failing.
pub(super) fn reduced(call: &Call, outer: &Rel) -> Option<Call> {
    let is_known = |guard: &Expr| !is_volatile(guard) && columns_of(guard).iter().all(|at| *at < outer.arity());
    if !call.guard.iter().all(is_known) || fails_by_unasking_rows(call) {
        return None;
    }
    let asking = outer.clone().filter(call.guard.iter().cloned().collect());
    Some(Call { rel: reduce(without_unread(call.rel.clone()), asking)?, ..call.clone() })
}

/// Goes down to the lowest filter that reads the outer row.
fn reduce(mut rel: Rel, outer: Rel) -> Option<Rel> {
    let is_lowest = matches!(rel.node, Node::Filter { .. }) && !is_correlated(rel.inputs_mut().swap_remove(0));
    match rel.node {
        Node::Filter { input, conditions } if is_lowest => filtered(*input, conditions, outer),
        Node::Filter { .. }
        | Node::Project { .. }
        | Node::Aggregate(_)
        | Node::Sort { .. }
        | Node::Limit { .. }
        | Node::Distinct { .. }
        | Node::Apply { .. } => {
            let input = rel.inputs_mut().swap_remove(0);
            *input = reduce(std::mem::replace(input, Rel::unit()), outer)?;
            Some(rel)
        }
        _ => None,
    }
}

/// Takes the conditions below what a view computes or tests, as far as that can fail.
fn filtered(mut input: Rel, mut conditions: Vec<Expr>, outer: Rel) -> Option<Rel> {
    if !rel_may_fail(&mut input) {
        return joined(input, conditions, outer);
    }
    match input.node {
        Node::Project { input: below, exprs } => {
            conditions.iter_mut().for_each(|condition| substitute(condition, &exprs));
            Some(filtered(*below, conditions, outer)?.project(exprs, input.columns))
        }
        Node::Filter { input, conditions: own } if !own.iter().any(is_volatile) => {
            filtered(*input, [own, conditions].concat(), outer)
        }
        _ => None,
    }
}

fn joined(input: Rel, conditions: Vec<Expr>, outer: Rel) -> Option<Rel> {
    let (correlated, plain): (Vec<Expr>, Vec<Expr>) = conditions.into_iter().partition(has_outer);
    let (fallible, safe): (Vec<Expr>, Vec<Expr>) = plain.into_iter().partition(may_fail_by_row);
    let (width, own) = (outer.arity(), input.arity());
    let mut on = Vec::new();
    for condition in correlated.iter().filter(|condition| !may_fail_by_row(condition)) {
        let mut condition = lift(condition.clone(), width)?;
        if divide(std::slice::from_ref(&condition), width).1.is_empty() {
            remap(&mut condition, &|at| if at < width { own + at } else { at - width });
            on.push(condition);
        }
    }
    // Without such an equality every run computes on all rows, so it only matters whether there is a run.
    let outer = if on.is_empty() { outer.first_row() } else { outer };
    let reduced = Rel::join(Join::Semi, input.filter(safe), outer, on);
    Some(reduced.filter(vec![fence()]).filter(fallible).filter(correlated))
}
