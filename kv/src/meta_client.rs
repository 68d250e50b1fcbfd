//! What the client needs of the meta group.

use std::time::Duration;

use proto::{
    CatalogVersion, ClusterVersion, Timestamp,
    meta::{RangeDescriptor, Ranges},
};

use crate::{BoxFuture, ClusterClient, Result};

/// Timestamps that are taken at once. A millisecond has many more, so no new window is needed for them.
pub(crate) const TIMESTAMPS_MAX: u64 = 1 << 14;

/// A node that may have caches, and the epoch of its lease.
pub type LeaseHolder = proto::meta::LeaseHolder;

/// Access to the meta group: range map, timestamps, identifiers.
pub trait MetaClient: Send + Sync {
    /// A timestamp above every one handed out before, anywhere in the cluster.
    fn timestamp(&self) -> BoxFuture<'_, Result<Timestamp>>;

    /// A timestamp if one is to be had without waiting; in one process it nearly always is.
    fn try_timestamp(&self) -> Option<Timestamp> {
        self.try_timestamps(1)
    }

    /// The first of some thousand timestamps in a row at most, under the same condition.
    fn try_timestamps(&self, count: u64) -> Option<Timestamp>;

    /// The same, waiting for them.
    fn timestamps(&self, count: u64) -> BoxFuture<'_, Result<Timestamp>>;

    /// The newest timestamp that this process knows to be handed out, to whomever.
    fn latest_timestamp(&self) -> Timestamp;

    /// Takes note of one that another process knows.
    fn note_timestamp(&self, timestamp: Timestamp);

    /// The newest catalog version this process has heard of with a timestamp.
    fn catalog_version(&self) -> CatalogVersion;

    /// Takes note of a catalog version that somebody else has heard of.
    fn note_catalog_version(&self, version: CatalogVersion);

    /// Raises the catalog version before a DDL commit and answers the new one.
    fn bump_catalog(&self) -> BoxFuture<'_, Result<CatalogVersion>>;

    /// The epoch of this node's lease, unless that has expired.
    fn lease(&self) -> Option<u64>;

    /// For how long the lease has been expired; `None` if there has never been one.
    fn lease_overdue(&self) -> Option<Duration>;

    /// The clock by which the node measures its leases, which counts a suspend; `None` in a process that is no node.
    fn lease_clock(&self) -> Option<Duration>;

    /// Gets a lease, and answers its epoch.
    fn renew_lease(&self) -> BoxFuture<'_, Result<u64>>;

    /// The nodes that may have caches. The leases of the `silent` ones are not renewed for a moment, and end if they have expired.
    fn lease_holders(&self, silent: Vec<LeaseHolder>) -> BoxFuture<'_, Result<Vec<LeaseHolder>>>;

    /// The ranges that have changed after a version of the map, sorted by start key. After version 0 that is all of them.
    fn ranges_since(&self, version: u64) -> BoxFuture<'_, Result<Ranges>>;

    /// Replaces the ranges that these cover.
    fn put_ranges(&self, ranges: Vec<RangeDescriptor>) -> BoxFuture<'_, Result<()>>;

    /// Takes `count` shard ids and answers the first.
    fn allocate_shards(&self, count: u64) -> BoxFuture<'_, Result<u64>>;

    /// Takes `count` object ids (OIDs and storage ids) and answers the first.
    fn allocate_object_ids(&self, count: u64) -> BoxFuture<'_, Result<u64>>;

    /// Announces that this process needs no snapshot below this timestamp any more. Answers the timestamp of which the
    /// whole cluster has said so.
    fn raise_safe_point(&self, timestamp: Timestamp) -> BoxFuture<'_, Result<Timestamp>>;

    /// The cluster version as this process knows it.
    fn cluster_version(&self) -> ClusterVersion;

    /// What is asked by those who administer the cluster.
    fn cluster(&self) -> &dyn ClusterClient;
}
