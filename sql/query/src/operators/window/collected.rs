//! The rows of the partitions that are computed together, from their arrival until they are given out.

use std::{collections::HashSet, sync::Arc};

use arrow::{
    array::{ArrayRef, NullArray},
    compute::concat_batches,
    datatypes::{DataType, Field, Schema, SchemaRef},
    record_batch::RecordBatch,
};
use datafusion::execution::memory_pool::MemoryReservation;
use fragment::{batch_bytes, from_arrow};
use sql_error::SqlResult;

use crate::{context::failed, operators::rows::batch, spill::BatchStore};

/// Bytes that a row takes besides its operands: its peer group, and one computed value.
const ROW_BYTES: usize = 24;

/// Rows are pushed, then their values are computed, then all are given out.
pub(super) struct Collected {
    rows: BatchStore,
    count: usize,
    /// The same rows, in which the columns that no call reads are of the null type.
    operands: Vec<RecordBatch>,
    operands_schema: SchemaRef,
    memory: MemoryReservation,
    output: Option<Output>,
}

/// The values of the calls, and how many batches and rows were given out.
struct Output {
    values: Vec<ArrayRef>,
    batches: usize,
    rows: usize,
}

impl Collected {
    pub(super) fn new(rows: BatchStore, input: &Schema, operands: &HashSet<usize>, memory: MemoryReservation) -> Self {
        let fields = input.fields().iter().enumerate().map(|(at, field)| {
            if operands.contains(&at) {
                Arc::clone(field)
            } else {
                Arc::new(Field::new(field.name(), DataType::Null, true))
            }
        });
        let operands_schema = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
        Self { rows, count: 0, operands: Vec::new(), operands_schema, memory, output: None }
    }

    pub(super) fn len(&self) -> usize {
        self.count
    }

    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(super) fn push(&mut self, rows: RecordBatch) -> SqlResult<()> {
        assert!(self.output.is_none(), "the rows before were given out");
        let count = rows.num_rows();
        if count == 0 {
            return Ok(());
        }
        let columns = rows.columns().iter().zip(self.operands_schema.fields()).map(|(column, field)| {
            if field.data_type().is_null() { Arc::new(NullArray::new(count)) } else { Arc::clone(column) }
        });
        let operands = batch(&self.operands_schema, columns.collect(), count)?;
        let bytes = batch_bytes(&operands) + count * ROW_BYTES;
        if self.memory.try_grow(bytes).is_err() {
            self.rows.spill()?;
            self.memory.try_grow(bytes).map_err(failed)?;
        }
        self.operands.push(operands);
        self.count += count;
        self.rows.push(rows)
    }

    pub(super) fn take_operands(&mut self) -> SqlResult<RecordBatch> {
        concat_batches(&self.operands_schema, &std::mem::take(&mut self.operands)).map_err(|error| from_arrow(&error))
    }

    /// Takes a column for each call.
    pub(super) fn complete(&mut self, values: Vec<ArrayRef>) {
        self.output = Some(Output { values, batches: 0, rows: 0 });
    }

    /// The next rows with their values, if those are computed. After the last, further rows may be pushed.
    pub(super) fn next_output(&mut self, schema: &SchemaRef) -> SqlResult<Option<RecordBatch>> {
        let Some(output) = &mut self.output else { return Ok(None) };
        let Some(rows) = self.rows.get(output.batches)? else {
            (self.output, self.count) = (None, 0);
            self.rows.clear();
            self.memory.free();
            return Ok(None);
        };
        let values = output.values.iter().map(|values| values.slice(output.rows, rows.num_rows()));
        let columns = rows.columns().iter().cloned().chain(values).collect();
        (output.batches, output.rows) = (output.batches + 1, output.rows + rows.num_rows());
        batch(schema, columns, rows.num_rows()).map(Some)
    }
}
