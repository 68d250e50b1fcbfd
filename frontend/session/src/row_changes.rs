//! The rows that all nodes have changed in each table since its statistics were stored.
//!
//! Each node counts the commits of its own sessions in memory, and whoever stores statistics resets the counts everywhere. They are
//! estimates: a node that restarts loses its share, and one that misses a reset overstates it until the next.

use std::{collections::HashMap, sync::atomic::Ordering};

use access::relation_counts::RowChanges;
use types::Oid;

use crate::Engine;

/// Resets that are sent at once. VACUUM may cover thousands of tables, and each reset waits a while for a silent node.
const RESETS_MAX: usize = 256;

impl Engine {
    /// Counts changes that have committed.
    pub(crate) fn add_changes(&self, database: Oid, key: Oid, changes: RowChanges) {
        self.relations().add_changes(database, key, changes);
        self.has_changes().store(true, Ordering::Release);
    }

    /// Counts the row versions that a commit has just replaced or deleted.
    pub(crate) fn add_dead_rows(&self, database: Oid, key: Oid, rows: u64) {
        let client = self.client();
        let (now, safe) = (client.meta().latest_timestamp(), client.known_safe_point());
        self.dead_rows().add(database, key, rows, now.millis(), safe.millis());
    }

    /// The changes in a database by change key, summed over the nodes that answer.
    pub(crate) async fn all_changes(&self, database: Oid) -> HashMap<Oid, RowChanges> {
        RowChanges::by_key(&self.all_relations(database).await)
    }

    /// Resets the counts under these change keys on all nodes. This node takes over what the new statistics do not cover.
    pub(crate) async fn restart_changes(&self, database: Oid, uncovered: &[(Oid, RowChanges)]) {
        for some in uncovered.chunks(RESETS_MAX) {
            let mut resets = Vec::with_capacity(some.len());
            for (key, _) in some {
                resets.push(self.forget_relations(*key));
            }
            futures::future::join_all(resets).await;
        }
        for (key, changes) in uncovered {
            self.add_changes(database, *key, *changes);
        }
    }
}
