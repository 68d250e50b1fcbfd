//! Hides a deep expression from DataFusion's analyses.
//!
//! Each operator works out what its expressions do to orders and constants, at a cost that is quadratic in their depth and without
//! asking whether the statement is cancelled. Of a hidden expression they see only the columns that it reads.

use std::{
    fmt,
    hash::{Hash, Hasher},
    sync::Arc,
};

use arrow::{
    datatypes::{DataType, Schema, SchemaRef},
    record_batch::{RecordBatch, RecordBatchOptions},
};
use datafusion::{
    common::Result,
    logical_expr::ColumnarValue,
    physical_expr::{PhysicalExpr, PhysicalExprRef},
};

/// An expression over a row of its own, which is made of some inputs.
#[derive(Clone, Debug)]
pub(super) struct Opaque {
    pub(super) hidden: PhysicalExprRef,
    pub(super) data_type: DataType,
    /// Of its row.
    pub(super) schema: SchemaRef,
    pub(super) inputs: Vec<PhysicalExprRef>,
}

impl PartialEq for Opaque {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.hidden, &other.hidden) && self.inputs == other.inputs
    }
}

impl Eq for Opaque {}

impl Hash for Opaque {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.inputs.hash(state);
    }
}

impl fmt::Display for Opaque {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("opaque")
    }
}

impl PhysicalExpr for Opaque {
    fn data_type(&self, _: &Schema) -> Result<DataType> {
        Ok(self.data_type.clone())
    }

    fn nullable(&self, _: &Schema) -> Result<bool> {
        Ok(true)
    }

    fn evaluate(&self, batch: &RecordBatch) -> Result<ColumnarValue> {
        let rows = batch.num_rows();
        let columns = self.inputs.iter().map(|input| input.evaluate(batch)?.into_array(rows));
        let columns = columns.collect::<Result<Vec<_>>>()?;
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        self.hidden.evaluate(&RecordBatch::try_new_with_options(Arc::clone(&self.schema), columns, &options)?)
    }

    fn children(&self) -> Vec<&PhysicalExprRef> {
        self.inputs.iter().collect()
    }

    fn with_new_children(self: Arc<Self>, inputs: Vec<PhysicalExprRef>) -> Result<PhysicalExprRef> {
        Ok(Arc::new(Self { inputs, ..Self::clone(&self) }))
    }

    /// Nobody knows that it is not.
    fn is_volatile_node(&self) -> bool {
        true
    }

    fn fmt_sql(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
