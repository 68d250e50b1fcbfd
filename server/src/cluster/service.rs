//! The calls of other nodes, as they come from their connections.

use std::sync::{Arc, OnceLock};

use fragment::FragmentStream;
use futures::future::BoxFuture;
use node::{Hub, Peers as _};
use proto::{
    NodeId,
    kv::{Fragment, Request, Response},
    meta::{Answer, Call},
    raft::{FetchSnapshot, Message, SnapshotChunk},
    rpc::{JoinAnswer, JoinRequest, Place, join_answer::Outcome},
};
use raft::TransportError;
use session::Engine;

use super::Peers;

/// Hands calls to the layers of this node.
pub(crate) struct Served {
    pub(crate) hub: Hub,
    pub(crate) peers: Arc<Peers>,
    /// Set once the catalog is open.
    pub(crate) engine: Arc<OnceLock<Engine>>,
}

/// Why a caller without certificate or token may not join. A node reads and writes everything, so it is let in only where any
/// client would be.
async fn objection(engine: Option<Engine>) -> Option<Outcome> {
    let Some(engine) = engine else { return Some(Outcome::Later("the node that was asked is starting".to_owned())) };
    match engine.has_passwords().await {
        Ok(false) => None,
        Ok(true) => Some(Outcome::Refused(
            "a role has a password, so a new node needs certificates (--certs-dir) or the join token: name the file \
             JOIN_TOKEN of a node's data directory, or a copy of it, with --join-token-file"
                .to_owned(),
        )),
        Err(error) => Some(Outcome::Later(error.to_string())),
    }
}

impl rpc::Service for Served {
    fn request(&self, _from: NodeId, request: Request) -> BoxFuture<'static, Response> {
        if let Some(share) = request.header.as_ref().and_then(|header| header.share) {
            governor::note_remote_request(share);
        }
        self.hub.request(request)
    }

    fn fragment(&self, _from: NodeId, request: Fragment) -> FragmentStream {
        self.hub.fragment(request)
    }

    fn raft(&self, from: NodeId, message: Message) {
        if matches!(&message.body, Some(proto::raft::message::Body::Append(append)) if !append.entries.is_empty()) {
            governor::note_replication();
        }
        self.hub.raft(from, message);
    }

    fn fetch_snapshot(
        &self,
        _from: NodeId,
        request: FetchSnapshot,
    ) -> BoxFuture<'static, Result<SnapshotChunk, TransportError>> {
        self.hub.fetch_snapshot(request)
    }

    fn meta(&self, _from: NodeId, call: Call) -> BoxFuture<'static, Answer> {
        self.hub.meta(call)
    }

    fn exchange(&self, places: Vec<Place>) -> Vec<Place> {
        self.peers.hear(places);
        let with_log = |place: Place| Place { log_length: self.hub.raft_host().log_length_of(place.node), ..place };
        self.peers.places().into_iter().map(with_log).collect()
    }

    fn join(&self, request: JoinRequest, authenticated: bool) -> BoxFuture<'static, JoinAnswer> {
        let (hub, peers, engine) = (self.hub.clone(), Arc::clone(&self.peers), self.engine.get().cloned());
        Box::pin(async move {
            if !authenticated && let Some(outcome) = objection(engine).await {
                return JoinAnswer { outcome: Some(outcome) };
            }
            let holds_token = authenticated && !request.proof.is_empty();
            let mut answer = hub.join(request).await;
            if !holds_token && let Some(Outcome::Joined(joined)) = &mut answer.outcome {
                joined.join_token = peers.join_token();
            }
            answer
        })
    }
}
