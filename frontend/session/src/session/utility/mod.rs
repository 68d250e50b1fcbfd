//! Statements that change the schema, the cluster or its jobs.

pub(super) mod alter_system;
pub(super) mod checks;
pub(super) mod concurrently;
pub(super) mod conditions;
pub(super) mod defining;
pub(super) mod event_triggers;
pub(super) mod maintenance;
pub(super) mod operations;
pub(super) mod schema_elements;
pub(crate) mod slots;
pub(super) mod walsender;
