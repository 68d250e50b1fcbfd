//! Functions of the catalog that are called from where nothing can wait for the session: in keys of indexes and conditions of
//! domains.
//!
//! They do nothing but compute: one expression in SQL, which may call others of them, a query that reads no relation, or a
//! PL/pgSQL function that can be [ready](Ready). Whoever defines an index or a domain is refused others, so a call fails only when the function has become another one since.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use catalog::{Language, RoutineDescriptor};
use catalog_store::Snapshot;
use functions::{CatalogCall, EvalContext};
use parking_lot::Mutex;
use plan::{Expr, RoutineCall, Statement};
use query::interpreter::RowPlan;
use resolver::BindContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, SqlType};

use super::{
    super::{core::apply_settings, host::SessionHost, prepared::Work},
    call::signature,
    program::{Inner, Program, plan_of},
    run::Ready,
};

/// Functions that a session keeps planned. A table has few of them, and a statement changes few tables.
const KEPT_MAX: usize = 32;

/// Calls at the same time: threads of a query make some, and a function whose value a domain checks by the same function would
/// never end.
const RUNNING_MAX: usize = 32;

/// Functions that a session has called so, planned.
#[derive(Default)]
pub(in crate::session) struct ComputedFunctions {
    /// Those that do not run now.
    idle: Mutex<Vec<Computed>>,
    running: AtomicUsize,
}

struct Computed {
    routine: Arc<RoutineDescriptor>,
    types: Vec<SqlType>,
    collation: Option<String>,
    inner: Arc<Inner>,
    body: Body,
}

enum Body {
    /// In SQL: a value over its arguments as parameters.
    Value(Expr),
    /// In SQL: a query of one column.
    Query(Box<RowPlan>),
    PlPgSql(Box<Ready>),
}

impl SessionHost {
    /// Whether a function only computes.
    pub(in crate::session) fn can_compute(&self, env: &EvalContext, call: CatalogCall<'_>) -> SqlResult<bool> {
        // One that calls itself is asked about itself.
        let _running = Running::begin(&self.computed.running)?;
        let found = self.take_computed(env, call)?;
        let can = found.is_some();
        found.into_iter().for_each(|found| self.computed.keep(found));
        Ok(can)
    }

    /// The value of a function that only computes.
    ///
    /// # Errors
    /// What the function answers; 0A000 if it does more.
    pub(in crate::session) fn computed_value(
        &self,
        env: &EvalContext,
        call: CatalogCall<'_>,
        args: Vec<Datum>,
    ) -> SqlResult<Datum> {
        if call.routine.strict && args.iter().any(Datum::is_null) {
            return Ok(Datum::Null);
        }
        let running = Running::begin(&self.computed.running)?;
        let mut found = self.take_computed(env, call)?.ok_or_else(|| call.refused())?;
        let value = found.value(args);
        drop(running);
        self.computed.keep(found);
        value
    }

    /// A function as it was kept, or planned now; `None` if it does more than compute.
    fn take_computed(&self, env: &EvalContext, call: CatalogCall<'_>) -> SqlResult<Option<Computed>> {
        let snapshot = self.snapshot.load_full();
        let generation = self.settings.lock().generation();
        let kept = self.computed.take(|known| {
            Arc::ptr_eq(&known.routine, call.routine)
                && known.types == call.types
                && known.collation.as_deref() == call.collation
                && known.inner.eval.user == env.user
                && known.inner.is_of(&snapshot, generation)
        });
        match kept {
            Some(kept) => Ok(Some(kept)),
            None => self.planned(env, call, (snapshot, generation)),
        }
    }

    fn planned(
        &self,
        env: &EvalContext,
        call: CatalogCall<'_>,
        (snapshot, generation): (Arc<Snapshot>, u64),
    ) -> SqlResult<Option<Computed>> {
        // To act as somebody else takes a session.
        if call.routine.security_definer {
            return Ok(None);
        }
        let mut eval = env.clone();
        if !call.routine.settings.is_empty() {
            let mut settings = self.settings.lock().clone();
            self.gate(&snapshot.catalog).enter_routine(&mut settings, &call.routine.settings)?;
            apply_settings(&mut eval, &settings, &snapshot.catalog);
        }
        let inner = Arc::new(Inner::apart(snapshot, eval, generation));
        let (routine, types) = (Arc::clone(call.routine), call.types.to_vec());
        let body = Body::of(&RoutineCall::of_value(call), &inner)?;
        Ok(body.map(|body| Computed { routine, types, collation: call.collation.map(str::to_owned), inner, body }))
    }
}

impl ComputedFunctions {
    fn take(&self, is_wanted: impl Fn(&Computed) -> bool) -> Option<Computed> {
        let mut idle = self.idle.lock();
        let at = idle.iter().position(is_wanted)?;
        Some(idle.swap_remove(at))
    }

    fn keep(&self, computed: Computed) {
        let mut idle = self.idle.lock();
        if idle.len() >= KEPT_MAX {
            idle.remove(0);
        }
        idle.push(computed);
    }
}

impl Body {
    fn of(call: &RoutineCall, inner: &Arc<Inner>) -> SqlResult<Option<Self>> {
        let routine = &call.routine;
        if routine.language == Language::PlPgSql {
            let program = Arc::new(Program::new(signature(routine), &routine.body)?);
            if !program.may_compute() {
                return Ok(None);
            }
            return Ok(Ready::new(call, &program, Arc::clone(inner))?.map(|ready| Self::PlPgSql(Box::new(ready))));
        }
        if routine.is_of_session() {
            return Ok(None);
        }
        let context = BindContext { catalog: &inner.snapshot.catalog, eval: &inner.eval };
        let mut statements = binder::bind_sql_body(call, &context)?;
        let Some((tree, only)) = statements.pop().filter(|_| statements.is_empty()) else { return Ok(None) };
        let plan = plan_of(only, tree.text(), inner)?;
        plan.check_allowed()?;
        Ok(match (plan.work, &plan.statement) {
            (Work::Computed(mut values), _) if values.len() == 1 && only_computes(&values[0], &inner.eval) => {
                values.pop().map(Self::Value)
            }
            (_, Statement::Query(query)) if query.fields.len() == 1 => {
                let extent = |schema: &str, name: &str| pg_catalog::extent(context.catalog, schema, name);
                RowPlan::of_given_rows(query, &extent).filter(RowPlan::reads_nothing).map(Box::new).map(Self::Query)
            }
            _ => None,
        })
    }
}

/// Whether an expression needs no session but for functions that only compute.
fn only_computes(expr: &Expr, eval: &EvalContext) -> bool {
    let in_place = |call: &RoutineCall| {
        let call = call.in_place().zip(eval.host.as_deref());
        call.is_some_and(|(call, host)| host.only_computes(eval, call).unwrap_or(false))
    };
    !plan::walk::any(expr, &mut |node| match node {
        Expr::Subquery { .. } => true,
        Expr::Routine(call) => !in_place(call),
        _ => false,
    })
}

impl Computed {
    fn value(&mut self, args: Vec<Datum>) -> SqlResult<Datum> {
        match &mut self.body {
            Body::Value(value) => plan::eval(value, &[], &args, &self.inner.eval),
            Body::Query(query) => {
                let row = query.run_in_place(&access::eval::Context { session: &self.inner.eval, params: &args })?;
                Ok(row.and_then(|mut row| row.pop()).unwrap_or(Datum::Null))
            }
            Body::PlPgSql(ready) => ready.call(args, &self.inner),
        }
    }
}

/// A call that is being made.
struct Running<'r>(&'r AtomicUsize);

impl<'r> Running<'r> {
    fn begin(running: &'r AtomicUsize) -> SqlResult<Self> {
        let begun = Self(running);
        match running.fetch_add(1, Ordering::Relaxed) < RUNNING_MAX {
            true => Ok(begun),
            false => Err(SqlError::new(SqlState::StatementTooComplex, "stack depth limit exceeded")),
        }
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
