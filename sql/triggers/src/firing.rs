//! What a trigger's function is called with.

use std::sync::Arc;

use catalog::{RoutineDescriptor, TriggerDescriptor, TriggerEvent, system_column};
use types::{Datum, Oid, SqlType};

/// A relation as its triggers see it.
#[derive(Clone, Debug)]
pub struct TriggerRelation {
    pub oid: Oid,
    pub name: String,
    pub schema: String,
    pub columns: Arc<[(String, SqlType)]>,
}

/// A trigger that fires.
pub struct Firing<'f> {
    pub trigger: &'f TriggerDescriptor,
    pub routine: &'f Arc<RoutineDescriptor>,
    pub relation: &'f TriggerRelation,
    pub event: TriggerEvent,
    /// OLD and NEW; NULL where there is none.
    pub old: Datum,
    pub new: Datum,
    /// Their system columns.
    pub old_version: system_column::RowVersion,
    pub new_version: system_column::RowVersion,
    /// Rows of the transition tables.
    pub old_rows: Datum,
    pub new_rows: Datum,
}

/// OLD or NEW with its system columns.
#[derive(Clone)]
pub struct RowVersion {
    /// A record, or NULL.
    pub row: Datum,
    pub(crate) system: system_column::RowVersion,
}

/// Whether a trigger has answered with the very row that it was given. One that has assigned a field has not, whatever the value.
pub fn is_untouched(given: &Datum, answer: &Datum) -> bool {
    matches!((given, answer), (Datum::Record(given), Datum::Record(answer)) if std::ptr::eq::<[_]>(&**given, &**answer))
}

impl RowVersion {
    /// For an event that has no such row.
    pub fn absent() -> Self {
        Self { row: Datum::Null, system: system_column::RowVersion::unstored() }
    }

    /// As a queue keeps it.
    pub fn to_values(&self) -> [Datum; 3] {
        [self.row.clone(), self.system.ctid.clone(), Datum::Oid(self.system.xmin)]
    }

    /// The one that [such values](Self::to_values) begin with.
    pub fn of_values(values: &[Datum]) -> Self {
        let [row, ctid, Datum::Oid(xmin), ..] = values else { unreachable!("the values are those of a row version") };
        Self { row: row.clone(), system: system_column::RowVersion { ctid: ctid.clone(), xmin: *xmin } }
    }
}
