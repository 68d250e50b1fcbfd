//! UPDATE whose new values call VOLATILE routines. Such a routine sees what its statement has changed so far, so each row is
//! written before the values of the next one are computed.

use catalog::Volatility;
use dml::JoinedRow;
use futures::future::BoxFuture;
use plan::{Expr, Update, walk::any};
use sql_error::SqlResult;

use crate::{Host, RowConsumer, change::Changing};

/// Whether new values depend on what the statement has changed before.
pub(crate) fn needs_row_by_row(update: &Update) -> bool {
    // What WITH names is known to the whole statement only.
    update.ctes.is_empty() && update.assignments.iter().any(|(_, value)| any(value, &mut calls_volatile))
}

fn calls_volatile(node: &Expr) -> bool {
    matches!(node, Expr::Routine(call) if call.volatility() == Volatility::Volatile)
}

/// Computes the new values of rows, and changes them one after the other.
pub(crate) struct RowByRow<'r, 'c> {
    pub(crate) update: &'r Update,
    pub(crate) changing: &'r mut Changing<'c>,
}

impl RowConsumer<JoinedRow> for RowByRow<'_, '_> {
    fn take<'s>(&'s mut self, host: &'s mut dyn Host, rows: Vec<JoinedRow>) -> BoxFuture<'s, SqlResult<()>> {
        Box::pin(async move {
            let (plan, at) = (&self.changing.triggered.table.plan, self.changing.at);
            for mut row in rows {
                host.check_cancelled()?;
                let mut new = Vec::with_capacity(self.update.assignments.len());
                for (column, value) in &self.update.assignments {
                    let value = if matches!(value, Expr::Default) { &plan.defaults[*column] } else { value };
                    new.push(host.evaluate(value, at.over(&row.values)).await?);
                }
                row.values.append(&mut new);
                self.changing.take(host, vec![row]).await?;
            }
            Ok(())
        })
    }
}
