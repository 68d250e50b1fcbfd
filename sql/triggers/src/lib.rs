//! The triggers of a table or view, bound, and what their functions are called with.
//!
//! Does not: decide when they fire, which `dml` does, or run their functions.

mod firing;
mod table;

use catalog::{Catalog, Language, RoutineDescriptor};
pub use firing::{Firing, RowVersion, TriggerRelation, is_untouched};
pub use table::{Trigger, Triggers};

/// Whether a routine is known to read and write no table, whatever volatility it declares.
pub fn only_computes(routine: &RoutineDescriptor, catalog: &Catalog) -> bool {
    let is_routine = |name: &str| catalog.routines_named(name).next().is_some();
    routine.language == Language::PlPgSql && plpgsql::only_computes(&routine.body, &is_routine)
}
