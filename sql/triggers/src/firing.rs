//! What a trigger's function is called with.

use std::sync::Arc;

use catalog::{RoutineDescriptor, TriggerDescriptor, TriggerEvent};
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
    pub old_version: catalog::system_column::RowVersion,
    pub new_version: catalog::system_column::RowVersion,
    /// Rows of the transition tables.
    pub old_rows: Datum,
    pub new_rows: Datum,
}
