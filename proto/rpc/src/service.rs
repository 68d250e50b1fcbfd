//! What a node does with the calls of others.

use fragment::FragmentStream;
use futures::future::BoxFuture;
use proto::{
    NodeId, kv, meta,
    raft::{FetchSnapshot, Message, SnapshotChunk},
    rpc::{JoinAnswer, JoinRequest, Place},
};
use raft::TransportError;

/// What a node does with the calls of others. `from` was greeted: it is a member of the cluster.
pub trait Service: Send + Sync + 'static {
    /// Carries out a request to a shard of this node. The future is dropped when nobody waits for the answer any more; what
    /// was proposed goes on.
    fn request(&self, from: NodeId, request: kv::Request) -> BoxFuture<'static, kv::Response>;

    /// Runs a fragment. The stream is dropped when nobody reads any more.
    fn fragment(&self, from: NodeId, request: kv::Fragment) -> FragmentStream;

    /// Takes a message of consensus. Must not block: what follows on the link waits.
    fn raft(&self, from: NodeId, message: Message);

    /// Reads a part of a snapshot that this node offered.
    fn fetch_snapshot(
        &self,
        from: NodeId,
        request: FetchSnapshot,
    ) -> BoxFuture<'static, Result<SnapshotChunk, TransportError>>;

    /// Answers a call to the meta group as this node's member knows it.
    fn meta(&self, from: NodeId, call: meta::Call) -> BoxFuture<'static, meta::Answer>;

    /// Hears from a node of this cluster what it knows of where nodes are, and answers what is known here.
    fn exchange(&self, _places: Vec<Place>) -> Vec<Place> {
        Vec::new()
    }

    /// Decides about a process that wants to become a node. It means this cluster and speaks its protocol. It is `authenticated`
    /// if it has shown a certificate or proven the join token; otherwise it may be anybody who reaches the port.
    fn join(&self, request: JoinRequest, authenticated: bool) -> BoxFuture<'static, JoinAnswer>;
}
