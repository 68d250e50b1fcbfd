//! The protocol from a raw socket: what PostgreSQL does, and what clients should not send.

mod abuse;
mod access_rules;
mod copy;
mod encodings;
mod extended;
mod function_call;
mod interrupt;
mod local_socket;
mod login;
mod notices;
mod notify;
mod pipelines;
pub(crate) mod server;
mod simple;
mod startup;
mod tls;
mod values;
