//! The columns that a statement reads of its rows. Values of other columns that are stored out of line are not fetched: a
//! placeholder stands for them (`catalog::row::is_unread`), and the writer keeps their pointers.

use access::{eval, rows::read_expanded};
use bytes::Bytes;
use catalog::{ColumnId, TableDescriptor, row::is_unread};
use plan::{Expr, Returning};
use sql_error::SqlResult;
use types::Datum;

use crate::{Dml, TablePlan};

/// The numbers of the columns at some positions. System columns, which stand behind the table's own, are left out.
pub(crate) fn column_ids(table: &TableDescriptor, positions: impl IntoIterator<Item = usize>) -> Vec<ColumnId> {
    let mut ids: Vec<ColumnId> = positions.into_iter().filter_map(|at| Some(table.columns.get(at)?.id)).collect();
    ids.sort_unstable();
    ids.dedup();
    ids
}

/// Positions of the columns that get new values.
pub(crate) fn assigned_columns(assignments: &[(usize, Expr)]) -> Vec<usize> {
    assignments.iter().map(|(column, _)| *column).collect()
}

/// Positions of the columns that RETURNING reads.
pub(crate) fn returned_columns(returning: Option<&Returning>) -> Vec<usize> {
    let Some(Returning { exprs, versions, .. }) = returning else { return Vec::new() };
    exprs
        .iter()
        .flat_map(plan::visit::columns_of)
        .map(|at| versions.map_or(at, |versions| versions.column(at)))
        .collect()
}

impl TablePlan {
    /// Positions of the columns that are read to delete a row.
    pub(crate) fn read_by_delete(&self) -> Vec<usize> {
        let mut columns = self.writer.indexed_columns(&|_| true);
        columns.extend(self.incoming.iter().flat_map(|key| &key.referenced));
        columns
    }

    /// Positions of the columns that are read to assign some columns, apart from what the new values are computed from.
    pub(crate) fn read_by_update(&self, assigned: &[usize]) -> Vec<usize> {
        let (table, outdated) = (self.table(), self.outdated(assigned));
        let changed: Vec<usize> = assigned.iter().copied().chain(outdated.iter().map(|(at, _)| *at)).collect();
        let keys = &table.primary().columns;
        if keys.iter().filter_map(|key| table.position(key.column)).any(|at| changed.contains(&at)) {
            // Values move with their row.
            return (0..table.columns.len()).collect();
        }
        let mut columns = self.writer.indexed_columns(&|at| changed.contains(&at));
        columns.extend(self.writer.checked_columns());
        columns.extend(outdated.iter().flat_map(|(_, expr)| plan::visit::columns_of(expr)));
        columns.extend(self.guards.iter().flat_map(|guard| &guard.keys).flat_map(plan::visit::columns_of));
        columns.extend(self.outgoing.iter().flat_map(|key| &key.columns));
        columns.extend(self.incoming.iter().flat_map(|key| &key.referenced));
        // The writer compares them with their old values, which need not be written again if they are the same.
        columns.extend(changed);
        columns
    }

    /// The same with what the new values are computed from.
    pub(crate) fn read_by_assignments(&self, assignments: &[(usize, Expr)]) -> Vec<usize> {
        let mut columns = self.read_by_update(&assigned_columns(assignments));
        columns.extend(assignments.iter().flat_map(|(_, expr)| plan::visit::columns_of(expr)));
        columns
    }

    /// The generated columns that are assigned DEFAULT or computed from an assigned column. The others keep their values, which
    /// may have taken long to compute.
    pub(crate) fn outdated(&self, assigned: &[usize]) -> Vec<&(usize, Expr)> {
        let is_assigned = |at: usize| assigned.contains(&at);
        let generated = self.generated.iter();
        generated
            .filter(|(at, expr)| is_assigned(*at) || plan::visit::columns_of(expr).into_iter().any(is_assigned))
            .collect()
    }

    /// Whether a row passes all checks whose errors show the whole row.
    fn accepts(&self, row: &[Datum], context: &eval::Context<'_>) -> bool {
        self.check_place(row, context).is_ok()
            && self.writer.check(row, context).is_ok()
            && self.check_shown(row, context).is_ok()
    }
}

impl Dml<'_> {
    /// Computes the [outdated](TablePlan::outdated) columns of a new row.
    pub(crate) fn regenerate(&self, outdated: &[&(usize, Expr)], row: &mut [Datum]) -> SqlResult<()> {
        for (column, expr) in outdated {
            row[*column] = self.context().value(expr, row)?;
        }
        Ok(())
    }

    /// Whether a new row has placeholders and is going to be shown in an error.
    pub(crate) fn fails_unread(&self, plan: &TablePlan, row: &[Datum]) -> bool {
        row.iter().any(is_unread) && !plan.accepts(row, &self.context())
    }

    /// Puts the values of a locked row in place of the placeholders in its new version.
    #[boxed::future]
    pub(crate) async fn fill_unread(&mut self, plan: &TablePlan, key: &Bytes, row: &mut [Datum]) -> SqlResult<()> {
        let Some(stored) = read_expanded(self.txn, key, plan.decoder.columns()).await? else { return Ok(()) };
        for (value, stored) in row.iter_mut().zip(plan.decoder.decode(&stored)?) {
            if is_unread(value) {
                *value = stored;
            }
        }
        Ok(())
    }
}
