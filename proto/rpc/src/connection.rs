//! The accepting end of a connection: a stranger that greets and then may ask.

use std::{
    convert::Infallible,
    panic::AssertUnwindSafe,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::{FutureExt, future::BoxFuture, stream::BoxStream};
use hyper::{body::Incoming, server::conn::http2::Builder};
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use proto::{
    ClusterVersion, NodeId, kv,
    raft::FetchSnapshot,
    rpc::{
        Cancel, Envelope, FragmentChunk, Hello, HelloAnswer, Identified, Identify, JoinAnswer, JoinRequest, Place,
        SnapshotAnswer, envelope, hello_answer, join_answer, snapshot_answer,
    },
};
use raft::TransportError;
use tokio::{net::TcpStream, sync::SetOnce};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use tonic::{Request, Response, Status, Streaming, body::Body, codegen::Service as _};

use crate::{
    codec::Batch,
    fragments,
    generated::node_server::{Node, NodeServer},
    handshake::Caller,
    lane::Lane,
    limits::{CONNECTION_WINDOW_BYTES, GREETING_BYTES_MAX, MESSAGE_BYTES_MAX, SEND_BYTES, STREAMS_MAX},
    link::within,
    link_server,
    link_server::LinkServer,
    repoll::{RepollingExecutor, repolling},
    server::{Shared, Stranger, Volumes},
    token::{Challenge, Claim, nonce},
};

/// Methods that strangers may call.
const GREETINGS: [&str; 3] = ["/sharddb.rpc.Node/Hello", "/sharddb.rpc.Node/Identify", "/sharddb.rpc.Node/Join"];

/// Serves a connection until it ends.
pub(crate) async fn serve(
    volumes: Arc<Volumes>,
    tcp: TcpStream,
    closing: CancellationToken,
    stranger: Stranger,
) -> Result<(), String> {
    let timing = volumes.first.nodes.process.timing;
    let session = Arc::new(Session {
        volumes,
        meant: OnceLock::new(),
        closing,
        peer: OnceLock::new(),
        lane: OnceLock::new(),
        challenge: OnceLock::new(),
        spoken: SetOnce::new(),
        stranger: Mutex::new(Some(stranger)),
        joining: AtomicBool::new(false),
        linked: AtomicBool::new(false),
    });
    tokio::select! {
        served = talk(&session, tcp) => served,
        () = session.overdue(timing.greeting, timing.join) => Err("it did not greet in time".to_owned()),
        reason = session.outdated() => Err(reason),
    }
}

async fn talk(session: &Arc<Session>, mut tcp: TcpStream) -> Result<(), String> {
    let failed = |error: std::io::Error| error.to_string();
    tcp.set_nodelay(true).map_err(failed)?;
    let lane = Lane::detect(&mut tcp).await.map_err(failed)?;
    let lane = *session.lane.get_or_init(|| lane);
    let Some(runtime) = lane.runtime() else { return serve_http(session, tcp, lane).await };
    // The socket moves too, or these threads would still have to see that it is readable.
    let (session, tcp) = (Arc::clone(session), tcp.into_std().map_err(failed)?);
    let serving = async move { serve_http(&session, TcpStream::from_std(tcp).map_err(failed)?, lane).await };
    AbortOnDropHandle::new(runtime.spawn(serving)).await.map_err(|error| error.to_string())?
}

async fn serve_http(session: &Arc<Session>, tcp: TcpStream, lane: Lane) -> Result<(), String> {
    let process = &session.shared().nodes.process;
    let socket = process.security.accept(tcp).await.map_err(|error| error.to_string())?;
    let mut builder = Builder::new(RepollingExecutor);
    builder
        .timer(TokioTimer::new())
        .auto_date_header(false)
        .initial_stream_window_size(lane.window())
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_concurrent_streams(STREAMS_MAX)
        .max_send_buf_size(SEND_BYTES)
        // Readers of fragments that have enough leave in any number.
        .max_local_error_reset_streams(None)
        .max_pending_accept_reset_streams(STREAMS_MAX as usize)
        // The other side pings more often; this only finds those that vanished.
        .keep_alive_interval(process.timing.ping_after + process.timing.ping_timeout)
        .keep_alive_timeout(lane.ping_timeout(&process.timing));
    let door = Door::new(Arc::clone(session));
    repolling(builder.serve_connection(TokioIo::new(socket), door)).await.map_err(|error| error.to_string())
}

/// One connection.
struct Session {
    volumes: Arc<Volumes>,
    /// The volume that the first greeting has meant.
    meant: OnceLock<Arc<Shared>>,
    closing: CancellationToken,
    /// Set by the greeting.
    peer: OnceLock<NodeId>,
    /// The protocol version that the greeting agreed on.
    spoken: SetOnce<u32>,
    lane: OnceLock<Lane>,
    /// Set when the caller begins the handshake of the join token.
    challenge: OnceLock<Challenge>,
    stranger: Mutex<Option<Stranger>>,
    joining: AtomicBool,
    linked: AtomicBool,
}

impl Session {
    fn shared(&self) -> &Shared {
        self.meant.get().unwrap_or(&self.volumes.first)
    }

    /// Ends when the other side has had its time to say who it is.
    async fn overdue(&self, greeting: Duration, join: Duration) {
        tokio::time::sleep(greeting).await;
        if self.peer.get().is_none() && self.joining.load(Ordering::Relaxed) {
            tokio::time::sleep(join).await;
        }
        if self.peer.get().is_some() {
            std::future::pending::<()>().await;
        }
    }

    /// Ends when the cluster has moved beyond the version that the other side speaks.
    async fn outdated(&self) -> String {
        let spoken = *self.spoken.wait().await;
        self.shared().nodes.process.terms.outdates(spoken).await
    }

    /// Whether the caller has shown a certificate, or this proof shows that it holds the join token.
    fn authenticates(&self, claim: Claim<'_>, proof: &[u8]) -> bool {
        let terms = &self.shared().nodes.process.terms;
        let handshake = terms.token().zip(self.challenge.get());
        terms.is_certified() || handshake.is_some_and(|(token, challenge)| token.accepts(challenge, claim, proof))
    }

    /// Whether the caller is believed to be a member.
    fn trusts(&self, claim: Claim<'_>, proof: &[u8]) -> bool {
        !self.shared().nodes.process.terms.requires_token() || self.authenticates(claim, proof)
    }

    /// The protocol version that the answers on this connection keep to.
    fn version(&self) -> ClusterVersion {
        ClusterVersion::from_wire(self.spoken.get().copied().unwrap_or(0))
    }

    /// Takes over where a node that was let in says that it is. Not every version says so.
    fn hear(&self, hello: Hello) {
        let Hello { node, incarnation, rpc_addr, .. } = hello;
        if !rpc_addr.is_empty() {
            let _known_here =
                self.shared().service.exchange(vec![Place { node, incarnation, rpc_addr, log_length: 0 }]);
        }
    }

    fn peer(&self) -> Result<NodeId, Status> {
        self.peer.get().copied().ok_or_else(|| Status::unauthenticated("the connection was not greeted"))
    }
}

/// Lets strangers only greet.
struct Door {
    session: Arc<Session>,
    strangers: NodeServer<Calls>,
    members: NodeServer<Calls>,
}

impl Door {
    fn new(session: Arc<Session>) -> Self {
        let server = NodeServer::new(Calls(Arc::clone(&session)));
        let strangers = server.clone().max_decoding_message_size(GREETING_BYTES_MAX);
        Self { session, strangers, members: server.max_decoding_message_size(MESSAGE_BYTES_MAX) }
    }
}

impl hyper::service::Service<http::Request<Incoming>> for Door {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Self::Response, Infallible>>;

    fn call(&self, request: http::Request<Incoming>) -> Self::Future {
        if GREETINGS.contains(&request.uri().path()) {
            return self.strangers.clone().call(request);
        }
        match self.session.peer() {
            Ok(_) => self.members.clone().call(request),
            Err(status) => std::future::ready(Ok(status.into_http())).boxed(),
        }
    }
}

/// The calls of one connection.
struct Calls(Arc<Session>);

#[tonic::async_trait]
impl Node for Calls {
    type LinkStream = LinkServer;
    type FragmentStream = BoxStream<'static, Result<FragmentChunk, Status>>;

    async fn hello(&self, request: Request<Hello>) -> Result<Response<HelloAnswer>, Status> {
        let (session, hello) = (&self.0, request.into_inner());
        let process = &session.meant.get_or_init(|| session.volumes.find(hello.to)).nodes.process;
        let node = NodeId(hello.node);
        if session.peer.get().is_some() {
            return Err(Status::failed_precondition("the connection was greeted already"));
        }
        let caller = Caller {
            known: session.shared().nodes.knows(node),
            trusted: session.trusts(Claim::Hello(&hello), &hello.proof),
            cluster: process.terms.version(),
            lane: session.lane.get().copied().unwrap_or(Lane::Main),
        };
        let outcome = match process.roster.admit(&process.identity, &hello, caller, &session.closing) {
            Ok(welcome) => {
                // A second greeting at the same moment loses, and does no harm: it was as good.
                let _ = session.spoken.set(welcome.version);
                let _ = session.peer.set(node);
                session.stranger.lock().take();
                session.hear(hello);
                hello_answer::Outcome::Welcome(welcome)
            }
            Err(reason) => {
                process.roster.tell(&reason);
                hello_answer::Outcome::Refused(reason)
            }
        };
        Ok(Response::new(HelloAnswer { outcome: Some(outcome) }))
    }

    async fn identify(&self, request: Request<Identify>) -> Result<Response<Identified>, Status> {
        let (session, question) = (&self.0, request.into_inner());
        let meant = session.volumes.find(question.to);
        let process = &meant.nodes.process;
        let own = &process.identity;
        let mut answer = Identified { cluster_id: own.cluster_id.clone(), node: own.node.0, ..Identified::default() };
        if question.cluster_id == own.cluster_id && session.trusts(Claim::Places(&question.places), &question.proof) {
            answer.places = meant.service.exchange(question.places);
        }
        if let Some(token) = process.terms.token().filter(|_| !question.nonce.is_empty()) {
            let challenge = session.challenge.get_or_init(|| Challenge { caller: question.nonce, listener: nonce() });
            answer.nonce = challenge.listener.clone();
            answer.proof = token.prove(challenge, Claim::Listener(own.node));
        }
        Ok(Response::new(answer))
    }

    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinAnswer>, Status> {
        let (session, request) = (&self.0, request.into_inner());
        let process = &session.shared().nodes.process;
        if let Err(reason) = process.identity.judge_wish(&request, process.terms.version()) {
            return Ok(Response::new(JoinAnswer { outcome: Some(join_answer::Outcome::Refused(reason)) }));
        }
        session.joining.store(true, Ordering::Relaxed);
        let authenticated = session.authenticates(Claim::Join(&request), &request.proof);
        Ok(Response::new(session.shared().service.join(request, authenticated).await))
    }

    async fn link(&self, request: Request<Streaming<Batch>>) -> Result<Response<LinkServer>, Status> {
        let from = self.0.peer()?;
        if self.0.linked.swap(true, Ordering::Relaxed) {
            return Err(Status::failed_precondition("the connection has a link already"));
        }
        let service = Arc::clone(&self.0.shared().service);
        Ok(Response::new(LinkServer::new(request.into_inner(), from, service, self.0.version())))
    }

    async fn call(&self, request: Request<Envelope>) -> Result<Response<Envelope>, Status> {
        let from = self.0.peer()?;
        let envelope = request.into_inner();
        let Some(envelope::Body::Request(request)) = envelope.body else {
            return Err(Status::invalid_argument("an envelope that does not belong here"));
        };
        let work = AssertUnwindSafe(async { self.0.shared().service.request(from, request).await }).catch_unwind();
        let answer = within(Duration::from_millis(envelope.deadline_ms.into()), work).await;
        let answer = answer.ok_or_else(|| Status::deadline_exceeded("no answer in time"))?;
        Ok(Response::new(link_server::answer(envelope.id, link_server::done(answer.ok()), self.0.version()).0))
    }

    async fn fragment(&self, request: Request<kv::Fragment>) -> Result<Response<Self::FragmentStream>, Status> {
        let from = self.0.peer()?;
        Ok(Response::new(fragments::encode(self.0.shared().service.fragment(from, request.into_inner()))))
    }

    async fn fetch_snapshot(&self, request: Request<FetchSnapshot>) -> Result<Response<SnapshotAnswer>, Status> {
        let from = self.0.peer()?;
        let outcome = match self.0.shared().service.fetch_snapshot(from, request.into_inner()).await {
            Ok(chunk) => snapshot_answer::Outcome::Chunk(chunk),
            Err(TransportError::Gone) => snapshot_answer::Outcome::Gone(Cancel {}),
            Err(error @ (TransportError::Failed(_) | TransportError::Unreachable(_))) => {
                snapshot_answer::Outcome::Failed(error.to_string())
            }
        };
        Ok(Response::new(SnapshotAnswer { outcome: Some(outcome) }))
    }
}
