//! What changes of data need of the session in which they run.

use std::sync::Arc;

use access::{
    CancelHandle,
    eval::{self, Over},
    rows::{OwnStorage, WaitingEntries, WriteEnv},
    stack::Deep,
};
use arrow::record_batch::RecordBatch;
use bytes::Bytes;
use catalog::Catalog;
use catalog_store::Snapshot;
use functions::{EvalContext, InTrigger, Restriction, RunAs};
use futures::future::BoxFuture;
use plan::{Expr, Query, Statement, TableScan};
use query::{Frozen, QueryEngine, interpreter::KeptRowPlan};
use results::{RowStream, Served};
use settings::RoleSwitch;
use sql_error::SqlResult;
use triggers::Firing;
use types::{Datum, Oid};

use crate::{
    cursor_rows::{CursorMark, CursorRows},
    events::{ActionPlans, DeferredEvents, DeferredMark},
    write_log::{LogMark, WriteLog},
};

/// A session. Whatever can call a routine can run statements, and so come back to this crate.
pub trait Host: Queries + Roles {
    /// Its transaction, ready to read and write rows.
    fn storage<'d>(&'d mut self, at: At<'d>) -> Dml<'d>;

    fn change_state(&mut self) -> &mut ChangeState;

    /// Its plans of referential actions, and a number that differs whenever its settings make names mean something else.
    fn action_plans(&mut self, snapshot: &Arc<Snapshot>) -> (&mut ActionPlans, u64);

    /// The value of an expression that may call routines.
    fn evaluate<'s>(&'s mut self, expr: &'s Expr, over: Over<'s>) -> Deep<'s, SqlResult<Datum>>;

    /// Runs a trigger's function. Answers the row that it returns, or NULL; only triggers before or instead of a row's change
    /// return one that counts.
    fn fire<'s>(&'s mut self, firing: &'s Firing<'s>) -> BoxFuture<'s, SqlResult<Datum>>;

    /// Binds a change with parameters of some types, checks the privileges that it needs, and locks its relations.
    fn bind<'s>(&'s mut self, change: &'s str, types: &'s [Oid]) -> Deep<'s, SqlResult<Statement>>;

    /// Carries out a NOTIFY.
    fn notify(&mut self, statement: &Statement) -> SqlResult<()>;

    /// Writes the rows of the INSERTs that triggers after rows have deferred, if there are some. Its error precedes any other.
    fn finish_inserts(&mut self) -> Option<BoxFuture<'_, SqlResult<()>>>;

    /// Raises `pg_trigger_depth()` until the answer is dropped.
    fn enter_trigger(&self) -> InTrigger;

    /// The key at which a cursor has fetched its row of a table; `None` if it has no row of that table.
    fn cursor_key(&self, cursor: &str, scan: &TableScan, catalog: &Catalog) -> SqlResult<Option<Bytes>>;
}

/// Runs queries in a session's transaction.
pub trait Queries: Send {
    fn txn(&mut self) -> &mut kv::Txn;

    fn lock_timeout_ms(&self) -> u32;

    /// What all statements of its process share.
    fn engine(&self) -> &Arc<QueryEngine>;

    /// What queries see of the transaction's own writes, if not the present ones. A VOLATILE routine always sees those.
    fn frozen(&mut self) -> &mut Option<Arc<Frozen>>;

    /// Starts a query.
    fn open<'s>(
        &'s mut self,
        query: &'s Query,
        params: &'s [Datum],
        how: Opening<'s>,
    ) -> BoxFuture<'s, SqlResult<Served>>;

    /// Its next rows, for which routines may be called; `None` at the end.
    fn next_batch<'s>(&'s mut self, query: &'s mut Served) -> BoxFuture<'s, SqlResult<Option<RecordBatch>>>;

    /// Runs a query whose rows go to the client.
    fn stream<'s>(&'s mut self, query: &'s Query, params: &'s [Datum]) -> BoxFuture<'s, SqlResult<RowStream>>;

    /// Runs a query over a few given rows, unless the row interpreter cannot.
    fn interpret_given<'s>(
        &'s mut self,
        query: &'s Query,
        params: &'s [Datum],
    ) -> BoxFuture<'s, SqlResult<Option<Rows>>>;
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

pub(crate) type Rows = Vec<Vec<Datum>>;

/// How a query is started. The fields mean what they do in [`query::RunContext`].
#[derive(Default)]
pub struct Opening<'o> {
    /// References of the tables whose row keys come behind the columns.
    pub keys: &'o [usize],
    pub first_rows: Option<usize>,
    pub skipped_rows: usize,
    pub kept_plan: Option<Arc<KeptRowPlan>>,
}

/// The next rows of a query whose columns have these types; `None` at the end.
pub(crate) async fn next_rows(host: &mut dyn Host, query: &mut Served, types: &[Oid]) -> SqlResult<Option<Rows>> {
    host.next_batch(query).await?.map(|batch| fragment::batch_rows(types, &batch)).transpose()
}

pub(crate) fn types_of(query: &Query) -> Vec<Oid> {
    query.fields.iter().map(|field| field.sql_type.oid).collect()
}

/// Runs a query to its end.
#[boxed::future]
pub(crate) async fn all_rows(host: &mut dyn Host, query: &Query, params: &[Datum]) -> SqlResult<Rows> {
    let (mut served, types, mut all) =
        (host.open(query, params, Opening::default()).await?, types_of(query), Vec::new());
    while let Some(rows) = next_rows(host, &mut served, &types).await? {
        all.extend(rows);
    }
    Ok(all)
}

/// What the parts of a statement are computed with.
#[derive(Clone, Copy)]
pub struct At<'s> {
    pub snapshot: &'s Arc<Snapshot>,
    pub eval: &'s EvalContext,
    pub params: &'s [Datum],
}

impl<'s> At<'s> {
    pub(crate) fn catalog(&self) -> &'s Catalog {
        &self.snapshot.catalog
    }

    pub(crate) fn context(&self) -> eval::Context<'s> {
        eval::Context { session: self.eval, params: self.params }
    }
}

/// What a transaction keeps of its changes beside their writes.
#[derive(Default)]
pub struct ChangeState {
    pub deferred: DeferredEvents,
    pub cursors: CursorRows,
    pub(crate) log: WriteLog,
    /// Entries of deferrable keys. Those of a write become events before any code runs.
    pub(crate) entries: WaitingEntries,
}

/// A place to roll back to.
#[derive(Clone)]
pub struct ChangeMark {
    deferred: DeferredMark,
    cursors: CursorMark,
    log: LogMark,
}

impl ChangeState {
    pub fn mark(&self) -> ChangeMark {
        ChangeMark { deferred: self.deferred.mark(), cursors: self.cursors.mark(), log: self.log.mark() }
    }

    /// Forgets the statements that were undone.
    pub fn rollback_to(&mut self, mark: &ChangeMark) {
        self.deferred.rollback_to(&mark.deferred);
        self.cursors.rollback_to(&mark.cursors);
        self.log.rollback_to(&mark.log);
        self.entries.take();
    }

    /// The tables that running statements are changing.
    pub fn tables_in_use(&self) -> Vec<Oid> {
        self.log.watched_tables().collect()
    }
}

/// The parts of a session that lock, read and write rows. Nothing that has it can run a user's statements.
pub struct Dml<'a> {
    pub txn: &'a mut kv::Txn,
    pub queries: &'a Arc<QueryEngine>,
    pub catalog: &'a Catalog,
    pub eval: &'a EvalContext,
    pub params: &'a [Datum],
    pub lock_timeout_ms: u32,
    pub cancel: &'a CancelHandle,
    pub state: &'a mut ChangeState,
    /// Tables that the transaction has made.
    pub own_storage: &'a mut OwnStorage,
}

impl<'a> Dml<'a> {
    pub(crate) fn context(&self) -> eval::Context<'a> {
        eval::Context { session: self.eval, params: self.params }
    }

    pub(crate) fn write_env(&mut self) -> WriteEnv<'_> {
        let (context, lock_timeout_ms) = (self.context(), self.lock_timeout_ms);
        WriteEnv {
            txn: self.txn,
            client: &self.queries.client,
            context,
            lock_timeout_ms,
            waiting: &mut self.state.entries,
        }
    }
}
