//! Empty shards that the range map has put on this node, in the place of abandoned ones.

use std::{collections::HashSet, time::Duration};

use kv::Client;
use meta::{RemoteMeta, placement::EMPTY};
use proto::{NodeId, ShardId, kv as wire};
use shard::Node;

/// Time between looks. Each is a walk over the range map in memory, and whoever has abandoned a shard waits for one.
const INTERVAL: Duration = Duration::from_secs(1);

/// Founds such shards.
pub(crate) struct EmptyShards {
    pub(crate) node: Node,
    pub(crate) client: Client,
    pub(crate) meta: RemoteMeta,
    pub(crate) own: NodeId,
}

impl EmptyShards {
    /// Works for as long as the task runs.
    pub(crate) async fn found(self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if let Err(reason) = self.found_due().await {
                tracing::warn!(reason, "could not make the empty shard that replaces an abandoned one");
            }
        }
    }

    /// Shards of which this node is to have the only replica, and has none.
    fn absent(&self) -> HashSet<ShardId> {
        let map = self.client.ranges();
        let mut absent: HashSet<_> =
            map.all().filter(|route| *route.replicas == [self.own]).map(|route| route.shard).collect();
        if !absent.is_empty() {
            self.node.shards().iter().for_each(|shard| _ = absent.remove(shard));
        }
        absent
    }

    async fn found_due(&self) -> Result<(), String> {
        let absent = self.absent();
        if absent.is_empty() {
            return Ok(());
        }
        for range in self.meta.ranges().await.map_err(|error| error.to_string())? {
            if range.state == EMPTY && range.replicas == [self.own.0] && absent.contains(&ShardId(range.shard)) {
                let range = wire::Range {
                    shard: range.shard,
                    span: Some(wire::Span { start: range.start, end: range.end }),
                    epoch: range.epoch,
                    replicas: range.replicas,
                    automatic: range.automatic,
                    read_only: range.read_only,
                    ..wire::Range::default()
                };
                self.node.found_empty(range).await.map_err(|error| error.to_string())?;
            }
        }
        Ok(())
    }
}
