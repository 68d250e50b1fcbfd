//! The rounds of auto-analyze on one node, and the pauses that bound their cost.

use std::{
    collections::HashMap,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use access::{
    bind,
    relation_counts::{RowChanges, change_key},
    statistics::{self, Probe},
};
use catalog::{Descriptor, TableDescriptor, TableStatistics, key::PRIMARY_INDEX, temporary::TEMP_SCHEMA_PREFIX};
use catalog_store::Snapshot;
use proto::{
    LockedObject, ObjectMode,
    kv::{LockMode, WaitPolicy},
};
use sql_error::SqlResult;
use types::Oid;

use crate::{
    Ended, Engine, FailureStreak, TaskPool,
    auto_analyze::{batch::Batch, policy::Policy},
    session::OwnerContext,
};

/// How often the task checks whether a round is due: the shortest nap that can be set.
const TICK: Duration = Duration::from_secs(1);
/// A table is left alone for this multiple of the time that its scan took, so a huge and busy one costs a tenth of a core.
const BACKOFF_FACTOR: u32 = 10;
/// The longest scan. Its snapshot holds back garbage collection, and an index's expression may never return.
const SCAN_TIME_MAX: Duration = Duration::from_secs(3600);
/// A round goes on without a scan that takes longer. With two of one owner, that owner's other tables wait.
const SCAN_PATIENCE: Duration = Duration::from_secs(5);
const SLOW_SCANS_PER_OWNER: usize = 2;
/// A round is left to the node that is running one.
const CLAIM: kv::RowLock = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Skip, timeout_ms: 0 };

impl Engine {
    /// Runs auto-analyze until the future is dropped. No round begins while `is_paused` says so.
    pub async fn auto_analyze(self, is_paused: impl Fn() -> bool + Send + Sync) {
        let (mut worker, mut failures) = (Worker::new(self), FailureStreak::default());
        loop {
            tokio::time::sleep(TICK).await;
            worker.finish_slow_scans().await;
            if !worker.has_work() || is_paused() {
                continue;
            }
            failures.note("could not begin a round of auto-analyze", &worker.run_round_if_due().await);
        }
    }
}

struct Worker {
    engine: Engine,
    /// When the last round ended, or the node started.
    round_ended: Instant,
    /// How long the last round took. The nap is at least as long.
    round_time: Duration,
    /// The catalog version at the start of the last round.
    catalog_version: u64,
    /// The last round has left a table that is due, or there has been no round yet.
    unfinished: bool,
    /// No round has finished since the start, so tables may have changes whose counts the restart has lost.
    recovering: bool,
    /// When tables that were scanned lately may be scanned again, by change key.
    backoff: HashMap<Oid, Instant>,
    scans: TaskPool<Due, Option<Scanned>>,
    /// Kept while slow scans run, so that no other node repeats them.
    claim: Option<kv::Txn>,
    /// Rounds that could not store their results.
    postponed: FailureStreak,
}

/// A table that is to be analyzed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Due {
    database: Oid,
    table: Oid,
    change_key: Oid,
    owner: Oid,
}

/// A table as it was read, its statistics, and the changes that they cover.
type Scanned = (Arc<TableDescriptor>, TableStatistics, RowChanges);

impl Worker {
    fn new(engine: Engine) -> Self {
        Self {
            engine,
            round_ended: Instant::now(),
            round_time: Duration::ZERO,
            catalog_version: 0,
            unfinished: true,
            recovering: true,
            backoff: HashMap::new(),
            scans: TaskPool::new(SCAN_PATIENCE, SLOW_SCANS_PER_OWNER),
            claim: None,
            postponed: FailureStreak::default(),
        }
    }

    /// Whether a table may have become due since the last round.
    fn has_work(&self) -> bool {
        self.unfinished
            || !self.scans.is_empty()
            || self.engine.has_changes().load(Ordering::Acquire)
            || self.engine.client().catalog_version().0 != self.catalog_version
    }

    async fn run_round_if_due(&mut self) -> SqlResult<()> {
        let settings = self.engine.client().meta().cluster().settings().await?;
        let policy = Policy::new(&settings);
        if !policy.enabled || self.round_ended.elapsed() < policy.nap.max(self.round_time) {
            return Ok(());
        }
        let mut claim = self.claim.take().unwrap_or_else(|| self.engine.client().begin(kv::TxnOptions::default()));
        let locked = claim.lock(&[catalog_store::analyzer_key()], CLAIM).await?;
        if locked.iter().all(|row| row.locked) {
            self.run_round(&policy).await?;
        }
        self.claim = Some(claim);
        self.finish_slow_scans().await;
        Ok(())
    }

    /// Stores the results of those that have ended, and gives up the claim when none is left.
    async fn finish_slow_scans(&mut self) {
        for ended in self.scans.take_ended() {
            let (database, mut batch) = (ended.key.database, Batch::default());
            self.add_result(ended, &mut batch);
            if let Err(error) = batch.store(&self.engine, database).await {
                tracing::warn!(%database, %error, "could not store the statistics of a table");
                self.unfinished = true;
            }
        }
        if let Some(claim) = self.claim.take_if(|_| self.scans.is_empty()) {
            claim.rollback().await;
        }
    }

    async fn run_round(&mut self, policy: &Policy) -> SqlResult<()> {
        let (began, catalog_version) = (Instant::now(), self.engine.client().catalog_version().0);
        let databases = self.engine.catalog().all().await?;
        self.engine.has_changes().store(false, Ordering::SeqCst);
        self.catalog_version = catalog_version;
        self.unfinished = false;
        self.backoff.retain(|_, until| *until > began);
        let mut outcome = Ok(());
        for snapshot in databases {
            if let Err(error) = self.analyze_database(&snapshot, policy).await {
                tracing::info!(database = %snapshot.database.name, %error, "auto-analyze is postponed");
                (self.unfinished, outcome) = (true, Err(error));
            }
        }
        self.postponed.note("auto-analyze could not finish its round", &outcome);
        self.recovering &= self.unfinished;
        self.round_time = began.elapsed();
        self.round_ended = Instant::now();
        Ok(())
    }

    async fn analyze_database(&mut self, snapshot: &Snapshot, policy: &Policy) -> SqlResult<()> {
        let database = snapshot.database.oid;
        let tables = self.due_tables(snapshot, policy).await?;
        let mut batch = Batch::default();
        for (expected_rows, due) in tables {
            // DDL that keeps writers out, such as an index build, would keep the result out too.
            let is_open = self
                .engine
                .client()
                .is_open(LockedObject::relation(database.0, due.table.0), ObjectMode::RowExclusive.into());
            if !is_open || self.backoff.contains_key(&due.change_key) || !self.scans.admits(due, due.owner) {
                self.unfinished = true;
                continue;
            }
            if !batch.has_room_for(expected_rows) {
                std::mem::take(&mut batch).store(&self.engine, database).await?;
            }
            if let Some(ended) = self.scans.run(due, due.owner, scan(self.engine.clone(), due)).await {
                self.add_result(ended, &mut batch);
            }
        }
        batch.store(&self.engine, database).await
    }

    fn add_result(&mut self, Ended { key: due, took, result }: Ended<Due, Option<Scanned>>, batch: &mut Batch) {
        self.backoff.insert(due.change_key, Instant::now() + took * BACKOFF_FACTOR);
        match result {
            Ok(Some((table, statistics, covered))) => batch.push(table, statistics, covered),
            Ok(None) => {}
            Err(error) => {
                tracing::warn!(database = %due.database, table = %due.table, %error, "could not analyze a table");
                self.unfinished = true;
            }
        }
    }

    /// The tables of a database that are due, with their expected rows, smallest first.
    async fn due_tables(&self, snapshot: &Snapshot, policy: &Policy) -> SqlResult<Vec<(u64, Due)>> {
        let tables = candidates(snapshot);
        if tables.is_empty() {
            return Ok(Vec::new());
        }
        let counted = self.engine.all_changes(snapshot.database.oid).await;
        let mut due = Vec::new();
        for table in tables {
            let Some(limit) = policy.limit(&table) else { continue };
            let key = change_key(&table);
            let changes = counted.get(&key).copied().unwrap_or_default();
            let changed = changes.total().max(self.uncounted_changes(&table, changes).await?);
            if changed as f64 > limit {
                let (database, owner) = (snapshot.database.oid, table.owner);
                due.push((changes.expected_rows(&table), Due { database, table: table.oid, change_key: key, owner }));
            }
        }
        due.sort_unstable();
        Ok(due)
    }

    /// A lower bound on a table's changed rows that does not depend on counts in memory.
    async fn uncounted_changes(&self, table: &TableDescriptor, counted: RowChanges) -> SqlResult<u64> {
        let rows = table.statistics.as_ref().map_or(0, |known| known.rows);
        let is_analyzed = table.statistics.as_ref().is_some_and(|known| !known.columns.is_empty());
        if !is_analyzed && rows > 0 {
            return Ok(rows);
        }
        if !self.recovering || counted.total() > 0 {
            return Ok(0);
        }
        let probe = Probe::read(self.engine.client(), table, PRIMARY_INDEX).await?;
        Ok(if probe.complete { probe.entries.abs_diff(rows) } else { probe.entries.saturating_sub(rows) })
    }
}

/// Reads the committed rows of a table as it is now, since the round may have begun long ago. `None` if it is gone.
async fn scan(engine: Engine, due: Due) -> SqlResult<Option<Scanned>> {
    let snapshot = engine.catalog().get(due.database).await?;
    let Some(table) = snapshot.catalog.table(due.table).cloned() else { return Ok(None) };
    let covered = engine.all_changes(due.database).await.remove(&change_key(&table)).unwrap_or_default();
    let owner = OwnerContext::new(&engine, &snapshot, &table)?;
    let mut txn = engine.client().begin(kv::TxnOptions { read_only: true, ..kv::TxnOptions::default() });
    let bind = |text: &str| bind::row_expression(&snapshot.catalog, owner.eval(), &table, text);
    let collecting = Box::pin(statistics::collect(
        &mut txn,
        (&snapshot.catalog, &table),
        bind,
        owner.eval(),
        owner.cancel(),
        ddl::Env::progress(&engine),
        &**engine.queries(),
    ));
    let collected = owner.cancel().watch(Some(Instant::now() + SCAN_TIME_MAX), collecting).await;
    owner.end().await;
    Ok(Some((table, collected?, covered)))
}

/// The permanent tables of a database that hold rows with columns.
fn candidates(snapshot: &Snapshot) -> Vec<Arc<TableDescriptor>> {
    let mut tables = Vec::new();
    for object in snapshot.catalog.objects() {
        let Descriptor::Table(table) = object else { continue };
        let schema = snapshot.catalog.schema_name(table.schema).unwrap_or_default();
        if !schema.starts_with(TEMP_SCHEMA_PREFIX) && !table.family.is_partitioned() && !table.columns.is_empty() {
            tables.push(Arc::clone(table));
        }
    }
    tables
}
