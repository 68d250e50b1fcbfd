//! TRUNCATE triggers.

use std::sync::Arc;

use access::partitions::with_children;
use catalog::{TableDescriptor, TriggerDescriptor, TriggerEvent, TriggerTiming};
use functions::RunAs;
use sql_error::SqlResult;
use types::{Datum, Oid};

use crate::{At, Executor, Occasion, before::firing, table::is_active};

impl Executor<'_> {
    /// Fires the triggers before or after a TRUNCATE.
    pub(crate) async fn fire_truncate(
        &mut self,
        tables: &[Arc<TableDescriptor>],
        timing: TriggerTiming,
        at: At<'_>,
    ) -> SqlResult<()> {
        // A subscription empties the tables of several owners in one statement, so it cannot switch around that.
        let is_applied = self.host.applies_subscription();
        for table in tables {
            let owner = is_applied.then(|| RunAs::OnBehalf(table.owner).enter(at.catalog(), at.eval)).transpose()?;
            let at = At { eval: owner.as_ref().map_or(at.eval, |owner| &owner.eval), ..at };
            let table = self.table_with_triggers(table, at)?;
            let occasion = Occasion { event: TriggerEvent::Truncate, columns: &[] };
            for (_, trigger) in table.firing(timing, false, occasion) {
                if self.is_wanted((&table, trigger), &Datum::Null, &Datum::Null, at).await? {
                    self.host.fire(&firing(&table, trigger, occasion.event, Datum::Null, Datum::Null)).await?;
                }
            }
        }
        Ok(())
    }
}

/// The tables of a TRUNCATE that have triggers for it.
pub fn truncated(tables: &[(Oid, bool)], cascade: bool, at: At<'_>) -> Vec<Arc<TableDescriptor>> {
    let mut reached: Vec<Oid> = tables.iter().map(|(table, _)| *table).collect();
    let whole = tables.iter().filter(|(_, only)| !only).filter_map(|(table, _)| at.catalog().table(*table).cloned());
    for table in with_children(&whole.collect::<Vec<_>>(), at.catalog()) {
        if !reached.contains(&table.oid) {
            reached.push(table.oid);
        }
    }
    let mut found = Vec::new();
    let mut next = 0;
    while let Some(table) = reached.get(next).and_then(|oid| at.catalog().table(*oid)) {
        next += 1;
        for child in table.referenced_by.iter().filter(|_| cascade) {
            if !reached.contains(child) {
                reached.push(*child);
            }
        }
        let attends = |trigger: &TriggerDescriptor| {
            is_active(trigger, at.eval) && trigger.events.contains(&TriggerEvent::Truncate)
        };
        if table.triggers.iter().any(attends) {
            found.push(Arc::clone(table));
        }
    }
    found
}
