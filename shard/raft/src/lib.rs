//! Consensus: many Raft groups on one volume, with one shared log.
//!
//! [`RaftHost`] runs the groups, [`Group::propose`] replicates a command, [`StateMachine`] is what a group applies its
//! commands to, and [`log::SharedLog`] keeps the entries of all groups. openraft does the protocol; nobody outside this
//! crate sees its types.
//!
//! Does not: know what commands mean; read the state machines' data.

mod append_batching;
mod compaction;
mod election;
mod env;
mod error;
mod exchange;
mod flush;
mod flushed;
mod group;
mod host;
mod inbox;
mod lease;
mod link;
pub mod log;
mod log_lengths;
mod members;
mod predecessor;
mod removal;
mod replica;
mod retention;
mod room;
mod salvage;
mod snapshot;
mod split_bootstrap;
mod stall;
mod state_machine;
mod store;
mod support;
mod ticker;
mod transfer;
mod transport;
mod types;
mod wire;

pub use env::{Blocking, Env, MonotonicClock, TokioClock};
pub use error::Error;
pub use group::{Group, PROPOSAL_BYTES_MAX};
pub use host::RaftHost;
pub use members::{Members, Progress};
pub use removal::LogEnd;
pub use replica::Leadership;
pub use salvage::{Replayed, sole_voter_bootstrap, sole_voter_position};
pub use split_bootstrap::Written;
pub use state_machine::{Capture, Fatal, StateMachine};
pub use transfer::PAYLOAD_BYTES_MAX as TRANSFER_PAYLOAD_BYTES_MAX;
pub use transport::{NoPeers, SNAPSHOT_CHUNK_BYTES, Transport, TransportError};
pub use types::{Committed, bootstrap_position};
