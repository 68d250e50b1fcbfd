//! Locking the rows that a statement has found, and looking at what others have made of them meanwhile.
//!
//! Changes and SELECT … FOR UPDATE share both ways: [`target`] for the rows of one table that a condition chooses, and [`recheck`] for
//! the rows behind a query's result.

mod by_key;
mod recheck;
mod select;
mod target;

pub use by_key::LockedSelect;
pub use recheck::{KeptPlans, KeyedRow, Locker, LockingQuery, Reading, Suspended, TableLock, key_in};
pub(crate) use select::rows_taken_of;
pub use select::{LOCK_ROWS, Then, has_window, locked_rows, locked_with_keys};
pub(crate) use target::{Candidate, StoredRow, concurrent_change};
pub use target::{LockRequest, TargetPlan};
