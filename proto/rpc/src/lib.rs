//! Calls between nodes: the only crate that knows gRPC and TLS between them.
//!
//! A process has one [`Server`]. Each of its volumes is a node here, with a [`Service`] for what others ask and a [`Nodes`], which
//! carries requests to others. `Nodes` keeps one connection to each node it was asked to reach. On it runs one *link*, a stream of envelopes in
//! both directions that carries requests of `kv` with their answers and messages of `raft`; whatever waits leaves in one
//! message. Fragments and snapshots have streams of their own beside it; large entries, requests and answers take a second
//! connection (`lane`).
//!
//! # Invariants
//! * Nothing but a greeting or a wish to join is read before the greeting: cluster, node, incarnation, protocol version.
//! * A request answered `Unreachable` was not carried out; one answered `Ambiguous` may have been.
//! * A silent peer is noticed within a second, by pings; nothing waits for TCP to notice.
//! * Every queue has a bound, in [`limits`]; what strangers can occupy has a small one.
//!
//! Does not: decide where a shard is (`kv` does), know what messages mean (`raft`, `meta` and `shard` do), choose node ids.

mod certificates;
mod codec;
mod connection;
mod delay;
mod dial;
mod error;
mod error_codec;
mod fragments;
mod handshake;
mod lane;
pub mod limits;
mod link;
mod link_server;
mod local;
mod nodes;
mod outbox;
mod peer;
mod repoll;
mod security;
mod server;
mod service;
mod socket;
mod terms;
mod token;

pub use certificates::{create_ca, create_node};
pub use delay::LinkDelay;
pub use error::{CallError, CertificateError, SecurityError, ServerError};
pub use handshake::Identity;
pub use limits::Timing;
pub use local::NearAndFar;
pub use nodes::{Nodes, PeerState, identify, join};
pub use security::Security;
pub use server::Server;
pub use service::Service;
pub use token::JoinToken;

/// Generated client and server.
mod generated {
    #![allow(unreachable_pub, private_interfaces, missing_docs, clippy::all, clippy::too_many_lines)]
    include!(concat!(env!("OUT_DIR"), "/sharddb.rpc.Node.rs"));
}
