//! What waits for the end of a statement: checks and actions of foreign keys, checks of deferrable keys, and AFTER triggers.
//!
//! All are events in one queue, as in PostgreSQL. They fire in the order of their rows and, for one row, by name. A referential action
//! appends the events of its own rows, so all children of a statement's rows are changed before any grandchild. An event whose constraint
//! is deferred moves on to the [transaction's list](DeferredEvents), which fires in the same way.

mod actions;
mod child_rows;
mod child_search;
mod deferred;
mod enqueue;
mod fire;
mod queue;
mod references;
mod rules;

use std::sync::{Arc, OnceLock};

use access::{eval::Over, rows::ForeignKey};
use catalog::{Deferrable, IndexId, ReferentialAction, TriggerEvent};
use sql_error::SqlResult;
use triggers::{RowVersion, Trigger};
use types::{Datum, Oid};

pub use self::{
    actions::ActionPlans,
    deferred::{DeferredEvents, DueEvents},
};
pub(crate) use self::{
    deferred::DeferredMark,
    enqueue::{Enqueuer, is_checked_early, needs_parent},
    fire::fire_all,
    queue::EventQueue,
};
use crate::{At, ChangePlan, Host, planning::Table};

/// Bytes from which a queue spills under `sharddb.small_thresholds`: a few rows.
pub(crate) const SPILLED_FROM_SMALL: usize = 512;

#[derive(Clone)]
struct Event {
    kind: Arc<Kind>,
    /// As its kind says.
    stamp: u32,
    values: Vec<Datum>,
}

/// What the events of one trigger or constraint have in common.
enum Kind {
    /// An AFTER trigger, by its position. `queuer` was the current user, and `changes` is the position of its transition tables.
    ///
    /// For a row the values are both [versions](RowVersion::to_values). For a statement the stamp tells whether a later event has
    /// taken its place.
    Trigger { table: Arc<Table>, number: usize, event: TriggerEvent, queuer: Oid, changes: usize },
    /// A row needs its parent. The values are those of its referencing columns, and its key. If the parent was found when the row was
    /// written, the stamp is the write log's for the parent's table at that time, and otherwise 0.
    Child(Arc<ForeignKey>),
    /// A parent has gone or changed. The values are those of its referenced columns, and behind them the new ones. The stamp numbers
    /// the change that it was written by.
    Parent { key: Arc<ForeignKey>, is_delete: bool, action: OnceLock<Arc<ChangePlan>> },
    /// A row, whose key is the value, has to be alone with its values in an index. They are computed as the role that has written it.
    Unique { table: Arc<Table>, index: IndexId, constraint: (Oid, Deferrable), queuer: Oid },
}

impl Kind {
    /// The constraint that SET CONSTRAINTS knows it by, if it can be deferred at all.
    fn constraint(&self) -> Option<(Oid, Deferrable)> {
        match self {
            Self::Trigger { table, number, .. } => {
                let descriptor = &table.triggers.list[*number].descriptor;
                Some((descriptor.oid, descriptor.constraint?))
            }
            Self::Parent { key, is_delete, .. } if key.action(*is_delete) != ReferentialAction::NoAction => None,
            Self::Child(key) | Self::Parent { key, .. } => Some((key.oid, key.deferrable)),
            Self::Unique { constraint, .. } => Some(*constraint),
        }
    }

    /// The table whose rows it is about.
    fn table(&self) -> Oid {
        match self {
            Self::Trigger { table, .. } | Self::Unique { table, .. } => table.descriptor().oid,
            Self::Child(key) => key.child.oid,
            Self::Parent { key, .. } => key.parent.oid,
        }
    }

    fn is_trigger(&self) -> bool {
        matches!(self, Self::Trigger { .. })
    }
}

/// Whether the WHEN of a trigger is true for the old and the new version of a row.
pub(crate) async fn condition_holds(
    host: &mut dyn Host,
    (table, trigger): (&Table, &Trigger),
    (old, new): (&RowVersion, &RowVersion),
    at: At<'_>,
) -> SqlResult<bool> {
    let Some(condition) = &trigger.condition else { return Ok(true) };
    let params = table.triggers.condition_params(old, new);
    Ok(matches!(host.evaluate(condition, Over { row: &[], params: &params, eval: at.eval }).await?, Datum::Bool(true)))
}

/// A row of which only the values at some positions count.
fn sparse_row(width: usize, positions: &[usize], values: &[Datum]) -> Vec<Datum> {
    let mut row = vec![Datum::Null; width];
    positions.iter().zip(values).for_each(|(at, value)| row[*at] = value.clone());
    row
}
