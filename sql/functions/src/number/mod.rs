//! Functions and operators on numbers.

mod degrees;
mod float;
mod integer;
mod math;
mod numeric;

pub(crate) use float::{
    ARITHMETIC as FLOAT_ARITHMETIC, FLOAT, add as add_floats, divide as divide_floats, multiply as multiply_floats,
    overflow, subtract as subtract_floats,
};
pub(crate) use integer::{ARITHMETIC as INTEGER_ARITHMETIC, DIVISORS, INTEGER};
pub(crate) use math::{MATH, TRIGONOMETRY, random};
pub(crate) use numeric::{FUNCTIONS as NUMERIC, OPERATORS as NUMERIC_OPERATORS};
use sql_error::{SqlError, SqlState};

/// 22003 naming the type.
#[cold]
pub(crate) fn out_of_range(kind: &str) -> SqlError {
    SqlError::new(SqlState::NumericValueOutOfRange, format!("{kind} out of range"))
}

/// 22012.
#[cold]
pub(crate) fn division_by_zero() -> SqlError {
    SqlError::new(SqlState::DivisionByZero, "division by zero")
}
