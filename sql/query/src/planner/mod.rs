//! Plans a rewritten query on DataFusion.
//!
//! 1. [`logical`] builds a `LogicalPlan` whose tables are [`provider::ShardTableProvider`]s. It chooses lookup joins and index
//!    orders, which need the `optimizer`'s knowledge of keys and indexes.
//! 2. DataFusion's optimizer pushes filters, limits and projections down to the providers ([`rules`]).
//! 3. [`physical`] turns each node into operators, with `lower`.

mod colocation;
mod columns;
mod estimate;
mod expr;
mod extension;
mod index_order;
mod logical;
mod lookup;
mod output_names;
mod physical;
mod provider;
mod rules;

use std::sync::Arc;

use datafusion::{
    execution::SendableRecordBatchStream,
    physical_plan::{ExecutionPlan, execute_stream},
};
use optimizer::{ir::Rel, optimize};
use sql_error::SqlResult;

use self::{logical::Logical, physical::Physical, rules::Pruning};
pub(crate) use self::{
    lookup::{ROWS_PER_LOOKUP, indexed},
    rules::Rules,
};
use crate::{
    context::{Statement, failed},
    explain::Note,
    lower::{Lower, Lowered, Scope, single},
};

/// Rewrites, plans and starts a relation that runs for one outer row or one round of a recursion.
pub(crate) fn start(statement: &Arc<Statement>, scope: &Scope, rel: Rel) -> SqlResult<SendableRecordBatchStream> {
    let rel = optimize::optimize(&statement.folding(), rel)?;
    start_rewritten(Lower::new(statement, false), scope, &rel, Pruning::Skipped)
}

/// Plans and starts the join of a lookup, whose other side may be large.
pub(crate) fn start_lookup(
    statement: &Arc<Statement>,
    scope: &Scope,
    rel: &Rel,
) -> SqlResult<SendableRecordBatchStream> {
    // Scans read only what is needed, so pruning pays only where the other side has joins of its own.
    let pruning = if rel.inputs().into_iter().any(has_several_sources) { Pruning::Applied } else { Pruning::Skipped };
    start_rewritten(Lower { is_lookup: true, ..Lower::new(statement, false) }, scope, rel, pruning)
}

fn has_several_sources(rel: &Rel) -> bool {
    let inputs = rel.inputs();
    inputs.len() > 1 || inputs.into_iter().any(has_several_sources)
}

fn start_rewritten(
    lower: Lower<'_>,
    scope: &Scope,
    rel: &Rel,
    pruning: Pruning,
) -> SqlResult<SendableRecordBatchStream> {
    let plan = lowered(lower.fetching_keys(true), scope, (rel, None), pruning)?.plan;
    execute_stream(plan, lower.statement.task()).map_err(failed)
}

/// Plans a rewritten relation, whose reader may stop after about `first_rows` rows. The plan has one partition.
pub(crate) fn plan(
    statement: &Arc<Statement>,
    scope: &Scope,
    rel: &Rel,
    first_rows: Option<usize>,
) -> SqlResult<Arc<dyn ExecutionPlan>> {
    let lower = Lower::new(statement, false).fetching_keys(first_rows.is_some());
    Ok(lowered(lower, scope, (rel, first_rows), Pruning::Applied)?.plan)
}

/// The same, with notes for EXPLAIN.
pub(crate) fn plan_with_notes(
    statement: &Arc<Statement>,
    scope: &Scope,
    rel: &Rel,
    first_rows: Option<usize>,
) -> SqlResult<Lowered> {
    lowered(Lower::new(statement, true), scope, (rel, first_rows), Pruning::Applied)
}

/// What EXPLAIN shows of a relation that is rewritten only when it runs.
pub(crate) fn note_of_subplan(statement: &Arc<Statement>, scope: &Scope, rel: Rel) -> SqlResult<Note> {
    let rel = optimize::optimize(&statement.folding(), rel)?;
    Ok(plan_with_notes(statement, scope, &rel, None)?.note)
}

fn lowered(
    lower: Lower<'_>,
    scope: &Scope,
    (rel, first_rows): (&Rel, Option<usize>),
    pruning: Pruning,
) -> SqlResult<Lowered> {
    let (plan, columns) = Logical::build(lower, rel, first_rows)?;
    let plan = lower.statement.queries.rules.apply(plan, pruning)?;
    let Lowered { plan, note } =
        Physical { lower, columns: &columns, outputs: Default::default() }.plan(&plan, scope)?;
    Ok(Lowered { plan: single(plan), note })
}

/// The optimized logical plan of a rewritten relation, as DataFusion prints it.
#[cfg(test)]
pub(crate) fn logical_text(statement: &Arc<Statement>, rel: &Rel) -> SqlResult<String> {
    let (plan, _) = Logical::build(Lower::new(statement, true), rel, None)?;
    Ok(statement.queries.rules.apply(plan, Pruning::Applied)?.display_indent().to_string())
}
