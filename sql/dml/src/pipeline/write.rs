//! The stage that writes rows with their index entries, and so checks unique keys and exclusion constraints.
//!
//! Rows are written in their order, whatever tables they go to. Neighbours that one table takes in the same way make one call of its
//! writer, and the locks of all are prefetched together.

use access::rows::{RowChange, forward, new_row_ids, row_id_beside_writes, yield_point};
use catalog::{TriggerEvent, key::forwarding::Fate};
use kv::Lookahead;
use proto::kv::LockMode;
use settings::Shortcut;
use sql_error::SqlResult;

use super::{Batch, Pipeline, Prefetcher, Row, Step};
use crate::{
    ChangePlan, Dml,
    planning::Table,
    write_log::{WatchId, Writer, already_modified},
};

impl Pipeline<'_> {
    /// Gives the rows that are inserted their keys and index entries. Tables without a primary key take fresh row ids, ascending as
    /// the rows come.
    pub(crate) async fn make_keys(&mut self, batch: &mut Batch) {
        let (target, context) = (&self.plan.target, self.at.context());
        if self.plan.table().is_view() {
            return;
        }
        let needs_id = |row: &Row| row.step.inserts() && target.table(row.holder).descriptor().has_hidden_row_id();
        let mut keyless = batch.live().iter().filter(|row| needs_id(row));
        let ids = match (keyless.next().map(|row| row.holder), keyless.count()) {
            (None, _) => Ok(Vec::new()),
            (Some(holder), 0) => Box::pin(row_id_beside_writes(target.table(holder).descriptor(), self.host.txn()))
                .await
                .map(|id| vec![id]),
            (Some(_), others) => Box::pin(new_row_ids(self.host.txn().client(), 1 + others)).await,
        };
        let mut ids = match ids {
            Ok(ids) => ids.into_iter(),
            Err(error) => return batch.fail(0, error),
        };
        for at in 0..batch.len() {
            let row = &mut batch.rows[at];
            if !row.step.inserts() {
                continue;
            }
            let id = if needs_id(row) { ids.next() } else { None };
            if let Err(error) =
                yield_point().await.and_then(|()| target.table(row.holder).writer.make_keys(&mut row.new, id, &context))
            {
                return batch.fail(at, error);
            }
        }
    }

    pub(super) async fn write(&mut self, batch: &mut Batch) {
        let plan = self.plan;
        if plan.traits.effects.runs {
            self.refuse_outdated(batch);
        }
        if batch.len() == 0 || plan.table().is_view() {
            return;
        }
        let is_under_way = match self.may_write_in_bulk(batch) {
            true => self.write_in_bulk(batch).await,
            false => self.settle().await.map(|()| false),
        };
        let (watch, is_counted, count) = (self.scope.watch, self.progress.bulk.is_counted, batch.len());
        let writer = if plan.on_conflict.is_some() { self.as_upsert() } else { Writer::Change };
        let (mut dml, mut done) = (self.storage(), 0);
        let written = match is_under_way {
            Ok(true) => record_inserted(&mut dml, plan, batch.live()),
            Ok(false) => write_rows(&mut dml, plan, batch.live(), &mut done).await,
            Err(error) => return batch.fail_behind(0, error),
        };
        batch.unchecked.append(&mut dml.state.entries.take());
        if let Err(error) = written {
            batch.fail(done.min(count - 1), error);
        }
        if let Err(error) = note_written(&mut dml, plan, batch.live(), (watch, writer), is_counted) {
            batch.fail_behind(0, error);
        }
    }

    /// The code that has run for a row may have changed it.
    fn refuse_outdated(&mut self, batch: &mut Batch) {
        let is_outdated = |row: &Row| !row.step.inserts() && self.writer_of(&row.key) == Some(Writer::Nested);
        if let Some(at) = batch.live().iter().position(is_outdated) {
            batch.fail(at, already_modified(batch.rows[at].step == Step::Delete));
        }
    }
}

/// Writes rows whose old versions are locked. `done` counts them; after an error it is the position of the row that has failed.
pub(super) async fn write_rows(dml: &mut Dml<'_>, plan: &ChangePlan, rows: &[Row], done: &mut usize) -> SqlResult<()> {
    dml.cancel.check()?;
    let mut lookahead = Lookahead::begin(dml.txn);
    while let Some(first) = rows.get(*done) {
        let (start, table, step) = (*done, plan.target.table(first.holder), first.step);
        let end = start + rows[start..].iter().take_while(|row| first.is_written_with(row)).count();
        // The writer itself locks the keys of one run of new rows together.
        let gains = match step.event() {
            TriggerEvent::Insert => end - start < rows.len() || !table.outgoing.is_empty(),
            TriggerEvent::Update => rows.len() > 1,
            _ => end - start < rows.len(),
        };
        if let Some(window) =
            lookahead.due(dml.txn, start, rows.len()).filter(|_| gains && plan.shortcuts.allow(Shortcut::Prefetch))
        {
            prefetch(dml, plan, &rows[window]).await?;
        }
        match step.event() {
            TriggerEvent::Insert => {
                Box::pin(table.writer.insert(&rows[start..end], done, &mut dml.write_env())).await?;
                record_inserted(dml, plan, &rows[start..end])?;
            }
            TriggerEvent::Update => update(dml, table, &rows[start..end], done).await?,
            _ => delete(dml, table, &rows[start..end]).await?,
        }
        *done = end;
    }
    Ok(())
}

#[boxed::future]
async fn prefetch(dml: &mut Dml<'_>, plan: &ChangePlan, rows: &[Row]) -> SqlResult<()> {
    for run in rows.chunk_by(Row::is_written_with).filter(|run| run[0].step.inserts()) {
        // That may wait, which would end the prefetch.
        plan.target.table(run[0].holder).writer.share_if_keyless(run, &mut dml.write_env()).await?;
    }
    let mut prefetcher = Prefetcher::default();
    rows.iter().for_each(|row| prefetcher.add_row(dml, plan, row));
    prefetcher.lock(dml).await
}

async fn update(dml: &mut Dml<'_>, table: &Table, rows: &[Row], done: &mut usize) -> SqlResult<()> {
    let changes: Vec<RowChange<'_>> = rows.iter().map(Row::change).collect();
    table.writer.update(&changes, done, &mut dml.write_env()).await
}

#[boxed::future]
async fn delete(dml: &mut Dml<'_>, table: &Table, rows: &[Row]) -> SqlResult<()> {
    // An update has taken the weaker lock.
    let leaving: Vec<_> = rows.iter().filter(|row| row.step == Step::Leave).map(|row| row.key.clone()).collect();
    if !leaving.is_empty() {
        dml.write_env().lock(&leaving, LockMode::Update).await?;
        leaving.iter().for_each(|key| forward(dml.txn, key, Fate::LeftPartition));
    }
    let rows: Vec<_> = rows.iter().map(|row| (&row.key, &row.old[..])).collect();
    table.writer.delete(&rows, &mut dml.write_env()).await
}

/// Records new rows for the change feed. The writer does not, since they may be written in several ways, and twice.
pub(super) fn record_inserted(dml: &mut Dml<'_>, plan: &ChangePlan, rows: &[Row]) -> SqlResult<()> {
    rows.iter().try_for_each(|row| plan.target.table(row.holder).writer.record_inserted(&row.new, dml.txn, dml.eval))
}

/// Tells the write log, the cursors and the statistics of rows that were written.
pub(super) fn note_written(
    dml: &mut Dml<'_>,
    plan: &ChangePlan,
    rows: &[Row],
    (watch, writer): (Option<WatchId>, Writer),
    is_counted: bool,
) -> SqlResult<()> {
    for run in rows.chunk_by(Row::is_written_with) {
        let table = plan.target.table(run[0].holder);
        let (oid, log) = (table.descriptor().oid, &mut dml.state.log);
        log.count(table.root);
        for row in if log.is_wanted(oid, watch) { run } else { &[] } {
            let key = row.new_key(table)?;
            if !row.step.inserts() {
                log.record((oid, &row.key), (watch, writer), dml.queries)?;
            }
            if row.step.inserts() || key != row.key {
                log.record(
                    (oid, &key),
                    (watch, if writer == Writer::Change { Writer::Insert } else { writer }),
                    dml.queries,
                )?;
            }
        }
        for row in if run[0].step.inserts() || dml.state.cursors.is_empty() { &[] } else { run } {
            let key = (row.step == Step::Update).then(|| row.new_key(table)).transpose()?;
            dml.state.cursors.record(oid, (&row.key, key.as_ref()), dml.queries)?;
        }
        if run[0].step.inserts() && !is_counted {
            table.writer.count_inserted(run.len(), &dml.context());
        }
    }
    Ok(())
}
