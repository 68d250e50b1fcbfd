//! Stores what VACUUM and ANALYZE have found out about a table.
//!
//! They read the table without any lock and take the catalog's only afterwards. Nothing changes for writers, so the table keeps its
//! version and no statement is run again.

use std::sync::Arc;

use access::{relation_counts::change_key, statistics::RowCount};
use catalog::{Descriptor, TableDescriptor, TableStatistics};
use proto::SqlResult;

use crate::Changes;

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
        table.statistics = Some(statistics);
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
