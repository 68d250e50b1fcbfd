//! A projection whose expressions call routines, which the session runs.
//!
//! A routine with effects is called for one row after the other, and each row is handed on before the next call: what
//! stands above sees rows as they come, and a LIMIT ends the calls. Only a reader that takes all rows first gets many together.

use std::{collections::BTreeSet, sync::Arc};

use arrow::{array::ArrayRef, datatypes::SchemaRef, record_batch::RecordBatch};
use datafusion::{execution::SendableRecordBatchStream, physical_expr::PhysicalExprRef};
use fragment::{Column, ColumnBuilder};
use futures::StreamExt;
use plan::Expr;
use sql_error::SqlResult;
use types::{Datum, Oid};

use super::{Inputs, Operator, rows::batch};
use crate::context::{Statement, failed};

/// Computes columns, some of them by routines.
#[derive(Clone, Debug)]
pub(crate) struct Compute {
    pub statement: Arc<Statement>,
    /// One for each output column; `None` for the next of `called`.
    pub columns: Arc<Vec<Option<PhysicalExprRef>>>,
    /// Expressions that call routines.
    pub called: Arc<[Expr]>,
    /// Input columns that they read.
    pub read: BTreeSet<usize>,
    /// Types of the input's columns.
    pub input: Vec<Oid>,
    /// Types of the output's columns.
    pub types: Vec<Oid>,
    /// Each row is handed on before the next is asked for.
    pub one_by_one: bool,
}

struct Run {
    spec: Compute,
    input: SendableRecordBatchStream,
    schema: SchemaRef,
    /// The present input batch and how many of its rows are done.
    batch: Option<(RecordBatch, usize)>,
}

impl Operator for Compute {
    fn name(&self) -> &'static str {
        "Compute"
    }

    fn at_once(&self) -> Option<Arc<dyn Operator>> {
        self.one_by_one.then(|| Arc::new(Self { one_by_one: false, ..self.clone() }) as Arc<dyn Operator>)
    }

    fn has_effects_by_row(&self) -> bool {
        self.one_by_one
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let run = Run { spec: self.clone(), input: inputs.single(), schema: Arc::clone(&inputs.schema), batch: None };
        let batches = futures::stream::try_unfold(run, |mut run| async move {
            let batch = run.next().await?;
            Ok(batch.map(|batch| (batch, run)))
        });
        Ok(inputs.answer(batches))
    }
}

impl Run {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        loop {
            if let Some((whole, done)) = self.batch.take() {
                let count = if self.spec.one_by_one { 1 } else { whole.num_rows() };
                let part = whole.slice(done, count.min(whole.num_rows() - done));
                if done + part.num_rows() < whole.num_rows() {
                    self.batch = Some((whole, done + part.num_rows()));
                }
                return self.spec.compute(&part, &self.schema).await.map(Some);
            }
            let Some(batch) = self.input.next().await else { return Ok(None) };
            let batch = batch.map_err(failed)?;
            if batch.num_rows() > 0 {
                self.batch = Some((batch, 0));
            }
        }
    }
}

impl Compute {
    async fn compute(&self, input: &RecordBatch, schema: &SchemaRef) -> SqlResult<RecordBatch> {
        let answers = self.statement.call_routines(&self.called, self.rows(input)?).await?;
        let count = input.num_rows();
        let mut called = 0;
        let mut arrays: Vec<ArrayRef> = Vec::with_capacity(self.columns.len());
        for (column, oid) in self.columns.iter().zip(&self.types) {
            arrays.push(match column {
                Some(expr) => expr.evaluate(input).and_then(|value| value.into_array(count)).map_err(failed)?,
                None => {
                    let mut builder = ColumnBuilder::new(*oid, count);
                    for row in &answers {
                        builder.append(row.get(called).unwrap_or(&Datum::Null))?;
                    }
                    called += 1;
                    builder.finish()
                }
            });
        }
        batch(schema, arrays, count)
    }

    /// The rows as the expressions see them; columns that they do not read are NULL.
    fn rows(&self, input: &RecordBatch) -> SqlResult<Vec<Vec<Datum>>> {
        let mut rows = vec![vec![Datum::Null; self.input.len()]; input.num_rows()];
        for at in &self.read {
            let column = Column::new(self.input[*at], input.column(*at).as_ref())?;
            for (row, values) in rows.iter_mut().enumerate() {
                values[*at] = column.datum(row)?;
            }
        }
        Ok(rows)
    }
}
