//! Who is logged in, and their connections to the database.
//!
//! A session keeps its password in memory and logs in anew for each connection. So it ends once the role may no longer log in.

use std::{collections::HashMap, sync::Arc, time::Duration};

use axum::{
    extract::FromRequestParts,
    http::{StatusCode, header, request::Parts},
};
use client::{Connection, Limits, ResultSet, Target};
use parking_lot::Mutex;
use serde::Deserialize;
use tokio::time::{Instant, timeout};

use crate::{Console, Visitor, error::Error};

/// Sessions of a node, each of which may hold a connection.
const SESSIONS_MAX: usize = 256;
/// Sessions of one role. A further one ends the least recently used, so that no role can lock the others out.
const SESSIONS_OF_ROLE_MAX: usize = 16;
/// Time without a request after which a session ends: a working day.
const IDLE_TIME: Duration = Duration::from_secs(8 * 3600);
/// How long the connection for the pages is used, and so how long a revoked login can still look at them.
const CONNECTION_TIME: Duration = Duration::from_secs(300);
/// Time for a page's query, which may hang while the cluster has no majority.
const QUERY_TIME: Duration = Duration::from_secs(15);
/// Of the answer to it.
const LIMITS: Limits = Limits { rows: 5000, bytes: 16 << 20 };

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Credentials {
    pub(crate) user: String,
    #[serde(default)]
    password: String,
    #[serde(default = "default_database")]
    pub(crate) database: String,
}

fn default_database() -> String {
    "postgres".to_owned()
}

struct Session {
    credentials: Credentials,
    used: Mutex<Instant>,
    /// For the pages, with the time at which it was opened. It is taken out while in use: a request that is dropped closes it.
    connection: tokio::sync::Mutex<Option<(Connection, Instant)>>,
}

/// Sessions by token.
#[derive(Default)]
pub(crate) struct Sessions(Mutex<HashMap<u128, Arc<Session>>>);

impl Sessions {
    fn add(&self, token: u128, session: Arc<Session>) -> Result<(), Error> {
        let mut all = self.0.lock();
        let of_role = all.iter().filter(|(_, other)| other.credentials.user == session.credentials.user);
        let is_full = of_role.clone().count() >= SESSIONS_OF_ROLE_MAX || all.len() >= SESSIONS_MAX;
        if is_full {
            let oldest = of_role.min_by_key(|(_, other)| *other.used.lock()).map(|(token, _)| *token);
            all.remove(
                &oldest.ok_or_else(|| Error::new(StatusCode::SERVICE_UNAVAILABLE, "too many console sessions"))?,
            );
        }
        all.insert(token, session);
        Ok(())
    }

    pub(crate) fn expire(&self) {
        self.0.lock().retain(|_, session| {
            if let Ok(mut connection) = session.connection.try_lock() {
                connection.take_if(|(_, opened)| opened.elapsed() >= CONNECTION_TIME);
            }
            session.used.lock().elapsed() < IDLE_TIME
        });
    }
}

/// A request's session.
pub(crate) struct Caller {
    console: Console,
    visitor: Visitor,
    token: u128,
    session: Arc<Session>,
}

impl FromRequestParts<Console> for Caller {
    type Rejection = Error;

    async fn from_request_parts(parts: &mut Parts, console: &Console) -> Result<Self, Error> {
        let find = || {
            let token = parts.headers.get(header::AUTHORIZATION)?.to_str().ok()?.strip_prefix("Bearer ")?;
            let token = u128::from_str_radix(token, 16).ok()?;
            let session = Arc::clone(console.sessions.0.lock().get(&token)?);
            *session.used.lock() = Instant::now();
            Some(Self { console: console.clone(), visitor: *parts.extensions.get()?, token, session })
        };
        find().ok_or_else(|| Error::new(StatusCode::UNAUTHORIZED, "not logged in"))
    }
}

impl Caller {
    /// Answers the new session's token.
    pub(crate) async fn log_in(console: Console, visitor: Visitor, credentials: Credentials) -> Result<String, Error> {
        let session = Session { credentials, used: Mutex::new(Instant::now()), connection: Default::default() };
        let caller = Self { console, visitor, token: rand::random(), session: Arc::new(session) };
        caller.query("").await?;
        caller.console.sessions.add(caller.token, caller.session)?;
        Ok(format!("{:032x}", caller.token))
    }

    pub(crate) fn log_out(&self) {
        self.console.sessions.0.lock().remove(&self.token);
    }

    /// A new connection, to the session's database unless another one is named. Dropping it cancels its statement.
    pub(crate) async fn connect(&self, database: Option<String>) -> Result<Connection, Error> {
        let credentials = &self.session.credentials;
        let target = Target {
            user: credentials.user.clone(),
            password: Some(credentials.password.clone()),
            database: database.unwrap_or_else(|| credentials.database.clone()),
            application_name: "sharddb console".to_owned(),
            ..Target::parse("sslmode=disable")?
        };
        let is_own_database = target.database == credentials.database;
        let connected = Connection::over((self.console.options.connect)(self.visitor)?, target).await;
        connected.map_err(|error| {
            let mut error = Error::from(error);
            match error.status {
                StatusCode::UNAUTHORIZED if is_own_database => self.log_out(),
                StatusCode::UNAUTHORIZED => error.status = StatusCode::FORBIDDEN,
                _ => {}
            }
            error
        })
    }

    /// Runs one of the console's own queries.
    pub(crate) async fn query(&self, sql: &str) -> Result<ResultSet, Error> {
        let run = async {
            let mut slot = self.session.connection.lock().await;
            let (mut connection, opened) = match slot.take().filter(|(_, opened)| opened.elapsed() < CONNECTION_TIME) {
                Some(kept) => kept,
                None => {
                    let mut connection = self.connect(None).await?;
                    connection.query(&format!("{}; SET idle_session_timeout = 0", ResultSet::SETTINGS)).await?;
                    (connection, Instant::now())
                }
            };
            connection.ask(sql).await?;
            let answer = connection.read_answer(LIMITS).await?;
            *slot = Some((connection, opened));
            Ok(answer.into_last()?)
        };
        let late = |_| Error::new(StatusCode::SERVICE_UNAVAILABLE, "the cluster did not answer in time");
        timeout(QUERY_TIME, run).await.map_err(late)?
    }
}
