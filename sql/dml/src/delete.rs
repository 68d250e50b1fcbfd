//! DELETE.

use std::sync::Arc;

use access::rows::yield_point;
use catalog::{Catalog, ColumnId};
use functions::EvalContext;
use kv::PipelinedFlushes;
use plan::{Delete, Expr, Returning, TableScan};
use proto::kv::LockMode;
use query::SpillQueue;
use sql_error::SqlResult;

use crate::{
    Change, Dml, TablePlan, Written,
    actions::ParentRow,
    candidates::Candidates,
    target::{LockRequest, TargetPlan, TargetRow},
    wanted::returned_columns,
};

/// A DELETE from one table ready to run.
#[derive(Clone, Debug)]
pub struct DeletePlan {
    pub table: Arc<TablePlan>,
    pub target: TargetPlan,
    returning: Option<Returning>,
    /// The columns that it reads.
    wanted: Vec<ColumnId>,
}

impl DeletePlan {
    pub fn new(delete: &Delete, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        let table = Arc::new(TablePlan::new(&delete.target.table, catalog, eval)?);
        Self::of_table(table, &delete.target, delete.condition.as_ref(), delete.returning.clone())
    }

    /// Removes the rows for which a condition holds.
    pub(crate) fn of_table(
        table: Arc<TablePlan>,
        scan: &TableScan,
        condition: Option<&Expr>,
        returning: Option<Returning>,
    ) -> SqlResult<Self> {
        let target = TargetPlan::new(scan, condition)?;
        let wanted = target.wanted([table.read_by_delete(), returned_columns(returning.as_ref())].concat());
        Ok(Self { target, table, returning, wanted })
    }
}

impl Dml<'_> {
    /// DELETE from one table.
    pub async fn delete(&mut self, plan: &DeletePlan) -> SqlResult<Written> {
        let mut written = Written::default();
        self.delete_all(plan, &mut written).await?;
        self.run_deferred().await?;
        Ok(written)
    }

    /// The same without the checks that wait for the end of the statement.
    pub(crate) async fn delete_all(&mut self, plan: &DeletePlan, written: &mut Written) -> SqlResult<()> {
        let lock = LockRequest::waiting(LockMode::Update);
        if plan.target.is_point() {
            let row = self.point(&plan.target, &plan.wanted, lock).await?;
            return self.delete_batch(plan, row.into_iter().collect(), written).await;
        }
        let (mut walk, mut moved) = (Candidates::begin(self, &plan.target, &plan.wanted).await?, SpillQueue::default());
        let reads_own_writes = !plan.table.incoming.is_empty() || plan.table.writer.compares_rows();
        let mut flushes = PipelinedFlushes::begin(self.txn, reads_own_writes);
        while let Some(rows) = walk.next(self).await? {
            let rows = self.lock_candidates(&plan.target, &plan.wanted, rows, lock, &mut moved).await?;
            self.delete_batch(plan, rows, written).await?;
            if flushes.relieve(self.txn).await? {
                walk.read_ahead(self.txn);
            }
        }
        flushes.finish(self.txn).await?;
        while let Some(rows) = moved.pop_batch()? {
            let rows = self.locked_rows(&plan.target, &plan.wanted, &rows, lock).await?;
            self.delete_batch(plan, rows, written).await?;
        }
        Ok(())
    }

    async fn delete_batch(&mut self, plan: &DeletePlan, rows: Vec<TargetRow>, written: &mut Written) -> SqlResult<()> {
        written.count += rows.len() as u64;
        if plan.returning.is_some() {
            for (_, row) in &rows {
                yield_point().await?;
                self.returned(plan.returning.as_ref(), row, Change::Deleted, written)?;
            }
        }
        self.delete_rows(&plan.table, rows).await
    }

    /// Removes locked rows and follows foreign keys that refer to them.
    #[boxed::future]
    pub async fn delete_rows(&mut self, plan: &TablePlan, rows: Vec<TargetRow>) -> SqlResult<()> {
        plan.writer.delete(&rows, &mut self.write_env()).await?;
        if !plan.incoming.is_empty() {
            let gone: Vec<ParentRow<'_>> = rows.iter().map(|(_, row)| (row.as_slice(), None)).collect();
            self.follow_keys(&plan.incoming, &gone).await?;
        }
        Ok(())
    }
}
