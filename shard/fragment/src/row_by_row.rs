//! Plans that make rows of rows one after the other: filters, projections, and a limit on top of them.
//!
//! Such a plan is run once for each batch of its leaf. So its rows come of the rows up to one key, and no filter gathers more
//! wide rows than a batch holds.

use std::sync::Arc;

use datafusion::physical_plan::{
    ExecutionPlan, filter::FilterExec, limit::GlobalLimitExec, projection::ProjectionExec,
};

use crate::ScanLeaf;

/// The part of a plan that makes rows of rows one after the other, if that is all it does but for a limit.
pub fn row_by_row(plan: &Arc<dyn ExecutionPlan>) -> Option<(Arc<dyn ExecutionPlan>, Option<usize>)> {
    let (plan, limit) = match plan.downcast_ref::<GlobalLimitExec>() {
        Some(limit) if limit.skip() == 0 => (limit.input(), limit.fetch()),
        _ => (plan, None),
    };
    is_row_by_row(plan).then(|| (Arc::clone(plan), limit))
}

fn is_row_by_row(plan: &Arc<dyn ExecutionPlan>) -> bool {
    if plan.is::<ScanLeaf>() {
        return true;
    }
    let each = plan.is::<ProjectionExec>() || (plan.is::<FilterExec>() && plan.fetch().is_none());
    each && plan.children().into_iter().all(is_row_by_row)
}
