//! What a statement needs to be allowed.

use catalog::rights::Privileges;
use types::Oid;

/// One use of an object by a statement, and the privileges that it takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Access {
    /// Which object.
    pub object: Oid,
    /// Whose privileges count: the owner's of the view that it stands in, or those of whoever runs the statement.
    pub role: Option<Oid>,
    /// What it takes.
    pub wanted: Privileges,
    /// Columns that are read, by `attnum`; none where only rows are counted.
    pub selected: Vec<u16>,
    /// Columns that an INSERT gives values for.
    pub inserted: Vec<u16>,
    /// Columns that an UPDATE sets; none for a row lock.
    pub updated: Vec<u16>,
}
