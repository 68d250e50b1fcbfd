//! What statements answer: command tags, streams of rows, and cursors over them.
//!
//! None of it borrows the session, which may run other statements while a portal or a cursor is open.

#![allow(clippy::disallowed_methods, reason = "streams have deadlines; nothing here is applied by a state machine")]

pub mod copy_writer;
mod rows;
mod served;
mod tag;
mod walk;

pub use rows::{Executed, RowBatch, RowStream};
pub use served::Served;
pub use tag::CommandTag;
pub use walk::Walk;
