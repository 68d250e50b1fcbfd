//! What a routine needs of the session that calls it.

use std::sync::Arc;

use access::{eval::Over, stack::Deep};
use executable::Plan;
use functions::EvalContext;
use futures::future::BoxFuture;
use plan::{Expr, FetchDirection, Field, Query, RoutineCall};
use results::{Executed, RowStream};
use sql_error::{Notice, SqlError, SqlResult};
use types::{Datum, SqlType};

use crate::{Callers, DynamicParameters, Inner, Programs};

/// Adds to an error where in a routine it comes from.
pub type ErrorContext = Box<dyn Fn(SqlError) -> SqlError + Send + Sync>;

/// A session. Statements run in its transaction, and may call routines again.
pub trait Host: Cursors {
    /// What it keeps for this crate.
    fn programs(&mut self) -> &mut Programs;

    /// The call stack, about to change. Notices that wait were raised under it as it is, so they are published first; the second
    /// answer is whether there were any.
    fn call_stack(&mut self) -> (&mut Callers, bool);

    /// Catalog and settings as the next statement sees them, if nothing has changed since the last one.
    fn present_inner(&self) -> Option<Arc<Inner>>;

    /// The same after a change.
    fn new_inner(&mut self) -> BoxFuture<'_, SqlResult<Arc<Inner>>>;

    /// Gives other tasks a turn. 57014 once the client no longer wants an answer.
    fn pause(&mut self) -> BoxFuture<'_, SqlResult<()>>;

    /// Whether `standard_conforming_strings` is off.
    fn has_escapes(&self) -> bool;

    /// The value of an expression that may call routines or hold subqueries.
    fn value<'s>(&'s mut self, expr: &'s Expr, over: Over<'s>) -> Deep<'s, SqlResult<Datum>>;

    /// The one value of a query's one row; NULL without a row.
    fn single_value<'s>(&'s mut self, query: &'s Query, params: &'s [Datum]) -> BoxFuture<'s, SqlResult<Datum>>;

    /// Takes a plan's locks. Answers whether the catalog has changed before it had them, so that a new plan is due.
    fn lock_relations<'s>(&'s mut self, plan: &'s Plan) -> BoxFuture<'s, SqlResult<bool>>;

    /// Runs a statement. If no more than `taken` rows will be read, a query locks no more.
    fn run<'s>(
        &'s mut self,
        plan: &'s Arc<Plan>,
        params: &'s [Datum],
        taken: Option<usize>,
    ) -> BoxFuture<'s, SqlResult<Executed>>;

    /// Runs an INSERT, but may leave the checks of its keys, and the writing, until anything else is asked of the transaction.
    fn defer<'s>(
        &'s mut self,
        plan: &'s Arc<Plan>,
        params: &'s [Datum],
        context: ErrorContext,
    ) -> BoxFuture<'s, SqlResult<Executed>>;

    /// Does now what was deferred; `None` if that is nothing.
    fn write_deferred(&mut self) -> Option<BoxFuture<'_, SqlResult<()>>>;

    /// The same when a routine ends. It also answers the error of a deferred statement that has failed earlier, which precedes any other.
    fn finish_deferred(&mut self) -> Option<BoxFuture<'_, SqlResult<()>>>;

    /// Runs statements that a routine has put together. The last one answers.
    fn run_text<'s>(
        &'s mut self,
        text: &'s str,
        known: &'s DynamicParameters<'s>,
        params: &'s [Datum],
    ) -> BoxFuture<'s, SqlResult<Executed>>;

    /// Calls a procedure; answers the row of its output arguments.
    fn call_procedure<'s>(
        &'s mut self,
        call: &'s RoutineCall,
        params: &'s [Datum],
        eval: &'s EvalContext,
    ) -> BoxFuture<'s, SqlResult<Datum>>;

    /// Opens a savepoint that no statement can name.
    fn open_subtransaction(&mut self) -> String;

    /// Keeps what was done since.
    fn keep_subtransaction(&mut self, name: &str) -> SqlResult<()>;

    /// Undoes what was done since.
    fn undo_subtransaction<'s>(&'s mut self, name: &'s str) -> BoxFuture<'s, SqlResult<()>>;

    /// Whether a handler may see an error. One after which the session runs the whole statement again is hidden.
    fn may_catch(&self, error: &SqlError) -> bool;

    /// A handler has caught an error, so the client will not hear of it.
    fn note_caught(&self, error: &SqlError);

    /// Whether COMMIT and ROLLBACK are allowed here.
    fn may_commit(&self) -> bool;

    /// COMMIT or ROLLBACK. A new transaction begins with the next statement.
    fn end_transaction(&mut self, commit: bool, chain: bool) -> BoxFuture<'_, SqlResult<()>>;

    /// Queues a notice; fails if the client's encoding cannot say it.
    fn raise_notice(&mut self, notice: Notice) -> SqlResult<()>;

    /// Gives the client the notices that have been published.
    fn deliver_notices(&mut self) -> BoxFuture<'_, ()>;
}

/// A session's cursors, whose names are the values of cursor variables.
pub trait Cursors: Send {
    /// A name for a cursor that has none.
    fn new_cursor_name(&mut self) -> String;

    /// Whether one of this name is open.
    fn has_cursor(&self, name: &str) -> bool;

    /// Makes the rows of a query a cursor, with its name and text.
    fn keep_cursor(
        &mut self,
        named: (&str, String),
        scroll: Option<bool>,
        fields: Arc<[Field]>,
        rows: RowStream,
    ) -> SqlResult<()>;

    /// Has it outlast a COMMIT, since a loop reads it.
    fn pin_cursor(&mut self, name: &str);

    /// Its columns; none if it is not open.
    fn cursor_columns(&self, name: &str) -> Vec<(String, SqlType)>;

    /// FETCH, or MOVE with `discard`.
    fn fetch<'s>(
        &'s mut self,
        name: &'s str,
        direction: FetchDirection,
        discard: bool,
    ) -> BoxFuture<'s, SqlResult<Executed>>;

    /// CLOSE.
    fn close_cursor(&mut self, name: &str) -> SqlResult<()>;
}

impl dyn Host + '_ {
    /// Catalog and settings as the next statement sees them.
    pub(crate) async fn inner(&mut self) -> SqlResult<Arc<Inner>> {
        match self.present_inner() {
            Some(inner) => Ok(inner),
            None => self.new_inner().await,
        }
    }
}
