//! What sessions do, for `pg_stat_activity`.
//!
//! A session enters when it begins and leaves when it is dropped. Its task writes what it runs; any session reads it.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Weak},
};

use access::CancelHandle;
use functions::{AdvisoryLock, Host};
use governor::{Meter, WaitEvent};
use parking_lot::Mutex;
use proto::kv::{RelationLock, SessionReport};
use types::Oid;

use crate::session::{SessionHost, ShownLock};

/// Bytes shown of a statement, as with PostgreSQL's `track_activity_query_size`. A node's sessions must fit into one message.
const QUERY_BYTES_MAX: usize = 1023;
/// Bytes shown of `application_name`, which the settings of a role or a routine do not cut.
const NAME_BYTES_MAX: usize = 63;

/// All sessions of a process by their process ids.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    inner: Mutex<BTreeMap<i32, Arc<Activity>>>,
}

/// One session.
#[derive(Debug)]
pub(crate) struct Activity {
    /// Process id told to the client.
    pub(crate) pid: i32,
    /// Its database.
    pub(crate) database: Oid,
    /// The role that logged in.
    pub(crate) role: Oid,
    /// Where the client is.
    pub(crate) client: Option<SocketAddr>,
    /// The connection is encrypted.
    pub(crate) encrypted: bool,
    /// When it began: microseconds since 1970.
    pub(crate) began: i64,
    host: Weak<SessionHost>,
    cancel: CancelHandle,
    meter: Arc<Meter>,
    present: Mutex<Present>,
}

/// What a session does now, or did last. Times are microseconds since 1970.
#[derive(Clone, Debug)]
pub(crate) struct Present {
    /// Text of the running or last statement.
    pub(crate) query: Arc<str>,
    /// When that began; `None` before the first.
    pub(crate) query_began: Option<i64>,
    /// When it began or ended.
    pub(crate) changed: i64,
    /// Start of the open transaction.
    pub(crate) transaction_began: Option<i64>,
    /// In a block that failed.
    pub(crate) failed: bool,
    /// What the open transaction has locked as a whole, how `pg_locks` names that, and how many savepoints there had been.
    relations: Vec<(Oid, &'static str, u64)>,
}

impl Sessions {
    /// A session begins; it is here as long as the answer lives.
    pub(crate) fn enter(self: &Arc<Self>, activity: Activity) -> Entered {
        let activity = Arc::new(activity);
        self.inner.lock().insert(activity.pid, Arc::clone(&activity));
        Entered { sessions: Arc::clone(self), activity }
    }

    /// The session with this process id.
    pub(crate) fn get(&self, pid: i32) -> Option<Arc<Activity>> {
        self.inner.lock().get(&pid).cloned()
    }

    /// Every session, in the order of process ids.
    pub(crate) fn all(&self) -> Vec<Arc<Activity>> {
        self.inner.lock().values().cloned().collect()
    }
}

/// A session's place among the others.
pub(crate) struct Entered {
    sessions: Arc<Sessions>,
    activity: Arc<Activity>,
}

impl Entered {
    /// A statement begins.
    pub(crate) fn begin(&self, query: &Arc<str>, now: i64, transaction_began: Option<i64>) {
        let mut present = self.activity.present.lock();
        present.query = Arc::clone(query);
        present.query_began = Some(now);
        present.changed = now;
        present.transaction_began = transaction_began.or(Some(now));
    }

    /// The statement has ended, though its rows may be on their way yet.
    pub(crate) fn end(&self, now: i64, transaction_began: Option<i64>, failed: bool) {
        let mut present = self.activity.present.lock();
        present.changed = now;
        // A failed transaction is gone, but its block goes on.
        if !failed {
            present.transaction_began = transaction_began;
        }
        if transaction_began.is_none() {
            present.relations.clear();
        }
        present.failed = failed;
    }

    /// The open transaction has locked a relation.
    pub(crate) fn lock(&self, relation: Oid, mode: &'static str, savepoints_seen: u64) {
        let relations = &mut self.activity.present.lock().relations;
        if !relations.iter().rev().any(|(known, how, _)| (*known, *how) == (relation, mode)) {
            relations.push((relation, mode, savepoints_seen));
        }
    }

    /// It has gone back to the savepoint with this number.
    pub(crate) fn unlock_since(&self, savepoint: u64) {
        self.activity.present.lock().relations.retain(|(.., seen)| *seen < savepoint);
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        let mut inner = self.sessions.inner.lock();
        // Somebody else may have got the same number since.
        if inner.get(&self.activity.pid).is_some_and(|known| Arc::ptr_eq(known, &self.activity)) {
            inner.remove(&self.activity.pid);
        }
    }
}

/// Who a session is.
pub(crate) struct Identity {
    pub(crate) pid: i32,
    pub(crate) database: Oid,
    pub(crate) role: Oid,
    pub(crate) client: Option<SocketAddr>,
    pub(crate) encrypted: bool,
}

impl Activity {
    pub(crate) fn new(
        identity: &Identity,
        began: i64,
        host: &Arc<SessionHost>,
        cancel: CancelHandle,
        meter: &Arc<Meter>,
    ) -> Self {
        let present = Present {
            query: Arc::from(""),
            query_began: None,
            changed: began,
            transaction_began: None,
            failed: false,
            relations: Vec::new(),
        };
        Self {
            pid: identity.pid,
            database: identity.database,
            role: identity.role,
            client: identity.client,
            encrypted: identity.encrypted,
            began,
            host: Arc::downgrade(host),
            cancel,
            meter: Arc::clone(meter),
            present: Mutex::new(present),
        }
    }

    /// The text of its running or last statement.
    pub(crate) fn query(&self) -> Arc<str> {
        Arc::clone(&self.present.lock().query)
    }

    /// Whether it runs a statement.
    pub(crate) fn is_active(&self) -> bool {
        self.cancel.is_running()
    }

    fn present(&self) -> Present {
        self.present.lock().clone()
    }

    /// `state` as `pg_stat_activity` has it.
    fn state(&self, present: &Present) -> &'static str {
        if self.cancel.is_running() {
            return "active";
        }
        match (present.transaction_began, present.failed) {
            (None, _) => "idle",
            (Some(_), false) => "idle in transaction",
            (Some(_), true) => "idle in transaction (aborted)",
        }
    }

    /// The number of its transaction, if that has one.
    pub(crate) fn transaction(&self) -> Option<u64> {
        self.host.upgrade()?.own_number()
    }

    /// What others may know of it.
    pub(crate) fn report(&self) -> SessionReport {
        let (host, present) = (self.host.upgrade(), self.present());
        let lock = |ShownLock { lock, granted }| {
            let AdvisoryLock { key, pair, shared } = lock;
            proto::kv::AdvisoryLock { key, pair, shared, granted }
        };
        let relation =
            |(relation, mode, _): &(Oid, &str, u64)| RelationLock { relation: relation.0, mode: (*mode).to_owned() };
        let shown = host.as_ref().map_or_else(Vec::new, |host| host.advisory.shown());
        let name = host.as_ref().and_then(|host| host.setting("application_name")).unwrap_or_default();
        let number = host.as_ref().and_then(|host| host.own_number()).filter(|_| self.state(&present) != "idle");
        SessionReport {
            transaction_number: number.unwrap_or(0),
            snapshot_number: 0,
            txns: host.as_ref().map_or_else(Vec::new, |host| host.advisory.txns(self.state(&present) != "idle")),
            wait: None,
            admission_wait: self.meter.wait_event().map_or("", WaitEvent::name).to_owned(),
            progress: None,
            pid: self.pid,
            database: self.database.0,
            role: self.role.0,
            client: self.client.map_or_else(String::new, |client| client.to_string()),
            encrypted: self.encrypted,
            began: self.began,
            application_name: name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned(),
            state: self.state(&present).to_owned(),
            query: parser::without_secrets(&present.query, QUERY_BYTES_MAX),
            query_began: present.query_began,
            changed: present.changed,
            transaction_began: present.transaction_began,
            locks: shown.into_iter().map(lock).collect(),
            relations: present.relations.iter().map(relation).collect(),
        }
    }
}
