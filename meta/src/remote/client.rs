//! What the transactional client needs of the meta group.

use std::time::Duration;

use kv::{BoxFuture, ClusterClient, LeaseHolder, MetaClient};
use proto::{
    CatalogVersion, ClusterVersion, Timestamp,
    meta::{
        Event, Job, LeaseHolders, LostShard, Nodes, Order, PinBorders, PutReplication, RangeDescriptor, Ranges,
        SetNodeState, Setting, call,
    },
};

use super::RemoteMeta;

impl MetaClient for RemoteMeta {
    fn timestamp(&self) -> BoxFuture<'_, kv::Result<Timestamp>> {
        Box::pin(self.timestamp_above(Timestamp::ZERO))
    }

    fn try_timestamps(&self, count: u64) -> Option<Timestamp> {
        self.local_timestamps(count, Timestamp::ZERO)
    }

    fn timestamps(&self, count: u64) -> BoxFuture<'_, kv::Result<Timestamp>> {
        Box::pin(self.timestamps_in_a_row(count))
    }

    fn note_timestamp(&self, timestamp: Timestamp) {
        RemoteMeta::note_timestamp(self, timestamp);
    }

    fn latest_timestamp(&self) -> Timestamp {
        self.latest_seen()
    }

    fn catalog_version(&self) -> CatalogVersion {
        self.newest_catalog_version()
    }

    fn note_catalog_version(&self, version: CatalogVersion) {
        self.note_catalog(version);
    }

    fn bump_catalog(&self) -> BoxFuture<'_, kv::Result<CatalogVersion>> {
        Box::pin(self.bump())
    }

    fn lease(&self) -> Option<u64> {
        self.inner.lease.get()?.epoch()
    }

    fn lease_clock(&self) -> Option<Duration> {
        Some(Duration::from_nanos(self.inner.lease.get()?.now_ns()))
    }

    fn lease_overdue(&self) -> Option<Duration> {
        self.inner.lease.get()?.overdue()
    }

    fn renew_lease(&self) -> BoxFuture<'_, kv::Result<u64>> {
        Box::pin(self.renew())
    }

    fn lease_holders(&self, silent: Vec<LeaseHolder>) -> BoxFuture<'_, kv::Result<Vec<LeaseHolder>>> {
        Box::pin(async { Ok(self.lease_holders(LeaseHolders { holders: silent }).await?.holders) })
    }

    fn ranges_since(&self, version: u64) -> BoxFuture<'_, kv::Result<Ranges>> {
        Box::pin(async move {
            let table = self.range_table().await?;
            Ok(Ranges { version: table.version(), ranges: table.since(version) })
        })
    }

    fn put_ranges(&self, ranges: Vec<RangeDescriptor>) -> BoxFuture<'_, kv::Result<()>> {
        Box::pin(self.put(ranges))
    }

    fn allocate_shards(&self, count: u64) -> BoxFuture<'_, kv::Result<u64>> {
        Box::pin(self.allocate(call::Body::AllocateShards(count)))
    }

    fn allocate_object_ids(&self, count: u64) -> BoxFuture<'_, kv::Result<u64>> {
        Box::pin(self.allocate(call::Body::AllocateObjectIds(count)))
    }

    fn raise_safe_point(&self, timestamp: Timestamp) -> BoxFuture<'_, kv::Result<Timestamp>> {
        Box::pin(self.report_snapshot(timestamp))
    }

    fn cluster_version(&self) -> ClusterVersion {
        self.cluster_version()
    }

    fn cluster(&self) -> &dyn ClusterClient {
        self
    }
}

impl ClusterClient for RemoteMeta {
    fn nodes(&self) -> BoxFuture<'_, kv::Result<Nodes>> {
        Box::pin(self.nodes())
    }

    fn range_reports(&self) -> BoxFuture<'_, kv::Result<Vec<RangeDescriptor>>> {
        Box::pin(self.range_reports())
    }

    fn jobs(&self) -> BoxFuture<'_, kv::Result<Vec<Job>>> {
        Box::pin(self.jobs())
    }

    fn settings(&self) -> BoxFuture<'_, kv::Result<Vec<Setting>>> {
        Box::pin(async { Ok(self.settings().await?.settings) })
    }

    fn put_setting(&self, setting: Setting) -> BoxFuture<'_, kv::Result<()>> {
        Box::pin(self.put_setting(setting.name, setting.value))
    }

    fn finalize_upgrade(&self) -> BoxFuture<'_, kv::Result<()>> {
        Box::pin(self.finalize_upgrade())
    }

    fn set_node_state(&self, set: SetNodeState) -> BoxFuture<'_, kv::Result<()>> {
        Box::pin(self.set_node_state(set))
    }

    fn put_replication(&self, put: PutReplication) -> BoxFuture<'_, kv::Result<()>> {
        Box::pin(self.put_replication(put))
    }

    fn pin_borders(&self, pin: PinBorders) -> BoxFuture<'_, kv::Result<()>> {
        Box::pin(self.pin_borders(pin))
    }

    fn order(&self, order: Order) -> BoxFuture<'_, kv::Result<u64>> {
        Box::pin(self.order(order))
    }

    fn lost_shards(&self) -> BoxFuture<'_, kv::Result<Vec<LostShard>>> {
        Box::pin(async { Ok(self.lost_shards().await?.shards) })
    }

    fn abandon_shard(&self, shard: u64) -> BoxFuture<'_, kv::Result<u64>> {
        Box::pin(self.allocate(call::Body::AbandonShard(shard)))
    }

    fn plan(&self) -> BoxFuture<'_, kv::Result<Vec<Job>>> {
        Box::pin(self.plan())
    }

    fn events(&self) -> BoxFuture<'_, kv::Result<Vec<Event>>> {
        Box::pin(self.events())
    }
}
