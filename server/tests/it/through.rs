//! The meta group as another client of the same process reaches it.

use std::time::Duration;

use kv::{BoxFuture, Client, ClusterClient, LeaseHolder, MetaClient, Result};
use proto::{
    CatalogVersion, ClusterVersion, Timestamp,
    meta::{RangeDescriptor, Ranges},
};

/// Asks what a client asks.
pub(crate) struct Through(pub(crate) Client);

impl MetaClient for Through {
    fn timestamp(&self) -> BoxFuture<'_, Result<Timestamp>> {
        self.0.meta().timestamp()
    }

    fn try_timestamps(&self, count: u64) -> Option<Timestamp> {
        self.0.meta().try_timestamps(count)
    }

    fn timestamps(&self, count: u64) -> BoxFuture<'_, Result<Timestamp>> {
        self.0.meta().timestamps(count)
    }

    fn note_timestamp(&self, timestamp: Timestamp) {
        self.0.meta().note_timestamp(timestamp);
    }

    fn latest_timestamp(&self) -> Timestamp {
        self.0.meta().latest_timestamp()
    }

    fn catalog_version(&self) -> CatalogVersion {
        self.0.meta().catalog_version()
    }

    fn note_catalog_version(&self, version: CatalogVersion) {
        self.0.meta().note_catalog_version(version);
    }

    fn bump_catalog(&self) -> BoxFuture<'_, Result<CatalogVersion>> {
        self.0.meta().bump_catalog()
    }

    fn lease(&self) -> Option<u64> {
        self.0.meta().lease()
    }

    fn lease_clock(&self) -> Option<Duration> {
        self.0.meta().lease_clock()
    }

    fn lease_overdue(&self) -> Option<Duration> {
        self.0.meta().lease_overdue()
    }

    fn renew_lease(&self) -> BoxFuture<'_, Result<u64>> {
        self.0.meta().renew_lease()
    }

    fn lease_holders(&self, silent: Vec<LeaseHolder>) -> BoxFuture<'_, Result<Vec<LeaseHolder>>> {
        self.0.meta().lease_holders(silent)
    }

    fn ranges_since(&self, version: u64) -> BoxFuture<'_, Result<Ranges>> {
        self.0.meta().ranges_since(version)
    }

    fn put_ranges(&self, ranges: Vec<RangeDescriptor>) -> BoxFuture<'_, Result<()>> {
        self.0.meta().put_ranges(ranges)
    }

    fn allocate_shards(&self, count: u64) -> BoxFuture<'_, Result<u64>> {
        self.0.meta().allocate_shards(count)
    }

    fn allocate_object_ids(&self, count: u64) -> BoxFuture<'_, Result<u64>> {
        self.0.meta().allocate_object_ids(count)
    }

    fn raise_safe_point(&self, timestamp: Timestamp) -> BoxFuture<'_, Result<Timestamp>> {
        self.0.meta().raise_safe_point(timestamp)
    }

    fn cluster_version(&self) -> ClusterVersion {
        self.0.cluster_version()
    }

    fn cluster(&self) -> &dyn ClusterClient {
        self.0.meta().cluster()
    }
}
