//! Functions, operators and aggregates on ranges and multiranges.
//!
//! Both are seen as spans in ascending order, of which a range has at most one, so that each relation is written once for
//! all pairs of the two kinds.

mod aggregate;
mod build;
mod combine;
mod inspect;
mod relate;

pub(crate) use aggregate::AGGREGATES;
pub use build::range_constructor;
pub(crate) use build::{CONSTRUCTORS, DISTANCES, MULTIRANGES};
pub(crate) use combine::COMBINE;
pub(crate) use inspect::INSPECT;
pub(crate) use relate::RELATE;
use types::{
    Datum, Extended,
    extended::{Range, Span},
};

use crate::value::Arg;

/// A range or multirange as an argument.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Spans<'a>(pub(super) &'a [Span]);

impl<'a> Arg<'a> for Spans<'a> {
    fn get(datum: &'a Datum) -> Option<Self> {
        match datum {
            Datum::Extended(Extended::Range(range)) => Some(Self(range.span().map_or(&[], std::slice::from_ref))),
            Datum::Extended(Extended::Multirange(ranges)) => Some(Self(ranges.spans())),
            _ => None,
        }
    }
}

impl Spans<'_> {
    /// Where the first begins and the last ends; `None` if there is nothing.
    fn hull(self) -> Option<Span> {
        Some(self.0.first()?.hull(self.0.last()?))
    }
}

/// A range of the type of another.
fn like(range: &Range, span: Option<Span>) -> Range {
    Range::new(types::extended::type_of(range), span)
}
