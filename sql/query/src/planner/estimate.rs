//! Estimated rows of the nodes of a logical plan.
//!
//! The `optimizer` makes the estimates. DataFusion's nodes have no room for them, so a filter, join or aggregate keeps its own in its
//! expressions, which rules move but never rebuild.

use datafusion::{
    datasource::source_as_provider,
    logical_expr::{
        Expr as LogicalExpr, FetchType, Join, JoinType, Limit, LogicalPlan, TableScan, utils::split_conjunction,
    },
};

use super::{expr::Bound, extension::Extension};

/// What is known of a node's output.
#[derive(Clone, Copy, Debug)]
pub(super) struct Facts {
    pub(super) rows: f64,
    /// Of a join: matching rows are always in the same shard.
    pub(super) colocated: bool,
}

impl Facts {
    pub(super) fn of_rows(rows: f64) -> Self {
        Self { rows, colocated: false }
    }

    /// Those that a node's predicate or first group key carries.
    pub(super) fn of(expr: Option<&LogicalExpr>) -> Option<Self> {
        Bound::of(split_conjunction(expr?).first()?)?.facts
    }
}

pub(super) fn rows(plan: &LogicalPlan) -> f64 {
    let known = match plan {
        LogicalPlan::EmptyRelation(empty) => Some(f64::from(u8::from(empty.produce_one_row))),
        LogicalPlan::TableScan(scan) => scan_rows(scan),
        LogicalPlan::Filter(filter) => Facts::of(Some(&filter.predicate)).map(|facts| facts.rows),
        LogicalPlan::Join(join) => Some(join_rows(join)),
        LogicalPlan::Aggregate(aggregate) => Some(Facts::of(aggregate.group_expr.first()).map_or(1.0, |own| own.rows)),
        LogicalPlan::Limit(limit) => Some(limit_rows(limit)),
        _ => Extension::of(plan).map(|extension| extension.rows),
    };
    known.unwrap_or_else(|| plan.inputs().into_iter().map(rows).sum())
}

fn scan_rows(scan: &TableScan) -> Option<f64> {
    if let Some(facts) = Facts::of(scan.filters.first()) {
        return Some(facts.rows);
    }
    let statistics = source_as_provider(&scan.source).ok()?.statistics()?;
    statistics.num_rows.get_value().map(|rows| *rows as f64)
}

fn join_rows(join: &Join) -> f64 {
    match (Facts::of(join.filter.as_ref()), join.join_type) {
        (Some(facts), _) => facts.rows,
        (None, JoinType::LeftSemi | JoinType::LeftAnti) => rows(&join.left),
        (None, _) => (rows(&join.left) * rows(&join.right)).min(f64::MAX),
    }
}

fn limit_rows(limit: &Limit) -> f64 {
    match limit.get_fetch_type() {
        Ok(FetchType::Literal(Some(fetch))) => rows(&limit.input).min(fetch as f64),
        _ => rows(&limit.input),
    }
}
