//! The session as changes of data use it.

use std::sync::Arc;

use access::{eval::Over, stack::Deep};
use arrow::record_batch::RecordBatch;
use bytes::Bytes;
use catalog::Catalog;
use catalog_store::Snapshot;
use dml::{ActionPlans, At, ChangeState, Dml, Host, Opening, Queries, Roles};
use functions::{InTrigger, Restriction, RunAs, host::Routines};
use futures::future::BoxFuture;
use plan::{Expr, Query, Statement, TableScan};
use query::{Frozen, QueryEngine, RunContext, interpreter::RowPlan};
use results::{RowStream, Served};
use settings::RoleSwitch;
use sql_error::{SqlError, SqlResult};
use triggers::Firing;
use types::{Datum, Oid};

use crate::session::{DeferredInserts, Session, SessionState};

impl Host for Session {
    fn storage<'d>(&'d mut self, at: At<'d>) -> Dml<'d> {
        let lock_timeout_ms = self.lock_timeout_ms();
        self.state.transaction();
        let Self { state: SessionState { engine, txn, .. }, cancel, .. } = self;
        let txn = txn.as_mut().expect("the transaction was begun");
        Dml {
            txn: &mut txn.kv,
            queries: engine.queries(),
            catalog: &at.snapshot.catalog,
            eval: at.eval,
            params: at.params,
            lock_timeout_ms,
            cancel,
            state: &mut txn.dml,
            own_storage: &mut txn.own_storage,
        }
    }

    fn change_state(&mut self) -> &mut ChangeState {
        &mut self.state.transaction().dml
    }

    fn action_plans(&mut self, snapshot: &Arc<Snapshot>) -> (&mut ActionPlans, u64) {
        (&mut self.action_plans, self.state.environment(snapshot).1)
    }

    fn evaluate<'s>(&'s mut self, expr: &'s Expr, over: Over<'s>) -> Deep<'s, SqlResult<Datum>> {
        self.value(expr, over)
    }

    fn fire<'s>(&'s mut self, firing: &'s Firing<'s>) -> BoxFuture<'s, SqlResult<Datum>> {
        Box::pin(self.call_trigger(firing))
    }

    fn bind<'s>(&'s mut self, change: &'s str, types: &'s [Oid]) -> Deep<'s, SqlResult<Statement>> {
        Deep::new(async move {
            let tree = parser::parse(change)?.pop().ok_or_else(|| SqlError::internal("a statement without text"))?;
            let snapshot = self.state.snapshot().await?;
            let plan = self.state.plan(&tree, types, snapshot)?;
            plan.check_allowed()?;
            self.temporary.touch(&plan.statement);
            self.lock_unchanged_relations(&plan).await?;
            Ok(plan.statement)
        })
    }

    fn notify(&mut self, statement: &Statement) -> SqlResult<()> {
        self.state.say(statement).map(drop)
    }

    fn finish_inserts(&mut self) -> Option<BoxFuture<'_, SqlResult<()>>> {
        DeferredInserts::of(self).finish()
    }

    fn enter_trigger(&self) -> InTrigger {
        self.state.host.functions.enter_trigger()
    }

    fn cursor_key(&self, cursor: &str, scan: &TableScan, catalog: &Catalog) -> SqlResult<Option<Bytes>> {
        self.present_row(cursor, scan, catalog)
    }
}

impl Queries for Session {
    fn txn(&mut self) -> &mut kv::Txn {
        &mut self.state.transaction().kv
    }

    fn lock_timeout_ms(&self) -> u32 {
        self.state.host.settings.lock().effective().lock_timeout_ms
    }

    fn engine(&self) -> &Arc<QueryEngine> {
        self.state.engine.queries()
    }

    fn frozen(&mut self) -> &mut Option<Arc<Frozen>> {
        &mut self.frozen
    }

    fn open<'s>(
        &'s mut self,
        query: &'s Query,
        params: &'s [Datum],
        how: Opening<'s>,
    ) -> BoxFuture<'s, SqlResult<Served>> {
        Box::pin(async move {
            let Opening { keys, first_rows, skipped_rows, kept_plan } = how;
            let context = RunContext { first_rows, skipped_rows, kept_plan, ..self.run_context().await? };
            self.start_hoisted(context, query, params, keys).await
        })
    }

    fn next_batch<'s>(&'s mut self, query: &'s mut Served) -> BoxFuture<'s, SqlResult<Option<RecordBatch>>> {
        Box::pin(self.next_served(query))
    }

    fn stream<'s>(&'s mut self, query: &'s Query, params: &'s [Datum]) -> BoxFuture<'s, SqlResult<RowStream>> {
        Box::pin(self.run_query(query, params))
    }

    fn interpret_given<'s>(
        &'s mut self,
        query: &'s Query,
        params: &'s [Datum],
    ) -> BoxFuture<'s, SqlResult<Option<Vec<Vec<Datum>>>>> {
        Box::pin(async move {
            let context = self.run_context().await?;
            let extent = |schema: &str, name: &str| context.virtuals.extent(schema, name);
            let Some(plan) = RowPlan::of_given_rows(query, &extent) else { return Ok(None) };
            self.interpret(&plan, &context.eval, params).await
        })
    }
}

impl Roles for Session {
    fn current_role(&self, catalog: Option<&Catalog>) -> Oid {
        let host = &self.state.host;
        host.current_role(catalog.unwrap_or(&host.snapshot.load().catalog))
    }

    fn switch_role(&self, run_as: RunAs) -> RoleSwitch {
        self.state.host.switch_role(run_as, &self.state.host.snapshot.load().catalog)
    }

    fn restriction(&self) -> Restriction {
        self.state.host.restriction()
    }

    fn applies_subscription(&self) -> bool {
        self.worker.as_ref().is_some_and(|job| job.is_subscription) && !self.routines.is_inside()
    }
}
