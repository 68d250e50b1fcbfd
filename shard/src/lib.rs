//! Node side of the data: shards with versions, intents and locks, each replicated by a Raft group.
//!
//! [`Node::execute`] carries out the requests of the transactional client. A [`Node`] hosts the shards of one volume;
//! they share its engine, whose keys are those of the one key space, and its lock table.
//!
//! # Life of a one-phase commit
//! 1. `Replica::commit` latches the written keys, which fixes a commit timestamp above every read.
//! 2. It checks that each key's lock is still held and, for SERIALIZABLE, that no span read has changed.
//! 3. The command goes through the Raft log: written and synced with those of other groups.
//! 4. `Machine::apply` writes the versions and the log position in one batch, then releases the latches and the locks.
//! 5. The proposal's outcome answers the request.
//!
//! Does not: know tables beyond the first four bytes of a key; coordinate transactions (the client does).

mod admission;
mod affinity;
mod apply;
mod as_of;
mod bloom_filter;
mod bucket_scan;
mod changes;
mod checks;
mod checksum;
mod closed_timestamp;
mod cold_reads;
mod columnar;
mod deletions;
mod export;
mod former;
mod founding;
mod fragment;
mod handover;
mod high_water;
mod histogram;
mod housekeeping;
mod intent_keys;
mod intent_resolution;
mod journal_tails;
mod large;
mod latches;
mod liveness;
mod load;
mod load_report;
mod local;
mod locking;
mod locks;
mod merge;
mod min_commit;
mod mvcc;
mod neighbours;
mod node;
mod parallel_commit;
mod piggyback;
mod range_cache;
mod rank;
mod read;
mod read_leases;
mod read_markers;
mod recent_commits;
mod records;
mod replica;
mod replica_gc;
mod replicas;
mod replicated_locks;
mod requests;
mod salvage;
mod scan_spans;
mod serving;
mod span_resolution;
mod split;
mod split_keys;
mod standby;
mod traced;
mod traffic;
mod uncancellable;
mod usage;
mod write;

pub use columnar::ColumnarDisk;
pub use liveness::CoordinatorLiveness;
pub use locks::LongWait;
pub use mvcc::{Direction, VersionCursor};
pub use node::{Environment, Node, NodeStatistics, OpenError, Oracle, OtherShards};
pub use replica_gc::Suspect;
pub use salvage::{Salvage, Salvaged, Survey, Survivor};
pub use standby::{ClosedShard, Standby};
