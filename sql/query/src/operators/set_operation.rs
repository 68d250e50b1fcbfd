//! INTERSECT and EXCEPT, with and without ALL, and DISTINCT ON: an EXCEPT by a key, with nothing on its right.
//!
//! The right side is counted by key; then each left row decides by the count that is left. Rows keep their order.

use std::sync::Arc;

use arrow::{datatypes::SchemaRef, record_batch::RecordBatch, row::RowConverter};
use datafusion::{execution::SendableRecordBatchStream, physical_expr::PhysicalExprRef};
use futures::{StreamExt, stream::Fuse};
use sql_error::SqlResult;

use super::{
    Inputs, Operator,
    key_counts::{CountFilter, Rule},
    keys::{relabel, row_keys},
};
use crate::context::{Statement, failed};

/// Filters its first input by the keys of the second, if it has one.
#[derive(Debug)]
pub(crate) struct SetOperation {
    pub(crate) statement: Arc<Statement>,
    pub(crate) rule: Rule,
    /// Keys of the same types.
    pub(crate) left_keys: Vec<PhysicalExprRef>,
    pub(crate) right_keys: Option<Vec<PhysicalExprRef>>,
}

struct State {
    left: Fuse<SendableRecordBatchStream>,
    left_keys: Vec<PhysicalExprRef>,
    /// Taken when it has been counted.
    right: Option<(SendableRecordBatchStream, Vec<PhysicalExprRef>)>,
    schema: SchemaRef,
    converter: Option<RowConverter>,
    filter: CountFilter,
}

impl SetOperation {
    /// Keeps the first row of each key.
    pub(crate) fn first_rows(statement: Arc<Statement>, keys: Vec<PhysicalExprRef>) -> Self {
        Self { statement, rule: Rule { except: true, all: false }, left_keys: keys, right_keys: None }
    }
}

impl Operator for SetOperation {
    fn name(&self) -> &'static str {
        match self.right_keys {
            None => "Unique",
            Some(_) if self.rule.except => "Except",
            Some(_) => "Intersect",
        }
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let right = self.right_keys.clone().and_then(|keys| Some((inputs.streams.pop()?, keys)));
        let state = State {
            left: inputs.single().fuse(),
            left_keys: self.left_keys.clone(),
            right,
            schema: Arc::clone(&inputs.schema),
            converter: None,
            filter: CountFilter::new(self.rule, self.name(), &inputs.task, &self.statement.queries.spill_directory),
        };
        let batches = futures::stream::try_unfold(state, |mut state| async move {
            let Some(batch) = state.next().await? else { return Ok(None) };
            Ok(Some((relabel(batch, &state.schema)?, state)))
        });
        Ok(inputs.answer(batches))
    }
}

impl State {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        if let Some((mut right, keys)) = self.right.take() {
            while let Some(batch) = right.next().await.transpose().map_err(failed)? {
                self.filter.count(&row_keys(&keys, &batch, &mut self.converter)?, batch.num_rows())?;
            }
        }
        while let Some(batch) = self.left.next().await.transpose().map_err(failed)? {
            if let Some(rows) = self.filter.offer(&row_keys(&self.left_keys, &batch, &mut self.converter)?, batch)? {
                return Ok(Some(rows));
            }
        }
        self.filter.next_deferred()
    }
}
