//! Running functions, procedures and triggers.
//!
//! A routine runs statements in the transaction of the statement that calls it, so it needs the session as a whole. A call in
//! an expression that is computed row by row is made by [`Session::value`]; a query that runs through DataFusion sends its
//! calls to the session, which answers them while it takes the query's rows ([`serve`]). Nobody blocks a thread.
//!
//! SQL functions are planned statements ([`sql`]); PL/pgSQL is read by its own crate and interpreted here ([`run`]).

mod arrays;
mod assign;
mod call;
mod callers;
mod chain;
mod computed;
mod evaluate;
mod fold;
mod frame;
mod inside;
mod large_objects;
mod program;
mod run;
mod serve;
mod session_functions;
mod sql;
mod stable_calls;
mod stack;
mod statements;
mod subtransaction;
mod transition_tables;

use std::{collections::HashMap, sync::Arc};

use callers::Callers;
use catalog::{RoutineDescriptor, Volatility};
use chain::Chain;
pub(super) use computed::ComputedFunctions;
pub(super) use evaluate::Over;
pub(super) use large_objects::Descriptors;
use plan::RoutineCall;
pub(super) use program::Inner;
use program::Program;
use run::Ready;
pub(super) use run::{Firing, TriggerRelation, is_raised, overtaken};
pub(super) use serve::Served;
use sql::SqlProgram;
use types::{Oid, SqlType};

/// What a call takes of `max_stack_depth`: about as much as in PostgreSQL.
const KB_OF_CALL: usize = 3;

/// Routines inside each other, however large the stack is said to be: three times as many as its default holds.
const DEPTH_MAX: usize = 2_000;

/// Routines that a session keeps ready. Applications have some hundreds.
const PROGRAMS_MAX: usize = 2_000;

/// What a session knows of its routines.
#[derive(Default)]
pub(super) struct Routines {
    /// Those that run now, outermost first.
    running: Vec<Oid>,
    /// Those that wait for others inside of them.
    chain: Arc<Chain>,
    /// Where each of them is.
    pub(super) callers: Callers,
    /// What the running one may do; `None` outside of any.
    volatility: Option<Volatility>,
    /// COMMIT and ROLLBACK may be called: the statement is CALL or DO in a transaction of its own.
    pub(super) may_commit: bool,
    /// How many rows are taken of the locking query that is about to start.
    pub(super) rows_taken: Option<usize>,
    pub(super) ddl_events: super::event_triggers::DdlEvents,
    inner: Option<Arc<Inner>>,
    programs: HashMap<ProgramKey, (Arc<RoutineDescriptor>, Arc<Program>), ahash::RandomState>,
    /// Those that can be called at once.
    ready: Vec<Ready>,
    sql_programs: HashMap<ProgramKey, (Arc<RoutineDescriptor>, Arc<SqlProgram>), ahash::RandomState>,
    /// Transactions that COMMIT and ROLLBACK of procedures have ended.
    pub(super) ended: u64,
    /// Number of the last subtransaction.
    subtransactions: u64,
    /// Number of the last cursor without a name.
    cursors: u64,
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

impl Routines {
    /// A statement failed: whatever ran inside of it runs no more.
    pub(super) fn reset(&mut self) {
        self.running.clear();
        (self.volatility, self.may_commit) = (None, false);
        self.callers = Callers::default();
    }

    /// Whether one runs.
    pub(super) fn is_inside(&self) -> bool {
        !self.running.is_empty()
    }

    /// A top-level statement begins: clocks are read again.
    pub(super) fn begin_statement(&mut self) {
        self.ddl_events.clear();
        self.inner = None;
    }
}
