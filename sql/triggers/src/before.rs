//! Triggers before a statement or a row.

use access::eval::Over;
use catalog::{TriggerEvent, TriggerTiming};
use sql_error::{SqlError, SqlResult};
use types::Datum;

use crate::{At, Executor, Firing, Occasion, TriggeredTable, table::Trigger};

impl Executor<'_> {
    /// Whether the WHEN of a trigger holds.
    pub(crate) async fn is_wanted(
        &mut self,
        (table, trigger): (&TriggeredTable, &Trigger),
        old: &Datum,
        new: &Datum,
        at: At<'_>,
    ) -> SqlResult<bool> {
        let Some(condition) = &trigger.condition else { return Ok(true) };
        let rows = binder::trigger_condition_params(
            table.relation.oid,
            [(old, &table.version(old)), (new, &table.version(new))],
        );
        let over = Over { row: &[], params: &rows, eval: at.eval };
        Ok(matches!(self.host.evaluate(condition, over).await?, Datum::Bool(true)))
    }

    /// Fires the triggers before a statement.
    pub(crate) async fn before_statement(
        &mut self,
        table: &TriggeredTable,
        occasion: Occasion<'_>,
        at: At<'_>,
    ) -> SqlResult<()> {
        for (_, trigger) in table.firing(TriggerTiming::Before, false, occasion) {
            if self.is_wanted((table, trigger), &Datum::Null, &Datum::Null, at).await? {
                self.host.fire(&firing(table, trigger, occasion.event, Datum::Null, Datum::Null)).await?;
            }
        }
        Ok(())
    }

    /// Shows a row to the triggers before its change. Answers it as they have left it (for DELETE as it is), or `None` when
    /// one of them wants nothing to happen.
    pub(crate) async fn before_row(
        &mut self,
        table: &TriggeredTable,
        occasion: Occasion<'_>,
        rows: (Option<&[Datum]>, Option<Vec<Datum>>),
        at: At<'_>,
    ) -> SqlResult<Option<Vec<Datum>>> {
        self.row_through(table, (TriggerTiming::Before, occasion), rows, at).await
    }

    /// The same for triggers before or instead of a change.
    pub(crate) async fn row_through(
        &mut self,
        table: &TriggeredTable,
        (timing, occasion): (TriggerTiming, Occasion<'_>),
        (old, new): (Option<&[Datum]>, Option<Vec<Datum>>),
        at: At<'_>,
    ) -> SqlResult<Option<Vec<Datum>>> {
        let mut triggers = table.firing(timing, true, occasion).peekable();
        let whole = |row: Option<&[Datum]>| row.map_or(Datum::Null, |row| table.record(row));
        if triggers.peek().is_none() {
            return Ok(new.or_else(|| old.map(<[Datum]>::to_vec)));
        }
        let is_delete = occasion.event == TriggerEvent::Delete;
        let (old_row, mut new_row) = (whole(old), whole(new.as_deref()));
        for (_, trigger) in triggers {
            if !self.is_wanted((table, trigger), &old_row, &new_row, at).await? {
                continue;
            }
            if let Some(after) = &mut self.state().after {
                after.is_interleaved |= !trigger.only_computes;
            }
            let answer =
                self.host.fire(&firing(table, trigger, occasion.event, old_row.clone(), new_row.clone())).await?;
            if answer.is_null() {
                return Ok(None);
            }
            if !is_delete {
                new_row = answer;
            }
        }
        match if is_delete { old_row } else { new_row } {
            Datum::Record(fields) => Ok(Some(fields.iter().map(|(_, value)| value.clone()).collect())),
            _ => Err(SqlError::internal("a trigger returned no row")),
        }
    }
}

impl TriggeredTable {
    /// The system columns of a stored row, as far as its values tell them: `ctid` by its primary key, and no writer.
    fn version(&self, row: &Datum) -> catalog::system_column::RowVersion {
        let Datum::Record(row) = row else { return catalog::system_column::RowVersion::unstored() };
        let values: Vec<Datum> = row.iter().map(|(_, value)| value.clone()).collect();
        let table = self.plan.table();
        let key = (!table.indexes.is_empty()).then(|| catalog::key::primary_key(table, &values, None).ok()).flatten();
        let ctid = key.map_or(Datum::Null, |key| catalog::system_column::place(&key));
        catalog::system_column::RowVersion { ctid, xmin: catalog::system_column::FROZEN }
    }
}

/// A trigger that fires, without transition tables.
pub(crate) fn firing<'f>(
    table: &'f TriggeredTable,
    trigger: &'f Trigger,
    event: TriggerEvent,
    old: Datum,
    new: Datum,
) -> Firing<'f> {
    Firing {
        trigger: &trigger.descriptor,
        routine: &trigger.routine,
        relation: &table.relation,
        event,
        old_version: table.version(&old),
        new_version: match trigger.descriptor.timing {
            TriggerTiming::After => table.version(&new),
            TriggerTiming::Before | TriggerTiming::InsteadOf => catalog::system_column::RowVersion::unstored(),
        },
        old,
        new,
        old_rows: Datum::Null,
        new_rows: Datum::Null,
    }
}
