//! One conjunct of a scan's filter, tested on encoded columns.

use std::sync::Arc;

use arrow::{
    array::{Array, ArrayRef, AsArray, RecordBatch, RecordBatchOptions, UInt32Array},
    buffer::BooleanBuffer,
    datatypes::{Schema, SchemaRef},
};
use datafusion::{
    common::{
        Result, ScalarValue,
        tree_node::{Transformed, TreeNode},
    },
    physical_expr::{
        PhysicalExprRef, ScalarFunctionExpr,
        expressions::{BinaryExpr, Column, Literal},
    },
};
use types::payload::decode_small_numeric;

use super::{Encoded, encoded::Form, keep};
use crate::{Operation, PgScalar, integers::Integers, join::unwidened};

#[derive(Clone, Debug)]
pub(super) struct Condition {
    /// Over the columns that it reads.
    expr: PhysicalExprRef,
    /// Their positions in the leaf.
    pub(super) columns: Vec<usize>,
    schema: SchemaRef,
    bound: Option<Bound>,
}

/// The comparison of a column with a constant number.
#[derive(Clone, Copy, Debug)]
struct Bound {
    digits: i128,
    scale: Option<u16>,
    admits_less: bool,
    admits_equal: bool,
    admits_greater: bool,
}

impl Condition {
    /// `expr` is over the columns of a leaf that are at the positions `output`.
    pub(super) fn new(expr: PhysicalExprRef, leaf: &Schema, output: &[usize]) -> Result<Self> {
        let mut columns = Vec::new();
        let expr = expr.transform_up(|node| {
            let Some(column) = node.downcast_ref::<Column>() else { return Ok(Transformed::no(node)) };
            let position = output[column.index()];
            let own = columns.iter().position(|known| *known == position).unwrap_or_else(|| {
                columns.push(position);
                columns.len() - 1
            });
            Ok(Transformed::yes(Arc::new(Column::new(leaf.field(position).name(), own)) as PhysicalExprRef))
        })?;
        Ok(Self { bound: Bound::of(&expr.data), expr: expr.data, schema: Arc::new(leaf.project(&columns)?), columns })
    }

    /// The least and greatest number that pass, if it only bounds a column of numbers.
    pub(super) fn range(&self, columns: &[&Encoded]) -> Option<(i64, i64)> {
        let bound = self.bound?;
        let Form::Numbers(numbers) = &columns[self.columns[0]].0 else { return None };
        let shift = numbers.scale.unwrap_or(0).checked_sub(bound.scale.unwrap_or(0))?;
        let value = i64::try_from(bound.digits.checked_mul(10_i128.checked_pow(shift.into())?)?).ok()?;
        let step = i64::from(!bound.admits_equal);
        let low = if bound.admits_less { i64::MIN } else { value.checked_add(step)? };
        Some((low, if bound.admits_greater { i64::MAX } else { value.checked_sub(step)? }))
    }

    /// Keeps the rows for which it is true.
    pub(super) fn keep(&self, columns: &[&Encoded], rows: &mut Vec<u32>) -> Result<()> {
        // These two ways also test values of rows that are not asked for, so their errors do not count.
        if let [only] = self.columns[..] {
            let test = |values: &ArrayRef| self.test(vec![Arc::clone(values)], values.len());
            match &columns[only].0 {
                Form::Dictionary(known)
                    if known.values.len() < rows.len()
                        && let Ok(passes) = test(&known.values) =>
                {
                    let passes: Vec<bool> = passes.iter().collect();
                    keep(rows, |row| passes[usize::from(known.codes[row])]);
                    return Ok(());
                }
                Form::Plain(values)
                    if values.len() * 3 < rows.len() * 4
                        && let Ok(passes) = test(values) =>
                {
                    keep(rows, |row| passes.value(row));
                    return Ok(());
                }
                _ => {}
            }
        }
        let tested = UInt32Array::from(rows.clone());
        let arrays = self.columns.iter().map(|at| columns[*at].decode(&tested)).collect::<Result<_, _>>()?;
        rows.clear();
        rows.extend(self.test(arrays, tested.len())?.set_indices().map(|at| tested.value(at)));
        Ok(())
    }

    fn test(&self, arrays: Vec<ArrayRef>, rows: usize) -> Result<BooleanBuffer> {
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        let batch = RecordBatch::try_new_with_options(Arc::clone(&self.schema), arrays, &options)?;
        let answers = self.expr.evaluate(&batch)?.into_array(rows)?;
        let values = answers.as_boolean().values();
        Ok(answers.nulls().map_or_else(|| values.clone(), |nulls| values & nulls.inner()))
    }
}

impl Bound {
    fn of(expr: &PhysicalExprRef) -> Option<Self> {
        let [left, right] = expr.children()[..] else { return None };
        let constant = unwidened(right).downcast_ref::<Literal>()?.value();
        if constant.is_null() || !unwidened(left).is::<Column>() {
            return None;
        }
        let (operator, digits, scale) = match expr.downcast_ref::<BinaryExpr>() {
            Some(binary) => (binary.op().to_string(), Integers::of(&constant.to_array().ok()?)?.at(0).into(), None),
            None => {
                let function: &dyn std::any::Any = expr.downcast_ref::<ScalarFunctionExpr>()?.fun().inner().as_ref();
                let operation = function.downcast_ref::<PgScalar>()?.operation();
                let (Operation::Call(call), ScalarValue::Binary(Some(bytes))) = (operation, constant) else {
                    return None;
                };
                let (digits, scale) = decode_small_numeric(bytes).filter(|_| call.args == [types::Oid::NUMERIC; 2])?;
                (call.operator?.to_owned(), digits, Some(scale))
            }
        };
        let [admits_less, admits_equal, admits_greater] = ['<', '=', '>'].map(|sign| operator.contains(sign));
        matches!(&*operator, "<" | "<=" | "=" | ">=" | ">").then_some(Self {
            digits,
            scale,
            admits_less,
            admits_equal,
            admits_greater,
        })
    }
}
