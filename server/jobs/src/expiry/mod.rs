//! Deletes the rows that have outlived their table's `ttl`.
//!
//! Each batch is an ordinary DELETE by the table's owner, so triggers, foreign keys, backups and the change feed see it like any
//! other. It does no harm if two nodes run one at once.
//!
//! Owners take turns, and so do the tables of one owner. A slow batch goes on beside the others.

mod batch;

use std::{
    collections::{BTreeMap, HashMap},
    time::{Duration, Instant},
};

use catalog::Descriptor;
use catalog_store::{
    records::{self, Record},
    undeleted::UndeletedRows,
};
use ddl::Retention;
use session::{Ended, Engine, FailureStreak, TaskPool};
use sql_error::{SqlResult, SqlState};
use types::Oid;

use self::batch::{Pass, delete_batch};

/// The shortest nap that can be set.
const TICK: Duration = Duration::from_secs(1);
/// The pause after a batch as a multiple of its time, so that expiry takes a quarter of a core.
const PAUSE_FACTOR: u32 = 3;
/// How long other tables wait for a batch: many times what one takes that finds its rows by an index.
const PATIENCE: Duration = Duration::from_secs(1);
/// Slow batches of one owner at a time. Each pauses for its own table, so together they take two cores at most.
const SLOW_BATCHES_PER_OWNER: usize = 8;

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
    /// Each answers how its table's pass goes on.
    batches: TaskPool<TableId, Option<Pass>>,
}

#[derive(Default)]
struct Table {
    owner: Oid,
    pass: Pass,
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
            self.note_end(ended);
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
        let (owner, batch) = (table.owner, delete_batch(self.engine.clone(), id, table.pass.clone()));
        self.owners.insert(owner, now);
        if let Some(ended) = self.batches.run(id, owner, batch).await {
            let pause = ended.took * PAUSE_FACTOR;
            self.note_end(ended);
            tokio::time::sleep(pause).await;
        }
        Ok(true)
    }

    fn note_end(&mut self, ended: Ended<TableId, Option<Pass>>) {
        let Some(state) = self.tables.get_mut(&ended.key) else { return };
        let ((database, table), error) = (ended.key, ended.result.as_ref().err());
        let is_locked = error.is_some_and(|error| error.state() == SqlState::LockNotAvailable);
        let stays_locked = state.locked_out.count(is_locked);
        if let Some(error) = error.filter(|_| !is_locked || stays_locked) {
            tracing::warn!(%database, %table, error = error.message(), "could not delete expired rows");
        }
        state.napping_since = (!matches!(ended.result, Ok(Some(_)))).then(Instant::now);
        state.pass = ended.result.ok().flatten().unwrap_or_default();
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
        if self.catalog_version.is_none() || !known.is_empty() {
            self.forget_undeleted_rows().await?;
        }
        self.catalog_version = snapshots.iter().all(|snapshot| snapshot.is_stable()).then_some(version);
        Ok(())
    }

    /// Those of tables that are dropped, or expire no rows any more.
    async fn forget_undeleted_rows(&self) -> SqlResult<()> {
        let client = self.engine.client();
        for rows in records::all::<UndeletedRows>(client).await? {
            if !self.tables.contains_key(&(rows.database, rows.table)) {
                records::update::<UndeletedRows>(client, &rows.name(), |_| Ok(None)).await?;
            }
        }
        Ok(())
    }
}
