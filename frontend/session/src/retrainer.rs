//! Retrains vector indexes in the background, one at a time.
//!
//! An index is looked at whenever its table has new statistics, so auto-analyze is what notices that rows have arrived or changed.
//! Without such an index, a tick compares one number and a change of the catalog costs one walk over it.

use std::{collections::HashMap, sync::Arc, time::Duration};

use catalog::{Descriptor, IndexDescriptor, TableDescriptor, temporary::TEMP_SCHEMA_PREFIX};
use catalog_store::Snapshot;
use ddl::online_index::{Build, TRAINED_ROWS_MIN, retrain};
use sql_error::SqlResult;
use tokio::time::Instant;
use types::Oid;

use crate::{Engine, FailureStreak, session::OwnerContext};

const TICK: Duration = Duration::from_secs(2);
/// An index is left alone for this multiple of the time that the last look at it took, and for a while more after a failure.
const BACKOFF_FACTOR: u32 = 4;
const RETRY_PAUSE: Duration = Duration::from_secs(20);
/// The longest retraining. Its snapshot holds back garbage collection, and an index's expression may never return.
const TIME_MAX: Duration = Duration::from_secs(6 * 3600);

/// A table's storage, its rows and its runs of ANALYZE.
type StatisticsVersion = (u32, u64, u64);

impl Engine {
    /// Runs until the future is dropped. One node of the cluster should be `is_responsible`.
    #[boxed::future]
    pub async fn retrain_vector_indexes(self, is_responsible: Box<dyn Fn() -> bool + Send + Sync>) {
        let mut retrainer = Retrainer { engine: self, visits: HashMap::new() };
        let (mut settled, mut failures) = (None, FailureStreak::default());
        loop {
            tokio::time::sleep(TICK).await;
            let version = retrainer.engine.client().catalog_version();
            if settled != Some(version) && is_responsible() {
                let outcome = retrainer.run_round().await;
                settled = matches!(outcome, Ok(true)).then_some(version);
                failures.note("could not look for vector indexes to retrain", &outcome.map(drop));
            }
        }
    }
}

struct Retrainer {
    engine: Engine,
    /// By database and index.
    visits: HashMap<(Oid, Oid), Visit>,
}

struct Visit {
    /// The statistics with which the codebook was found or made to fit.
    fitted: Option<StatisticsVersion>,
    not_before: Instant,
}

impl Retrainer {
    /// Answers whether nothing is left for a later round.
    async fn run_round(&mut self) -> SqlResult<bool> {
        let databases = self.engine.catalog().all().await?;
        let (mut earlier, mut is_settled) = (std::mem::take(&mut self.visits), true);
        for snapshot in databases {
            for (table, index, version) in candidates(&snapshot) {
                let key = (snapshot.database.oid, index.oid);
                let is_just_built =
                    index.codebook.as_ref().is_some_and(|codebook| codebook.rows == version.1) && version.2 == 0;
                let visit = match earlier.remove(&key) {
                    Some(visit) if visit.fitted == Some(version) || Instant::now() < visit.not_before => visit,
                    None if is_just_built => continue,
                    _ => self.visit(&snapshot, (table, index), version).await?,
                };
                is_settled &= visit.fitted == Some(version);
                self.visits.insert(key, visit);
            }
        }
        Ok(is_settled)
    }

    async fn visit(
        &self,
        snapshot: &Arc<Snapshot>,
        (table, index): (&TableDescriptor, &IndexDescriptor),
        version: StatisticsVersion,
    ) -> SqlResult<Visit> {
        let (began, owner) = (Instant::now(), OwnerContext::new(&self.engine, snapshot, table)?);
        let build = Build { database: snapshot.database.oid, table: table.oid, index: index.oid };
        let outcome =
            owner.cancel().watch(Some((began + TIME_MAX).into_std()), retrain(&self.engine, build, owner.eval())).await;
        owner.end().await;
        let not_before = Instant::now() + began.elapsed() * BACKOFF_FACTOR;
        match outcome {
            Ok(true) => tracing::info!(index = ?index.name, time = ?began.elapsed(), "retrained a vector index"),
            Ok(false) => {}
            Err(error) => {
                tracing::warn!(index = ?index.name, %error, "could not retrain a vector index; it is tried again later");
                return Ok(Visit { fitted: None, not_before: not_before + RETRY_PAUSE });
            }
        }
        Ok(Visit { fitted: Some(version), not_before })
    }
}

/// The vector indexes of a database that are trained, or have enough rows to be.
fn candidates(snapshot: &Snapshot) -> Vec<(&TableDescriptor, &IndexDescriptor, StatisticsVersion)> {
    let mut found = Vec::new();
    for object in snapshot.catalog.objects() {
        let Descriptor::Table(table) = object else { continue };
        let Some(known) = table.statistics.as_ref().filter(|_| !table.family.is_partitioned()) else { continue };
        let is_temporary =
            || snapshot.catalog.schema_name(table.schema).is_some_and(|name| name.starts_with(TEMP_SCHEMA_PREFIX));
        for index in table.indexes.iter().filter(|index| index.is_readable()) {
            if index.codebook.as_ref().is_some_and(|codebook| codebook.rows.max(known.rows) >= TRAINED_ROWS_MIN)
                && !is_temporary()
            {
                found.push((
                    &**table,
                    index,
                    (table.storage_id, known.rows, known.manual_runs.count + known.automatic_runs.count),
                ));
            }
        }
    }
    found
}
