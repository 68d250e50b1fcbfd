//! The PostgreSQL protocol: connections, authentication, TLS, COPY, cancel requests.
//!
//! Called by the server, which gives it a listener and an [`session::Engine`]; drives one session for each connection.
//! The protocol is version 3.0 or 3.2; pgwire supplies its messages, their codec and SCRAM (see `wire`).
//! What a message means is decided here, what a statement means in the executor.
//!
//! # Life of a connection
//! 1. `server::accept` gives the socket a task; `startup::negotiate` agrees on encryption and reads the startup packet.
//! 2. `startup::admit` authenticates (`auth`), begins the session and completes the handshake.
//! 3. `Connection::run` takes messages off the input buffer and answers them until the client leaves, the server stops
//!    or the client breaks the protocol.
//! 4. The session is closed, which frees its locks; only then is the client told why.
//!
//! Does not: parse or plan SQL; know tables, shards or transactions beyond their status.

// A future is copied each time it is made, and these are made for every message.
#![deny(clippy::large_futures)]

mod auth;
mod connection;
mod control;
mod encoding;
mod liveness;
mod local;
mod metrics;
mod rows;
mod server;
mod socket;
mod startup;
mod tls;
pub mod wire;

pub use auth::{AuthMode, Relayed, RuleFile, RulesError};
pub use local::{LocalSocket, SocketError};
pub use metrics::{Metrics, metrics};
pub use server::{Options, Relay, Server};
pub use tls::{Tls, TlsError, expiry_of, load_tls};
