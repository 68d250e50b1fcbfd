//! Describing shards and removing data: what DDL and housekeeping ask of the cluster.

use proto::{
    ClusterVersion, NodeId, ShardId, Timestamp, TxnId,
    kv::{self, request, response},
    meta::RangeDescriptor,
};
use sql_error::SqlState;

use crate::{Attempts, Client, Error, Result, client::Routed};

impl Client {
    /// 55000 while a node of the cluster may not know what `what` needs.
    pub fn require_version(&self, version: ClusterVersion, what: &str) -> Result<()> {
        if self.cluster_version() >= version {
            return Ok(());
        }
        let message = format!("{what} is not possible until every node of the cluster is upgraded");
        Err(Error::Refused { state: SqlState::ObjectNotInPrerequisiteState, message })
    }

    /// What a node says of one of its shards.
    #[boxed::future]
    pub async fn describe_shard(&self, node: NodeId, shard: ShardId) -> Result<kv::ShardDescription> {
        let header = kv::Header { shard: shard.0, ..kv::Header::default() };
        match self.exchange(node, header, request::Body::Describe(kv::Describe {})).await {
            Some(response::Body::Description(description)) => Ok(description),
            Some(response::Body::Failure(kv::Failure { kind: Some(kind) })) => Err(Error::from_failure(kind)),
            _ => Err(crate::client::unexpected("Describe")),
        }
    }

    pub(crate) async fn describe(&self, node: NodeId, shard: ShardId) -> Result<RangeDescriptor> {
        let description = self.describe_shard(node, shard).await?;
        descriptor(description).ok_or_else(|| crate::client::unexpected("Describe"))
    }

    /// Drops versions below `safe_ts` that no snapshot at or above it sees, on every shard.
    #[boxed::future]
    pub async fn collect_garbage(&self, safe_ts: Timestamp) -> Result<()> {
        let routes: Vec<_> = self.ranges().all().cloned().collect();
        for route in &routes {
            let body = request::Body::CollectGarbage(kv::CollectGarbage { safe_ts: safe_ts.0 });
            // A shard that moved meanwhile is visited the next time.
            self.send(route, TxnId::default(), body).await?;
        }
        Ok(())
    }

    /// Removes every version in a span that nothing refers to any more.
    #[boxed::future]
    pub async fn delete_range(&self, span: kv::Span) -> Result<()> {
        let mut rest = Some(span);
        let mut attempts = Attempts::default();
        while let Some(span) = rest.take() {
            let (route, part) = self.ranges().routes(&span).swap_remove(0);
            let body = request::Body::DeleteRange(kv::DeleteRange { span: Some(part.clone()) });
            match self.send(&route, TxnId::default(), body).await? {
                Routed::Done(_) => {
                    let done = part.end.is_empty() || (!span.end.is_empty() && part.end >= span.end);
                    rest = (!done).then(|| kv::Span { start: part.end, end: span.end });
                }
                Routed::Stale(reason) => {
                    self.reroute(&mut attempts, reason).await?;
                    rest = Some(span);
                }
            }
        }
        Ok(())
    }
}

/// The range map's record of a shard, as one of its replicas describes it.
pub(crate) fn descriptor(description: kv::ShardDescription) -> Option<RangeDescriptor> {
    let range = description.range?;
    let span = range.span.unwrap_or_default();
    Some(RangeDescriptor {
        shard: range.shard,
        start: span.start,
        end: span.end,
        epoch: range.epoch,
        replicas: range.replicas,
        state: "active".to_owned(),
        automatic: range.automatic,
        read_only: range.read_only,
        learners: description.learners,
        leader: description.leader_node,
        ..RangeDescriptor::default()
    })
}
