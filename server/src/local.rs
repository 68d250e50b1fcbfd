//! Fragments that run at the shards of the same process: direct calls.

use fragment::{FragmentStream, FragmentTransport};
use proto::{NodeId, kv::Fragment};
use shard::Node;

/// Runs fragments at the shards of this process.
pub(crate) struct LocalFragments(pub(crate) Node);

impl FragmentTransport for LocalFragments {
    fn blocks(&self, shard: proto::ShardId, spans: &[proto::kv::Span]) -> Vec<(bytes::Bytes, u64)> {
        self.0.blocks(shard, spans)
    }

    fn fragment(&self, _node: NodeId, request: Fragment) -> FragmentStream {
        self.0.fragment(request)
    }
}
