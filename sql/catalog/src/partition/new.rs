//! Whether a new partition fits beside those that a table has.

use std::cmp::Ordering;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, compare::equal};

use super::{
    Bounds, PartitionBound, PartitionStrategy,
    bounds::{Bound, compare_edges, read},
    show::show_edges,
};

/// A partition that is to be made or attached.
#[derive(Clone, Copy, Debug)]
pub struct NewBound<'b> {
    /// Its name.
    pub name: &'b str,
    /// Its bound.
    pub bound: &'b PartitionBound,
}

/// What is wrong with a bound, and which of its values it is about: those of FROM count before those of TO.
type Misfit = (SqlError, usize);

/// Checks a new bound against those of a table's partitions, whose names are given in the same order.
///
/// # Errors
/// 42P17 for an empty range, a second default partition, a modulus that does not fit, and where two would take the same row.
pub fn check_new_bound(known: &Bounds, names: &[&str], new: NewBound<'_>) -> Result<(), Misfit> {
    let refused = |message: String| SqlError::new(SqlState::InvalidObjectDefinition, message);
    let bound = read(new.bound, &known.types).map_err(|error| (error, 0))?;
    if let Bound::Default = bound {
        return match known.default_partition() {
            None => Ok(()),
            Some(at) => {
                let message =
                    format!("partition \"{}\" conflicts with existing default partition \"{}\"", new.name, names[at]);
                Err((refused(message), 0))
            }
        };
    }
    if let Bound::Range(from, to) = &bound
        && compare_edges(from, to) != Ordering::Less
    {
        let message = format!("empty range bound specified for partition \"{}\"", new.name);
        let (from, to) = (show_edges(from, &known.types), show_edges(to, &known.types));
        let detail = format!("Specified lower bound {from} is greater than or equal to upper bound {to}.");
        return Err((refused(message).with_detail(detail), 0));
    }
    if let Bound::Hash(modulus, _) = bound {
        check_modulus(known, names, modulus).map_err(|error| (error, 0))?;
    }
    match overlap(known, &bound) {
        None => Ok(()),
        Some((at, place)) => {
            let message = format!("partition \"{}\" would overlap partition \"{}\"", new.name, names[at]);
            Err((refused(message), place))
        }
    }
}

/// The first partition that takes rows of a new one too, and the value that says so.
fn overlap(known: &Bounds, new: &Bound) -> Option<(usize, usize)> {
    match new {
        Bound::Default => None,
        Bound::List(values) => values.iter().enumerate().find_map(|(place, value)| {
            let takes = |bound: &Bound| matches!(bound, Bound::List(listed) if listed.iter().any(|it| same(it, value)));
            known.bounds.iter().position(takes).map(|at| (at, place))
        }),
        Bound::Range(from, to) => known.order().iter().copied().find_map(|at| {
            let Bound::Range(lower, upper) = &known.bounds[at] else { return None };
            let meets = compare_edges(lower, to) == Ordering::Less && compare_edges(from, upper) == Ordering::Less;
            // Either the new range begins inside of the other, or it ends beyond where that begins.
            let begins_inside = compare_edges(lower, from) != Ordering::Greater;
            meets.then_some((at, if begins_inside { 0 } else { from.len() }))
        }),
        Bound::Hash(modulus, remainder) => known.bounds.iter().enumerate().find_map(|(at, bound)| {
            let Bound::Hash(other, taken) = bound else { return None };
            let smaller = (*modulus).min(*other);
            (remainder % smaller == taken % smaller).then_some((at, 0))
        }),
    }
}

fn same(a: &Datum, b: &Datum) -> bool {
    a.is_null() == b.is_null() && (a.is_null() || equal(a, b))
}

/// Of two moduli the smaller must be a factor of the greater.
fn check_modulus(known: &Bounds, names: &[&str], new: u64) -> SqlResult<()> {
    if known.strategy != PartitionStrategy::Hash {
        return Ok(());
    }
    let mut moduli: Vec<(u64, &str)> = Vec::new();
    for (at, bound) in known.bounds.iter().enumerate() {
        if let Bound::Hash(modulus, _) = bound {
            moduli.push((*modulus, names[at]));
        }
    }
    moduli.sort_by_key(|(modulus, _)| *modulus);
    let misfit = |detail: String| {
        let message = "every hash partition modulus must be a factor of the next larger modulus";
        Err(SqlError::new(SqlState::InvalidObjectDefinition, message).with_detail(detail))
    };
    let place = moduli.partition_point(|(modulus, _)| *modulus <= new);
    if let Some((smaller, name)) = place.checked_sub(1).map(|at| moduli[at])
        && !new.is_multiple_of(smaller)
    {
        return misfit(format!(
            "The new modulus {new} is not divisible by {smaller}, the modulus of existing partition \"{name}\"."
        ));
    }
    match moduli.get(place) {
        Some((greater, name)) if !greater.is_multiple_of(new) => misfit(format!(
            "The new modulus {new} is not a factor of {greater}, the modulus of existing partition \"{name}\"."
        )),
        _ => Ok(()),
    }
}
