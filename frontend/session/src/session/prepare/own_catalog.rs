//! The catalog of a transaction that has changed it, or that must write tables which others have changed since its snapshot.
//!
//! Such a transaction follows the newest catalog, because it must keep every index and constraint. If it also keeps its snapshot,
//! it cannot read what was built later: it does without those indexes, and fails at a table that was rewritten.

use std::{collections::BTreeSet, sync::Arc};

use catalog::{Catalog, Descriptor, IndexDescriptor, IndexState, TableDescriptor};
use catalog_store::{Snapshot, changed_concurrently};
use executable::Plan;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::session::{SessionState, execute::statement_retry::is_stale};

/// The newest catalog as a transaction with an older snapshot may use it.
pub(crate) struct ForSnapshot {
    /// What it was made from.
    source: Arc<Snapshot>,
    usable: Arc<Snapshot>,
    /// Tables whose rows have moved to storage that is empty at the snapshot.
    rewritten: BTreeSet<Oid>,
}

impl ForSnapshot {
    fn new(source: Arc<Snapshot>, past: Option<&Catalog>) -> Self {
        let (mut catalog, mut rewritten) = (Catalog::clone(&source.catalog), BTreeSet::new());
        let committed = &source.committed().catalog;
        for difference in past.map(|past| past.differences(committed)).unwrap_or_default() {
            let (Some(Descriptor::Table(old)), Some(Descriptor::Table(new))) = (difference.old, difference.new) else {
                continue;
            };
            let Some(own) = source.catalog.table(new.oid).filter(|own| own.storage_id == new.storage_id) else {
                continue;
            };
            if old.storage_id != new.storage_id {
                rewritten.insert(new.oid);
                continue;
            }
            let is_ready = |table: &TableDescriptor, index: &IndexDescriptor| {
                table.index(index.id).is_some_and(|index| index.state == IndexState::Ready)
            };
            let mut own = TableDescriptor::clone(own);
            for index in own.indexes.iter_mut().filter(|index| is_ready(new, index) && !is_ready(old, index)) {
                index.state = IndexState::AfterSnapshot;
            }
            catalog.put(Descriptor::Table(Arc::new(own)));
        }
        Self { usable: Arc::new(source.with_changes(Arc::new(catalog))), source, rewritten }
    }
}

impl SessionState {
    /// Whether the open transaction has such a catalog.
    pub(crate) fn has_own_catalog(&self) -> bool {
        self.txn.as_ref().is_some_and(|txn| txn.changes.is_some() || txn.follows_catalog)
    }

    /// Whether a snapshot is still what [`Self::planning_catalog`] would answer.
    pub(crate) fn is_own_catalog(&self, snapshot: &Arc<Snapshot>) -> bool {
        let Some(txn) = &self.txn else { return false };
        let derived = txn.for_snapshot.as_ref().filter(|derived| Arc::ptr_eq(&derived.usable, snapshot));
        let source = derived.map_or(snapshot, |derived| &derived.source);
        match &txn.changes {
            Some(own) => Arc::ptr_eq(own, source) && self.engine.catalog().is_base_current(source),
            None => self.is_current(source),
        }
    }

    /// The catalog that its next statement is planned against.
    #[boxed::future]
    pub(crate) async fn planning_catalog(&mut self) -> SqlResult<Arc<Snapshot>> {
        // After a conflict it can still plan its ROLLBACK. Its writes and its commit fail.
        let source = match self.newest_catalog().await? {
            Some(newest) => newest,
            None => self.transaction().changes.clone().ok_or_else(changed_concurrently)?,
        };
        let txn = self.transaction();
        let Some(then) = txn.kv.kept_snapshot() else { return Ok(source) };
        if let Some(derived) = txn.for_snapshot.as_ref().filter(|derived| Arc::ptr_eq(&derived.source, &source)) {
            return Ok(Arc::clone(&derived.usable));
        }
        let past = self.catalog_at(then, self.engine.client().timestamp().await?).await?;
        let derived = ForSnapshot::new(source, past.as_ref().map(|past| &*past.as_stored().catalog));
        Ok(Arc::clone(&self.transaction().for_snapshot.insert(derived).usable))
    }

    /// The newest catalog with the open transaction's changes; `None` if they conflict with it.
    pub(crate) async fn newest_catalog(&mut self) -> SqlResult<Option<Arc<Snapshot>>> {
        let Some(own) = self.txn.as_mut().and_then(|txn| txn.changes.as_mut()) else {
            return self.committed_catalog().await.map(Some);
        };
        let newest = self.engine.catalog().rebase(own).await?;
        if let Some(newest) = &newest {
            *own = Arc::clone(newest);
        }
        Ok(newest)
    }

    /// Whether a plan would be made against another catalog now.
    #[boxed::future]
    pub(crate) async fn has_newer_catalog(&mut self, plan: &Plan) -> SqlResult<bool> {
        self.snapshot().await?;
        if !self.has_own_catalog() && self.transaction().past.is_some() {
            match self.check_tables(plan).await {
                Err(error) if is_stale(&error) => self.transaction().follows_catalog = true,
                checked => checked?,
            }
        }
        let now = self.snapshot().await?;
        let rewritten = self.transaction().for_snapshot.as_ref().map(|derived| &derived.rewritten);
        let Some(rewritten) = rewritten.filter(|rewritten| !rewritten.is_empty()) else {
            return Ok(!Arc::ptr_eq(&now, &plan.snapshot));
        };
        let named: Vec<_> = plan.locks.iter().filter_map(|(oid, _)| now.catalog.table(*oid).cloned()).collect();
        match access::partitions::with_children(&named, &now.catalog)
            .iter()
            .find(|table| rewritten.contains(&table.oid))
        {
            Some(table) => {
                let message = format!("table \"{}\" was rewritten after this transaction's snapshot", table.name);
                Err(SqlError::new(SqlState::SerializationFailure, message))
            }
            None => Ok(!Arc::ptr_eq(&now, &plan.snapshot)),
        }
    }
}
