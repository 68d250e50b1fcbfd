//! Auto-analyze: a background task that analyzes a table once enough of its rows have changed.
//!
//! The server runs it on every node. In a round, a node sums the changes that all nodes have counted and analyzes the tables that are
//! due, smallest first.
//!
//! # Invariants
//! * One node at a time runs a round, and it reads one table at a time.
//! * No lock is waited for, and none on a table or a row is taken.
//! * Tables keep their versions, so no statement fails or runs again because of a round.
//! * Once nothing is due, a node runs no further round until it counts a change or the catalog changes.
//!
//! Does not: remove old versions (shards do); analyze temporary tables.

mod batch;
mod policy;
mod worker;
