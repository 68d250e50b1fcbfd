//! Fragments over the simulated network. Each part of an answer is a call of its own, so a stream can break between any two.

use bytes::Bytes;
use fragment::{FragmentError, FragmentStream, FragmentTransport};
use futures::{StreamExt, TryStreamExt, stream};
use node::Hub;
use proto::{
    NodeId, ShardId,
    kv::{Fragment, Span, failure::Kind},
};

use crate::endpoint::{Endpoint, Ways};

impl FragmentTransport for Ways {
    fn blocks(&self, shard: ShardId, spans: &[Span]) -> Vec<(Bytes, u64)> {
        self.near.blocks(shard, spans)
    }

    fn fragment(&self, node: NodeId, request: Fragment) -> FragmentStream {
        if node.0 == self.far.node {
            return self.near.fragment(request);
        }
        stream::once(open(self.far.clone(), node, request)).try_flatten().boxed()
    }
}

fn broken(node: NodeId) -> FragmentError {
    FragmentError::Refused(Kind::Ambiguous(format!("the link to {node} has ended")))
}

async fn open(own: Endpoint, node: NodeId, request: Fragment) -> Result<FragmentStream, FragmentError> {
    let opened = own.call(node.0, "fragment".to_owned(), |hub: Hub| std::future::ready(hub.fragment(request))).await;
    let parts = opened.map_err(|_| broken(node))?;
    let incarnation = move |own: &Endpoint| own.network.heard_of(own.node, node.0).map(|(incarnation, _)| incarnation);
    let opened_at = incarnation(&own);
    let parts = stream::try_unfold((own, parts), move |(own, mut parts)| async move {
        let next = own.call(node.0, "part of a fragment".to_owned(), |_| parts.next()).await;
        // The stream does not outlive the process that has opened it.
        let next = next.ok().filter(|_| incarnation(&own) == opened_at).ok_or_else(|| broken(node))?;
        Ok(next.transpose()?.map(|part| (part, (own, parts))))
    });
    Ok(parts.boxed())
}
