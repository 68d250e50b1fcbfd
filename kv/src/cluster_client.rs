//! Looking after the cluster: nodes, placement, cluster settings.

use proto::meta::{
    Event, Job, LostShard, Nodes, Order, PinBorders, PutReplication, RangeDescriptor, SetNodeState, Setting,
};

use crate::{BoxFuture, Result};

/// Access to what the meta group knows besides the range map, for those who administer a cluster.
pub trait ClusterClient: Send + Sync {
    /// Every node, with what is known of it.
    fn nodes(&self) -> BoxFuture<'_, Result<Nodes>>;

    /// The range map sorted by start key, with the leaders and loads last heard of.
    fn range_reports(&self) -> BoxFuture<'_, Result<Vec<RangeDescriptor>>>;

    /// Changes of placement under way or ended not long ago.
    fn jobs(&self) -> BoxFuture<'_, Result<Vec<Job>>>;

    /// The cluster settings that are set.
    fn settings(&self) -> BoxFuture<'_, Result<Vec<Setting>>>;

    /// Sets a cluster setting, or resets it.
    fn put_setting(&self, setting: Setting) -> BoxFuture<'_, Result<()>>;

    /// Raises a cluster version that nodes hold. Refused unless every member is live and knows the newest one.
    fn finalize_upgrade(&self) -> BoxFuture<'_, Result<()>>;

    /// Drains or decommissions a node, or takes it back.
    fn set_node_state(&self, set: SetNodeState) -> BoxFuture<'_, Result<()>>;

    /// Sets the replication factor and placement rule of the ranges in a span.
    fn put_replication(&self, put: PutReplication) -> BoxFuture<'_, Result<()>>;

    /// Pins borders between shards, or lets them be merged away.
    fn pin_borders(&self, pin: PinBorders) -> BoxFuture<'_, Result<()>>;

    /// Gives placement an order; answers the number of the job that it has started, if any.
    fn order(&self, order: Order) -> BoxFuture<'_, Result<u64>>;

    /// The shards that have no replica left, in key order.
    fn lost_shards(&self) -> BoxFuture<'_, Result<Vec<LostShard>>>;

    /// Replaces such a shard by an empty one; answers its id.
    fn abandon_shard(&self, shard: u64) -> BoxFuture<'_, Result<u64>>;

    /// What placement would do from now on, if nothing changed.
    fn plan(&self) -> BoxFuture<'_, Result<Vec<Job>>>;

    /// The latest changes of placement, the oldest first.
    fn events(&self) -> BoxFuture<'_, Result<Vec<Event>>>;
}
