//! Announcing versions of the catalog, and what is known of which databases they have changed.

use std::collections::HashMap;

use parking_lot::Mutex;
use proto::{
    CatalogVersion, ClusterVersion,
    kv::{self, request},
    meta::NODE_LEASE_TIME,
};
use tokio::time::{Instant, sleep_until};

use crate::Client;

/// Stands for what all databases have, and for any of them.
const ALL_DATABASES: u32 = 0;

/// The announcement of a version that may change anything.
pub fn any_change(version: CatalogVersion) -> kv::CatalogChange {
    kv::CatalogChange { version: version.0, databases: vec![ALL_DATABASES], analyzed: Vec::new() }
}

/// The latest run of versions that were all announced to this node.
#[derive(Default)]
pub struct CatalogChanges(Mutex<Run>);

#[derive(Default)]
struct Run {
    after: u64,
    through: u64,
    /// For each database the last version that has changed it.
    changed: HashMap<u32, u64>,
    /// The same without those that have changed only statistics.
    defined: HashMap<u32, u64>,
    /// For each table the last of those.
    analyzed: HashMap<u32, u64>,
}

impl Run {
    /// Whether all versions after one and through another are known, and none of them is noted for a database or for all.
    fn spares(&self, noted: &HashMap<u32, u64>, database: u32, after: CatalogVersion, through: CatalogVersion) -> bool {
        let is_spared = |database| noted.get(&database).is_none_or(|version| *version <= after.0);
        self.after <= after.0 && through.0 <= self.through && is_spared(database) && is_spared(ALL_DATABASES)
    }
}

/// A run begins anew once it names so many databases and tables, since it keeps those that were dropped.
const OBJECTS_MAX: usize = 1 << 16;

impl CatalogChanges {
    /// Takes an announcement.
    pub fn note(&self, change: &kv::CatalogChange) {
        let mut run = self.0.lock();
        if change.version <= run.through {
            return;
        }
        if change.version != run.through + 1 || run.changed.len() + run.analyzed.len() > OBJECTS_MAX {
            *run = Run { after: change.version - 1, ..Run::default() };
        }
        run.through = change.version;
        let with_version = |object: &u32| (*object, change.version);
        run.changed.extend(change.databases.iter().map(with_version));
        run.analyzed.extend(change.analyzed.iter().map(with_version));
        if change.analyzed.is_empty() {
            run.defined.extend(change.databases.iter().map(with_version));
        }
    }

    /// Whether no version after one and through another is known to change a database's catalog, and all of them are known.
    pub fn spare(&self, database: u32, after: CatalogVersion, through: CatalogVersion) -> bool {
        let run = self.0.lock();
        run.spares(&run.changed, database, after, through)
    }

    /// The same, except for the statistics of other tables than these.
    pub fn spare_tables(
        &self,
        (database, mut tables): (u32, impl Iterator<Item = u32>),
        after: CatalogVersion,
        through: CatalogVersion,
    ) -> bool {
        let run = self.0.lock();
        run.spares(&run.defined, database, after, through)
            && tables.all(|table| run.analyzed.get(&table).is_none_or(|version| *version <= after.0))
    }
}

impl Client {
    /// What other nodes have announced.
    pub fn catalog_changes(&self) -> &CatalogChanges {
        &self.inner.catalog_changes
    }

    /// Tells every node of a version of the catalog, so that statements that begin later anywhere see the change.
    #[boxed::future]
    pub async fn announce_catalog(&self, change: kv::CatalogChange) {
        let began = Instant::now();
        self.catalog_changes().note(&change);
        let body = match self.cluster_version() >= ClusterVersion::NODE_LEASES {
            true => request::Body::CatalogChange(change),
            false => request::Body::Hear(kv::Done {}),
        };
        if let Err(error) = self.broadcast(body).await {
            tracing::debug!(%error, "the leases of the nodes have to expire");
            // Every lease that is granted from now on comes with the version.
            sleep_until(began + NODE_LEASE_TIME).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_is_spared_only_by_versions_that_are_all_known() {
        let changes = CatalogChanges::default();
        let note = |version, database| {
            changes.note(&kv::CatalogChange { version, databases: vec![database], analyzed: Vec::new() })
        };
        let spare = |database, after, through| changes.spare(database, CatalogVersion(after), CatalogVersion(through));
        note(11, 5);
        note(12, 6);
        assert!(spare(7, 10, 12) && spare(5, 11, 12));
        assert!(!spare(5, 10, 12) && !spare(7, 9, 12) && !spare(7, 10, 13));
        note(14, 6);
        note(13, 6);
        assert!(!spare(7, 12, 14) && spare(7, 13, 14));
        note(15, ALL_DATABASES);
        assert!(!spare(7, 14, 15));
    }

    #[test]
    fn statistics_spare_other_tables_until_something_is_defined() {
        let changes = CatalogChanges::default();
        let note = |version, analyzed| changes.note(&kv::CatalogChange { version, databases: vec![5], analyzed });
        let spare = |table, after, through| {
            changes.spare_tables((5, [table].into_iter()), CatalogVersion(after), CatalogVersion(through))
        };
        note(11, vec![100]);
        assert!(spare(101, 10, 11) && spare(100, 11, 11) && !spare(100, 10, 11) && !spare(101, 10, 12));
        assert!(!changes.spare(5, CatalogVersion(10), CatalogVersion(11)));
        note(12, Vec::new());
        note(13, vec![100]);
        assert!(!spare(101, 11, 13) && spare(101, 12, 13));
    }
}
