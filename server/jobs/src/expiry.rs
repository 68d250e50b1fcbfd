//! Deletes the rows that have outlived their table's `ttl`.
//!
//! Each batch is an ordinary DELETE by the table's owner, so triggers, foreign keys, backups and the change feed see it like any
//! other. It does no harm if two nodes run one at once.
//!
//! Owners take turns, and so do the tables of one owner. A slow batch goes on beside the others.

use std::{
    collections::{BTreeMap, HashMap},
    time::{Duration, Instant},
};

use catalog::{Catalog, Descriptor};
use ddl::Retention;
use session::{CommandTag, Ended, Engine, FailureStreak, JobTarget, Outcome, Session, TaskPool};
use sql_error::{SqlError, SqlResult, SqlState};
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
/// How long other tables wait for a batch: many times what one takes that finds its rows by an index.
const PATIENCE: Duration = Duration::from_secs(1);
/// Slow batches of one owner at a time. Each pauses for its own table, so together they take two cores at most.
const SLOW_BATCHES_PER_OWNER: usize = 8;
/// The longest batch. A trigger may never return.
const BATCH_TIME_MAX: Duration = Duration::from_secs(300);

/// It gives way to clients' locks, and fails instead of overlooking rows that a policy hides.
const SETTINGS: [(&str, &str); 3] = [("lock_timeout", "500ms"), ("row_security", "off"), ("statement_timeout", "5min")];

/// Runs until it is dropped, while `is_on_duty` says that this node is the one to do so.
pub async fn expire_rows(engine: Engine, is_on_duty: impl Fn() -> bool) {
    let (catalog_version, tables, owners) = Default::default();
    let batches = TaskPool::new(PATIENCE, SLOW_BATCHES_PER_OWNER);
    let mut expiry = Expiry { engine, catalog_version, tables, owners, batches };
    let mut failures = FailureStreak::default();
    loop {
        let turn = if is_on_duty() { expiry.take_turn().await } else { Ok(false) };
        failures.note("could not look for expired rows", &turn);
        if !turn.unwrap_or(false) {
            tokio::time::sleep(TICK).await;
        }
    }
}

/// A database, and a table in it.
type TableId = (Oid, Oid);

struct Expiry {
    engine: Engine,
    /// Of the catalog that `tables` is from.
    catalog_version: Option<u64>,
    tables: BTreeMap<TableId, Table>,
    /// When each owner has had its last turn.
    owners: HashMap<Oid, Instant>,
    /// Each answers how many rows it has deleted.
    batches: TaskPool<TableId, u64>,
}

#[derive(Default)]
struct Table {
    owner: Oid,
    last_turn: Option<Instant>,
    napping_since: Option<Instant>,
    /// The end of the pause after its last batch.
    paused_until: Option<Instant>,
    /// Batches that have given way to a lock.
    locked_out: FailureStreak,
}

impl Table {
    fn is_due(&self, nap: Duration, now: Instant) -> bool {
        self.napping_since.is_none_or(|since| now >= since + nap) && self.paused_until.is_none_or(|until| now >= until)
    }
}

impl Expiry {
    /// Starts one batch. Answers whether any table was due.
    async fn take_turn(&mut self) -> SqlResult<bool> {
        for ended in self.batches.take_ended() {
            self.note_end(&ended);
        }
        self.find_tables().await?;
        if self.tables.is_empty() {
            return Ok(false);
        }
        let stored = self.engine.client().meta().cluster().settings().await?;
        let nap = settings::parameter("ttl_naptime").and_then(|nap| settings::cluster_value(nap, &stored).parse().ok());
        let Some(nap) = nap.filter(|seconds| *seconds > 0).map(Duration::from_secs) else { return Ok(false) };
        let now = Instant::now();
        let due = self
            .tables
            .iter_mut()
            .filter(|(id, table)| table.is_due(nap, now) && self.batches.admits(**id, table.owner));
        let next = due.min_by_key(|(_, table)| (self.owners.get(&table.owner).copied(), table.last_turn));
        let Some((&id, table)) = next else { return Ok(false) };
        table.last_turn = Some(now);
        let owner = table.owner;
        self.owners.insert(owner, now);
        if let Some(ended) = self.batches.run(id, owner, delete_batch(self.engine.clone(), id)).await {
            self.note_end(&ended);
            tokio::time::sleep(ended.took * PAUSE_FACTOR).await;
        }
        Ok(true)
    }

    fn note_end(&mut self, ended: &Ended<TableId, u64>) {
        let Some(state) = self.tables.get_mut(&ended.key) else { return };
        let ((database, table), error) = (ended.key, ended.result.as_ref().err());
        let is_locked = error.is_some_and(|error| error.state() == SqlState::LockNotAvailable);
        let stays_locked = state.locked_out.count(is_locked);
        if let Some(error) = error.filter(|_| !is_locked || stays_locked) {
            tracing::warn!(%database, %table, error = error.message(), "could not delete expired rows");
        }
        state.napping_since = (!matches!(ended.result, Ok(BATCH_ROWS))).then(Instant::now);
        state.paused_until = Some(Instant::now() + ended.took * PAUSE_FACTOR);
    }

    async fn find_tables(&mut self) -> SqlResult<()> {
        let version = self.engine.client().catalog_version().0;
        if self.catalog_version == Some(version) {
            return Ok(());
        }
        let snapshots = self.engine.store().catalog().all().await?;
        let (mut known, turns) = (std::mem::take(&mut self.tables), std::mem::take(&mut self.owners));
        for snapshot in snapshots.iter().filter(|snapshot| snapshot.database.allows_connections()) {
            for object in snapshot.catalog.objects() {
                if let Descriptor::Table(table) = object
                    && Retention::of(table).is_some()
                {
                    let (id, owner) = ((snapshot.database.oid, table.oid), table.owner);
                    self.tables.insert(id, Table { owner, ..known.remove(&id).unwrap_or_default() });
                    self.owners.extend(turns.get(&owner).map(|turn| (owner, *turn)));
                }
            }
        }
        self.catalog_version = snapshots.iter().all(|snapshot| snapshot.is_stable()).then_some(version);
        Ok(())
    }
}

/// The statements of a batch, and their table, whose owner runs them.
#[derive(PartialEq)]
struct Batch {
    target: JobTarget,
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
            target: JobTarget::of(catalog, table.oid)?,
            lock: format!("LOCK {name} IN SHARE UPDATE EXCLUSIVE MODE NOWAIT"),
            delete: format!("DELETE FROM {name} WHERE ({key}) IN ({some}) AND ({expired}) IS TRUE"),
        })
    }
}

/// Answers how many rows it has deleted.
async fn delete_batch(engine: Engine, (database, table): TableId) -> SqlResult<u64> {
    let catalogs = engine.store().catalog();
    let Some(batch) = Batch::of(&catalogs.get(database).await?.catalog, table) else { return Ok(0) };
    let mut session = Session::for_worker(&engine, database, batch.target.owner, "sharddb ttl", &SETTINGS).await?;
    let deleting = async {
        session.execute_text("BEGIN").await?;
        session.execute_text(&batch.lock).await?;
        // From here on the lock keeps the table's name and parameters as they are.
        if Batch::of(&catalogs.get(database).await?.catalog, table).as_ref() != Some(&batch) {
            return Ok(0);
        }
        let delete = Box::pin(session.prepare(&batch.delete, &[])).await?;
        let outcome = session.execute_on(&batch.target, &delete, Vec::new()).await?;
        let Outcome::Command(CommandTag::Delete(rows)) = outcome else { return Ok(0) };
        session.execute_text("COMMIT").await.map(|_| rows)
    };
    let deleted = tokio::time::timeout(BATCH_TIME_MAX, deleting).await;
    session.close().await;
    deleted.map_err(|_| SqlError::new(SqlState::QueryCanceled, "the batch took too long"))?
}
