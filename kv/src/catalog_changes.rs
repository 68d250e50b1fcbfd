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
pub const ALL_DATABASES: u32 = 0;

/// The latest run of versions that were all announced to this node.
#[derive(Default)]
pub struct CatalogChanges(Mutex<Run>);

#[derive(Default)]
struct Run {
    after: u64,
    through: u64,
    /// For each database the last version that has changed it.
    changed: HashMap<u32, u64>,
}

/// A run begins anew once it names so many, since it keeps those that were dropped.
const DATABASES_MAX: usize = 4096;

impl CatalogChanges {
    /// Takes an announcement.
    pub fn note(&self, change: &kv::CatalogChange) {
        let mut run = self.0.lock();
        if change.version <= run.through {
            return;
        }
        if change.version != run.through + 1 || run.changed.len() > DATABASES_MAX {
            *run = Run { after: change.version - 1, ..Run::default() };
        }
        run.through = change.version;
        run.changed.extend(change.databases.iter().map(|database| (*database, change.version)));
    }

    /// Whether no version after one and through another is known to change a database's catalog, and all of them are known.
    pub fn spare(&self, database: u32, after: CatalogVersion, through: CatalogVersion) -> bool {
        let run = self.0.lock();
        let is_spared = |database| run.changed.get(&database).is_none_or(|version| *version <= after.0);
        run.after <= after.0 && through.0 <= run.through && is_spared(database) && is_spared(ALL_DATABASES)
    }
}

impl Client {
    /// What other nodes have announced.
    pub fn catalog_changes(&self) -> &CatalogChanges {
        &self.inner.catalog_changes
    }

    /// Tells every node of a version of the catalog, so that statements that begin later anywhere see the change.
    #[boxed::future]
    pub async fn announce_catalog(&self, version: CatalogVersion, databases: Vec<u32>) {
        let (began, change) = (Instant::now(), kv::CatalogChange { version: version.0, databases });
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
        let note = |version, database| changes.note(&kv::CatalogChange { version, databases: vec![database] });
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
}
