//! Reading tables: which spans of keys, at which shards, and what the shards do with the rows.

pub(crate) mod bounds;
mod exchange;
mod figures;
mod index_scan;
mod local_fragment;
mod out_of_line;
mod partition;
mod parts;
mod ranges;
mod request;
mod sequential;
mod shard_scan;

pub(crate) use bounds::paths_of;
pub(crate) use exchange::Side;
pub(crate) use index_scan::{ENTRIES, IndexScan};
pub(crate) use parts::{Meeting, ShardScan};
pub(crate) use sequential::sequential;
pub(crate) use shard_scan::{LARGE_ROWS, ShardScanExec};
