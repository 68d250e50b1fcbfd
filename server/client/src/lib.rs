//! A client of PostgreSQL's protocol, message by message: for `sharddb sql`, other commands, the console and subscriptions.
//!
//! tokio-postgres has neither the replication protocol nor the messages that a terminal shows. Nor does it read connection strings as
//! libpq does.

mod connection;
mod conninfo;
mod demands;
mod login;
mod prepared;
mod query;
mod report;
mod results;
mod target;
mod tls;
mod typed;

use std::io;

pub use connection::{Connection, Transport};
pub use demands::Demands;
pub use query::Row;
pub use report::{Detail, Report};
pub use results::{Answer, Limits, ResultSet};
pub use target::{Encryption, Endpoint, Place, Target};
pub use typed::Parameter;

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The address cannot be read.
    #[error("\"{0}\" is neither an address (HOST:PORT) nor a connection URL (postgresql://…)")]
    Address(String),
    /// A connection string that libpq would refuse too.
    #[error("{0}")]
    InvalidOption(String),
    /// An option of libpq that cannot be followed here.
    #[error("{0} is not supported")]
    UnsupportedOption(String),
    /// No connection, or none any more.
    #[error("{0}")]
    Connection(String),
    /// The server wants a password and there is none.
    #[error("the server asks for a password: set PGPASSWORD or write it to ~/.pgpass")]
    NoPassword,
    /// A statement has failed.
    #[error("{}", .0.message)]
    Server(Box<Report>),
    #[error(transparent)]
    Io(#[from] io::Error),
}
