//! The part of [`Host`](super::Host) for sequences.

use sql_error::SqlResult;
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
    /// The last value that any session has taken; `None` before the first (`pg_sequence_last_value`).
    fn last_value(&self, sequence: Oid) -> SqlResult<Option<i64>> {
        let _ = sequence;
        Err(sql_error::SqlError::unsupported("positions of sequences without storage"))
    }
    /// `setval`.
    fn set_value(&self, sequence: Oid, value: i64, called: bool) -> SqlResult<i64>;
}
