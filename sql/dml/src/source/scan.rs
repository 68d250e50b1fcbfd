//! The rows of an UPDATE or DELETE that needs no query: one by its key, or those along an index or the table.
//!
//! A walk sees the transaction's own writes. So a row whose key another transaction has changed meanwhile is written after all others,
//! or the walk could meet it a second time.

use std::sync::OnceLock;

use access::{
    partitions,
    rows::{is_unchanged, take_batch},
};
use catalog::{ColumnId, IndexDescriptor, TriggerEvent};
use kv::PipelinedFlushes;
use optimizer::expr::is_volatile;
use plan::{Expr, TableScan};
use proto::kv::{LockMode, WaitPolicy};
use query::SpillQueue;
use settings::Shortcut;
use sql_error::SqlResult;
use types::Datum;

use super::candidates::Candidates;
use crate::{
    ChangePlan, Dml,
    locking::{Candidate, LockRequest, StoredRow, TargetPlan},
    pipeline::{Pipeline, Row},
    planning::Holder,
    write_log::already_modified,
};

#[derive(Debug)]
pub(crate) struct ScanSource {
    scan: TableScan,
    condition: Option<Expr>,
    /// One for each table that can hold rows, made when it may have some.
    tables: Vec<OnceLock<Scan>>,
}

/// The scan of one table.
#[derive(Debug)]
pub(crate) struct Scan {
    pub(crate) rows: TargetPlan,
    /// How rows are locked at first. The writer strengthens the locks of those whose keys change.
    pub(crate) lock: LockMode,
    holder: Holder,
    wanted: Vec<ColumnId>,
    /// The assignments to columns that a foreign key could refer to, if they may leave the values as they are.
    key_assignments: Vec<(usize, Expr)>,
    order: Order,
    /// A constraint or a routine may look at rows or entries that the statement has written before.
    reads_own_writes: bool,
}

/// How finding, locking and changing take turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    /// Each batch is locked and changed while the walk goes on.
    Pipelined,
    /// All rows are found first, since writes may land where the walk has yet to come.
    FindFirst,
    /// All are locked first too, since a row may get the key that another had at the snapshot.
    LockFirst,
}

impl ScanSource {
    pub(crate) fn new(scan: &TableScan, condition: Option<&Expr>) -> Self {
        let count = scan.members.as_ref().map_or(1, |members| members.tables.len());
        Self {
            scan: scan.clone(),
            condition: condition.cloned(),
            tables: (0..count).map(|_| OnceLock::new()).collect(),
        }
    }

    pub(super) fn prepare(&mut self, plan: &ChangePlan) -> SqlResult<()> {
        if self.scan.members.is_none() {
            self.tables[0] = Scan::new(plan, None, TargetPlan::new(&self.scan, self.condition.as_ref())?).into();
        }
        Ok(())
    }

    pub(crate) fn of_one_table(&self) -> Option<&Scan> {
        self.tables.first().filter(|_| self.scan.members.is_none())?.get()
    }

    pub(super) fn is_point(&self) -> bool {
        self.scan.members.is_none()
            && self.condition.as_ref().is_some_and(|condition| TargetPlan::names_key(&self.scan, condition))
    }

    pub(super) async fn drain(&self, pipeline: &mut Pipeline<'_>) -> SqlResult<()> {
        match self.of_one_table() {
            Some(scan) => scan.drain(pipeline).await,
            None => self.drain_members(pipeline).await,
        }
    }

    #[boxed::future]
    async fn drain_members(&self, pipeline: &mut Pipeline<'_>) -> SqlResult<()> {
        let (Some(members), plan, at) = (&self.scan.members, pipeline.plan, pipeline.at) else { return Ok(()) };
        for number in partitions::surviving(members, &Vec::from_iter(&self.condition), &at.context())? {
            let scan = match self.tables[number].get() {
                Some(known) => known,
                None => {
                    let member = &members.tables[number];
                    let condition = self.condition.as_ref().map(|condition| partitions::over_member(condition, member));
                    plan.target.bind(Some(number), at.catalog(), at.eval)?;
                    let scan = Scan::new(plan, Some(number), TargetPlan::new(&member.scan(), condition.as_ref())?);
                    self.tables[number].get_or_init(|| scan)
                }
            };
            scan.drain(pipeline).await?;
        }
        Ok(())
    }
}

impl Scan {
    fn new(plan: &ChangePlan, holder: Holder, mut rows: TargetPlan) -> Self {
        let (action, table) = (&plan.actions[0], plan.target.table(holder));
        let (descriptor, is_update) = (table.descriptor(), action.event == TriggerEvent::Update);
        let changed = if is_update {
            table.with_outdated(&plan.target.own_columns(holder, &action.assigned))
        } else {
            Vec::new()
        };
        let touches = |index: &IndexDescriptor| {
            index.columns.iter().filter_map(|key| descriptor.position(key.column)).any(|at| changed.contains(&at))
        };
        let may_change = |index: &IndexDescriptor| is_update && (index.has_expressions() || touches(index));
        let is_checked =
            |index: &IndexDescriptor| index.unique && is_update && (may_change(index) || index.predicate.is_some());
        let own = |(column, value): (&usize, &Expr)| {
            let value = plan
                .target
                .member(holder)
                .map_or_else(|| value.clone(), |member| partitions::over_member(value, member));
            (plan.target.own_column(holder, *column), value)
        };
        let assignments = action.computed.columns.iter().zip(&action.computed.values.list).map(own);
        let mut key_assignments: Vec<_> =
            assignments.filter(|(column, _)| table.writer.key_columns().contains(column)).collect();
        let mut lock = LockMode::NoKeyUpdate;
        if !is_update || key_assignments.iter().any(|(_, value)| is_volatile(value)) {
            (lock, key_assignments) = (LockMode::Update, Vec::new());
        }
        rows.discards_rows = !is_update && !descriptor.journaled;
        let runs_code = plan.traits.effects.runs;
        let order = match () {
            () if touches(descriptor.primary()) => Order::LockFirst,
            () if runs_code || rows.walked_indexes().any(may_change) => Order::FindFirst,
            () => Order::Pipelined,
        };
        let reads_own_writes = runs_code
            || order == Order::LockFirst
            || descriptor.indexes.iter().any(is_checked)
            || table.writer.compares_rows()
            || !plan.shortcuts.allow(Shortcut::BulkWrites);
        Self {
            wanted: rows.wanted(plan.read_columns(action, holder)),
            rows,
            lock,
            holder,
            key_assignments,
            order,
            reads_own_writes,
        }
    }

    async fn drain(&self, pipeline: &mut Pipeline<'_>) -> SqlResult<()> {
        if !self.rows.is_point() {
            return self.walk(pipeline).await;
        }
        let mut dml = pipeline.storage();
        let row = match self.key_assignments.is_empty() {
            true => dml.point(&self.rows, &self.wanted, LockRequest::waiting(self.lock), None).await?,
            false => self.point_with_keys(&mut dml).await?,
        };
        let Some(row) = row else { return Ok(()) };
        pipeline.process(vec![Row::stored(self.holder, row)]).await
    }

    /// The one row of an UPDATE that may change its keys. If it does, it waits for the stronger lock without holding the weaker
    /// one: whoever has just checked a child against the row may want to update it too. If it need not wait, it keeps its turn.
    #[boxed::future]
    async fn point_with_keys(&self, dml: &mut Dml<'_>) -> SqlResult<Option<StoredRow>> {
        let (before, context) = (dml.txn.savepoint(), dml.context());
        let changes_key = |old: &[Datum]| {
            let changes = |(column, value): &(usize, Expr)| {
                SqlResult::Ok(!is_unchanged(&old[*column], &context.value(value, old)?))
            };
            self.key_assignments.iter().try_fold(false, |any, assignment| Ok(any || changes(assignment)?))
        };
        let mut row = dml.point(&self.rows, &self.wanted, LockRequest::waiting(self.lock), Some(&changes_key)).await?;
        let at_once = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Skip, timeout_ms: 0 };
        if let Some(found) = &row
            && changes_key(&found.values)?
            && !dml.txn.lock(std::slice::from_ref(&found.key), at_once).await?.iter().all(|row| row.locked)
        {
            dml.txn.release_locks_since(before, |_| false).await;
            row = dml.point(&self.rows, &self.wanted, LockRequest::waiting(LockMode::Update), None).await?;
        }
        dml.txn.release(before);
        Ok(row)
    }

    #[boxed::future]
    async fn walk(&self, pipeline: &mut Pipeline<'_>) -> SqlResult<()> {
        let mut walk = Candidates::begin(&mut pipeline.storage(), &self.rows, &self.wanted).await?;
        let (mut found, mut later) = (pipeline.spill_queue(), pipeline.spill_queue());
        let mut flushes = PipelinedFlushes::begin(pipeline.host.txn(), self.reads_own_writes);
        while let Some(rows) = walk.next(&mut pipeline.storage()).await? {
            if self.order != Order::Pipelined {
                found.extend(rows, pipeline.host.engine())?;
                continue;
            }
            self.lock_and_change(pipeline, rows, &mut later).await?;
            if flushes.relieve(pipeline.host.txn()).await? {
                walk.read_ahead(pipeline.host.txn());
            }
        }
        while let Some(mut rows) = found.pop_batch()? {
            while !rows.is_empty() {
                self.lock_and_change(pipeline, take_batch(&mut rows, &self.wanted), &mut later).await?;
                flushes.relieve(pipeline.host.txn()).await?;
            }
        }
        flushes.finish(pipeline.host.txn()).await?;
        while let Some(mut left) = later.pop_batch()? {
            while !left.is_empty() {
                let (rows, lock) = (take_batch(&mut left, &self.wanted), LockRequest::waiting(self.lock));
                self.check_unmodified(pipeline, &rows)?;
                let rows = pipeline.storage().locked_rows(&self.rows, &self.wanted, &rows, lock).await?;
                self.change(pipeline, rows).await?;
                pipeline.host.txn().relieve().await?;
            }
        }
        Ok(())
    }

    /// Locks candidates and changes them, but for those that it puts to `later`.
    async fn lock_and_change(
        &self,
        pipeline: &mut Pipeline<'_>,
        rows: Vec<Candidate>,
        later: &mut SpillQueue<Candidate>,
    ) -> SqlResult<()> {
        let lock = LockRequest::waiting(self.lock);
        if self.order == Order::LockFirst {
            return pipeline.storage().lock_for_later(rows, lock, later).await;
        }
        self.check_unmodified(pipeline, &rows)?;
        let rows = pipeline.storage().lock_candidates(&self.rows, &self.wanted, rows, lock, later).await?;
        self.change(pipeline, rows).await
    }

    /// Locking would take what a routine has written for a newer version, and leave the row out if that does not qualify.
    fn check_unmodified(&self, pipeline: &mut Pipeline<'_>, rows: &[Candidate]) -> SqlResult<()> {
        match pipeline.plan.traits.effects.runs && rows.iter().any(|(key, _)| pipeline.writer_of(key).is_some()) {
            true => Err(already_modified(pipeline.plan.actions[0].event == TriggerEvent::Delete)),
            false => Ok(()),
        }
    }

    async fn change(&self, pipeline: &mut Pipeline<'_>, rows: Vec<StoredRow>) -> SqlResult<()> {
        pipeline.process_all(rows.into_iter().map(|row| Row::stored(self.holder, row)).collect()).await
    }
}
