//! HTTP and HTTPS on one port, told apart by the first byte: probes and scrapers keep working when a node gets a certificate.

use std::{io, time::Duration};

use axum::Router;
use console::Visitor;
use frontend::Tls;
use hyper::{
    Request,
    body::Incoming,
    server::conn::http1,
    service::{Service, service_fn},
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_rustls::TlsAcceptor;
use tokio_util::either::Either;

/// Open connections; further ones are closed at once. Some dozen browsers fit, and storage keeps its file descriptors.
const CONNECTIONS_MAX: usize = 256;
/// Time for a handshake, and for the head of the next request.
const SILENCE_TIME: Duration = Duration::from_secs(20);
/// Pause when no socket can be accepted, so that the loop does not spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// First byte of a TLS handshake.
const TLS_HANDSHAKE: u8 = 0x16;

pub(super) async fn accept(listener: TcpListener, routes: Router, tls: Option<Tls>) {
    let mut connections = JoinSet::new();
    loop {
        let accepted = listener.accept().await;
        while let Some(ended) = connections.try_join_next() {
            if let Ok(Err(error)) = ended {
                tracing::debug!(%error, "an HTTP connection has failed");
            }
        }
        match accepted {
            Ok((stream, _)) if connections.len() < CONNECTIONS_MAX => {
                connections.spawn(serve(stream, routes.clone(), tls.clone()));
            }
            Ok(_) => tracing::debug!("too many HTTP connections"),
            Err(error) => {
                tracing::warn!(%error, "could not accept an HTTP connection");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn serve(stream: TcpStream, routes: Router, tls: Option<Tls>) -> io::Result<()> {
    let (client, server, mut first) = (stream.peer_addr()?, stream.local_addr()?, [0]);
    stream.set_nodelay(true)?;
    timeout(SILENCE_TIME, stream.peek(&mut first)).await??;
    let tls = tls.filter(|_| first == [TLS_HANDSHAKE]);
    let visitor =
        Visitor { client, server, encrypted: tls.is_some(), is_remote: !client.ip().to_canonical().is_loopback() };
    let stream = match tls {
        Some(tls) => Either::Left(timeout(SILENCE_TIME, TlsAcceptor::from(tls.for_https()).accept(stream)).await??),
        None => Either::Right(stream),
    };
    let routes = TowerToHyperService::new(routes);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(visitor);
        routes.call(request)
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(SILENCE_TIME);
    builder.serve_connection(TokioIo::new(stream), service).await.map_err(io::Error::other)
}
