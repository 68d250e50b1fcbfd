//! Locks on whole relations: those that queries and DML take by themselves, and LOCK TABLE.

use std::{collections::HashSet, sync::Arc};

use access::{partitions::with_children, rows::wire_span};
use catalog::{
    Catalog, Descriptor, TableDescriptor, key,
    rights::{Privileges, Rights, denied},
};
use catalog_store::prepared_transactions;
use executable::Plan;
use proto::{ClusterVersion, LockedObject, ObjectMode, kv::WaitPolicy};
use results::CommandTag;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::session::{Block, Session, SessionState, Transaction, execute::statement_retry::stale};

impl SessionState {
    fn relation(&self, oid: Oid) -> LockedObject {
        LockedObject::relation(self.database.0, oid.0)
    }

    /// Whether the open transaction has taken a plan's locks.
    pub(crate) fn holds_locks_of(&self, plan: &Plan) -> bool {
        let Some(txn) = self.txn.as_ref().filter(|_| self.block != Block::Failed) else { return false };
        plan.locks.iter().all(|(oid, mode)| txn.kv.holds_object(self.relation(*oid), (*mode).into()))
    }

    /// Whether a query may run outside any transaction, and so without locks.
    pub(crate) fn needs_no_locks(&self, plan: &Plan) -> bool {
        plan.locks.iter().all(|(oid, mode)| self.engine.client().is_open(self.relation(*oid), (*mode).into()))
    }
}

impl Session {
    /// Has `pg_locks` show a lock.
    pub(crate) fn show_lock(&self, relation: Oid, mode: ObjectMode) {
        self.activity.lock(relation, mode.name(), self.state.txn.as_ref().map_or(0, Transaction::savepoints_seen));
    }

    /// Takes a plan's locks. Answers whether the catalog has changed before it had them, so that a new plan is due.
    pub(crate) async fn lock_relations(&mut self, plan: &Plan) -> SqlResult<bool> {
        if plan.locks.is_empty() || plan.denied.is_some() || self.state.block == Block::Failed {
            return Ok(false);
        }
        let mut has_new = false;
        for (oid, mode) in &plan.locks {
            let (relation, txn) = (self.state.relation(*oid), &mut self.state.transaction().kv);
            // What is past cannot change.
            if txn.holds_object(relation, (*mode).into()) || txn.is_past() {
                continue;
            }
            if !txn.lock_fast(relation, (*mode).into()) {
                self.state.wait_for_relation(*oid, *mode, &plan.snapshot.catalog).await?;
            }
            self.show_lock(*oid, *mode);
            has_new = true;
        }
        if !has_new || self.state.is_plan_current(plan) {
            return Ok(false);
        }
        self.state.has_newer_catalog(plan).await
    }

    /// Waits for whoever has locked a plan's relations strongly. Keeps the locks only in an open transaction.
    pub(crate) async fn wait_for_relations(&mut self, plan: &Plan) -> SqlResult<()> {
        if self.state.txn.is_some() || plan.denied.is_some() || self.state.block == Block::Failed {
            return self.lock_relations(plan).await.map(drop);
        }
        let timeout_ms = self.state.host.settings.lock().effective().lock_timeout_ms;
        let mut txn = self.state.engine.client().begin(kv::TxnOptions::default());
        self.state.host.advisory.begin(&mut txn);
        let locks: Vec<_> = plan.locks.iter().map(|(oid, mode)| (self.state.relation(*oid), (*mode).into())).collect();
        txn.lock_objects(locks, WaitPolicy::Block, timeout_ms).await?;
        txn.rollback().await;
        Ok(())
    }

    /// Takes the locks of a plan that cannot be made anew here: fails if one of its relations has changed.
    pub(crate) async fn lock_unchanged_relations(&mut self, plan: &Plan) -> SqlResult<()> {
        if !self.lock_relations(plan).await? {
            return Ok(());
        }
        let now = Box::pin(self.state.snapshot()).await?;
        let is_same = |(oid, _): &(Oid, ObjectMode)| match (plan.snapshot.catalog.get(*oid), now.catalog.get(*oid)) {
            (Some(Descriptor::Table(then)), Some(Descriptor::Table(now))) => then.version == now.version,
            (then, now) => then == now,
        };
        if plan.locks.iter().all(is_same) { Ok(()) } else { Err(stale()) }
    }

    /// LOCK TABLE, by a user who needs any of `privileges` on each table.
    pub(crate) async fn lock_tables(
        &mut self,
        (relations, only): (&[Oid], bool),
        (mode, nowait): (ObjectMode, bool),
        (user, privileges): (&str, Privileges),
    ) -> SqlResult<CommandTag> {
        let snapshot = self.state.snapshot().await?;
        let named = tables_to_lock(&Rights::of(&snapshot.catalog, user), relations, privileges)?;
        let tables = if only { named } else { with_children(&named, &snapshot.catalog) };
        for (gid, change) in prepared_transactions::catalog_changes(self.state.engine.client()).await? {
            if let Some(table) = tables.iter().find(|table| change.has_written(table.oid)) {
                return Err(prepared_transactions::not_available(&table.name, &gid));
            }
        }
        for table in tables {
            match self.state.lock_table(&table, mode, if nowait { WaitPolicy::Nowait } else { WaitPolicy::Block }).await
            {
                Err(error) if nowait && error.state() == SqlState::LockNotAvailable => {
                    let message = format!("could not obtain lock on relation \"{}\"", table.name);
                    return Err(SqlError::new(SqlState::LockNotAvailable, message));
                }
                locked => locked?,
            }
            self.show_lock(table.oid, mode);
        }
        Ok(CommandTag::Named("LOCK TABLE"))
    }
}

impl SessionState {
    #[boxed::future]
    async fn wait_for_relation(&mut self, oid: Oid, mode: ObjectMode, catalog: &Catalog) -> SqlResult<()> {
        let (relation, timeout_ms) = (self.relation(oid), self.host.settings.lock().effective().lock_timeout_ms);
        let storage = catalog.table(oid).map(|table| table.storage_id);
        Ok(self.transaction().kv.lock_weakly((relation, storage), mode.into(), timeout_ms).await?)
    }

    /// Locks a table as a relation, and its rows as a whole if the mode conflicts with writers: not every writer of rows has a lock on
    /// the relation, and a commit checks only that on the rows.
    async fn lock_table(&mut self, table: &TableDescriptor, mode: ObjectMode, wait: WaitPolicy) -> SqlResult<()> {
        let (relation, timeout_ms) = (self.relation(table.oid), self.host.settings.lock().effective().lock_timeout_ms);
        let has_modes = self.engine.client().cluster_version() >= ClusterVersion::OBJECT_LOCKS;
        self.transaction().kv.lock_objects([(relation, mode.into())], wait, timeout_ms).await?;
        let mut locked = None;
        loop {
            // Whoever held a lock before may have given the table another storage.
            let now = self.snapshot().await?;
            let gone =
                || SqlError::new(SqlState::UndefinedTable, format!("relation \"{}\" does not exist", table.name));
            let now = now.catalog.table(table.oid).ok_or_else(gone)?;
            if locked.replace(now.storage_id) == Some(now.storage_id) {
                return Ok(());
            }
            let spans: Vec<_> = key::table_spans(now.storage_id, &now.sharding).into_iter().map(wire_span).collect();
            let txn = &mut self.transaction().kv;
            match mode {
                ObjectMode::Share | ObjectMode::ShareRowExclusive => txn.freeze_table(&spans, wait, timeout_ms).await?,
                _ if mode > ObjectMode::Share => txn.lock_table_exclusively(&spans, wait, timeout_ms).await?,
                _ if has_modes => return Ok(()),
                _ => txn.share_table(wire_span(key::own_span(now.storage_id)), wait, timeout_ms).await?,
            }
        }
    }
}

/// The tables of LOCK TABLE, if a user may lock them. A view stands for all that it reads, which is locked with its owner's rights.
fn tables_to_lock(
    user: &Rights<'_>,
    relations: &[Oid],
    privileges: Privileges,
) -> SqlResult<Vec<Arc<TableDescriptor>>> {
    let (catalog, mut tables, mut seen) = (user.catalog(), Vec::new(), HashSet::new());
    let mut open = Vec::from_iter(relations.iter().rev().map(|oid| (*oid, user.role())));
    while let Some((oid, role)) = open.pop() {
        let Some(object) = catalog.get(oid).filter(|_| seen.insert((oid, role))) else { continue };
        let is_refused = Rights::of_role(catalog, role).on(object, privileges).is_empty();
        match object {
            Descriptor::Table(table) if table.materialized.is_some() => {}
            Descriptor::Table(table) if is_refused => return Err(denied("table", &table.name)),
            Descriptor::Table(table) => tables.push(Arc::clone(table)),
            Descriptor::View(view) if is_refused => return Err(denied("view", &view.name)),
            Descriptor::View(view) => {
                let reader = if view.security_invoker == Some(true) { user.role() } else { view.owner };
                open.extend(view.depends_on.iter().rev().map(|below| (*below, reader)));
            }
            _ => {}
        }
    }
    Ok(tables)
}
