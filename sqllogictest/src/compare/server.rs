//! A server under comparison, databases on it, and sessions that tell everything they hear.

use std::{
    io,
    net::{SocketAddr, ToSocketAddrs},
};

use tokio_postgres::{Config, config::Host};

use super::outcome::{Outcome, columns};
use crate::raw::{Raw, message, startup, text};

/// Ends statements that would never answer.
const TIMEOUT: &str = "SET statement_timeout = '30s'; SET client_min_messages = error";
/// ShardDB orders texts by their bytes, and knows the letters of Unicode.
const LIKE_SHARDDB: &str = "TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C.UTF-8'";
/// How much of a COPY goes into one message.
const COPY_CHUNK: usize = 1 << 16;

/// A server that lets users in without a password.
pub(crate) struct Target {
    address: SocketAddr,
    user: String,
}

impl Target {
    /// The server that a connection string names.
    pub(crate) fn new(connection: &str) -> Self {
        let config: Config = connection.parse().expect("a connection string");
        let host = match config.get_hosts().first() {
            Some(Host::Tcp(host)) => host.as_str(),
            _ => "127.0.0.1",
        };
        let port = config.get_ports().first().copied().unwrap_or(5432);
        let mut addresses = (host, port).to_socket_addrs().expect("the host has an address");
        let address = addresses.next().expect("the host has an address");
        Self { address, user: config.get_user().unwrap_or("postgres").to_owned() }
    }

    pub(crate) fn create_database(&self) -> Database<'_> {
        let name = format!("compare_{:08x}", rand::random::<u32>());
        self.administer(&format!("CREATE DATABASE {name} {LIKE_SHARDDB}"));
        Database { target: self, name }
    }

    fn administer(&self, sql: &str) {
        let mut session = Session::begin(self.address, &self.user, "postgres").expect("the server answers");
        let outcome = session.ask(sql, None).expect("the server answers");
        assert!(matches!(outcome, Outcome::Done { .. }), "{sql}: {outcome:?}");
    }
}

/// A database that only one run of a file uses.
pub(crate) struct Database<'a> {
    target: &'a Target,
    name: String,
}

impl Database<'_> {
    /// Opens a session, as the server's user if none is named, and tells it the settings.
    pub(crate) fn connect(&self, user: Option<&str>, settings: &str) -> io::Result<Session> {
        let mut session = Session::begin(self.target.address, user.unwrap_or(&self.target.user), &self.name)?;
        session.ask(&format!("{TIMEOUT}; {settings}"), None)?;
        Ok(session)
    }

    pub(crate) fn forget(self) {
        self.target.administer(&format!("DROP DATABASE {} WITH (FORCE)", self.name));
    }
}

/// A connection by the simple protocol.
pub(crate) struct Session(Raw);

impl Session {
    fn begin(address: SocketAddr, user: &str, database: &str) -> io::Result<Self> {
        let mut session = Self(Raw::connect(address));
        session.0.send(&startup(3 << 16, format!("user\0{user}\0database\0{database}\0\0").as_bytes()));
        match session.hear(None)? {
            Outcome::Failed { message, .. } => Err(io::Error::other(message)),
            Outcome::Done { .. } | Outcome::Lost => Ok(session),
        }
    }

    /// Runs a statement; `data` is what it is given to copy. Fails when the connection is lost or silent.
    pub(crate) fn ask(&mut self, sql: &str, data: Option<&[u8]>) -> io::Result<Outcome> {
        self.0.send(&message(b'Q', &text(sql)));
        self.hear(data)
    }

    /// Messages up to ReadyForQuery, as one outcome.
    fn hear(&mut self, data: Option<&[u8]>) -> io::Result<Outcome> {
        let (mut tags, mut described, mut rows, mut failure) = (Vec::new(), Vec::new(), Vec::new(), None);
        loop {
            let answer = self.0.try_answer()?.ok_or(io::ErrorKind::UnexpectedEof)?;
            match answer.tag {
                b'T' => described.extend(columns(&answer.body)),
                b'D' | b'd' => rows.push(answer.body),
                b'C' => tags.push(String::from_utf8_lossy(&answer.body).trim_end_matches('\0').to_owned()),
                b'G' => self.copy(data.unwrap_or_default()),
                b'E' => {
                    let field = |code| answer.field(code).unwrap_or_default();
                    failure = Some(Outcome::Failed { code: field(b'C'), message: field(b'M') });
                    if answer.field(b'S').is_some_and(|severity| severity == "FATAL") {
                        break;
                    }
                }
                b'Z' => break,
                _ => {}
            }
        }
        Ok(failure.unwrap_or(Outcome::Done { tag: tags.join("; "), columns: described, rows }))
    }

    fn copy(&mut self, data: &[u8]) {
        for chunk in data.chunks(COPY_CHUNK) {
            self.0.send(&message(b'd', chunk));
        }
        self.0.send(&message(b'c', b""));
    }
}
