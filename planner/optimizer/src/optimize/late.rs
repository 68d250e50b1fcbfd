//! Subqueries of a derived table are computed above the join that reads it: for the rows that are left, not for all.
//!
//! `SELECT … FROM (SELECT a, (SELECT …) AS b FROM t) AS d JOIN u ON d.a = u.a` runs the inner subquery for the rows of the
//! join, as long as the join does not ask for `b`. Where a row comes out several times, its answer is remembered anyway.

use plan::Expr;

use crate::{
    expr::{columns_of, is_volatile, remap, rewrite_outer, rewrite_rel, substitute},
    ir::{Call, Join, Node, Rel},
};

/// A side of a join: expressions over `base` and, behind its columns, the answers of subqueries.
struct Side {
    base: Rel,
    calls: Vec<Call>,
    exprs: Vec<Expr>,
}

/// The relation with the subqueries that are below its joins taken up.
pub(super) fn raise(mut rel: Rel) -> Rel {
    match &mut rel.node {
        // What runs for each row, or each round, is optimized then.
        Node::Lateral { left: input, .. } | Node::Recursive { first: input, .. } => raise_in(input),
        _ => rel.inputs_mut().into_iter().for_each(raise_in),
    }
    match rel.node {
        Node::Join { kind, left, right, on } => join(kind, *left, *right, on),
        node => Rel::new(node, rel.columns),
    }
}

fn raise_in(rel: &mut Rel) {
    let inner = std::mem::replace(rel, Rel::unit());
    *rel = raise(inner);
}

fn join(kind: Join, left: Rel, right: Rel, on: Vec<Expr>) -> Rel {
    let from_left = !matches!(kind, Join::Right | Join::Full);
    if let Some(raised) = side(&left).filter(|_| from_left).and_then(|own| above(kind, own, (&left, &right), &on, true))
    {
        return raised;
    }
    let from_right = kind == Join::Inner;
    if let Some(raised) =
        side(&right).filter(|_| from_right).and_then(|own| above(kind, own, (&left, &right), &on, false))
    {
        return raised;
    }
    Rel::join(kind, left, right, on)
}

/// A side that has subqueries, if these and what is made of them can be computed later.
fn side(mut rel: &Rel) -> Option<Side> {
    let mut exprs = rel.all_columns();
    loop {
        match &rel.node {
            Node::Project { input, exprs: inner } if !inner.iter().any(is_volatile) => {
                exprs.iter_mut().for_each(|expr| substitute(expr, inner));
                rel = input;
            }
            Node::Apply { input, calls } => {
                let mut calls = calls.clone();
                let steady = calls.iter_mut().all(is_steady);
                return steady.then(|| Side { base: Rel::clone(input), calls, exprs });
            }
            _ => return None,
        }
    }
}

/// Whether nothing but the outer row decides what a subquery answers.
fn is_steady(call: &mut Call) -> bool {
    let mut steady = !call.exprs_mut().into_iter().any(|expr| is_volatile(expr));
    rewrite_rel(&mut call.rel, 0, &mut |expr, _| steady &= !is_volatile(expr));
    steady
}

/// The join with the subqueries of one side above it; `None` if a condition asks for their answers.
fn above(kind: Join, own: Side, (left, right): (&Rel, &Rel), on: &[Expr], is_left: bool) -> Option<Rel> {
    let Side { base, mut calls, exprs } = own;
    let other = if is_left { right } else { left };
    let (width, both) = (base.arity(), base.arity() + other.arity());
    // Places in the joined row, with the answers behind both sides.
    let (first, first_other) = if is_left { (0, width) } else { (other.arity(), 0) };
    let place = |at: usize| if at < width { first + at } else { both + at - width };
    let moved = |mut expr: Expr| {
        remap(&mut expr, &place);
        expr
    };
    let own = exprs.into_iter().map(moved);
    let others =
        (0..other.arity()).map(|at| Expr::Column { index: first_other + at, sql_type: other.columns[at].sql_type });
    let mut row: Vec<Expr> = if is_left { own.chain(others).collect() } else { others.chain(own).collect() };
    let mut on = on.to_vec();
    on.iter_mut().for_each(|condition| substitute(condition, &row));
    if on.iter().any(|condition| is_volatile(condition) || columns_of(condition).range(both..).next().is_some()) {
        return None;
    }
    let joined = match is_left {
        true => join(kind, base, right.clone(), on),
        false => join(kind, left.clone(), base, on),
    };
    // Semi and anti joins show their left side only.
    let missing = both - joined.arity();
    let place = |at: usize| if at < width { first + at } else { joined.arity() + at - width };
    for call in &mut calls {
        call.exprs_mut().into_iter().for_each(|expr| remap(expr, &place));
        rewrite_outer(&mut call.rel, &mut |node, depth| {
            if let Expr::Outer { index, .. } = node
                && depth == 1
            {
                *index = place(*index);
            }
        });
    }
    let mut columns = left.columns.clone();
    if missing == 0 {
        columns.extend(right.columns.iter().cloned());
    }
    row.truncate(columns.len());
    row.iter_mut().for_each(|expr| remap(expr, &|at| if at < both { at } else { at - missing }));
    Some(joined.apply(calls).project(row, columns))
}
