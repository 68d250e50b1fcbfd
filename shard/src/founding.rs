//! Founding the empty shard that the range map has put in the place of a lost one.

use prost::Message;
use proto::{ShardId, kv};
use raft::log::GroupId;
use storage::{Batch, Cf};

use crate::{
    local,
    node::{Node, OpenError},
};

impl Node {
    /// Starts a shard without data, with this volume as its only voter. Answers false, and changes nothing, if the volume has or
    /// has had a replica of it, or still has another one among its keys.
    #[boxed::future]
    pub async fn found_empty(&self, range: kv::Range) -> Result<bool, OpenError> {
        let (environment, shard) = (&self.inner.environment, ShardId(range.shard));
        assert_eq!(range.replicas, [environment.raft.node()], "only its one voter founds a shard");
        {
            let _one_at_a_time = self.inner.starting.lock().await;
            for key in [local::descriptor(shard), local::tombstone(shard), local::former(shard)] {
                if environment.engine.get(Cf::Local, &key)?.is_some() {
                    return Ok(false);
                }
            }
            if environment.raft.known_groups().contains(&GroupId(shard.0)) || self.overlapping(&range)?.is_some() {
                return Ok(false);
            }
            let mut batch = Batch::default();
            batch.put(Cf::Local, local::descriptor(shard), range.encode_to_vec());
            batch.put(Cf::Local, local::position(shard), raft::sole_voter_bootstrap(environment.raft.node()));
            self.write(&batch)?;
        }
        self.start_known().await.map(|()| true)
    }
}
