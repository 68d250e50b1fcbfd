//! Which collation values have, and what that makes of comparisons.
//!
//! While a statement is bound, COLLATE stands in its expressions as a call. One pass then derives the collations by PostgreSQL's
//! rules, takes those calls out, and *lowers* whatever compares text in a linguistic collation to a comparison of sort keys. So
//! nothing below the binder knows collations, but for the keys of indexes. The pass must run once for each tree, and is left out
//! where neither the statement nor the database has a collation.

mod exprs;
mod lower;
mod relations;
mod statements;
mod walk;

pub use lower::sort_key_of;
use sql_error::{SqlError, SqlState};
pub use walk::{ParameterCollations, Row, Walk};

const HINT: &str = "Use the COLLATE clause to set the collation explicitly.";

/// 42P22
pub fn undetermined(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::IndeterminateCollation, message).with_hint(HINT)
}
