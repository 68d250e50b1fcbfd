//! Many new rows at once, without locking their keys first: loaded where their tables are the transaction's own, and otherwise
//! [pipelined](kv::Txn::pipeline_insert). If a key turns out to be taken, they are written again the usual way, which finds the row.
//!
//! # Invariant
//! One batch is under way at a time. It is settled before anything else is written, and before the statement's events fire.

use access::rows::LOADED_MIN;
use settings::Shortcut;
use sql_error::SqlResult;

use super::{Batch, Pipeline, Row, SMALL_BATCH_ROWS};

/// Fewer rows are locked and buffered instead: pipelining them would cost a round of consensus, and flush the buffer too.
const PIPELINED_ROWS_MIN: usize = 64;

#[derive(Default)]
pub(crate) struct BulkInserts {
    /// How many of the first rows of the last batch are under way.
    under_way: usize,
    /// These rows, once they have passed all stages.
    rows: Vec<Row>,
    /// Rows were loaded or are about to be, so they may come in larger batches.
    pub(crate) loads: bool,
    /// The statistics have counted the statement's rows already.
    pub(crate) is_counted: bool,
    /// The caller keeps its rows, so none may be under way when a batch has ended.
    pub(crate) is_barred: bool,
}

impl BulkInserts {
    /// Takes the rows of a batch that has ended.
    pub(super) fn keep(&mut self, mut rows: Vec<Row>) {
        if self.under_way > 0 && self.rows.is_empty() {
            rows.truncate(self.under_way);
            self.rows = rows;
        }
    }
}

impl Pipeline<'_> {
    fn bulk_minimum(&self, usual: usize) -> usize {
        if self.plan.shortcuts.small_thresholds { SMALL_BATCH_ROWS } else { usual }
    }

    /// Code and view checks would not wait for the rows, and rows that are compared with others are written one after the other.
    pub(super) fn may_write_in_bulk(&self, batch: &Batch) -> bool {
        let plan = self.plan;
        (self.progress.bulk.loads || batch.len() >= self.bulk_minimum(PIPELINED_ROWS_MIN))
            && !self.progress.bulk.is_barred
            && plan.shortcuts.allow(Shortcut::BulkWrites)
            && !plan.traits.effects.sees_writes
            && !plan.traits.effects.reads_snapshot
            && plan.view_checks.is_empty()
            && batch
                .live()
                .chunk_by(Row::is_written_with)
                .all(|run| run[0].step.inserts() && !plan.target.table(run[0].holder).writer.compares_rows())
    }

    /// Answers false if the rows have to be written the usual way.
    #[boxed::future]
    pub(super) async fn write_in_bulk(&mut self, batch: &Batch) -> SqlResult<bool> {
        let (target, rows) = (&self.plan.target, batch.live());
        let tables = || rows.chunk_by(Row::is_written_with).map(|run| (target.table(run[0].holder), run));
        let is_many = self.progress.bulk.loads || rows.len() >= self.bulk_minimum(LOADED_MIN);
        let dml = self.storage();
        let may_load =
            is_many && dml.txn.may_load() && tables().all(|(table, _)| dml.own_storage.has(table.descriptor()));
        // An intent is written once more when it is resolved: what fits into one commit is better off in the buffer.
        let may_pipeline = dml.txn.is_large();
        let mut keys = Vec::new();
        for (table, run) in tables().filter(|_| may_load || may_pipeline) {
            table.writer.add_new_keys(run, &dml.queries.client, &mut keys)?;
        }
        self.settle().await?;
        let (dml, mut noted) = (self.storage(), Vec::new());
        for (table, _) in tables().filter(|_| may_load) {
            if !noted.contains(&table.descriptor().oid) {
                noted.push(table.descriptor().oid);
                dml.own_storage.note(dml.txn, catalog_store::dropped(table.descriptor())?).await?;
            }
        }
        let is_loaded = may_load && dml.txn.load(&mut keys).await?;
        let is_under_way = is_loaded || (may_pipeline && dml.txn.pipeline_insert(keys).await?);
        self.progress.bulk.loads = is_loaded;
        self.progress.bulk.under_way = if is_under_way { rows.len() } else { 0 };
        Ok(is_under_way)
    }

    /// Waits for the rows that are under way.
    pub(crate) async fn settle(&mut self) -> SqlResult<()> {
        if std::mem::take(&mut self.progress.bulk.under_way) == 0 { Ok(()) } else { self.settle_rows().await }
    }

    #[boxed::future]
    async fn settle_rows(&mut self) -> SqlResult<()> {
        let (target, rows) = (&self.plan.target, std::mem::take(&mut self.progress.bulk.rows));
        let (mut dml, mut done) = (self.storage(), 0);
        if dml.txn.settle_pipelined().await? {
            return Ok(());
        }
        for run in rows.chunk_by(Row::is_written_with) {
            let written = target.table(run[0].holder).writer.insert(run, &mut done, &mut dml.write_env()).await;
            written.map_err(|error| copy::at_line(error, rows.get(done).map_or(0, |row| row.line)))?;
        }
        Ok(())
    }
}
