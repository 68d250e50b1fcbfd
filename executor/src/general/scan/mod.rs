//! Reading tables: which spans of keys, at which shards, and what the shards do with the rows.

pub(super) mod bounds;
mod figures;
mod index_scan;
mod keys;
mod partition;
mod parts;
mod shard_scan;

pub(super) use index_scan::{Entries, IndexScan};
pub(super) use parts::{Meeting, ShardScan};
pub(super) use shard_scan::ShardScanExec;
