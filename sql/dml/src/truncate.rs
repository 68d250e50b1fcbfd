//! TRUNCATE triggers.

use std::sync::Arc;

use access::partitions::{referring_to, with_descendants};
use catalog::{TableDescriptor, TriggerEvent, TriggerTiming};
use functions::RunAs;
use sql_error::SqlResult;
use triggers::RowVersion;
use types::Oid;

use crate::{At, Host, events::condition_holds, planning::Table};

/// The tables of a TRUNCATE that have triggers for it.
pub struct TruncateTriggers(Vec<Arc<TableDescriptor>>);

impl TruncateTriggers {
    /// `tables` are those that it names, each with whether it says ONLY.
    pub fn of(tables: &[(Oid, bool)], cascade: bool, at: At<'_>) -> Self {
        let mut all = with_descendants(tables, at.catalog());
        if cascade {
            all.extend(referring_to(&all, at.catalog()).into_iter().map(|[table, _]| table));
        }
        all.retain(|table| table.triggers.iter().any(|trigger| trigger.events.contains(&TriggerEvent::Truncate)));
        Self(all)
    }

    /// Fires those before or after it.
    #[boxed::future]
    pub async fn fire(&self, host: &mut dyn Host, timing: TriggerTiming, at: At<'_>) -> SqlResult<()> {
        // A subscription empties the tables of several owners in one statement, so it cannot switch around that.
        let (is_applied, absent) = (host.applies_subscription(), RowVersion::absent());
        for table in &self.0 {
            let owner = is_applied.then(|| RunAs::OnBehalf(table.owner).enter(at.catalog(), at.eval)).transpose()?;
            let at = At { eval: owner.as_ref().map_or(at.eval, |owner| &owner.eval), ..at };
            let table = Table::new(table, true, at.catalog(), at.eval)?;
            for (_, trigger) in table.triggers.matching(timing, false, TriggerEvent::Truncate) {
                if condition_holds(host, (&table, trigger), (&absent, &absent), at).await? {
                    host.fire(&table.triggers.firing(trigger, TriggerEvent::Truncate, absent.clone(), absent.clone()))
                        .await?;
                }
            }
        }
        Ok(())
    }
}
