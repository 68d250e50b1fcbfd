//! How two ranges lie to each other.

use types::{
    Datum, Oid,
    extended::{Cut, Side, Span},
};

use super::Spans;
use crate::{Function, table::operator, value::two};

const B: Oid = Oid::BOOL;
const R: Oid = Oid::ANYRANGE;
const M: Oid = Oid::ANYMULTIRANGE;
const E: Oid = Oid::ANYELEMENT;

/// Nothing is in everything.
fn contains(a: Spans<'_>, b: Spans<'_>) -> bool {
    b.0.iter().all(|inner| a.0.iter().any(|outer| outer.contains(inner)))
}

fn contains_value(a: Spans<'_>, value: &Datum) -> bool {
    let point = Span { lower: Cut::At(value.clone(), Side::Before), upper: Cut::At(value.clone(), Side::After) };
    a.0.iter().any(|span| span.contains(&point))
}

fn overlaps(a: Spans<'_>, b: Spans<'_>) -> bool {
    a.0.iter().any(|a| b.0.iter().any(|b| a.overlaps(b)))
}

/// A relation of what both span; what is empty lies nowhere.
fn both(a: Spans<'_>, b: Spans<'_>, holds: fn(&Span, &Span) -> bool) -> bool {
    matches!((a.hull(), b.hull()), (Some(a), Some(b)) if holds(&a, &b))
}

fn before(a: Spans<'_>, b: Spans<'_>) -> bool {
    both(a, b, |a, b| a.upper.order(&b.lower).is_le())
}

fn after(a: Spans<'_>, b: Spans<'_>) -> bool {
    before(b, a)
}

fn does_not_extend_right(a: Spans<'_>, b: Spans<'_>) -> bool {
    both(a, b, |a, b| a.upper.order(&b.upper).is_le())
}

fn does_not_extend_left(a: Spans<'_>, b: Spans<'_>) -> bool {
    both(a, b, |a, b| a.lower.order(&b.lower).is_ge())
}

fn adjacent(a: Spans<'_>, b: Spans<'_>) -> bool {
    both(a, b, |a, b| a.upper.order(&b.lower).is_eq() || b.upper.order(&a.lower).is_eq())
}

macro_rules! relations {
    ($($name:literal $symbol:literal $left:ident $right:ident $holds:ident;)*) => { &[$(
        operator($name, $symbol, &[$left, $right], B, |_, args| two(args, |a: Spans<'_>, b: Spans<'_>| $holds(a, b))),
    )*
        operator("range_contains_elem", "@>", &[R, E], B, |_, args| two(args, contains_value)),
        operator("multirange_contains_elem", "@>", &[M, E], B, |_, args| two(args, contains_value)),
        operator("elem_contained_by_range", "<@", &[E, R], B, |_, args| {
            two(args, |value: &Datum, a: Spans<'_>| contains_value(a, value))
        }),
        operator("elem_contained_by_multirange", "<@", &[E, M], B, |_, args| {
            two(args, |value: &Datum, a: Spans<'_>| contains_value(a, value))
        }),
    ] };
}

fn within(a: Spans<'_>, b: Spans<'_>) -> bool {
    contains(b, a)
}

/// Relations.
pub(crate) static RELATE: &[Function] = relations! {
    "range_contains" "@>" R R contains;
    "range_contains_multirange" "@>" R M contains;
    "multirange_contains_range" "@>" M R contains;
    "multirange_contains_multirange" "@>" M M contains;
    "range_contained_by" "<@" R R within;
    "range_contained_by_multirange" "<@" R M within;
    "multirange_contained_by_range" "<@" M R within;
    "multirange_contained_by_multirange" "<@" M M within;
    "range_overlaps" "&&" R R overlaps;
    "range_overlaps_multirange" "&&" R M overlaps;
    "multirange_overlaps_range" "&&" M R overlaps;
    "multirange_overlaps_multirange" "&&" M M overlaps;
    "range_before" "<<" R R before;
    "range_before_multirange" "<<" R M before;
    "multirange_before_range" "<<" M R before;
    "multirange_before_multirange" "<<" M M before;
    "range_after" ">>" R R after;
    "range_after_multirange" ">>" R M after;
    "multirange_after_range" ">>" M R after;
    "multirange_after_multirange" ">>" M M after;
    "range_overleft" "&<" R R does_not_extend_right;
    "range_overleft_multirange" "&<" R M does_not_extend_right;
    "multirange_overleft_range" "&<" M R does_not_extend_right;
    "multirange_overleft_multirange" "&<" M M does_not_extend_right;
    "range_overright" "&>" R R does_not_extend_left;
    "range_overright_multirange" "&>" R M does_not_extend_left;
    "multirange_overright_range" "&>" M R does_not_extend_left;
    "multirange_overright_multirange" "&>" M M does_not_extend_left;
    "range_adjacent" "-|-" R R adjacent;
    "range_adjacent_multirange" "-|-" R M adjacent;
    "multirange_adjacent_range" "-|-" M R adjacent;
    "multirange_adjacent_multirange" "-|-" M M adjacent;
};
