//! Statements that define data, as a session runs them: `ddl` changes the catalog, and what needs queries follows here.

use catalog::{ColumnId, TriggerTiming};
use ddl::Changes;
use dml::{At, TruncateTriggers};
use functions::{Acting, EvalContext, RunAs};
use plan::{Ddl, QualifiedName};
use results::CommandTag;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::session::{Block, Session, SessionState, execute::statement_retry::stale};

/// How often a statement runs. Each attempt keeps its locks, so the second one hardly fails.
const ATTEMPTS_MAX: usize = 10;

/// What a change of the catalog leaves to the session.
pub(crate) struct RemainingWork {
    /// The table that was to be made.
    existed: bool,
    /// Name and owner of a new schema that is to get its elements.
    schema: Option<(String, String)>,
    /// As [`Changes::left`].
    left: Vec<(Oid, Oid)>,
    /// As [`Changes::unfilled`].
    unfilled: Vec<(Oid, ColumnId)>,
}

impl Session {
    /// Begins to change the catalog in the session's transaction.
    pub(crate) async fn changes(&mut self, eval: &EvalContext) -> SqlResult<Changes<'_>> {
        self.unlocked_changes(eval).await?.locked().await
    }

    /// As [`Changes::begin_unlocked`].
    pub(crate) async fn unlocked_changes(&mut self, eval: &EvalContext) -> SqlResult<Changes<'_>> {
        let actor = self.state.actor(eval);
        self.state.transaction();
        let Self { state: SessionState { engine, txn, private, .. }, notices, .. } = self;
        let txn = txn.as_mut().expect("the transaction was begun");
        Changes::begin_unlocked(engine, txn.for_ddl(private), actor, eval.clone(), notices).await
    }

    /// TRUNCATE with the triggers of its tables.
    pub(crate) async fn truncate_with_triggers(
        &mut self,
        ddl: &Ddl,
        (tables, cascade): (&[(Oid, bool)], bool),
        at: At<'_>,
    ) -> SqlResult<CommandTag> {
        let triggers = TruncateTriggers::of(tables, cascade, at);
        triggers.fire(self, TriggerTiming::Before, at).await?;
        let tag = self.run_ddl(ddl, at).await?;
        triggers.fire(self, TriggerTiming::After, at).await?;
        Ok(tag)
    }

    pub(crate) async fn run_ddl(&mut self, ddl: &Ddl, at: At<'_>) -> SqlResult<CommandTag> {
        let At { eval, params, .. } = at;
        if self.state.block != Block::None {
            check_runs_in_block(ddl)?;
        }
        if self.state.block != Block::None && matches!(ddl, Ddl::Reindex { .. }) {
            ddl::check_reindexed_alone(ddl, &self.state.snapshot().await?.catalog)?;
        }
        // What fills a new table does not see it.
        let before = match ddl {
            Ddl::CreateTableAs { .. } | Ddl::CreateMaterializedView { .. } => Some(self.state.snapshot().await?),
            _ => None,
        };
        let RemainingWork { existed, schema, left, unfilled } = self.change_catalog(ddl, at, None).await?;
        if !unfilled.is_empty() {
            self.fill_columns(&unfilled).await?;
        }
        if !left.is_empty() {
            self.check_left(&left).await?;
        }
        if let (Some((name, owner)), Ddl::CreateSchema { elements, .. }) = (schema, ddl) {
            self.fill_schema(&name, &owner, elements).await?;
        }
        if let Ddl::CreateTable(table) | Ddl::CreateTableAs { table, .. } = ddl
            && !existed
        {
            self.created_table(table).await?;
        }
        if let Ddl::CreateTableAs { table, query, with_data: true } = ddl
            && !existed
        {
            let count = self.fill_created_table(&table.name, query, before, eval, params).await?;
            return Ok(CommandTag::Select(count));
        }
        match ddl {
            Ddl::CreateMaterializedView { view, with_data: true, .. } if !existed => {
                let owner = self.state.as_owner_of(&view.name, eval).await?;
                let count = self.fill_created_table(&view.name, &view.query, before, &owner.eval, params).await?;
                return Ok(CommandTag::Select(count));
            }
            Ddl::Refresh { name, with_data: true, .. } => {
                let owner = self.state.as_owner_of(name, eval).await?;
                self.fill_refreshed(name, &owner.eval).await?;
            }
            _ => {}
        }
        Ok(CommandTag::Named(ddl::tag(ddl)))
    }

    /// The part of a statement that `ddl` does. It runs again if others have changed what it rests on. `patience_ms` bounds its waits
    /// for writers.
    pub(crate) async fn change_catalog(
        &mut self,
        ddl: &Ddl,
        at: At<'_>,
        patience_ms: Option<u32>,
    ) -> SqlResult<RemainingWork> {
        for _ in 1..ATTEMPTS_MAX {
            let (notices, host, txn) = (self.notices.len(), self.state.host.mark(), self.state.transaction());
            let (attempt, loads) = (txn.kv.begin_attempt(), txn.own_storage.loads());
            let changed = self.try_change_catalog(ddl, at, patience_ms).await;
            let txn = self.state.transaction();
            let is_outdated = changed.as_ref().is_err_and(ddl::is_outdated);
            if !is_outdated || loads != txn.own_storage.loads() || !txn.kv.undo_attempt(attempt) {
                return changed;
            }
            self.notices.truncate(notices);
            self.state.host.rollback_to(&host).await;
        }
        Box::pin(self.try_change_catalog(ddl, at, patience_ms)).await
    }

    async fn try_change_catalog(
        &mut self,
        ddl: &Ddl,
        at: At<'_>,
        patience_ms: Option<u32>,
    ) -> SqlResult<RemainingWork> {
        let At { snapshot: bound, eval, .. } = at;
        let actor = self.state.actor(eval);
        let is_alone = self.state.block == Block::None && !self.routines.is_inside();
        let in_use = self.state.transaction().dml.tables_in_use();
        let Self { state: SessionState { engine, txn, host, private, .. }, notices, routines, .. } = self;
        let txn = txn.as_mut().expect("the transaction was begun");
        let mut changes = Changes::begin_unlocked(engine, txn.for_ddl(private), actor, eval.clone(), notices).await?;
        changes.own_sequences = Some(ddl::SessionSequences { own: &host.own_sequences, snapshot: &host.snapshot });
        changes.commits_next = is_alone && matches!(ddl, Ddl::CreateTable(table) if table.indexes.is_empty());
        ddl::check_not_in_use(ddl, &in_use, &changes.draft.catalog)?;
        let locked = changes.lock_named(ddl).await?;
        changes.draft.actor.lock_timeout_ms = patience_ms.unwrap_or(changes.draft.actor.lock_timeout_ms);
        let existed = matches!(ddl, Ddl::CreateTable(table) | Ddl::CreateTableAs { table, .. }
            | Ddl::CreateMaterializedView { table, .. } if changes.draft.has_relation(&table.name));
        changes.run(ddl).await?;
        if changes.needs_dropped(&bound.catalog)? {
            return Err(stale());
        }
        changes.check_prepared()?;
        let schema = match ddl {
            Ddl::CreateSchema { name, owner, elements, .. } if !elements.is_empty() => {
                Some(changes.draft.names_of_new_schema(name.as_deref(), owner.as_ref())?)
            }
            _ => None,
        };
        let (left, unfilled) = (std::mem::take(&mut changes.left), changes.unfilled.take().unwrap_or_default());
        let report = routines.ddl_events.is_watching().then(|| changes.event_report(ddl));
        changes.finish().await?;
        routines.ddl_events.add(report);
        locked.into_iter().for_each(|(relation, mode)| self.show_lock(relation, mode));
        Ok(RemainingWork { existed, schema, left, unfilled })
    }
}

impl SessionState {
    /// Switches to the owner of a materialized view, to compute its rows.
    async fn as_owner_of(&mut self, view: &QualifiedName, eval: &EvalContext) -> SqlResult<Acting> {
        let snapshot = self.snapshot().await?;
        let owner = snapshot.catalog.relation(&view.schema, &view.name).and_then(catalog::Descriptor::owner);
        let owner = owner.ok_or_else(|| SqlError::internal("the materialized view is missing"))?;
        RunAs::Maintenance(owner).enter(&snapshot.catalog, eval)
    }
}

/// 25001 for a statement that wants a transaction of its own.
pub(crate) fn check_runs_in_block(ddl: &Ddl) -> SqlResult<()> {
    let what = match ddl::runs_alone(ddl) {
        Some(what) => what,
        None if detaches_concurrently(ddl) => "ALTER TABLE ... DETACH CONCURRENTLY",
        None if places(ddl) => "changing the replication factor or placement of a table",
        None => return Ok(()),
    };
    let message = format!("{what} cannot run inside a transaction block");
    Err(SqlError::new(SqlState::ActiveSqlTransaction, message))
}

/// Whether a statement changes where replicas are, which no rollback takes back.
fn places(ddl: &Ddl) -> bool {
    let moves = |action: &plan::AlterTable| {
        matches!(action, plan::AlterTable::ReplicationFactor(_) | plan::AlterTable::Placement { .. })
    };
    matches!(ddl, Ddl::AlterTable { actions, .. } if actions.iter().any(moves))
}

fn detaches_concurrently(ddl: &Ddl) -> bool {
    let detaches = |action: &plan::AlterTable| {
        matches!(action, plan::AlterTable::DetachPartition { mode: plan::Detach::Concurrently, .. })
    };
    matches!(ddl, Ddl::AlterTable { actions, .. } if actions.iter().any(detaches))
}
