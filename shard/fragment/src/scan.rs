//! The leaf of a fragment: rows of one table within spans of keys, as record batches.
//!
//! In the executor a leaf is a description. The shard decodes it with a [`LeafSource`], which makes it run.

use std::{fmt, sync::Arc};

use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use catalog::key::{KEY_COLUMN, KeySpan};
use datafusion::{
    common::{Result, tree_node::TreeNodeRecursion},
    execution::{SendableRecordBatchStream, TaskContext},
    physical_expr::{EquivalenceProperties, PhysicalExpr},
    physical_plan::{
        DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties, ReplaceChildrenOptions,
        execution_plan::{Boundedness, EmissionType},
    },
};

use crate::{Selection, error::to_datafusion, rows::ScanColumn, types::arrow_type};

/// Which rows and columns a leaf reads.
#[derive(Clone, Debug, Default)]
pub struct ScanSpec {
    /// Name of the table, for plans that people read.
    pub table: String,
    /// Columns in output order, each with its name in the leaf's schema.
    pub columns: Vec<(String, ScanColumn)>,
    /// Adds the row's key (bytea) as last column.
    pub with_key: bool,
    /// Spans of keys within index 1, ascending and disjoint.
    pub spans: Vec<KeySpan>,
    /// Rows after which the leaf may stop.
    pub limit: Option<usize>,
    /// The rows are many, so the shard's columnar cache should hold them. Never with a limit. Older nodes ignore it with a key.
    pub columnar: bool,
    /// Other columns that the cache may take while it reads the rows. Older nodes ignore them.
    pub read_ahead: Vec<ScanColumn>,
    /// If there are any, the leaf is an exchange: it gives their rows and has no spans.
    pub remote: Vec<RemoteFragment>,
}

/// A fragment whose rows another fragment reads.
#[derive(Clone, PartialEq, prost::Message)]
pub struct RemoteFragment {
    /// The node to ask.
    #[prost(uint64, tag = "1")]
    pub node: u64,
    /// What to ask it.
    #[prost(message, required, tag = "2")]
    pub request: proto::kv::Fragment,
}

impl ScanSpec {
    /// Schema of the leaf's batches.
    pub fn schema(&self) -> SchemaRef {
        let field = |(name, column): &(String, ScanColumn)| Field::new(name, arrow_type(column.oid), true);
        let mut fields: Vec<Field> = self.columns.iter().map(field).collect();
        if self.with_key {
            fields.push(Field::new(KEY_COLUMN, DataType::Binary, true));
        }
        Arc::new(Schema::new(fields))
    }
}

/// Gives a leaf its rows.
pub trait LeafSource: fmt::Debug + Send + Sync {
    /// Reads the rows of a leaf and applies its selection. Dropping the stream ends the scan.
    fn open(&self, leaf: &ScanLeaf, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream>;
}

/// A leaf as an execution plan with one partition.
#[derive(Clone, Debug)]
pub struct ScanLeaf {
    spec: Arc<ScanSpec>,
    schema: SchemaRef,
    selection: Selection,
    source: Option<Arc<dyn LeafSource>>,
    properties: Arc<PlanProperties>,
}

impl ScanLeaf {
    /// A leaf without rows to run on.
    pub fn new(spec: Arc<ScanSpec>) -> Self {
        let schema = spec.schema();
        let (selection, properties) = (Selection::all(Arc::clone(&schema)), properties(&schema));
        Self { spec, schema, selection, source: None, properties }
    }

    pub(crate) fn with_selection(&self, selection: Selection) -> Self {
        Self { properties: properties(&selection.schema), selection, ..self.clone() }
    }

    /// What it gives of the rows that it reads: everything, unless it was [fused](crate::fuse).
    pub fn selection(&self) -> &Selection {
        &self.selection
    }

    /// The filters that joins above have for its output.
    pub fn key_filters(&self) -> &crate::KeyFilters {
        &self.selection.key_filters
    }

    /// The leaf with rows to run on.
    #[must_use]
    pub fn with_source(mut self, source: Arc<dyn LeafSource>) -> Self {
        self.source = Some(source);
        self
    }

    /// What it reads.
    pub fn spec(&self) -> &Arc<ScanSpec> {
        &self.spec
    }

    /// Schema of the rows that it reads.
    pub fn batch_schema(&self) -> &SchemaRef {
        &self.schema
    }
}

fn properties(schema: &SchemaRef) -> Arc<PlanProperties> {
    let (equivalences, partitioning) =
        (EquivalenceProperties::new(Arc::clone(schema)), Partitioning::UnknownPartitioning(1));
    Arc::new(PlanProperties::new(equivalences, partitioning, EmissionType::Incremental, Boundedness::Bounded))
}

impl DisplayAs for ScanLeaf {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let columns: Vec<&str> = self.schema.fields().iter().map(|field| field.name().as_str()).collect();
        write!(f, "Scan {} [{}]", self.spec.table, columns.join(", "))?;
        match self.spec.limit {
            Some(limit) => write!(f, " limit {limit}"),
            None => Ok(()),
        }
    }
}

impl ExecutionPlan for ScanLeaf {
    fn name(&self) -> &'static str {
        "ScanLeaf"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        Vec::new()
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&Arc<dyn PhysicalExpr>) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn replace_children(
        self: Arc<Self>,
        _: Vec<Arc<dyn ExecutionPlan>>,
        _: ReplaceChildrenOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn with_new_children(self: Arc<Self>, _: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(self)
    }

    fn execute(&self, _: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        match &self.source {
            Some(source) => source.open(self, context),
            None => Err(to_datafusion(sql_error::SqlError::internal("a scan runs only at a shard"))),
        }
    }
}
