//! Results of auto-analyze that are stored together.
//!
//! Every catalog change is announced to all nodes, so many small tables share one. Their locks are tried, never waited
//! for, and held only for that one commit.

use std::{collections::HashMap, sync::Arc, time::Duration};

use access::relation_counts::{RowChanges, change_key};
use catalog::{TableDescriptor, TableStatistics};
use ddl::table_statistics::store_automatic;
use sql_error::{SqlResult, SqlState};
use types::Oid;

use crate::Engine;

/// Tables of a batch: their descriptors make a commit of a few megabytes at most.
const TABLES_MAX: usize = 32;
/// Rows of a batch of several tables, so that finished results do not wait for the scan of a large one.
const ROWS_MAX: u64 = 100_000;
/// Tries for the lock on the whole catalog, which a cluster of version 1 needs, and the pause between them: enough to get in between
/// ordinary DDL statements.
const ATTEMPTS_MAX: u32 = 20;
const PAUSE: Duration = Duration::from_millis(100);

/// Results for tables of one database.
#[derive(Default)]
pub(super) struct Batch {
    results: Vec<(Arc<TableDescriptor>, TableStatistics)>,
    /// The changes that were counted before each scan began, by change key. The results cover these.
    covered: HashMap<Oid, RowChanges>,
}

impl Batch {
    /// Whether the result for a table of so many rows may join.
    pub(super) fn has_room_for(&self, rows: u64) -> bool {
        let present: u64 = self.results.iter().map(|(_, statistics)| statistics.rows).sum();
        self.results.len() < TABLES_MAX && present + rows <= ROWS_MAX
    }

    pub(super) fn push(&mut self, table: Arc<TableDescriptor>, statistics: TableStatistics, covered: RowChanges) {
        self.covered.insert(change_key(&table), covered);
        self.results.push((table, statistics));
    }

    /// Stores the results. Changes that committed during a scan stay counted, so that the end of a load is not missed.
    pub(super) async fn store(self, engine: &Engine, database: Oid) -> SqlResult<()> {
        if self.results.is_empty() {
            return Ok(());
        }
        let stored = self.store_results(engine, database).await?;
        let counted = engine.all_changes(database).await;
        let mut uncovered = Vec::new();
        for key in stored {
            if let (Some(now), Some(covered)) = (counted.get(&key), self.covered.get(&key)) {
                uncovered.push((key, now.since(*covered)));
            }
        }
        engine.restart_changes(database, &uncovered).await;
        Ok(())
    }

    async fn store_results(&self, engine: &Engine, database: Oid) -> SqlResult<Vec<Oid>> {
        let mut attempts = 1;
        loop {
            match store_automatic(engine, database, &self.results).await {
                Err(error) if error.state() == SqlState::LockNotAvailable && attempts < ATTEMPTS_MAX => attempts += 1,
                answer => return answer,
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}
