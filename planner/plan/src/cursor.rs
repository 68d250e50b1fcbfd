//! Bound statements about cursors.

use crate::Query;

/// DECLARE name CURSOR.
#[derive(Clone, Debug)]
pub struct DeclareCursor {
    /// Its name.
    pub name: String,
    /// The query string that it stands in, for `pg_cursors`.
    pub text: String,
    /// The query.
    pub query: Query,
    /// BINARY: its rows are sent in binary form.
    pub binary: bool,
    /// SCROLL (true), NO SCROLL (false) or neither.
    pub scroll: Option<bool>,
    /// WITH HOLD.
    pub hold: bool,
}

/// Which rows FETCH and MOVE go to. Counts may be negative, which turns the direction round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchDirection {
    /// FORWARD n, NEXT; `None` is ALL.
    Forward(Option<i64>),
    /// BACKWARD n, PRIOR; `None` is ALL.
    Backward(Option<i64>),
    /// ABSOLUTE n, FIRST, LAST: one row, counted from the first, or from the last if negative.
    Absolute(i64),
    /// RELATIVE n: one row, counted from the present one.
    Relative(i64),
}
