//! Deletes the rows that have outlived their table's `ttl`.
//!
//! Each batch is an ordinary DELETE by the table's owner, so triggers, foreign keys, backups and the change feed see it like any
//! other. It does no harm if two nodes run one at once.

use std::{
    collections::BTreeMap,
    panic::AssertUnwindSafe,
    time::{Duration, Instant},
};

use catalog::{Catalog, Descriptor};
use ddl::Retention;
use futures::FutureExt;
use proto::{SqlError, SqlResult, SqlState};
use session::{CommandTag, Engine, Outcome, Session};
use types::{
    Oid,
    quote::{quote_identifier, quote_literal},
};

/// The shortest nap that can be set.
const TICK: Duration = Duration::from_secs(1);
/// Rows of one transaction.
const BATCH_ROWS: u64 = 1000;
/// The pause after a batch as a multiple of its time, so that expiry takes a quarter of a core.
const PAUSE_FACTOR: u32 = 3;
/// The longest batch. Other tables wait for it, and a trigger may never return.
const BATCH_TIME_MAX: Duration = Duration::from_secs(300);

/// It gives way to clients' locks, and fails instead of overlooking rows that a policy hides.
const SETTINGS: [(&str, &str); 3] = [("lock_timeout", "500ms"), ("row_security", "off"), ("statement_timeout", "5min")];

/// Runs until it is dropped, while `is_on_duty` says that this node is the one to do so.
pub async fn expire_rows(engine: Engine, is_on_duty: impl Fn() -> bool) {
    let mut expiry = Expiry { engine, catalog_version: None, tables: BTreeMap::new() };
    loop {
        let round = if is_on_duty() { expiry.run_round().await } else { Ok(false) };
        if !round.inspect_err(|error| tracing::debug!(%error, "could not look for expired rows")).unwrap_or(false) {
            tokio::time::sleep(TICK).await;
        }
    }
}

struct Expiry {
    engine: Engine,
    /// Of the catalog that `tables` is from.
    catalog_version: Option<u64>,
    /// By database and OID, with the start of their nap.
    tables: BTreeMap<(Oid, Oid), Option<Instant>>,
}

impl Expiry {
    /// Deletes one batch of each table that is due. Answers whether any has more.
    async fn run_round(&mut self) -> SqlResult<bool> {
        self.find_tables().await?;
        if self.tables.is_empty() {
            return Ok(false);
        }
        let stored = self.engine.client().meta().cluster().settings().await?;
        let nap = settings::parameter("ttl_naptime").and_then(|nap| settings::cluster_value(nap, &stored).parse().ok());
        let Some(nap) = nap.filter(|seconds| *seconds > 0).map(Duration::from_secs) else { return Ok(false) };
        for (&(database, table), napping) in &mut self.tables {
            if napping.is_some_and(|since| since.elapsed() < nap) {
                continue;
            }
            let began = Instant::now();
            let deleted = AssertUnwindSafe(delete_batch(&self.engine, database, table)).catch_unwind().await;
            let deleted = deleted.unwrap_or_else(|_| Err(SqlError::internal("the statement panicked")));
            if let Some(error) = deleted.as_ref().err().filter(|error| error.state() != SqlState::LockNotAvailable) {
                tracing::warn!(%database, %table, error = error.message(), "could not delete expired rows");
            }
            *napping = (deleted.ok() != Some(BATCH_ROWS)).then(Instant::now);
            tokio::time::sleep(began.elapsed() * PAUSE_FACTOR).await;
        }
        Ok(self.tables.values().any(Option::is_none))
    }

    async fn find_tables(&mut self) -> SqlResult<()> {
        let version = self.engine.client().catalog_version().0;
        if self.catalog_version == Some(version) {
            return Ok(());
        }
        let snapshots = self.engine.store().catalog().all().await?;
        let known = std::mem::take(&mut self.tables);
        for snapshot in snapshots.iter().filter(|snapshot| snapshot.database.allows_connections()) {
            let expires =
                |object: &&Descriptor| matches!(object, Descriptor::Table(table) if Retention::of(table).is_some());
            let ids = snapshot.catalog.objects().filter(expires).map(|table| (snapshot.database.oid, table.oid()));
            self.tables.extend(ids.map(|id| (id, known.get(&id).copied().flatten())));
        }
        self.catalog_version = snapshots.iter().all(|snapshot| snapshot.is_stable()).then_some(version);
        Ok(())
    }
}

/// The statements of a batch, and who runs them.
#[derive(PartialEq)]
struct Batch {
    owner: Oid,
    lock: String,
    delete: String,
}

impl Batch {
    fn of(catalog: &Catalog, table: Oid) -> Option<Self> {
        let table = catalog.table(table)?;
        let Retention { ttl, column } = Retention::of(table)?;
        let name =
            format!("ONLY {}.{}", quote_identifier(catalog.schema_name(table.schema)?), quote_identifier(&table.name));
        let columns = table.primary().columns.iter().filter_map(|key| table.column(key.column));
        let columns: Vec<_> = columns.map(|column| quote_identifier(&column.name)).collect();
        let key = if table.has_hidden_row_id() { "ctid".to_owned() } else { columns.join(", ") };
        let expired = format!("{} < now() - {}::interval", quote_identifier(column), quote_literal(ttl));
        let some = format!("SELECT {key} FROM {name} WHERE {expired} LIMIT {BATCH_ROWS} FOR UPDATE SKIP LOCKED");
        Some(Self {
            owner: table.owner,
            lock: format!("LOCK {name} IN SHARE UPDATE EXCLUSIVE MODE NOWAIT"),
            delete: format!("DELETE FROM {name} WHERE ({key}) IN ({some}) AND ({expired}) IS TRUE"),
        })
    }
}

/// Answers how many rows it has deleted.
async fn delete_batch(engine: &Engine, database: Oid, table: Oid) -> SqlResult<u64> {
    let catalogs = engine.store().catalog();
    let Some(batch) = Batch::of(&catalogs.get(database).await?.catalog, table) else { return Ok(0) };
    let mut session = Session::for_worker(engine, database, batch.owner, "sharddb ttl", &SETTINGS).await?;
    let deleting = async {
        session.execute_text("BEGIN").await?;
        session.execute_text(&batch.lock).await?;
        // From here on the lock keeps the table's name and parameters as they are.
        if Batch::of(&catalogs.get(database).await?.catalog, table).as_ref() != Some(&batch) {
            return Ok(0);
        }
        let Outcome::Command(CommandTag::Delete(rows)) = session.execute_text(&batch.delete).await? else {
            return Ok(0);
        };
        session.execute_text("COMMIT").await.map(|_| rows)
    };
    let deleted = tokio::time::timeout(BATCH_TIME_MAX, deleting).await;
    session.close().await;
    deleted.map_err(|_| SqlError::new(SqlState::QueryCanceled, "the batch took too long"))?
}
