//! Changes of views that INSTEAD OF triggers carry out.
//!
//! The rows are found by a query over the view before the first trigger fires. Each is then shown to the triggers, which do
//! what they like; a row for which one of them answers NULL has not been changed.

use access::rows::yield_point;
use catalog::{TriggerEvent, TriggerTiming};
use datafusion::execution::memory_pool::MemoryReservation;
use dml::{Written, source_queries::rows_query};
use plan::{Delete, Expr, Relation, Returning, TableScan, Update};
use sql_error::SqlResult;
use types::{Datum, Oid};

use crate::{At, Executor, Inserting, Occasion, Triggered, TriggeredTable};

/// Rows of a view as a statement finds them.
struct FoundRows<'f> {
    target: &'f TableScan,
    view: &'f Relation,
    /// FROM or USING.
    from: Option<&'f Relation>,
    ctes: &'f [plan::Cte],
    condition: Option<&'f Expr>,
    returning: Option<&'f Returning>,
}

impl Executor<'_> {
    /// UPDATE of a view.
    pub(crate) async fn update_view(
        &mut self,
        triggered: &Triggered,
        (update, view): (&Update, &Relation),
        at: At<'_>,
    ) -> SqlResult<Written> {
        let Update { target, from, ctes, condition, returning, assignments, .. } = update;
        let defaults = &triggered.table.plan.defaults;
        let value = |(column, value): &(usize, Expr)| match value {
            Expr::Default => (*column, defaults[*column].clone()),
            value => (*column, value.clone()),
        };
        let values = assignments.iter().map(value).collect();
        let (from, condition, returning) = (from.as_ref(), condition.as_ref(), returning.as_ref());
        let found = FoundRows { target, view, from, ctes, condition, returning };
        self.change_view(triggered, (TriggerEvent::Update, values), found, at).await
    }

    /// DELETE from a view.
    pub(crate) async fn delete_view(
        &mut self,
        triggered: &Triggered,
        (delete, view): (&Delete, &Relation),
        at: At<'_>,
    ) -> SqlResult<Written> {
        let Delete { target, using, ctes, condition, returning, .. } = delete;
        let (from, condition, returning) = (using.as_ref(), condition.as_ref(), returning.as_ref());
        let found = FoundRows { target, view, from, ctes, condition, returning };
        self.change_view(triggered, (TriggerEvent::Delete, Vec::new()), found, at).await
    }

    async fn change_view(
        &mut self,
        triggered: &Triggered,
        (event, values): (TriggerEvent, Vec<(usize, Expr)>),
        found: FoundRows<'_>,
        at: At<'_>,
    ) -> SqlResult<Written> {
        let table = &triggered.table;
        let columns: Vec<usize> = values.iter().map(|(column, _)| *column).collect();
        let occasion = Occasion { event, columns: &columns };
        self.begin_change(table, occasion, at).await?;
        let mut written = Written::default();
        let (rows, _memory) = self.rows_of_view(&found, values, at).await?;
        for row in rows {
            yield_point().await?;
            let (old, rest) = row.split_at(found.target.fields.len());
            let (joined, assigned) = rest.split_at(rest.len() - columns.len());
            let new = (event == TriggerEvent::Update).then(|| {
                let mut new = old.to_vec();
                columns.iter().zip(assigned).for_each(|(column, value)| new[*column] = value.clone());
                new
            });
            let Some(row) = self.instead_of_row(table, occasion, (Some(old), new), at).await? else { continue };
            if event == TriggerEvent::Update {
                table.plan.check_shown(&row, &self.dml_at(at).context())?;
            }
            written.count += 1;
            if found.returning.is_some() {
                let change =
                    if event == TriggerEvent::Update { dml::Change::Updated(old) } else { dml::Change::Deleted };
                self.dml_at(at).returned(found.returning, &[row.as_slice(), joined].concat(), change, &mut written)?;
            }
        }
        self.end_change(table, occasion);
        Ok(written)
    }

    /// All rows that a statement is about: the view's columns, those of FROM, the new values. With them comes what accounts for
    /// their memory.
    async fn rows_of_view(
        &mut self,
        found: &FoundRows<'_>,
        values: Vec<(usize, Expr)>,
        at: At<'_>,
    ) -> SqlResult<(Vec<Vec<Datum>>, MemoryReservation)> {
        let rows = (found.view.clone(), found.target.fields.clone());
        let values = values.into_iter().map(|(_, value)| value).collect();
        let query = rows_query(found.ctes, rows, (found.from, found.condition), values);
        let types: Vec<Oid> = query.fields.iter().map(|field| field.sql_type.oid).collect();
        let mut served = self.host.open(&query, at.params).await?;
        let memory = self.host.queries().reservation("rows of a view that triggers change");
        let mut rows = Vec::new();
        while let Some(batch) = self.host.next_batch(&mut served).await? {
            memory.try_grow(batch.get_array_memory_size()).map_err(|error| fragment::from_datafusion(&error))?;
            rows.extend(fragment::batch_rows(&types, &batch)?);
        }
        Ok((rows, memory))
    }

    /// INSERT of a row into a view.
    pub(crate) async fn insert_into_view(
        &mut self,
        inserting: &mut Inserting,
        row: Vec<Datum>,
        at: At<'_>,
    ) -> SqlResult<()> {
        let occasion = Occasion { event: TriggerEvent::Insert, columns: &[] };
        let table = inserting.table().clone();
        let Some(row) = self.instead_of_row(&table, occasion, (None, Some(row)), at).await? else { return Ok(()) };
        let plan = inserting.plan().clone();
        table.plan.check_shown(&row, &self.dml_at(at).context())?;
        self.dml_at(at).returned_by(&plan, (&table.place, &row), None, &mut inserting.written)?;
        inserting.written.count += 1;
        Ok(())
    }

    /// Has the triggers of a view do what a statement wants done to a row. Answers the row as they say it is now (for DELETE as
    /// it was), or `None` when nothing was done.
    async fn instead_of_row(
        &mut self,
        table: &TriggeredTable,
        occasion: Occasion<'_>,
        rows: (Option<&[Datum]>, Option<Vec<Datum>>),
        at: At<'_>,
    ) -> SqlResult<Option<Vec<Datum>>> {
        self.row_through(table, (TriggerTiming::InsteadOf, occasion), rows, at).await
    }
}
