//! UNION ALL and the tables behind a parent, for a reader that takes all rows in any order.

use std::sync::Arc;

use datafusion::{
    common::tree_node::TreeNode,
    physical_plan::{
        ExecutionPlan, Partitioning, ReplaceChildrenOptions, coalesce_partitions::CoalescePartitionsExec,
        execution_plan::ChildrenPropertiesMode, repartition::RepartitionExec,
    },
};
use sql_error::SqlResult;

use super::{Lowered, single};
use crate::{context::failed, operators::OperatorExec, scan::ShardScanExec};

type Plan = Arc<dyn ExecutionPlan>;

/// Arms up to which they are divided. Divided ones all start at once, and each holds some batches.
const DIVIDED_ARMS_MAX: usize = 32;

pub(super) fn is_union(plan: &Plan) -> bool {
    plan.downcast_ref::<OperatorExec>().is_some_and(OperatorExec::is_append)
}

/// An arm without what puts its rows into one partition.
pub(super) fn ungathered(arm: &Plan) -> &Plan {
    arm.downcast_ref::<CoalescePartitionsExec>().map_or(arm, |gather| gather.input())
}

/// The same union, in which each arm that is a large scan is read on all cores.
pub(super) fn with_divided_scans(Lowered { plan, mut note }: Lowered) -> Lowered {
    let mut arms: Vec<Plan> = plan.children().into_iter().cloned().collect();
    let (count, mut is_changed) = (arms.len(), false);
    for (at, arm) in arms.iter_mut().enumerate().filter(|_| count <= DIVIDED_ARMS_MAX) {
        let scan = ungathered(arm).downcast_ref::<ShardScanExec>().map(ShardScanExec::in_parallel);
        let Some(scan) = scan.filter(ShardScanExec::is_divided) else { continue };
        let scan: Plan = Arc::new(scan);
        if let Some(own) = note.children.get_mut(at) {
            own.plan = Some(Arc::clone(&scan));
        }
        (*arm, is_changed) = (single(scan), true);
    }
    if !is_changed {
        return Lowered { plan, note };
    }
    let options = ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute);
    let plan = plan.replace_children(arms, options).expect("an operator takes any inputs");
    note.plan = note.plan.map(|_| Arc::clone(&plan));
    Lowered { plan, note }
}

/// The batches of a union over large scans dealt out to all cores. Any other plan stays as it is.
pub(super) fn dealt(plan: Plan, cores: usize) -> SqlResult<Plan> {
    let is_large = |node: &Plan| Ok(node.downcast_ref::<ShardScanExec>().is_some_and(ShardScanExec::is_divided));
    if cores == 1 || !is_union(&plan) || !plan.exists(is_large).map_err(failed)? {
        return Ok(plan);
    }
    Ok(Arc::new(RepartitionExec::try_new(plan, Partitioning::RoundRobinBatch(cores)).map_err(failed)?))
}
