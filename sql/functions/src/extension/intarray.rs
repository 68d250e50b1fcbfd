//! intarray: arrays of integers without NULLs, as lists and as sets. Its `&&`, `@>` and `<@` are those of all arrays.

use std::collections::BTreeSet;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid};

use crate::{
    EvalContext, Function,
    array::list,
    table::{function, operator},
    value::{mismatch, one, three, two},
};

const A: Oid = Oid(1007);
const I: Oid = Oid::INT4;

/// The elements of an array, or an integer as the only one.
fn integers(value: &Datum) -> SqlResult<Vec<i32>> {
    let integer = |element: &Datum| match element {
        Datum::Int4(integer) => Ok(*integer),
        _ => Err(SqlError::new(SqlState::NullValueNotAllowed, "array must not contain nulls")),
    };
    match value {
        Datum::Array(array) => array.values.iter().map(integer).collect(),
        other => Ok(vec![integer(other)?]),
    }
}

fn set(value: &Datum) -> SqlResult<BTreeSet<i32>> {
    Ok(integers(value)?.into_iter().collect())
}

fn array(integers: impl IntoIterator<Item = i32>) -> ArrayValue {
    list(I, integers.into_iter().map(Datum::Int4).collect())
}

/// The array keeps its dimensions.
fn sort(value: &Datum, direction: &str) -> SqlResult<ArrayValue> {
    let mut integers = integers(value)?;
    integers.sort_unstable();
    if direction.eq_ignore_ascii_case("desc") {
        integers.reverse();
    } else if !direction.eq_ignore_ascii_case("asc") {
        return Err(SqlError::new(SqlState::InvalidParameterValue, "second parameter must be \"ASC\" or \"DESC\""));
    }
    let Datum::Array(given) = value else { return Err(mismatch(std::slice::from_ref(value))) };
    Ok(ArrayValue { dims: given.dims.clone(), ..array(integers) })
}

fn uniq(value: &Datum) -> SqlResult<ArrayValue> {
    let mut integers = integers(value)?;
    integers.dedup();
    Ok(array(integers))
}

/// A negative start counts from the end. A negative length leaves out so many at the end, and 0 none.
fn subarray(value: &Datum, start: i32, length: i32) -> SqlResult<ArrayValue> {
    let (integers, start, length) = (integers(value)?, i64::from(start), i64::from(length));
    let count = integers.len() as i64;
    let first = if start < 0 { count + start } else { (start - 1).max(0) };
    let end = if length > 0 { first + length } else { count + length };
    Ok(array((0..).zip(integers).filter(|(at, _)| (first..end).contains(at)).map(|(_, integer)| integer)))
}

fn count(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    one(args, |array: &ArrayValue| array.values.len() as i32)
}

fn position(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    two(args, |value: &Datum, wanted: i32| {
        integers(value).map(|integers| (1..).zip(integers).find(|(_, at)| *at == wanted).map_or(0_i32, |(at, _)| at))
    })
}

fn concatenation(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    two(args, |a: &Datum, b: &Datum| SqlResult::Ok(array([integers(a)?, integers(b)?].concat())))
}

fn union(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    two(args, |a: &Datum, b: &Datum| SqlResult::Ok(array(&set(a)? | &set(b)?)))
}

pub(super) static FUNCTIONS: &[Function] = &[
    operator("icount", "#", &[A], I, count),
    operator("idx", "#", &[A, I], I, position),
    function("intset", &[I], A, |_, args| one(args, |only: i32| array([only]))),
    function("sort", &[A], A, |_, args| one(args, |value: &Datum| sort(value, "asc"))),
    function("sort", &[A, Oid::TEXT], A, |_, args| two(args, sort)),
    function("sort_asc", &[A], A, |_, args| one(args, |value: &Datum| sort(value, "asc"))),
    function("sort_desc", &[A], A, |_, args| one(args, |value: &Datum| sort(value, "desc"))),
    function("uniq", &[A], A, |_, args| one(args, uniq)),
    function("subarray", &[A, I], A, |_, args| two(args, |value: &Datum, start: i32| subarray(value, start, 0))),
    function("subarray", &[A, I, I], A, |_, args| three(args, subarray)),
    operator("intarray_push_elem", "+", &[A, I], A, concatenation),
    operator("intarray_push_array", "+", &[A, A], A, concatenation),
    operator("intarray_del_elem", "-", &[A, I], A, |_, args| {
        two(args, |value: &Datum, gone: i32| integers(value).map(|all| array(all.into_iter().filter(|at| *at != gone))))
    }),
    operator("intset_subtract", "-", &[A, A], A, |_, args| {
        two(args, |a: &Datum, b: &Datum| SqlResult::Ok(array(&set(a)? - &set(b)?)))
    }),
    operator("intset_union_elem", "|", &[A, I], A, union),
    operator("_int_union", "|", &[A, A], A, union),
    operator("_int_inter", "&", &[A, A], A, |_, args| {
        two(args, |a: &Datum, b: &Datum| SqlResult::Ok(array(&set(a)? & &set(b)?)))
    }),
];
