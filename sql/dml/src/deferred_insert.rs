//! An INSERT whose rows are computed and checked now, and locked and written later together with those of the next ones.

use std::sync::Arc;

use access::rows::NewRow;
use plan::Expr;
use sql_error::SqlResult;
use types::Datum;

use crate::{Dml, InsertPlan, Place, Prefetcher, Stored, TablePlan, Written, prefetch::share_relation};

/// Rows of a statement beyond which it fills a round trip by itself.
const ROWS_MAX: usize = 256;

/// Rows that are yet to be checked for their unique and foreign keys, and written.
pub struct DeferredInsert {
    table: Arc<TablePlan>,
    rows: Vec<NewRow>,
}

/// Whether an INSERT can be answered from its values alone, unless it fails.
pub(crate) fn is_deferrable(plan: &InsertPlan) -> bool {
    let Some(values) = plan.values.as_ref().filter(|values| values.len() <= ROWS_MAX) else { return false };
    let table = &plan.table;
    let returned = plan.returning.iter().flat_map(|returning| &returning.exprs);
    let mut computed = values.iter().flatten().chain(&table.defaults).chain(returned);
    plan.on_conflict.is_none()
        && plan.tree.is_none()
        && plan.policies.iter().all(|policies| policies.is_empty())
        && table.outgoing.iter().all(|foreign| !foreign.parent.family.is_partitioned())
        && !computed.any(has_outside_effects)
}

/// Such a call must not be made if an earlier statement fails, and others may expect that statement's rows to be locked by then.
fn has_outside_effects(expr: &Expr) -> bool {
    plan::walk::any(
        expr,
        &mut |node| matches!(node, Expr::Call { function, .. } if functions::has_outside_effects(function.name) || function.is_of_transaction()),
    )
}

impl DeferredInsert {
    /// Computes the rows of a [deferrable](InsertPlan::is_deferrable) statement, and its answer.
    #[boxed::future]
    pub async fn new(dml: &mut Dml<'_>, plan: &InsertPlan) -> SqlResult<(Self, Written)> {
        let (table, mut rows) = (Arc::clone(&plan.table), Vec::new());
        for exprs in plan.values.iter().flatten() {
            rows.push(dml.new_row(plan, dml.given_values(plan, exprs)?)?);
        }
        let rows = table.writer.prepare(rows, &dml.write_env()).await?;
        let (place, mut written) = (Place::itself(&table), Written { count: rows.len() as u64, ..Written::default() });
        for new in &rows {
            table.check_place(&new.row, &dml.context())?;
            written.returned.extend(plan.answer(&place, Stored { key: &new.key, row: &new.row, found: None }, dml)?);
        }
        // So that the tables stay as the plan has them until the rows are written.
        for foreign in &table.outgoing {
            if !dml.waits(foreign) && !share_relation(dml, foreign) {
                dml.lock_related(&foreign.parent, proto::ObjectMode::RowShare).await?;
            }
        }
        table.writer.share_if_keyless(&rows, &mut dml.write_env()).await?;
        Ok((Self { table, rows }, written))
    }

    /// Whether a newer plan of its statement takes the same rows.
    pub fn fits(&self, plan: &InsertPlan) -> bool {
        let (old, new) = (self.table.table(), plan.table.table());
        old.oid == new.oid && old.columns.iter().map(|column| column.id).eq(new.columns.iter().map(|column| column.id))
    }

    /// Goes by a plan that [fits](Self::fits).
    #[boxed::future]
    pub async fn replan(&mut self, dml: &mut Dml<'_>, plan: &InsertPlan) -> SqlResult<()> {
        self.table = Arc::clone(&plan.table);
        let rows = std::mem::take(&mut self.rows).into_iter().map(|new| new.row).collect();
        self.rows = self.table.writer.prepare(rows, &dml.write_env()).await?;
        self.table.writer.share_if_keyless(&self.rows, &mut dml.write_env()).await
    }

    /// About what it holds.
    pub fn bytes(&self) -> usize {
        self.rows.iter().flat_map(|new| &new.row).map(|value| size_of::<Datum>() + value.heap_bytes()).sum()
    }

    pub fn add_locks(&self, dml: &mut Dml<'_>, prefetcher: &mut Prefetcher) {
        prefetcher.add_new(dml, &self.table, &self.rows);
    }

    /// Does what is left of the statement, whatever statement is running now.
    #[boxed::future]
    pub async fn write(&self, dml: &mut Dml<'_>) -> SqlResult<()> {
        let running = dml.deferral.interrupt();
        let written = match dml.write_new(&self.table, &self.rows).await {
            Ok(()) => dml.run_deferred().await,
            failed => failed,
        };
        dml.deferral.resume(running);
        written
    }
}
