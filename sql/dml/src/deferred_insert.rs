//! An INSERT whose rows pass the stages before the write now, and the others later, together with those of the next INSERTs.
//!
//! Its answer is computed at once, which is right unless a later stage fails.

use std::sync::Arc;

use proto::ObjectMode;
use sql_error::SqlResult;
use types::Datum;

use crate::{
    At, ChangePlan, Dml, Host, Prefetcher, Written,
    pipeline::{Batch, Pipeline, Progress, Row},
    source::Source,
    statement::Scope,
};

/// Rows that are yet to be written, and checked for their unique and foreign keys.
pub struct DeferredInsert {
    plan: Arc<ChangePlan>,
    rows: Vec<Row>,
    /// A later row has failed. These are only written to see whether one of them fails first.
    has_failed: bool,
}

impl DeferredInsert {
    /// Computes the rows of a [deferrable](ChangePlan::is_deferrable) statement, and its answer. If that is an error, the rows before it
    /// are still to be written.
    #[boxed::future]
    pub async fn new(host: &mut dyn Host, plan: &Arc<ChangePlan>, at: At<'_>) -> (Self, SqlResult<Written>) {
        let Source::Values(rows) = &plan.source else { unreachable!("only VALUES are deferred") };
        let (mut batch, mut scope, mut progress) =
            (Batch::new((0..rows.len()).map(Row::of_values).collect()), scope_of(plan), Progress::default());
        let mut pipeline = Pipeline::new(host, plan, at, &mut scope, &mut progress);
        pipeline.compute(&mut batch).await;
        pipeline.check_new_rows(&mut batch).await;
        pipeline.make_keys(&mut batch).await;
        let written = batch.len();
        pipeline.answer(&mut batch).await;
        // RETURNING fails once its row is written.
        batch.rows.truncate(written.min(batch.len() + 1));
        let outcome = batch.take_failure();
        let insert = Self { plan: Arc::clone(plan), rows: batch.rows, has_failed: outcome.is_err() };
        let outcome = match outcome {
            Ok(()) => insert.lock_tables(&mut host.storage(at)).await,
            failed => failed,
        };
        (insert, outcome.map(|()| progress.written))
    }

    /// So that the tables stay as the plan has them until the rows are written.
    async fn lock_tables(&self, dml: &mut Dml<'_>) -> SqlResult<()> {
        let table = &self.plan.target.named;
        for key in &table.outgoing {
            if !dml.state.deferred.defers(Some((key.oid, key.deferrable))) {
                dml.lock_related(&key.parent, ObjectMode::RowShare).await?;
            }
        }
        // Whoever has searched the table for children cannot see these rows yet.
        dml.state.log.count(table.root);
        table.writer.share_if_keyless(&self.rows, &mut dml.write_env()).await
    }

    /// Whether a newer plan of its statement takes the same rows.
    pub fn fits(&self, plan: &ChangePlan) -> bool {
        let (old, new) = (self.plan.table(), plan.table());
        old.oid == new.oid && old.columns == new.columns
    }

    /// Goes by a plan that [fits](Self::fits).
    #[boxed::future]
    pub async fn replan(&mut self, host: &mut dyn Host, plan: &Arc<ChangePlan>, at: At<'_>) -> SqlResult<()> {
        self.plan = Arc::clone(plan);
        let (mut batch, mut scope, mut progress) =
            (Batch::new(std::mem::take(&mut self.rows)), scope_of(plan), Progress::default());
        let mut pipeline = Pipeline::new(host, plan, at, &mut scope, &mut progress);
        pipeline.check_new_rows(&mut batch).await;
        pipeline.make_keys(&mut batch).await;
        batch.take_failure()?;
        self.rows = batch.rows;
        self.lock_tables(&mut host.storage(at)).await
    }

    pub fn rows(&self) -> usize {
        self.rows.len()
    }

    /// About what it holds.
    pub fn bytes(&self) -> usize {
        self.rows.iter().flat_map(|row| &row.new.row).map(|value| size_of::<Datum>() + value.heap_bytes()).sum()
    }

    pub fn add_locks(&self, dml: &mut Dml<'_>, prefetcher: &mut Prefetcher) {
        self.rows.iter().for_each(|row| prefetcher.add_row(dml, &self.plan, row));
    }

    /// Does what is left of the statement, whatever statement is running now. It keeps its rows, in case it has to do that again.
    #[boxed::future]
    pub async fn write(&mut self, host: &mut dyn Host, at: At<'_>) -> SqlResult<()> {
        let (mut batch, mut scope, mut progress) =
            (Batch::new(std::mem::take(&mut self.rows)), scope_of(&self.plan), Progress::default());
        progress.bulk.is_barred = true;
        let mut pipeline = Pipeline::new(host, &self.plan, at, &mut scope, &mut progress);
        pipeline.store(&mut batch).await;
        pipeline.check_views(&mut batch).await;
        let written = batch.take_failure();
        self.rows = batch.rows;
        if self.has_failed { written } else { scope.end(host, at, written).await }
    }
}

fn scope_of(plan: &ChangePlan) -> Scope {
    assert!(plan.traits.recording.is_none(), "a deferred statement watches no table");
    Scope::new(plan.shortcuts, None)
}
