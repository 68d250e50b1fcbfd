//! What the first run of a plan prepares for the next ones.

use std::sync::{Arc, OnceLock};

use dml::JoinedTarget;
use plan::{Statement, TableScan};
use query::interpreter::KeptRowPlan;
use sql_error::SqlResult;

use crate::Plan;

/// What the first run of a plan's UPDATE, DELETE or locking query prepares for the next ones.
#[derive(Debug, Default)]
pub struct KeptChange {
    target: OnceLock<JoinedTarget>,
    /// How the rows are found.
    pub rows: KeptPlans,
    /// The plan for the one row that a locking query has found, with the number of parameters that precede the row's.
    pub dequeue: OnceLock<(usize, Arc<Plan>)>,
}

impl KeptChange {
    /// That of a plan, if the target is that of its own statement, and not of a part or a copy of it.
    pub fn of<'p>(plan: &'p Plan, target: &TableScan) -> Option<&'p Self> {
        let own = match &plan.statement {
            Statement::Update(update) => &update.target,
            Statement::Delete(delete) => &delete.target,
            _ => return None,
        };
        std::ptr::eq(own, target).then_some(&plan.change).filter(|_| target.members.is_none())
    }

    /// The target, made at the first run.
    pub fn target(&self, make: impl FnOnce() -> SqlResult<JoinedTarget>) -> SqlResult<&JoinedTarget> {
        match self.target.get() {
            Some(target) => Ok(target),
            None => make().map(|target| self.target.get_or_init(|| target)),
        }
    }
}

/// The row plans of a locking query, each without row marks and with them.
#[derive(Debug, Default)]
pub struct KeptPlans {
    /// For all rows.
    pub all: [Arc<KeptRowPlan>; 2],
    /// For the first few.
    pub first: [Arc<KeptRowPlan>; 2],
}
