//! The SQL connections of one gRPC connection. A call borrows one that has logged in with its own credentials.

use std::{
    ops::{Deref, DerefMut},
    sync::Arc,
    time::Duration,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use client::{Connection, Target};
use frontend::{Relay, Relayed};
use http::{HeaderMap, header::AUTHORIZATION};
use parking_lot::Mutex;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::Instant,
};
use tonic::Status;

use crate::{Store, error::of_client};

/// How long a login is reused, and so how long a revoked one still works.
const LOGIN_TIME: Duration = Duration::from_secs(30);
/// Calls of one gRPC connection at once, and so the SQL connections worth keeping.
pub(crate) const STREAMS_MAX: usize = 64;

#[derive(PartialEq, Eq)]
struct Credentials {
    role: String,
    password: String,
    database: String,
}

impl Credentials {
    fn of(headers: &HeaderMap) -> Option<Self> {
        let (scheme, encoded) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
        let decoded = String::from_utf8(BASE64_STANDARD.decode(encoded).ok()?).ok()?;
        let (role, password) = decoded.split_once(':')?;
        let database = headers.get("database").map_or(Ok("postgres"), |name| str::from_utf8(name.as_bytes())).ok()?;
        (scheme.eq_ignore_ascii_case("basic") && !decoded.contains('\0')).then(|| Self {
            role: role.to_owned(),
            password: password.to_owned(),
            database: database.to_owned(),
        })
    }
}

struct Login {
    credentials: Credentials,
    store: Store,
    since: Instant,
}

pub(crate) struct Pool {
    relay: Relay,
    peer: Relayed,
    /// Of the whole node.
    calls: Arc<Semaphore>,
    idle: Mutex<Vec<Login>>,
}

impl Pool {
    pub(crate) fn new(relay: Relay, peer: Relayed, calls: Arc<Semaphore>) -> Self {
        Self { relay, peer, calls, idle: Mutex::default() }
    }

    /// Authenticates a call.
    pub(crate) async fn lease(self: Arc<Self>, headers: &HeaderMap) -> Result<Lease, Status> {
        let missing =
            || Status::unauthenticated("a call needs the metadata \"authorization: Basic base64(role:password)\"");
        let credentials = Credentials::of(headers).ok_or_else(missing)?;
        let permit = Arc::clone(&self.calls).try_acquire_owned();
        let permit = permit.map_err(|_| Status::resource_exhausted("too many calls at once"))?;
        let login = match self.reuse(&credentials) {
            Some(login) => login,
            None => Box::pin(self.log_in(credentials)).await?,
        };
        Ok(Lease { pool: self, login: Some(login), _permit: permit })
    }

    fn reuse(&self, credentials: &Credentials) -> Option<Login> {
        let mut idle = self.idle.lock();
        let at = idle.iter().rposition(|login| login.credentials == *credentials)?;
        let mut login = idle.swap_remove(at);
        (login.since.elapsed() < LOGIN_TIME && login.store.is_reusable()).then_some(login)
    }

    async fn log_in(&self, credentials: Credentials) -> Result<Login, Status> {
        let target = Target {
            user: credentials.role.clone(),
            password: Some(credentials.password.clone()),
            database: credentials.database.clone(),
            application_name: "sharddb kv".to_owned(),
            ..Target::parse("sslmode=disable").map_err(of_client)?
        };
        let stream = self.relay.connect_in_memory(self.peer);
        let store = Store::new(Connection::over(stream, target).await.map_err(of_client)?).await?;
        Ok(Login { credentials, store, since: Instant::now() })
    }

    /// Closes the connections that have had their time. Answers whether any is left.
    pub(crate) fn expire(&self) -> bool {
        let mut idle = self.idle.lock();
        idle.retain(|login| login.since.elapsed() < LOGIN_TIME);
        !idle.is_empty()
    }
}

/// A call's connection. If the call ends within a statement or a transaction, closing the connection rolls that back.
pub(crate) struct Lease {
    pool: Arc<Pool>,
    /// `None` only while it is dropped.
    login: Option<Login>,
    _permit: OwnedSemaphorePermit,
}

impl Deref for Lease {
    type Target = Store;

    fn deref(&self) -> &Store {
        &self.login.as_ref().expect("it is not dropped").store
    }
}

impl DerefMut for Lease {
    fn deref_mut(&mut self) -> &mut Store {
        &mut self.login.as_mut().expect("it is not dropped").store
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let (login, mut idle) = (self.login.take_if(|login| login.store.is_reusable()), self.pool.idle.lock());
        if idle.len() < STREAMS_MAX {
            idle.extend(login);
        }
    }
}
