//! The web console: its pages and its JSON API.
//!
//! # Invariants
//! * The console is a SQL client with no rights of its own. All that it shows or does is a statement of the role that has logged
//!   in, over a connection that has passed the server's own authentication.
//! * A session is a bearer token, never a cookie: browsers send cookies with other sites' requests, and to every port of a host.

mod api;
mod assets;
mod error;
mod guard;
mod sessions;

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use axum::{Router, middleware};
use tokio::net::UnixStream;

use sessions::Sessions;

/// Time between two looks for sessions and connections that have had their time.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(10);

/// The connection of a request. The listener adds it to each as an extension.
#[derive(Clone, Copy, Debug)]
pub struct Visitor {
    pub client: SocketAddr,
    pub server: SocketAddr,
    pub encrypted: bool,
    /// It comes from another machine, or through a proxy.
    pub is_remote: bool,
}

/// Opens a connection that speaks the PostgreSQL protocol, on behalf of a visitor.
pub type Connect = dyn Fn(Visitor) -> io::Result<UnixStream> + Send + Sync;

/// How the console is served.
pub struct Options {
    /// Names that a request may give as its host, besides `localhost` and IP addresses.
    pub hosts: Vec<String>,
    /// Only HTTPS is served.
    pub needs_tls: bool,
    /// Only connections from this machine are served.
    pub only_local: bool,
    pub connect: Box<Connect>,
}

/// The console of one node. Cheap to clone.
#[derive(Clone)]
pub struct Console {
    options: Arc<Options>,
    sessions: Arc<Sessions>,
}

impl Console {
    pub fn new(options: Options) -> Self {
        Self { options: Arc::new(options), sessions: Arc::default() }
    }

    pub fn routes(&self) -> Router {
        let routes = assets::routes().nest("/api/v1", api::routes());
        routes.route_layer(middleware::from_fn_with_state(self.clone(), guard::check)).with_state(self.clone())
    }

    /// Runs until it is dropped.
    #[boxed::future]
    pub async fn expire_sessions(&self) {
        loop {
            tokio::time::sleep(EXPIRY_INTERVAL).await;
            self.sessions.expire();
        }
    }
}
