//! `inputs op ANY / ALL (rows)` over rows that are there.
//!
//! `= ANY` (IN) and its negation `<> ALL` (NOT IN) look the inputs up in a [`RowSet`] where the types allow it. Other
//! comparisons go through the rows one by one.

use functions::{EvalContext, Function};
use sql_error::SqlResult;
use types::{Datum, Oid};

use super::row_set::RowSet;

/// Rows of a subquery, ready to be compared with many inputs.
pub(crate) struct Comparison {
    operators: Vec<&'static Function>,
    all: bool,
    rows: Rows,
}

enum Rows {
    Listed(Vec<Vec<Datum>>),
    Hashed(RowSet),
}

impl Comparison {
    /// `types` are those of the rows' columns.
    pub(crate) fn new(
        operators: Vec<&'static Function>,
        all: bool,
        types: Vec<Oid>,
        rows: Vec<Vec<Datum>>,
    ) -> SqlResult<Self> {
        let wanted = if all { "<>" } else { "=" };
        let columns = operators.iter().zip(types);
        let key_types: Option<Vec<Oid>> = columns
            .map(|(operator, oid)| key_type(operator, oid).filter(|_| operator.operator == Some(wanted)))
            .collect();
        let rows = match key_types {
            Some(key_types) => Rows::Hashed(RowSet::new(key_types, rows)?),
            None => Rows::Listed(rows),
        };
        Ok(Self { operators, all, rows })
    }

    /// Estimated bytes held.
    pub(crate) fn bytes(&self) -> usize {
        match &self.rows {
            Rows::Listed(rows) => rows.iter().flatten().map(|value| size_of::<Datum>() + value.heap_bytes()).sum(),
            Rows::Hashed(set) => set.bytes(),
        }
    }

    /// The condition's value for these inputs.
    pub(crate) fn answer(&self, context: &EvalContext, inputs: &[Datum]) -> SqlResult<Datum> {
        match &self.rows {
            Rows::Listed(rows) => self.scan(context, inputs, rows),
            Rows::Hashed(set) => Ok(set.contains(inputs)?.map_or(Datum::Null, |found| Datum::Bool(found != self.all))),
        }
    }

    fn scan(&self, context: &EvalContext, inputs: &[Datum], rows: &[Vec<Datum>]) -> SqlResult<Datum> {
        let mut unknown = false;
        for row in rows {
            match self.holds(context, inputs, row)? {
                Some(holds) if holds != self.all => return Ok(Datum::Bool(!self.all)),
                Some(_) => {}
                None => unknown = true,
            }
        }
        Ok(if unknown { Datum::Null } else { Datum::Bool(self.all) })
    }

    /// Whether the operator holds for one row: all columns must, or with `<>` any column.
    fn holds(&self, context: &EvalContext, inputs: &[Datum], row: &[Datum]) -> SqlResult<Option<bool>> {
        let any = self.operators.len() > 1 && self.operators[0].operator == Some("<>");
        let mut unknown = false;
        for ((operator, input), value) in self.operators.iter().zip(inputs).zip(row) {
            if operator.strict && (input.is_null() || value.is_null()) {
                unknown = true;
                continue;
            }
            match operator.call(context, &[input.clone(), value.clone()])? {
                Datum::Bool(holds) if holds == any => return Ok(Some(any)),
                Datum::Bool(_) => {}
                _ => unknown = true,
            }
        }
        Ok(if unknown { None } else { Some(!any) })
    }
}

/// The type in whose canonical bytes the operands of `=` or `<>` are equal exactly if the operator says so. `column` is the type
/// of the right operand.
fn key_type(operator: &Function, column: Oid) -> Option<Oid> {
    match *operator.args {
        [Oid::INT2 | Oid::INT4 | Oid::INT8, Oid::INT2 | Oid::INT4 | Oid::INT8] => Some(Oid::INT8),
        [Oid::TEXT | Oid::NAME, Oid::TEXT | Oid::NAME] => Some(Oid::TEXT),
        [Oid::ANYENUM, Oid::ANYENUM] | [Oid::ANYRANGE, Oid::ANYRANGE] => Some(column),
        [left, right] if left == column && right == column && column.has_equality() => Some(column),
        _ => None,
    }
}
