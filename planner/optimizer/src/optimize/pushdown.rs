//! Conditions go down to where they can be applied first; trees of inner joins are put in order on the way.
//!
//! Volatile conditions stay where they are. A condition never passes a LIMIT, and passes an aggregate or window only if it
//! reads nothing but the group or partition. It passes the fence of a policy or security barrier only if nothing in it can leak.

use std::collections::BTreeSet;

use plan::{Expr, SetOperator, WindowCall, push_conjuncts};
use types::Datum;

use super::{Folding, cheapest, class::Class, estimate::SharedEstimate, fold::fold_expr, graph, reduce};
use crate::{
    expr::{columns_of, is_fence, is_leaky, is_volatile, remap, substitute},
    ir::{Aggregate, Call, Column, Join, Node, Rel},
};

/// The relation under conditions over its columns.
pub(super) fn push(folding: &Folding<'_>, rel: Rel, conditions: Vec<Expr>) -> Rel {
    if types::interrupt::check_now().is_err() {
        return rel.filter(conditions);
    }
    let conditions = match settle(folding, conditions) {
        Some(conditions) => conditions,
        None => return Rel::empty(rel.columns),
    };
    if graph::is_join_tree(&rel) {
        return graph::join_tree(folding, rel, conditions);
    }
    let Rel { node, columns } = rel;
    match node {
        Node::Filter { input, conditions: own } => filter(folding, *input, own, conditions),
        Node::Project { input, exprs } => project(folding, *input, exprs, columns, conditions),
        Node::Join { kind, left, right, on } => outer_join(folding, kind, *left, *right, on, conditions),
        Node::Lateral { left, right, outer, on } => {
            let width = left.arity();
            let (down, stay) = divide(conditions, |columns| columns.iter().all(|at| *at < width));
            let left = Box::new(push(folding, *left, down));
            Rel::new(Node::Lateral { left, right, outer, on }, columns).filter(stay)
        }
        Node::Apply { input, calls } => apply(folding, *input, calls, columns, conditions),
        Node::Aggregate(aggregate) => push_aggregate(folding, *aggregate, columns, conditions),
        Node::Window { input, calls } => window(folding, *input, calls, columns, conditions),
        Node::ProjectSet { input, functions, ordinality } => {
            let width = input.arity();
            let (down, stay) = divide(conditions, |columns| columns.iter().all(|at| *at < width));
            let input = Box::new(push(folding, *input, down));
            Rel::new(Node::ProjectSet { input, functions, ordinality }, columns).filter(stay)
        }
        Node::Distinct { input, on } if on.is_empty() => {
            let input = Box::new(push(folding, *input, conditions));
            Rel::new(Node::Distinct { input, on }, columns)
        }
        Node::Sort { input, keys } => {
            let input = Box::new(push(folding, *input, conditions));
            Rel::new(Node::Sort { input, keys }, columns)
        }
        Node::With { shared, body } => Rel::new(with(folding, shared, *body, conditions), columns),
        Node::SetOperation { operator, all, left, right } => {
            // Rows of the right side of EXCEPT that fail a condition have no left row to take away either.
            debug_assert!(operator != SetOperator::Union || all, "UNION was normalized");
            let left = Box::new(push(folding, *left, conditions.clone()));
            let right = Box::new(push(folding, *right, conditions));
            Rel::new(Node::SetOperation { operator, all, left, right }, columns)
        }
        Node::Recursive { id, first, step, distinct } => {
            let first = Box::new(push(folding, *first, Vec::new()));
            Rel::new(Node::Recursive { id, first, step, distinct }, columns).filter(conditions)
        }
        Node::Limit { input, limit, offset, ties } => {
            let input = Box::new(push(folding, *input, Vec::new()));
            Rel::new(Node::Limit { input, limit, offset, ties }, columns).filter(conditions)
        }
        Node::Distinct { input, on } => {
            // What only looks at the keys takes away all rows of a key or none.
            let is_key = |at: &usize| on.iter().any(|key| matches!(key, Expr::Column { index, .. } if index == at));
            let (down, stay) = divide(conditions, |columns| columns.iter().all(is_key));
            let input = Box::new(push(folding, *input, down));
            Rel::new(Node::Distinct { input, on }, columns).filter(stay)
        }
        node @ (Node::Unit | Node::Scan(_) | Node::Values(_) | Node::Shared(..) | Node::Virtual(_)) => {
            Rel::new(node, columns).filter(conditions)
        }
        Node::Empty => Rel::empty(columns),
    }
}

/// Each WITH query is optimized before its readers, which go by its estimate.
fn with(folding: &Folding<'_>, mut shared: Vec<(usize, Rel)>, mut body: Rel, conditions: Vec<Expr>) -> Node {
    for at in 0..shared.len() {
        let (id, rel) = std::mem::replace(&mut shared[at], (0, Rel::unit()));
        shared[at] = (id, push(folding, rel, Vec::new()));
        let estimate = SharedEstimate::of(&shared[at].1);
        let readers = shared[at + 1..].iter_mut().map(|(_, later)| later).chain([&mut body]);
        readers.for_each(|reader| estimate.tell_readers(id, reader));
    }
    Node::With { shared, body: Box::new(push(folding, body, conditions)) }
}

/// Folded and divided conditions; `None` if one is never true.
fn settle(folding: &Folding<'_>, conditions: Vec<Expr>) -> Option<Vec<Expr>> {
    let mut settled = Vec::with_capacity(conditions.len());
    for mut condition in conditions {
        fold_expr(folding, &mut condition);
        let mut parts = Vec::new();
        push_conjuncts(condition, &mut parts);
        for part in parts {
            match part {
                Expr::Constant { value: Datum::Bool(false) | Datum::Null, .. } => return None,
                part => reduce::factor(part, &mut settled),
            }
        }
    }
    cheapest::first(&mut settled);
    Some(settled)
}

/// Conditions whose columns pass a test, and the others. Volatile ones stay.
pub(super) fn divide(conditions: Vec<Expr>, test: impl Fn(&BTreeSet<usize>) -> bool) -> (Vec<Expr>, Vec<Expr>) {
    conditions.into_iter().partition(|condition| !is_volatile(condition) && test(&columns_of(condition)))
}

fn filter(folding: &Folding<'_>, input: Rel, own: Vec<Expr>, above: Vec<Expr>) -> Rel {
    if own.iter().all(is_fence) {
        let (leaky, safe): (Vec<Expr>, Vec<Expr>) = above.into_iter().partition(|condition| leaks(condition, &input));
        let input = push(folding, input, safe);
        return if matches!(input.node, Node::Empty) { input } else { input.filter(own).filter(leaky) };
    }
    let (volatile, mut down): (Vec<Expr>, Vec<Expr>) = own.into_iter().partition(is_volatile);
    if volatile.is_empty() {
        down.extend(above);
        return push(folding, input, down);
    }
    // What comes from above must not change for which rows the volatile condition runs.
    push(folding, input, down).filter(volatile).filter(above)
}

/// Whether a condition over a relation could tell of its rows, as it is or with what computes the columns in their place.
pub(super) fn leaks(condition: &Expr, rel: &Rel) -> bool {
    is_volatile(condition) || is_leaky(condition) || columns_of(condition).into_iter().any(|at| column_leaks(rel, at))
}

/// Follows a column down as far as [`push`] takes a condition on it.
fn column_leaks(rel: &Rel, at: usize) -> bool {
    match &rel.node {
        Node::Project { input, exprs } => leaks(&exprs[at], input),
        Node::Aggregate(aggregate) => aggregate.groups.get(at).is_some_and(|group| leaks(group, &aggregate.input)),
        Node::Join { left, right, .. } => match at.checked_sub(left.arity()) {
            None => column_leaks(left, at),
            Some(at) => column_leaks(right, at),
        },
        Node::SetOperation { left, right, .. } => column_leaks(left, at) || column_leaks(right, at),
        Node::Filter { input, .. }
        | Node::Sort { input, .. }
        | Node::Distinct { input, .. }
        | Node::Window { input, .. }
        | Node::Apply { input, .. }
        | Node::ProjectSet { input, .. }
        | Node::Lateral { left: input, .. }
        | Node::With { body: input, .. } => at < input.arity() && column_leaks(input, at),
        Node::Limit { .. }
        | Node::Recursive { .. }
        | Node::Unit
        | Node::Empty
        | Node::Scan(_)
        | Node::Values(_)
        | Node::Shared(..)
        | Node::Virtual(_) => false,
    }
}

fn project(folding: &Folding<'_>, input: Rel, exprs: Vec<Expr>, columns: Vec<Column>, conditions: Vec<Expr>) -> Rel {
    let fixed: BTreeSet<usize> = (0..exprs.len()).filter(|at| is_volatile(&exprs[*at])).collect();
    let (mut down, stay) = divide(conditions, |columns| columns.is_disjoint(&fixed));
    down.iter_mut().for_each(|condition| substitute(condition, &exprs));
    push(folding, input, down).project(exprs, columns).filter(stay)
}

/// Joins that are not inner.
fn outer_join(folding: &Folding<'_>, kind: Join, left: Rel, right: Rel, on: Vec<Expr>, conditions: Vec<Expr>) -> Rel {
    let width = left.arity();
    let kind = reduce::outer_join(kind, width, &conditions);
    if kind == Join::Inner {
        if on.iter().any(is_volatile) {
            let (left, right) = (push(folding, left, Vec::new()), push(folding, right, Vec::new()));
            return Rel::join(Join::Inner, left, right, on).filter(conditions);
        }
        return push(folding, Rel::join(Join::Inner, left, right, on), conditions);
    }
    let in_left = |columns: &BTreeSet<usize>| columns.iter().all(|at| *at < width);
    let in_right = |columns: &BTreeSet<usize>| !columns.is_empty() && columns.iter().all(|at| *at >= width);
    let (left_down, stay) = match kind {
        Join::Full => (Vec::new(), conditions),
        _ => divide(conditions, in_left),
    };
    let on = match settle(folding, on) {
        Some(on) => on,
        None => vec![super::fold::never()],
    };
    let (mut right_down, mut on) = match kind {
        Join::Full => (Vec::new(), on),
        _ => divide(on, in_right),
    };
    if kind == Join::Left {
        right_down.extend(implied_for_matches(&left_down, &on, (&left, &right)));
    }
    right_down.iter_mut().for_each(|condition| remap(condition, &|at| at - width));
    let mut left_down = left_down;
    if kind == Join::Semi {
        let (more, rest) = divide(on, in_left);
        left_down.extend(more);
        on = rest;
    }
    let (left, right) = (push(folding, left, left_down), push(folding, right, right_down));
    Rel::join(kind, left, right, on).filter(stay)
}

/// What conditions on the left side of a join say of the right rows that can match, over the columns of both sides.
fn implied_for_matches(conditions: &[Expr], on: &[Expr], (left, right): (&Rel, &Rel)) -> Vec<Expr> {
    let mut implied = Vec::new();
    for (a, b, equal) in on.iter().filter_map(Class::equated) {
        let (own, other) = (a.min(b), a.max(b));
        let Some(at) = other.checked_sub(left.arity()).filter(|_| own < left.arity()) else { continue };
        let columns = [(own, left.columns[own].sql_type), (other, right.columns[at].sql_type)].into();
        let class = Class { columns, equal };
        let of_key = conditions.iter().filter(|condition| columns_of(condition).into_iter().eq([own]));
        implied.extend(of_key.filter_map(|condition| class.implied(condition, other)));
    }
    implied
}

fn apply(folding: &Folding<'_>, input: Rel, calls: Vec<Call>, columns: Vec<Column>, conditions: Vec<Expr>) -> Rel {
    let width = input.arity();
    let (down, stay) = divide(conditions, |columns| columns.iter().all(|at| *at < width));
    let input = Box::new(push(folding, input, down));
    Rel::new(Node::Apply { input, calls }, columns).filter(stay)
}

fn push_aggregate(folding: &Folding<'_>, aggregate: Aggregate, columns: Vec<Column>, conditions: Vec<Expr>) -> Rel {
    let Aggregate { input, groups, sets, calls, groupings } = aggregate;
    // Without groups there is a row even for no input rows.
    let fixed: BTreeSet<usize> = (0..groups.len()).filter(|at| is_volatile(&groups[*at])).collect();
    let plain = !groups.is_empty() && sets.len() == 1;
    let (mut down, stay) = divide(conditions, |columns| {
        plain && columns.iter().all(|at| *at < groups.len()) && columns.is_disjoint(&fixed)
    });
    down.iter_mut().for_each(|condition| substitute(condition, &groups));
    let input = push(folding, input, down);
    let node = Aggregate { input, groups, sets, calls, groupings };
    Rel::new(Node::Aggregate(Box::new(node)), columns).filter(stay)
}

fn window(
    folding: &Folding<'_>,
    input: Rel,
    calls: Vec<WindowCall>,
    columns: Vec<Column>,
    conditions: Vec<Expr>,
) -> Rel {
    let by = |call: &WindowCall| -> BTreeSet<usize> {
        let column = |expr: &Expr| match expr {
            Expr::Column { index, .. } => Some(*index),
            _ => None,
        };
        call.partition_by.iter().filter_map(column).collect()
    };
    let mut partitions = calls.iter().map(by);
    let first = partitions.next().unwrap_or_default();
    let common = partitions.fold(first, |common, next| common.intersection(&next).copied().collect());
    let (down, stay) = divide(conditions, |columns| !columns.is_empty() && columns.is_subset(&common));
    let input = Box::new(push(folding, input, down));
    Rel::new(Node::Window { input, calls }, columns).filter(stay)
}
