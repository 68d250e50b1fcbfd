//! INSERTs that follow each other in a pipeline or a routine share one round trip for their locks.
//!
//! Each computes its rows and its answer at once. Its keys are checked and its rows written later, in the order of the statements.
//!
//! # Invariants
//! * The rows are written before anything else of the transaction reads, locks, writes or sets a savepoint.
//! * Until then nobody learns of what has run since: the frontend withholds the answers, and a routine defers only where no handler
//!   can see its variables. So a failure is reported as its statement's, in place of any later one.

use std::sync::Arc;

use access::clock::micros_now;
use dml::{At, ChangePlan, DeferredInsert, Host, Prefetcher, Written};
use executable::{Plan, Work};
use functions::EvalContext;
use futures::future::BoxFuture;
use kv::Lookahead;
use results::Executed;
use routines::ErrorContext;
use sql_error::{SqlError, SqlResult};
use types::Datum;

use crate::session::{
    Block, Columns, Prepared, Session,
    execute::{
        dispatch::REPLANS_MAX,
        statement_retry::{is_stale, stale, violates_reference},
    },
};

/// Rows and bytes from which on no further statement is deferred.
const ROWS_MAX: usize = 1024;
const BYTES_MAX: usize = 1 << 20;

/// Who hears of a statement's failure.
enum Origin {
    Routine(ErrorContext),
    /// With the number that the frontend has given it.
    Client(usize, Arc<Prepared>),
}

struct Queued {
    insert: DeferredInsert,
    plan: Arc<Plan>,
    eval: EvalContext,
    origin: Origin,
}

/// A session's deferred statements: all of its client, or all of routines.
#[derive(Default)]
pub(crate) struct InsertQueue {
    statements: Vec<Queued>,
    rows: usize,
    bytes: usize,
    /// Of the statement about to run, if it may be deferred.
    offer: Option<Origin>,
    /// Number of the client's statement that is being written, or has failed.
    writing: Option<usize>,
    failure: Option<SqlError>,
}

impl InsertQueue {
    /// Whether a statement must wait for the rows so far.
    #[inline]
    pub(crate) fn precedes(&mut self, plan: &Plan) -> bool {
        // It may have been planned anew since, and must not pass the offer on to a statement inside it.
        self.offer.take_if(|_| deferrable(plan).is_none());
        !self.statements.is_empty() && self.offer.is_none()
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.statements.is_empty()
    }

    #[inline]
    pub(crate) fn is_offered(&self) -> bool {
        self.offer.is_some()
    }

    #[inline]
    pub(crate) fn withdraw_offer(&mut self) {
        self.offer = None;
    }

    /// Their transaction or savepoint is rolled back.
    pub(crate) fn discard(&mut self) {
        self.take();
    }

    /// The client's statement has ended before its routines.
    pub(crate) fn forget_routines(&mut self) {
        self.offer.take_if(|origin| matches!(origin, Origin::Routine(_)));
        self.failure.take_if(|_| self.writing.is_none());
        if !self.is_of_client() {
            self.discard();
        }
    }

    fn is_of_client(&self) -> bool {
        matches!(self.statements.first(), Some(Queued { origin: Origin::Client(..), .. }))
    }

    fn take(&mut self) -> Vec<Queued> {
        (self.rows, self.bytes) = (0, 0);
        std::mem::take(&mut self.statements)
    }
}

/// An audited statement's line has its outcome.
fn deferrable(plan: &Plan) -> Option<&Arc<ChangePlan>> {
    match &plan.work {
        Work::Change(insert) if insert.is_deferrable() && plan.audited.is_none() => Some(insert),
        _ => None,
    }
}

/// Defers and writes the INSERTs of a session.
pub struct DeferredInserts<'s>(&'s mut Session);

impl<'s> DeferredInserts<'s> {
    /// Those of a session.
    #[inline]
    pub fn of(session: &'s mut Session) -> Self {
        Self(session)
    }

    /// Whether a client's statement can be deferred.
    pub fn accepts(&self, prepared: &Prepared) -> bool {
        matches!(self.0.state.block, Block::Implicit | Block::Explicit)
            && deferrable(&prepared.shared.plan.load()).is_some()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.inserts.is_empty()
    }

    /// Whether they are to be written before the next one.
    pub fn is_full(&self) -> bool {
        self.0.inserts.rows >= ROWS_MAX || self.0.inserts.bytes >= BYTES_MAX
    }

    /// Lets the session defer the statement that it is given next.
    pub fn offer(&mut self, number: usize, prepared: &Arc<Prepared>) {
        self.0.inserts.offer = Some(Origin::Client(number, Arc::clone(prepared)));
    }

    /// Writes those of the client between two of its statements. After an error the caller [aborts](Session::abort).
    #[inline(never)]
    pub fn write_for_client(self) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            let Some(Queued { origin: Origin::Client(_, first), .. }) = self.0.inserts.statements.first() else {
                return Ok(());
            };
            let (text, session) = (Arc::clone(&first.text), self.0);
            let (cancel, deadline) = (session.cancel.clone(), session.statement_deadline());
            cancel.begin();
            session.activity.begin(&text, micros_now(), session.state.transaction_began());
            let written = cancel.guard(deadline, DeferredInserts(session).write()).await;
            cancel.end();
            session.note_end();
            written.inspect_err(|error| session.inserts.failure = Some(error.clone()))
        })
    }

    /// A later statement has failed. Whether one of these fails first is for [`Self::take_failure`] to say.
    pub(crate) async fn write_before_failure(self) {
        if self.0.inserts.is_of_client() && !self.0.cancel.has_struck() {
            let _kept = DeferredInserts(self.0).write_for_client().await;
        }
        self.0.inserts.discard();
    }

    /// The number of the client's statement that has failed when it was written, and its error unless that was interrupted.
    pub fn take_failure(&mut self) -> Option<(usize, Option<SqlError>)> {
        let (number, failure) = (self.0.inserts.writing.take(), self.0.inserts.failure.take());
        Some((number?, failure))
    }

    /// Runs a routine's statement, and defers it if that is possible.
    pub(crate) async fn run_inside(
        self,
        plan: &Arc<Plan>,
        params: &[Datum],
        context: ErrorContext,
    ) -> SqlResult<Executed> {
        if self.is_full() {
            DeferredInserts(self.0).write().await?;
        }
        self.0.inserts.offer = Some(Origin::Routine(context));
        let outcome = self.0.run_inside(plan, params).await;
        self.0.inserts.withdraw_offer();
        outcome
    }

    /// Computes the rows of the statement that was offered.
    #[boxed::future]
    pub(crate) async fn defer(
        &mut self,
        (plan, insert): (&Arc<Plan>, &Arc<ChangePlan>),
        eval: EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        let (insert, written) =
            DeferredInsert::new(self.0, insert, At { snapshot: &plan.snapshot, eval: &eval, params }).await;
        if written.is_ok() {
            self.0.state.check_tables(plan).await?;
        } else if insert.rows() == 0 {
            return written;
        }
        let queue = &mut self.0.inserts;
        let origin = queue.offer.take().ok_or_else(|| SqlError::internal("a statement was deferred unasked"))?;
        debug_assert!(queue.is_empty() || queue.is_of_client() == matches!(origin, Origin::Client(..)));
        (queue.rows, queue.bytes) = (queue.rows + insert.rows(), queue.bytes + insert.bytes());
        queue.statements.push(Queued { insert, plan: Arc::clone(plan), eval, origin });
        written
    }

    /// The routines that have deferred them are over. `None` if there is nothing to write or to report.
    pub(crate) fn finish(self) -> Option<BoxFuture<'s, SqlResult<()>>> {
        if self.is_empty() && self.0.inserts.failure.is_none() {
            return None;
        }
        Some(Box::pin(async move {
            self.0.cancel.check().inspect_err(|_| self.0.inserts.discard())?;
            let written = DeferredInserts(self.0).write().await;
            // On its way here the error has got the context of later statements.
            self.0.inserts.failure.take().map_or(written, Err)
        }))
    }

    /// Checks and writes all of them.
    #[inline(never)]
    pub(crate) fn write(mut self) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            let written = match self.0.inserts.is_of_client() {
                true => self.write_replanning().await,
                false => {
                    let mut statements = self.0.inserts.take();
                    self.write_all(&mut statements).await
                }
            };
            written.inspect_err(|error| self.0.inserts.failure = Some(error.clone()))
        })
    }

    /// No statement of the client is running that could begin anew if a table has changed meanwhile.
    async fn write_replanning(&mut self) -> SqlResult<()> {
        let (mut statements, mut attempts) = (self.0.inserts.take(), 0);
        loop {
            let mark = self.0.state.mark_statement(&statements[0].plan, false).filter(|_| attempts < REPLANS_MAX);
            let written = self.write_all(&mut statements).await;
            if let (Err(error), Some(mark)) = (&written, mark)
                && is_stale(error)
                && self.0.undo_statement(mark).await
            {
                attempts += 1;
                for statement in &mut statements {
                    self.replan(statement).await?;
                }
                continue;
            }
            self.0.state.drop_mark();
            return written.inspect(|()| self.0.inserts.writing = None);
        }
    }

    /// Its lock on the table has kept the columns as they were, but not the indexes or the shards.
    async fn replan(&mut self, statement: &mut Queued) -> SqlResult<()> {
        let Origin::Client(_, prepared) = &statement.origin else { return Err(stale()) };
        statement.plan = self.0.current_plan(prepared, Columns::WithRows).await?;
        let insert = deferrable(&statement.plan).filter(|insert| statement.insert.fits(insert)).ok_or_else(stale)?;
        statement.insert.replan(self.0, insert, at(&statement.plan, &statement.eval)).await
    }

    async fn write_all(&mut self, statements: &mut [Queued]) -> SqlResult<()> {
        let frozen = self.0.frozen.take();
        let txn = &mut self.0.state.transaction().kv;
        let (running, mut lookahead) = (txn.interrupt(), Lookahead::begin(txn));
        let mut written = Ok(());
        for at in 0..statements.len() {
            if let Origin::Client(number, _) = statements[at].origin {
                self.0.inserts.writing = Some(number);
            }
            let ahead = lookahead.due(&self.0.state.transaction().kv, at, statements.len()).unwrap_or_default();
            written = self.prefetch(&statements[ahead]).await;
            if written.is_ok() {
                written = self.write_one(&mut statements[at]).await;
            }
            if let Origin::Routine(context) = &statements[at].origin {
                written = written.map_err(context);
            }
            if written.is_err() {
                break;
            }
        }
        let txn = &mut self.0.state.transaction().kv;
        lookahead.end(txn).await;
        txn.resume(running);
        self.0.frozen = frozen;
        written
    }

    async fn prefetch(&mut self, ahead: &[Queued]) -> SqlResult<()> {
        let [first, _, ..] = ahead else { return Ok(()) };
        let mut prefetcher = Prefetcher::default();
        for Queued { insert, plan, eval, .. } in ahead {
            insert.add_locks(&mut self.0.storage(at(plan, eval)), &mut prefetcher);
        }
        prefetcher.lock(&mut self.0.storage(at(&first.plan, &first.eval))).await
    }

    async fn write_one(&mut self, Queued { insert, plan, eval, .. }: &mut Queued) -> SqlResult<()> {
        let written = insert.write(self.0, at(plan, eval)).await;
        if written.as_ref().err().is_none_or(violates_reference) {
            self.0.state.check_tables(plan).await?;
        }
        written
    }
}

/// What is left of a statement reads no parameter.
fn at<'s>(plan: &'s Plan, eval: &'s EvalContext) -> At<'s> {
    At { snapshot: &plan.snapshot, eval, params: &[] }
}
