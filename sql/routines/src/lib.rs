//! Runs the bodies of functions, procedures and triggers: interprets PL/pgSQL, and runs bodies in SQL statement by statement.
//!
//! Whatever is SQL goes to the session, a [`Host`]. The entry points answer boxed futures, so that these are compiled here.
//!
//! Does not: decide as which role or under which settings a routine runs, or know transactions. The session does.

mod arrays;
mod assign;
mod callers;
mod chain;
mod frame;
mod host;
mod in_place;
mod options;
mod program;
mod pure;
mod run;
mod sql;
mod transition_tables;

use std::{collections::HashMap, sync::Arc};

pub use callers::Callers;
use catalog::RoutineDescriptor;
pub use chain::{Chain, Link};
pub use host::{Cursors, ErrorContext, Host};
use plan::RoutineCall;
pub use program::Inner;
use program::{Program, signature};
pub use pure::PureBody;
use run::Ready;
pub use run::{ReadyCall, is_raised, run_anonymous, run_event_trigger, run_plpgsql, run_trigger};
use sql::SqlProgram;
pub use sql::run_sql;
use sql_error::{SqlError, SqlResult};
pub use transition_tables::DynamicParameters;
use types::{Oid, SqlType};

/// Routines that a session keeps ready. Applications have some hundreds.
const PROGRAMS_MAX: usize = 2_000;

/// Programs by what they were read for, each with the definition that it was read from.
type Cache<P> = HashMap<ProgramKey, (Arc<RoutineDescriptor>, Arc<P>), ahash::RandomState>;

/// The routines that a session has read and planned.
#[derive(Default)]
pub struct Programs {
    plpgsql: Cache<Program>,
    /// Those that can be called at once.
    ready: Vec<Ready>,
    sql: Cache<SqlProgram>,
}

impl dyn Host + '_ {
    fn plpgsql(&mut self, key: ProgramKey, routine: &Arc<RoutineDescriptor>) -> SqlResult<Arc<Program>> {
        if let Some((known, program)) = self.programs().plpgsql.get(&key)
            && (Arc::ptr_eq(known, routine) || known == routine)
        {
            return Ok(Arc::clone(program));
        }
        let body = parser::conforming_body(&routine.body, self.has_escapes());
        let program = body.and_then(|body| Program::new(routine.oid, signature(routine), &body));
        let compiling = |error: SqlError| {
            let line = format!("compilation of PL/pgSQL function \"{}\"", routine.name);
            error.of_inner_query(&routine.body).with_context(line)
        };
        let program = Arc::new(program.map_err(compiling)?);
        if self.programs().plpgsql.len() >= PROGRAMS_MAX {
            self.programs().plpgsql.clear();
        }
        self.programs().plpgsql.insert(key, (Arc::clone(routine), Arc::clone(&program)));
        Ok(program)
    }
}

/// A routine as it is called: polymorphic ones are planned for each combination of types.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ProgramKey {
    routine: Oid,
    args: Vec<SqlType>,
    columns: Vec<SqlType>,
    collation: Option<String>,
    /// Whose trigger it is.
    relation: Oid,
}

impl ProgramKey {
    /// Each relation has a program of its own, since its rows are OLD and NEW.
    fn of_trigger(routine: Oid, relation: Oid) -> Self {
        Self { routine, args: Vec::new(), columns: Vec::new(), collation: None, relation }
    }

    fn of(call: &RoutineCall) -> Self {
        let columns = call.columns.iter().map(|(_, sql_type)| *sql_type).collect();
        Self {
            routine: call.routine.oid,
            args: call.types.clone(),
            columns,
            collation: call.collation.clone(),
            relation: Oid::INVALID,
        }
    }
}
