//! Where the values that overlap with one lie in the index of an exclusion constraint.
//!
//! Ranges and networks sort by where they start. So those that overlap with a value sort before whatever starts behind it, and
//! one that starts earlier than another and reaches past it overlaps that one too.

use std::cmp::Ordering;

use catalog::{
    IndexColumn, TableDescriptor,
    key::{append_value, behind, compare_places, prefix_end},
};
use sql_error::{SqlError, SqlResult};
use types::{Datum, Extended, Oid, extended::Network, ordered};

/// Whether the values of a type are contiguous and sort by where they start.
pub(super) fn is_ordered_by_start(oid: Oid) -> bool {
    oid.range_subtype().is_some() || matches!(oid, Oid::INET | Oid::CIDR)
}

/// A key behind all entries with a prefix whose next key, `column`, overlaps with a value.
pub(super) fn entries_end(
    table: &TableDescriptor,
    column: &IndexColumn,
    prefix: &[u8],
    value: &Datum,
) -> SqlResult<Vec<u8>> {
    let sql_type = column.sql_type(table).ok_or_else(|| SqlError::internal("a column of an exclusion is missing"))?;
    let mut key = prefix.to_vec();
    if let Datum::Extended(Extended::Network(network)) = value {
        let hosts = Network::mask(network.width()) & !Network::mask(network.prefix());
        let last = Network::new(network.bits() | hosts, network.width(), network.is_v6());
        append_value(column, sql_type, &Datum::Extended(Extended::Network(last)), &mut key)?;
        return Ok(prefix_end(&key));
    }
    match behind(value) {
        Some(rest) => append_value(column, sql_type, &rest, &mut key)?,
        // Leaves out the NULLs, and the deleted keys of the areas that follow them.
        None => key.push(ordered::NULL_LAST),
    }
    Ok(key)
}

/// Whether the value of an entry before [`entries_end`] of `own` ends before `own` starts. Empty ranges, which sort first, do.
pub(super) fn lies_before(theirs: &Datum, own: &Datum) -> bool {
    match (theirs, own) {
        (Datum::Extended(Extended::Network(theirs)), Datum::Extended(Extended::Network(own))) => {
            let common = Network::mask(theirs.prefix().min(own.prefix()));
            theirs.is_v6() != own.is_v6() || (theirs.bits() ^ own.bits()) & common != 0
        }
        _ => compare_places(theirs, own).is_none_or(Ordering::is_lt),
    }
}
