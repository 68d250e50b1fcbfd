//! Queries whose reader may stop early: cursors, and locking reads under a LIMIT.
//!
//! The row interpreter is asked for the first rows, and for more if the reader goes on. It keeps no state, so each run begins with
//! the first row again, at the same snapshot, and so does the vectorized query that follows. Runs may order peers differently: what
//! was handed out is skipped by value, not by position.

use std::sync::Arc;

use access::eval;
use ahash::AHashMap;
use arrow::{datatypes::SchemaRef, record_batch::RecordBatch};
use datafusion::{execution::SendableRecordBatchStream, physical_plan::stream::RecordBatchStreamAdapter};
use futures::{StreamExt, TryStreamExt, stream::try_unfold};
use optimizer::convert::{Converted, convert};
use plan::Query;
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid, payload::encode_payload};

use crate::{
    Rows, RunContext,
    batch_size::batch_rows,
    context::{Statement, View, failed},
    interpreter::{KeptRowPlan, RowPlan},
    lower::schema_of,
    operators::batch_of,
    run::{execute, planned},
};

/// How many times more rows each run of the interpreter asks for.
const GROWTH: usize = 4;

/// A reader that wants more rows than these will likely take many.
const RERUN_ROWS_MAX: usize = 256;

type Row = Vec<Datum>;

struct FirstRows {
    plan: Arc<RowPlan>,
    query: Query,
    params: Vec<Datum>,
    context: RunContext,
    schema: SchemaRef,
    types: Vec<Oid>,
    given: RowCounts,
}

enum Source {
    /// With the number of rows to ask for.
    Interpreter(View, usize),
    Unplanned(View),
    Vectorized(SendableRecordBatchStream),
    Ended,
}

/// Starts such a query; `None` if it is to be vectorized from its first row.
pub(crate) async fn start(
    (query, kept): (&Query, &KeptRowPlan),
    params: &[Datum],
    keys: &[usize],
    txn: &mut kv::Txn,
    context: &RunContext,
) -> SqlResult<Option<Rows>> {
    // A transaction that validates its reads must know them before any row is taken.
    let Some(wanted) = context.first_rows.filter(|_| context.interprets && !txn.tracks_reads()) else {
        return Ok(None);
    };
    let extent = |schema: &str, name: &str| context.virtuals.extent(schema, name);
    let Some(plan) = kept.get_or_init(|| RowPlan::of_first_rows(query, keys, &extent).map(Arc::new)).clone() else {
        return Ok(None);
    };
    let wanted = wanted.saturating_add(context.skipped_rows);
    let view = View::take(txn, &plan.tables, context.frozen.as_deref()).await?;
    let (keys, schema) = (plan.keys.clone(), schema_of(&plan.columns));
    let rows = FirstRows {
        types: plan.columns.iter().map(|column| column.sql_type.oid).collect(),
        plan,
        query: query.clone(),
        params: params.to_vec(),
        context: context.clone(),
        schema: Arc::clone(&schema),
        given: RowCounts::default(),
    };
    let batches = try_unfold((Box::new(rows), Source::Interpreter(view, wanted)), |(mut rows, source)| async move {
        Ok(rows.next(source).await?.map(|(batch, source)| (batch, (rows, source))))
    });
    let batches = Box::pin(RecordBatchStreamAdapter::new(schema, batches.map_err(fragment::to_datafusion)));
    Ok(Some(Rows { keys, batches, calls_routines: false, place: None }))
}

impl FirstRows {
    /// Some rows that were not given yet, and where the next ones come from.
    async fn next(&mut self, mut source: Source) -> SqlResult<Option<(RecordBatch, Source)>> {
        loop {
            let rows;
            (rows, source) = match source {
                Source::Ended => return Ok(None),
                Source::Interpreter(view, wanted) => self.interpret(view, wanted).await?,
                Source::Unplanned(view) => (Vec::new(), Source::Vectorized(self.vectorize(view).await?)),
                Source::Vectorized(mut batches) => {
                    let Some(batch) = batches.next().await.transpose().map_err(failed)? else { return Ok(None) };
                    if self.given.is_empty() {
                        return Ok(Some((batch, Source::Vectorized(batches))));
                    }
                    let mut rows = fragment::batch_rows(&self.types, &batch)?;
                    rows.retain(|row| !self.given.remove(row));
                    (rows, Source::Vectorized(batches))
                }
            };
            if !rows.is_empty() {
                return Ok(Some((batch_of(&self.schema, &self.types, &rows)?, source)));
            }
        }
    }

    async fn interpret(&mut self, view: View, wanted: usize) -> SqlResult<(Vec<Row>, Source)> {
        let context = eval::Context { session: &self.context.eval, params: &self.params };
        let reader = view.reader(&self.context.queries.client);
        let Some((mut rows, has_ended)) = self.plan.first_rows(&reader, &context, wanted).await? else {
            return Ok((Vec::new(), Source::Unplanned(view)));
        };
        let next = match rows.len().saturating_mul(GROWTH) {
            _ if has_ended => Source::Ended,
            wanted if wanted <= RERUN_ROWS_MAX => Source::Interpreter(view, wanted),
            _ => Source::Unplanned(view),
        };
        let mut earlier = self.given.clone();
        rows.retain(|row| !earlier.remove(row));
        rows.iter().for_each(|row| self.given.add(row));
        Ok((rows, next))
    }

    #[boxed::future]
    async fn vectorize(&self, view: View) -> SqlResult<SendableRecordBatchStream> {
        let Converted { mut rel, keys, .. } =
            convert(&self.query, &self.params, &self.plan.keys, &*self.context.virtuals)?;
        if keys != self.plan.keys {
            return Err(SqlError::internal("two plans of a query give different row keys"));
        }
        let statement = Statement::new(&self.context, view, batch_rows(&mut rel));
        let (_, plan) = planned(&statement, rel, &self.context).await?;
        execute(plan, &statement, &self.context)
    }
}

/// A multiset of rows. The interpreter's budget bounds it.
#[derive(Clone, Default)]
struct RowCounts(AHashMap<Vec<u8>, usize>);

impl RowCounts {
    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn add(&mut self, row: &[Datum]) {
        *self.0.entry(encoded(row)).or_default() += 1;
    }

    /// Answers whether it had the row.
    fn remove(&mut self, row: &[Datum]) -> bool {
        let found = if self.is_empty() { None } else { self.0.remove_entry(&encoded(row)) };
        let Some((row, count)) = found else { return false };
        self.0.extend((count > 1).then_some((row, count - 1)));
        true
    }
}

fn encoded(row: &[Datum]) -> Vec<u8> {
    let mut bytes = Vec::new();
    row.iter().for_each(|value| encode_payload(value, &mut bytes));
    bytes
}
