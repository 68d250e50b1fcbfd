//! Functions of tablefunc: random numbers, and what `crosstab` asks of its categories. The call itself becomes a query when it is
//! bound.

use std::f64::consts::TAU;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::{
    Function, SetFunction, SetRows,
    set::{column, rows, set},
    table::function,
    value::{mismatch, three},
};

const F: Oid = Oid::FLOAT8;

/// Random numbers around a mean.
pub(super) static ROWS: &[SetFunction] = &[set(
    "normal_rand",
    &[Oid::INT4, F, F],
    F,
    |_| column("normal_rand", F),
    |_, args| match args {
        [Datum::Int4(count), Datum::Float8(mean), Datum::Float8(deviation)] => normal(*count, *mean, *deviation),
        _ => Err(mismatch(args)),
    },
)
.volatile()];

fn normal(count: i32, mean: f64, deviation: f64) -> SqlResult<SetRows> {
    if count < 0 {
        return Err(SqlError::new(SqlState::InvalidParameterValue, "number of rows cannot be negative"));
    }
    let number = move |_| {
        // After Box and Muller. What the logarithm is taken of is never zero.
        let radius = (-2.0 * (1.0 - rand::random::<f64>()).ln()).sqrt();
        Datum::Float8(mean + deviation * radius * (TAU * rand::random::<f64>()).cos())
    };
    Ok(rows((0..count).map(number)))
}

/// No call can have this name.
pub(super) static CATEGORIES: &[Function] =
    &[function("tablefunc.surplus", &[Oid::INT8, Oid::INT8, Oid::INT4], Oid::INT8, |_, args| three(args, surplus))];

/// Zero, if there are as many categories as columns for them, each of another name.
fn surplus(found: i64, different: i64, columns: i32) -> SqlResult<i64> {
    if found == 0 {
        let message = "provided \"categories\" SQL must return 1 column of at least one row";
        return Err(SqlError::new(SqlState::SyntaxError, message));
    }
    if different < found {
        return Err(SqlError::new(SqlState::DuplicateObject, "duplicate category name"));
    }
    if found != i64::from(columns) {
        let detail = format!("The query names {columns} columns for categories, of which there are {found}.");
        return Err(SqlError::new(SqlState::SyntaxError, "invalid return type").with_detail(detail));
    }
    Ok(0)
}
