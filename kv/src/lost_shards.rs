//! Shards that have no replica left: which they are, which keys can be reached without them, and abandoning them.

use proto::{ClusterVersion, ShardId, kv::Span, meta::LostShard};

use crate::{Client, Result, Route};

impl Client {
    /// The shards whose voters are all down, and dead or decommissioned; in key order.
    #[boxed::future]
    pub async fn lost_shards(&self) -> Result<Vec<LostShard>> {
        if self.cluster_version() < ClusterVersion::DISASTER_RECOVERY {
            return Ok(Vec::new());
        }
        self.meta().cluster().lost_shards().await
    }

    /// False if one of a shard's replicas is in this process or at a node that it is connected to.
    pub fn may_be_lost(&self, route: &Route) -> bool {
        !route.replicas.iter().any(|node| self.is_near(*node) || self.inner.transport.is_connected(*node))
    }

    /// Replaces a lost shard by an empty one, and waits until that serves.
    #[boxed::future]
    pub async fn abandon_shard(&self, shard: ShardId) -> Result<()> {
        self.require_version(ClusterVersion::DISASTER_RECOVERY, "abandoning a shard")?;
        let empty = ShardId(self.meta().cluster().abandon_shard(shard.0).await?);
        self.shard_at_leader(empty).await.map(drop)
    }
}

/// The parts of a span that lie in none of some lost shards, which are in key order.
pub fn reachable_parts(span: &Span, lost: &[LostShard]) -> Vec<Span> {
    let (mut parts, mut start) = (Vec::new(), span.start.clone());
    for shard in lost.iter().filter(|shard| is_partly_in(span, shard)) {
        if start < shard.start {
            parts.push(Span { start, end: shard.start.clone() });
        }
        if shard.end.is_empty() || (!span.end.is_empty() && span.end <= shard.end) {
            return parts;
        }
        start = shard.end.clone();
    }
    parts.push(Span { start, end: span.end.clone() });
    parts
}

/// Whether a span has keys in a lost shard.
pub fn is_partly_in(span: &Span, shard: &LostShard) -> bool {
    (shard.end.is_empty() || span.start < shard.end) && (span.end.is_empty() || shard.start < span.end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_shards_are_cut_out_of_a_span() {
        let span = |start: &'static str, end: &'static str| Span { start: start.into(), end: end.into() };
        let lost = [("c", "e"), ("e", "g"), ("x", "")].map(|(start, end)| LostShard {
            start: start.into(),
            end: end.into(),
            ..LostShard::default()
        });
        assert_eq!(reachable_parts(&span("a", "c"), &lost), [span("a", "c")]);
        assert_eq!(reachable_parts(&span("d", "g"), &lost), []);
        assert_eq!(reachable_parts(&span("d", "h"), &lost), [span("g", "h")]);
        assert_eq!(reachable_parts(&span("", ""), &lost), [span("", "c"), span("g", "x")]);
    }
}
