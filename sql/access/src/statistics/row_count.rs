//! A table's row count, as VACUUM, an index build or a rewrite finds it. Unlike ANALYZE, none of them looks at the values.

use catalog::{TableDescriptor, TableStatistics, row::full_size};
use functions::EvalContext;
use sql_error::SqlResult;

use crate::{
    CancelHandle,
    relation_counts::change_key,
    rows::{Histograms, TableScanner},
};

/// A column whose distinct values exceed this fraction of the rows is expected to gain more as the table grows, as in PostgreSQL.
const GROWING_FRACTION: f64 = 0.1;

/// The rows that a scan has read.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct RowCount {
    /// How many.
    #[prost(uint64, tag = 1)]
    pub rows: u64,
    /// Bytes of their values, those that are stored out of line included.
    #[prost(uint64, tag = 2)]
    pub bytes: u64,
}

impl std::ops::AddAssign for RowCount {
    fn add_assign(&mut self, more: Self) {
        self.rows += more.rows;
        self.bytes += more.bytes;
    }
}

impl RowCount {
    /// Counts the committed rows of a table and those that the transaction has written.
    #[boxed::future]
    pub async fn read(
        txn: &mut kv::Txn,
        table: &TableDescriptor,
        cancel: &CancelHandle,
        histograms: &dyn Histograms,
    ) -> SqlResult<Self> {
        let mut count = Self::default();
        let mut scanner = TableScanner::new(txn, table, &[]).await?.reading_ahead(txn, histograms);
        while let Some(batch) = scanner.next(txn).await? {
            cancel.check()?;
            count.add_batch(&batch);
        }
        Ok(count)
    }

    /// Counts more rows.
    pub fn add_batch(&mut self, batch: &[kv::KeyValue]) {
        self.rows += batch.len() as u64;
        self.bytes += batch.iter().map(|(_, value)| full_size(value)).sum::<u64>();
    }

    /// Whether the table's statistics have this count already.
    pub fn is_stored_in(self, table: &TableDescriptor) -> bool {
        table.statistics.as_ref().is_some_and(|known| (known.rows, known.bytes) == (self.rows, self.bytes))
    }

    /// Puts the count into the statistics of a descriptor that the session's transaction is about to store.
    pub fn store_in(self, table: &mut TableDescriptor, session: &EvalContext) {
        self.update(table.statistics.get_or_insert_default());
        if let Some(host) = &session.host {
            host.reset_changes(change_key(table), false);
        }
    }

    /// The same after DDL. An empty table without statistics gets none: it is probably about to be loaded, and plans made for an
    /// empty table would be poor then.
    pub fn store_unless_new(self, table: &mut TableDescriptor, session: &EvalContext) {
        if self.rows > 0 || table.statistics.is_some() {
            self.store_in(table, session);
        }
    }

    fn update(self, statistics: &mut TableStatistics) {
        if statistics.rows == 0 || self.rows == 0 {
            // What is known of an empty table's values says nothing about a filled one, and vice versa.
            statistics.columns.clear();
            statistics.indexes.clear();
        }
        let (before, now) = (statistics.rows as f64, self.rows as f64);
        for column in &mut statistics.columns {
            let distinct = column.distinct as f64;
            if distinct > GROWING_FRACTION * before {
                column.distinct = (distinct / before * now).round() as u64;
            }
        }
        statistics.rows = self.rows;
        statistics.bytes = self.bytes;
    }
}
