//! The rules of DataFusion's optimizer that are applied to a logical plan.
//!
//! Its own filter pushdown is not among them. That rule copies a condition across an equality, which is wrong where equal values
//! differ (1.0 and 1.00), and it reorders conditions, some of which may fail. The `optimizer` has already moved each condition as
//! far as PostgreSQL's semantics allow.

use std::sync::Arc;

use datafusion::{
    common::{
        Result,
        tree_node::{Transformed, TreeNode},
        utils::combine_limit,
    },
    execution::{SessionState, SessionStateBuilder},
    logical_expr::{
        FetchType, Filter, InvariantLevel, Limit, LogicalPlan, SkipType, Sort, TableProviderFilterPushDown as Support,
        utils::split_conjunction,
    },
    optimizer::{
        ApplyOrder, OptimizerConfig, OptimizerRule, optimize_projections::OptimizeProjections,
        push_down_limit::PushDownLimit,
    },
};
use sql_error::SqlResult;

use super::{expr::conjunction, logical::limited};
use crate::context::failed;

/// Nodes and columns of the largest plan whose projections are pruned. That rule is quadratic in a node's columns, cannot be
/// cancelled, and has large stack frames.
const PRUNED_SIZE_MAX: usize = 2_000;

/// Whether columns are dropped as soon as the last operator has read them, and projections merged.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pruning {
    Applied,
    /// For a plan that is made again for each outer row, it costs more than it saves.
    Skipped,
}

/// What the rules need, made once for all statements.
pub(crate) struct Rules {
    pub(super) session: SessionState,
}

impl Rules {
    pub(crate) fn new() -> Self {
        Self { session: SessionStateBuilder::new().build() }
    }

    /// Each rule runs once. DataFusion's driver would hash the plan twice to find a fixed point, which takes as long as the rules.
    pub(super) fn apply(&self, mut plan: LogicalPlan, pruning: Pruning) -> SqlResult<LogicalPlan> {
        let prunes = pruning == Pruning::Applied && size(&plan) <= PRUNED_SIZE_MAX;
        plan = plan.transform_down(|node| PushFiltersIntoScans.rewrite(node, &self.session)).map_err(failed)?.data;
        plan = plan.transform_down(|node| push_limit(node, &self.session)).map_err(failed)?.data;
        if prunes {
            plan = OptimizeProjections::new().rewrite(plan, &self.session).map_err(failed)?.data;
        }
        if cfg!(debug_assertions) {
            plan.check_invariants(InvariantLevel::Executable).map_err(failed)?;
        }
        Ok(plan)
    }
}

/// DataFusion's limit pushdown, except at a Sort. There it would drop the Limit, though the Sort takes its count only as a hint, and
/// copy the Sort below an outer join, which the shards could then no longer run.
fn push_limit(plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Limit(limit) = &plan else { return Ok(Transformed::no(plan)) };
    let Some((skip, fetch)) = counts(limit)? else { return Ok(Transformed::no(plan)) };
    match &*limit.input {
        LogicalPlan::Limit(inner) if let Some((inner_skip, inner_fetch)) = counts(inner)? => {
            let (skip, fetch) = combine_limit(skip, fetch, inner_skip, inner_fetch);
            let merged = limited(LogicalPlan::clone(&inner.input), skip, fetch);
            Ok(Transformed::yes(push_limit(merged, config)?.data))
        }
        LogicalPlan::Sort(sort) => {
            let sort = Sort { fetch: fetch.map(|fetch| fetch.saturating_add(skip)), ..sort.clone() };
            Ok(Transformed::yes(limited(LogicalPlan::Sort(sort), skip, fetch)))
        }
        _ => PushDownLimit::new().rewrite(plan, config),
    }
}

/// OFFSET and LIMIT, if they are constants.
fn counts(limit: &Limit) -> Result<Option<(usize, Option<usize>)>> {
    Ok(match (limit.get_skip_type()?, limit.get_fetch_type()?) {
        (SkipType::Literal(skip), FetchType::Literal(fetch)) => Some((skip, fetch)),
        _ => None,
    })
}

fn size(plan: &LogicalPlan) -> usize {
    1 + plan.schema().fields().len() + plan.inputs().into_iter().map(size).sum::<usize>()
}

/// Offers the conditions of a filter to the provider of the table directly below it.
#[derive(Debug)]
struct PushFiltersIntoScans;

impl OptimizerRule for PushFiltersIntoScans {
    fn name(&self) -> &str {
        "push_filters_into_scans"
    }

    /// Top down, so that a filter above another one does not reach the scan once that one has gone.
    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let LogicalPlan::Filter(filter) = &plan else { return Ok(Transformed::no(plan)) };
        let LogicalPlan::TableScan(scan) = &*filter.input else { return Ok(Transformed::no(plan)) };
        let (mut scan, mut left) = (scan.clone(), Vec::new());
        let conditions = split_conjunction(&filter.predicate);
        for (support, condition) in scan.source.supports_filters_pushdown(&conditions)?.into_iter().zip(conditions) {
            if support != Support::Unsupported {
                scan.filters.push(condition.clone());
            }
            if support != Support::Exact {
                left.push(condition.clone());
            }
        }
        let scan = LogicalPlan::TableScan(scan);
        Ok(Transformed::yes(match conjunction(left) {
            Some(predicate) => LogicalPlan::Filter(Filter::try_new(predicate, Arc::new(scan))?),
            None => scan,
        }))
    }
}
