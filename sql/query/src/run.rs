//! Running and explaining queries.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use catalog::TableDescriptor;
use datafusion::{execution::SendableRecordBatchStream, physical_plan::execute_stream};
use optimizer::{
    convert::{Converted, convert},
    ir::{Node, Rel},
    optimize,
};
use plan::Query;
use proto::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{
    Place, RunContext,
    batch_size::batch_rows,
    catalog_interpreter, compute_pool,
    context::{Statement, View, failed},
    explain::{Explained, Figure, Note, folds_hidden_values},
    lower,
    lower::Scope,
    operators::{at_once, one_by_one},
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
pub async fn run_with_keys(
    query: &Query,
    params: &[Datum],
    keys: &[usize],
    txn: &mut kv::Txn,
    context: &RunContext,
) -> SqlResult<Rows> {
    let Converted { mut rel, keys, calls_routines } = convert(query, params, keys, &*context.virtuals)?;
    let place = if context.queues && reads_tables(&rel) { Some(context.queries.queue.enter().await) } else { None };
    let statement = begin(&mut rel, txn, context, true).await?;
    crate::initial_plans::run_initial_plans(&statement, &mut rel).await?;
    let mut rel = optimize::optimize(&statement.folding(), rel)?;
    // Rows that are taken between other statements may depend on these.
    if !context.one_by_one
        && let Some(batches) = catalog_interpreter::run(&statement, &mut rel).await
    {
        note_reads(&statement, &rel, txn);
        return Ok(Rows { keys, batches, calls_routines, place });
    }
    let plan = lower::plan(&statement, &Scope::default(), &rel)?;
    let plan = if context.takes_all { at_once(plan) } else { plan };
    note_reads(&statement, &rel, txn);
    let batches = match one_by_one(&plan).filter(|_| context.one_by_one) {
        Some(plan) => execute_stream(plan, Arc::clone(&statement.task)).map_err(failed)?,
        None if context.one_by_one
            && let Some(rows) = sequential(&plan, &statement) =>
        {
            compute_pool::apart(rows, &statement.task)
        }
        None => compute_pool::start(plan, &statement.task)?,
    };
    Ok(Rows { keys, batches, calls_routines, place })
}

/// EXPLAIN of a query that does not run.
pub async fn explain(query: &Query, params: &[Datum], txn: &mut kv::Txn, context: &RunContext) -> SqlResult<Explained> {
    let Converted { mut rel, .. } = convert(query, params, &[], &*context.virtuals)?;
    let statement = begin(&mut rel, txn, context, false).await?;
    let mut initial = Vec::new();
    crate::initial_plans::name_initial_plans(&mut rel, &mut initial);
    let rel = optimize::optimize(&statement.folding(), rel)?;
    let mut note = lower::plan_with_notes(&statement, &rel)?.note;
    for crate::initial_plans::InitialPlan { rel } in initial {
        let rel = optimize::optimize(&statement.folding(), rel)?;
        note.children.push(lower::plan_with_notes(&statement, &rel)?.note.labelled("InitPlan"));
    }
    Ok(Explained { note, figures: Vec::new() })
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
        let figures = vec![
            ("Rows from Shards", Figure::Count(self.statement.traffic().rows())),
            ("Bytes from Shards", Figure::Count(self.statement.traffic().bytes())),
            ("Planning Time", Figure::Time(self.planned)),
            ("Execution Time", Figure::Time(self.since.elapsed())),
        ];
        Explained { note: self.note, figures }
    }
}

/// Starts a query for EXPLAIN ANALYZE.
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
    let lowered = lower::plan_with_notes(&statement, &rel)?;
    let planned = planning.elapsed();
    note_reads(&statement, &rel, txn);
    let since = Instant::now();
    let batches = compute_pool::start(lowered.plan, &statement.task)?;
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
