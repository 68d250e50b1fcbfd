//! A transaction from its beginning to its end, with all that waits for that end.

pub(super) mod constraints;
pub(super) mod control;
pub(super) mod exported_snapshots;
pub(super) mod listening;
pub(super) mod pending_changes;
pub(super) mod temporary;
pub(super) mod timeout;
pub(super) mod transaction;
pub(super) mod two_phase;
