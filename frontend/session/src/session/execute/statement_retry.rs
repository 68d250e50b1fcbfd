//! Running a statement again whose table was changed while it waited for its locks.
//!
//! It has written rows as the table was before. At READ COMMITTED no client expects to hear of that: what it has done is undone,
//! the transaction keeps its locks, and the statement is planned anew.

use std::sync::Arc;

use access::{
    partitions::with_children,
    rows::{ForeignKey, wire_span},
};
use catalog::{Catalog, Descriptor, TableDescriptor, key};
use catalog_store::{Snapshot, changed_concurrently};
use dml::ChangeMark;
use executable::Plan;
use plan::{ConflictAction, Insert, Statement};
use proto::kv::WaitPolicy;
use sql_error::{SqlError, SqlResult, SqlState};

use crate::session::{Block, Session, SessionState, commit::transaction::HostMark};

/// Where a block stood before a statement, beside its writes.
pub(crate) struct StatementMark {
    savepoints: usize,
    changes: Option<Arc<Snapshot>>,
    loads: usize,
    dml: ChangeMark,
    host: HostMark,
}

impl Session {
    /// Undoes the statement; answers false if it has written too much for that.
    pub(crate) async fn undo_statement(&mut self, mark: StatementMark) -> bool {
        let Some(txn) = &mut self.state.txn else { return false };
        if txn.open_savepoints() != mark.savepoints || txn.own_storage.loads() != mark.loads || !txn.kv.undo_statement()
        {
            return false;
        }
        txn.changes = mark.changes;
        txn.dml.rollback_to(&mark.dml);
        kv::Prefetch::of(&mut txn.kv).end().await;
        self.state.host.rollback_to(&mark.host).await;
        self.forget_statement();
        true
    }
}

impl SessionState {
    /// Locks are held by now, so a change of a written table's layout has either been seen, or waits for this
    /// transaction, or has lost its own lock and left a fence.
    pub(crate) async fn check_tables(&mut self, plan: &Plan) -> SqlResult<()> {
        if self.is_plan_current(plan) {
            return Ok(());
        }
        let committed = Box::pin(self.engine.catalog().committed_version()).await?;
        self.txn.iter_mut().for_each(|txn| txn.kv.limit_guards(committed));
        // The transaction's own DDL, in a trigger or a function, leaves the rows that the statement has written right.
        let now = Box::pin(self.newest_catalog()).await?.ok_or_else(changed_concurrently)?;
        if Arc::ptr_eq(now.committed(), plan.snapshot.committed()) {
            return Ok(());
        }
        let is_own = |table: &Arc<TableDescriptor>| {
            let version = |snapshot: &Snapshot| snapshot.catalog.table(table.oid).map(|table| table.version);
            version(&now) != version(now.committed()) && version(plan.snapshot.committed()) == version(now.committed())
        };
        let (then, now) = (&plan.snapshot.catalog, &now.catalog);
        let Some(related) = RelatedTables::of(&plan.statement, then)? else { return Ok(()) };
        let has_changed = |known: &Arc<TableDescriptor>, is_same: fn(&TableDescriptor, &TableDescriptor) -> bool| {
            !is_own(known)
                && match now.get(known.oid) {
                    Some(Descriptor::Table(now)) => !is_same(known, now),
                    // Rows are written through views, too.
                    other => other.is_none() || other != then.get(known.oid),
                }
        };
        let is_stale = related.written.iter().any(|table| has_changed(table, |old, new| old.version == new.version))
            || related.referenced.iter().any(|table| has_changed(table, keeps_lookups))
            // A foreign key to a partitioned table reaches its partitions without changing their descriptors.
            || RelatedTables::of(&plan.statement, now)?.is_some_and(|later| later.count() != related.count());
        if is_stale { Err(stale()) } else { Ok(()) }
    }

    /// Keeps the tables of a COPY as they are before it takes any data, since it cannot run again afterwards.
    pub(crate) async fn pin_written_tables(&mut self, plan: &Plan) -> SqlResult<()> {
        let timeout_ms = self.host.settings.lock().effective().lock_timeout_ms;
        let related = RelatedTables::of(&plan.statement, &plan.snapshot.catalog)?;
        for table in related.into_iter().flat_map(|related| related.written) {
            let span = wire_span(key::own_span(table.storage_id));
            self.transaction().kv.share_table(span, WaitPolicy::Block, timeout_ms).await?;
        }
        self.check_tables(plan).await
    }

    /// Notes where the transaction stands, if this statement may have to run again. One that is `alone` could also begin a new
    /// transaction, but then those who wait for its locks would overtake it.
    pub(crate) fn mark_statement(&mut self, plan: &Plan, alone: bool) -> Option<StatementMark> {
        if self.block == Block::Failed || !(changes_rows(&plan.statement) || (!alone && may_go_stale(plan))) {
            return None;
        }
        let host = self.host.mark();
        let txn = self.transaction();
        if txn.mode.isolation.has_one_snapshot() {
            return None;
        }
        txn.kv.mark_statement();
        let (changes, loads) = (txn.changes.clone(), txn.own_storage.loads());
        Some(StatementMark { savepoints: txn.open_savepoints(), changes, loads, dml: txn.dml.mark(), host })
    }

    /// The statement has ended for good.
    pub(crate) fn drop_mark(&mut self) {
        if let Some(txn) = &mut self.txn {
            txn.kv.keep_statement();
        }
    }
}

fn changes_rows(statement: &Statement) -> bool {
    matches!(statement, Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_) | Statement::Merge(_))
}

/// Of the other statements.
fn may_go_stale(plan: &Plan) -> bool {
    match &plan.statement {
        Statement::WithChanges(_) | Statement::Rewritten(_) | Statement::Execute { .. } => true,
        Statement::Call(_) | Statement::Do { .. } | Statement::CopyFrom(_) | Statement::Ddl(_) => true,
        Statement::Query(query) => !query.locks.is_empty() || plan.snapshot.catalog.has_routines(),
        _ => false,
    }
}

/// The tables whose descriptors a statement's writes and locks go by.
#[derive(Default)]
struct RelatedTables {
    /// Its target, and those that foreign keys reach when that changes.
    written: Vec<Arc<TableDescriptor>>,
    /// Those in which it only looks keys up.
    referenced: Vec<Arc<TableDescriptor>>,
}

impl RelatedTables {
    /// `None` for a statement that locks no rows.
    fn of(statement: &Statement, catalog: &Catalog) -> SqlResult<Option<Self>> {
        let mut all = None::<Self>;
        for part in dml::parts_of(statement) {
            let Some(Self { written, referenced }) = Self::of_part(part, catalog)? else { continue };
            let all = all.get_or_insert_default();
            all.written.extend(written);
            all.referenced.extend(referenced);
        }
        Ok(all)
    }

    fn of_part(statement: &Statement, catalog: &Catalog) -> SqlResult<Option<Self>> {
        let only_adds = |insert: &Insert| !matches!(insert.on_conflict, Some((_, ConflictAction::Update { .. })));
        let (target, only_adds) = match statement {
            Statement::Insert(insert) => (&insert.table, only_adds(insert)),
            Statement::CopyFrom(copy) => (&copy.insert.table, true),
            Statement::Update(update) => (&update.target.table, false),
            Statement::Delete(delete) => (&delete.target.table, false),
            Statement::Merge(merge) => (&merge.target.table, false),
            Statement::Query(query) if !query.locks.is_empty() => {
                return Ok(Some(Self { written: plan::visit::tables_of(query), referenced: Vec::new() }));
            }
            _ => return Ok(None),
        };
        let (mut written, mut referenced) = (vec![Arc::clone(target)], Vec::new());
        if !only_adds || target.family.is_partitioned() {
            written = with_children(&written, catalog);
        }
        let mut next = 0;
        while let Some(table) = written.get(next).cloned() {
            next += 1;
            referenced.extend(ForeignKey::outgoing(&table, catalog)?.into_iter().map(|key| key.parent));
            if only_adds {
                continue;
            }
            for child in ForeignKey::incoming(&table, catalog)?.into_iter().map(|key| key.child) {
                if written.iter().all(|known| known.oid != child.oid) {
                    written.push(child);
                }
            }
        }
        Ok(Some(Self { written, referenced }))
    }

    fn count(&self) -> usize {
        self.written.len() + self.referenced.len()
    }
}

/// Whether a key is found in a table as it was before a change.
fn keeps_lookups(old: &TableDescriptor, new: &TableDescriptor) -> bool {
    (old.storage_id, &old.sharding, &old.columns) == (new.storage_id, &new.sharding, &new.columns)
        && old.indexes.iter().all(|index| new.indexes.contains(index))
        && (!old.family.is_partitioned() || old.version == new.version)
}

/// Whether a foreign key has refused a change. Its check may have waited for DDL, and then read storage that the other table no longer
/// has.
pub(crate) fn violates_reference(error: &SqlError) -> bool {
    matches!(error.state(), SqlState::ForeignKeyViolation | SqlState::RestrictViolation)
}

/// The cause of [`stale`].
struct StalePlan;

pub(crate) fn stale() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "a table was changed while the statement waited for it")
        .with_cause(StalePlan)
}

/// Whether the statement is to be planned anew.
pub(crate) fn is_stale(error: &SqlError) -> bool {
    error.has_cause::<StalePlan>() || ddl::is_outdated(error)
}
