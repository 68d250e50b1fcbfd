//! The part of [`Host`](super::Host) for routines.

use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use crate::{Acting, EvalContext, Restriction, RunAs};

/// User-defined code that a built-in function may have to run.
pub trait Routines {
    /// Whether a function of the catalog can be called from where nothing waits for the session: it only computes.
    ///
    /// # Errors
    /// What planning its body answers.
    fn only_computes(&self, env: &EvalContext, call: CatalogCall<'_>) -> SqlResult<bool> {
        let _ = (env, call);
        Ok(false)
    }
    /// Calls such a function; 0A000 if it is none.
    fn compute(&self, env: &EvalContext, call: CatalogCall<'_>, args: Vec<Datum>) -> SqlResult<Datum> {
        let _ = (env, args);
        Err(call.refused())
    }
    /// Checks a value, NULL among them, against the constraints of a domain and of those it is made of: 23502 or 23514 if it
    /// breaks one. They are evaluated as `user`.
    fn check_domain(&self, user: &std::sync::Arc<str>, domain: Oid, value: &Datum) -> SqlResult<()> {
        let _ = (user, domain, value);
        Err(sql_error::SqlError::internal("domains are checked by sessions"))
    }
    /// Carries out [`RunAs::enter`].
    fn run_as(&self, run_as: RunAs, catalog: &catalog::Catalog, env: &EvalContext) -> SqlResult<Acting> {
        Ok(run_as.without_session(catalog, env))
    }
    /// What the code that runs now may leave behind.
    fn restriction(&self) -> Restriction {
        Restriction::None
    }
}

/// A call of a function that the catalog defines, for a plain value.
#[derive(Clone, Copy, Debug)]
pub struct CatalogCall<'c> {
    /// The function.
    pub routine: &'c std::sync::Arc<catalog::RoutineDescriptor>,
    /// Types of its arguments.
    pub types: &'c [SqlType],
    /// Type of its value.
    pub result: SqlType,
    /// The collation of its arguments, if that is not the database's.
    pub collation: Option<&'c str>,
}

impl CatalogCall<'_> {
    /// 0A000 for a function that does more than compute, where no more can be done.
    pub fn refused(&self) -> sql_error::SqlError {
        let name = &self.routine.name;
        sql_error::SqlError::unsupported(format!("the function {name}, which does more than compute, at this place"))
    }
}
