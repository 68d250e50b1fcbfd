//! Compares the indexes that were built below cluster version 3 with their rows, and rebuilds those that differ.
//!
//! The progress is each index's [`Verification`] in the catalog, so the work survives restarts, follows restores, and ends. It does
//! no harm if two nodes verify one index at once: only one of them rebuilds it.
//!
//! A node that starts also makes one round over the smaller tables before it serves clients. That round needs no cluster version,
//! though below version 3 it is not recorded.

use std::{
    collections::{BTreeMap, HashMap},
    num::NonZeroU32,
    panic::AssertUnwindSafe,
    sync::Arc,
    time::{Duration, Instant},
};

use access::check::{CheckReader, TableCheck};
use catalog::{Descriptor, IndexDescriptor, IndexId, TableDescriptor, Verification, temporary::TEMP_SCHEMA_PREFIX};
use catalog_store::Snapshot;
use ddl::verification::{Outcome, rebuild, record};
use futures::FutureExt;
use kv::BoxFuture;
use proto::{ClusterVersion, meta::Job};
use sql_error::{SqlError, SqlResult};
use types::Oid;

use crate::{Engine, session::OwnerContext};

/// Time between two looks at the catalog.
const TICK: Duration = Duration::from_secs(1);
/// The rate of the rounds that run beside clients: a fraction of a core.
const KEYS_PER_SECOND: Option<NonZeroU32> = NonZeroU32::new(200_000);
/// The largest table of the first round, which is not paced: some seconds of work.
const FIRST_ROUND_ROWS_MAX: u64 = 5_000_000;
/// What a table's first attempt may take, and more for each row: an index's expression may never return. Each failure doubles it.
const ATTEMPT_TIME: (Duration, Duration) = (Duration::from_secs(300), Duration::from_micros(100));
/// Failures that double the pause before the next attempt, up to about an hour.
const DOUBLINGS_MAX: u32 = 12;
/// From this failure on, a table is reported.
const FAILURES_REPORTED: u32 = 3;
/// Every change of the catalog has all statements planned anew, so small tables share one: so many indexes, of so long a time.
const UNRECORDED_MAX: (usize, Duration) = (64, Duration::from_secs(5));

/// Adds a row to `sharddb.events`.
pub type PutEvent = Box<dyn Fn(Job) -> BoxFuture<'static, kv::Result<()>> + Send + Sync>;

/// The background task.
pub struct IndexVerifier {
    engine: Engine,
    put_event: PutEvent,
    /// By database and table: how often it has failed, and when it is tried again.
    failures: HashMap<(Oid, Oid), (u32, Instant)>,
    /// Indexes that were found sound, by database.
    unrecorded: BTreeMap<Oid, Vec<Outcome>>,
}

/// A table with unverified indexes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Due {
    rows: u64,
    database: Oid,
    table: Oid,
}

impl IndexVerifier {
    /// How long clients wait for the first round.
    pub const FIRST_ROUND_TIME: Duration = Duration::from_secs(20);

    pub fn new(engine: Engine, put_event: PutEvent) -> Self {
        Self { engine, put_event, failures: HashMap::new(), unrecorded: BTreeMap::new() }
    }

    /// Verifies the smaller tables at full speed, and begins none after [`Self::FIRST_ROUND_TIME`].
    #[boxed::future]
    pub async fn run_first_round(&mut self) {
        let end = Instant::now() + Self::FIRST_ROUND_TIME;
        if let Err(error) = self.run_round(None, |due| due.rows <= FIRST_ROUND_ROWS_MAX && Instant::now() < end).await {
            tracing::warn!(%error, "could not verify indexes before serving; it is done later");
        }
    }

    /// Runs until it is dropped, while `is_on_duty` says that this node is the one to do so.
    pub async fn run(mut self, is_on_duty: impl Fn() -> bool + Send + Sync) {
        let (mut finished_version, mut streak) = (None, crate::FailureStreak::default());
        loop {
            tokio::time::sleep(TICK).await;
            let client = self.engine.client();
            let version = Some(client.catalog_version().0);
            if version == finished_version || client.cluster_version() < ClusterVersion::INDEX_CHECKS || !is_on_duty() {
                continue;
            }
            let round = self.run_round(KEYS_PER_SECOND, |_| is_on_duty()).await;
            streak.note("could not verify indexes", &round);
            finished_version = version.filter(|_| round.is_ok_and(|was_idle| was_idle));
        }
    }

    /// Goes through the tables, smallest first, for as long as `goes_on`. Answers whether none was due.
    async fn run_round(&mut self, rate: Option<NonZeroU32>, goes_on: impl Fn(&Due) -> bool) -> SqlResult<bool> {
        let snapshots = self.engine.store().catalog().all().await?;
        let mut tables: Vec<Due> = snapshots.iter().flat_map(|snapshot| due_tables(snapshot)).collect();
        tables.sort_unstable();
        self.failures.retain(|id, _| tables.iter().any(|due| (due.database, due.table) == *id));
        let mut recorded_at = Instant::now();
        for due in &tables {
            if !goes_on(due) {
                break;
            }
            self.attempt(due, rate).await;
            let waiting: usize = self.unrecorded.values().map(Vec::len).sum();
            if waiting >= UNRECORDED_MAX.0 || recorded_at.elapsed() >= UNRECORDED_MAX.1 {
                self.record_sound().await;
                recorded_at = Instant::now();
            }
        }
        self.record_sound().await;
        Ok(tables.is_empty() && snapshots.iter().all(|snapshot| snapshot.is_stable()))
    }

    /// Verifies a table unless it has failed lately.
    async fn attempt(&mut self, due: &Due, rate: Option<NonZeroU32>) {
        let (failures, retry_at) = self.failures.get(&(due.database, due.table)).copied().unzip();
        if retry_at.is_some_and(|at| Instant::now() < at) {
            return;
        }
        let rows = u32::try_from(due.rows).unwrap_or(u32::MAX);
        let time = (ATTEMPT_TIME.0 + ATTEMPT_TIME.1 * rows) * backoff_factor(failures.unwrap_or(0));
        let verifying = AssertUnwindSafe(Box::pin(self.verify(due, rate, Instant::now() + time)));
        let verified = verifying.catch_unwind().await.unwrap_or_else(|_| Err(SqlError::internal("the check panicked")));
        if let Err(error) = verified {
            self.note_failure((due.database, due.table), &error).await;
        }
    }

    async fn note_failure(&mut self, (database, table): (Oid, Oid), error: &SqlError) {
        let failures = self.failures.get(&(database, table)).map_or(0, |(failures, _)| *failures).saturating_add(1);
        self.failures.insert((database, table), (failures, Instant::now() + TICK * backoff_factor(failures)));
        if failures < FAILURES_REPORTED {
            tracing::debug!(%database, %table, error = error.message(), "could not verify the indexes of a table");
            return;
        }
        tracing::warn!(%database, %table, failures, error = error.message(), "could not verify the indexes of a table");
        if failures == FAILURES_REPORTED {
            let reason = format!("table {table} of database {database} has unverified indexes");
            self.report("verify indexes", reason, Some(error)).await;
        }
    }

    async fn verify(&mut self, due: &Due, rate: Option<NonZeroU32>, deadline: Instant) -> SqlResult<()> {
        // Asked before the snapshot is taken: until then an older binary may still damage the index.
        let is_final = self.engine.client().cluster_version() >= ClusterVersion::INDEX_CHECKS;
        let (mut reader, snapshot) = CheckReader::open(self.engine.store(), due.database, rate).await?;
        let Some(table) = snapshot.catalog.table(due.table) else { return Ok(()) };
        let unverified: Vec<IndexId> = table.unverified_indexes().map(|index| index.id).collect();
        let owner = OwnerContext::new(&self.engine, &snapshot, table)?;
        let verifying = async {
            let mut check = TableCheck::new(&mut reader, (&snapshot.catalog, table), owner.eval(), owner.eval());
            let differing = check.differing_indexes(|index| unverified.contains(&index.id)).await?;
            let outcome = |id: &IndexId, verification| (Arc::clone(table), *id, verification);
            let sound = unverified.iter().filter(|id| is_final && !differing.contains(id));
            let sound: Vec<Outcome> = sound.map(|id| outcome(id, Verification::Verified)).collect();
            self.unrecorded.entry(due.database).or_default().extend(sound);
            let suspect: Vec<Outcome> = differing.iter().map(|id| outcome(id, Verification::Suspect)).collect();
            record(&self.engine, due.database, &suspect).await?;
            for id in differing {
                let Some(index) = table.index(id) else { continue };
                Box::pin(self.repair(&snapshot, (table, index), &owner)).await?;
            }
            Ok(())
        };
        let verified = owner.cancel().watch(Some(deadline), verifying).await;
        owner.end().await;
        verified
    }

    /// Rebuilds an index that differs, or gives it up if its rows allow none.
    async fn repair(
        &self,
        snapshot: &Snapshot,
        (table, index): (&Arc<TableDescriptor>, &IndexDescriptor),
        owner: &OwnerContext,
    ) -> SqlResult<()> {
        let (database, schema) = (&snapshot.database, snapshot.catalog.schema_name(table.schema).unwrap_or_default());
        let reason = format!("index {} of database {} differed from its table", index.oid, database.oid);
        match rebuild(&self.engine, database.oid, (table, index.id), owner.eval()).await {
            Ok(false) => {}
            Ok(true) => {
                let message =
                    "an index differed from its table and was rebuilt; earlier statements may have gone wrong";
                tracing::warn!(database = database.name, schema, index = index.name, "{message}");
                self.report("rebuild index", reason, None).await;
            }
            Err(error) if error.is_about_data() => {
                let message = "an index differs from its table and cannot be rebuilt; run `sharddb check` to see why";
                tracing::error!(
                    database = database.name,
                    schema,
                    index = index.name,
                    error = error.message(),
                    "{message}"
                );
                self.report("rebuild index", reason, Some(&error)).await;
                record(&self.engine, database.oid, &[(Arc::clone(table), index.id, Verification::Damaged)]).await?;
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Every role can read events, so they hold neither names nor messages, which may quote values.
    async fn report(&self, what: &str, reason: String, error: Option<&SqlError>) {
        let state = if error.is_some() { "failed" } else { "done" }.to_owned();
        let error = error.map(|error| format!("SQLSTATE {}; run `sharddb check` to see why", error.code()));
        let event = Job { what: what.to_owned(), state, reason, error: error.unwrap_or_default(), ..Job::default() };
        if let Err(error) = (self.put_event)(event).await {
            tracing::warn!(%error, "could not record an event about an index");
        }
    }

    /// If a transaction has locked one table of a batch, the others are recorded one by one.
    async fn record_sound(&mut self) {
        for (database, outcomes) in std::mem::take(&mut self.unrecorded) {
            if record(&self.engine, database, &outcomes).await.is_ok() {
                continue;
            }
            for of_table in outcomes.chunk_by(|(one, ..), (other, ..)| one.oid == other.oid) {
                if let Err(error) = record(&self.engine, database, of_table).await {
                    self.note_failure((database, of_table[0].0.oid), &error).await;
                }
            }
        }
    }
}

fn backoff_factor(failures: u32) -> u32 {
    1 << failures.min(DOUBLINGS_MAX)
}

/// Temporary tables end with their sessions, and so with the binary that has made them.
fn due_tables(snapshot: &Snapshot) -> Vec<Due> {
    let due = |object: &Descriptor| {
        let Descriptor::Table(table) = object else { return None };
        table.unverified_indexes().next()?;
        snapshot.catalog.schema_name(table.schema).filter(|schema| !schema.starts_with(TEMP_SCHEMA_PREFIX))?;
        let rows = table.statistics.as_ref().map_or(0, |statistics| statistics.rows);
        Some(Due { rows, database: snapshot.database.oid, table: table.oid })
    };
    snapshot.catalog.objects().filter_map(due).collect()
}
