//! Access paths: how the rows of one table that conditions ask for are reached. Every kind of statement chooses here.
//!
//! [`Paths`] finds what each index can do with the conditions. That needs no values, so it is done once for a plan. When the values
//! are known it chooses a [`Path`]: spans of one index, perhaps in a wanted order, or a search that unites and intersects several.
//! A [`Cursor`] reads a path. A condition that names a whole unique key needs no choice, and is a [`Point`].

mod candidates;
mod choice;
mod cursor;
mod in_place;
mod inverted;
mod keys;
mod nearest;
mod order;
mod patterns;
mod point;
mod postings;
mod predicates;
mod ranges;
mod search;
mod selectivity;

pub use candidates::{Answered, Paths};
pub use choice::{FETCH_COST, Path, Search};
pub use cursor::{Batch, Cursor, Entry, Round, fetch, fill};
pub use in_place::{computes_in_place, needs_session_over};
pub use keys::Indexed;
pub use nearest::{Candidates, Nearest, VectorSearch};
pub use point::Point;
pub use postings::Postings;
