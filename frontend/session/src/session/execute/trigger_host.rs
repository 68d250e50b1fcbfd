//! The session as triggers use it.

use std::sync::Arc;

use access::{eval::Over, stack::Deep};
use arrow::record_batch::RecordBatch;
use catalog::Catalog;
use catalog_store::Snapshot;
use dml::{Deferral, Dml, JoinedRow, MergeRow, RowRequest};
use functions::{InTrigger, Restriction, RunAs, host::Routines};
use futures::future::BoxFuture;
use plan::{Cte, CursorName, Expr, Merge, Query};
use query::QueryEngine;
use results::Served;
use settings::RoleSwitch;
use sql_error::SqlResult;
use triggers::{At, CursorChange, Firing, Host, Roles, RowConsumer, RowSources, TriggerState, WaitingTriggers};
use types::{Datum, Oid};

use crate::session::{
    DeferredInserts, Session,
    execute::{
        merge::merge_rows,
        target_rows::{Options, TargetRows},
    },
};

const WITH_TRIGGERS: Options<'static> = Options { kept: None, omitted: None, has_triggers: true };

impl Host for Session {
    fn trigger_state(&mut self) -> &mut TriggerState {
        &mut self.trigger_state
    }

    fn deferred(&mut self) -> (&mut WaitingTriggers, &mut Deferral) {
        let txn = self.state.transaction();
        (&mut txn.waiting_triggers, &mut txn.deferral)
    }

    fn fingerprint(&mut self, snapshot: &Arc<Snapshot>) -> u64 {
        self.state.environment(snapshot).1
    }

    fn writer<'d>(&'d mut self, at: At<'d>) -> Dml<'d> {
        self.dml_over(&at.snapshot.catalog, at.eval, at.params)
    }

    fn queries(&self) -> &Arc<QueryEngine> {
        self.state.engine.queries()
    }

    fn check_cancelled(&self) -> SqlResult<()> {
        self.cancel.check()
    }

    fn evaluate<'s>(&'s mut self, expr: &'s Expr, over: Over<'s>) -> Deep<'s, SqlResult<Datum>> {
        self.value(expr, over)
    }

    fn evaluate_with<'s>(
        &'s mut self,
        expr: &'s Expr,
        over: Over<'s>,
        ctes: &'s [Cte],
    ) -> BoxFuture<'s, SqlResult<Datum>> {
        Box::pin(self.asked(expr, over, ctes))
    }

    fn fire<'s>(&'s mut self, firing: &'s Firing<'s>) -> BoxFuture<'s, SqlResult<Datum>> {
        Box::pin(self.call_trigger(firing))
    }

    fn finish_inserts(&mut self) -> Option<BoxFuture<'_, SqlResult<()>>> {
        DeferredInserts::of(self).finish()
    }

    fn enter_trigger(&self) -> InTrigger {
        self.state.host.functions.enter_trigger()
    }
}

impl RowSources for Session {
    fn has_other_parts(&self) -> bool {
        self.frozen.is_some()
    }

    fn cursor_row<'s>(
        &'s mut self,
        cursor: &'s CursorName,
        change: CursorChange<'s>,
        at: At<'s>,
    ) -> BoxFuture<'s, SqlResult<Vec<JoinedRow>>> {
        Box::pin(self.row_at_cursor(cursor, change, at))
    }

    fn lock_rows<'s>(
        &'s mut self,
        request: RowRequest<'s>,
        at: At<'s>,
        consumer: &'s mut dyn RowConsumer<JoinedRow>,
    ) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            let mut found = TargetRows::begin(self, request, WITH_TRIGGERS, at).await?;
            while let Some(rows) = found.next_joined(self).await? {
                consumer.take(self, rows).await?;
            }
            Ok(())
        })
    }

    fn lock_merge_rows<'s>(
        &'s mut self,
        merge: &'s Merge,
        at: At<'s>,
        consumer: &'s mut dyn RowConsumer<MergeRow>,
    ) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            let mut found = TargetRows::begin(self, RowRequest::of_merge(merge), WITH_TRIGGERS, at).await?;
            while let Some(rows) = found.next(self).await? {
                consumer.take(self, merge_rows(merge, rows)?).await?;
            }
            Ok(())
        })
    }

    fn open<'s>(&'s mut self, query: &'s Query, params: &'s [Datum]) -> BoxFuture<'s, SqlResult<Served>> {
        Box::pin(self.start_query(query, params, &[]))
    }

    fn next_batch<'s>(&'s mut self, query: &'s mut Served) -> BoxFuture<'s, SqlResult<Option<RecordBatch>>> {
        Box::pin(self.next_served(query))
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
