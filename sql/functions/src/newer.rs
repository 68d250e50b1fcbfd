//! Small functions of PostgreSQL 16 to 18. An application's own functions [hide them](crate::is_newer).

use std::cmp::Ordering;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid, compare::compare};

use crate::{
    EvalContext, Function,
    table::function,
    value::{mismatch, one, two},
};

const A: Oid = Oid::ANYARRAY;
const L: Oid = Oid::BOOL;

/// An array with the slices of its first dimension in another order, or with fewer of them.
fn rearranged(array: &ArrayValue, change: impl FnOnce(&mut Vec<&[Datum]>)) -> ArrayValue {
    let Some(&(length @ 1.., lower)) = array.dims.first() else { return array.clone() };
    let mut slices: Vec<&[Datum]> = array.values.chunks(array.values.len() / length as usize).collect();
    change(&mut slices);
    let dims = [(slices.len() as i32, lower)].into_iter().chain(array.dims[1..].iter().copied());
    ArrayValue { element: array.element, dims: dims.filter(|_| !slices.is_empty()).collect(), values: slices.concat() }
}

fn shuffle(slices: &mut [&[Datum]]) {
    slices.sort_by_cached_key(|_| rand::random::<u64>());
}

fn sample(array: &ArrayValue, count: i32) -> SqlResult<ArrayValue> {
    let length = array.dims.first().map_or(0, |(length, _)| *length);
    if !(0..=length).contains(&count) {
        return Err(SqlError::new(
            SqlState::InvalidParameterValue,
            format!("sample size must be between 0 and {length}"),
        ));
    }
    let mut sample = rearranged(array, |slices| {
        shuffle(slices);
        slices.truncate(count as usize);
    });
    sample.dims.iter_mut().take(1).for_each(|(_, lower)| *lower = 1);
    Ok(sample)
}

/// Takes the array, whether it is to descend, and whether NULLs come first.
fn sort(_: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [Datum::Array(array), flags @ ..] = args else { return Err(mismatch(args)) };
    if !array.element.has_order() {
        let message = format!(
            "could not identify a comparison function for type {}",
            types::type_names::type_name(array.element)
        );
        return Err(SqlError::new(SqlState::UndefinedFunction, message));
    }
    let [descends, nulls_first] = [flags.first(), flags.last()].map(|flag| matches!(flag, Some(Datum::Bool(true))));
    // Within a slice of several values, NULL is the greatest.
    let nulls_first = if array.dims.len() > 1 { descends } else { nulls_first };
    let order = |(a, b): (&Datum, &Datum)| match (a.is_null(), b.is_null()) {
        (false, false) if descends => compare(b, a),
        (false, false) => compare(a, b),
        (a, b) => (a != nulls_first).cmp(&(b != nulls_first)),
    };
    let order =
        |a: &&[Datum], b: &&[Datum]| a.iter().zip(*b).map(order).find(|order| order.is_ne()).unwrap_or(Ordering::Equal);
    Ok(Datum::Array(rearranged(array, |slices| slices.sort_by(order)).into()))
}

pub(crate) static FUNCTIONS: &[Function] = &[
    function("array_reverse", &[A], A, |_, args| {
        one(args, |array: &ArrayValue| rearranged(array, |slices| slices.reverse()))
    }),
    function("array_sample", &[A, Oid::INT4], A, |_, args| two(args, sample)).volatile(),
    function("array_shuffle", &[A], A, |_, args| {
        one(args, |array: &ArrayValue| rearranged(array, |slices| shuffle(slices)))
    })
    .volatile(),
    function("array_sort", &[A], A, sort),
    function("array_sort", &[A, L], A, sort),
    function("array_sort", &[A, L, L], A, sort),
    function("to_bin", &[Oid::INT4], Oid::TEXT, |_, args| one(args, |number: i32| format!("{number:b}"))),
    function("to_bin", &[Oid::INT8], Oid::TEXT, |_, args| one(args, |number: i64| format!("{number:b}"))),
    function("to_oct", &[Oid::INT4], Oid::TEXT, |_, args| one(args, |number: i32| format!("{number:o}"))),
    function("to_oct", &[Oid::INT8], Oid::TEXT, |_, args| one(args, |number: i64| format!("{number:o}"))),
];
