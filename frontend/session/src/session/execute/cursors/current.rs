//! UPDATE and DELETE of the row that a cursor stands on.

use access::eval::Over;
use dml::{JoinedChange, JoinedRow, JoinedTarget, Stored, Written, source_queries::update_change};
use executable::Plan;
use functions::EvalContext;
use plan::{CursorName, Delete, Expr, Update};
use sql_error::{SqlError, SqlResult};
use triggers::{At, CursorChange};
use types::Datum;

use crate::session::Session;

impl Session {
    pub(crate) async fn update_at_cursor(
        &mut self,
        plan: &Plan,
        update: &Update,
        cursor: &CursorName,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        if update.from.is_some() {
            return Err(SqlError::unsupported("WHERE CURRENT OF beside FROM"));
        }
        let at = At { snapshot: &plan.snapshot, eval, params };
        let which = (&update.target, update.condition.as_ref(), update.assignments.as_slice());
        let rows = self.row_at_cursor(cursor, which, at).await?;
        let target = JoinedTarget::new(&update.target, &update.view_checks, &plan.snapshot.catalog, eval)?;
        let (mut dml, mut so_far) = (self.dml(plan, eval, params), dml::Unfinished::default());
        dml.change_joined(&target, rows, &update_change(update), &mut so_far).await?;
        so_far.finish(&mut dml).await
    }

    pub(crate) async fn delete_at_cursor(
        &mut self,
        plan: &Plan,
        delete: &Delete,
        cursor: &CursorName,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Written> {
        if delete.using.is_some() {
            return Err(SqlError::unsupported("WHERE CURRENT OF beside USING"));
        }
        let at = At { snapshot: &plan.snapshot, eval, params };
        let rows = self.row_at_cursor(cursor, (&delete.target, delete.condition.as_ref(), &[]), at).await?;
        let target = JoinedTarget::new(&delete.target, &[], &plan.snapshot.catalog, eval)?;
        let change = JoinedChange::Delete { returning: delete.returning.as_ref() };
        let (mut dml, mut so_far) = (self.dml(plan, eval, params), dml::Unfinished::default());
        dml.change_joined(&target, rows, &change, &mut so_far).await?;
        so_far.finish(&mut dml).await
    }

    /// The row that a cursor stands on, locked, as a query would answer it; none if it is gone.
    pub(crate) async fn row_at_cursor(
        &mut self,
        cursor: &CursorName,
        (scan, condition, assignments): CursorChange<'_>,
        at: At<'_>,
    ) -> SqlResult<Vec<JoinedRow>> {
        let catalog = &at.snapshot.catalog;
        let name: &str = match cursor.variable.and_then(|variable| at.params.get(variable)) {
            Some(Datum::Text(name)) => name,
            _ => &cursor.written,
        };
        let Some(key) = self.present_row(name, scan, catalog)? else { return Ok(Vec::new()) };
        let target = JoinedTarget::new(scan, &[], catalog, at.eval)?;
        let place = target.place_of(&key, catalog, at.eval)?;
        let found = self.dml_over(catalog, at.eval, at.params).locked_row(&place.table, &key).await?;
        let Some(found) = found else { return Ok(Vec::new()) };
        let mut row = place.named_row(&found);
        row.extend(place.table.system_values(scan.system, Stored::changed(&key, &found), at.eval)?);
        let over = Over { row: &row, params: at.params, eval: at.eval };
        if let Some(condition) = condition
            && !matches!(self.value(condition, over).await?, Datum::Bool(true))
        {
            return Ok(Vec::new());
        }
        let mut assigned = Vec::with_capacity(assignments.len());
        for (column, value) in assignments {
            let value = if matches!(value, Expr::Default) { &target.table.defaults[*column] } else { value };
            assigned.push(self.value(value, over).await?);
        }
        Ok(vec![JoinedRow { key, values: [row, assigned].concat() }])
    }
}
