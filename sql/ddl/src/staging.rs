//! Staging: rows for an empty table are loaded into new storage, which replaces the table's at the commit.
//!
//! That writes each row once, where a row of a table that others can find is first an intent. It is optimistic: nobody is kept from
//! the table meanwhile, and if somebody has used it, the caller inserts the staged rows like any others.

use std::sync::Arc;

use access::rows::{TableScanner, wire_span};
use catalog::{ConstraintKind, IndexState, TableDescriptor, key};
use proto::{ClusterVersion, ObjectMode, kv::WaitPolicy};
use sql_error::SqlResult;

use crate::Changes;

/// Whether a table has no committed row, and none of the transaction's.
#[boxed::future]
pub async fn is_empty(txn: &mut kv::Txn, table: &TableDescriptor) -> SqlResult<bool> {
    let mut scanner = TableScanner::new(txn, table, &[]).await?;
    while let Some(rows) = scanner.next(txn).await? {
        if !rows.is_empty() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether only statements that lock the table as a relation depend on its storage, and no border of a shard does.
pub fn may_stage(client: &kv::Client, catalog: &catalog::Catalog, table: &TableDescriptor) -> bool {
    let has_foreign_keys =
        table.constraints.iter().any(|constraint| matches!(constraint.kind, ConstraintKind::ForeignKey { .. }));
    let is_related = has_foreign_keys
        || !table.referenced_by.is_empty()
        || table.family.is_partitioned()
        || !table.family.parents.is_empty();
    let own = wire_span(key::own_span(table.storage_id));
    client.cluster_version() >= ClusterVersion::OBJECT_LOCKS
        && !is_related
        && !table.is_placed()
        && table.indexes.iter().all(|index| index.state == IndexState::Ready)
        && client.ranges().routes(&own).iter().all(|(route, _)| route.automatic || route.start < own.start)
        && !table.journaled
        && catalog.table(table.oid).is_none_or(|table| !catalog::publication::is_published(table, catalog))
}

impl Changes<'_> {
    /// Answers whether a table is still as it was, and may be staged. 55P03 if anybody else uses it.
    #[boxed::future]
    pub async fn lock_for_staging(&mut self, table: &TableDescriptor) -> SqlResult<bool> {
        let Some(locks) = self.locks_on(table.oid, ObjectMode::AccessExclusive) else { return Ok(false) };
        self.lock(locks.into(), WaitPolicy::Nowait).await?;
        self.read_newest().await?;
        let is_same = |now: &&Arc<TableDescriptor>| (now.version, now.storage_id) == (table.version, table.storage_id);
        let now = self.draft.catalog.table(table.oid).filter(is_same);
        Ok(now.is_some_and(|now| may_stage(self.store.client(), &self.draft.catalog, now)))
    }

    /// Gives a table the staged storage, unless it has rows by now. After false or 55P03, the caller undoes the attempt.
    pub async fn adopt_staged(mut self, old: &TableDescriptor, storage_id: u32) -> SqlResult<bool> {
        if !self.lock_for_staging(old).await? {
            return Ok(false);
        }
        let spans: Vec<_> = key::table_spans(old.storage_id, &old.sharding).into_iter().map(wire_span).collect();
        self.txn.kv.lock_table_exclusively(&spans, WaitPolicy::Nowait, 0).await?;
        if !is_empty(self.txn.kv, old).await? {
            return Ok(false);
        }
        self.drop_storage(old)?;
        // A publication that is made before the commit then sends the rows.
        let truncated_storage = Some(old.storage_id);
        let now = self.draft.table(old.oid)?;
        self.put_table(TableDescriptor { storage_id, truncated_storage, ..TableDescriptor::clone(&now) })?;
        self.check_prepared()?;
        self.finish().await.map(|()| true)
    }
}
