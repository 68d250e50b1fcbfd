//! Values of expressions that call routines or hold subqueries, for one row.
//!
//! What is not needed is not computed: branches of CASE, operands behind the one that decides.

use access::{eval::Over, stack::Deep};
use plan::{
    Expr, Query,
    walk::{children_mut, needs_session},
};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::session::Session;

impl Session {
    /// An expression's value.
    pub(crate) fn value<'s>(&'s mut self, expr: &'s Expr, over: Over<'s>) -> Deep<'s, SqlResult<Datum>> {
        if let Some(value) = self.value_at_once(expr, over) {
            return Deep::done(value);
        }
        Deep::new(async move {
            match expr {
                Expr::Routine(call) => {
                    let mut args = Vec::with_capacity(call.args.len());
                    for arg in &call.args {
                        args.push(self.value(arg, over).await?);
                    }
                    self.call_routine(call, args).await
                }
                // Large futures are moved with what they are in.
                Expr::Subquery { .. } => Box::pin(self.asked(expr, over)).await,
                Expr::Case { branches, otherwise, .. } => {
                    for (condition, result) in branches {
                        if self.truth(condition, over).await? == Some(true) {
                            return self.value(result, over).await;
                        }
                    }
                    self.value(otherwise, over).await
                }
                Expr::Coalesce { args, .. } => {
                    for arg in args {
                        let value = self.value(arg, over).await?;
                        if !value.is_null() {
                            return Ok(value);
                        }
                    }
                    Ok(Datum::Null)
                }
                Expr::And(args) => self.connective(args, false, over).await,
                Expr::Or(args) => self.connective(args, true, over).await,
                other => self.operation(other, over).await,
            }
        })
    }

    /// The value of an expression for which nobody has to wait: one without calls, or the call of a function that is ready.
    fn value_at_once(&mut self, expr: &Expr, over: Over<'_>) -> Option<SqlResult<Datum>> {
        let value = |expr: &Expr| plan::eval(expr, over.row, over.params, over.eval);
        if !needs_session(expr) {
            return Some(value(expr));
        }
        let Expr::Routine(call) = expr else { return None };
        let ready = self
            .routines
            .programs
            .ready_call(call, || self.present_inner())
            .filter(|_| !call.args.iter().any(needs_session))?;
        let args = call.args.iter().map(value).collect::<SqlResult<Vec<_>>>();
        Some(args.and_then(|args| self.routines.programs.call_ready(&ready, args)))
    }

    async fn truth(&mut self, expr: &Expr, over: Over<'_>) -> SqlResult<Option<bool>> {
        match self.value(expr, over).await? {
            Datum::Bool(truth) => Ok(Some(truth)),
            _ => Ok(None),
        }
    }

    /// AND (`decisive` false) or OR (true).
    async fn connective(&mut self, args: &[Expr], decisive: bool, over: Over<'_>) -> SqlResult<Datum> {
        let mut unknown = false;
        for arg in args {
            match self.truth(arg, over).await? {
                Some(truth) if truth == decisive => return Ok(Datum::Bool(decisive)),
                Some(_) => {}
                None => unknown = true,
            }
        }
        Ok(if unknown { Datum::Null } else { Datum::Bool(!decisive) })
    }

    /// An operation of which every operand is needed: those that need the session become constants.
    async fn operation(&mut self, expr: &Expr, over: Over<'_>) -> SqlResult<Datum> {
        let mut known = expr.clone();
        for operand in children_mut(&mut known) {
            if needs_session(operand) {
                let value = self.value(operand, over).await?;
                *operand = Expr::Constant { value, sql_type: operand.sql_type() };
            }
        }
        plan::eval(&known, over.row, over.params, over.eval)
    }

    /// An expression with subqueries as the one value of a query of its own, in which WITH may have named others.
    async fn asked(&mut self, expr: &Expr, over: Over<'_>) -> SqlResult<Datum> {
        self.single_value(&Query::of_value(expr, over.row), over.params).await
    }

    /// The one value of a query's one row; NULL without a row.
    pub(super) async fn single_value(&mut self, query: &Query, params: &[Datum]) -> SqlResult<Datum> {
        if !self.inserts.is_empty() {
            crate::DeferredInserts::of(self).write().await?;
        }
        let mut stream = self.run_query(query, params).await?;
        let mut value = None;
        while let Some(batch) = stream.next().await? {
            for mut row in batch.into_datums(&query.fields)? {
                if value.is_some() {
                    let message = "query returned more than one row";
                    return Err(SqlError::new(SqlState::CardinalityViolation, message));
                }
                value = Some(row.swap_remove(0));
            }
        }
        Ok(value.unwrap_or(Datum::Null))
    }
}
