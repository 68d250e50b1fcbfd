//! The stages that every row of every change passes, in PostgreSQL's order: see [`Pipeline::process`].
//!
//! Stages work on batches, so that rows share their round trips. The outcome is that of one row after the other:
//! * Where code can see the rows that were written before, a batch has one row.
//! * A stage that fails at a row cuts the batch off there. The rows before it go on, and an error of theirs takes the place of its.

mod bulk;
mod check;
mod compute;
mod evaluate;
mod output;
mod prefetch;
mod row;
mod upsert;
mod write;

use access::rows::WaitingEntry;
use catalog::TriggerEvent;
use kv::Lookahead;
use query::{Spill, SpillQueue};
use results::{CommandTag, Executed, RowStream};
use sql_error::{SqlError, SqlResult};
use std::sync::Arc;
use types::Datum;

pub use self::prefetch::Prefetcher;
use self::{bulk::BulkInserts, evaluate::Settled};
pub(crate) use self::{
    evaluate::Evaluator,
    row::{Row, Step},
};
use crate::{
    At, ChangePlan, Dml, Host,
    events::{Enqueuer, SPILLED_FROM_SMALL},
    statement::Scope,
    write_log::Writer,
};

/// Rows that are locked and written together. They go to several shards, and each request costs the same however many it names.
const BATCH_ROWS: usize = 4096;
/// Bytes of their values after which fewer will do.
const BATCH_BYTES: usize = 1 << 20;
/// The same for [bulk inserts](bulk). Two such batches are in memory, one under way and one that is being filled.
const BULK_ROWS: usize = 32 << 10;
const BULK_BYTES: usize = 4 << 20;
/// Rows of a batch under `sharddb.small_thresholds`.
const SMALL_BATCH_ROWS: usize = 2;

/// What a change answers.
#[derive(Debug, Default)]
pub struct Written {
    /// Rows inserted, updated or deleted.
    pub count: u64,
    /// Rows of RETURNING.
    pub returned: Vec<Vec<Datum>>,
}

impl Written {
    /// As the answer to a plan's statement, which has these columns if it returns rows.
    pub fn answer(self, plan: &ChangePlan, fields: Option<&Arc<[plan::Field]>>) -> Executed {
        self.tagged(plan.tag, fields)
    }

    pub(crate) fn tagged(self, tag: fn(u64) -> CommandTag, fields: Option<&Arc<[plan::Field]>>) -> Executed {
        match fields {
            Some(fields) => {
                Executed::Rows { fields: Arc::clone(fields), rows: RowStream::ready(self.returned, tag(self.count)) }
            }
            None => Executed::Command(tag(self.count)),
        }
    }
}

/// What a change keeps from one batch to the next.
#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) written: Written,
    /// Rows that wait for their batch to fill, and the bytes of their values.
    waiting: Vec<Row>,
    waiting_bytes: usize,
    pub(crate) bulk: BulkInserts,
    settled: Settled,
}

/// Rows on their way through the stages.
#[derive(Default)]
pub(crate) struct Batch {
    pub(crate) rows: Vec<Row>,
    /// The position of the first row that has failed, and why.
    failure: Option<(usize, SqlError)>,
    /// Entries of deferrable keys that writing them has left to be checked.
    pub(crate) unchecked: Vec<WaitingEntry>,
}

impl Batch {
    pub(crate) fn new(rows: Vec<Row>) -> Self {
        Self { rows, ..Self::default() }
    }

    /// How many rows go on.
    pub(crate) fn len(&self) -> usize {
        self.failure.as_ref().map_or(self.rows.len(), |(at, _)| *at)
    }

    pub(crate) fn live(&self) -> &[Row] {
        &self.rows[..self.len()]
    }

    /// Cuts it off at a row.
    pub(crate) fn fail(&mut self, at: usize, error: SqlError) {
        assert!(at < self.len(), "only a row that goes on can fail");
        self.fail_behind(at, copy::at_line(error, self.rows[at].line));
    }

    /// The same for a row that is none of its own any more, and came after so many of these.
    fn fail_behind(&mut self, count: usize, error: SqlError) {
        self.failure = Some((if is_of_row(&error) { count } else { 0 }, error));
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    pub(crate) fn take_failure(&mut self) -> SqlResult<()> {
        self.failure.take().map_or(Ok(()), |(_, error)| Err(error))
    }
}

/// Whether an error is a row's own. After a lost connection, a conflict, a lack of resources, a timeout or a fault no row goes on.
fn is_of_row(error: &SqlError) -> bool {
    !["08", "40", "53", "55P", "57", "58", "XX"].into_iter().any(|class| error.code().starts_with(class))
}

/// A change under way.
pub(crate) struct Pipeline<'p> {
    pub(crate) host: &'p mut dyn Host,
    pub(crate) plan: &'p ChangePlan,
    pub(crate) at: At<'p>,
    pub(crate) scope: &'p mut Scope,
    pub(crate) progress: &'p mut Progress,
}

impl<'p> Pipeline<'p> {
    pub(crate) fn new(
        host: &'p mut dyn Host,
        plan: &'p ChangePlan,
        at: At<'p>,
        scope: &'p mut Scope,
        progress: &'p mut Progress,
    ) -> Self {
        Self { host, plan, at, scope, progress }
    }

    /// Fires the triggers before the statement.
    pub(crate) async fn begin(&mut self) -> SqlResult<()> {
        self.scope.events.begin_change();
        if self.plan.traits.has_triggers { self.enqueuer().before_statement().await } else { Ok(()) }
    }

    /// Takes a batch through all stages.
    #[boxed::future]
    pub(crate) async fn process(&mut self, rows: Vec<Row>) -> SqlResult<()> {
        let batch = &mut Batch::new(rows);
        self.check_old_rows(batch).await;
        // New values and defaults, the partition, BEFORE and INSTEAD OF triggers, generated columns.
        self.compute(batch).await;
        // Policies, NOT NULL, CHECK.
        self.check_new_rows(batch).await;
        self.make_keys(batch).await;
        // The rows with their unique keys, and then their events.
        self.store(batch).await;
        self.check_views(batch).await;
        self.answer(batch).await;
        let outcome = batch.take_failure();
        self.progress.bulk.keep(std::mem::take(&mut batch.rows));
        outcome
    }

    /// Writes rows and queues their events. Both take locks that were prefetched together.
    pub(crate) async fn store(&mut self, batch: &mut Batch) {
        let lookahead = Lookahead::begin(self.host.txn());
        match &self.plan.on_conflict {
            Some(conflict) => self.upsert(batch, conflict).await,
            None => self.write(batch).await,
        }
        if batch.live().iter().any(|row| row.may_have_events(self.plan)) {
            self.enqueuer().after_rows(batch).await;
        }
        lookahead.end(self.host.txn()).await;
    }

    /// Writes what is left, and has the triggers after the statement wait for its end. `source` tells how the source has ended.
    pub(crate) async fn end(&mut self, source: SqlResult<()>) -> SqlResult<()> {
        let outcome = match source {
            Err(error) if !is_of_row(&error) => return Err(error),
            // Its last rows came before its error.
            source => self.flush().await.and(source),
        };
        if outcome.as_ref().err().is_none_or(is_of_row) {
            self.settle().await?;
        }
        outcome?;
        if self.plan.traits.has_triggers { self.enqueuer().after_statement().await } else { Ok(()) }
    }

    /// Adds a row to the next batch, which is processed once it is full.
    pub(crate) async fn push(&mut self, row: Row) -> SqlResult<()> {
        if self.hold(row) { self.flush().await } else { Ok(()) }
    }

    /// The same, but it only answers whether the batch is full.
    pub(crate) fn hold(&mut self, row: Row) -> bool {
        let (rows_max, bytes_max) = self.batch_bounds();
        let progress = &mut *self.progress;
        progress.waiting_bytes += row.old.iter().chain(&row.extra).map(Datum::heap_bytes).sum::<usize>();
        progress.waiting.push(row);
        progress.waiting.len() >= rows_max || progress.waiting_bytes >= bytes_max
    }

    /// Processes the rows that wait.
    pub(crate) async fn flush(&mut self) -> SqlResult<()> {
        if self.progress.waiting.is_empty() {
            return Ok(());
        }
        self.progress.waiting_bytes = 0;
        let rows = std::mem::take(&mut self.progress.waiting);
        self.process(rows).await?;
        Ok(self.host.txn().relieve().await?)
    }

    /// Processes rows that fit into memory together.
    pub(crate) async fn process_all(&mut self, rows: Vec<Row>) -> SqlResult<()> {
        let (rows_max, _) = self.batch_bounds();
        if (1..=rows_max).contains(&rows.len()) {
            return self.process(rows).await;
        }
        let mut rows = rows.into_iter();
        while rows.len() > 0 {
            self.process(rows.by_ref().take(rows_max).collect()).await?;
        }
        Ok(())
    }

    fn batch_bounds(&mut self) -> (usize, usize) {
        let only_inserts = matches!(&self.plan.actions[..], [only] if only.event == TriggerEvent::Insert);
        match () {
            () if self.plan.traits.is_row_by_row => (1, BATCH_BYTES),
            () if self.plan.shortcuts.small_thresholds => (SMALL_BATCH_ROWS, BATCH_BYTES),
            () if only_inserts && (self.progress.bulk.loads || self.host.txn().is_large()) => (BULK_ROWS, BULK_BYTES),
            () => (BATCH_ROWS, BATCH_BYTES),
        }
    }

    pub(crate) fn storage(&mut self) -> Dml<'_> {
        self.host.storage(self.at)
    }

    pub(crate) fn evaluator(&mut self) -> Evaluator<'_> {
        Evaluator { host: self.host, at: self.at, ctes: &self.plan.ctes, settled: &mut self.progress.settled }
    }

    fn enqueuer(&mut self) -> Enqueuer<'_> {
        Enqueuer { host: self.host, plan: self.plan, at: self.at, queue: &mut self.scope.events }
    }

    /// Who has written a row since the statement began.
    pub(crate) fn writer_of(&mut self, key: &[u8]) -> Option<Writer> {
        self.host.change_state().log.writer(self.scope.watch, key)
    }

    pub(crate) fn spill_queue<T: Spill>(&self) -> SpillQueue<T> {
        if self.plan.shortcuts.small_thresholds {
            SpillQueue::spilling_from(SPILLED_FROM_SMALL)
        } else {
            SpillQueue::default()
        }
    }
}
