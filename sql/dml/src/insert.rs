//! INSERT, and the rows of COPY FROM.

use std::{ops::Range, sync::Arc};

use access::{
    relation_counts::change_key,
    rows::{LOADED_MIN, NewRow, TableScanner, yield_point},
};
use bytes::Bytes;
use catalog::{Catalog, SystemColumns, TableDescriptor};
use copy::at_line;
use functions::{EvalContext, RelationUse};
use kv::Lookahead;
use plan::{ConflictAction, ConflictTarget, Cte, Expr, Insert, InsertSource, Returning};
use sql_error::SqlResult;
use types::Datum;

use crate::{
    Change, Checked, Dml, Prefetcher, RowPolicies, Stored, TablePlan, Written, insert_checks,
    references::Deferred,
    tree::{Place, Share, Tree},
};

/// Rows of an INSERT that are locked and written together. They go to several shards, and each request costs the same
/// however many of them it names.
const BATCH_ROWS: usize = 4096;
/// Bytes of their values after which fewer will do.
const BATCH_BYTES: usize = 1 << 20;
/// The same in a large transaction, where keys are [pipelined](kv::Txn::pipeline_insert). Two such batches are in memory, one under way and
/// one that is being filled.
const PIPELINED_ROWS: usize = 32 << 10;
const PIPELINED_BYTES: usize = 4 << 20;
/// Fewer rows are locked and buffered instead: pipelining them would cost a round of consensus, and flush the buffer too.
const PIPELINED_ROWS_MIN: usize = 64;
/// Rows of one statement that wait for their parents, some MiB. Nearly all parents come before their children.
const DEFERRED_MAX: usize = 16 << 10;

/// An INSERT ready to run.
#[derive(Clone, Debug)]
pub struct InsertPlan {
    pub table: Arc<TablePlan>,
    /// Positions in the table that the source gives.
    pub columns: Vec<usize>,
    /// Positions filled with defaults.
    pub defaulted: Vec<usize>,
    pub values: Option<Vec<Vec<Expr>>>,
    pub on_conflict: Option<(ConflictTarget, ConflictAction)>,
    pub returning: Option<Returning>,
    /// WITH queries, for subqueries of ON CONFLICT.
    pub ctes: Vec<Cte>,
    /// Rows of the source for which this is not true are left out.
    pub condition: Option<Expr>,
    /// What RETURNING reads that tables do not show.
    system: SystemColumns,
    /// The partitions that the rows go to, if the table has none itself.
    pub tree: Option<Arc<Tree>>,
    /// For new rows, for those that ON CONFLICT comes upon, and for what it makes of them.
    pub policies: [RowPolicies; 3],
    /// It can be a [`DeferredInsert`](crate::DeferredInsert).
    pub is_deferrable: bool,
}

impl InsertPlan {
    pub fn new(insert: &Insert, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        let mut table = TablePlan::new(&insert.table, catalog, eval)?.through_views(&insert.view_checks);
        // Views can have defaults of their own.
        if insert.defaults.len() == table.defaults.len() {
            table.defaults.clone_from(&insert.defaults);
        }
        let table = Arc::new(table);
        let given = |at: &usize| insert.columns.contains(at);
        let is_generated = |at: &usize| table.generated.iter().any(|(generated, _)| generated == at);
        let defaulted = (0..insert.table.columns.len()).filter(|at| !given(at) && !is_generated(at)).collect();
        let values = match &insert.source {
            InsertSource::Values(rows) => Some(rows.clone()),
            InsertSource::Defaults => Some(vec![Vec::new()]),
            InsertSource::Query(_) => None,
        };
        let members = insert.members.as_ref().filter(|members| members.are_partitions());
        let plan = Self {
            is_deferrable: false,
            system: insert.system,
            tree: members.map(|members| Tree::through_views(members, &insert.view_checks)),
            columns: insert.columns.clone(),
            defaulted,
            values,
            on_conflict: insert.on_conflict.clone(),
            returning: insert.returning.clone(),
            ctes: if insert.on_conflict.is_some() { insert.ctes.clone() } else { Vec::new() },
            condition: None,
            policies: [Checked::New, Checked::Existing, Checked::Resolved]
                .map(|kind| RowPolicies::new(insert_checks(insert, kind))),
            table,
        };
        Ok(Self { is_deferrable: crate::deferred_insert::is_deferrable(&plan), ..plan })
    }

    /// The same for the rows of the source for which a condition is true.
    pub fn of_rows(self, condition: Option<Expr>) -> Self {
        Self { is_deferrable: self.is_deferrable && condition.is_none(), condition, ..self }
    }

    /// Rows of a batch by the tables that they go to.
    fn shares(&self, rows: Vec<Vec<Datum>>, lines: &[u64], dml: &Dml<'_>) -> SqlResult<Vec<Share>> {
        match &self.tree {
            Some(tree) => dml.divide(tree, rows, lines),
            None => Ok(vec![Share { place: Place::itself(&self.table), rows, numbers: Vec::new() }]),
        }
    }

    /// Values of RETURNING over a row that was written.
    pub fn answer(&self, place: &Place, stored: Stored<'_>, dml: &Dml<'_>) -> SqlResult<Option<Vec<Datum>>> {
        let Some(returning) = &self.returning else { return Ok(None) };
        let old = stored.found.map(|found| place.named_row(found));
        let change = old.as_deref().map_or(Change::Inserted, Change::Updated);
        if self.tree.is_none() && self.system.is_empty() {
            return dml.returned_values(returning, stored.row, change).map(Some);
        }
        let mut row = place.named_row(stored.row);
        row.extend(place.table.system_values(self.system, stored, dml.eval)?);
        dml.returned_values(returning, &row, change).map(Some)
    }

    /// Positions of the columns that the source gives.
    pub fn columns(&self) -> &[usize] {
        &self.columns
    }
}

/// Takes rows and inserts them batch by batch.
pub struct Inserter {
    plan: Arc<InsertPlan>,
    rows: Vec<Vec<Datum>>,
    /// The lines of COPY data that they come from; empty for INSERT.
    lines: Vec<u64>,
    /// Of their values.
    bytes: usize,
    seen: crate::conflict::Proposed,
    /// Rows whose keys are in flight.
    pipelined: Vec<(Arc<TablePlan>, Vec<NewRow>)>,
    /// Rows were written without locks, and the next may come in larger batches.
    loads: bool,
    /// It writes nothing until it is [flushed](Self::flush).
    holds: bool,
    /// The statistics have counted its rows already.
    is_counted: bool,
    /// Checks put off to the end of the statement, and how many there may be before those that hold already are dropped.
    deferred: Vec<Deferred>,
    deferred_max: usize,
    pub written: Written,
}

impl Inserter {
    pub fn new(plan: Arc<InsertPlan>) -> Self {
        let (rows, lines, seen, pipelined, loads, deferred, written) = Default::default();
        Self {
            plan,
            rows,
            lines,
            bytes: 0,
            holds: false,
            is_counted: false,
            seen,
            pipelined,
            loads,
            deferred,
            deferred_max: DEFERRED_MAX,
            written,
        }
    }

    /// One that holds its first batch back, so that the caller can [redirect](Self::redirect) it if there are many rows.
    pub fn holding(plan: Arc<InsertPlan>) -> Self {
        Self { holds: true, ..Self::new(plan) }
    }

    pub fn holds_full_batch(&self) -> bool {
        self.holds && self.is_full(true)
    }

    fn is_full(&self, is_large: bool) -> bool {
        let (rows, bytes) = if is_large { (PIPELINED_ROWS, PIPELINED_BYTES) } else { (BATCH_ROWS, BATCH_BYTES) };
        self.rows.len() >= rows || self.bytes >= bytes
    }

    pub fn plan(&self) -> &Arc<InsertPlan> {
        &self.plan
    }

    /// Has it write to a table that differs from its plan's only in its storage.
    pub fn redirect(&mut self, table: Arc<TableDescriptor>) {
        Arc::make_mut(&mut Arc::make_mut(&mut self.plan).table).writer.table = table;
    }

    /// Adds a row of the source: values of `plan.columns`, already converted.
    pub async fn push(&mut self, values: Vec<Datum>, dml: &mut Dml<'_>) -> SqlResult<()> {
        self.push_line(values, 0, dml).await
    }

    /// The same for a line of COPY data, which errors then name.
    pub async fn push_line(&mut self, values: Vec<Datum>, line: u64, dml: &mut Dml<'_>) -> SqlResult<()> {
        let row = dml.new_row(&self.plan, values).map_err(|error| at_line(error, line))?;
        self.push_row(row, line, dml).await
    }

    /// The same for a [complete](Dml::new_row) row.
    pub(crate) async fn push_row(&mut self, row: Vec<Datum>, line: u64, dml: &mut Dml<'_>) -> SqlResult<()> {
        yield_point().await?;
        if let Some(condition) = &self.plan.condition
            && !dml.context().condition(condition, &row).map_err(|error| at_line(error, line))?
        {
            return Ok(());
        }
        if line > 0 {
            self.lines.push(line);
        }
        if self.add(row, dml) { Box::pin(self.flush(dml)).await } else { Ok(()) }
    }

    /// Answers whether it is time to flush.
    fn add(&mut self, row: Vec<Datum>, dml: &Dml<'_>) -> bool {
        self.bytes += row.iter().map(Datum::heap_bytes).sum::<usize>();
        self.rows.push(row);
        !self.holds && self.is_full(self.loads || dml.txn.is_large())
    }

    /// Writes what is there.
    #[boxed::future]
    pub async fn flush(&mut self, dml: &mut Dml<'_>) -> SqlResult<()> {
        if self.rows.is_empty() {
            return Ok(());
        }
        dml.cancel.check()?;
        let rows = std::mem::take(&mut self.rows);
        (self.bytes, self.holds) = (0, false);
        let (policies, table) = (&self.plan.policies[0], &self.plan.table.table().name);
        if !policies.is_empty() {
            for row in &rows {
                yield_point().await?;
                dml.check_policies(policies, (Checked::New, table), row, &mut self.written)?;
            }
        }
        match &self.plan.on_conflict {
            None => self.insert(rows, dml).await?,
            Some(_) => self.upsert(rows, dml).await?,
        }
        self.deferred.append(&mut dml.deferred);
        if self.deferred.len() > self.deferred_max {
            self.settle(dml).await?;
            self.deferred = dml.unmet(std::mem::take(&mut self.deferred)).await?;
            self.deferred_max = DEFERRED_MAX.max(2 * self.deferred.len());
        }
        dml.txn.relieve().await?;
        Ok(())
    }

    async fn upsert(&mut self, mut rows: Vec<Vec<Datum>>, dml: &mut Dml<'_>) -> SqlResult<()> {
        let (plan, mut ahead) = (self.plan.clone(), Lookahead::begin(dml.txn));
        for at in 0..rows.len() {
            let is_worth_it = |window: &Range<usize>| window.len() > 1 || !plan.table.outgoing.is_empty();
            if let Some(window) = ahead.due(dml.txn, at, rows.len()).filter(is_worth_it) {
                dml.take_kept_snapshot().await?;
                let mut prefetcher = Prefetcher::default();
                prefetcher.add_source(dml, &plan, &rows[window].iter().map(Vec::as_slice).collect::<Vec<_>>());
                prefetcher.lock(dml).await?;
            }
            let row = vec![std::mem::take(&mut rows[at])];
            let Some(Share { place, mut rows, .. }) = plan.shares(row, &[], dml)?.pop() else { continue };
            dml.insert_or_resolve(&plan, &place, rows.swap_remove(0), (&mut self.seen, &mut self.written)).await?;
        }
        ahead.end(dml.txn).await;
        Ok(())
    }

    async fn insert(&mut self, rows: Vec<Vec<Datum>>, dml: &mut Dml<'_>) -> SqlResult<()> {
        let plan = self.plan.clone();
        let lines = std::mem::take(&mut self.lines);
        let mut shares = plan.shares(rows, &lines, dml)?;
        let mut ready: Vec<(Arc<TablePlan>, Vec<NewRow>)> = Vec::with_capacity(shares.len());
        for share in &mut shares {
            let table = &share.place.table;
            let numbers = &share.numbers;
            let line = |at: usize| lines.get(numbers.get(at).copied().unwrap_or(at)).copied().unwrap_or(0);
            let rows = table.writer.prepare_lines(std::mem::take(&mut share.rows), line, &dml.write_env()).await?;
            for new in &rows {
                table.check_place(&new.row, &dml.context()).map_err(|error| at_line(error, new.line))?;
            }
            ready.push((Arc::clone(table), rows));
        }
        if !self.is_counted {
            ready.iter().for_each(|(table, rows)| table.writer.count_inserted(rows.len(), &dml.context()));
        }
        // Rows that are compared with others are written one after the other.
        let compares = ready.iter().any(|(table, _)| table.writer.compares_rows());
        let is_pipelined = !compares && self.write_ahead(&ready, dml).await?;
        let (ahead, mut answers) = (Lookahead::begin(dml.txn), Vec::new());
        if !is_pipelined && (ready.len() > 1 || ready.iter().any(|(table, _)| !table.outgoing.is_empty())) {
            let tables: Vec<_> = ready.iter().map(|(table, rows)| (&**table, rows.as_slice())).collect();
            dml.prefetch_new(&tables).await?;
        }
        for (share, (table, rows)) in shares.iter().zip(&ready) {
            if is_pipelined {
                rows.iter().try_for_each(|new| table.writer.check_shown(&new.row, &dml.context()))?;
            } else {
                table.writer.insert(rows, &mut dml.write_env()).await?;
            }
            if !table.outgoing.is_empty() {
                let values: Vec<&[Datum]> = rows.iter().map(|new| new.row.as_slice()).collect();
                Box::pin(dml.check_parents(table, &values, None)).await?;
            }
            self.written.count += rows.len() as u64;
            for (at, new) in rows.iter().enumerate().filter(|_| plan.returning.is_some()) {
                yield_point().await?;
                let number = share.numbers.get(at).copied().unwrap_or(at);
                let stored = Stored { key: &new.key, row: &new.row, found: None };
                answers.extend(plan.answer(&share.place, stored, dml)?.map(|answer| (number, answer)));
            }
        }
        ahead.end(dml.txn).await;
        record(&shares, &ready, dml)?;
        // They come as the rows came, whatever tables these went to.
        answers.sort_by_key(|(number, _)| *number);
        self.written.returned.extend(answers.into_iter().map(|(_, answer)| answer));
        if is_pipelined {
            self.pipelined = ready;
        }
        Ok(())
    }

    /// Begins to write many rows without locking them first: loads them where all of their tables are this transaction's own, and
    /// pipelines their keys otherwise. Answers false where they have to be written the usual way.
    async fn write_ahead(&mut self, ready: &[(Arc<TablePlan>, Vec<NewRow>)], dml: &mut Dml<'_>) -> SqlResult<bool> {
        let count = ready.iter().map(|(_, rows)| rows.len()).sum::<usize>();
        let may_load = (self.loads || count >= LOADED_MIN)
            && dml.txn.may_load()
            && ready.iter().all(|(table, _)| dml.own_storage.has(table.table()));
        // An intent is written once more when it is resolved: what fits into one commit is better off in the buffer.
        let may_pipeline = dml.txn.is_large() && count >= PIPELINED_ROWS_MIN;
        if !may_load && !may_pipeline {
            if !self.pipelined.is_empty() {
                self.settle(dml).await?;
            }
            return Ok(false);
        }
        let mut keys = Vec::new();
        for (table, rows) in ready {
            keys.extend(table.writer.new_keys(rows, dml.client)?);
        }
        self.settle(dml).await?;
        if may_load {
            for (table, _) in ready {
                Box::pin(dml.own_storage.note(dml.txn, catalog_store::dropped(table.table())?)).await?;
            }
            if Box::pin(dml.txn.load(&mut keys)).await? {
                self.loads = true;
                return Ok(true);
            }
        }
        Ok(may_pipeline && Box::pin(dml.txn.pipeline_insert(keys)).await?)
    }

    /// Writes what is left and waits for it. Its checks for the end of the statement stay with `dml`.
    pub(crate) async fn finish(mut self, dml: &mut Dml<'_>) -> SqlResult<Written> {
        self.flush(dml).await?;
        self.settle(dml).await?;
        dml.deferred.append(&mut self.deferred);
        Ok(self.written)
    }

    /// Waits for the keys that are in flight. Where one was not free, the rows are inserted the usual way.
    async fn settle(&mut self, dml: &mut Dml<'_>) -> SqlResult<()> {
        let pipelined = std::mem::take(&mut self.pipelined);
        if !dml.txn.settle_pipelined().await? {
            for (table, rows) in pipelined {
                Box::pin(table.writer.insert(&rows, &mut dml.write_env())).await?;
            }
        }
        Ok(())
    }
}

/// Records the rows of a batch for the change feed as they came, whatever tables they went to.
fn record(shares: &[Share], ready: &[(Arc<TablePlan>, Vec<NewRow>)], dml: &mut Dml<'_>) -> SqlResult<()> {
    let mut recorded = Vec::new();
    for (share, (table, rows)) in shares.iter().zip(ready).filter(|(_, (table, _))| table.table().journaled) {
        let number = |at: usize| share.numbers.get(at).copied().unwrap_or(at);
        recorded.extend(rows.iter().enumerate().map(|(at, new)| (number(at), table, new)));
    }
    recorded.sort_by_key(|(number, ..)| *number);
    recorded.into_iter().try_for_each(|(_, table, new)| table.writer.record_inserted(new, dml.txn, dml.eval))
}

impl Dml<'_> {
    /// INSERT … VALUES.
    pub async fn insert_values(&mut self, plan: &Arc<InsertPlan>) -> SqlResult<Written> {
        let mut inserter = Inserter::new(plan.clone());
        for exprs in plan.values.iter().flatten() {
            inserter.push(self.given_values(plan, exprs)?, self).await?;
        }
        self.finish_insert(inserter).await
    }

    /// One row of VALUES.
    pub(crate) fn given_values(&self, plan: &InsertPlan, exprs: &[Expr]) -> SqlResult<Vec<Datum>> {
        let value = |(expr, column): (&Expr, &usize)| match expr {
            Expr::Default => self.default_of(&plan.table, *column),
            expr => self.context().value(expr, &[]),
        };
        exprs.iter().zip(&plan.columns).map(value).collect()
    }

    /// Inserts rows, and checks their parents.
    pub(crate) async fn write_new(&mut self, table: &TablePlan, rows: &[NewRow]) -> SqlResult<()> {
        let ahead = Lookahead::begin(self.txn);
        if !table.outgoing.is_empty() {
            self.prefetch_new(&[(table, rows)]).await?;
        }
        table.writer.insert(rows, &mut self.write_env()).await?;
        table.writer.note_inserted(rows, &mut self.write_env())?;
        let values: Vec<&[Datum]> = rows.iter().map(|new| new.row.as_slice()).collect();
        self.check_parents(table, &values, None).await?;
        ahead.end(self.txn).await;
        Ok(())
    }

    /// Locks the keys and the parents of new rows together.
    #[boxed::future]
    async fn prefetch_new(&mut self, tables: &[(&TablePlan, &[NewRow])]) -> SqlResult<()> {
        let mut prefetcher = Prefetcher::default();
        for (table, rows) in tables {
            // That may wait, which would end the prefetch.
            table.writer.share_if_keyless(rows, &mut self.write_env()).await?;
            prefetcher.add_new(self, table, rows);
        }
        prefetcher.lock(self).await
    }

    /// Inserts the rows that were [redirected](Inserter::redirect) after all, and gives up the storage that they went to.
    #[boxed::future]
    pub async fn insert_staged(&mut self, plan: Arc<InsertPlan>, staged: &TableDescriptor) -> SqlResult<()> {
        let table = Arc::clone(&plan.table);
        let mut inserter = Inserter { is_counted: true, ..Inserter::new(plan) };
        let mut scanner = TableScanner::new(self.txn, staged, table.decoder.columns()).await?;
        while let Some(rows) = scanner.next(self.txn).await? {
            for (_, value) in rows {
                if inserter.add(table.decoder.decode(&value)?, self) {
                    inserter.flush(self).await?;
                }
            }
        }
        let count = self.finish_insert(inserter).await?.count;
        if let Some(host) = &self.eval.host {
            host.count_changes(change_key(table.table()), RelationUse::Inserted, count);
        }
        let (key, note) = catalog_store::dropped(staged)?;
        self.txn.put_guarded(key, note);
        Ok(())
    }

    /// The end of an INSERT: what is left, and checks put off to now.
    pub async fn finish_insert(&mut self, inserter: Inserter) -> SqlResult<Written> {
        let written = inserter.finish(self).await?;
        self.run_deferred().await?;
        Ok(written)
    }

    /// Keeps what RETURNING answers for a row that was written.
    pub fn returned_by(
        &self,
        plan: &InsertPlan,
        (place, row): (&Place, &[Datum]),
        found: Option<&[Datum]>,
        written: &mut Written,
    ) -> SqlResult<()> {
        written.returned.extend(plan.answer(place, Stored { key: &Bytes::new(), row, found }, self)?);
        Ok(())
    }

    pub(crate) fn default_of(&self, plan: &TablePlan, column: usize) -> SqlResult<Datum> {
        self.context().value(&plan.defaults[column], &[])
    }

    /// The table's row from a row of the source.
    pub(crate) fn new_row(&self, plan: &InsertPlan, values: Vec<Datum>) -> SqlResult<Vec<Datum>> {
        let columns = plan.table.table().columns.len();
        let mut row = values;
        if row.len() != columns || !plan.columns.iter().copied().eq(0..columns) {
            let given = std::mem::replace(&mut row, vec![Datum::Null; columns]);
            plan.columns.iter().zip(given).for_each(|(column, value)| row[*column] = value);
        }
        for column in &plan.defaulted {
            row[*column] = self.default_of(&plan.table, *column)?;
        }
        if plan.tree.is_none() {
            plan.table.generate(&mut row, &self.context())?;
        }
        Ok(row)
    }
}
