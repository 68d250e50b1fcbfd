//! The triggers of one table or view.

use std::sync::Arc;

use catalog::{
    Catalog, RoutineDescriptor, TableDescriptor, TriggerDescriptor, TriggerEvent, TriggerTiming, system_column,
};
use functions::EvalContext;
use plan::Expr;
use resolver::BindContext;
use sql_error::{SqlError, SqlResult};
use types::{Datum, SqlType};

use crate::{Firing, RowVersion, TriggerRelation};

/// A trigger that is active.
#[derive(Debug)]
pub struct Trigger {
    pub descriptor: TriggerDescriptor,
    pub routine: Arc<RoutineDescriptor>,
    /// WHEN, over [its parameters](Triggers::condition_params).
    pub condition: Option<Expr>,
    /// Positions of UPDATE OF.
    columns: Vec<usize>,
}

#[derive(Debug)]
pub struct Triggers {
    pub relation: TriggerRelation,
    /// Those that are active in the session, in the order of their names.
    pub list: Vec<Trigger>,
}

impl Triggers {
    pub fn new(table: &TableDescriptor, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        let columns: Arc<[(String, SqlType)]> =
            table.columns.iter().map(|column| (column.name.clone(), column.sql_type)).collect();
        let context = BindContext { catalog, eval };
        let bind = |descriptor: &TriggerDescriptor| {
            let routine = catalog.routine(descriptor.function).cloned();
            let routine = routine.ok_or_else(|| SqlError::internal("a trigger without a function"))?;
            let bind = |text| {
                binder::bind_trigger_condition(text, (columns.to_vec(), table.oid.row_type()), descriptor, &context)
            };
            let condition = descriptor.condition.as_deref().map(bind).transpose()?;
            let condition = condition.map(|condition| plan::short_circuited(&condition, |_| true));
            let columns = descriptor.columns.iter().filter_map(|column| table.position(*column)).collect();
            Ok(Trigger { descriptor: descriptor.clone(), routine, condition, columns })
        };
        let active = table.triggers.iter().filter(|trigger| trigger.enabled.fires(eval.is_replica()));
        let list = active.map(bind).collect::<SqlResult<_>>()?;
        let schema = catalog.schema_name(table.schema).unwrap_or_default().to_owned();
        Ok(Self { relation: TriggerRelation { oid: table.oid, name: table.name.clone(), schema, columns }, list })
    }

    /// Those of one kind, with their positions.
    pub fn matching(
        &self,
        timing: TriggerTiming,
        for_each_row: bool,
        event: TriggerEvent,
    ) -> impl Iterator<Item = (usize, &Trigger)> {
        self.list.iter().enumerate().filter(move |(_, Trigger { descriptor, .. })| {
            descriptor.timing == timing && descriptor.for_each_row == for_each_row && descriptor.events.contains(&event)
        })
    }

    pub fn has(&self, timing: TriggerTiming, for_each_row: bool, event: TriggerEvent) -> bool {
        self.matching(timing, for_each_row, event).next().is_some()
    }

    /// Whether one of them has an OLD TABLE for an event, and whether one has a NEW TABLE.
    pub fn transition_tables(&self, event: TriggerEvent) -> [bool; 2] {
        let all = self.list.iter().map(|trigger| &trigger.descriptor).filter(|trigger| trigger.events.contains(&event));
        all.fold([false; 2], |[old, new], trigger| {
            [old || trigger.old_table.is_some(), new || trigger.new_table.is_some()]
        })
    }

    /// A row as a record.
    pub fn record(&self, row: &[Datum]) -> Datum {
        let field = |(value, (_, sql_type)): (&Datum, &(String, SqlType))| (sql_type.oid, value.clone());
        Datum::Record(row.iter().zip(self.relation.columns.iter()).map(field).collect())
    }

    /// A row as OLD or NEW. One that is not stored has an empty key.
    pub fn version(&self, row: &[Datum], key: &[u8], writer: u32) -> RowVersion {
        let system = match key.is_empty() {
            true => system_column::RowVersion::unstored(),
            false => system_column::RowVersion::stored(key, writer),
        };
        RowVersion { row: self.record(row), system }
    }

    pub fn condition_params(&self, old: &RowVersion, new: &RowVersion) -> Vec<Datum> {
        binder::trigger_condition_params(self.relation.oid, [old, new].map(|version| (&version.row, &version.system)))
    }

    /// One of them as it fires, without transition tables.
    pub fn firing<'f>(
        &'f self,
        trigger: &'f Trigger,
        event: TriggerEvent,
        old: RowVersion,
        new: RowVersion,
    ) -> Firing<'f> {
        Firing {
            trigger: &trigger.descriptor,
            routine: &trigger.routine,
            relation: &self.relation,
            event,
            old: old.row,
            new: new.row,
            old_version: old.system,
            new_version: new.system,
            old_rows: Datum::Null,
            new_rows: Datum::Null,
        }
    }
}

impl Trigger {
    /// Whether its UPDATE OF lets it fire for an event that assigns the columns at these positions.
    pub fn is_about(&self, event: TriggerEvent, assigned: impl FnOnce() -> Vec<usize>) -> bool {
        event != TriggerEvent::Update
            || self.columns.is_empty()
            || assigned().iter().any(|column| self.columns.contains(column))
    }
}
