//! A host without a session, for PL/pgSQL in the key of an index or the condition of a domain, where nothing can wait.
//!
//! It runs queries that read no relation, and refuses every other statement. So a subtransaction has nothing to undo.

use std::{collections::HashMap, sync::Arc};

use access::{eval::Over, stack::Deep};
use executable::{Plan, Work};
use functions::EvalContext;
use futures::{FutureExt, future::BoxFuture};
use plan::{Expr, FetchDirection, Field, Query, RoutineCall, Statement};
use query::interpreter::RowPlan;
use resolver::BindContext;
use results::{CommandTag, Executed, RowStream, Walk};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::{Datum, SqlType};

use crate::{Callers, Cursors, DynamicParameters, ErrorContext, Host, Inner, Programs, run_plpgsql};

/// Cursors that one call may have open.
const CURSORS_MAX: usize = 64;
/// Statements whose plans are kept from call to call. Further ones are planned each time.
const PLANS_MAX: usize = 32;

pub(crate) struct InPlace {
    inner: Arc<Inner>,
    programs: Programs,
    callers: Callers,
    plans: Vec<(Arc<Plan>, Arc<RowPlan>)>,
    cursors: HashMap<String, (Arc<[Field]>, Walk)>,
    named_cursors: usize,
    /// Once it has refused something, no handler may hide that: the function would answer another value than elsewhere.
    has_refused: bool,
}

fn done<'f, T: Send + 'f>(value: T) -> BoxFuture<'f, T> {
    Box::pin(std::future::ready(value))
}

/// The plan of a query, if that reads no relation.
pub(crate) fn plan_in_place(query: &Query, inner: &Inner) -> Option<RowPlan> {
    let extent = |schema: &str, name: &str| pg_catalog::extent(&inner.snapshot.catalog, schema, name);
    RowPlan::of_in_place(query, &extent)
}

impl InPlace {
    pub(crate) fn new(inner: Arc<Inner>) -> Self {
        let (programs, callers, plans, cursors) = Default::default();
        Self { inner, programs, callers, plans, cursors, named_cursors: 0, has_refused: false }
    }

    pub(crate) fn call(&mut self, call: &RoutineCall, args: Vec<Datum>) -> SqlResult<Datum> {
        if let Some(ready) = self.programs.ready_call(call, || Some(Arc::clone(&self.inner))) {
            return self.programs.call_ready(&ready, args);
        }
        let rows = tokio::task::coop::unconstrained(run_plpgsql(self, call, args)).now_or_never();
        (self.cursors, self.has_refused) = Default::default();
        let mut rows = rows.ok_or_else(|| SqlError::internal("a function that reads nothing has waited"))??;
        Ok(rows.pop().unwrap_or(Datum::Null))
    }

    fn refuse<T>(&mut self) -> SqlResult<T> {
        self.has_refused = true;
        Err(SqlError::unsupported("a statement that does more than compute, in a function of an index or a domain"))
    }

    fn planned(&mut self, query: &Query) -> SqlResult<Arc<RowPlan>> {
        plan_in_place(query, &self.inner).map_or_else(|| self.refuse(), |plan| Ok(Arc::new(plan)))
    }

    /// Keeps the plan of a statement, unless EXECUTE has made it.
    fn planned_statement(&mut self, plan: &Arc<Plan>, query: &Query, is_dynamic: bool) -> SqlResult<Arc<RowPlan>> {
        if let Some((_, kept)) = self.plans.iter().find(|(known, _)| Arc::ptr_eq(known, plan)) {
            return Ok(Arc::clone(kept));
        }
        let planned = self.planned(query)?;
        if !is_dynamic && self.plans.len() < PLANS_MAX {
            self.plans.push((Arc::clone(plan), Arc::clone(&planned)));
        }
        Ok(planned)
    }

    fn rows(&mut self, plan: &RowPlan, params: &[Datum], wanted: Option<usize>) -> SqlResult<Vec<Vec<Datum>>> {
        let rows = plan.run_in_place(&access::eval::Context { session: &self.inner.eval, params }, wanted);
        self.note(rows)
    }

    /// A function that an expression calls may have been refused.
    fn note<T>(&mut self, outcome: SqlResult<T>) -> SqlResult<T> {
        outcome.inspect_err(|error| self.has_refused |= error.state() == SqlState::FeatureNotSupported)
    }

    fn computed(&mut self, expr: &Expr, over: Over<'_>) -> SqlResult<Datum> {
        if plan::walk::any(expr, &mut |node| matches!(node, Expr::Subquery { .. })) {
            return self.only_value(&Query::of_value(expr, over.row), over.params);
        }
        let value = plan::eval(expr, over.row, over.params, over.eval);
        self.note(value)
    }

    fn only_value(&mut self, query: &Query, params: &[Datum]) -> SqlResult<Datum> {
        let plan = self.planned(query)?;
        match &mut self.rows(&plan, params, Some(2))?[..] {
            [] => Ok(Datum::Null),
            [row] => Ok(row.swap_remove(0)),
            _ => Err(SqlError::new(SqlState::CardinalityViolation, "query returned more than one row")),
        }
    }

    fn executed(
        &mut self,
        plan: &Arc<Plan>,
        params: &[Datum],
        taken: Option<usize>,
        is_dynamic: bool,
    ) -> SqlResult<Executed> {
        plan.check_allowed()?;
        let Statement::Query(query) = &plan.statement else { return self.refuse() };
        let rows = match &plan.work {
            Work::Computed(values) => {
                let (inner, row) = (Arc::clone(&self.inner), &[][..]);
                let values = values.iter().map(|value| self.computed(value, Over { row, params, eval: &inner.eval }));
                vec![values.collect::<SqlResult<_>>()?]
            }
            _ => {
                let planned = self.planned_statement(plan, query, is_dynamic)?;
                self.rows(&planned, params, taken)?
            }
        };
        let tag = CommandTag::Select(rows.len() as u64);
        Ok(Executed::Rows { fields: query.fields.clone().into(), rows: RowStream::ready(rows, tag) })
    }

    fn executed_text(&mut self, text: &str, known: &DynamicParameters<'_>, params: &[Datum]) -> SqlResult<Executed> {
        let (inner, mut answer) = (Arc::clone(&self.inner), Executed::Empty);
        let context = BindContext { catalog: &inner.snapshot.catalog, eval: &inner.eval };
        for tree in parser::parse(text)? {
            let plan = inner.plan(binder::bind_inside(&tree, &context, &[], Some(known))?, tree.text())?;
            answer = self.executed(&Arc::new(plan), params, None, true)?;
        }
        Ok(answer)
    }
}

impl Host for InPlace {
    fn programs(&mut self) -> &mut Programs {
        &mut self.programs
    }

    fn call_stack(&mut self) -> (&mut Callers, bool) {
        (&mut self.callers, false)
    }

    fn present_inner(&self) -> Option<Arc<Inner>> {
        Some(Arc::clone(&self.inner))
    }

    fn new_inner(&mut self) -> BoxFuture<'_, SqlResult<Arc<Inner>>> {
        done(Ok(Arc::clone(&self.inner)))
    }

    fn pause(&mut self) -> BoxFuture<'_, SqlResult<()>> {
        done(types::interrupt::check())
    }

    fn has_escapes(&self) -> bool {
        self.inner
            .eval
            .host
            .as_ref()
            .and_then(|host| host.setting("standard_conforming_strings"))
            .is_some_and(|value| value == "off")
    }

    fn value<'s>(&'s mut self, expr: &'s Expr, over: Over<'s>) -> Deep<'s, SqlResult<Datum>> {
        Deep::done(self.computed(expr, over))
    }

    fn single_value<'s>(&'s mut self, query: &'s Query, params: &'s [Datum]) -> BoxFuture<'s, SqlResult<Datum>> {
        done(self.only_value(query, params))
    }

    /// A plan that reads a relation is refused when it runs.
    fn lock_relations<'s>(&'s mut self, _: &'s Plan) -> BoxFuture<'s, SqlResult<bool>> {
        done(Ok(false))
    }

    fn run<'s>(
        &'s mut self,
        plan: &'s Arc<Plan>,
        params: &'s [Datum],
        taken: Option<usize>,
    ) -> BoxFuture<'s, SqlResult<Executed>> {
        done(self.executed(plan, params, taken, false))
    }

    fn defer<'s>(
        &'s mut self,
        _: &'s Arc<Plan>,
        _: &'s [Datum],
        _: ErrorContext,
    ) -> BoxFuture<'s, SqlResult<Executed>> {
        done(self.refuse())
    }

    fn write_deferred(&mut self) -> Option<BoxFuture<'_, SqlResult<()>>> {
        None
    }

    fn finish_deferred(&mut self) -> Option<BoxFuture<'_, SqlResult<()>>> {
        None
    }

    fn run_text<'s>(
        &'s mut self,
        text: &'s str,
        known: &'s DynamicParameters<'s>,
        params: &'s [Datum],
    ) -> BoxFuture<'s, SqlResult<Executed>> {
        done(self.executed_text(text, known, params))
    }

    fn call_procedure<'s>(
        &'s mut self,
        _: &'s RoutineCall,
        _: &'s [Datum],
        _: &'s EvalContext,
    ) -> BoxFuture<'s, SqlResult<Datum>> {
        done(self.refuse())
    }

    fn open_subtransaction(&mut self) -> String {
        String::new()
    }

    fn keep_subtransaction(&mut self, _: &str) -> SqlResult<()> {
        Ok(())
    }

    fn undo_subtransaction<'s>(&'s mut self, _: &'s str) -> BoxFuture<'s, SqlResult<()>> {
        done(Ok(()))
    }

    /// Nor may it hide a limit of this place or of the moment: an index would get another entry for the same row.
    fn may_catch(&self, error: &SqlError) -> bool {
        !self.has_refused && !matches!(&error.code()[..2], "53" | "54" | "57" | "XX")
    }

    fn note_caught(&self, _: &SqlError) {}

    fn may_commit(&self) -> bool {
        false
    }

    fn end_transaction(&mut self, _: bool, _: bool) -> BoxFuture<'_, SqlResult<()>> {
        done(self.refuse())
    }

    fn raise_notice(&mut self, notice: Notice) -> SqlResult<()> {
        let notice = Notice { message: self.callers.locate(notice.message), ..notice };
        self.inner.eval.host.iter().for_each(|host| host.tell(notice.clone()));
        Ok(())
    }

    fn deliver_notices(&mut self) -> BoxFuture<'_, ()> {
        done(())
    }
}

fn no_cursor(name: &str) -> SqlError {
    SqlError::new(SqlState::InvalidCursorName, format!("cursor \"{name}\" does not exist"))
}

impl Cursors for InPlace {
    fn new_cursor_name(&mut self) -> String {
        self.named_cursors += 1;
        format!("<unnamed portal {}>", self.named_cursors)
    }

    fn has_cursor(&self, name: &str) -> bool {
        self.cursors.contains_key(name)
    }

    fn keep_cursor(
        &mut self,
        (name, _): (&str, String),
        scroll: Option<bool>,
        fields: Arc<[Field]>,
        rows: RowStream,
    ) -> SqlResult<()> {
        if self.cursors.len() >= CURSORS_MAX {
            let message = format!("a function of an index or a domain can have {CURSORS_MAX} open cursors");
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        let walk = Walk::new(fields.to_vec(), rows, scroll)?;
        self.cursors.insert(name.to_owned(), (fields, walk));
        Ok(())
    }

    /// Nothing commits here.
    fn pin_cursor(&mut self, _: &str) {}

    fn cursor_columns(&self, name: &str) -> Vec<(String, SqlType)> {
        let fields = self.cursors.get(name).into_iter().flat_map(|(fields, _)| fields.iter());
        fields.map(|field| (field.name.clone(), field.sql_type)).collect()
    }

    fn fetch<'s>(
        &'s mut self,
        name: &'s str,
        direction: FetchDirection,
        discard: bool,
    ) -> BoxFuture<'s, SqlResult<Executed>> {
        Box::pin(async move {
            let (fields, walk) = self.cursors.get_mut(name).ok_or_else(|| no_cursor(name))?;
            let rows = walk.go(direction).await?;
            Ok(match discard {
                true => Executed::Command(CommandTag::Move(rows.len() as u64)),
                false => Executed::Rows { fields: Arc::clone(fields), rows: RowStream::fetched(rows) },
            })
        })
    }

    fn close_cursor(&mut self, name: &str) -> SqlResult<()> {
        self.cursors.remove(name).map(drop).ok_or_else(|| no_cursor(name))
    }
}
