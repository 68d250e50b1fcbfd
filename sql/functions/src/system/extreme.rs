//! GREATEST and LEAST, which the binder calls as functions.

use std::{cmp::Ordering, sync::Arc};

use sql_error::SqlResult;
use types::{Datum, Oid, compare::compare};

use crate::{Function, table::function, value::mismatch};

/// The first argument that is ahead of all others; NULLs do not take part.
fn extreme(args: &[Datum], wanted: Ordering) -> SqlResult<Datum> {
    let mut best: Option<&Datum> = None;
    for value in args.iter().filter(|value| !value.is_null()) {
        match best {
            Some(best_) if std::mem::discriminant(best_) != std::mem::discriminant(value) => {
                return Err(mismatch(args));
            }
            Some(best_) if compare(value, best_) != wanted => {}
            _ => best = Some(value),
        }
    }
    Ok(best.cloned().unwrap_or(Datum::Null))
}

/// The same for char(n), whose blanks at the end do not count.
fn extreme_unpadded(args: &[Datum], wanted: Ordering) -> SqlResult<Datum> {
    let mut best: Option<&Arc<str>> = None;
    for value in args.iter().filter(|value| !value.is_null()) {
        let Datum::Text(text) = value else { return Err(mismatch(args)) };
        if best.is_none_or(|best| text.trim_end_matches(' ').cmp(best.trim_end_matches(' ')) == wanted) {
            best = Some(text);
        }
    }
    Ok(best.cloned().map_or(Datum::Null, Datum::Text))
}

/// GREATEST and LEAST of values of one type.
pub(crate) static EXTREME: &[Function] = &[
    function("greatest", &[], Oid::ANYELEMENT, |_, args| extreme(args, Ordering::Greater))
        .variadic(Oid::ANYELEMENT)
        .lenient(),
    function("least", &[], Oid::ANYELEMENT, |_, args| extreme(args, Ordering::Less))
        .variadic(Oid::ANYELEMENT)
        .lenient(),
];

/// The two for char(n). Resolution by name would convert strings of every type to it.
static UNPADDED: [Function; 2] = [
    function("greatest", &[], Oid::BPCHAR, |_, args| extreme_unpadded(args, Ordering::Greater))
        .variadic(Oid::BPCHAR)
        .lenient(),
    function("least", &[], Oid::BPCHAR, |_, args| extreme_unpadded(args, Ordering::Less))
        .variadic(Oid::BPCHAR)
        .lenient(),
];

/// GREATEST or LEAST for a type that has its own.
pub fn extreme_of(name: &str, of: Oid) -> Option<&'static Function> {
    UNPADDED.iter().find(|function| function.name == name && function.result == of)
}
