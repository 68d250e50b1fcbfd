//! The public key-value API, `sharddb.kv.v1`.
//!
//! A key-value shard is a table with a key range of its own, and a call is a statement on it. So replication, placement, backups,
//! privileges and quotas need nothing of their own.
//!
//! # Invariants
//! * Entries are read and written only over a connection that has passed the server's own authentication.
//! * A shard's state is the name of its table. Only `lifecycle` gives such names.

mod error;
mod go_away;
mod lifecycle;
mod limits;
mod listener;
mod pool;
mod service;
mod store;

/// The generated messages and service.
#[allow(clippy::too_many_lines, reason = "generated")]
pub mod v1 {
    tonic::include_proto!("sharddb.kv.v1");

    pub(crate) const DESCRIPTORS: &[u8] = tonic::include_file_descriptor_set!("descriptors");
}

pub use limits::{BATCH_ENTRIES_MAX, MESSAGE_BYTES_MAX, check_entry};
pub use listener::{Listener, Readiness};
pub use store::{Access, Range, Store};
pub use tonic::Status;
