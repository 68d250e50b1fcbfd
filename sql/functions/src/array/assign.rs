//! Arrays with an element or a slice replaced: what `UPDATE … SET a[1] = …` makes of a column.

use std::sync::Arc;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{ArrayValue, Datum, Oid};

use super::subscript_error;
use crate::{Function, table::function, value::mismatch};

/// Elements that an array may grow to by an assignment far beyond its end; PostgreSQL's own bound would take gigabytes here.
const ELEMENTS_MAX: i64 = 1 << 24;

/// One dimension of a subscript; `None` for a bound that is left out.
type Bounds = (Option<i64>, Option<i64>);

/// The name is one that no call can have. Arguments: the array, the new element or slice, the element's type, whether it is a
/// slice, and for each dimension whether there is a lower bound, that, and the same for the upper one.
static ASSIGN: Function =
    function("array.assign", &[Oid::ANYARRAY, Oid::ANYELEMENT, Oid::OID, Oid::BOOL], Oid::ANYARRAY, |_, args| {
        let [array, value, Datum::Oid(element), Datum::Bool(slice), bounds @ ..] = args else {
            return Err(mismatch(args));
        };
        let array = match array {
            Datum::Array(array) => Arc::clone(array),
            _ => Arc::new(ArrayValue { element: Oid(*element), dims: Vec::new(), values: Vec::new() }),
        };
        let bounds = bounds.as_chunks::<4>().0.iter().map(|four| read_bounds(four)).collect::<SqlResult<Vec<_>>>()?;
        match (slice, value) {
            (false, value) => replace_element(&array, &bounds, value),
            (true, Datum::Array(source)) => replace_slice(&array, &bounds, source),
            // PostgreSQL leaves the array as it is.
            (true, _) => Ok(Datum::Array(array)),
        }
    })
    .lenient();

/// The function behind assignments to elements of arrays.
pub fn array_assign() -> &'static Function {
    &ASSIGN
}

fn read_bounds(args: &[Datum]) -> SqlResult<Bounds> {
    let bound = |present: &Datum, value: &Datum| match (present, value) {
        (Datum::Bool(false), _) => Ok(None),
        (_, Datum::Int4(value)) => Ok(Some(i64::from(*value))),
        _ => {
            let message = "array subscript in assignment must not be null";
            Err(SqlError::new(SqlState::NullValueNotAllowed, message))
        }
    };
    Ok((bound(&args[0], &args[1])?, bound(&args[2], &args[3])?))
}

fn too_large() -> SqlError {
    SqlError::new(SqlState::ProgramLimitExceeded, "array size exceeds the maximum allowed (134217727)")
}

fn wrong_number() -> SqlError {
    subscript_error("wrong number of array subscripts")
}

fn replace_element(array: &ArrayValue, bounds: &[Bounds], value: &Datum) -> SqlResult<Datum> {
    let indexes: Vec<i64> = bounds.iter().filter_map(|(index, _)| *index).collect();
    if array.dims.is_empty() {
        let dims = indexes.iter().map(|index| (1, *index as i32)).collect();
        return Ok(made(array.element, dims, vec![value.clone()]));
    }
    if array.dims.len() != indexes.len() {
        return Err(wrong_number());
    }
    if let ([(length, lower)], [index]) = (array.dims.as_slice(), indexes.as_slice()) {
        let mut grown = grow(array, i64::from(*lower), i64::from(*length), *index, *index)?;
        let at = *index - i64::from(grown.dims[0].1);
        grown.values[at as usize] = value.clone();
        return Ok(Datum::Array(Arc::new(grown)));
    }
    let mut place = 0i64;
    for (index, (length, lower)) in indexes.iter().zip(&array.dims) {
        let at = index - i64::from(*lower);
        if !(0..i64::from(*length)).contains(&at) {
            return Err(subscript_error("array subscript out of range"));
        }
        place = place * i64::from(*length) + at;
    }
    let mut values = array.values.clone();
    values[place as usize] = value.clone();
    Ok(made(array.element, array.dims.clone(), values))
}

fn made(element: Oid, dims: Vec<(i32, i32)>, values: Vec<Datum>) -> Datum {
    Datum::Array(Arc::new(ArrayValue { element, dims, values }))
}

/// An array of one dimension that reaches from `first` to `last` at least, with NULLs in between.
fn grow(array: &ArrayValue, lower: i64, length: i64, first: i64, last: i64) -> SqlResult<ArrayValue> {
    let (start, end) = (first.min(lower), last.max(lower + length - 1));
    let new_length = end - start + 1;
    if new_length > ELEMENTS_MAX.max(length) {
        return Err(too_large());
    }
    let mut values = vec![Datum::Null; (lower - start) as usize];
    values.extend_from_slice(&array.values);
    values.resize(new_length as usize, Datum::Null);
    Ok(ArrayValue { element: array.element, dims: vec![(new_length as i32, start as i32)], values })
}

fn replace_slice(array: &ArrayValue, bounds: &[Bounds], source: &ArrayValue) -> SqlResult<Datum> {
    if array.dims.is_empty() {
        return fill_empty(array, bounds, source);
    }
    if array.dims.len() < bounds.len() {
        return Err(wrong_number());
    }
    let mut ranges = Vec::with_capacity(array.dims.len());
    for (at, (length, lower)) in array.dims.iter().enumerate() {
        let (lower, length) = (i64::from(*lower), i64::from(*length));
        let (first, last) = bounds.get(at).copied().unwrap_or((None, None));
        let (first, last) = (first.unwrap_or(lower), last.unwrap_or(lower + length - 1));
        if first > last {
            return Err(subscript_error("upper bound cannot be less than lower bound"));
        }
        if array.dims.len() > 1 && (first < lower || last >= lower + length) {
            return Err(subscript_error("array subscript out of range"));
        }
        ranges.push((first, last));
    }
    let needed: i64 = ranges.iter().map(|(first, last)| last - first + 1).product();
    if (source.values.len() as i64) < needed {
        return Err(subscript_error("source array too small"));
    }
    let mut target = match (array.dims.as_slice(), ranges.as_slice()) {
        ([(length, lower)], [(first, last)]) => grow(array, (*lower).into(), (*length).into(), *first, *last)?,
        _ => array.clone(),
    };
    let mut values = source.values.iter();
    for place in 0..target.values.len() {
        if is_inside(place, &target.dims, &ranges)
            && let Some(value) = values.next()
        {
            target.values[place] = value.clone();
        }
    }
    Ok(Datum::Array(Arc::new(target)))
}

/// Whether the element at a place lies within the ranges of all dimensions.
fn is_inside(mut place: usize, dims: &[(i32, i32)], ranges: &[(i64, i64)]) -> bool {
    dims.iter().zip(ranges).rev().all(|((length, lower), (first, last))| {
        let at = (place % *length as usize) as i64 + i64::from(*lower);
        place /= *length as usize;
        (*first..=*last).contains(&at)
    })
}

fn fill_empty(array: &ArrayValue, bounds: &[Bounds], source: &ArrayValue) -> SqlResult<Datum> {
    let mut dims = Vec::with_capacity(bounds.len());
    let mut needed = 1i64;
    for bound in bounds {
        let (Some(first), Some(last)) = *bound else {
            return Err(subscript_error("array slice subscript must provide both boundaries").with_detail(
                "When assigning to a slice of an empty array value, slice boundaries must be fully specified.",
            ));
        };
        if first > last {
            return Err(subscript_error("upper bound cannot be less than lower bound"));
        }
        needed = needed.saturating_mul(last - first + 1);
        dims.push(((last - first + 1) as i32, first as i32));
    }
    if needed > ELEMENTS_MAX {
        return Err(too_large());
    }
    if (source.values.len() as i64) < needed {
        return Err(subscript_error("source array too small"));
    }
    Ok(made(array.element, dims, source.values[..needed as usize].to_vec()))
}
