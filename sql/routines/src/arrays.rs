//! Changing an array variable in place, so that a loop that fills it takes time in proportion to its length.
//!
//! # Invariants
//! * An array is copied first if anything else refers to it.
//! * Whatever can fail does so before the array changes: an exception handler sees the old value.

use std::sync::Arc;

use functions::{EvalContext, Function};
use plan::Expr;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid, SqlType};

use crate::frame::Frame;

/// Most elements of an array, as in PostgreSQL.
const ELEMENTS_MAX: i64 = 134_217_727;

/// An expression that is an array variable with more elements behind it: `array_append(a, x)` or `a || x`.
pub(crate) struct Append {
    /// Number of the variable.
    variable: usize,
    /// The variable's type.
    sql_type: SqlType,
    /// `array_append` or `array_cat`.
    function: &'static Function,
    /// The expression with an empty array in the variable's place. Its value holds the new elements, converted.
    pub(crate) tail: Expr,
}

impl Append {
    /// The expression as an append, if it is one.
    pub(crate) fn of(expr: &Expr) -> Option<Self> {
        match expr {
            Expr::Cast { input, sql_type, context } => {
                let mut append = Self::of(input).filter(|append| keeps_elements(append.sql_type, *sql_type))?;
                append.tail = Expr::Cast { input: Box::new(append.tail), sql_type: *sql_type, context: *context };
                Some(append)
            }
            Expr::Call { function, args, sql_type } if matches!(function.name, "array_append" | "array_cat") => {
                let [array, added] = args.as_slice() else { return None };
                let (variable, declared) = array_variable(array)?;
                let element = array.sql_type().oid.element_type()?;
                let value = Datum::Array(Arc::new(ArrayValue { element, dims: Vec::new(), values: Vec::new() }));
                let args = vec![Expr::Constant { value, sql_type: array.sql_type() }, added.clone()];
                let function = *function;
                let tail = Expr::Call { function, args, sql_type: *sql_type };
                Some(Self { variable, sql_type: declared, function, tail })
            }
            _ => None,
        }
    }

    /// Whether assigning the expression to a variable only extends the one-dimensional array that is there.
    pub(crate) fn extends(&self, frame: &Frame, slot: usize) -> bool {
        slot == self.variable
            && !frame.slot(slot).constant
            && matches!(&frame.values[slot], Datum::Array(array) if array.dims.len() == 1)
    }

    /// Makes such an assignment, with the value of [`Self::tail`].
    pub(crate) fn apply(&self, variable: &mut Datum, tail: &Datum, eval: &EvalContext) -> SqlResult<()> {
        if let (Datum::Array(array), Datum::Array(tail)) = (&mut *variable, tail)
            && tail.dims.len() <= 1
        {
            return push_all(array, &tail.values);
        }
        // Only `array_cat` gets here: the variable becomes a row of an array with more dimensions.
        *variable = self.function.call(eval, &[variable.clone(), tail.clone()])?;
        Ok(())
    }
}

/// Number and type of the variable whose elements an expression has. A domain checks the whole value, so it does not count.
fn array_variable(expr: &Expr) -> Option<(usize, SqlType)> {
    match expr {
        Expr::Parameter { index, sql_type } if sql_type.domain == Oid::INVALID => Some((*index, *sql_type)),
        Expr::Cast { input, sql_type, .. } => {
            array_variable(input).filter(|(_, declared)| keeps_elements(*declared, *sql_type))
        }
        _ => None,
    }
}

/// Whether a cast leaves the elements of a variable as they are.
fn keeps_elements(declared: SqlType, target: SqlType) -> bool {
    let elements = (declared.oid.element_type(), target.oid.element_type());
    target == declared || target == SqlType::new(declared.oid) || elements == (Some(Oid::VARCHAR), Some(Oid::TEXT))
}

/// Adds elements at the end of a one-dimensional array.
fn push_all(array: &mut Arc<ArrayValue>, added: &[Datum]) -> SqlResult<()> {
    let length = checked_length((array.values.len() + added.len()) as i64)?;
    if array.dims[0].1.checked_add(length).is_none() {
        return Err(SqlError::new(SqlState::NumericValueOutOfRange, "integer out of range"));
    }
    let array = Arc::make_mut(array);
    array.values.extend_from_slice(added);
    array.dims[0].0 = length;
    Ok(())
}

/// An element of an array; NULL beyond its bounds.
pub(crate) fn element(whole: &Datum, indexes: &[i32]) -> Datum {
    match whole {
        Datum::Array(array) if array.dims.len() == indexes.len() => {
            position(&array.dims, indexes).map_or(Datum::Null, |at| array.values[at].clone())
        }
        _ => Datum::Null,
    }
}

fn position(dims: &[(i32, i32)], indexes: &[i32]) -> Option<usize> {
    dims.iter().zip(indexes).try_fold(0, |place, ((length, lower), index)| {
        let offset = index.checked_sub(*lower).filter(|offset| (0..*length).contains(offset))?;
        Some(place * *length as usize + offset as usize)
    })
}

/// Sets one element of an array, which grows if it has one dimension and the element is beyond its ends.
pub(crate) fn set_element(whole: &mut Datum, element: Oid, indexes: &[i32], value: Datum) -> SqlResult<()> {
    let array = match whole {
        Datum::Array(array) if !array.values.is_empty() => Arc::make_mut(array),
        _ => {
            let dims = indexes.iter().map(|index| (1, *index)).collect();
            *whole = Datum::Array(Arc::new(ArrayValue { element, dims, values: vec![value] }));
            return Ok(());
        }
    };
    if array.dims.len() != indexes.len() {
        return Err(SqlError::new(SqlState::ArraySubscriptError, "wrong number of array subscripts"));
    }
    if let ([(length, lower)], [index]) = (array.dims.as_mut_slice(), indexes) {
        extend(&mut array.values, length, lower, *index)?;
    }
    let place = position(&array.dims, indexes);
    let place = place.ok_or_else(|| SqlError::new(SqlState::ArraySubscriptError, "array subscript out of range"))?;
    array.values[place] = value;
    Ok(())
}

/// Lets an array reach up or down to an index, with NULLs between.
fn extend(values: &mut Vec<Datum>, length: &mut i32, lower: &mut i32, index: i32) -> SqlResult<()> {
    let end = i64::from(*lower) + i64::from(*length);
    *length = checked_length(end.max(i64::from(index) + 1) - i64::from((*lower).min(index)))?;
    let missing = std::iter::repeat_n(Datum::Null, usize::try_from(*length).unwrap_or(0).saturating_sub(values.len()));
    if index < *lower {
        values.splice(0..0, missing);
        *lower = index;
    } else {
        values.extend(missing);
    }
    Ok(())
}

/// The length of an array with so many elements; 54000 for too many.
fn checked_length(elements: i64) -> SqlResult<i32> {
    i32::try_from(elements).ok().filter(|_| elements <= ELEMENTS_MAX).ok_or_else(|| {
        let message = format!("array size exceeds the maximum allowed ({ELEMENTS_MAX})");
        SqlError::new(SqlState::ProgramLimitExceeded, message)
    })
}
