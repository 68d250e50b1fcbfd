//! The functions that PostgreSQL's aggregates are made of, which aggregates of one's own take, too.
//!
//! Those of statistics keep their state in an array of numbers, which is the state of the accumulator here.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Numeric, Oid, SqlType};

use super::{REGRESSION, VARIANCE, aggregate_named};
use crate::{Accumulator, Aggregate, EvalContext, Function, array::list, table::function, value::mismatch};

const NUMBERS: Oid = Oid(1022);
const COUNTS: Oid = Oid(1016);
const F: Oid = Oid::FLOAT8;
const N: Oid = Oid::INT8;

fn array(element: Oid, values: Vec<Datum>) -> Datum {
    Datum::Array(Arc::new(list(element, values)))
}

/// An accumulator of a built-in aggregate over float8 that goes on from a state.
fn resumed(table: &[Aggregate], name: &str, state: &ArrayValue) -> SqlResult<Box<dyn Accumulator>> {
    let found = aggregate_named(table, name, F).ok_or_else(|| SqlError::internal("a step of no aggregate"))?;
    if state.values.len() != found.state.len() || state.values.iter().any(Datum::is_null) {
        let message = format!("expected {}-element float8 array", found.state.len());
        return Err(SqlError::new(SqlState::InternalError, message));
    }
    let mut accumulator = (found.accumulator)(&[SqlType::new(F), SqlType::new(F)]);
    accumulator.merge(&state.values)?;
    Ok(accumulator)
}

fn taken(table: &[Aggregate], name: &str, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Array(state), values @ ..] = args else { return Err(mismatch(args)) };
    let mut accumulator = resumed(table, name, state)?;
    accumulator.update(values)?;
    accumulator.state().map(|state| array(F, state))
}

fn together(table: &[Aggregate], name: &str, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Array(one), Datum::Array(other)] = args else { return Err(mismatch(args)) };
    let mut accumulator = resumed(table, name, one)?;
    resumed(table, name, other)?;
    accumulator.merge(&other.values)?;
    accumulator.state().map(|state| array(F, state))
}

fn result(table: &[Aggregate], name: &str, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Array(state)] = args else { return Err(mismatch(args)) };
    resumed(table, name, state)?.finish()
}

/// The mean of a state of three numbers.
fn mean(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    match args {
        [Datum::Array(state)] => match state.values.as_slice() {
            [Datum::Float8(0.0), ..] => Ok(Datum::Null),
            [Datum::Float8(count), Datum::Float8(sum), _] => Ok(Datum::Float8(sum / count)),
            _ => Err(mismatch(args)),
        },
        _ => Err(mismatch(args)),
    }
}

macro_rules! results {
    ($table:ident $($name:literal $aggregate:literal)*) => {
        [$(function($name, &[NUMBERS], F, |_, args| result($table, $aggregate, args))),*]
    };
}

fn integer(value: &Datum) -> Option<i64> {
    match value {
        Datum::Int2(value) => Some((*value).into()),
        Datum::Int4(value) => Some((*value).into()),
        Datum::Int8(value) => Some(*value),
        _ => None,
    }
}

fn out_of_range() -> SqlError {
    SqlError::new(SqlState::NumericValueOutOfRange, "bigint out of range")
}

/// A sum that begins with the first value.
fn sum(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    match args {
        [state, Datum::Null] => Ok(state.clone()),
        [Datum::Null, value] => integer(value).map(Datum::Int8).ok_or_else(|| mismatch(args)),
        [Datum::Int8(state), value] => {
            let value = integer(value).ok_or_else(|| mismatch(args))?;
            state.checked_add(value).map(Datum::Int8).ok_or_else(out_of_range)
        }
        _ => Err(mismatch(args)),
    }
}

/// The same for sums that outgrow bigint.
fn exact_sum(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    match args {
        [state, Datum::Null] => Ok(state.clone()),
        [Datum::Null, Datum::Int8(value)] => Ok(Datum::Numeric(Numeric::from(*value))),
        [Datum::Numeric(state), Datum::Int8(value)] => state.add(&Numeric::from(*value)).map(Datum::Numeric),
        _ => Err(mismatch(args)),
    }
}

fn counted(step: i64, args: &[Datum]) -> SqlResult<Datum> {
    let Some(Datum::Int8(count)) = args.first() else { return Err(mismatch(args)) };
    count.checked_add(step).map(Datum::Int8).ok_or_else(out_of_range)
}

/// Count and sum with one more value.
fn count_and_sum(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Array(state), value] = args else { return Err(mismatch(args)) };
    let ([Datum::Int8(count), Datum::Int8(sum)], Some(value)) = (state.values.as_slice(), integer(value)) else {
        return Err(SqlError::new(SqlState::InternalError, "expected 2-element int8 array"));
    };
    let count = count.checked_add(1).ok_or_else(out_of_range)?;
    let sum = sum.checked_add(value).ok_or_else(out_of_range)?;
    Ok(array(N, vec![Datum::Int8(count), Datum::Int8(sum)]))
}

fn average(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Array(state)] = args else { return Err(mismatch(args)) };
    match state.values.as_slice() {
        [Datum::Int8(0), _] => Ok(Datum::Null),
        [Datum::Int8(count), Datum::Int8(sum)] => Numeric::from(*sum).div(&Numeric::from(*count)).map(Datum::Numeric),
        _ => Err(SqlError::new(SqlState::InternalError, "expected 2-element int8 array")),
    }
}

/// Steps and results over an array of float8.
pub(crate) static STATISTICS: &[Function] = &[
    function("float8_accum", &[NUMBERS, F], NUMBERS, |_, args| taken(VARIANCE, "variance", args)),
    function("float4_accum", &[NUMBERS, Oid::FLOAT4], NUMBERS, |_, args| taken(VARIANCE, "variance", args)),
    function("float8_combine", &[NUMBERS, NUMBERS], NUMBERS, |_, args| together(VARIANCE, "variance", args)),
    function("float8_avg", &[NUMBERS], F, mean),
    function("float8_regr_accum", &[NUMBERS, F, F], NUMBERS, |_, args| taken(REGRESSION, "corr", args)),
    function("float8_regr_combine", &[NUMBERS, NUMBERS], NUMBERS, |_, args| together(REGRESSION, "corr", args)),
];

/// Results of a state of three numbers.
pub(crate) static SPREADS: &[Function] = &results! { VARIANCE
    "float8_var_pop" "var_pop"
    "float8_var_samp" "var_samp"
    "float8_stddev_pop" "stddev_pop"
    "float8_stddev_samp" "stddev_samp"
};

/// Results of a state of six numbers.
pub(crate) static RELATIONS: &[Function] = &results! { REGRESSION
    "float8_covar_pop" "covar_pop"
    "float8_covar_samp" "covar_samp"
    "float8_corr" "corr"
    "float8_regr_sxx" "regr_sxx"
    "float8_regr_syy" "regr_syy"
    "float8_regr_sxy" "regr_sxy"
    "float8_regr_avgx" "regr_avgx"
    "float8_regr_avgy" "regr_avgy"
    "float8_regr_r2" "regr_r2"
    "float8_regr_slope" "regr_slope"
    "float8_regr_intercept" "regr_intercept"
};

/// Counts and sums of integers.
pub(crate) static COUNTERS: &[Function] = &[
    function("int2_sum", &[N, Oid::INT2], N, sum).lenient(),
    function("int4_sum", &[N, Oid::INT4], N, sum).lenient(),
    function("int8_sum", &[Oid::NUMERIC, N], Oid::NUMERIC, exact_sum).lenient(),
    function("int8inc", &[N], N, |_, args| counted(1, args)),
    function("int8dec", &[N], N, |_, args| counted(-1, args)),
    function("int8inc_any", &[N, Oid::ANY], N, |_, args| counted(1, args)),
    function("int8dec_any", &[N, Oid::ANY], N, |_, args| counted(-1, args)),
    function("int8inc_float8_float8", &[N, F, F], N, |_, args| counted(1, args)),
    function("int2_avg_accum", &[COUNTS, Oid::INT2], COUNTS, count_and_sum),
    function("int4_avg_accum", &[COUNTS, Oid::INT4], COUNTS, count_and_sum),
    function("int8_avg", &[COUNTS], Oid::NUMERIC, average),
];
