//! PostgreSQL's logical replication: slots, the change feed, and the messages of both ends.
//!
//! There is no log with every commit. The feed reads the journals that transactions have committed from all shards, and makes LSNs
//! of their timestamps. A position `p` says that every commit below `p` has been sent.
//!
//! Does not: read or write a client's socket (the frontend does), or apply changes (`sharddb-jobs` does).

#![allow(clippy::disallowed_methods, reason = "streams tell the time; nothing here is applied by a state machine")]

pub mod command;
mod feed;
pub mod messages;
pub mod pgoutput;
mod publisher;
pub mod slots;
pub mod stream;

pub use feed::{Feed, FeedRequest, Format, Limits, Output, read_changes};
pub use publisher::{Publisher, RemoteTable};

/// An LSN as PostgreSQL writes it.
pub fn show_lsn(lsn: u64) -> String {
    format!("{:X}/{:X}", lsn >> 32, lsn as u32)
}

pub fn parse_lsn(text: &str) -> Option<u64> {
    let (high, low) = text.split_once('/')?;
    Some(u64::from(u32::from_str_radix(high, 16).ok()?) << 32 | u64::from(u32::from_str_radix(low, 16).ok()?))
}

/// The protocol counts microseconds since 2000.
fn protocol_time(unix_micros: i64) -> i64 {
    unix_micros - 946_684_800_000_000
}

fn malformed() -> sql_error::SqlError {
    sql_error::SqlError::new(sql_error::SqlState::ProtocolViolation, "invalid logical replication message")
}
