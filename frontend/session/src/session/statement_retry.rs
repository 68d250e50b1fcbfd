//! Running a statement again whose table was changed while it waited for its locks.
//!
//! It has written rows as the table was before. At READ COMMITTED no client expects to hear of that: what it has done is undone,
//! a block keeps its locks, and the statement is planned anew.

use std::sync::Arc;

use access::{partitions::with_children, rows::ForeignKey};
use catalog::{Catalog, Descriptor, TableDescriptor};
use catalog_store::{Snapshot, changed_concurrently};
use dml::DeferralMark;
use plan::Statement;
use proto::{SqlError, SqlResult, SqlState};

use super::{Block, Session, SessionState, prepared::Plan, transaction::HostMark, triggers::WaitingMark};

/// Where a block stood before a statement, beside its writes.
pub(super) struct StatementMark {
    savepoints: usize,
    changes: Option<Arc<Snapshot>>,
    loads: usize,
    deferral: DeferralMark,
    waiting_triggers: WaitingMark,
    host: HostMark,
}

impl Session {
    /// Undoes the statement; answers false if it has written too much for that.
    pub(super) async fn undo_statement(&mut self, mark: StatementMark) -> bool {
        let Some(txn) = &mut self.state.txn else { return false };
        if txn.open_savepoints() != mark.savepoints || txn.own_storage.loads() != mark.loads || !txn.kv.undo_statement()
        {
            return false;
        }
        txn.changes = mark.changes;
        txn.deferral.rollback_to(mark.deferral);
        txn.waiting_triggers.rollback_to(mark.waiting_triggers);
        self.state.host.rollback_to(&mark.host).await;
        self.forget_statement();
        true
    }
}

impl SessionState {
    /// Locks are held by now, so a change of a written table's layout has either been seen or waits for this
    /// transaction.
    pub(super) async fn check_tables(&mut self, plan: &Plan) -> SqlResult<()> {
        self.check_target(plan, &plan.statement).await
    }

    /// The same for one part of a statement.
    pub(super) async fn check_target(&mut self, plan: &Plan, statement: &Statement) -> SqlResult<()> {
        if self.engine.catalog().is_current(&plan.snapshot) {
            return Ok(());
        }
        // The transaction's own DDL, in a trigger or a function, leaves the rows that the statement has written right.
        let now = Box::pin(self.newest_catalog()).await?.ok_or_else(changed_concurrently)?;
        if Arc::ptr_eq(now.committed(), plan.snapshot.committed()) {
            return Ok(());
        }
        let is_own = |table: &Arc<TableDescriptor>| {
            let version = |snapshot: &Snapshot| snapshot.catalog.table(table.oid).map(|table| table.version);
            version(&now) != version(now.committed()) && version(plan.snapshot.committed()) == version(now.committed())
        };
        let check_others = |tables: &[Arc<TableDescriptor>], then: &Catalog, now: &Catalog| {
            check_same(tables.iter().filter(|table| !is_own(table)), then, now)
        };
        let written = match statement {
            Statement::Insert(insert) => &insert.table,
            Statement::Update(update) => &update.target.table,
            Statement::Delete(delete) => &delete.target.table,
            Statement::Merge(merge) => &merge.target.table,
            Statement::CopyFrom(copy) => &copy.insert.table,
            Statement::Query(query) if !query.locks.is_empty() => {
                return check_others(&binder::tables_of(query), &plan.snapshot.catalog, &now.catalog);
            }
            _ => return Ok(()),
        };
        let then = &plan.snapshot.catalog;
        let related = related_tables(written, then)?;
        check_others(&related, then, &now.catalog)?;
        // A foreign key to a partitioned table reaches its partitions without changing their descriptors.
        if related_tables(written, &now.catalog)?.len() == related.len() { Ok(()) } else { Err(stale()) }
    }

    /// Notes where the block stands, if this statement may have to run again.
    pub(super) fn mark_statement(&mut self, plan: &Plan) -> Option<StatementMark> {
        if !matches!(self.block, Block::Explicit | Block::Implicit) || !may_lock_rows(plan) {
            return None;
        }
        let host = self.host.mark();
        let txn = self.transaction();
        if txn.mode.isolation.has_one_snapshot() {
            return None;
        }
        txn.kv.mark_statement();
        let (deferral, waiting_triggers) = (txn.deferral.mark(), txn.waiting_triggers.mark());
        let (changes, loads) = (txn.changes.clone(), txn.own_storage.loads());
        Some(StatementMark { savepoints: txn.open_savepoints(), changes, loads, deferral, waiting_triggers, host })
    }

    /// The statement has ended for good.
    pub(super) fn drop_mark(&mut self) {
        if let Some(txn) = &mut self.txn {
            txn.kv.keep_statement();
        }
    }
}

/// Fails if one of the tables has changed between two catalogs.
fn check_same<'t>(
    mut tables: impl Iterator<Item = &'t Arc<TableDescriptor>>,
    then: &Catalog,
    now: &Catalog,
) -> SqlResult<()> {
    let is_same = |known: &Arc<TableDescriptor>| match now.get(known.oid) {
        Some(Descriptor::Table(now)) => now.version == known.version,
        // Rows are written through views, too.
        other => other.is_some() && other == then.get(known.oid),
    };
    if tables.all(is_same) { Ok(()) } else { Err(stale()) }
}

fn may_lock_rows(plan: &Plan) -> bool {
    match &plan.statement {
        Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_) | Statement::Merge(_) => true,
        Statement::WithChanges(_) | Statement::Rewritten(_) | Statement::Execute { .. } => true,
        Statement::Call(_) | Statement::Do { .. } => true,
        Statement::Query(query) => !query.locks.is_empty() || plan.snapshot.catalog.has_routines(),
        _ => false,
    }
}

/// A written table, those that its foreign keys reach when it changes, and the parents of all of these.
fn related_tables(written: &Arc<TableDescriptor>, catalog: &Catalog) -> SqlResult<Vec<Arc<TableDescriptor>>> {
    let mut reached = with_children(&[Arc::clone(written)], catalog);
    let mut parents = Vec::new();
    let mut next = 0;
    while let Some(table) = reached.get(next).cloned() {
        next += 1;
        parents.extend(ForeignKey::outgoing(&table, catalog)?.into_iter().map(|key| key.parent));
        for child in ForeignKey::incoming(&table, catalog)?.into_iter().map(|key| key.child) {
            if reached.iter().all(|known| known.oid != child.oid) {
                reached.push(child);
            }
        }
    }
    reached.extend(parents);
    Ok(reached)
}

const STALE: &str = "a table was changed while the statement waited for it";

pub(super) fn stale() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, STALE)
}

/// Whether the statement is to be planned anew.
pub(super) fn is_stale(error: &SqlError) -> bool {
    (error.state() == SqlState::SerializationFailure && error.message() == STALE) || ddl::is_outdated(error)
}
