//! Queries through DataFusion that call routines.
//!
//! Their stream waits whenever it wants a routine called. So whoever takes its rows looks for calls, too, and makes them with
//! the whole session, in the query's own transaction. The query itself goes on seeing the data as they were when it began.

use std::sync::Arc;

use access::eval::Over;
use arrow::{compute::concat_batches, record_batch::RecordBatch};
use futures::StreamExt;
use plan::{Expr, Query};
use query::{Explained, ROUTINE_REQUESTS_MAX, RoutineRequest, RunContext};
use results::{RowStream, Served};
use sql_error::SqlResult;
use tokio::sync::mpsc;
use types::Datum;

use crate::session::{Session, SessionState, routines::stable_calls::Hoisted};

/// Small batches that are put together to one: routines with effects answer one row at a time.
const JOINED_BATCHES: usize = 1024;

/// Rows between two looks at whether the client still wants an answer, and at the other work of the thread.
const PATIENCE: usize = 64;

/// How much more a batch of one row takes than its row does among others.
const SMALL_SHARE: usize = 8;

/// Rows that a cursor is planned to give quickly, and reads at first.
const CURSOR_ROWS: usize = 32;

impl Session {
    /// Starts a query once it is its turn, for whoever takes all rows before anything else happens: with [`Self::serve_all`], if
    /// routines are called. With `interprets`, the row interpreter tries it first.
    pub(crate) async fn start_in_turn(
        &mut self,
        query: &Query,
        params: &[Datum],
        interprets: bool,
    ) -> SqlResult<Served> {
        let context = RunContext { takes_all: true, interprets, queues: self.may_queue(), ..self.run_context().await? };
        self.start_hoisted(context, query, params, &[]).await
    }

    /// Starts the query of a cursor.
    pub(crate) async fn start_query_of_cursor(
        &mut self,
        query: &Query,
        params: &[Datum],
        keys: &[usize],
    ) -> SqlResult<Served> {
        let first_rows = Some(CURSOR_ROWS);
        let context = RunContext { takes_all: true, one_by_one: true, first_rows, ..self.run_context().await? };
        self.start_hoisted(context, query, params, keys).await
    }

    /// Starts a query after the calls whose values its indexes can use.
    pub(crate) async fn start_hoisted(
        &mut self,
        mut context: RunContext,
        query: &Query,
        params: &[Datum],
        keys: &[usize],
    ) -> SqlResult<Served> {
        let hoisted = self.hoist_stable_calls(query, params, &context.eval).await?;
        // Without these calls it may be a query for the row interpreter.
        context.interprets |= hoisted.is_some();
        context.kept_plan.take_if(|_| hoisted.is_some());
        let (query, params) = hoisted.as_ref().map_or((query, params), Hoisted::parts);
        self.state.start_in(context, query, params, keys).await
    }

    /// Runs a query for EXPLAIN ANALYZE and drops its rows.
    pub(crate) async fn analyzed(&mut self, query: &Query, params: &[Datum]) -> SqlResult<Explained> {
        let mut context: RunContext = self.run_context().await?;
        let hoisted = self.hoist_stable_calls(query, params, &context.eval).await?;
        let (query, params) = hoisted.as_ref().map_or((query, params), Hoisted::parts);
        let (sender, requests) = mpsc::channel(ROUTINE_REQUESTS_MAX);
        context.routines = Some(sender);
        let (rows, analyzed) = query::analyze(query, params, &mut self.state.transaction().kv, &context).await?;
        let mut served = self.state.served(rows, requests);
        while self.next_served(&mut served).await?.is_some() {}
        Ok(analyzed.finish())
    }

    /// The next rows of a query; `None` at the end.
    pub(crate) async fn next_served(&mut self, served: &mut Served) -> SqlResult<Option<RecordBatch>> {
        if !served.calls_routines {
            return served.batches.next().await.transpose().map_err(|error| fragment::from_datafusion(&error));
        }
        loop {
            let request = tokio::select! {
                biased;
                Some(request) = served.requests.recv() => request,
                batch = served.batches.next() => {
                    let batch = batch.transpose().map_err(|error| fragment::from_datafusion(&error))?;
                    if batch.is_none() && let Some(savepoint) = served.savepoint.take() {
                        self.state.transaction().kv.release(savepoint);
                    }
                    return Ok(batch);
                }
            };
            let answer = self.compute(&request.exprs, &request.rows).await;
            // The query may have ended meanwhile, by a LIMIT or an error.
            drop(request.reply.send(answer));
        }
    }

    async fn compute(&mut self, exprs: &[Expr], rows: &[Vec<Datum>]) -> SqlResult<Vec<Vec<Datum>>> {
        let inner = self.inner().await?;
        let mut answers = Vec::with_capacity(rows.len());
        for (at, row) in rows.iter().enumerate() {
            if at % PATIENCE == PATIENCE - 1 {
                self.cancel.check()?;
                Box::pin(governor::yield_now()).await;
            }
            let mut values = Vec::with_capacity(exprs.len());
            for expr in exprs {
                values.push(self.value(expr, Over { row, params: &[], eval: &inner.eval }).await?);
            }
            answers.push(values);
        }
        Ok(answers)
    }

    /// All rows of a query that calls routines.
    pub(crate) async fn serve_all(&mut self, mut served: Served) -> SqlResult<RowStream> {
        let memory = self.state.engine.queries().reservation("rows of functions");
        let (mut whole, mut small) = (Vec::new(), Vec::new());
        while let Some(batch) = self.next_served(&mut served).await? {
            let bytes = batch.get_array_memory_size() / if batch.num_rows() == 1 { SMALL_SHARE } else { 1 };
            memory.try_grow(bytes).map_err(|error| fragment::from_datafusion(&error))?;
            small.push(batch);
            if small.len() >= JOINED_BATCHES {
                whole.push(joined(&small)?);
                small.clear();
            }
        }
        if !small.is_empty() {
            whole.push(joined(&small)?);
        }
        Ok(RowStream::kept(whole, memory))
    }
}

impl SessionState {
    async fn start_in(
        &mut self,
        mut context: RunContext,
        query: &Query,
        params: &[Datum],
        keys: &[usize],
    ) -> SqlResult<Served> {
        let (sender, requests) = mpsc::channel(ROUTINE_REQUESTS_MAX);
        context.routines = Some(sender);
        let rows = query::run_with_keys(query, params, keys, &mut self.transaction().kv, &context).await?;
        Ok(self.served(rows, requests))
    }

    fn served(&mut self, rows: query::Rows, requests: mpsc::Receiver<RoutineRequest>) -> Served {
        let txn = self.transaction();
        let savepoint = rows.calls_routines.then(|| txn.kv.savepoint());
        Served {
            batches: rows.batches,
            requests,
            calls_routines: rows.calls_routines,
            keys: rows.keys,
            savepoint,
            pin: txn.kv.pin_snapshot(),
            place: rows.place,
        }
    }
}

fn joined(batches: &[RecordBatch]) -> SqlResult<RecordBatch> {
    let schema = Arc::clone(batches[0].schema_ref());
    concat_batches(&schema, batches).map_err(|error| fragment::from_arrow(&error))
}
