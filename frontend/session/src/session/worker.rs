//! Sessions without a client, in which subscriptions write.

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

use super::{Session, SessionStart};
use crate::Engine;

/// How many workers this process has started. A subscription has a few at a time.
static STARTED: AtomicI32 = AtomicI32::new(0);

/// Triggers and foreign keys have had their say at the publisher. No setting of the database or the role stands in the way.
const SETTINGS: [(&str, &str); 11] = [
    ("session_replication_role", "replica"),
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

impl Session {
    /// A session of a subscription's owner.
    pub async fn for_subscription(engine: &Engine, subscription: &Subscription) -> SqlResult<Self> {
        let snapshot = engine.catalog().get(subscription.database).await?;
        let worker = STARTED.fetch_add(1, Ordering::Relaxed).rem_euclid(WORKER_IDS);
        let start = SessionStart {
            user: snapshot.catalog.get(subscription.owner).map_or("", Descriptor::name).to_owned(),
            database: snapshot.database.name.clone(),
            application_name: subscription.name.clone(),
            settings: SETTINGS.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
            backend_pid: process_ids_of(engine.client().node()) + ((1 << SESSION_BITS) - 1 - worker),
            ..SessionStart::default()
        };
        Box::pin(Self::new(engine.clone(), start)).await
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
