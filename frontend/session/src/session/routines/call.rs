//! Calling a routine.

use std::sync::Arc;

use catalog::{DdlEvent, Language, RoutineDescriptor, RoutineKind, Volatility};
use dml::locking::{Then, locked_rows};
use functions::RunAs;
use plan::{RoutineAnswer, RoutineCall};
use query::Frozen;
use routines::Link;
use settings::{RoleSwitch, Saved};
use sql_error::{SqlError, SqlResult, SqlState};
use triggers::Firing;
use types::{ArrayValue, Datum, Oid};

use crate::session::{
    DeferredInserts, Session, SessionState,
    routines::{DEPTH_MAX, KB_OF_CALL},
};

/// A statement in the middle of which others run.
struct Interrupted {
    snapshot: kv::Interrupted,
    frozen: Option<Arc<Frozen>>,
}

/// What was outside of a routine that runs now.
pub(super) struct Outside {
    volatility: Option<Volatility>,
    may_commit: bool,
    statement: Option<Interrupted>,
    /// Parameters that the routine's definition sets, with their values before.
    settings: Vec<Saved>,
    /// SECURITY DEFINER.
    definer: Option<RoleSwitch>,
}

impl Session {
    /// Calls a routine with values for all of its inputs.
    pub(crate) fn call_routine<'s>(
        &'s mut self,
        call: &'s RoutineCall,
        args: Vec<Datum>,
    ) -> Link<'s, SqlResult<Datum>> {
        let chain = Arc::clone(&self.routines.chain);
        Link::new(&chain, async move {
            let routine = &call.routine;
            if !self.inserts.is_empty() {
                DeferredInserts::of(self).write().await?;
            }
            if let Some(fold) = &call.fold {
                return Box::pin(self.fold(fold, args)).await;
            }
            if let Some(query) = &call.locking_query {
                return Ok(shaped(call, self.run_locking_subquery(query, &args).await?));
            }
            if routine.strict && args.iter().any(Datum::is_null) {
                return Ok(shaped(call, if routine.returns_set { Vec::new() } else { vec![Datum::Null] }));
            }
            let outside = self.enter(routine)?;
            let rows = match routine.language {
                Language::Sql | Language::StandardSql => routines::run_sql(self, call, args).await,
                Language::PlPgSql => routines::run_plpgsql(self, call, args).await,
                Language::Internal if routine.is_of_session() => self.run_session_function(call, args).await,
                Language::Internal => routines::run_sql(self, call, args).await,
            };
            self.leave(outside);
            Ok(shaped(call, rows?))
        })
    }

    /// Calls a trigger's function.
    pub(crate) fn call_trigger<'s>(&'s mut self, firing: &'s Firing<'s>) -> Link<'s, SqlResult<Datum>> {
        let chain = Arc::clone(&self.routines.chain);
        Link::new(&chain, async move {
            let outside = self.enter(firing.routine)?;
            let _running = self.state.host.functions.enter_trigger();
            let answer = routines::run_trigger(self, firing).await;
            self.leave(outside);
            answer
        })
    }

    /// Calls the function of an event trigger.
    pub(crate) fn call_event_trigger<'s>(
        &'s mut self,
        function: &'s Arc<RoutineDescriptor>,
        event: DdlEvent,
        tag: &'s str,
    ) -> Link<'s, SqlResult<()>> {
        let chain = Arc::clone(&self.routines.chain);
        Link::new(&chain, async move {
            let outside = self.enter(function)?;
            let ran = routines::run_event_trigger(self, function, event, tag).await;
            self.leave(outside);
            ran
        })
    }

    /// The rows of a correlated subquery for one outer row, at the snapshot of the statement around it.
    #[boxed::future]
    async fn run_locking_subquery(&mut self, query: &plan::Query, args: &[Datum]) -> SqlResult<Vec<Datum>> {
        if self.state.transaction().mode.read_only {
            let message = "cannot execute SELECT FOR UPDATE in a read-only transaction";
            return Err(SqlError::new(SqlState::ReadOnlySqlTransaction, message));
        }
        let inner = self.inner().await?;
        let context = access::eval::Context { session: &inner.eval, params: args };
        let rows = locked_rows(self, (query, None), (usize::MAX, Then::Nothing), context).await?;
        let types = || query.fields.iter().map(|field| field.sql_type.oid);
        Ok(rows.into_iter().map(|row| Datum::Record(types().zip(row).collect())).collect())
    }

    pub(super) fn enter(&mut self, routine: &RoutineDescriptor) -> SqlResult<Outside> {
        let stack = self.state.host.settings.lock().effective().stack_kb;
        if self.routines.running.len() >= DEPTH_MAX.min(stack / KB_OF_CALL) {
            let message = "stack depth limit exceeded";
            return Err(SqlError::new(SqlState::StatementTooComplex, message).with_hint(format!(
                "Increase the configuration parameter \"max_stack_depth\" (currently {stack}kB), after ensuring the \
                 platform's stack depth limit is adequate."
            )));
        }
        let (definer, settings) = self.state.set_for_routine(routine)?;
        self.routines.running.push(routine.oid);
        let is_procedure = routine.kind == RoutineKind::Procedure;
        let volatility =
            self.routines.volatility.replace(if is_procedure { Volatility::Volatile } else { routine.volatility });
        let may_commit = self.routines.may_commit;
        self.routines.may_commit &= is_procedure && routine.settings.is_empty() && !routine.security_definer;
        // It sees what has happened until now; others see what their caller does.
        let interrupts = routine.volatility == Volatility::Volatile && !self.routines.may_commit;
        let statement = interrupts
            .then(|| Interrupted { snapshot: self.state.transaction().kv.interrupt(), frozen: self.frozen.take() });
        Ok(Outside { volatility, may_commit, statement, settings, definer })
    }

    pub(super) fn leave(&mut self, outside: Outside) {
        self.routines.running.pop();
        self.routines.volatility = outside.volatility;
        self.routines.may_commit = outside.may_commit;
        if let Some(Interrupted { snapshot, frozen }) = outside.statement {
            self.state.transaction().kv.resume(snapshot);
            self.frozen = frozen;
        }
        drop(outside.definer);
        let mut settings = self.state.host.settings.lock();
        outside.settings.iter().rev().for_each(|saved| saved.restore(&mut settings));
    }
}

impl SessionState {
    /// SECURITY DEFINER, and SET of a routine's definition with the values that were before.
    fn set_for_routine(&mut self, routine: &RoutineDescriptor) -> SqlResult<(Option<RoleSwitch>, Vec<Saved>)> {
        let catalog = functions::Host::catalog(&*self.host);
        let definer = routine.security_definer.then(|| self.host.switch_role(RunAs::Definer(routine.owner), &catalog));
        let before = self.host.gate(&catalog).enter_routine(&mut self.host.settings.lock(), &routine.settings);
        Ok((definer, before?))
    }
}

/// What a routine has answered, as the call wants it. A row is a record or NULL.
fn shaped(call: &RoutineCall, rows: Vec<Datum>) -> Datum {
    if call.answer == RoutineAnswer::Value {
        return rows.into_iter().next().unwrap_or(Datum::Null);
    }
    // Only a set can be without a row.
    let missing = rows.is_empty() && !call.routine.returns_set;
    let rows = if missing { vec![Datum::Null] } else { rows };
    let is_row = call.answer == RoutineAnswer::Rows && call.is_row;
    let types = || call.columns.iter().map(|(_, sql_type)| sql_type.oid);
    let row = |value: Datum| match value {
        Datum::Null if is_row => Datum::Record(types().map(|oid| (oid, Datum::Null)).collect()),
        value if is_row => value,
        value => Datum::Record([(types().next().unwrap_or(Oid::RECORD), value)].into()),
    };
    let values: Vec<Datum> = rows.into_iter().map(row).collect();
    let length = i32::try_from(values.len()).unwrap_or(i32::MAX);
    let dims = if values.is_empty() { Vec::new() } else { vec![(length, 1)] };
    Datum::Array(Arc::new(ArrayValue { element: Oid::RECORD, dims, values }))
}
