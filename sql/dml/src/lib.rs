//! INSERT, UPDATE, DELETE, MERGE and COPY FROM, and the row locks of queries.
//!
//! Every change of data is a [`ChangePlan`] that [`run`] carries out in PostgreSQL's order of events:
//!
//! 1. A [`source`] yields rows: VALUES, COPY data, a query, a scan, a join, a cursor, or the children of a changed parent.
//! 2. The [`pipeline`] takes them batch by batch through its stages, from defaults and BEFORE triggers to RETURNING.
//! 3. Foreign keys, deferrable keys and AFTER triggers are [`events`] in one queue, which fire when the statement ends. A referential
//!    action is another change, through the same pipeline.
//!
//! The changes in a statement's WITH share that queue ([`with`]). The session is reached only through [`Host`].

mod cursor_rows;
mod deferred_insert;
mod events;
mod host;
mod loader;
pub mod locking;
mod pipeline;
mod planning;
mod source;
mod statement;
mod truncate;
mod with;
mod write_log;
mod written_rows;

pub use cursor_rows::CursorRows;
pub use deferred_insert::DeferredInsert;
pub use events::{ActionPlans, DeferredEvents, DueEvents};
pub use host::{At, ChangeMark, ChangeState, Dml, Host, Opening, Queries, Roles};
pub use loader::Loader;
pub use pipeline::{Prefetcher, Written};
pub use planning::{ChangePlan, queries};
pub use statement::{parts_of, run};
pub use truncate::TruncateTriggers;
pub use with::{WithPlan, next_part, with_placeholders};
