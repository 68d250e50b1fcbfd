//! The part of [`Host`](super::Host) for sequences.

use proto::SqlResult;
use types::Oid;

/// Sequences as the session uses them.
pub trait Sequences {
    /// `nextval`.
    fn next_value(&self, sequence: Oid) -> SqlResult<i64>;
    /// `currval`, or `lastval` without a sequence.
    fn current_value(&self, sequence: Option<Oid>) -> SqlResult<i64>;
    /// The sequence that `lastval` tells of.
    fn last_sequence(&self) -> Option<Oid> {
        None
    }
    /// `setval`.
    fn set_value(&self, sequence: Oid, value: i64, called: bool) -> SqlResult<i64>;
}
