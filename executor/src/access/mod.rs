//! How the rows that a condition asks for are reached: by key, by a span of an index, by the terms of an inverted one, or by
//! reading everything.

mod facts;
mod in_place;
mod inverted;
mod keys;
mod postings;
mod spans;

pub(crate) use facts::{Facts, Way, choose};
pub(crate) use in_place::{computes_in_place, needs_session_over};
pub(crate) use inverted::Inverted;
pub(crate) use keys::{Key, column_of, keys};
pub(crate) use postings::Postings;
pub(crate) use spans::Access;
