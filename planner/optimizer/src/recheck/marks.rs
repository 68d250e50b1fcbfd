//! Has a query carry row marks: the columns of its unlocked leaves, and the values of its kept subqueries.

use plan::{Expr, JoinKind, Query, Relation, conjuncts, fields_of, policy_part, visit::columns_of};

use crate::recheck::{
    Place, Shape,
    columns::{JoinColumns, pass, project, show_all, take, width},
};

/// A value that the recheck takes over from the first run.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    /// Its column in the relation that carries it.
    pub(super) position: usize,
    pub(super) is_subquery: bool,
}

/// The marks in the order of the walk; `None` if the query cannot be rechecked.
pub(super) fn add_to_query(shape: &Shape, query: &mut Query, place: Place) -> Option<Vec<Mark>> {
    let marks = add(shape, &mut query.body, place)?;
    show_all(query);
    Some(marks)
}

fn add(shape: &Shape, relation: &mut Relation, place: Place) -> Option<Vec<Mark>> {
    if shape.is_unlocked_leaf(relation, place) {
        return Some((0..width(relation)).map(|position| Mark { position, is_subquery: false }).collect());
    }
    match relation {
        Relation::Unit | Relation::Scan(_) | Relation::Sample { .. } => Some(Vec::new()),
        Relation::Derived { query, lateral } => add_to_query(shape, query, place.within(*lateral)),
        Relation::Sort { input, .. } | Relation::Limit { input, .. } => add(shape, input, place),
        Relation::Filter { input, condition } => {
            let mut marks = add(shape, input, place)?;
            // Nothing may be computed ahead of a policy.
            if policy_part(condition).0.is_empty() {
                let kept = take_kept(shape, std::slice::from_mut(condition), width(input), (place, false));
                if !kept.is_empty() {
                    filter_ahead(input, condition);
                }
                marks.extend(compute_ahead(input, kept));
            }
            Some(marks)
        }
        Relation::Project { input, exprs, fields } => {
            let mut marks = add(shape, input, place)?;
            let kept = take_kept(shape, exprs, width(input), (place, true));
            marks.extend(compute_ahead(input, kept));
            let known = fields_of(input);
            for mark in &mut marks {
                mark.position = pass(exprs, fields, (mark.position, known[mark.position].sql_type));
            }
            Some(marks)
        }
        Relation::Join { left, right, kind, on } if *kind != JoinKind::Full => {
            let (own, places) = ((width(left), width(right)), place.sides(*kind));
            let (mut marks, of_right) = (add(shape, left, places.0)?, add(shape, right, places.1)?);
            let columns = JoinColumns::new(own, left, right);
            on.iter_mut().for_each(|on| columns.remap(on));
            columns.reorder(relation);
            marks.extend(of_right.into_iter().map(|mark| Mark { position: columns.of_right(mark.position), ..mark }));
            marks.iter_mut().for_each(|mark| mark.position = columns.reordered(mark.position));
            Some(marks)
        }
        _ => None,
    }
}

/// Takes the kept subqueries out of expressions, and leaves columns from `first` on in their place.
fn take_kept(shape: &Shape, exprs: &mut [Expr], first: usize, which: (Place, bool)) -> Vec<Expr> {
    let mut kept = Vec::new();
    for expr in exprs {
        shape.each_kept(expr, which, &mut |subquery| {
            let column = Expr::Column { index: first + kept.len(), sql_type: subquery.sql_type() };
            kept.push(std::mem::replace(subquery, column));
        });
    }
    kept
}

fn compute_ahead(input: &mut Relation, kept: Vec<Expr>) -> impl Iterator<Item = Mark> + use<> {
    let first = width(input);
    let positions = first..first + kept.len();
    if !kept.is_empty() {
        project(input, 0..first, kept);
    }
    positions.map(|position| Mark { position, is_subquery: true })
}

/// Moves the conjuncts that need no kept subquery into a filter of their own, where an index can still serve them.
fn filter_ahead(input: &mut Relation, condition: &mut Expr) {
    let first_kept = width(input);
    let needs_kept = |part: &Expr| columns_of(part).iter().any(|column| *column >= first_kept);
    let (late, early): (Vec<Expr>, Vec<Expr>) = conjuncts(condition).into_iter().cloned().partition(needs_kept);
    if !early.is_empty() {
        *input = Relation::Filter { input: take(input), condition: Expr::And(early) };
        *condition = Expr::And(late);
    }
}
