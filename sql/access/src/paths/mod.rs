//! How the rows that a condition asks for are reached: by key, by a span of an index, by the terms of an inverted one, or by
//! reading everything.

mod in_place;
mod inverted;
mod keys;
mod postings;
mod sargable;
mod spans;

pub use in_place::{computes_in_place, needs_session_over};
pub use inverted::Inverted;
pub use keys::{Key, column_of, keys};
pub use postings::Postings;
pub use sargable::{SargablePredicates, Way, choose};
pub use spans::Access;
