//! VACUUM, ANALYZE and CHECKPOINT.

use std::sync::Arc;

use access::{
    bind,
    partitions::with_children,
    statistics::{self, RowCount},
};
use catalog::{
    Catalog, Descriptor, TableDescriptor,
    rights::{PredefinedRole, Privileges, Rights},
};
use functions::{EvalContext, RunAs};
use proto::kv::WaitPolicy;
use results::CommandTag;
use sql_error::{Notice, SqlResult, SqlState};

use crate::session::{Block, Session, SessionState};

/// How long VACUUM waits to store row counts. It outwaits ordinary DDL, but not a migration: its real work is done by then.
const VACUUM_WAIT_MS: u32 = 5000;

impl Session {
    /// The named tables, or all, that the user may maintain, or all of them for the database's owner. Others are skipped with a warning;
    /// `None` if nothing else is left.
    async fn maintained(
        &mut self,
        named: &[Arc<TableDescriptor>],
        verb: &str,
        eval: &EvalContext,
    ) -> SqlResult<Option<Vec<Arc<TableDescriptor>>>> {
        let tables = if named.is_empty() { self.state.all_tables().await? } else { named.to_vec() };
        let snapshot = self.state.snapshot().await?;
        let rights = Rights::of(&snapshot.catalog, &eval.user);
        if rights.has_role(snapshot.database.owner) {
            return Ok(Some(tables));
        }
        let (own, others): (Vec<_>, Vec<_>) =
            tables.into_iter().partition(|table| rights.may_use(table.oid, Privileges::MAINTAIN));
        for table in others {
            let message = format!("skipping \"{}\" --- only table or database owner can {verb} it", table.name);
            self.notices.push(Notice::warning(SqlState::Warning, message));
        }
        Ok(Some(own).filter(|own| !own.is_empty()))
    }

    /// VACUUM: collects versions and dropped tables that no snapshot sees any more, now, and counts the rows.
    pub(crate) async fn vacuum(
        &mut self,
        tables: &[Arc<TableDescriptor>],
        analyze: bool,
        eval: &EvalContext,
    ) -> SqlResult<CommandTag> {
        if self.state.block == Block::Explicit {
            let message = "VACUUM cannot run inside a transaction block";
            return Err(sql_error::SqlError::new(SqlState::ActiveSqlTransaction, message));
        }
        let Some(tables) = self.maintained(tables, "vacuum", eval).await? else {
            return Ok(CommandTag::Named("VACUUM"));
        };
        let client = self.state.engine.client();
        let safe = client.report_safe_point().await?;
        client.collect_garbage(safe).await?;
        self.state.engine.reclaim(safe).await?;
        if analyze {
            self.analyze(&tables, eval).await?;
        } else {
            Box::pin(self.count_rows(&tables, eval)).await?;
        }
        Ok(CommandTag::Named("VACUUM"))
    }

    /// Counts the rows of tables, and stores the counts that have changed.
    async fn count_rows(&mut self, tables: &[Arc<TableDescriptor>], eval: &EvalContext) -> SqlResult<()> {
        let snapshot = self.state.snapshot().await?;
        let mut reader = self.state.separate_reader();
        let (engine, mut found) = (self.state.engine.clone(), Vec::new());
        for table in tables_with_rows(tables, &snapshot.catalog) {
            let txn = reader.as_mut().unwrap_or(&mut self.state.transaction().kv);
            let count = RowCount::read(txn, &table, &self.cancel, ddl::Env::histograms(&engine)).await?;
            if !count.is_stored_in(&table) {
                found.push((table, count));
            }
        }
        if found.is_empty() {
            return Ok(());
        }
        let mut changes = self.unlocked_changes(eval).await?;
        changes.draft.actor.lock_timeout_ms = VACUUM_WAIT_MS;
        let oids: Vec<_> = found.iter().map(|(table, _)| table.oid).collect();
        match changes.lock_for_maintenance(&oids, WaitPolicy::Block).await {
            Err(error) if error.state() == SqlState::LockNotAvailable => {
                let message = "row estimates were not updated because another transaction is changing the catalog";
                changes.warning(SqlState::Warning, message);
                return Ok(());
            }
            locked => locked?,
        }
        for (table, count) in found {
            changes.put_row_count(&table, count)?;
        }
        changes.finish().await
    }

    /// ANALYZE: reads all the tables, and only then locks them to store their statistics.
    pub(crate) async fn analyze(
        &mut self,
        tables: &[Arc<TableDescriptor>],
        eval: &EvalContext,
    ) -> SqlResult<CommandTag> {
        let Some(own) = self.maintained(tables, "analyze", eval).await? else {
            return Ok(CommandTag::Named("ANALYZE"));
        };
        let (engine, mut found) = (self.state.engine.clone(), Vec::new());
        let mut reader = self.state.separate_reader();
        let snapshot = self.state.snapshot().await?;
        for table in tables_with_rows(&own, &snapshot.catalog) {
            let owner = RunAs::Maintenance(table.owner).enter(&snapshot.catalog, eval)?;
            let bind = |text: &str| bind::row_expression(&snapshot.catalog, &owner.eval, &table, text);
            let txn = reader.as_mut().unwrap_or(&mut self.state.transaction().kv);
            let (progress, histograms) = (ddl::Env::progress(&engine), &**engine.queries());
            let read = (&*snapshot.catalog, &*table);
            let collected =
                statistics::collect(txn, read, bind, &owner.eval, &self.cancel, progress, histograms).await?;
            found.push((table, collected));
        }
        let mut changes = self.unlocked_changes(eval).await?;
        let oids: Vec<_> = found.iter().map(|(table, _)| table.oid).collect();
        changes.lock_for_maintenance(&oids, WaitPolicy::Block).await?;
        for (table, statistics) in found {
            changes.put_statistics(&table, statistics)?;
        }
        changes.finish().await?;
        Ok(CommandTag::Named("ANALYZE"))
    }
}

/// The tables and their descendants, each once, without the partitioned ones.
fn tables_with_rows(tables: &[Arc<TableDescriptor>], catalog: &Catalog) -> Vec<Arc<TableDescriptor>> {
    let mut tables = with_children(tables, catalog);
    tables.retain(|table| !table.family.is_partitioned());
    tables.sort_by_key(|table| table.oid);
    tables.dedup_by_key(|table| table.oid);
    tables
}

impl SessionState {
    /// A transaction in which to read whole tables for their statistics; `None` if the session's own has writes that must be seen.
    /// At SERIALIZABLE the session's would fail to commit as soon as anybody else changes a row.
    fn separate_reader(&mut self) -> Option<kv::Txn> {
        let options = kv::TxnOptions { read_only: true, ..kv::TxnOptions::default() };
        let has_writes = self.transaction().kv.has_writes();
        let mut reader = (!has_writes).then(|| self.engine.client().begin(options))?;
        reader.set_session(self.process_id());
        Some(reader)
    }

    /// CHECKPOINT has nothing to write: what was acknowledged is in the log, and storage flushes by itself.
    pub(crate) fn checkpoint(&self, eval: &EvalContext) -> SqlResult<CommandTag> {
        let catalog = functions::Host::catalog(&*self.host);
        if Rights::of(&catalog, &eval.user).has_role(PredefinedRole::CHECKPOINT) {
            return Ok(CommandTag::Named("CHECKPOINT"));
        }
        let message = "must be superuser or have privileges of pg_checkpoint to do CHECKPOINT";
        Err(sql_error::SqlError::new(SqlState::InsufficientPrivilege, message))
    }

    async fn all_tables(&mut self) -> SqlResult<Vec<Arc<TableDescriptor>>> {
        let snapshot = self.snapshot().await?;
        let tables = snapshot.catalog.objects().filter_map(|object| match object {
            Descriptor::Table(table) => Some(table.clone()),
            _ => None,
        });
        Ok(tables.collect())
    }
}
