//! Union, intersection and difference.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Oid,
    extended::{Multirange, Range, Span},
};

use super::{Spans, like};
use crate::{
    Function,
    table::{function, operator},
    value::{one, two},
};

const R: Oid = Oid::ANYRANGE;
const M: Oid = Oid::ANYMULTIRANGE;

fn not_contiguous(what: &str) -> SqlError {
    SqlError::new(SqlState::DataException, format!("result of range {what} would not be contiguous"))
}

fn union(a: &Range, b: &Range) -> SqlResult<Range> {
    match (a.span(), b.span()) {
        (Some(x), Some(y)) if !x.joins(y) => Err(not_contiguous("union")),
        _ => Ok(merge(a, b)),
    }
}

/// The smallest range that has both.
fn merge(a: &Range, b: &Range) -> Range {
    match (a.span(), b.span()) {
        (Some(x), Some(y)) => like(a, Some(x.hull(y))),
        (None, _) => b.clone(),
        (_, None) => a.clone(),
    }
}

pub(super) fn intersect(a: &Range, b: &Range) -> Range {
    like(a, a.span().zip(b.span()).and_then(|(a, b)| a.intersection(b)))
}

fn minus(a: &Range, b: &Range) -> SqlResult<Range> {
    let (Some(x), Some(y)) = (a.span(), b.span()) else { return Ok(a.clone()) };
    let mut left = without(x, y);
    let span = left.pop();
    if left.is_empty() { Ok(like(a, span)) } else { Err(not_contiguous("difference")) }
}

/// What is left of a span without another: its beginning, its end, or both.
fn without(a: &Span, b: &Span) -> Vec<Span> {
    if !a.overlaps(b) {
        return vec![a.clone()];
    }
    let before = Span::between(a.lower.clone(), b.lower.clone());
    let after = Span::between(b.upper.clone(), a.upper.clone());
    before.into_iter().chain(after).collect()
}

pub(super) fn intersect_all(a: &Multirange, b: &Multirange) -> Multirange {
    let pairs = a.spans().iter().flat_map(|x| b.spans().iter().filter_map(|y| x.intersection(y)));
    Multirange::new(types::extended::type_of(a), pairs.collect())
}

fn minus_all(a: &Multirange, b: &Multirange) -> Multirange {
    let left = b
        .spans()
        .iter()
        .fold(a.spans().to_vec(), |left, taken| left.iter().flat_map(|span| without(span, taken)).collect());
    Multirange::new(types::extended::type_of(a), left)
}

fn union_all(a: &Multirange, b: &Multirange) -> Multirange {
    Multirange::new(types::extended::type_of(a), [a.spans(), b.spans()].concat())
}

/// Set operations.
pub(crate) static COMBINE: &[Function] = &[
    operator("range_union", "+", &[R; 2], R, |_, args| two(args, union)),
    operator("range_minus", "-", &[R; 2], R, |_, args| two(args, minus)),
    operator("range_intersect", "*", &[R; 2], R, |_, args| two(args, intersect)),
    operator("multirange_union", "+", &[M; 2], M, |_, args| two(args, union_all)),
    operator("multirange_minus", "-", &[M; 2], M, |_, args| two(args, minus_all)),
    operator("multirange_intersect", "*", &[M; 2], M, |_, args| two(args, intersect_all)),
    function("range_merge", &[R; 2], R, |_, args| two(args, merge)),
    function("range_merge", &[M], R, |_, args| {
        one(args, |ranges: &Multirange| Range::new(ranges.range(), Spans(ranges.spans()).hull()))
    }),
];
