//! The session as the bodies of routines use it.

use std::sync::Arc;

use access::{eval::Over, stack::Deep};
use executable::Plan;
use functions::EvalContext;
use futures::future::BoxFuture;
use plan::{Expr, FetchDirection, Field, Query, RoutineCall};
use results::{Executed, RowStream};
use routines::{Callers, Cursors, DynamicParameters, ErrorContext, Host, Inner, Programs};
use sql_error::{Notice, SqlError, SqlResult};
use types::{Datum, SqlType};

use crate::session::{DeferredInserts, Session, execute::statement_retry::is_stale};

impl Host for Session {
    fn programs(&mut self) -> &mut Programs {
        &mut self.routines.programs
    }

    fn call_stack(&mut self) -> (&mut Callers, bool) {
        let published = self.publish_notices();
        (&mut self.routines.callers, published)
    }

    fn present_inner(&self) -> Option<Arc<Inner>> {
        Session::present_inner(self)
    }

    fn new_inner(&mut self) -> BoxFuture<'_, SqlResult<Arc<Inner>>> {
        Box::pin(self.inner())
    }

    fn has_escapes(&self) -> bool {
        self.state.host.settings.lock().effective().has_escapes
    }

    fn pause(&mut self) -> BoxFuture<'_, SqlResult<()>> {
        Box::pin(async {
            self.cancel.check()?;
            governor::yield_now().await;
            Ok(())
        })
    }

    fn value<'s>(&'s mut self, expr: &'s Expr, over: Over<'s>) -> Deep<'s, SqlResult<Datum>> {
        Session::value(self, expr, over)
    }

    fn single_value<'s>(&'s mut self, query: &'s Query, params: &'s [Datum]) -> BoxFuture<'s, SqlResult<Datum>> {
        Box::pin(Session::single_value(self, query, params))
    }

    fn lock_relations<'s>(&'s mut self, plan: &'s Plan) -> BoxFuture<'s, SqlResult<bool>> {
        Box::pin(Session::lock_relations(self, plan))
    }

    fn run<'s>(
        &'s mut self,
        plan: &'s Arc<Plan>,
        params: &'s [Datum],
        taken: Option<usize>,
    ) -> BoxFuture<'s, SqlResult<Executed>> {
        self.run_inside_for(plan, params, taken)
    }

    fn defer<'s>(
        &'s mut self,
        plan: &'s Arc<Plan>,
        params: &'s [Datum],
        context: ErrorContext,
    ) -> BoxFuture<'s, SqlResult<Executed>> {
        Box::pin(DeferredInserts::of(self).run_inside(plan, params, context))
    }

    fn write_deferred(&mut self) -> Option<BoxFuture<'_, SqlResult<()>>> {
        (!self.inserts.is_empty()).then(|| DeferredInserts::of(self).write())
    }

    fn finish_deferred(&mut self) -> Option<BoxFuture<'_, SqlResult<()>>> {
        DeferredInserts::of(self).finish()
    }

    fn run_text<'s>(
        &'s mut self,
        text: &'s str,
        known: &'s DynamicParameters<'s>,
        params: &'s [Datum],
    ) -> BoxFuture<'s, SqlResult<Executed>> {
        Box::pin(Session::run_text(self, text, known, params))
    }

    fn call_procedure<'s>(
        &'s mut self,
        call: &'s RoutineCall,
        params: &'s [Datum],
        eval: &'s EvalContext,
    ) -> BoxFuture<'s, SqlResult<Datum>> {
        Box::pin(Session::call_procedure(self, call, params, eval))
    }

    fn open_subtransaction(&mut self) -> String {
        self.routines.subtransactions += 1;
        let name = format!("\0{}", self.routines.subtransactions);
        let mark = self.state.host.settings.lock().mark();
        let host = self.state.host.mark();
        self.state.transaction().savepoint(name.clone(), mark, host);
        self.state.number_savepoints();
        name
    }

    fn keep_subtransaction(&mut self, name: &str) -> SqlResult<()> {
        self.state.transaction().release(name)?;
        self.state.number_savepoints();
        Ok(())
    }

    fn undo_subtransaction<'s>(&'s mut self, name: &'s str) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            self.undo_to(name).await?;
            self.keep_subtransaction(name)
        })
    }

    fn may_catch(&self, error: &SqlError) -> bool {
        !is_stale(error)
    }

    fn note_caught(&self, error: &SqlError) {
        self.audit_error(error);
    }

    fn may_commit(&self) -> bool {
        self.routines.may_commit
    }

    fn end_transaction(&mut self, commit: bool, chain: bool) -> BoxFuture<'_, SqlResult<()>> {
        self.end_transaction_inside(commit, chain)
    }

    fn raise_notice(&mut self, notice: Notice) -> SqlResult<()> {
        self.state.check_sayable(&notice)?;
        self.notices.push(notice);
        Ok(())
    }

    fn deliver_notices(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(self.state.host.notices.deliver())
    }
}

impl Cursors for Session {
    fn new_cursor_name(&mut self) -> String {
        self.routines.cursors += 1;
        format!("<unnamed portal {}>", self.routines.cursors)
    }

    fn has_cursor(&self, name: &str) -> bool {
        self.cursors.contains_key(name)
    }

    fn keep_cursor(
        &mut self,
        named: (&str, String),
        scroll: Option<bool>,
        fields: Arc<[Field]>,
        rows: RowStream,
    ) -> SqlResult<()> {
        Session::keep_cursor(self, named, scroll, fields, rows)
    }

    fn pin_cursor(&mut self, name: &str) {
        Session::pin_cursor(self, name);
    }

    fn cursor_columns(&self, name: &str) -> Vec<(String, SqlType)> {
        let fields: &[Field] = self.cursors.get(name).map_or(&[], |cursor| &cursor.fields);
        fields.iter().map(|field| (field.name.clone(), field.sql_type)).collect()
    }

    fn fetch<'s>(
        &'s mut self,
        name: &'s str,
        direction: FetchDirection,
        discard: bool,
    ) -> BoxFuture<'s, SqlResult<Executed>> {
        Box::pin(async move { Session::fetch(self, name, direction, discard).await?.inside_routine() })
    }

    fn close_cursor(&mut self, name: &str) -> SqlResult<()> {
        Session::close_cursor(self, Some(name)).map(drop)
    }
}
