//! One session of a file as sessions at several nodes, of which the next one gets each transaction.
//!
//! Settings go to all of them. Once a session may have other state, such as a temporary table, it stays at its node.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
    task::{Context, Poll, ready},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};
use tokio_postgres::{Client, Config, NoTls};

use crate::database::Failure;

/// Words of statements that may leave something in their session.
const LASTING: [&str; 10] = [
    "temp",
    "temporary",
    "pg_temp",
    "prepare",
    "hold",
    "listen",
    "set_config",
    "setseed",
    "pg_backend_pid",
    "pg_stat_statements",
];
/// Beginnings of such words.
const LASTING_PREFIXES: [&str; 2] = ["pg_advisory_", "pg_try_advisory_"];
/// These ask about the statement before.
const LOOKING_BACK: [&str; 3] = ["currval", "lastval", "show"];
/// Marks statements that look further back, and those that they ask about.
const AT_FIRST_NODE: &str = "/* first node */";
/// ReadyForQuery up to its status.
const READY: [u8; 5] = [b'Z', 0, 0, 0, 5];
const IDLE: u8 = b'I';

pub(crate) struct Alternation {
    sessions: Vec<NodeSession>,
    /// Whose turn it is.
    at: usize,
    stays: bool,
}

struct NodeSession {
    client: Client,
    /// That of the last ReadyForQuery, which the client does not tell.
    status: Arc<AtomicU8>,
}

/// What a text means for the choice of its node.
#[derive(Debug, PartialEq, Eq)]
enum Effect {
    None,
    LooksBack,
    /// It does nothing but change settings.
    Sets,
    Lasts,
}

impl Alternation {
    /// Connects to nodes of this machine.
    pub(crate) async fn open(config: &Config, ports: &[u16], settings: &str) -> Result<Self, Failure> {
        let mut sessions = Vec::new();
        for port in ports {
            let (stream, status) = (TcpStream::connect(("127.0.0.1", *port)).await?, Arc::new(AtomicU8::new(IDLE)));
            stream.set_nodelay(true)?;
            let (client, connection) =
                config.connect_raw(Watched { stream, status: Arc::clone(&status) }, NoTls).await?;
            tokio::spawn(connection);
            client.simple_query(settings).await?;
            sessions.push(NodeSession { client, status });
        }
        Ok(Self { sessions, at: 0, stays: false })
    }

    /// The client that is to run the next text.
    pub(crate) fn client(&self) -> &Client {
        &self.sessions[self.at].client
    }

    /// Chooses the node for a text.
    pub(crate) async fn prepare_for(&mut self, sql: &str) -> Result<(), Failure> {
        if self.stays {
            return Ok(());
        }
        // After an error the client answers before it has read the status.
        self.client().check_connection().await?;
        let (is_idle, effect) = (self.sessions[self.at].status.load(Ordering::Relaxed) == IDLE, effect_of(sql));
        if is_idle && sql.contains(AT_FIRST_NODE) {
            self.at = 0;
        } else if is_idle && effect != Effect::LooksBack {
            self.at = (self.at + 1) % self.sessions.len();
        }
        match effect {
            Effect::Sets if is_idle => {
                for (_, other) in self.sessions.iter().enumerate().filter(|(at, _)| *at != self.at) {
                    // An error that the server reports is the same at the node whose answer is compared.
                    match other.client.simple_query(sql).await.map_err(Failure::from) {
                        Err(failure) if !failure.is_from_server() => return Err(failure),
                        _ => {}
                    }
                }
            }
            Effect::Sets | Effect::Lasts => self.stays = true,
            Effect::None | Effect::LooksBack => {}
        }
        Ok(())
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

fn effect_of(sql: &str) -> Effect {
    let sql = sql.to_lowercase();
    let sets = |statement: &&str| match words(statement).take(2).collect::<Vec<_>>()[..] {
        ["set", "local" | "constraints" | "transaction"] => false,
        ["set" | "reset" | "discard", _] => true,
        _ => false,
    };
    let statements: Vec<&str> = sql.split(';').filter(|statement| !statement.trim().is_empty()).collect();
    let is_lasting =
        |word: &str| LASTING.contains(&word) || LASTING_PREFIXES.iter().any(|prefix| word.starts_with(prefix));
    if !statements.is_empty() && statements.iter().all(sets) {
        Effect::Sets
    } else if statements.iter().any(sets) || words(&sql).any(is_lasting) {
        Effect::Lasts
    } else if words(&sql).any(|word| LOOKING_BACK.contains(&word)) {
        Effect::LooksBack
    } else {
        Effect::None
    }
}

/// A connection that notes the status with which the server's answers end.
struct Watched {
    stream: TcpStream,
    status: Arc<AtomicU8>,
}

impl AsyncRead for Watched {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_read(context, into))?;
        if let Some((status, _)) = into.filled().split_last().filter(|(_, before)| before.ends_with(&READY)) {
            self.status.store(*status, Ordering::Relaxed);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Watched {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_outlasts_a_transaction_binds_a_session_to_its_node() {
        for (sql, effect) in [
            ("UPDATE template SET a = 1", Effect::None),
            ("BEGIN; SET LOCAL work_mem = 100", Effect::None),
            ("SET ROLE clerk; RESET search_path;", Effect::Sets),
            ("SELECT 1; SET ROLE clerk", Effect::Lasts),
            ("CREATE TEMP TABLE t ()", Effect::Lasts),
            ("SELECT pg_advisory_lock(1)", Effect::Lasts),
            ("SELECT currval('s')", Effect::LooksBack),
        ] {
            assert_eq!(effect_of(sql), effect, "{sql}");
        }
    }
}
