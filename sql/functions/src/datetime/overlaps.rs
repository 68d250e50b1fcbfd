//! OVERLAPS: whether two spans, each of two moments or of a moment and a length, have time in common.

use sql_error::SqlResult;
use types::{
    Datum, Oid, compare,
    datetime::{add_to_timestamp, add_to_timestamptz},
};

use super::arithmetic::time_plus;
use crate::{
    EvalContext, Function,
    table::function,
    value::{Time, mismatch},
};

/// The end of a span: a moment, or one that a length is added to.
fn end(env: &EvalContext, start: &Datum, end: &Datum) -> SqlResult<Datum> {
    let Datum::Interval(length) = end else { return Ok(end.clone()) };
    Ok(match start {
        Datum::Null => Datum::Null,
        Datum::Time(time) => Datum::Time(time_plus(Time(*time), *length)?.0),
        Datum::Timestamp(moment) => Datum::Timestamp(add_to_timestamp(*moment, length)?),
        Datum::TimestampTz(moment) => Datum::TimestampTz(add_to_timestamptz(*moment, length, &env.time_zone)?),
        _ => return Err(mismatch(&[start.clone(), end.clone()])),
    })
}

/// The moments of a span in order; a NULL comes last, and both NULL is no span.
fn ordered(a: Datum, b: Datum) -> Option<(Datum, Datum)> {
    match (a.is_null(), b.is_null()) {
        (true, true) => None,
        (true, false) => Some((b, a)),
        (false, true) => Some((a, b)),
        (false, false) if compare::compare(&a, &b).is_gt() => Some((b, a)),
        (false, false) => Some((a, b)),
    }
}

fn overlaps(env: &EvalContext, args: &[Datum]) -> SqlResult<Datum> {
    let [a, b, c, d] = args else { return Err(mismatch(args)) };
    let first = ordered(a.clone(), end(env, a, b)?);
    let second = ordered(c.clone(), end(env, c, d)?);
    let (Some((start1, end1)), Some((start2, end2))) = (first, second) else { return Ok(Datum::Null) };
    let (earlier_end, later_start, later_end) = match compare::compare(&start1, &start2) {
        std::cmp::Ordering::Equal => {
            // Spans that start together have that moment in common, whatever their ends.
            return Ok(if end1.is_null() || end2.is_null() { Datum::Null } else { Datum::Bool(true) });
        }
        std::cmp::Ordering::Greater => (end2, start1, end1),
        std::cmp::Ordering::Less => (end1, start2, end2),
    };
    if earlier_end.is_null() {
        return Ok(Datum::Null);
    }
    if compare::compare(&later_start, &earlier_end).is_lt() {
        return Ok(Datum::Bool(true));
    }
    // The later span could reach back only if its end is unknown.
    Ok(if later_end.is_null() { Datum::Null } else { Datum::Bool(false) })
}

macro_rules! spans {
    ($($moment:ident $volatility:ident;)*) => { &[$(
        function("overlaps", &[Oid::$moment; 4], Oid::BOOL, overlaps).lenient(),
        function("overlaps", &[Oid::$moment, Oid::INTERVAL, Oid::$moment, Oid::INTERVAL], Oid::BOOL, overlaps)
            .lenient().$volatility(),
        function("overlaps", &[Oid::$moment, Oid::$moment, Oid::$moment, Oid::INTERVAL], Oid::BOOL, overlaps)
            .lenient().$volatility(),
        function("overlaps", &[Oid::$moment, Oid::INTERVAL, Oid::$moment, Oid::$moment], Oid::BOOL, overlaps)
            .lenient().$volatility(),
    )*] };
}

/// OVERLAPS of every type.
pub(crate) static OVERLAPS: &[Function] = spans! {
    TIME immutable;
    TIMESTAMP immutable;
    TIMESTAMPTZ stable;
};

/// OVERLAPS of times with zones, which have no lengths.
pub(crate) static OVERLAPS_TIMETZ: &[Function] =
    &[function("overlaps", &[Oid::TIMETZ; 4], Oid::BOOL, overlaps).lenient()];
