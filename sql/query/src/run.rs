//! Running and explaining queries.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use access::eval;
use catalog::TableDescriptor;
use datafusion::{
    execution::SendableRecordBatchStream,
    physical_plan::{ExecutionPlan, execute_stream, stream::RecordBatchStreamAdapter},
};
use optimizer::{
    convert::{Converted, convert},
    ir::{Call, Node, Rel},
    optimize,
};
use plan::Query;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{
    Place, RunContext,
    batch_size::batch_rows,
    compute_pool::{self, Pace, cancellable},
    context::{Statement, View, failed},
    explain::{Explained, Figure, Note, folds_hidden_values},
    first_rows,
    interpreter::{KeptRowPlan, RowPlan, Sources},
    lower::{Scope, schema_of},
    operators::{at_once, batch_of, one_by_one},
    planner,
    scan::sequential,
};

/// A running query.
pub struct Rows {
    /// References of the tables whose row keys (bytea) come behind the visible columns, in this order; NULL where an outer join found no row.
    pub keys: Vec<usize>,
    /// The rows. Dropping the stream ends the query.
    pub batches: SendableRecordBatchStream,
    /// The stream waits for answers to [`RoutineRequest`](crate::RoutineRequest)s.
    pub calls_routines: bool,
    /// Its place among the running queries, if it has waited for one.
    pub place: Option<Place>,
}

/// Starts a query at the snapshot of the transaction's present statement, with the row keys of some of its tables
/// (`TableScan::reference`) as further columns.
#[boxed::future]
pub async fn run_with_keys(
    query: &Query,
    params: &[Datum],
    keys: &[usize],
    txn: &mut kv::Txn,
    context: &RunContext,
) -> SqlResult<Rows> {
    let unkept = KeptRowPlan::new();
    let kept = context.kept_plan.as_deref().unwrap_or(&unkept);
    if context.first_rows.is_none()
        && let Some(plan) = kept.get_or_init(|| row_plan(query, keys, context).map(Arc::new))
        && let Some(rows) = interpreted(plan, params, txn, context).await?
    {
        return Ok(rows);
    }
    if let Some(rows) = first_rows::start((query, kept), params, keys, txn, context).await? {
        return Ok(rows);
    }
    let Converted { mut rel, keys, calls_routines } = convert(query, params, keys, &*context.virtuals)?;
    let place = if context.queues && reads_tables(&rel) { Some(context.queries.queue.enter().await) } else { None };
    // Such a query may feed an INSERT, which then asks for its timestamp beside its locks.
    let needs_no_snapshot = !calls_routines && context.frozen.is_none() && txn.sees_newest() && only_computes(&rel);
    let statement = match needs_no_snapshot {
        true => Statement::new(context, View::of_nothing(), batch_rows(&mut rel)),
        false => begin(&mut rel, txn, context, true).await?,
    };
    let (rel, plan) = planned(&statement, rel, context).await?;
    note_reads(&statement, &rel, txn);
    Ok(Rows { keys, batches: execute(plan, &statement, context)?, calls_routines, place })
}

/// A relation after its initial plans have run and it is optimized, and its plan.
pub(crate) async fn planned(
    statement: &Arc<Statement>,
    mut rel: Rel,
    context: &RunContext,
) -> SqlResult<(Rel, Arc<dyn ExecutionPlan>)> {
    crate::initial_plans::run_initial_plans(statement, &mut rel).await?;
    let mut rel = optimize::optimize(&statement.folding(), rel)?;
    statement.limit_batches(batch_rows(&mut rel));
    let plan = planner::plan(statement, &Scope::default(), &rel, context.first_rows)?;
    Ok((rel, if context.takes_all { at_once(plan) } else { plan }))
}

pub(crate) fn execute(
    plan: Arc<dyn ExecutionPlan>,
    statement: &Arc<Statement>,
    context: &RunContext,
) -> SqlResult<SendableRecordBatchStream> {
    match one_by_one(&plan).filter(|_| context.one_by_one) {
        Some(plan) => cancellable(|| execute_stream(plan, statement.task()).map_err(failed)),
        None if context.one_by_one
            && let Some(rows) = sequential(&plan, statement) =>
        {
            cancellable(|| Ok(compute_pool::apart(rows, Pace::of(&plan), &statement.task())))
        }
        None => compute_pool::start(plan, &statement.task()),
    }
}

/// The query as a row plan, if the interpreter is to try it. That computes all rows ahead, so it is not for a reader that may stop.
fn row_plan(query: &Query, keys: &[usize], context: &RunContext) -> Option<RowPlan> {
    let extent = |schema: &str, name: &str| context.virtuals.extent(schema, name);
    (context.interprets && context.first_rows.is_none()).then(|| RowPlan::of(query, keys, &extent)).flatten()
}

/// The rows of a row plan; `None` if it has given up.
async fn interpreted(
    plan: &RowPlan,
    params: &[Datum],
    txn: &mut kv::Txn,
    context: &RunContext,
) -> SqlResult<Option<Rows>> {
    let sources = Sources { virtuals: Some(&*context.virtuals), frozen: context.frozen.as_deref() };
    let Some(rows) = plan.run(txn, sources, &eval::Context { session: &context.eval, params }).await? else {
        return Ok(None);
    };
    let (schema, types): (_, Vec<_>) =
        (schema_of(&plan.columns), plan.columns.iter().map(|one| one.sql_type.oid).collect());
    let batch = (!rows.is_empty()).then(|| batch_of(&schema, &types, &rows)).transpose()?;
    let batches = Box::pin(RecordBatchStreamAdapter::new(schema, futures::stream::iter(batch.map(Ok))));
    Ok(Some(Rows { keys: plan.keys.clone(), batches, calls_routines: false, place: None }))
}

/// EXPLAIN of a query that does not run.
#[boxed::future]
pub async fn explain(query: &Query, params: &[Datum], txn: &mut kv::Txn, context: &RunContext) -> SqlResult<Explained> {
    let values = eval::Context { session: &context.eval, params };
    if let Some(note) = row_plan(query, &[], context).and_then(|plan| plan.note(&values)) {
        return Ok(Explained { note, figures: Vec::new() });
    }
    let Converted { mut rel, .. } = convert(query, params, &[], &*context.virtuals)?;
    let statement = begin(&mut rel, txn, context, false).await?;
    let mut initial = Vec::new();
    crate::initial_plans::name_initial_plans(&mut rel, &mut initial);
    std::iter::once(&mut rel)
        .chain(initial.iter_mut().map(|call| &mut call.rel))
        .for_each(crate::initial_plans::name_parameters);
    let rel = optimize::optimize(&statement.folding(), rel)?;
    let mut note = planner::plan_with_notes(&statement, &Scope::default(), &rel, context.first_rows)?.note;
    for Call { rel, .. } in initial {
        note.children.push(planner::note_of_subplan(&statement, &Scope::default(), rel)?.labelled("InitPlan"));
    }
    Ok(Explained { note, figures: Vec::new() })
}

/// The logical plan of a query, as DataFusion prints it.
#[cfg(test)]
pub(crate) async fn logical_plan(query: &Query, txn: &mut kv::Txn, context: &RunContext) -> SqlResult<String> {
    let Converted { mut rel, .. } = convert(query, &[], &[], &*context.virtuals)?;
    let statement = begin(&mut rel, txn, context, false).await?;
    planner::logical_text(&statement, &optimize::optimize(&statement.folding(), rel)?)
}

/// What EXPLAIN ANALYZE tells of a query once all its rows were taken.
pub struct Analyzed {
    note: Note,
    statement: Arc<Statement>,
    planned: Duration,
    since: Instant,
}

impl Analyzed {
    /// The query has ended.
    pub fn finish(self) -> Explained {
        let traffic = self.statement.traffic();
        let figures = Figure::of_run((traffic.rows(), traffic.bytes()), self.planned, self.since.elapsed());
        Explained { note: self.note, figures }
    }
}

/// Starts a query for EXPLAIN ANALYZE.
#[boxed::future]
pub async fn analyze(
    query: &Query,
    params: &[Datum],
    txn: &mut kv::Txn,
    context: &RunContext,
) -> SqlResult<(Rows, Analyzed)> {
    let planning = Instant::now();
    let Converted { mut rel, keys, calls_routines } = convert(query, params, &[], &*context.virtuals)?;
    let statement = begin(&mut rel, txn, context, true).await?;
    let is_hidden = folds_hidden_values(&rel, &context.eval);
    crate::initial_plans::run_initial_plans(&statement, &mut rel).await?;
    let rel = optimize::optimize(&statement.folding(), rel)?;
    let lowered = planner::plan_with_notes(&statement, &Scope::default(), &rel, None)?;
    let planned = planning.elapsed();
    note_reads(&statement, &rel, txn);
    let since = Instant::now();
    let batches = compute_pool::start(lowered.plan, &statement.task())?;
    let note = if is_hidden { lowered.note.without_expressions() } else { lowered.note };
    Ok((Rows { keys, batches, calls_routines, place: None }, Analyzed { note, statement, planned, since }))
}

/// Takes the snapshot and the own writes to every table of the query. To be read, a materialized view must have been filled.
async fn begin(rel: &mut Rel, txn: &mut kv::Txn, context: &RunContext, reads: bool) -> SqlResult<Arc<Statement>> {
    let mut tables = BTreeMap::new();
    collect_tables(rel, &mut tables);
    let tables: Vec<Arc<TableDescriptor>> = tables.into_values().collect();
    if let Some(view) = tables.iter().find(|table| reads && !table.is_populated()) {
        let message = format!("materialized view \"{}\" has not been populated", view.name);
        return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
            .with_hint("Use the REFRESH MATERIALIZED VIEW command."));
    }
    let view = View::take(txn, &tables, context.frozen.as_deref()).await?;
    Ok(Statement::new(context, view, batch_rows(rel)))
}

/// Whether a relation is made of constants and set-returning functions alone.
fn only_computes(rel: &Rel) -> bool {
    !matches!(rel.node, Node::Scan(_) | Node::Virtual(_) | Node::Apply { .. })
        && rel.inputs().into_iter().all(only_computes)
}

fn reads_tables(rel: &Rel) -> bool {
    let mut tables = BTreeMap::new();
    collect_tables(rel, &mut tables);
    !tables.is_empty()
}

fn collect_tables(rel: &Rel, tables: &mut BTreeMap<u32, Arc<TableDescriptor>>) {
    if let Node::Scan(scan) = &rel.node {
        tables.extend(scan.tables().into_iter().map(|table| (table.storage_id, Arc::clone(table))));
    }
    if let Node::Apply { calls, .. } = &rel.node {
        calls.iter().for_each(|call| collect_tables(&call.rel, tables));
    }
    rel.inputs().into_iter().for_each(|input| collect_tables(input, tables));
}

/// Hands the spans that the plan reads to the transaction. What is planned while the query runs may read any row of its
/// tables.
fn note_reads(statement: &Statement, rel: &Rel, txn: &mut kv::Txn) {
    let mut tables = BTreeMap::new();
    collect_planned_later(rel, &mut tables);
    for table in tables.into_values() {
        statement.view.note_rows(&table);
    }
    for span in std::mem::take(&mut *statement.view.reads.lock()) {
        txn.note_read(span);
    }
}

fn collect_planned_later(rel: &Rel, tables: &mut BTreeMap<u32, Arc<TableDescriptor>>) {
    match &rel.node {
        Node::Apply { calls, .. } => calls.iter().for_each(|call| collect_tables(&call.rel, tables)),
        Node::Lateral { right: later, .. } | Node::Recursive { step: later, .. } => collect_tables(later, tables),
        _ => {}
    }
    rel.inputs().into_iter().for_each(|input| collect_planned_later(input, tables));
}
