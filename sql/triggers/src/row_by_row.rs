//! UPDATE whose new values call VOLATILE routines. Such a routine sees what its statement has changed so far, so each row is
//! written before the values of the next one are computed.

use access::eval::Over;
use catalog::Volatility;
use dml::{
    Written,
    source_queries::{rows_of_update, update_change},
};
use plan::{Expr, Update, walk::any};
use sql_error::SqlResult;

use crate::{At, Executor, Triggered, change::Wanted};

/// Whether new values depend on what the statement has changed before.
pub(crate) fn needs_row_by_row(update: &Update) -> bool {
    // What WITH names is known to the whole statement only.
    update.ctes.is_empty() && update.assignments.iter().any(|(_, value)| any(value, &mut calls_volatile))
}

fn calls_volatile(node: &Expr) -> bool {
    matches!(node, Expr::Routine(call) if call.volatility() == Volatility::Volatile)
}

impl Executor<'_> {
    /// Changes the rows one after the other.
    pub(crate) async fn update_row_by_row(
        &mut self,
        (triggered, update): (&Triggered, &Update),
        columns: &[usize],
        wanted: Wanted<'_>,
        at: At<'_>,
    ) -> SqlResult<Written> {
        let plan = &triggered.table.plan;
        let mode = update_change(update).lock();
        let query = (&rows_of_update(update), update.target.reference);
        let rows = self.host.lock_rows(query, mode, at.params).await?;
        let mut written = Written::default();
        for mut row in rows {
            self.host.check_cancelled()?;
            let mut new = Vec::with_capacity(columns.len());
            for (column, value) in &update.assignments {
                let value = if matches!(value, Expr::Default) { &plan.defaults[*column] } else { value };
                new.push(self.host.evaluate(value, Over { row: &row.values, params: at.params, eval: at.eval }).await?);
            }
            row.values.append(&mut new);
            for share in self.shares(triggered, vec![row], columns, at).await? {
                self.change_found(share, wanted, at, &mut written).await?;
            }
        }
        Ok(written)
    }
}
