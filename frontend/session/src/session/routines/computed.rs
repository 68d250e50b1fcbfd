//! Functions of the catalog that are called from where nothing can wait for the session: in keys of indexes and conditions of
//! domains.
//!
//! They do nothing but compute: one expression in SQL, which may call others of them, a query that reads no relation, or a
//! PL/pgSQL function whose queries read none. Whoever defines an index or a domain is refused others, so a call fails only for
//! what EXECUTE runs, what a PL/pgSQL function calls, or when the function has become another one since.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use catalog::RoutineDescriptor;
use catalog_store::Snapshot;
use functions::{CatalogCall, EvalContext};
use parking_lot::Mutex;
use plan::RoutineCall;
use routines::{Inner, PureBody};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, SqlType};

use crate::session::{core::apply_settings, environment::host::SessionHost};

/// Functions that a session keeps planned. A table has few of them, and a statement changes few tables.
const KEPT_MAX: usize = 32;

/// Calls at the same time: threads of a query make some, and a function whose value a domain checks by the same function would
/// never end.
const RUNNING_MAX: usize = 32;

/// Functions that a session has called so, planned.
#[derive(Default)]
pub(crate) struct ComputedFunctions {
    /// Those that do not run now.
    idle: Mutex<Vec<Computed>>,
    running: AtomicUsize,
}

struct Computed {
    routine: Arc<RoutineDescriptor>,
    types: Vec<SqlType>,
    collation: Option<String>,
    inner: Arc<Inner>,
    body: PureBody,
}

impl SessionHost {
    /// Whether a function only computes.
    pub(crate) fn can_compute(&self, env: &EvalContext, call: CatalogCall<'_>) -> SqlResult<bool> {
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
    pub(crate) fn computed_value(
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
        let value = found.body.value(args, &found.inner);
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
                && known.inner.eval.user == acting_user(env, call, &snapshot)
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
        let mut eval = EvalContext { user: acting_user(env, call, &snapshot), ..env.clone() };
        if !call.routine.settings.is_empty() {
            let mut settings = self.settings.lock().clone();
            self.gate(&snapshot.catalog).enter_routine(&mut settings, &call.routine.settings)?;
            apply_settings(&mut eval, &settings, &snapshot.catalog);
        }
        let inner = Arc::new(Inner::new(snapshot, eval, 0, generation));
        let (routine, types) = (Arc::clone(call.routine), call.types.to_vec());
        let body = PureBody::of(&RoutineCall::of_value(call), &inner)?;
        Ok(body.map(|body| Computed { routine, types, collation: call.collation.map(str::to_owned), inner, body }))
    }
}

fn acting_user(env: &EvalContext, call: CatalogCall<'_>, snapshot: &Snapshot) -> Arc<str> {
    let owner = snapshot.catalog.get(call.routine.owner).filter(|_| call.routine.security_definer);
    owner.map_or_else(|| Arc::clone(&env.user), |owner| owner.name().into())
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
