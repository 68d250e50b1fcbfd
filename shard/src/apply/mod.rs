//! Applying the log: a pure function of the shard's state and the command.
//!
//! Commands change the engine through one batch for each run of commands. They read single intents and records through the run's
//! [write sets](write_set); a command that has to read anything else that the run wrote makes the batch go out first. Every command can
//! be applied again: after a crash the log is replayed from the stored position, which is written with the last batch of a run.
//!
//! # Invariants
//! * A key has at most one intent.
//! * A transaction record that says committed or aborted never changes.
//! * No clock, random number or socket is read. A command that cannot be carried out has an outcome that says so.

mod intents;
mod load;
mod machine;
mod merge;
mod observers;
mod range;
mod records;
mod replicated_locks;
mod snapshot;
mod write_set;

pub(crate) use machine::{Machine, Shared};
pub(crate) use records::{is_swept, marked_commit};
