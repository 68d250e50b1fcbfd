//! What triggers need of the session in which their statement runs.

use std::sync::Arc;

use access::{eval::Over, stack::Deep};
use arrow::record_batch::RecordBatch;
use catalog::Catalog;
use catalog_store::Snapshot;
use dml::{Deferral, Dml, JoinedRow, MergeRow, RowRequest};
use functions::{InTrigger, Restriction, RunAs};
use futures::future::BoxFuture;
use plan::{Cte, CursorName, Expr, Merge, Query, TableScan};
use query::QueryEngine;
use results::Served;
use settings::RoleSwitch;
use sql_error::SqlResult;
use types::{Datum, Oid};

use crate::{At, Firing, TriggerState, WaitingTriggers};

/// The table that a statement changes, what else must be true of its row, and the values that columns get.
pub type CursorChange<'w> = (&'w TableScan, Option<&'w Expr>, &'w [(usize, Expr)]);

/// A session. Whatever can call a routine can run statements, and so come back to this crate.
pub trait Host: RowSources + Roles {
    /// What it keeps for this crate.
    fn trigger_state(&mut self) -> &mut TriggerState;

    /// The triggers and the checks that wait for the end of its transaction.
    fn deferred(&mut self) -> (&mut WaitingTriggers, &mut Deferral);

    /// Differs whenever settings make names or literals mean something else under this catalog.
    fn fingerprint(&mut self, snapshot: &Arc<Snapshot>) -> u64;

    /// Writes rows in its transaction.
    fn writer<'d>(&'d mut self, at: At<'d>) -> Dml<'d>;

    /// What all statements of its process share.
    fn queries(&self) -> &Arc<QueryEngine>;

    /// 57014 once the client no longer wants an answer.
    fn check_cancelled(&self) -> SqlResult<()>;

    /// The value of an expression that may call routines.
    fn evaluate<'s>(&'s mut self, expr: &'s Expr, over: Over<'s>) -> Deep<'s, SqlResult<Datum>>;

    /// The same for one whose subqueries may read WITH queries.
    fn evaluate_with<'s>(
        &'s mut self,
        expr: &'s Expr,
        over: Over<'s>,
        ctes: &'s [Cte],
    ) -> BoxFuture<'s, SqlResult<Datum>>;

    /// Runs a trigger's function. Answers the row that it returns, or NULL; only triggers before or instead of a row's change
    /// return one that counts.
    fn fire<'s>(&'s mut self, firing: &'s Firing<'s>) -> BoxFuture<'s, SqlResult<Datum>>;

    /// Writes the rows of the INSERTs that triggers after rows have deferred, if there are some. Its error precedes any other.
    fn finish_inserts(&mut self) -> Option<BoxFuture<'_, SqlResult<()>>>;

    /// Raises `pg_trigger_depth()` until the answer is dropped.
    fn enter_trigger(&self) -> InTrigger;
}

/// Finds the rows that a statement changes.
pub trait RowSources: Send {
    /// Whether other parts of the statement change rows too, which only a query can leave out.
    fn has_other_parts(&self) -> bool;

    /// The row that a cursor stands on, locked.
    fn cursor_row<'s>(
        &'s mut self,
        cursor: &'s CursorName,
        change: CursorChange<'s>,
        at: At<'s>,
    ) -> BoxFuture<'s, SqlResult<Vec<JoinedRow>>>;

    /// Locks the target's rows among those of a query, and hands them over batch by batch.
    fn lock_rows<'s>(
        &'s mut self,
        request: RowRequest<'s>,
        at: At<'s>,
        consumer: &'s mut dyn RowConsumer<JoinedRow>,
    ) -> BoxFuture<'s, SqlResult<()>>;

    /// The same for MERGE.
    fn lock_merge_rows<'s>(
        &'s mut self,
        merge: &'s Merge,
        at: At<'s>,
        consumer: &'s mut dyn RowConsumer<MergeRow>,
    ) -> BoxFuture<'s, SqlResult<()>>;

    /// Starts a query.
    fn open<'s>(&'s mut self, query: &'s Query, params: &'s [Datum]) -> BoxFuture<'s, SqlResult<Served>>;

    /// Its next rows, for which routines may be called; `None` at the end.
    fn next_batch<'s>(&'s mut self, query: &'s mut Served) -> BoxFuture<'s, SqlResult<Option<RecordBatch>>>;
}

/// Changes locked rows.
pub trait RowConsumer<Row>: Send {
    /// Changes the next of them.
    fn take<'s>(&'s mut self, host: &'s mut dyn Host, rows: Vec<Row>) -> BoxFuture<'s, SqlResult<()>>;
}

/// As whom a session's code runs.
pub trait Roles {
    /// The current user, by this catalog or else by the session's.
    fn current_role(&self, catalog: Option<&Catalog>) -> Oid;

    /// Acts as another role until the answer is dropped.
    fn switch_role(&self, run_as: RunAs) -> RoleSwitch;

    /// What the code that runs now may leave behind.
    fn restriction(&self) -> Restriction;

    /// Whether the running statement is a subscription's own, not one of a routine.
    fn applies_subscription(&self) -> bool;
}
