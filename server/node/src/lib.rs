//! A node put together from its layers: Raft groups, meta group, shards, client, and the tasks that keep it a node among
//! others. The server gives it sockets, files and clocks; the simulation gives it simulated ones.
//!
//! [`Hub`] is what a node does with the calls of others, [`Layers`] is the running node, [`Peers`] is what it knows of the
//! others.
//!
//! Does not: open sockets; read clocks; know SQL.

mod catch_up;
mod debounce;
mod empty_shards;
mod heartbeat;
mod hub;
mod layers;
mod local;
mod merge_recovery;
mod meta_member;
mod meta_survey;
mod missing;
mod mover;
mod orphaned_locks;
mod peers;
mod replica_gc;
mod unpublished;
mod waits;

pub use hub::Hub;
pub use layers::{FIRST_NODE, Layers, Place, StartError};
pub use local::{LocalTransport, NobodyElse};
pub use peers::Peers;
