//! Running functions, procedures and triggers.
//!
//! A routine runs statements in the transaction of the statement that calls it, so it needs the session as a whole. A call in
//! an expression that is computed row by row is made by [`Session::value`]; a query that runs through DataFusion sends its
//! calls to the session, which answers them while it takes the query's rows ([`serve`]). Nobody blocks a thread.
//!
//! Their bodies are run by the crate `routines`, whose [`host`] the session is.

mod call;
mod computed;
mod evaluate;
mod fold;
mod host;
mod inside;
mod large_objects;
mod serve;
mod server_files;
mod session_functions;
mod stable_calls;
mod statements;

use std::sync::Arc;

use catalog::Volatility;
pub(super) use computed::ComputedFunctions;
pub(super) use large_objects::Descriptors;
use routines::{Callers, Chain, Inner, Programs};
use types::Oid;

/// What a call takes of `max_stack_depth`: about as much as in PostgreSQL.
const KB_OF_CALL: usize = 3;

/// Routines inside each other, however large the stack is said to be: three times as many as its default holds.
const DEPTH_MAX: usize = 2_000;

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
    pub(super) ddl_events: crate::session::utility::event_triggers::DdlEvents,
    inner: Option<Arc<Inner>>,
    /// Those that have been read and planned.
    programs: Programs,
    /// Counts what keeps a statement from running again unnoticed: it has ended a transaction, or consumed the changes of a slot.
    pub(super) lasting_effects: u64,
    /// Number of the last subtransaction.
    subtransactions: u64,
    /// Number of the last cursor without a name.
    cursors: u64,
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
