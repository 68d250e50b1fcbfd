//! Stores what VACUUM and ANALYZE have found out about a table.
//!
//! They read the table without any lock and lock it only afterwards. Nothing changes for writers, so the table keeps its
//! version and no statement is run again.

use std::sync::Arc;

use access::{clock::micros_now, relation_counts::change_key, statistics::RowCount};
use catalog::{AnalyzeRuns, Descriptor, TableDescriptor, TableStatistics};
use proto::kv::WaitPolicy;
use sql_error::{SqlResult, SqlState};
use types::Oid;

use crate::{Changes, Env, SystemChange};

/// Stores the results of auto-analyze in a transaction of their own, each with its table as it was when it was read. Returns the
/// change keys of the tables whose results were still current.
/// Tables that another transaction has locked against that are left out.
#[boxed::future]
pub async fn store_automatic(
    env: &dyn Env,
    database: Oid,
    results: &[(Arc<TableDescriptor>, TableStatistics)],
) -> SqlResult<Vec<Oid>> {
    let mut change = SystemChange::new(env, database);
    let mut changes = change.try_begin().await?;
    let (mut locked, mut stored) = (Vec::new(), Vec::new());
    for result in results {
        match changes.lock_for_maintenance(&[result.0.oid], WaitPolicy::Nowait).await {
            Ok(()) => locked.push(result),
            Err(error) if error.state() == SqlState::LockNotAvailable => {}
            Err(error) => return Err(error),
        }
    }
    for (read, statistics) in locked {
        // Statistics that somebody else has stored meanwhile may be newer.
        let current = changes.with_same_storage(read).filter(|table| table.statistics == read.statistics);
        let Some(mut table) = current else { continue };
        count_run(&mut replace_statistics(&mut table, statistics.clone()).automatic_runs);
        stored.push(change_key(&table));
        changes.put(Descriptor::Table(Arc::new(table)))?;
    }
    changes.finish().await?;
    if !stored.is_empty() {
        change.commit().await?;
    }
    Ok(stored)
}

impl Changes<'_> {
    /// Stores the row count of a table, given as it was when it was read.
    pub fn put_row_count(&mut self, read: &TableDescriptor, count: RowCount) -> SqlResult<()> {
        let Some(mut table) = self.with_same_storage(read) else { return Ok(()) };
        count.store_in(&mut table, &self.draft.eval);
        self.put(Descriptor::Table(Arc::new(table)))
    }

    /// Stores the result of ANALYZE for a table, given as it was when it was read.
    pub fn put_statistics(&mut self, read: &TableDescriptor, statistics: TableStatistics) -> SqlResult<()> {
        let Some(mut table) = self.with_same_storage(read) else { return Ok(()) };
        count_run(&mut replace_statistics(&mut table, statistics).manual_runs);
        if let Some(host) = &self.draft.eval.host {
            host.reset_changes(change_key(&table), true);
        }
        self.put(Descriptor::Table(Arc::new(table)))
    }

    /// The table as it is now. `None` if it has been dropped, truncated or rewritten since it was read, or a prepared transaction
    /// is dropping it.
    fn with_same_storage(&self, read: &TableDescriptor) -> Option<TableDescriptor> {
        let table = self.draft.catalog.table(read.oid)?;
        let is_prepared = self.prepared.iter().any(|(_, change)| change.has_written(read.oid));
        (table.storage_id == read.storage_id && !is_prepared).then(|| TableDescriptor::clone(table))
    }
}

/// Gives a table new statistics, and keeps its counts of runs.
fn replace_statistics(table: &mut TableDescriptor, new: TableStatistics) -> &mut TableStatistics {
    let TableStatistics { manual_runs, automatic_runs, .. } = table.statistics.take().unwrap_or_default();
    table.statistics.insert(TableStatistics { manual_runs, automatic_runs, ..new })
}

fn count_run(runs: &mut AnalyzeRuns) {
    *runs = AnalyzeRuns { count: runs.count + 1, last: Some(micros_now()) };
}
