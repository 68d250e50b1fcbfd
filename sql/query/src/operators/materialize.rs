//! Rows that a subquery reads whatever the outer row is, or a recursive term in every round.
//!
//! A subquery that stays one is planned and run for each outer row. What it reads of its own is then asked of the shards
//! again and again, unless an index leads to the rows of each outer one. So after some runs those rows are read once, kept,
//! and only the rest of the subquery runs on. Where they are many, everything stays as it was.

use std::sync::Arc;

use access::eval;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use futures::StreamExt;
use optimizer::{
    expr::{columns_of, has_effects, has_outer, is_correlated, is_volatile, rewrite_rel},
    ir::{Node, Rel},
    optimize::{estimate, new_shared, without_unread},
};
use plan::Expr;
use tokio::sync::OnceCell;

use super::Shared;
use crate::{
    context::Statement,
    lower::Scope,
    planner::{self, indexed},
    scan::LARGE_ROWS,
};

/// Runs before rows are kept: for fewer it is better to ask shards for those that each run needs.
pub(super) const RUNS_BEFORE: usize = 8;

/// Bytes of rows that one subquery may keep: more take as long to go through as it takes to ask for the right ones.
const KEPT_BYTES: usize = 64 << 20;

/// A subquery over kept rows.
#[derive(Debug)]
pub(super) struct Kept {
    /// It reads its own rows as shared ones.
    pub(super) rel: Rel,
    /// What they are, by number.
    inputs: Vec<(usize, Rel)>,
    /// Nothing is kept if they are more.
    rows_max: usize,
    rows: OnceCell<Option<Held>>,
}

/// Rows that are there.
#[derive(Debug)]
struct Held {
    scope: Scope,
    _memory: MemoryReservation,
}

impl Kept {
    /// `None` for a subquery whose own rows are not worth keeping.
    pub(super) fn of(rel: &Rel, context: &eval::Context<'_>) -> Option<Self> {
        let mut inputs = Vec::new();
        let mut rel = rel.clone();
        if !is_correlated(&mut rel) {
            return None;
        }
        let rel = divide(without_unread(rel), &[], &mut inputs, context);
        (!inputs.is_empty()).then(|| Self { rel, inputs, rows_max: usize::MAX, rows: OnceCell::new() })
    }

    /// For a recursive term whose tables are small, so that a round goes through them faster than it asks their shards.
    pub(super) fn of_recursive_term(step: &Rel) -> Option<Self> {
        counted_rows(step).filter(|rows| *rows > 0.0 && *rows < LARGE_ROWS)?;
        let (mut rel, mut inputs) = (without_unread(step.clone()), Vec::new());
        share_scans(&mut rel, &mut inputs);
        // Statistics can be stale.
        Some(Self { rel, inputs, rows_max: 2 * LARGE_ROWS as usize, rows: OnceCell::new() })
    }

    pub(super) fn estimated_rows(&self) -> f64 {
        self.inputs.iter().map(|(_, rel)| estimate::rows(rel)).sum()
    }

    /// Where the subquery finds the rows; `None` if they are too many or cannot be read. Then the subquery itself tells why.
    pub(super) async fn scope(&self, statement: &Arc<Statement>, scope: &Scope) -> Option<&Scope> {
        let held = self.rows.get_or_init(|| self.read(statement, scope)).await;
        held.as_ref().map(|held| &held.scope)
    }

    async fn read(&self, statement: &Arc<Statement>, scope: &Scope) -> Option<Held> {
        let memory = MemoryConsumer::new("Materialize").register(statement.task().memory_pool());
        let mut found = scope.clone();
        let (mut bytes, mut count) = (0, 0);
        for (id, rel) in &self.inputs {
            let mut rows = planner::start(statement, scope, rel.clone()).ok()?;
            let mut batches = Vec::new();
            while let Some(batch) = rows.next().await {
                let batch = batch.ok()?;
                bytes += batch.get_array_memory_size();
                count += batch.num_rows();
                let fits = bytes <= KEPT_BYTES && count <= self.rows_max;
                if !fits || memory.try_grow(batch.get_array_memory_size()).is_err() {
                    return None;
                }
                batches.push(batch);
            }
            found = found.with(*id, Arc::new(Shared::ready(batches)));
        }
        Some(Held { scope: found, _memory: memory })
    }
}

/// The relation with its uncorrelated parts taken out; `above` are the correlated conditions over it.
fn divide(mut rel: Rel, above: &[Expr], inputs: &mut Vec<(usize, Rel)>, context: &eval::Context<'_>) -> Rel {
    if !is_correlated(&mut rel) {
        return keep(rel, above, inputs, context);
    }
    if let Node::Filter { input, conditions } = rel.node {
        let (correlated, own): (Vec<Expr>, Vec<Expr>) = conditions.into_iter().partition(has_outer);
        if correlated.is_empty() || own.iter().any(is_volatile) {
            return divide(*input, &[], inputs, context).filter(own).filter(correlated);
        }
        return divide((*input).filter(own), &correlated, inputs, context).filter(correlated);
    }
    if matches!(rel.node, Node::Recursive { .. }) {
        return rel;
    }
    for input in rel.inputs_mut() {
        let inner = std::mem::replace(input, Rel::unit());
        *input = divide(inner, &[], inputs, context);
    }
    rel
}

fn keep(mut rel: Rel, above: &[Expr], inputs: &mut Vec<(usize, Rel)>, context: &eval::Context<'_>) -> Rel {
    let leads = |at: usize| indexed(&rel, &rel.column(at), context).is_some();
    let has_index = above.iter().any(|condition| columns_of(condition).into_iter().any(leads));
    let mut varies = false;
    rewrite_rel(&mut rel, 0, &mut |expr, _| varies |= is_volatile(expr) || has_effects(expr));
    if has_index || varies || !reads_table(&rel) || reads_shared(&rel) {
        return rel;
    }
    share(rel, inputs)
}

fn share(rel: Rel, inputs: &mut Vec<(usize, Rel)>) -> Rel {
    let id = new_shared();
    let columns = rel.columns.clone();
    inputs.push((id, rel));
    Rel::shared(id, columns)
}

fn share_scans(rel: &mut Rel, inputs: &mut Vec<(usize, Rel)>) {
    if matches!(rel.node, Node::Scan(_)) {
        *rel = share(std::mem::replace(rel, Rel::unit()), inputs);
    }
    rel.inputs_mut().into_iter().for_each(|input| share_scans(input, inputs));
}

/// The rows of a relation's tables. `None` if one has no statistics, or may be read for each row and so needs its indexes.
fn counted_rows(rel: &Rel) -> Option<f64> {
    match &rel.node {
        Node::Scan(scan) => scan.tables().iter().all(|table| table.statistics.is_some()).then(|| estimate::rows(rel)),
        Node::Lateral { .. } | Node::Apply { .. } | Node::Recursive { .. } => None,
        _ => rel.inputs().into_iter().map(counted_rows).sum(),
    }
}

fn reads_table(rel: &Rel) -> bool {
    matches!(rel.node, Node::Scan(_)) || rel.inputs().into_iter().any(reads_table)
}

/// Whether a relation reads rows that others share: those are there already, and may be of a WITH inside of the subquery.
fn reads_shared(rel: &Rel) -> bool {
    matches!(rel.node, Node::Shared(..)) || rel.inputs().into_iter().any(reads_shared)
}
