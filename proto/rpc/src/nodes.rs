//! The other nodes as this process reaches them.

use std::{sync::Arc, time::Duration};

use ::kv as kv_client;
use ahash::AHashMap;
use arc_swap::ArcSwap;
use fragment::{FragmentStream, FragmentTransport};
use futures::future::BoxFuture;
use meta::MetaTransport;
use parking_lot::Mutex;
use prost::Message as _;
use proto::{
    ClusterVersion, NodeId,
    kv::{self, failure, request},
    meta::{Answer, Call, Node},
    raft::{FetchSnapshot, Message, SnapshotChunk},
    rpc::{
        Envelope, Hello, Identified, Identify, JoinAnswer, JoinRequest, Place, envelope::Body, join_answer,
        snapshot_answer,
    },
};
use raft::TransportError;
use sql_error::SqlState;
use tokio::runtime::Handle;

use crate::{
    CallError, Identity, JoinToken, Security, Timing, dial, fragments,
    handshake::Roster,
    lane::Lane,
    limits::{
        BULK_BYTES, BULK_BYTES_PER_SECOND, ENVELOPE_BYTES_MAX, OUTBOX_BULK_BYTES_MAX, OUTBOX_BYTES_MAX,
        envelope_bytes_max,
    },
    link::{Link, UNNUMBERED, within},
    link_server::failed,
    peer::Peer,
    terms::Terms,
    token::Claim,
};

/// The other nodes as this process reaches them. Cheap to clone; the connections end with the last clone.
#[derive(Clone, Debug)]
pub struct Nodes {
    pub(crate) process: Arc<Process>,
    book: Arc<Book>,
}

/// The other nodes and their addresses.
#[derive(Debug, Default)]
struct Book {
    peers: ArcSwap<AHashMap<u64, Arc<Peer>>>,
    /// Held while the book changes.
    changing: Mutex<()>,
}

impl Drop for Book {
    /// Nobody sends any more.
    fn drop(&mut self) {
        self.peers.load().values().for_each(|peer| peer.remove());
    }
}

/// What everything in this process needs to know of it.
#[derive(Debug)]
pub(crate) struct Process {
    pub(crate) identity: Identity,
    /// Random; tells processes apart that believe they are the same node.
    pub(crate) number: u64,
    pub(crate) security: Security,
    pub(crate) timing: Timing,
    pub(crate) roster: Roster,
    pub(crate) terms: Terms,
    /// Where connections are kept, whoever sends first: long queries have threads of their own, and keep those busy.
    pub(crate) runtime: Option<Handle>,
}

/// What is known of the connection to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerState {
    /// No node of this id is known.
    Unknown,
    /// Nothing was sent yet, or the connection is being made for the first time after a time without trouble.
    Idle,
    /// Connected.
    Up,
    /// The last attempt to connect failed; requests are refused until one succeeds.
    Down(String),
}

impl Nodes {
    /// This process, which knows no other node yet.
    pub fn new(identity: Identity, security: Security, timing: Timing) -> Self {
        let (number, roster, runtime) = (rand::random(), Roster::default(), Handle::try_current().ok());
        let terms = Terms::new(security.is_certified());
        let process = Arc::new(Process { identity, number, security, timing, roster, terms, runtime });
        Self { process, book: Arc::default() }
    }

    /// Reads the certificates again, for new connections.
    ///
    /// # Errors
    /// They cannot be used; those read before stay.
    pub fn reload_certificates(&self) -> Result<(), crate::SecurityError> {
        self.process.security.reload()
    }

    /// This node.
    pub fn own(&self) -> NodeId {
        self.process.identity.node
    }

    /// Raises the cluster version. Binaries that do not know it are disconnected and refused from now on.
    pub fn raise_version(&self, version: ClusterVersion) {
        self.process.terms.raise_version(version);
    }

    /// Sets the token that new connections prove, unless they have certificates.
    pub fn set_join_token(&self, token: JoinToken) {
        self.process.terms.set_token(token);
    }

    /// Replaces the address book: every node of the cluster and its RPC address. A node that is not in it is no member: it is
    /// neither connected to nor let in.
    pub fn set_members(&self, members: impl IntoIterator<Item = (NodeId, String)>) {
        let _changing = self.book.changing.lock();
        let before = self.book.peers.load_full();
        let mut after = AHashMap::new();
        for (node, address) in members.into_iter().filter(|(node, _)| *node != self.own()) {
            let peer = match before.get(&node.0) {
                Some(peer) => {
                    peer.move_to(&address);
                    Arc::clone(peer)
                }
                None => Arc::new(Peer::new(node, address, Lane::Main)),
            };
            after.insert(node.0, peer);
        }
        let gone: Vec<_> = before.iter().filter(|(node, _)| !after.contains_key(node)).collect();
        self.book.peers.store(Arc::new(after));
        for (node, peer) in gone {
            peer.remove();
            self.process.roster.expel(NodeId(*node));
        }
    }

    /// Whether a node of this id is a member of the cluster, as far as is known here.
    pub fn knows(&self, node: NodeId) -> bool {
        self.book.peers.load().contains_key(&node.0)
    }

    /// Every other node of the cluster, as far as is known here.
    pub fn known(&self) -> Vec<NodeId> {
        self.book.peers.load().keys().copied().map(NodeId).collect()
    }

    /// What is known of the connection to a node.
    pub fn state(&self, node: NodeId) -> PeerState {
        match self.book.peers.load().get(&node.0).map(|peer| peer.health()) {
            None => PeerState::Unknown,
            Some((true, _)) => PeerState::Up,
            Some((false, Some(reason))) => PeerState::Down(reason),
            Some((false, None)) => PeerState::Idle,
        }
    }

    /// Tells whoever listens at an address where nodes are; a node of the same cluster answers what it knows of that.
    pub async fn exchange(&self, address: &str, places: Vec<Place>) -> Result<Identified, CallError> {
        let Process { identity, security, timing, terms, .. } = &*self.process;
        ask(address, security, timing, async |channel, driver| {
            let proven = dial::challenge(channel, driver, terms.token(), None).await?;
            if proven.is_none() && terms.requires_token() {
                return Err(format!("{address}: who listens there does not hold the cluster's join token"));
            }
            let proof = proven.map(|proven| proven.prove(Claim::Places(&places))).unwrap_or_default();
            let question = Identify { cluster_id: identity.cluster_id.clone(), places, proof, ..Identify::default() };
            dial::ask_identity(channel, driver, question).await
        })
        .await
    }

    /// The incarnation of a node that connected to this one last, and whether it still is.
    pub fn heard_of(&self, node: NodeId) -> Option<(u64, bool)> {
        self.process.roster.seen(node)
    }

    /// Waits until a node of another cluster has taken this one for a member. Nothing proves what its greeting says.
    pub async fn foreign_caller(&self) -> Hello {
        self.process.roster.foreign.wait().await.clone()
    }

    /// Waits until a node of this cluster has called that was not in the address book then.
    pub async fn unknown_caller(&self) -> NodeId {
        *self.process.roster.unknown.wait().await
    }

    /// Connects to a node if there is no connection, and waits for it.
    pub async fn reach(&self, node: NodeId) -> Result<(), CallError> {
        self.link(node)?.channel().await.map(drop)
    }

    pub(crate) fn link(&self, node: NodeId) -> Result<Arc<Link>, CallError> {
        self.link_on(node, Lane::Main)
    }

    fn link_on(&self, node: NodeId, lane: Lane) -> Result<Arc<Link>, CallError> {
        let peers = self.book.peers.load();
        let peer = peers.get(&node.0);
        let peer = peer.ok_or_else(|| CallError::Unreachable(format!("{node} is not known here")))?;
        let link = if lane == Lane::Main { peer.link(&self.process) } else { peer.side_link(&self.process, lane) };
        link.map_err(CallError::Unreachable)
    }

    /// The lane for large messages: older nodes have only the main one.
    fn large_lane(&self) -> Lane {
        if self.process.terms.version() >= ClusterVersion::LARGE_VALUES { Lane::Bulk } else { Lane::Main }
    }

    /// Sends a request in a stream of its own, with time for so many bytes to travel.
    async fn alone(&self, node: NodeId, lane: Lane, mut envelope: Envelope, bytes: usize) -> Result<Body, CallError> {
        if envelope.deadline_ms > 0 {
            let travel = Duration::from_secs((bytes / BULK_BYTES_PER_SECOND) as u64);
            envelope.deadline_ms = envelope.deadline_ms.saturating_add(millis(travel));
        }
        let deadline = Duration::from_millis(envelope.deadline_ms.into());
        let mut client = self.link_on(node, lane)?.channel().await?.client();
        let answer = within(deadline, client.call(envelope)).await;
        let answer = answer.ok_or_else(|| CallError::Ambiguous(format!("no answer within {deadline:?}")))?;
        let answer = answer.map_err(|status| CallError::Ambiguous(status.message().to_owned()))?.into_inner();
        answer.body.ok_or_else(|| CallError::Ambiguous("an empty answer".to_owned()))
    }

    async fn request(&self, node: NodeId, link: Arc<Link>, request: kv::Request) -> kv::Response {
        let deadline = self.deadline(&request);
        let mut envelope =
            Envelope { id: UNNUMBERED, deadline_ms: millis(deadline), body: Some(Body::Request(request)) };
        let length = envelope.encoded_len();
        // `alone` is boxed, so that the many small requests do not carry its room around.
        let answer = if length > BULK_BYTES {
            let bytes_max = envelope_bytes_max(self.process.terms.version());
            if length > bytes_max {
                return failed(too_large(length, bytes_max));
            }
            Box::pin(self.alone(node, self.large_lane(), envelope, length)).await
        } else {
            match link.call(&mut envelope, length, deadline).await {
                Ok(Body::UseBulk(_)) => {
                    let again = Box::pin(self.alone(node, Lane::Bulk, envelope, ENVELOPE_BYTES_MAX)).await;
                    // The first attempt was carried out.
                    again.map_err(|error| CallError::Ambiguous(error.to_string()))
                }
                answer => answer,
            }
        };
        match answer {
            Ok(Body::Answer(answer)) => answer,
            Ok(_) => failed(failure::Kind::Internal("an answer of the wrong kind".to_owned())),
            Err(error) => failed(error.into()),
        }
    }

    async fn call_meta(&self, node: NodeId, lane: Lane, call: Call, patience: Duration) -> Result<Answer, String> {
        let mut envelope = Envelope { id: UNNUMBERED, deadline_ms: millis(patience), body: Some(Body::MetaCall(call)) };
        let length = envelope.encoded_len();
        let link = self.link_on(node, lane).map_err(|error| error.to_string())?;
        match link.call(&mut envelope, length, patience).await {
            Ok(Body::MetaAnswer(answer)) => Ok(answer),
            Ok(_) => Err("an answer of the wrong kind".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// How long a request may take; zero for a task, and for one that waits for a lock as long as it takes.
    fn deadline(&self, request: &kv::Request) -> Duration {
        let timing = &self.process.timing;
        let lock = |wait: i32, timeout_ms: u32| match (kv::WaitPolicy::try_from(wait), timeout_ms) {
            (Ok(kv::WaitPolicy::Block), 0) => Duration::ZERO,
            (_, timeout_ms) => timing.request + Duration::from_millis(timeout_ms.into()),
        };
        match &request.body {
            Some(request::Body::Lock(body)) => lock(body.wait, body.timeout_ms),
            Some(request::Body::LockTable(body)) => lock(body.wait, body.timeout_ms),
            Some(request::Body::LockObjects(body)) => lock(body.wait, body.timeout_ms),
            Some(request::Body::Resolve(_) | request::Body::CollectGarbage(_) | request::Body::DeleteRange(_)) => {
                timing.maintenance
            }
            Some(request::Body::RunTask(_)) => Duration::ZERO,
            _ => timing.request,
        }
    }
}

fn millis(deadline: Duration) -> u32 {
    u32::try_from(deadline.as_millis()).unwrap_or(u32::MAX)
}

fn too_large(length: usize, bytes_max: usize) -> failure::Kind {
    let message = format!("the request has {length} bytes, and {bytes_max} are allowed");
    failure::Kind::Refused(kv::Refused { sqlstate: SqlState::ProgramLimitExceeded.code().to_owned(), message })
}

impl kv_client::Transport for Nodes {
    fn call<'a>(&'a self, node: NodeId, request: kv::Request) -> BoxFuture<'a, kv::Response> {
        match self.link(node) {
            Ok(link) => Box::pin(self.request(node, link, request)),
            Err(error) => Box::pin(std::future::ready(failed(error.into()))),
        }
    }
}

impl FragmentTransport for Nodes {
    fn fragment(&self, node: NodeId, request: kv::Fragment) -> FragmentStream {
        fragments::fetch(self.link(node), node, request, self.process.timing.request)
    }
}

impl MetaTransport for Nodes {
    fn call(&self, node: u64, call: Call, patience: Duration) -> BoxFuture<'_, Result<Answer, String>> {
        Box::pin(self.call_meta(NodeId(node), Lane::Main, call, patience))
    }

    fn call_promptly(&self, node: u64, call: Call, patience: Duration) -> BoxFuture<'_, Result<Answer, String>> {
        Box::pin(self.call_meta(NodeId(node), Lane::Timestamps, call, patience))
    }

    fn spawn_promptly(&self, task: BoxFuture<'static, ()>) {
        Lane::Timestamps.runtime().unwrap_or_else(Handle::current).spawn(task);
    }

    fn peers(&self) -> Vec<u64> {
        self.known().into_iter().map(|node| node.0).collect()
    }
}

impl raft::Transport for Nodes {
    fn send(&self, node: u64, message: Message) {
        if let Ok(link) = self.link(NodeId(node)) {
            link.send(message);
        }
    }

    fn send_bulk(&self, node: u64, message: Message) -> BoxFuture<'static, Result<(), TransportError>> {
        let lane = self.large_lane();
        let waiting_max = if lane == Lane::Bulk { OUTBOX_BULK_BYTES_MAX } else { OUTBOX_BYTES_MAX };
        let receipt = self.link_on(NodeId(node), lane).and_then(|link| link.send_confirmed(message, waiting_max));
        let arrival = async move { receipt?.await.map_err(|_| CallError::Ambiguous("the link ended".to_owned()))? };
        Box::pin(async move { arrival.await.map(drop).map_err(|error| TransportError::Unreachable(error.to_string())) })
    }

    fn reaches(&self, node: u64) -> bool {
        self.link(NodeId(node)).is_ok()
    }

    fn fetch(&self, node: u64, request: FetchSnapshot) -> BoxFuture<'_, Result<SnapshotChunk, TransportError>> {
        let lost = |reason: String| TransportError::Unreachable(reason);
        Box::pin(async move {
            let link = self.link(NodeId(node)).map_err(|error| lost(error.to_string()))?;
            let channel = link.channel().await.map_err(|error| lost(error.to_string()))?;
            let mut client = channel.client();
            let answer = within(self.process.timing.snapshot, client.fetch_snapshot(request)).await;
            let answer = answer.ok_or_else(|| lost("no answer in time".to_owned()))?;
            match answer.map_err(|status| lost(status.message().to_owned()))?.into_inner().outcome {
                Some(snapshot_answer::Outcome::Chunk(chunk)) => Ok(chunk),
                Some(snapshot_answer::Outcome::Gone(_)) => Err(TransportError::Gone),
                Some(snapshot_answer::Outcome::Failed(reason)) => Err(TransportError::Failed(reason)),
                None => Err(TransportError::Failed("an empty answer".to_owned())),
            }
        })
    }
}

/// Asks which node listens at an address. An error if none does, or none that can be talked to.
pub async fn identify(address: &str, security: &Security, timing: &Timing) -> Result<Identified, CallError> {
    ask(address, security, timing, async |channel, driver| {
        dial::ask_identity(channel, driver, Identify::default()).await
    })
    .await
}

/// Opens a connection for one question.
async fn ask(
    address: &str,
    security: &Security,
    timing: &Timing,
    question: impl AsyncFnOnce(&dial::Channel, &mut dial::Driver) -> Result<Identified, String>,
) -> Result<Identified, CallError> {
    let asking = async {
        let (channel, mut driver) = dial::open(address, Lane::Main, security, timing).await?;
        question(&channel, &mut driver).await
    };
    let late = |_| Err(format!("{address}: no answer within {:?}", timing.connect));
    tokio::time::timeout(timing.connect, asking).await.unwrap_or_else(late).map_err(CallError::Unreachable)
}

/// Asks the node at an address to let this process, which is no node yet, into its cluster: the one with this id, or
/// whichever it is if the id is empty.
pub async fn join(
    address: &str,
    cluster_id: String,
    node: Node,
    token: Option<&JoinToken>,
    security: &Security,
    timing: &Timing,
) -> Result<JoinAnswer, CallError> {
    // An older node would enter it as an ordinary member.
    let (version_min, version_max) = (node.version_min().0, ClusterVersion::NEWEST.0);
    let mut request = JoinRequest { cluster_id, version_min, version_max, node: Some(node), ..JoinRequest::default() };
    let token = token.filter(|_| !security.is_certified());
    let opening = tokio::time::timeout(timing.connect, dial::open(address, Lane::Main, security, timing)).await;
    let opening = opening.unwrap_or_else(|_| Err(format!("{address}: no connection within {:?}", timing.connect)));
    let (channel, mut driver) = opening.map_err(CallError::Unreachable)?;
    let asking = async {
        match dial::challenge(&channel, &mut driver, token.cloned(), None).await? {
            Some(proven) => request.proof = proven.prove(Claim::Join(&request)),
            None if token.is_some() => {
                let reason = "the join token is not that of the node there".to_owned();
                return Ok(JoinAnswer { outcome: Some(join_answer::Outcome::Refused(reason)) });
            }
            None => {}
        }
        dial::ask_to_join(&channel, &mut driver, request).await
    };
    let asking = tokio::time::timeout(timing.join, asking).await;
    let answer = asking.unwrap_or_else(|_| Err(format!("no answer within {:?}", timing.join)));
    let foreign = |reason| format!("{address}: who listens there does not answer as a node does ({reason})");
    answer.map_err(|reason| CallError::Ambiguous(foreign(reason)))
}
