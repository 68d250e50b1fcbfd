//! Subqueries in expressions, evaluated for each input row.
//!
//! Unless the row interpreter [runs it](super::batched_runs), a subquery is planned anew for each combination of the outer values it
//! reads, with those values as constants, so that it finds keys and indexes as a query of its own would. Answers are remembered, which also makes an uncorrelated
//! subquery run once, and only if there is a row to ask for it.

use std::collections::BTreeMap;
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use ahash::AHashMap;
use arrow::{
    array::{Array, ArrayRef, AsArray},
    record_batch::{RecordBatch, RecordBatchOptions},
};
use datafusion::{execution::SendableRecordBatchStream, physical_expr::PhysicalExprRef};
use fragment::{Column, ColumnBuilder, batch_bytes, batch_rows, from_arrow};
use functions::{Function, resolve_aggregate};
use futures::{StreamExt, TryStreamExt};
use optimizer::{
    expr::{bind_outer, is_fence, is_volatile, outer_columns, rewrite_rel},
    ir::Rel,
};
use settings::{Shortcut, Shortcuts};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid, SqlType, payload::encode_payload};

use super::{
    Comparison, Inputs, Operator,
    batched_runs::{BatchedRuns, ResultRows},
    materialize::{Kept, RUNS_BEFORE},
    memoize::Memo,
    run_ahead::{self, RunAhead},
};
use crate::{
    context::{Statement, failed},
    lower::Scope,
    planner,
};

/// Answers remembered for one subquery. Beyond it, they are forgotten and begun anew.
const ANSWERS_MAX: usize = 1 << 16;

/// A relation that is planned and run for an outer row.
#[derive(Debug)]
pub(crate) struct Subplan {
    statement: Arc<Statement>,
    rel: Rel,
    scope: Scope,
    /// Outer columns that it reads, with their types.
    outer: Vec<(usize, Oid)>,
    arity: usize,
    /// Each outer row has an answer of its own, even if it equals another one.
    answers_each: bool,
    /// The same over rows that are kept, and how often it has run.
    kept: Option<Kept>,
    runs: AtomicUsize,
    ahead: RunAhead,
    batched: Option<BatchedRuns>,
}

/// The rows of a run that was made ahead of its turn.
pub(super) enum Prefetched {
    Rows(ResultRows),
    Batches(SendableRecordBatchStream),
}

impl Subplan {
    /// `outer` are the types of the outer row's columns.
    pub(crate) fn new(statement: Arc<Statement>, mut rel: Rel, scope: Scope, outer: &[Oid]) -> Self {
        let columns = outer_columns(&mut rel);
        let mut answers_each = false;
        rewrite_rel(&mut rel, 0, &mut |expr, _| {
            answers_each |= !columns.is_empty() && is_volatile(expr) && !is_fence(expr)
        });
        let columns = columns.into_iter().map(|at| (at, outer[at])).collect();
        let (kept, runs) =
            (Kept::of(&rel, &access::eval::Context { session: &statement.eval, params: &[] }), AtomicUsize::new(0));
        let ahead = RunAhead::of(&mut rel, &statement.queries.client);
        let is_batched =
            kept.is_none() && !answers_each && Shortcuts::of(&statement.eval).allow(Shortcut::BatchedSubqueries);
        let batched = is_batched.then(BatchedRuns::default);
        Self { statement, rel, scope, outer: columns, arity: outer.len(), answers_each, kept, runs, ahead, batched }
    }

    /// Whether several runs can be made together.
    pub(super) fn runs_ahead(&self) -> bool {
        self.kept.is_none() && !self.outer.is_empty() && (self.batched.is_some() || self.ahead.is_on())
    }

    /// For each outer row, at least the `wanted` first rows of its run, or `None` if that has to wait for its turn.
    pub(super) async fn ahead(
        &self,
        rows: Vec<&OuterRow>,
        wanted: Option<usize>,
    ) -> SqlResult<Vec<Option<Prefetched>>> {
        let mut results = Vec::new();
        if let Some(batched) = &self.batched {
            let outer: Vec<usize> = self.outer.iter().map(|(at, _)| *at).collect();
            let found = batched.results(&self.statement, (&self.rel, &outer), &rows, wanted).await?;
            results.extend(found.into_iter().map(|found| found.map(Prefetched::Rows)));
        }
        results.resize_with(rows.len(), || None);
        let open: Vec<usize> = (0..rows.len()).filter(|at| results[*at].is_none()).collect();
        if open.len() > 1 && self.ahead.is_on() {
            let rows = open.iter().map(|at| rows[*at]).collect();
            let found = self.ahead.results(self, rows, wanted.unwrap_or(usize::MAX)).await;
            open.into_iter().zip(found).for_each(|(at, found)| results[at] = found.map(Prefetched::Batches));
        }
        Ok(results)
    }

    pub(crate) fn types(&self) -> Vec<Oid> {
        self.rel.columns.iter().map(|column| column.sql_type.oid).collect()
    }

    /// Starts it for an outer row.
    pub(crate) async fn start(&self, outer: &OuterRow) -> SqlResult<SendableRecordBatchStream> {
        let (rel, scope) = self.version().await;
        let mut row = vec![Datum::Null; self.arity];
        for ((at, _), value) in self.outer.iter().zip(&outer.values) {
            row[*at] = value.clone();
        }
        let mut rel = rel.clone();
        bind_outer(&mut rel, &row);
        planner::start(&self.statement, scope, rel)
    }

    /// What to run next, and where it finds shared rows.
    async fn version(&self) -> (&Rel, &Scope) {
        if let Some(kept) = &self.kept
            && self.runs.fetch_add(1, Ordering::Relaxed) >= RUNS_BEFORE
            && let Some(scope) = kept.scope(&self.statement, &self.scope).await
        {
            return (&kept.rel, scope);
        }
        (&self.rel, &self.scope)
    }

    /// The outer values of each row of a batch.
    pub(crate) fn outer_rows(&self, batch: &RecordBatch) -> SqlResult<Vec<OuterRow>> {
        let columns = self.outer.iter().map(|(at, oid)| Column::new(*oid, batch.column(*at).as_ref()));
        let columns = columns.collect::<SqlResult<Vec<_>>>()?;
        let row = |row| Ok(OuterRow { values: columns.iter().map(|c| c.datum(row)).collect::<SqlResult<_>>()? });
        (0..batch.num_rows()).map(row).collect()
    }
}

/// Values of the outer columns that a subquery reads.
pub(crate) struct OuterRow {
    pub(super) values: Vec<Datum>,
}

impl OuterRow {
    /// Bytes that tell rows apart.
    pub(super) fn identity(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.values.len() * 12);
        for value in &self.values {
            let start = bytes.len();
            encode_payload(value, &mut bytes);
            bytes.extend_from_slice(&((bytes.len() - start) as u32).to_be_bytes());
        }
        bytes
    }
}

/// What is asked of a subquery, with expressions lowered.
#[derive(Debug)]
pub(crate) enum Ask {
    Scalar,
    Array,
    Exists,
    Compare { inputs: Vec<PhysicalExprRef>, input_types: Vec<Oid>, operators: Vec<&'static Function>, all: bool },
}

/// One subquery column.
#[derive(Debug)]
pub(crate) struct SubqueryColumn {
    pub ask: Ask,
    pub plan: Subplan,
    pub sql_type: SqlType,
    pub guard: Option<PhysicalExprRef>,
}

/// Adds subquery columns to its input.
#[derive(Debug)]
pub(crate) struct Apply {
    pub statement: Arc<Statement>,
    pub columns: Arc<Vec<SubqueryColumn>>,
}

/// An answered subquery.
enum Answer {
    Value(Datum),
    Rows(Comparison),
}

/// Rows of the runs that are ahead, by the keys of their answers.
type Results = AHashMap<Vec<u8>, Prefetched>;

struct Run {
    input: SendableRecordBatchStream,
    columns: Arc<Vec<SubqueryColumn>>,
    /// Of all columns, so that one can make room for another.
    answers: Memo<Answer>,
    schema: arrow::datatypes::SchemaRef,
    statement: Arc<Statement>,
}

impl Operator for Apply {
    fn name(&self) -> &'static str {
        "Subquery"
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let run = Run {
            input: inputs.single(),
            columns: Arc::clone(&self.columns),
            answers: Memo::new(ANSWERS_MAX * self.columns.len(), inputs.reservation()),
            schema: inputs.schema.clone(),
            statement: Arc::clone(&self.statement),
        };
        let batches = futures::stream::try_unfold(run, |mut run| async move {
            let Some(batch) = run.input.next().await else { return Ok(None) };
            let batch = run.extend(batch.map_err(failed)?).await?;
            Ok(Some((batch, run)))
        });
        Ok(inputs.answer(batches))
    }
}

impl Run {
    /// Adds every subquery column to a batch.
    async fn extend(&mut self, mut batch: RecordBatch) -> SqlResult<RecordBatch> {
        let columns = Arc::clone(&self.columns);
        for (at, column) in columns.iter().enumerate() {
            let values = self.column(at, column, &batch).await?;
            let arity = batch.num_columns();
            let fields: Vec<_> = self.schema.fields()[..=arity].to_vec();
            let mut arrays = batch.columns().to_vec();
            arrays.push(values);
            let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
            let schema = Arc::new(arrow::datatypes::Schema::new(fields));
            batch = RecordBatch::try_new_with_options(schema, arrays, &options).map_err(|e| from_arrow(&e))?;
        }
        super::keys::relabel(batch, &self.schema)
    }

    async fn column(&mut self, at: usize, column: &SubqueryColumn, batch: &RecordBatch) -> SqlResult<ArrayRef> {
        let rows = batch.num_rows();
        let guard = column.guard.as_ref().map(|guard| guard.evaluate(batch).and_then(|value| value.into_array(rows)));
        let guard = guard.transpose().map_err(failed)?;
        let asked =
            |row: usize| guard.as_ref().is_none_or(|guard| guard.is_valid(row) && guard.as_boolean().value(row));
        let inputs = column.ask.inputs(batch)?;
        let outer = column.plan.outer_rows(batch)?;
        let mut builder = ColumnBuilder::new(column.sql_type.oid, rows);
        let mut results = Results::new();
        for row in 0..rows {
            if row % run_ahead::ROWS_MAX == 0 && rows > 1 && column.plan.runs_ahead() {
                let next = (row..rows.min(row + run_ahead::ROWS_MAX)).filter(|row| asked(*row));
                let next = next.map(|row| (answer_key(at, &outer[row]), &outer[row]));
                results = column.ahead(next.filter(|(key, _)| self.answers.get(key).is_none()).collect()).await?;
            }
            if !asked(row) {
                builder.append_null();
                continue;
            }
            let statement = Arc::clone(&self.statement);
            let value = match self.answer(at, column, &outer[row], &mut results).await? {
                Answer::Value(value) => value.clone(),
                Answer::Rows(comparison) => comparison.answer(&statement.eval, &inputs[row])?,
            };
            builder.append(&value)?;
        }
        Ok(builder.finish())
    }

    /// The remembered answer for an outer row, or a new one.
    async fn answer(
        &mut self,
        at: usize,
        column: &SubqueryColumn,
        outer: &OuterRow,
        results: &mut Results,
    ) -> SqlResult<&Answer> {
        let key = answer_key(at, outer);
        if column.plan.answers_each || self.answers.get(&key).is_none() {
            let rows = match results.remove(&key) {
                Some(Prefetched::Rows(rows)) => rows,
                Some(Prefetched::Batches(batches)) => column.read(batches).await?,
                None => column.read(column.plan.start(outer).await?).await?,
            };
            let answer = column.answer(rows)?;
            let bytes = answer.bytes();
            self.answers.insert(key.clone(), answer, bytes)?;
        }
        self.answers.get(&key).ok_or_else(|| SqlError::internal("an answer was lost"))
    }
}

fn answer_key(column: usize, outer: &OuterRow) -> Vec<u8> {
    let mut key = outer.identity();
    key.extend(column.to_be_bytes());
    key
}

impl Answer {
    fn bytes(&self) -> usize {
        64 + match self {
            Self::Value(value) => value.heap_bytes(),
            Self::Rows(comparison) => comparison.bytes(),
        }
    }
}

impl Ask {
    /// The rows that suffice for an answer, unless it takes all.
    fn wanted(&self) -> Option<usize> {
        match self {
            Self::Exists => Some(1),
            Self::Scalar => Some(2),
            Self::Array | Self::Compare { .. } => None,
        }
    }

    /// Values compared with the subquery's rows, for each row of a batch.
    fn inputs(&self, batch: &RecordBatch) -> SqlResult<Vec<Vec<Datum>>> {
        let Self::Compare { inputs, input_types, .. } = self else { return Ok(Vec::new()) };
        let arrays = super::keys::evaluate(inputs, batch)?;
        let columns = input_types.iter().zip(&arrays).map(|(oid, array)| Column::new(*oid, array.as_ref()));
        let columns = columns.collect::<SqlResult<Vec<_>>>()?;
        let row = |row| columns.iter().map(|column| column.datum(row)).collect::<SqlResult<Vec<_>>>();
        (0..batch.num_rows()).map(row).collect()
    }
}

impl SubqueryColumn {
    /// Runs the subquery for some outer rows, which are known by the keys of their answers.
    async fn ahead(&self, rows: BTreeMap<Vec<u8>, &OuterRow>) -> SqlResult<Results> {
        let results = self.plan.ahead(rows.values().copied().collect(), self.ask.wanted()).await?;
        Ok(rows.into_keys().zip(results).filter_map(|(key, result)| Some((key, result?))).collect())
    }

    /// As many rows of a run as its answer takes.
    async fn read(&self, batches: SendableRecordBatchStream) -> SqlResult<ResultRows> {
        let types = if matches!(self.ask, Ask::Exists) { Vec::new() } else { self.plan.types() };
        collect(&self.plan.statement, batches, &types, self.ask.wanted()).await
    }

    /// What the subquery's rows for one outer row say.
    fn answer(&self, mut rows: ResultRows) -> SqlResult<Answer> {
        Ok(match &self.ask {
            Ask::Exists => Answer::Value(Datum::Bool(!rows.is_empty())),
            Ask::Scalar if rows.len() > 1 => return Err(more_than_one_row()),
            Ask::Scalar => Answer::Value(rows.pop().map_or(Datum::Null, |mut row| row.swap_remove(0))),
            Ask::Array => Answer::Value(collected_array(self.sql_type, &self.plan.types(), rows)?),
            Ask::Compare { operators, all, .. } => {
                Answer::Rows(Comparison::new(operators.clone(), *all, self.plan.types(), rows)?)
            }
        })
    }
}

fn more_than_one_row() -> SqlError {
    SqlError::new(SqlState::CardinalityViolation, "more than one row returned by a subquery used as an expression")
}

/// The one value of the one row; NULL for none.
pub(crate) async fn single_value(rows: &mut SendableRecordBatchStream, types: &[Oid]) -> SqlResult<Datum> {
    let mut value = None;
    while let Some(batch) = rows.next().await {
        for mut row in batch_rows(types, &batch.map_err(failed)?)? {
            if value.is_some() {
                return Err(more_than_one_row());
            }
            value = Some(row.swap_remove(0));
        }
    }
    Ok(value.unwrap_or(Datum::Null))
}

/// The `wanted` first rows, or all. They count against the statement's memory while they are read; whoever keeps them counts them again.
async fn collect(
    statement: &Statement,
    mut rows: SendableRecordBatchStream,
    types: &[Oid],
    wanted: Option<usize>,
) -> SqlResult<Vec<Vec<Datum>>> {
    let (mut values, memory) = (Vec::new(), statement.reservation("Subquery"));
    while let Some(left) = wanted.unwrap_or(usize::MAX).checked_sub(values.len()).filter(|left| *left > 0)
        && let Some(batch) = rows.try_next().await.map_err(failed)?
    {
        let batch = batch.slice(0, left.min(batch.num_rows()));
        let row_bytes = size_of::<Vec<Datum>>() + types.len() * size_of::<Datum>();
        memory.try_grow(batch_bytes(&batch) + batch.num_rows() * row_bytes).map_err(failed)?;
        values.extend(batch_rows(types, &batch)?);
    }
    Ok(values)
}

/// `ARRAY(SELECT …)` of rows on their way.
pub(crate) async fn array_value(
    statement: &Statement,
    sql_type: SqlType,
    rows: SendableRecordBatchStream,
    types: &[Oid],
) -> SqlResult<Datum> {
    collected_array(sql_type, types, collect(statement, rows, types, None).await?)
}

/// `ARRAY(SELECT …)`. Arrays become one of a dimension more, as `array_agg` makes it.
pub(crate) fn collected_array(sql_type: SqlType, types: &[Oid], rows: Vec<Vec<Datum>>) -> SqlResult<Datum> {
    let element = sql_type.oid.element_type().unwrap_or(Oid::UNKNOWN);
    let values: Vec<Datum> = rows.into_iter().filter_map(|row| row.into_iter().next()).collect();
    if let Some(inner) = types.first().filter(|inner| **inner == sql_type.oid && !values.is_empty()) {
        let inner = SqlType::new(*inner);
        let mut collected = (resolve_aggregate("array_agg", &[inner])?.function.accumulator)(&[inner]);
        values.iter().try_for_each(|value| collected.update(std::slice::from_ref(value)))?;
        return collected.finish();
    }
    let dims = if values.is_empty() { Vec::new() } else { vec![(values.len() as i32, 1)] };
    Ok(Datum::Array(Arc::new(ArrayValue { element, dims, values })))
}
