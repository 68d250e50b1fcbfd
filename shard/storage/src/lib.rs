//! Storage engines: an ordered key-value store with column families, behind one trait.
//!
//! A volume has one engine, shared by its shards. Those that keep files are in the crate `engines`. [`MemoryEngine`] keeps none, and
//! [`FaultyEngine`] makes any engine fail on purpose. All pass the same [`conformance`] suite.
//!
//! Durability: writes reach the disk with the next [`Engine::flush`], all column families at one point in time. Until
//! then they are replayed from the Raft log, which is the only write-ahead log.
//!
//! Does not: know versions, transactions or shards.

mod batch;
mod blocking;
pub mod conformance;
mod engine;
mod error;
mod export;
mod faulty;
mod memory;
pub mod plain_table;
mod space;

pub use batch::{Batch, Operation};
pub use blocking::{LARGE_BYTES, blocking, blocking_if_large, disk_waits, misses_cache, waiting_for_disk};
pub use engine::{Cf, Cursor, Engine, Entry, PreparedLoad, Snapshot, Source, Span};
pub use error::{Error, Result};
pub use export::{TableFormat, export};
pub use faulty::{Fault, FaultyEngine};
pub use memory::MemoryEngine;
pub use space::DiskSpace;
