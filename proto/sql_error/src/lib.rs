//! Errors and notices as a client of PostgreSQL sees them, with their SQLSTATEs.
//!
//! Nearly every crate depends on this one, so it depends on none and knows no [cause](SqlError::cause).

mod error;
mod notice;
mod sqlstate;

pub use error::{ErrorFields, SqlError, SqlResult};
pub use notice::{Notice, Severity};
pub use sqlstate::SqlState;
