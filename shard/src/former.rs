//! Which shards this volume has ever had a replica of. A voter that it never had may begin empty on any member's word; one that
//! it had may have forgotten its votes and entries, and would give members that lag a majority of their own.

use proto::{ClusterVersion, ShardId};
use raft::log::GroupId;
use storage::{Batch, Cf};

use crate::{
    local,
    node::{Node, OpenError},
};

impl Node {
    /// Whether a replica leaves a mark when it is removed. Older binaries leave none. A node that is starting has not heard the
    /// cluster version yet, and its floor promises marks all the same.
    pub(crate) fn marks_former_replicas(&self) -> Result<bool, OpenError> {
        Ok(self.is_self_sharding() || self.former_floor()?.is_some())
    }

    fn is_self_sharding(&self) -> bool {
        self.inner.environment.oracle.cluster_version() >= ClusterVersion::SELF_SHARDING
    }

    /// Whether [`Self::set_former_floor`] is due.
    pub fn lacks_former_floor(&self) -> Result<bool, OpenError> {
        Ok(self.is_self_sharding() && self.former_floor()?.is_none())
    }

    /// Stores the highest shard of a range map that was read after the floor was found lacking. Replicas up to it may have been
    /// removed without a mark.
    pub fn set_former_floor(&self, highest: ShardId) -> Result<(), OpenError> {
        let mut batch = Batch::default();
        batch.put(Cf::Local, local::FORMER_FLOOR, highest.0.to_be_bytes());
        self.write(&batch)
    }

    /// Whether this volume is known to have had no replica of a shard.
    pub fn never_had(&self, shard: ShardId) -> Result<bool, OpenError> {
        let environment = &self.inner.environment;
        // In the order in which a removal ends and begins them, so that one under way is seen.
        if environment.raft.known_groups().contains(&GroupId(shard.0)) {
            return Ok(false);
        }
        for key in [local::tombstone(shard), local::former(shard)] {
            if environment.engine.get(Cf::Local, &key)?.is_some() {
                return Ok(false);
            }
        }
        Ok(self.former_floor()?.is_some_and(|floor| shard.0 > floor))
    }

    fn former_floor(&self) -> Result<Option<u64>, OpenError> {
        let stored = self.inner.environment.engine.get(Cf::Local, local::FORMER_FLOOR)?;
        // One that cannot be read vouches for no shard.
        Ok(stored.map(|bytes| bytes.first_chunk().map_or(u64::MAX, |floor| u64::from_be_bytes(*floor))))
    }
}
