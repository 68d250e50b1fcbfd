//! UPDATE.

use std::sync::Arc;

use access::rows::{RowChange, take_batch, yield_point};
use bytes::Bytes;
use catalog::{Catalog, ColumnId};
use functions::EvalContext;
use kv::{Lookahead, PipelinedFlushes};
use optimizer::expr::is_volatile;
use plan::{Expr, Returning, TableScan, Update};
use proto::kv::{LockMode, WaitPolicy};
use query::SpillQueue;
use sql_error::SqlResult;
use types::Datum;

use crate::{
    Change, Checked, Dml, Prefetcher, RowPolicies, TablePlan, Written,
    actions::ParentRow,
    candidates::Candidates,
    target::{Candidate, LockRequest, TargetPlan, TargetRow},
    wanted::{assigned_columns, column_ids, returned_columns},
};

/// An UPDATE of one table ready to run.
#[derive(Clone, Debug)]
pub struct UpdatePlan {
    pub table: Arc<TablePlan>,
    pub target: TargetPlan,
    pub assignments: Vec<(usize, Expr)>,
    returning: Option<Returning>,
    policies: RowPolicies,
    /// How rows are locked at first. The writer strengthens the locks of those whose keys change.
    pub lock: LockMode,
    /// The assignments to columns that a foreign key could refer to, if they may leave the values as they are.
    key_assignments: Vec<(usize, Expr)>,
    /// Rows may move to where the walk has yet to come, so all are found before the first is written.
    moves: bool,
    /// A row may get the key that another candidate had at the snapshot, so all are locked before the first is written.
    pub(crate) changes_key: bool,
    /// A constraint may look at rows or entries that the statement has written before.
    reads_own_writes: bool,
    /// The columns that it reads.
    wanted: Vec<ColumnId>,
}

impl UpdatePlan {
    pub fn new(update: &Update, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        let table = Arc::new(TablePlan::new(&update.target.table, catalog, eval)?.through_views(&update.view_checks));
        let (assignments, returning) = (update.assignments.clone(), update.returning.clone());
        let mut plan = Self::of_table(table, &update.target, assignments, update.condition.as_ref(), returning)?;
        plan.policies = RowPolicies::new(&update.row_checks);
        let descriptor = &update.target.table;
        plan.wanted.extend(column_ids(descriptor, plan.policies.columns(descriptor.columns.len())));
        Ok(plan)
    }

    /// Assigns values to columns of the rows for which a condition holds. No policies are asked.
    pub(crate) fn of_table(
        table: Arc<TablePlan>,
        scan: &TableScan,
        assignments: Vec<(usize, Expr)>,
        condition: Option<&Expr>,
        returning: Option<Returning>,
    ) -> SqlResult<Self> {
        let descriptor = table.table().clone();
        let assigned = |position: Option<usize>| {
            position.is_some_and(|position| {
                let direct = assignments.iter().any(|(column, _)| *column == position);
                direct || table.generated.iter().any(|(generated, _)| *generated == position)
            })
        };
        let touches = |index: &catalog::IndexDescriptor| {
            index.columns.iter().any(|column| assigned(descriptor.position(column.column)))
        };
        let is_key = |(column, _): &&(usize, Expr)| table.writer.key_columns().contains(column);
        let mut key_assignments: Vec<(usize, Expr)> = assignments.iter().filter(is_key).cloned().collect();
        let mut lock = LockMode::NoKeyUpdate;
        if key_assignments.iter().any(|(_, value)| matches!(value, Expr::Default) || is_volatile(value)) {
            (lock, key_assignments) = (LockMode::Update, Vec::new());
        }
        let target = TargetPlan::new(scan, condition)?;
        let walked = |index: &catalog::IndexDescriptor| index.has_expressions() || touches(index);
        let changes_key = touches(descriptor.primary());
        let moves = changes_key || target.walked_indexes().any(walked);
        let is_checked =
            |index: &catalog::IndexDescriptor| index.unique && (walked(index) || index.predicate.is_some());
        // Without a change of a unique key, no foreign key acts and no parent comes or goes.
        let reads_own_writes = changes_key || descriptor.indexes.iter().any(is_checked) || table.writer.compares_rows();
        let read = [table.read_by_assignments(&assignments), returned_columns(returning.as_ref())].concat();
        let wanted = target.wanted(read);
        Ok(Self {
            table,
            target,
            assignments,
            returning,
            policies: RowPolicies::default(),
            lock,
            key_assignments,
            moves,
            changes_key,
            reads_own_writes,
            wanted,
        })
    }
}

impl Dml<'_> {
    /// UPDATE of one table.
    pub async fn update(&mut self, plan: &UpdatePlan) -> SqlResult<Written> {
        let mut written = Written::default();
        self.update_all(plan, &mut written).await?;
        self.run_deferred().await?;
        Ok(written)
    }

    /// The same without the checks that wait for the end of the statement.
    pub(crate) async fn update_all(&mut self, plan: &UpdatePlan, written: &mut Written) -> SqlResult<()> {
        let lock = LockRequest::waiting(plan.lock);
        if plan.target.is_point() {
            let row = match plan.key_assignments.is_empty() {
                true => self.point(&plan.target, &plan.wanted, lock).await?,
                false => self.point_with_keys(plan).await?,
            };
            return self.update_batch(plan, row.into_iter().collect(), written).await;
        }
        self.update_many(plan, written).await
    }

    #[boxed::future]
    async fn update_many(&mut self, plan: &UpdatePlan, written: &mut Written) -> SqlResult<()> {
        let lock = LockRequest::waiting(plan.lock);
        let mut walk = Candidates::begin(self, &plan.target, &plan.wanted).await?;
        let (mut batches, mut later) = (SpillQueue::default(), SpillQueue::default());
        let mut flushes = PipelinedFlushes::begin(self.txn, plan.reads_own_writes);
        while let Some(rows) = walk.next(self).await? {
            if plan.moves {
                batches.push(rows, self.queries)?;
                continue;
            }
            self.update_candidates(plan, rows, &mut later, written).await?;
            if flushes.relieve(self.txn).await? {
                walk.read_ahead(self.txn);
            }
        }
        while let Some(rows) = batches.pop()? {
            self.update_candidates(plan, rows, &mut later, written).await?;
            flushes.relieve(self.txn).await?;
        }
        flushes.finish(self.txn).await?;
        while let Some(mut left) = later.pop_batch()? {
            while !left.is_empty() {
                let rows =
                    self.locked_rows(&plan.target, &plan.wanted, &take_batch(&mut left, &plan.wanted), lock).await?;
                self.update_batch(plan, rows, written).await?;
                self.txn.relieve().await?;
            }
        }
        Ok(())
    }

    /// The one row of an UPDATE that may change its keys. If it does, it waits for the stronger lock without holding the weaker
    /// one: whoever has just checked a child against the row may want to update it too. If it need not wait, it keeps its turn.
    #[boxed::future]
    async fn point_with_keys(&mut self, plan: &UpdatePlan) -> SqlResult<Option<TargetRow>> {
        let before = self.txn.savepoint();
        let mut row = self.point_for(&plan.target, &plan.wanted, LockRequest::waiting(plan.lock), Some(plan)).await?;
        let at_once = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Skip, timeout_ms: 0 };
        if let Some((key, old)) = &row
            && self.changes_key(plan, old)?
            && !self.txn.lock(std::slice::from_ref(key), at_once).await?.iter().all(|row| row.locked)
        {
            self.txn.release_locks_since(before, |_| false).await;
            row = self.point(&plan.target, &plan.wanted, LockRequest::waiting(LockMode::Update)).await?;
        }
        self.txn.release(before);
        Ok(row)
    }

    /// Whether it changes a column of this row that a foreign key could refer to.
    pub(crate) fn changes_key(&self, plan: &UpdatePlan, old: &[Datum]) -> SqlResult<bool> {
        Ok(plan.table.writer.changes_key(old, &self.with_assignments(&plan.table, &plan.key_assignments, old, old)?))
    }

    /// Locks candidates and changes them, but for those that it puts to `later`.
    async fn update_candidates(
        &mut self,
        plan: &UpdatePlan,
        rows: Vec<Candidate>,
        later: &mut SpillQueue<Candidate>,
        written: &mut Written,
    ) -> SqlResult<()> {
        let lock = LockRequest::waiting(plan.lock);
        if plan.changes_key {
            return self.lock_for_later(rows, lock, later).await;
        }
        let rows = self.lock_candidates(&plan.target, &plan.wanted, rows, lock, later).await?;
        self.update_batch(plan, rows, written).await
    }

    async fn update_batch(&mut self, plan: &UpdatePlan, rows: Vec<TargetRow>, written: &mut Written) -> SqlResult<()> {
        let generated = plan.table.outdated(&assigned_columns(&plan.assignments));
        let mut changes = Vec::with_capacity(rows.len());
        for (key, old) in rows {
            yield_point().await?;
            let mut new = self.with_assignments(&plan.table, &plan.assignments, &old, &old)?;
            self.regenerate(&generated, &mut new)?;
            let table = &plan.table.table().name;
            self.check_policies(&plan.policies, (Checked::New, table), &new, written)?;
            if self.fails_unread(&plan.table, &new) {
                self.fill_unread(&plan.table, &key, &mut new).await?;
            }
            changes.push((key, old, new));
        }
        let returned: Vec<_> = match &plan.returning {
            Some(returning) => {
                changes.iter().map(|(_, old, new)| (returning.versions.map(|_| old.clone()), new.clone())).collect()
            }
            None => Vec::new(),
        };
        written.count += changes.len() as u64;
        self.update_rows(&plan.table, changes).await?;
        for (old, new) in returned {
            self.returned(plan.returning.as_ref(), &new, Change::Updated(&old.unwrap_or_default()), written)?;
        }
        Ok(())
    }

    /// A row after assignments, which are computed over `input`.
    pub(crate) fn assigned(
        &self,
        plan: &TablePlan,
        assignments: &[(usize, Expr)],
        old: &[Datum],
        input: &[Datum],
    ) -> SqlResult<Vec<Datum>> {
        let mut row = self.with_assignments(plan, assignments, old, input)?;
        plan.generate(&mut row, &self.context())?;
        Ok(row)
    }

    /// The same before generated columns are computed.
    fn with_assignments(
        &self,
        plan: &TablePlan,
        assignments: &[(usize, Expr)],
        old: &[Datum],
        input: &[Datum],
    ) -> SqlResult<Vec<Datum>> {
        let context = self.context();
        let mut row = old.to_vec();
        for (column, expr) in assignments {
            row[*column] = match expr {
                Expr::Default => self.default_of(plan, *column)?,
                expr => context.value(expr, input)?,
            };
        }
        Ok(row)
    }

    /// Replaces locked rows (key, old, new) and follows foreign keys in both directions.
    #[boxed::future]
    pub async fn update_rows(&mut self, plan: &TablePlan, rows: Vec<(Bytes, Vec<Datum>, Vec<Datum>)>) -> SqlResult<()> {
        let context = self.context();
        let mut changes = Vec::with_capacity(rows.len());
        for (key, old, new) in rows {
            yield_point().await?;
            plan.check_place(&new, &context)?;
            plan.writer.check(&new, &context)?;
            changes.push(RowChange { key, old, new });
        }
        let ahead = Lookahead::begin(self.txn);
        if changes.len() > 1 {
            let mut prefetcher = Prefetcher::default();
            for change in &changes {
                plan.writer.want_for_update(change, &context, &mut prefetcher.locks);
                prefetcher.add_parents(self, plan, &change.new, Some(&change.old));
            }
            prefetcher.lock(self).await?;
        }
        plan.writer.update(&changes, &mut self.write_env()).await?;
        let context = self.context();
        changes.iter().try_for_each(|change| plan.writer.check_shown(&change.new, &context))?;
        if !plan.outgoing.is_empty() {
            let news: Vec<&[Datum]> = changes.iter().map(|change| change.new.as_slice()).collect();
            let olds: Vec<&[Datum]> = changes.iter().map(|change| change.old.as_slice()).collect();
            Box::pin(self.check_parents(plan, &news, Some(&olds))).await?;
        }
        ahead.end(self.txn).await;
        if !plan.incoming.is_empty() {
            let changed: Vec<ParentRow<'_>> =
                changes.iter().map(|change| (&change.old[..], Some(&change.new[..]))).collect();
            self.follow_keys(&plan.incoming, &changed).await?;
        }
        Ok(())
    }
}
