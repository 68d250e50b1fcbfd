//! Temporary tables of a session: what commits do to them, and their end.

use std::{collections::HashMap, sync::Arc};

use catalog::{Descriptor, TableDescriptor};
use ddl::Changes;
use executable::Plan;
use functions::EvalContext;
use plan::{CreateTable, OnCommit, Statement};
use sql_error::SqlResult;
use types::Oid;

use crate::session::{Block, Session, SessionState};

/// What the session knows of its temporary tables.
#[derive(Debug, Default)]
pub(crate) struct Temporary {
    /// Tables that a commit empties or drops. Those that a rollback undid are in no catalog any more.
    on_commit: HashMap<Oid, OnCommit>,
    /// Tables among them that the open transaction may have written to.
    touched: Vec<Oid>,
}

impl Temporary {
    /// Whether the commit has anything to do.
    pub(crate) fn is_touched(&self) -> bool {
        !self.touched.is_empty()
    }

    /// Notes the table that a statement is about to write to.
    pub(crate) fn touch(&mut self, statement: &Statement) {
        if self.on_commit.is_empty() {
            return;
        }
        dml::parts_of(statement).into_iter().for_each(|part| self.touch_target(part));
    }

    fn touch_target(&mut self, statement: &Statement) {
        let (table, members) = match statement {
            Statement::Insert(insert) => (insert.table.oid, &insert.members),
            Statement::Update(update) => (update.target.table.oid, &update.target.members),
            Statement::Merge(merge) => (merge.target.table.oid, &merge.target.members),
            Statement::CopyFrom(copy) => (copy.insert.table.oid, &copy.insert.members),
            _ => return,
        };
        self.touch_table(table);
        for member in members.iter().flat_map(|members| &members.tables) {
            self.touch_table(member.table.oid);
        }
    }

    fn touch_table(&mut self, table: Oid) {
        if self.on_commit.contains_key(&table) && !self.touched.contains(&table) {
            self.touched.push(table);
        }
    }
}

impl Session {
    /// Notes what commits do to a table that was just made.
    pub(crate) async fn created_table(&mut self, table: &CreateTable) -> SqlResult<()> {
        if table.on_commit == OnCommit::PreserveRows {
            return Ok(());
        }
        let snapshot = self.state.snapshot().await?;
        if let Some(Descriptor::Table(found)) = snapshot.catalog.relation(&table.name.schema, &table.name.name) {
            self.temporary.on_commit.insert(found.oid, table.on_commit);
            self.temporary.touch_table(found.oid);
        }
        Ok(())
    }

    /// Empties and drops temporary tables as they asked for, inside the transaction that is about to commit.
    #[boxed::future]
    pub(crate) async fn end_temporary(&mut self) -> SqlResult<()> {
        let touched = std::mem::take(&mut self.temporary.touched);
        if self.state.txn.is_none() {
            return Ok(());
        }
        let snapshot = self.state.snapshot().await?;
        let living = touched.into_iter().filter_map(|table| snapshot.catalog.table(table));
        let drops = |table: &&Arc<TableDescriptor>| self.temporary.on_commit.get(&table.oid) == Some(&OnCommit::Drop);
        let (dropped, emptied): (Vec<_>, Vec<_>) = living.partition(drops);
        let dropped: Vec<Oid> = dropped.into_iter().map(|table| table.oid).collect();
        // A partitioned table has no rows, and its partitions say themselves what becomes of theirs.
        let emptied = emptied.into_iter().filter(|table| !table.family.is_partitioned());
        let emptied: Vec<(Oid, bool)> = emptied.map(|table| (table.oid, true)).collect();
        if dropped.is_empty() && emptied.is_empty() {
            return Ok(());
        }
        let (eval, _) = self.state.environment(&snapshot);
        let actor = self.state.actor(&eval);
        let Self { state: SessionState { engine, txn: Some(txn), private, .. }, notices, .. } = self else {
            return Ok(());
        };
        let mut changes = Changes::begin_unlocked(engine, txn.for_ddl(private), actor, eval, notices).await?;
        changes.lock_for_temporary().await?;
        changes.drop_tables(&dropped).await?;
        // Some have gone with their parents.
        let left = emptied.into_iter().filter(|(table, _)| changes.draft.catalog.table(*table).is_some());
        let left: Vec<(Oid, bool)> = left.collect();
        changes.truncate(&left, false, false).await?;
        changes.finish().await?;
        Ok(())
    }

    /// Drops all temporary relations, in a transaction of its own if there is none. At the session's end the schema goes
    /// too.
    pub(crate) async fn drop_temporary(&mut self, with_schema: bool) -> SqlResult<()> {
        let snapshot = self.state.snapshot().await?;
        let (eval, _) = self.state.environment(&snapshot);
        if snapshot.catalog.schema(&eval.temp_schema()).is_none() {
            return Ok(());
        }
        let actor = self.state.actor(&eval);
        self.state.transaction();
        let Self { state: SessionState { engine, txn: Some(txn), private, .. }, notices, .. } = self else {
            return Ok(());
        };
        let mut changes = Changes::begin_unlocked(engine, txn.for_ddl(private), actor, eval, notices).await?;
        changes.drop_temporary(with_schema).await?;
        changes.finish().await?;
        if self.state.block == Block::None { self.commit_transaction().await } else { Ok(()) }
    }
}

impl SessionState {
    /// Notes whether a query of the open transaction reads a temporary table.
    pub(crate) fn note_temporary(&mut self, plan: &Plan, eval: &EvalContext) {
        let (Statement::Query(query), Some(txn)) = (&plan.statement, &mut self.txn) else { return };
        let schema = plan.snapshot.catalog.schema(&eval.temp_schema()).map(|schema| schema.oid);
        txn.temporary |= plan::visit::tables_of(query).iter().any(|table| Some(table.schema) == schema);
    }
}
