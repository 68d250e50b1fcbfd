//! CALL and DO, texts that a routine computes, and the end of a transaction inside of a procedure.

use std::sync::Arc;

use access::eval::Over;
use executable::Plan;
use functions::EvalContext;
use plan::RoutineCall;
use resolver::BindContext;
use results::{CommandTag, Executed, RowStream};
use routines::DynamicParameters;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::session::{DeferredInserts, Outcome, Session};

impl Session {
    /// CALL by a client.
    pub(crate) async fn run_call(
        &mut self,
        plan: &Plan,
        call: &RoutineCall,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Outcome> {
        self.routines.may_commit = self.owns_transaction();
        let row = self.call_procedure(call, params, eval).await;
        self.routines.may_commit = false;
        let row = row?;
        let tag = CommandTag::Named("CALL");
        Ok(match (&plan.fields, row) {
            (Some(fields), Datum::Record(values)) => {
                let row = values.iter().map(|(_, value)| value.clone()).collect();
                Outcome::Rows { fields: fields.clone(), rows: RowStream::ready(vec![row], tag) }
            }
            _ => Outcome::Command(tag),
        })
    }

    /// Calls a procedure; answers the row of its output arguments.
    pub(super) async fn call_procedure(
        &mut self,
        call: &RoutineCall,
        params: &[Datum],
        eval: &EvalContext,
    ) -> SqlResult<Datum> {
        let mut args = Vec::with_capacity(call.args.len());
        for arg in &call.args {
            args.push(self.value(arg, Over { row: &[], params, eval }).await?);
        }
        self.call_routine(call, args).await
    }

    /// DO.
    pub(crate) async fn run_do(&mut self, language: &str, body: &str) -> SqlResult<Outcome> {
        match language {
            "plpgsql" => {}
            "sql" => {
                let message = "language \"sql\" does not support inline code execution";
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
            _ => {
                let message = format!("language \"{language}\" does not exist");
                return Err(SqlError::new(SqlState::UndefinedObject, message));
            }
        }
        let outside = self.routines.may_commit;
        if self.routines.volatility.is_none() {
            self.routines.may_commit = self.owns_transaction();
        }
        let ran = routines::run_anonymous(self, body).await;
        self.routines.may_commit = outside;
        ran.map(|()| Outcome::Command(CommandTag::Named("DO")))
    }

    /// Runs statements that a routine has put together. The last one answers.
    pub(super) async fn run_text(
        &mut self,
        text: &str,
        known: &DynamicParameters<'_>,
        params: &[Datum],
    ) -> SqlResult<Executed> {
        let types = known.using;
        let statements = parser::parse(text)?;
        let last = statements.len().saturating_sub(1);
        let mut answer = Executed::Empty;
        for (at, tree) in statements.into_iter().enumerate() {
            let plan = match self.state.cached(text, types) {
                _ if !known.tables.is_empty() => {
                    let inner = self.inner().await?;
                    let context = BindContext { catalog: &inner.snapshot.catalog, eval: &inner.eval };
                    Arc::new(inner.plan(binder::bind_inside(&tree, &context, &[], Some(known))?, tree.text())?)
                }
                Some(known) if last == 0 => known.shared.plan.load_full(),
                _ => {
                    let snapshot = self.state.snapshot().await?;
                    Arc::new(self.state.plan(&tree, types, snapshot)?)
                }
            };
            if params.len() < plan.parameters.len() {
                let message = format!("there is no parameter ${}", params.len() + 1);
                return Err(SqlError::new(SqlState::UndefinedParameter, message));
            }
            let outcome = self.run_inside(&plan, params).await?;
            answer = match outcome {
                Executed::Rows { mut rows, .. } if at < last => {
                    while rows.next().await?.is_some() {}
                    Executed::Empty
                }
                other => other,
            };
        }
        Ok(answer)
    }

    /// COMMIT or ROLLBACK of a procedure. A new transaction begins with its next statement.
    #[boxed::future]
    pub(super) async fn end_transaction_inside(&mut self, commit: bool, chain: bool) -> SqlResult<()> {
        if !self.inserts.is_empty() {
            DeferredInserts::of(self).write().await?;
        }
        let mode = self.state.txn.as_ref().map(|txn| txn.mode);
        self.hold_pinned_cursors().await?;
        self.routines.lasting_effects += 1;
        if let Some(began) = self.state.txn.as_ref().map(|txn| txn.started) {
            self.state.clock.end_transaction(began);
        }
        if commit {
            self.commit_transaction().await?;
        } else {
            self.roll_back().await?;
        }
        let mode = mode.filter(|_| chain).unwrap_or_else(|| self.state.default_mode());
        self.state.begin_transaction(mode);
        self.routines.begin_statement();
        Ok(())
    }
}
