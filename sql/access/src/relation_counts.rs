//! How tables and indexes are used, for `pg_stat_user_tables` and `pg_stat_user_indexes`.
//!
//! Each node counts what its own sessions do, since it was started; who asks gets the sum of all. As in PostgreSQL, what a
//! transaction has done counts whether it commits or not.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use catalog::{IndexId, TableDescriptor};
use functions::{EvalContext, RelationUse};
use proto::kv::RelationReport;
use quick_cache::sync::Cache;
use types::Oid;

/// Tables and indexes that are counted, a hundred bytes each. The least used are forgotten, and so at last those that were dropped.
const RELATIONS_MAX: usize = 65_536;

/// The counts of a process, by database and relation.
#[derive(Debug)]
pub struct RelationCounts(Cache<(Oid, Oid), Arc<Counts>>);

/// One for each [`RelationUse`].
type Counts = [AtomicU64; 5];

impl Default for RelationCounts {
    fn default() -> Self {
        Self(Cache::new(RELATIONS_MAX))
    }
}

impl RelationCounts {
    pub fn add(&self, database: Oid, relation: Oid, what: RelationUse, count: u64) {
        let key = (database, relation);
        let new = || Ok::<_, std::convert::Infallible>(Arc::default());
        let Ok(counts) = self.0.get(&key).map_or_else(|| self.0.get_or_insert_with(&key, new), Ok);
        counts[what as usize].fetch_add(count, Ordering::Relaxed);
    }

    /// Those of one database.
    pub fn reports(&self, database: Oid) -> Vec<RelationReport> {
        let report = |((_, relation), counts): ((Oid, Oid), Arc<Counts>)| {
            let of = |what: RelationUse| counts[what as usize].load(Ordering::Relaxed);
            RelationReport {
                relation: relation.0,
                scans: of(RelationUse::Scans),
                rows_read: of(RelationUse::RowsRead),
                inserted: of(RelationUse::Inserted),
                updated: of(RelationUse::Updated),
                deleted: of(RelationUse::Deleted),
            }
        };
        self.0.iter().filter(|((of, _), _)| *of == database).map(report).collect()
    }

    /// Begins to count anew in one database.
    pub fn forget(&self, database: Oid) {
        self.0.retain(|(of, _), _| *of != database);
    }
}

/// The table or index that a use is counted for.
#[derive(Clone, Copy, Debug)]
pub struct Counted(Oid);

impl Counted {
    /// A table, whose rows are written or read from the first to the last.
    pub fn table(table: &TableDescriptor) -> Self {
        Self(table.oid)
    }

    /// An index that leads to some rows, also if it is the primary key.
    pub fn index(table: &TableDescriptor, index: IndexId) -> Self {
        Self(table.index(index).filter(|index| !index.columns.is_empty()).map_or(table.oid, |index| index.oid))
    }

    /// Counts for the session that a statement runs in.
    pub fn add(self, session: &EvalContext, what: RelationUse, count: usize) {
        if let Some(host) = session.host.as_ref().filter(|_| count > 0) {
            host.count_use(self.0, what, count as u64);
        }
    }
}
