//! Requests to the own node stay calls; the others go to the other nodes.

use std::sync::Arc;

use ::kv::{BoxFuture, Transport};
use fragment::{FragmentStream, FragmentTransport};
use proto::{NodeId, kv};

use crate::{Nodes, PeerState};

/// This node and the others. Cheap to clone.
#[derive(Clone)]
pub struct NearAndFar {
    near: Arc<dyn Transport>,
    near_fragments: Arc<dyn FragmentTransport>,
    far: Nodes,
}

impl NearAndFar {
    /// `near` and `near_fragments` carry what is meant for `far.own()`.
    pub fn new(near: Arc<dyn Transport>, near_fragments: Arc<dyn FragmentTransport>, far: Nodes) -> Self {
        Self { near, near_fragments, far }
    }
}

impl Transport for NearAndFar {
    fn others(&self) -> Vec<NodeId> {
        self.far.known()
    }

    fn is_connected(&self, node: NodeId) -> bool {
        matches!(self.far.state(node), PeerState::Up)
    }

    fn call<'a>(&'a self, node: NodeId, mut request: kv::Request) -> BoxFuture<'a, kv::Response> {
        if node == self.far.own() {
            return self.near.call(node, request);
        }
        if let Some(header) = &mut request.header {
            header.share = governor::current_share();
        }
        self.far.call(node, request)
    }
}

impl FragmentTransport for NearAndFar {
    fn blocks(&self, shard: proto::ShardId, spans: &[proto::kv::Span]) -> Vec<(bytes::Bytes, u64)> {
        self.near_fragments.blocks(shard, spans)
    }

    fn fragment(&self, node: NodeId, request: kv::Fragment) -> FragmentStream {
        if node == self.far.own() {
            self.near_fragments.fragment(node, request)
        } else {
            self.far.fragment(node, request)
        }
    }
}
