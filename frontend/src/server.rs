//! The listeners: they accept connections, give each a task, and end them in order.

use std::{collections::HashMap, io, net::SocketAddr, panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures::FutureExt;
use rustix::process::{Resource, getrlimit};
use session::Engine;
use sql_error::{SqlError, SqlState};
use telemetry::{round_trips, trace};
use tokio::{
    io::DuplexStream,
    net::{TcpListener, UnixStream},
    sync::Semaphore,
    task::AbortHandle,
    time::timeout,
};
use tokio_util::{
    sync::CancellationToken,
    task::{TaskTracker, task_tracker::TaskTrackerToken},
};

use crate::{
    auth::{AuthMode, CountingRules, Peer, Relayed, RuleFile},
    connection::{Connection, End},
    control::{Order, Registry},
    liveness,
    local::{self, LocalSocket},
    metrics::metrics,
    socket::{OUTPUT_BYTES, Socket, Stream},
    startup::{self, Refusal},
    tls::Tls,
    wire,
};

/// Time a client has from the first byte to its session, as PostgreSQL's authentication_timeout.
const STARTUP_TIME: Duration = Duration::from_secs(60);
/// Time for the last message to reach the client.
const CLOSE_TIME: Duration = Duration::from_secs(2);
/// Sockets beyond `max_connections`: they are told that there are too many, or bring a cancel request.
const EXTRA_SOCKETS: usize = 256;
/// Open files of a connection: its socket, and the monitor's handle of it.
const FILES_OF_CONNECTION: u64 = 2;
/// Of the files that the process may open, one in so many is kept from clients: storage that cannot open one ends the node.
const FILES_KEPT_PART: u64 = 4;
/// How often connections that are too busy to notice are looked at for their client being gone. It takes two looks, and locks
/// are to be free well within a second.
const MONITOR_INTERVAL: Duration = Duration::from_millis(200);
/// How often connections are looked at for a client that does not read: well within the user timeout, and a system call for each.
const SLOW_READER_INTERVAL: Duration = Duration::from_secs(5);
/// Sessions beyond `max_connections` on the Unix-domain socket, so that the owner gets into a full server: as many as PostgreSQL reserves.
const OWNER_SESSIONS: usize = 3;
/// Pause when no socket can be accepted (file descriptors have run out), so that the loop does not spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Time that a cancelled statement has to end at shutdown.
const CANCEL_TIME: Duration = Duration::from_secs(5);
/// Time that the last connections have to read their refusal once the listeners are closed: a few round trips.
const REFUSAL_TIME: Duration = Duration::from_millis(250);

/// How clients are served.
#[derive(Clone, Debug)]
pub struct Options {
    /// Sessions at once.
    pub max_connections: usize,
    /// How clients prove who they are.
    pub auth: AuthMode,
    /// Host-based access rules. Where there are some they count, unless `auth` says otherwise.
    pub rules: Option<Arc<RuleFile>>,
    /// Certificate and key, to offer TLS.
    pub tls: Option<Tls>,
    /// Where the owner of the data directory connects.
    pub socket: Option<Arc<LocalSocket>>,
    /// Everybody else is sent away.
    pub only_owner: bool,
    /// Parameters that tell how the layers below run, with the values that sessions show.
    pub settings: Vec<(&'static str, String)>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            max_connections: 10_000,
            auth: AuthMode::Auto,
            rules: None,
            tls: None,
            socket: None,
            only_owner: false,
            settings: Vec::new(),
        }
    }
}

/// What all connections share.
pub(crate) struct Shared {
    pub(crate) engine: Engine,
    pub(crate) registry: Arc<Registry>,
    pub(crate) auth: AuthMode,
    pub(crate) rules: Option<Arc<RuleFile>>,
    pub(crate) tls: Option<Tls>,
    pub(crate) only_owner: bool,
    /// Parameters that tell how the server runs.
    pub(crate) settings: Arc<[(&'static str, String)]>,
    max_connections: usize,
    /// The server stops: whoever has no session yet does not get one.
    stopping: CancellationToken,
    /// Logins and sessions. Unlike connections that are being refused or closed, they need the storage.
    sessions: TaskTracker,
}

/// A running listener.
pub struct Server {
    shared: Arc<Shared>,
    connections: TaskTracker,
    accepting: Vec<AbortHandle>,
    socket: Option<Arc<LocalSocket>>,
    monitoring: AbortHandle,
    address: SocketAddr,
}

impl Server {
    /// Serves the clients of a listener.
    pub fn start(engine: Engine, listener: TcpListener, options: Options) -> io::Result<Self> {
        let address = listener.local_addr()?;
        let max_connections = within_open_files(options.max_connections);
        let settings = shown_settings(&options, address, max_connections);
        let Options { auth, rules, tls, socket, only_owner, .. } = options;
        let registry = Arc::new(Registry::new(engine.client().node()));
        let stopping = CancellationToken::new();
        if let Some(rules) = &rules {
            let rules = CountingRules { file: Arc::clone(rules), mode: auth, tls: tls.clone() };
            rules.log_idle();
            engine.set_access_file(Arc::new(rules));
        }
        let sessions = TaskTracker::new();
        let shared = Arc::new(Shared {
            engine,
            registry,
            auth,
            rules,
            tls,
            only_owner,
            settings,
            max_connections,
            stopping,
            sessions,
        });
        let registry = Arc::clone(&shared.registry);
        shared.engine.set_signals(Box::new(move |pid, signal| registry.signal(pid, signal)));
        let connections = TaskTracker::new();
        let listeners = [Listener::Tcp(listener)].into_iter().chain(socket.clone().map(Listener::Local));
        let spawn = |listener| tokio::spawn(accept(listener, Arc::clone(&shared), connections.clone())).abort_handle();
        let accepting = listeners.map(spawn).collect();
        let monitoring = tokio::spawn(monitor(Arc::clone(&shared.registry))).abort_handle();
        Ok(Self { shared, connections, accepting, socket, monitoring, address })
    }

    /// Where it listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// The directory of its Unix-domain socket.
    pub fn socket_directory(&self) -> Option<&std::path::Path> {
        self.socket.as_deref().map(LocalSocket::directory)
    }

    /// The way in for clients that reach this process by another protocol.
    pub fn relay(&self) -> Relay {
        Relay { shared: Arc::clone(&self.shared), connections: self.connections.clone() }
    }

    /// Begins to stop: logins are refused with 57P03, and sessions end between transactions. Relayed clients go on, since one of
    /// their calls may need several transactions.
    pub fn drain(&self) {
        self.shared.registry.drain_direct();
    }

    /// Returns once all sessions have ended. Open transactions have `grace` to finish, and are rolled back then.
    pub async fn end_sessions(&self, grace: Duration) {
        let Shared { registry, sessions, stopping, .. } = &*self.shared;
        sessions.close();
        stopping.cancel();
        registry.order_all(Order::Drain);
        if timeout(grace, sessions.wait()).await.is_ok() {
            return;
        }
        tracing::info!(sessions = sessions.len(), "the grace period is over, and sessions are ended");
        registry.order_all(Order::Terminate);
        if timeout(CANCEL_TIME, sessions.wait()).await.is_err() {
            tracing::warn!(sessions = sessions.len(), "sessions did not end in time");
        }
    }

    /// Closes the listeners. That comes last: it resets connections that were not accepted yet, after which libpq tries no other
    /// host, and the clients that were sent away come back first of all.
    pub async fn close(self) {
        self.accepting.iter().for_each(AbortHandle::abort);
        self.connections.close();
        // Who does not read the last message in time does not get it.
        let _ = timeout(REFUSAL_TIME, self.connections.wait()).await;
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.accepting.iter().for_each(AbortHandle::abort);
        self.monitoring.abort();
        self.socket.iter().for_each(|socket| socket.unlink());
    }
}

/// Opens connections within the process. They pass the same authentication and limits as all others.
#[derive(Clone)]
pub struct Relay {
    shared: Arc<Shared>,
    connections: TaskTracker,
}

impl Relay {
    /// The client's end of a new connection.
    pub fn connect(&self, client: Relayed) -> io::Result<UnixStream> {
        let (ours, theirs) = UnixStream::pair()?;
        self.spawn(Stream::Local(ours), client);
        Ok(theirs)
    }

    /// The same without system calls, for short statements. The monitor has no socket to look at, so a statement notices that its
    /// client has left only when it yields.
    pub fn connect_in_memory(&self, client: Relayed) -> DuplexStream {
        let (ours, theirs) = tokio::io::duplex(OUTPUT_BYTES);
        self.spawn(Stream::Memory(ours), client);
        theirs
    }

    fn spawn(&self, stream: Stream, client: Relayed) {
        let (shared, peer) = (Arc::clone(&self.shared), Peer::Relayed(client));
        self.connections.spawn(async move { serve_observed(&shared, stream, peer).await });
    }
}

/// As many of the wanted sessions as the limit on open files has room for.
fn within_open_files(wanted: usize) -> usize {
    let Some(files) = getrlimit(Resource::Nofile).current else { return wanted };
    let sockets = usize::try_from((files - files / FILES_KEPT_PART) / FILES_OF_CONNECTION).unwrap_or(usize::MAX);
    let sessions = sockets.saturating_sub(EXTRA_SOCKETS).max(1);
    if sessions < wanted {
        tracing::warn!(
            sessions,
            files,
            "the limit on open files (ulimit -n) allows fewer sessions than max-connections"
        );
    }
    sessions.min(wanted)
}

/// The parameters that tell how clients are served, behind those of the layers below.
fn shown_settings(options: &Options, address: SocketAddr, max_connections: usize) -> Arc<[(&'static str, String)]> {
    let socket = options.socket.as_ref().map(|socket| socket.directory().display().to_string());
    let own = [
        ("listen_addresses", address.ip().to_string()),
        ("port", address.port().to_string()),
        ("max_connections", max_connections.to_string()),
        ("superuser_reserved_connections", "0".to_owned()),
        ("authentication_timeout", STARTUP_TIME.as_secs().to_string()),
        ("unix_socket_directories", socket.unwrap_or_default()),
        ("unix_socket_permissions", local::MODE.to_string()),
        ("ssl_library", "rustls".to_owned()),
        ("ssl_cert_file", String::new()),
        ("ssl_key_file", String::new()),
        ("tcp_keepalives_idle", liveness::DEFAULTS.idle_seconds.to_string()),
        ("tcp_keepalives_interval", liveness::DEFAULTS.interval_seconds.to_string()),
        ("tcp_keepalives_count", liveness::DEFAULTS.count.to_string()),
        ("tcp_user_timeout", liveness::DEFAULTS.user_timeout_ms.to_string()),
    ];
    options.settings.iter().cloned().chain(own).chain(options.tls.iter().flat_map(Tls::settings)).collect()
}

async fn monitor(registry: Arc<Registry>) {
    let mut seen = HashMap::new();
    let mut slow_readers = tokio::time::interval(SLOW_READER_INTERVAL);
    loop {
        tokio::select! {
            () = tokio::time::sleep(MONITOR_INTERVAL) => registry.end_lost(&mut seen),
            _ = slow_readers.tick() => registry.spare_slow_readers(),
        }
    }
}

enum Listener {
    Tcp(TcpListener),
    Local(Arc<LocalSocket>),
}

impl Listener {
    async fn accept(&self) -> io::Result<(Stream, Peer)> {
        match self {
            Self::Tcp(listener) => {
                let (stream, address) = listener.accept().await?;
                if let Err(error) = stream.set_nodelay(true) {
                    tracing::debug!(%error, "could not set a socket's options");
                }
                Ok((Stream::Plain(stream), Peer::Tcp(address)))
            }
            Self::Local(socket) => {
                let (stream, is_owner) = socket.accept().await?;
                Ok((Stream::Local(stream), if is_owner { Peer::Owner } else { Peer::OtherUser }))
            }
        }
    }
}

/// Each listener counts its own sockets, so that a flood over TCP leaves the owner's way open.
async fn accept(listener: Listener, shared: Arc<Shared>, connections: TaskTracker) {
    let sockets =
        Arc::new(Semaphore::new(shared.max_connections.saturating_add(EXTRA_SOCKETS).min(Semaphore::MAX_PERMITS)));
    loop {
        let (stream, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "could not accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let Ok(permit) = Arc::clone(&sockets).try_acquire_owned() else {
            metrics().connections_refused.add(1);
            continue;
        };
        let shared = Arc::clone(&shared);
        connections.spawn(async move {
            serve_observed(&shared, stream, peer).await;
            drop(permit);
        });
    }
}

/// A connection with a trace context and a count of round trips of its own.
fn serve_observed(shared: &Arc<Shared>, stream: Stream, peer: Peer) -> impl Future<Output = ()> {
    round_trips::scope(trace::scope(Box::pin(serve(shared, stream, peer))))
}

/// One connection from its first byte to its last.
async fn serve(shared: &Arc<Shared>, stream: Stream, peer: Peer) {
    let socket = Socket::new(stream, metrics());
    let Some((mut connection, counted)) = Box::pin(open(shared, socket, peer)).await else { return };
    // A bug that panics ends this connection and nothing else.
    let end = AssertUnwindSafe(connection.run()).catch_unwind().await;
    let fatal = match end {
        Ok(End::Gone) => None,
        Ok(End::Fatal(error)) => Some(error),
        Err(_) => {
            metrics().panics.add(1);
            tracing::error!(?peer, "a connection's task panicked");
            Some(SqlError::internal("a bug in the server ended the connection"))
        }
    };
    let (mut session, socket) = connection.into_parts();
    // Frees locks before anything else: the client may take its time.
    if AssertUnwindSafe(Box::pin(session.close())).catch_unwind().await.is_err() {
        metrics().panics.add(1);
        tracing::error!(?peer, "closing a session panicked");
    }
    drop(counted);
    if let Some(error) = fatal {
        close_with_error(socket, &error).await;
    }
}

/// Negotiates, authenticates and begins the session, all within a time limit.
async fn open(shared: &Arc<Shared>, socket: Socket, peer: Peer) -> Option<(Connection, TaskTrackerToken)> {
    let deadline = tokio::time::Instant::now() + STARTUP_TIME;
    let negotiated = tokio::time::timeout_at(deadline, startup::negotiate(socket, shared)).await;
    let Ok(Ok(Some((mut socket, parameters)))) = negotiated else { return None };
    let refusal = match parameters {
        Err(error) => Refusal::Sql(error),
        Ok(parameters) => {
            let reserve = if matches!(peer, Peer::Owner) { OWNER_SESSIONS } else { 0 };
            let limit = shared.max_connections.saturating_add(reserve);
            let is_relayed = matches!(peer, Peer::Relayed(_));
            match shared.registry.enter(limit, startup::new_secret(&parameters), socket.look(), is_relayed) {
                None => Refusal::Sql(SqlError::new(SqlState::TooManyConnections, "sorry, too many clients already")),
                Some(slot) => {
                    let counted = shared.sessions.token();
                    let admitted = startup::admit(&mut socket, shared, &slot.control, peer, parameters);
                    match tokio::time::timeout_at(deadline, shared.stopping.run_until_cancelled(admitted)).await {
                        Ok(Some(Ok(session))) => return Some((Connection::new(socket, session, slot), counted)),
                        Ok(Some(Err(refusal))) => refusal,
                        Ok(None) => Refusal::Sql(startup::shutting_down()),
                        Err(_) => return None,
                    }
                }
            }
        }
    };
    metrics().connections_refused.add(1);
    match refusal {
        Refusal::Sql(error) => close_with_error(socket, &error).await,
        Refusal::Io(error) => tracing::debug!(?peer, %error, "a client left before its session began"),
    }
    None
}

async fn close_with_error(mut socket: Socket, error: &SqlError) {
    wire::error_response(&mut socket.output, "FATAL", error);
    // After these errors the client may well have sent more, and a reset could keep it from reading the error.
    let listen =
        matches!(error.state(), SqlState::ProtocolViolation | SqlState::AdminShutdown | SqlState::CannotConnectNow);
    let close = async {
        if socket.flush().await.is_ok() {
            socket.close(listen).await;
        }
    };
    // Who does not read the last message in time does not get it.
    let _ = timeout(CLOSE_TIME, close).await;
}
