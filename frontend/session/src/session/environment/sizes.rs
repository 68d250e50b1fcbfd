//! Sizes of relations and databases, for `pg_relation_size` and the like.
//!
//! A small relation is measured. The size of a larger one follows from its stored row count and the changes since, so no call reads
//! more than a few hundred rows of a table.

use std::collections::HashMap;

use access::{
    relation_counts::{RowChanges, change_key},
    statistics::{BLOCK_BYTES, Probe},
};
use catalog::{Descriptor, IndexId, TableDescriptor, key::PRIMARY_INDEX};
use sql_error::SqlResult;
use types::{Oid, interrupt};

use crate::session::SessionHost;

/// The changes that the nodes have reported. A statement asks them once, however many sizes it wants.
pub(crate) struct ReportedChanges {
    database: Oid,
    /// When the statement began.
    statement: i64,
    by_key: HashMap<Oid, RowChanges>,
}

impl SessionHost {
    /// Bytes of one index of a table. The primary index holds the rows.
    pub(crate) async fn size_of_index(
        &self,
        database: Oid,
        table: &TableDescriptor,
        index: IndexId,
        statement: i64,
    ) -> SqlResult<u64> {
        let has_entries = index == PRIMARY_INDEX || table.index(index).is_some_and(|index| index.is_stored());
        if table.file().is_none() || !has_entries {
            return Ok(0);
        }
        let probe = Probe::read(self.engine.client(), table, index).await?;
        let key = change_key(table);
        let changes = match self.changes.get(key) {
            None if probe.complete => return Ok(probe.size()),
            None => self.committed_changes(database, key, statement).await,
            // The probe does not see what the open transaction has written.
            Some(own) if own.counted => own.rows,
            Some(own) => self.committed_changes(database, key, statement).await.plus(own.rows),
        };
        Ok(probe.extrapolated_size(table, index, changes.expected_rows(table)))
    }

    /// Bytes of the tables and indexes of any database, and one block for its catalog.
    pub(crate) async fn size_of_database(&self, database: Oid, statement: i64) -> SqlResult<u64> {
        let snapshot = match database == self.advisory.database {
            true => Some(self.snapshot.load_full()),
            false => self.engine.catalog().all().await?.into_iter().find(|other| other.database.oid == database),
        };
        // It was dropped a moment ago.
        let Some(snapshot) = snapshot else { return Ok(0) };
        let mut bytes = BLOCK_BYTES;
        for object in snapshot.catalog.objects() {
            let Descriptor::Table(table) = object else { continue };
            interrupt::check_now()?;
            for index in &table.indexes {
                bytes = bytes.saturating_add(self.size_of_index(database, table, index.id, statement).await?);
            }
        }
        Ok(bytes)
    }

    async fn committed_changes(&self, database: Oid, key: Oid, statement: i64) -> RowChanges {
        let known = self.reported_changes.lock().take();
        let reported = match known {
            Some(known) if (known.database, known.statement) == (database, statement) => known,
            _ => ReportedChanges { database, statement, by_key: self.engine.all_changes(database).await },
        };
        let changes = reported.by_key.get(&key).copied().unwrap_or_default();
        *self.reported_changes.lock() = Some(reported);
        changes
    }
}
