//! The SQL corpus and its runner: files of statements with their expected results, checked against a running server.
//!
//! Two formats are read: `.slt`, that of the `sqllogictest` crate, in which `corpus/` is written, and `.test`, SQLite's
//! original. [`Options`] is the command line, [`test_corpus`] the entry point for `cargo test`. The server's other
//! tests share [`Server`] and the client in [`raw`].
//!
//! # Invariants
//! * Every file runs in a new database of its own.
//! * The server is reached through the PostgreSQL protocol only, so PostgreSQL itself can take its place.
//!
//! Does not: link the server, or build it.

mod alternation;
mod command;
mod compare;
mod database;
mod error;
mod files;
mod pool;
pub mod raw;
mod server;
mod slt;
mod sqlite;
mod suite;
mod tally;

pub use command::Options;
pub use error::Error;
pub use server::Server;
pub use suite::test_corpus;
pub use tally::Counts;
