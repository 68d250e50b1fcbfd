//! Accepts gRPC connections, and routes their calls to the key-value, health and reflection services.

use std::{convert::Infallible, io, pin::pin, sync::Arc, time::Duration};

use frontend::{Relay, Relayed, Tls};
use futures::{FutureExt, future::BoxFuture};
use http::{Request, Response};
use hyper::{body::Incoming, server::conn::http2, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use session::Engine;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::Semaphore,
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_rustls::TlsAcceptor;
use tokio_util::{either::Either, sync::CancellationToken, task::AbortOnDropHandle};
use tonic::{Status, body::Body, codegen::Service, server::NamedService};
use tonic_health::{ServingStatus, server::HealthReporter};

use crate::{
    go_away::GoAway,
    limits::{MESSAGE_BYTES_MAX, STEP_TIME_MAX, in_time},
    pool::{Pool, STREAMS_MAX},
    service::Call,
    v1::{
        self,
        key_value_server::{KeyValueServer, SERVICE_NAME},
    },
};

/// Further ones are closed at once, so that storage keeps its file descriptors.
const CONNECTIONS_MAX: usize = 256;
/// Calls at once, each of which may hold a few messages.
const CALLS_MAX: usize = 256;
/// Of a message to the services that need no login.
const OPEN_BYTES_MAX: usize = 4096;
/// Pause when no socket can be accepted, so that the loop does not spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
const LOOK_INTERVAL: Duration = Duration::from_secs(5);
/// Looks at a connection without a login until it is asked to go away. After one more it is closed.
const IDLE_LOOKS_MAX: u32 = 12;
/// Calls of one connection that were cancelled before the node could look at them, as when deadlines pass during a stall. Beyond
/// that the connection is closed as a flood.
const CANCELLED_UNSEEN_MAX: usize = 16 * STREAMS_MAX;
const HEALTH_INTERVAL: Duration = Duration::from_secs(2);
/// At a stop: between two looks at the calls, and after the last for answers to leave and clients to close.
const STOP_LOOK_INTERVAL: Duration = Duration::from_millis(10);
const CLOSE_TIME: Duration = Duration::from_secs(1);

type Answering = BoxFuture<'static, Result<Response<Body>, Infallible>>;
type Route = (&'static str, Box<dyn Fn(Request<Incoming>) -> Answering + Send + Sync>);

struct Server {
    tls: Option<Tls>,
    relay: Relay,
    engine: Engine,
    calls: Arc<Semaphore>,
    stopping: CancellationToken,
    /// The services that need no login.
    open: [Route; 3],
}

/// Tells whether the node can serve.
pub type Readiness = Box<dyn Fn() -> BoxFuture<'static, bool> + Send + Sync>;

/// Serves until it is stopped or dropped.
pub struct Listener {
    task: AbortOnDropHandle<()>,
    calls: Arc<Semaphore>,
    stopping: CancellationToken,
}

impl Listener {
    /// With a certificate, clients must use TLS.
    pub fn start(
        listener: TcpListener,
        tls: Option<Tls>,
        (relay, engine): (Relay, Engine),
        is_ready: Readiness,
    ) -> Self {
        let (calls, stopping) = (Arc::new(Semaphore::new(CALLS_MAX)), CancellationToken::new());
        let (reporter, open) = open_services();
        let server = Server { tls, relay, engine, calls: Arc::clone(&calls), stopping: stopping.clone(), open };
        let serving = async move {
            tokio::select! {
                () = Arc::new(server).accept(listener) => {}
                never = report_health(reporter, is_ready) => match never {},
            }
        };
        Self { task: AbortOnDropHandle::new(tokio::spawn(serving)), calls, stopping }
    }

    /// Takes no more connections, tells those that there are to go away, and gives running calls so long to end.
    pub async fn stop(self, grace: Duration) {
        self.stopping.cancel();
        let calls_have_ended = async {
            while self.calls.available_permits() < CALLS_MAX {
                sleep(STOP_LOOK_INTERVAL).await;
            }
            sleep(CLOSE_TIME).await;
        };
        tokio::select! {
            _ = self.task => {}
            _ = timeout(grace, calls_have_ended) => {}
        }
    }
}

async fn report_health(reporter: HealthReporter, is_ready: Readiness) -> Infallible {
    let mut reported = None;
    loop {
        let status = if is_ready().await { ServingStatus::Serving } else { ServingStatus::NotServing };
        if reported.replace(status) != Some(status) {
            for service in ["", SERVICE_NAME] {
                reporter.set_service_status(service, status).await;
            }
        }
        sleep(HEALTH_INTERVAL).await;
    }
}

fn open_services() -> (HealthReporter, [Route; 3]) {
    let (reporter, health) = tonic_health::server::health_reporter();
    let reflection = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(v1::DESCRIPTORS)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
    };
    let open = [
        route(health.max_decoding_message_size(OPEN_BYTES_MAX)),
        route(reflection().build_v1().expect("compiled descriptors").max_decoding_message_size(OPEN_BYTES_MAX)),
        route(reflection().build_v1alpha().expect("compiled descriptors").max_decoding_message_size(OPEN_BYTES_MAX)),
    ];
    (reporter, open)
}

fn route<S>(service: S) -> Route
where
    S: Service<Request<Incoming>, Future = Answering> + NamedService + Clone + Send + Sync + 'static,
{
    (S::NAME, Box::new(move |request| service.clone().call(request)))
}

impl Server {
    /// Ends once it is stopping and its connections have ended.
    #[boxed::future]
    async fn accept(self: Arc<Self>, listener: TcpListener) {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                () = self.stopping.cancelled() => break,
                Some(ended) = connections.join_next() => tracing::debug!(?ended, "a gRPC connection has ended"),
                accepted = listener.accept() => match accepted {
                    Ok(_) if connections.len() >= CONNECTIONS_MAX => tracing::debug!("too many gRPC connections"),
                    Ok((stream, _)) => drop(connections.spawn(Arc::clone(&self).connection(stream))),
                    Err(error) => {
                        tracing::warn!(%error, "could not accept a gRPC connection");
                        sleep(ACCEPT_PAUSE).await;
                    }
                },
            }
        }
        drop(listener);
        while connections.join_next().await.is_some() {}
    }

    async fn connection(self: Arc<Self>, stream: TcpStream) -> io::Result<()> {
        let (client, server) = (stream.peer_addr()?, stream.local_addr()?);
        let needs_password = !client.ip().to_canonical().is_loopback();
        let peer = Relayed { client, server, encrypted: self.tls.is_some(), needs_password };
        stream.set_nodelay(true)?;
        let stream = match &self.tls {
            Some(tls) => {
                let mut config = tls.for_https();
                Arc::make_mut(&mut config).alpn_protocols = vec![b"h2".to_vec()];
                Either::Left(timeout(STEP_TIME_MAX, TlsAcceptor::from(config).accept(stream)).await??)
            }
            None => Either::Right(stream),
        };
        let pool = Arc::new(Pool::new(self.relay.clone(), peer, Arc::clone(&self.calls)));
        let service = service_fn(|request| self.answer(&pool, request));
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder.max_concurrent_streams(STREAMS_MAX as u32).max_pending_accept_reset_streams(CANCELLED_UNSEEN_MAX);
        let go_away = GoAway::default();
        let stream = TokioIo::new(go_away.attach(stream));
        let (mut connection, mut idle_looks) = (pin!(builder.serve_connection(stream, service)), 0);
        while idle_looks <= IDLE_LOOKS_MAX {
            tokio::select! {
                ended = &mut connection => return ended.map_err(io::Error::other),
                () = self.stopping.cancelled() => {
                    go_away.request();
                    return connection.await.map_err(io::Error::other);
                }
                () = sleep(LOOK_INTERVAL) => {}
            }
            // Each running call holds the pool.
            idle_looks = if pool.expire() || Arc::strong_count(&pool) > 1 { 0 } else { idle_looks + 1 };
            if idle_looks == IDLE_LOOKS_MAX {
                go_away.request();
            }
        }
        Ok(())
    }

    fn answer(&self, pool: &Arc<Pool>, request: Request<Incoming>) -> Answering {
        let service = request.uri().path().split('/').nth(1).unwrap_or_default();
        if service == SERVICE_NAME {
            let answer = call(self.engine.clone(), Arc::clone(pool), request);
            return answer.map(|answer| Ok(answer.unwrap_or_else(Status::into_http))).boxed();
        }
        match self.open.iter().find(|(name, _)| *name == service) {
            Some((_, answer)) => answer(request),
            None => std::future::ready(Ok(Status::unimplemented("no such service").into_http())).boxed(),
        }
    }
}

/// Reads the request's body only after the login, so that strangers cannot fill the memory.
async fn call(engine: Engine, pool: Arc<Pool>, request: Request<Incoming>) -> Result<Response<Body>, Status> {
    let lease = in_time(pool.lease(request.headers())).await?;
    let is_stream = request.uri().path().ends_with("/Ingest");
    let mut service = KeyValueServer::new(Call::new(engine, lease)).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let answer = service.call(request).map(|Ok(response)| Ok(response));
    if is_stream { answer.await } else { in_time(answer).await }
}
