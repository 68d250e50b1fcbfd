//! The HTTP port: health, metrics and the web console.

mod listener;
mod probe;

use std::{
    io,
    net::SocketAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

use axum::{
    Router,
    extract::State,
    http::{StatusCode, header},
    response::IntoResponse,
    routing::get,
};
use console::{Console, Visitor};
use frontend::{Relay, Relayed, Tls};
use prometheus_client::encoding::prometheus_text;
use session::Engine;
use tokio::net::TcpListener;

use crate::{
    Config, Volume,
    monitoring::{ClusterGauges, exposition},
    volumes::Volumes,
};

/// What the HTTP address answers from.
pub(crate) struct Status {
    pub(crate) volumes: Arc<Volumes>,
    /// Set once the catalog is open.
    pub(crate) engine: OnceLock<Engine>,
    /// Set once SQL is served.
    pub(crate) relay: OnceLock<Relay>,
    /// Clients are served.
    pub(crate) ready: AtomicBool,
    pub(crate) probe: probe::Probe,
    pub(crate) cluster_gauges: ClusterGauges,
}

impl Status {
    /// Why the server does not serve, if it does not.
    async fn trouble(&self) -> Option<String> {
        if let Some(failure) = self.volumes.failure() {
            return Some(format!("storage has failed: {failure}"));
        }
        if !self.ready.load(Ordering::Acquire) {
            return Some("starting or stopping".to_owned());
        }
        if self.volumes.iter().any(Volume::is_catching_up) {
            return Some("catching up".to_owned());
        }
        self.probe.trouble(self.volumes.first()).await.map(str::to_owned)
    }

    /// The same as `/readyz`, for gRPC's health service.
    pub(crate) fn readiness(self: &Arc<Self>) -> kv_api::Readiness {
        let status = Arc::clone(self);
        Box::new(move || {
            let status = Arc::clone(&status);
            Box::pin(async move { status.trouble().await.is_none() })
        })
    }
}

/// Serves until it is dropped.
pub(crate) async fn serve(listener: TcpListener, status: Arc<Status>, console: Option<Console>, tls: Option<Tls>) {
    let routes = Router::new()
        .route("/healthz", get(healthz))
        .route("/readyz", get(readyz))
        .route("/metrics", get(metrics))
        .with_state(status);
    match console {
        Some(console) => {
            tokio::join!(listener::accept(listener, routes.merge(console.routes()), tls), console.expire_sessions());
        }
        None => listener::accept(listener, routes, tls).await,
    }
}

/// The web console of a node that serves SQL at this address.
pub(crate) fn console(status: &Arc<Status>, config: &Config, sql_addr: SocketAddr) -> Console {
    let own = [Some(&config.http_addr), config.advertise_rpc.as_ref()];
    let own = own.into_iter().filter_map(|address| Some(address?.rsplit_once(':')?.0.to_owned()));
    let status = Arc::clone(status);
    Console::new(console::Options {
        hosts: own.chain(config.http_hosts.iter().cloned()).collect(),
        needs_tls: config.tls.is_some(),
        // Opening the HTTP port for metrics must not open the database.
        only_local: sql_addr.ip().to_canonical().is_loopback(),
        connect: Box::new(move |Visitor { client, server, encrypted, is_remote }| {
            let relay = status.relay.get().ok_or_else(|| io::Error::other("the node is starting"))?;
            relay.connect(Relayed { client, server, encrypted, needs_password: is_remote })
        }),
    })
}

/// The process lives and one of its volumes works.
async fn healthz(State(status): State<Arc<Status>>) -> impl IntoResponse {
    match status.volumes.failure() {
        None => (StatusCode::OK, "ok\n".to_owned()),
        Some(failure) => (StatusCode::SERVICE_UNAVAILABLE, format!("storage has failed: {failure}\n")),
    }
}

/// Clients are served, and their statements can run.
async fn readyz(State(status): State<Arc<Status>>) -> impl IntoResponse {
    match status.trouble().await {
        None => (StatusCode::OK, "ready\n".to_owned()),
        Some(trouble) => (StatusCode::SERVICE_UNAVAILABLE, format!("{trouble}\n")),
    }
}

/// Prometheus' text format.
async fn metrics(State(status): State<Arc<Status>>) -> impl IntoResponse {
    let text = exposition::text(&status.volumes, status.engine.get(), &status.cluster_gauges).await;
    ([(header::CONTENT_TYPE, prometheus_text::CONTENT_TYPE)], text)
}
