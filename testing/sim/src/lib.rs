//! A whole cluster in one thread: the layers of real nodes over simulated networks, disks and clocks.
//!
//! A simulation founds a cluster, lets clients work while things go wrong, mends everything and checks what the clients saw
//! and what the nodes hold. Nothing happens beside one runtime with a paused clock, and all randomness comes from the seed,
//! so the same seed does the same.
//!
//! # What goes wrong
//! * Nodes crash at any moment and start again: the log keeps what was synced, with the last sync perhaps torn, the engine
//!   what was flushed and a part of what came after.
//! * Messages are lost, delayed, overtake others; nodes hear nothing of each other, or only in one direction.
//! * Wall clocks jump; monotonic clocks run at rates of their own; some disks are slow.
//! * Volumes fail, or get a block that cannot be read and are replaced.
//! * Meanwhile shards are cut, replicas and leaders move, logs are shortened so that snapshots are needed.
//!
//! The clients are [`Workloads`]: [`KeyValueWorkloads`] here, and those of SQL in a crate above, which an edit below SQL need not wait for.
//!
//! Does not: simulate full disks; find races of threads.

mod check;
mod clock;
mod cluster;
mod describe;
mod endpoint;
mod engine;
mod faults;
mod fragments;
pub mod harness;
mod machine;
mod medium;
mod network;
mod panics;
mod random;
mod regions;
mod repair;
mod run;
mod scripted;
mod system_time;
mod trace;
mod workload;

pub use cluster::{Cluster, Layout};
pub use machine::{COLUMNAR_BYTES, Session};
pub use run::Workloads;
pub use scripted::Mishap;
pub use workload::{
    all::KeyValueWorkloads, many_nodes::ManyNodesWorkloads, read_mostly::ReadMostlyWorkloads,
    regional::RegionalWorkloads,
};
