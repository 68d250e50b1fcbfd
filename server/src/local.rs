//! Fragments that run at the shards of the same process: direct calls.

use fragment::{FragmentStream, FragmentTransport};
use proto::{NodeId, kv::Fragment};
use shard::Node;

/// Runs fragments at the shards of this process.
pub(crate) struct LocalFragments(pub(crate) Node);

impl FragmentTransport for LocalFragments {
    fn range_borders(&self, shard: proto::ShardId, spans: &[proto::kv::Span], ranges: usize) -> Vec<bytes::Bytes> {
        self.0.range_borders(shard, spans, ranges)
    }

    fn fragment(&self, _node: NodeId, request: Fragment) -> FragmentStream {
        self.0.fragment(request)
    }
}
