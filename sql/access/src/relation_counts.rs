//! How tables and indexes are used, for `pg_stat_user_tables` and `pg_stat_user_indexes`.
//!
//! Each node counts what its own sessions do, since it was started; who asks gets the sum of all. As in PostgreSQL, what a
//! transaction has done counts whether it commits or not.
//!
//! A table has a second set of counts under its [`change_key`]: the rows that committed transactions have changed since its
//! statistics were stored. Row estimates and sizes add these to the stored row count.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use catalog::{IndexId, TableDescriptor};
use functions::{EvalContext, RelationUse};
use proto::kv::RelationReport;
use quick_cache::sync::Cache;
use types::Oid;

/// Tables and indexes that are counted, a hundred bytes each. The least used are forgotten, and so at last those that were dropped.
const RELATIONS_MAX: usize = 65_536;

/// Set in change keys, and in no storage id or OID of a relation or database.
const CHANGE_KEY_BIT: u32 = 1 << 31;

/// The number under which the committed changes of a table are counted. It is made of the storage id, so that the counts begin
/// anew with TRUNCATE, and stay if that is rolled back.
pub fn change_key(table: &TableDescriptor) -> Oid {
    Oid(table.storage_id | CHANGE_KEY_BIT)
}

fn is_change_key(id: Oid) -> bool {
    id.0 & CHANGE_KEY_BIT != 0
}

/// Rows of a table that were changed since its statistics were stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RowChanges {
    /// New rows.
    pub inserted: u64,
    /// Changes that the stored row count need not be corrected for.
    pub updated: u64,
    /// Removed rows.
    pub deleted: u64,
}

impl RowChanges {
    /// The sums of what nodes have reported, by change key.
    pub fn by_key(reports: &[RelationReport]) -> HashMap<Oid, Self> {
        let mut sums: HashMap<Oid, Self> = HashMap::new();
        for report in reports.iter().filter(|report| is_change_key(Oid(report.relation))) {
            let sum = sums.entry(Oid(report.relation)).or_default();
            *sum = sum.plus(Self { inserted: report.inserted, updated: report.updated, deleted: report.deleted });
        }
        sums
    }

    /// Both together.
    pub fn plus(self, other: Self) -> Self {
        Self {
            inserted: self.inserted + other.inserted,
            updated: self.updated + other.updated,
            deleted: self.deleted + other.deleted,
        }
    }

    /// The changes that were counted after an earlier reading.
    pub fn since(self, earlier: Self) -> Self {
        Self {
            inserted: self.inserted.saturating_sub(earlier.inserted),
            updated: self.updated.saturating_sub(earlier.updated),
            deleted: self.deleted.saturating_sub(earlier.deleted),
        }
    }

    /// All changes, of any kind.
    pub fn total(self) -> u64 {
        self.inserted + self.updated + self.deleted
    }

    /// What is left after new statistics were stored. A row count without ANALYZE covers the inserted and deleted rows, but they
    /// still make the statistics of the columns stale.
    pub fn after_reset(self, analyzed: bool) -> Self {
        Self { updated: if analyzed { 0 } else { self.total() }, ..Self::default() }
    }

    /// The rows that a table is expected to have after these changes.
    pub fn expected_rows(self, table: &TableDescriptor) -> u64 {
        let stored = table.statistics.as_ref().map_or(0, |known| known.rows);
        (stored + self.inserted).saturating_sub(self.deleted)
    }
}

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

    /// Counts committed changes under a table's change key.
    pub fn add_changes(&self, database: Oid, key: Oid, changes: RowChanges) {
        let counts = [
            (RelationUse::Inserted, changes.inserted),
            (RelationUse::Updated, changes.updated),
            (RelationUse::Deleted, changes.deleted),
        ];
        for (what, count) in counts.into_iter().filter(|(_, count)| *count > 0) {
            self.add(database, key, what, count);
        }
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
                dead: 0,
            }
        };
        self.0.iter().filter(|((of, _), _)| *of == database).map(report).collect()
    }

    /// Begins to count anew under one change key, or in one database. The change keys of a database stay: sizes depend on them.
    pub fn forget(&self, scope: Oid) {
        self.0.retain(|(database, relation), _| scope != if is_change_key(*relation) { *relation } else { *database });
    }
}

/// The table or index that a use is counted for.
#[derive(Clone, Copy, Debug)]
pub struct Counted {
    relation: Oid,
    change_key: Oid,
}

impl Counted {
    /// A table, whose rows are written or read from the first to the last.
    pub fn table(table: &TableDescriptor) -> Self {
        Self { relation: table.oid, change_key: change_key(table) }
    }

    /// An index that leads to some rows, also if it is the primary key.
    pub fn index(table: &TableDescriptor, index: IndexId) -> Self {
        let relation =
            table.index(index).filter(|index| !index.columns.is_empty()).map_or(table.oid, |index| index.oid);
        Self { relation, change_key: change_key(table) }
    }

    /// Counts for the session that a statement runs in.
    pub fn add(self, session: &EvalContext, what: RelationUse, count: usize) {
        if let Some(host) = session.host.as_ref().filter(|_| count > 0) {
            host.count_use(self.relation, what, count as u64);
            if matches!(what, RelationUse::Inserted | RelationUse::Updated | RelationUse::Deleted) {
                host.count_changes(self.change_key, what, count as u64);
            }
        }
    }
}
