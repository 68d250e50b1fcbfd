//! What the binder calls where a linguistic collation applies. No statement can name these functions.
//!
//! Those with a collation take the value, the locale, whether it is deterministic, and the value's type.

use std::sync::Arc;

use sql_error::SqlResult;
use types::{ArrayValue, Datum, Extended, Oid, collation::Collator, extended::Collated};

use crate::{
    Aggregate, Function,
    table::function,
    value::{mismatch, one},
};

const ARGS: &[Oid] = &[Oid::ANYELEMENT, Oid::TEXT, Oid::BOOL, Oid::OID];

fn collating(args: &[Datum], compute: impl FnOnce(Collator<'_>, &Datum, Oid) -> SqlResult<Datum>) -> SqlResult<Datum> {
    let [value, Datum::Text(locale), Datum::Bool(deterministic), Datum::Oid(of)] = args else {
        return Err(mismatch(args));
    };
    compute(Collator { locale, deterministic: *deterministic }, value, Oid(*of))
}

/// The sort key of a value.
pub static SORT_KEY: Function = function("sort_key", ARGS, Oid::BYTEA, |_, args| {
    collating(args, |collator, value, of| collator.sort_key(value, of).map(Datum::Bytes))
});

/// An array with sort keys in the place of its elements.
pub static SORT_KEYS: Function = function("sort_keys", ARGS, Oid::ANYARRAY, |_, args| {
    collating(args, |collator, value, _| {
        let Datum::Array(array) = value else { return Err(mismatch(args)) };
        map_elements(array, Oid::BYTEA, |value| collator.sort_key(value, array.element).map(Datum::Bytes))
    })
});

/// A value that is compared by its sort key.
pub static WITH_SORT_KEY: Function =
    function("with_sort_key", ARGS, Oid::COLLATED, |_, args| collating(args, with_sort_key));

/// The same for each element of an array.
pub static WITH_SORT_KEYS: Function = function("with_sort_keys", ARGS, Oid::ANYARRAY, |_, args| {
    collating(args, |collator, value, _| {
        let Datum::Array(array) = value else { return Err(mismatch(args)) };
        map_elements(array, Oid::COLLATED, |value| with_sort_key(collator, value, array.element))
    })
});

fn with_sort_key(collator: Collator<'_>, value: &Datum, of: Oid) -> SqlResult<Datum> {
    Ok(Datum::Extended(Collated::new(collator.sort_key(value, of)?, value.clone()).into()))
}

/// The reverse of both. The second argument is the type of the result.
pub static WITHOUT_SORT_KEY: Function =
    function("without_sort_key", &[Oid::ANYELEMENT, Oid::OID], Oid::ANYELEMENT, |_, args| {
        let plain = |value: &Datum| match value {
            Datum::Extended(Extended::Collated(collated)) => Ok(collated.value().clone()),
            _ => Err(mismatch(args)),
        };
        match args {
            [Datum::Array(array), Datum::Oid(of)] => {
                map_elements(array, Oid(*of).element_type().unwrap_or_default(), plain)
            }
            [value, _] => plain(value),
            _ => Err(mismatch(args)),
        }
    });

pub static LOWER: Function = function("lower_in_locale", ARGS, Oid::TEXT, |_, args| {
    collating(args, |collator, _, _| one(&args[..1], |text: &str| collator.lower(text)))
});

pub static UPPER: Function = function("upper_in_locale", ARGS, Oid::TEXT, |_, args| {
    collating(args, |collator, _, _| one(&args[..1], |text: &str| collator.upper(text)))
});

pub static FOLD: Function =
    function("casefold_in_locale", ARGS, Oid::TEXT, |_, args| one(&args[..1], types::case::fold_fully));

pub static SEARCH: Function =
    function("collated_search", ARGS, Oid::ANYELEMENT, |_, args| crate::collated_search::evaluate(args));

pub(crate) static UNNAMED: [&Function; 9] =
    [&SEARCH, &FOLD, &WITH_SORT_KEYS, &SORT_KEY, &SORT_KEYS, &WITH_SORT_KEY, &WITHOUT_SORT_KEY, &LOWER, &UPPER];

/// `min` or `max` of values with sort keys.
pub fn extreme(name: &str) -> Option<&'static Aggregate> {
    crate::aggregate::COLLATED.iter().find(|aggregate| aggregate.name == name)
}

fn map_elements(array: &ArrayValue, element: Oid, change: impl Fn(&Datum) -> SqlResult<Datum>) -> SqlResult<Datum> {
    let values = array.values.iter().map(|value| if value.is_null() { Ok(Datum::Null) } else { change(value) });
    Ok(Datum::Array(Arc::new(ArrayValue {
        element,
        dims: array.dims.clone(),
        values: values.collect::<SqlResult<_>>()?,
    })))
}
