//! The CONCURRENTLY forms of DDL, which are statements of several transactions: see `online_index`.

use std::time::Duration;

use ddl::online_index::{Build, Patience};
use dml::At;
use executable::Plan;
use plan::{CreateIndex, Ddl, Statement};
use results::CommandTag;
use sql_error::{SqlError, SqlResult};

use crate::session::{Outcome, Session, execute::statement_retry::stale};

/// How long a statement that has failed waits for its index to be dropped. That goes on without it, behind open transactions.
const UNDO_TIME: Duration = Duration::from_secs(1);

/// The index that a session builds.
pub(crate) struct Building {
    build: Build,
    _claim: kv::Txn,
}

/// CREATE INDEX, DROP INDEX and REINDEX with CONCURRENTLY.
pub(crate) fn concurrent_ddl(statement: &Statement) -> Option<&Ddl> {
    let Statement::Ddl(ddl) = statement else { return None };
    match &**ddl {
        Ddl::CreateIndex(index) => index.concurrently,
        Ddl::Drop { concurrently, .. } | Ddl::Reindex { concurrently, .. } => *concurrently,
        _ => false,
    }
    .then_some(ddl)
}

impl Session {
    /// Runs such a statement outside of any transaction block. Its event triggers have transactions of their own.
    #[boxed::future]
    pub(crate) async fn run_concurrently(&mut self, plan: &Plan, ddl: &Ddl) -> SqlResult<Outcome> {
        plan.check_allowed()?;
        self.state.check_read_only(&plan.statement, &plan.snapshot.catalog)?;
        let watched = self.begin_ddl_events(ddl).await?;
        let is_watched = watched.is_some();
        if is_watched {
            self.routines.lasting_effects += 1;
            self.commit_transaction().await?;
        }
        let outcome = match ddl {
            Ddl::CreateIndex(index) => self.build_concurrently(plan, (ddl, index)).await,
            _ => self.run_with_short_waits(plan, ddl).await,
        };
        let outcome = self.end_ddl_events(watched, outcome).await?;
        if is_watched {
            self.commit_transaction().await?;
        }
        Ok(outcome)
    }

    /// Runs DDL that new writers must not queue behind while it waits for old ones.
    async fn run_with_short_waits(&mut self, plan: &Plan, ddl: &Ddl) -> SqlResult<Outcome> {
        let (eval, _) = self.state.environment(&plan.snapshot);
        let mut patience = Patience::new(self.state.actor(&eval).lock_timeout_ms);
        let at = At { snapshot: &plan.snapshot, eval: &eval, params: &[] };
        while let Err(error) = self.change_catalog(ddl, at, Some(patience.timeout_ms())).await {
            self.roll_back().await?;
            patience.after(error).await?;
        }
        self.commit_transaction().await?;
        Ok(Outcome::Command(CommandTag::Named(ddl::tag(ddl))))
    }

    /// Builds an index while others write.
    async fn build_concurrently(&mut self, plan: &Plan, index: (&Ddl, &CreateIndex)) -> SqlResult<Outcome> {
        let (eval, _) = self.state.environment(&plan.snapshot);
        let mut patience = Patience::new(self.state.actor(&eval).lock_timeout_ms);
        let at = At { snapshot: &plan.snapshot, eval: &eval, params: &[] };
        while let Err(error) = self.enter_index(index, at, patience.timeout_ms()).await {
            self.roll_back().await?;
            patience.after(error).await?;
        }
        // From here on the statement cannot begin anew.
        self.routines.lasting_effects += 1;
        self.commit_transaction().await?;
        if let Some(build) = self.building.as_ref().map(|building| building.build) {
            let counted = build.fill(&self.state.engine, &eval).await?;
            let mut changes = self.changes(&eval).await?;
            build.complete(&mut changes).await?;
            if let Some((table, count)) = counted.filter(|(table, count)| count.rows > 0 || table.statistics.is_some())
            {
                changes.put_row_count(&table, count)?;
            }
            changes.finish().await?;
            self.commit_transaction().await?;
            self.building = None;
        }
        Ok(Outcome::Command(CommandTag::Named(ddl::tag(index.0))))
    }

    /// Enters the index. Where there is nothing to be filled, that is all.
    async fn enter_index(&mut self, index: (&Ddl, &CreateIndex), at: At<'_>, wait_ms: u32) -> SqlResult<()> {
        let is_watched = self.routines.ddl_events.is_watching();
        let mut changes = self.changes(at.eval).await?;
        changes.lock_named(index.0).await?;
        changes.draft.actor.lock_timeout_ms = wait_ms;
        let build = changes.create_unfilled_index(index.0, index.1).await?;
        if changes.needs_dropped(&at.snapshot.catalog)? {
            return Err(stale());
        }
        changes.check_prepared()?;
        let report = is_watched.then(|| changes.event_report(index.0));
        changes.finish().await?;
        self.routines.ddl_events.add(report);
        let Some(build) = build else { return Ok(()) };
        let claim = build.claim(&self.state.engine).await?;
        let claim = claim.ok_or_else(|| SqlError::internal("somebody has claimed an index that is new"))?;
        self.building = Some(Building { build, _claim: claim });
        Ok(())
    }

    /// Drops the index that a failed statement was building.
    #[boxed::future]
    pub(crate) async fn give_up_building(&mut self) {
        let Some(building) = self.building.take() else { return };
        let engine = self.state.engine.clone();
        let undone = tokio::spawn(async move {
            if let Err(error) = building.build.undo(&engine).await {
                tracing::warn!(%error, "could not drop an index that was not built; it is tried again later");
            }
            drop(building);
        });
        // It says itself if it fails.
        let _ = tokio::time::timeout(UNDO_TIME, undone).await;
    }
}
