//! The filter and the choice of columns that a leaf applies itself.

use std::sync::{Arc, OnceLock};

use arrow::{
    array::{RecordBatch, RecordBatchOptions, UInt32Array},
    datatypes::SchemaRef,
};
use datafusion::{
    common::{
        Result,
        tree_node::{Transformed, TransformedResult, TreeNode},
    },
    physical_expr::{
        PhysicalExprRef,
        expressions::{Column, Literal},
    },
    physical_plan::{ExecutionPlan, filter::FilterExec, projection::ProjectionExec},
};

use super::{Encoded, condition::Condition, encoded::Form};
use crate::{KeyFilters, Logic, LogicKind, ScanLeaf, sort::Cutoff};

/// Which of its rows and columns a leaf gives.
#[derive(Clone, Debug)]
pub struct Selection {
    conditions: Vec<Condition>,
    /// Positions among the leaf's columns.
    output: Vec<usize>,
    pub(crate) schema: SchemaRef,
    /// On the columns of the output.
    pub(crate) key_filters: KeyFilters,
    /// Of a top-N sort over the output.
    cutoff: Option<Arc<Cutoff>>,
    /// The batch without rows, which a selective filter leaves of most segments.
    empty: OnceLock<RecordBatch>,
}

impl Selection {
    pub(crate) fn all(schema: SchemaRef) -> Self {
        let output = (0..schema.fields().len()).collect();
        Self {
            conditions: Vec::new(),
            output,
            schema,
            key_filters: KeyFilters::default(),
            cutoff: None,
            empty: OnceLock::new(),
        }
    }

    pub(crate) fn with_cutoff(&self, cutoff: Option<Arc<Cutoff>>) -> Self {
        Self { cutoff, ..self.clone() }
    }

    /// Those of some ascending rows that pass, and their batch. Only tests that cannot fail are moved ahead of others.
    pub fn apply(&self, columns: &[&Encoded], mut rows: Vec<u32>) -> Result<(UInt32Array, RecordBatch)> {
        let others = self.keep_ranges(columns, &mut rows);
        let mut filters = self.key_filters.ready();
        // Numbers are tested in a fraction of the time that a hash takes.
        filters.sort_by_key(|(column, _)| !matches!(columns[self.output[*column]].0, Form::Numbers(_)));
        for (column, filter) in filters {
            columns[self.output[column]].keep_keys(&mut rows, &filter);
        }
        for condition in others {
            if !rows.is_empty() {
                condition.keep(columns, &mut rows)?;
            }
        }
        let rows = UInt32Array::from(rows);
        if rows.is_empty() {
            return Ok((rows, self.empty.get_or_init(|| RecordBatch::new_empty(Arc::clone(&self.schema))).clone()));
        }
        let arrays = self.output.iter().map(|at| columns[*at].decode(&rows)).collect::<Result<_, _>>()?;
        let options = RecordBatchOptions::new().with_row_count(Some(rows.len()));
        Ok((rows, RecordBatch::try_new_with_options(Arc::clone(&self.schema), arrays, &options)?))
    }

    /// The same for all rows of a batch with the leaf's columns.
    pub fn apply_to(&self, batch: &RecordBatch) -> Result<(UInt32Array, RecordBatch)> {
        let columns: Vec<Encoded> = batch.columns().iter().cloned().map(Encoded::transient).collect();
        self.apply(&columns.iter().collect::<Vec<_>>(), (0..batch.num_rows() as u32).collect())
    }

    /// Applies the conditions that bound a column of numbers, in one pass for each column. Answers the others.
    fn keep_ranges(&self, columns: &[&Encoded], rows: &mut Vec<u32>) -> Vec<&Condition> {
        let (mut ranges, mut others) = (vec![None; columns.len()], Vec::new());
        if let Some(cutoff) = &self.cutoff
            && let Some(at) = cutoff.column().map(|column| self.output[column])
            && let Form::Numbers(numbers) = &columns[at].0
        {
            ranges[at] = cutoff.range(numbers.scale, numbers.values.null_count() > 0);
        }
        for condition in &self.conditions {
            match condition.range(columns) {
                Some((low, high)) => {
                    let known = ranges[condition.columns[0]].get_or_insert((low, high));
                    *known = (known.0.max(low), known.1.min(high));
                }
                None => others.push(condition),
            }
        }
        for (column, range) in columns.iter().zip(ranges) {
            let (Form::Numbers(numbers), Some((low, high))) = (&column.0, range) else { continue };
            if low <= numbers.zone.0 && numbers.zone.1 <= high {
                numbers.keep_valid(rows);
            } else {
                let width = high.wrapping_sub(low) as u64;
                numbers.keep(rows, (low, high), |value| value.wrapping_sub(low) as u64 <= width);
            }
        }
        others
    }
}

/// A plan whose columnar leaves have taken over the filters, and the projections to columns, directly above them.
pub fn fuse(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    plan.transform_up(|node| Ok(fused(&node)?.map_or(Transformed::no(node), |leaf| Transformed::yes(Arc::new(leaf)))))
        .data()
}

fn fused(node: &Arc<dyn ExecutionPlan>) -> Result<Option<ScanLeaf>> {
    let leaf = node.children().pop().and_then(|input| input.downcast_ref::<ScanLeaf>());
    let Some(leaf) = leaf.filter(|leaf| leaf.spec().columnar && node.fetch().is_none()) else { return Ok(None) };
    let mut selection = Selection { schema: node.schema(), empty: OnceLock::new(), ..leaf.selection().clone() };
    if let Some(filter) = node.downcast_ref::<FilterExec>() {
        for conjunct in conjuncts(filter.predicate()) {
            selection.conditions.push(Condition::new(conjunct, leaf.batch_schema(), &selection.output)?);
        }
    } else {
        let position = |expr: &PhysicalExprRef| Some(selection.output[expr.downcast_ref::<Column>()?.index()]);
        let projection = node.downcast_ref::<ProjectionExec>();
        let output =
            projection.and_then(|projection| projection.expr().iter().map(|one| position(&one.expr)).collect());
        let Some(output) = output else { return Ok(None) };
        selection.output = output;
    }
    Ok(Some(leaf.with_selection(selection)))
}

fn conjuncts(expr: &PhysicalExprRef) -> Vec<PhysicalExprRef> {
    match expr.downcast_ref::<Logic>().map(Logic::kind) {
        Some(LogicKind::And) => expr.children().into_iter().flat_map(conjuncts).collect(),
        // Each condition leaves out the rows for which it is NULL anyway.
        Some(LogicKind::Coalesce)
            if let [condition, otherwise] = expr.children()[..]
                && otherwise.downcast_ref::<Literal>().is_some_and(|it| *it.value() == false.into()) =>
        {
            conjuncts(condition)
        }
        _ => vec![Arc::clone(expr)],
    }
}
