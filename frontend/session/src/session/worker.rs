//! Sessions without a client, in which background jobs run statements.

use std::sync::atomic::{AtomicI32, Ordering};

use catalog::{
    Descriptor,
    temporary::{SESSION_BITS, WORKER_IDS, process_ids_of},
};
use catalog_store::{
    records::{self, Record},
    replication::{Origin, Subscription},
};
use proto::{SqlError, SqlResult, SqlState};

use types::{Datum, Oid};

use super::{Outcome, Session, SessionStart};
use crate::Engine;

/// How many workers this process has started.
static STARTED: AtomicI32 = AtomicI32::new(0);

/// No setting of the database or the role stands in the way.
const SETTINGS: [(&str, &str); 11] = [
    ("sharddb.max_staleness", "0"),
    ("search_path", ""),
    ("client_encoding", "UTF8"),
    ("datestyle", "ISO, MDY"),
    ("intervalstyle", "postgres"),
    ("xmloption", "content"),
    ("statement_timeout", "0"),
    ("lock_timeout", "0"),
    ("client_min_messages", "error"),
    ("default_transaction_isolation", "read committed"),
    ("default_transaction_read_only", "off"),
];

/// A process id that no session has. A subscription may outlive any number of other workers.
fn free_pid(engine: &Engine) -> SqlResult<i32> {
    let last = process_ids_of(engine.client().node()) + ((1 << SESSION_BITS) - 1);
    let mut pids = (0..WORKER_IDS).map(|_| last - STARTED.fetch_add(1, Ordering::Relaxed).rem_euclid(WORKER_IDS));
    pids.find(|pid| engine.sessions().get(*pid).is_none())
        .ok_or_else(|| SqlError::new(SqlState::TooManyConnections, "too many background workers"))
}

impl Session {
    /// A session of a subscription's owner.
    pub async fn for_subscription(engine: &Engine, subscription: &Subscription) -> SqlResult<Self> {
        // Triggers and foreign keys have had their say at the publisher.
        let settings = [("session_replication_role", "replica")];
        Self::for_worker(engine, subscription.database, subscription.owner, &subscription.name, &settings).await
    }

    /// A session of a role, which need not be able to log in, with further settings.
    pub async fn for_worker(
        engine: &Engine,
        database: Oid,
        role: Oid,
        name: &str,
        settings: &[(&str, &str)],
    ) -> SqlResult<Self> {
        let snapshot = engine.catalog().get(database).await?;
        let start = SessionStart {
            user: snapshot.catalog.get(role).map_or("", Descriptor::name).to_owned(),
            database: snapshot.database.name.clone(),
            application_name: name.to_owned(),
            settings: SETTINGS
                .iter()
                .chain(settings)
                .map(|&(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
            backend_pid: free_pid(engine)?,
            ..SessionStart::default()
        };
        Box::pin(Self::new(engine.clone(), start)).await
    }

    /// Runs one statement without parameters.
    pub async fn execute_text(&mut self, statement: &str) -> SqlResult<Outcome> {
        let prepared = Box::pin(self.prepare(statement, &[])).await?;
        Box::pin(self.execute(&prepared, Vec::new())).await
    }

    /// The first value that a statement answers.
    pub async fn first_value(&mut self, statement: &str) -> SqlResult<Option<Datum>> {
        let Outcome::Rows { fields, mut rows } = self.execute_text(statement).await? else { return Ok(None) };
        while let Some(batch) = rows.next().await? {
            if batch.rows() > 0 {
                return Ok(batch.datums(&fields, 0..1)?.into_iter().flatten().next());
            }
        }
        Ok(None)
    }

    /// Writes an origin in the open transaction. Fails with 40001 unless it stands at `from`: another worker has moved it then.
    pub async fn advance_origin(&mut self, from: Option<u64>, origin: Origin) -> SqlResult<()> {
        let txn = &mut self.state.transaction().kv;
        if records::lock::<Origin>(txn, &origin.name()).await?.map(|stored| stored.lsn) != from {
            return Err(SqlError::new(SqlState::SerializationFailure, "another worker has applied these changes"));
        }
        records::put(txn, &origin)
    }
}
