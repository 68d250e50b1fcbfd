//! The terms of ranges and multiranges: cells of a hierarchical grid.
//!
//! Each bound has a 64-bit *position* that keeps the order of values. A *cell* is all positions that begin with the same
//! hexadecimal digits, and its term is those digits, one in each byte. A range has the terms of the smallest cells of which
//! a few cover it, so they are at most some times as wide as it is.
//!
//! A cell meets the positions from `low` to `high` if it holds `low`, or if it begins between the two. The former are one
//! term for each level, and the latter are neighbours in the order of terms.
//!
//! Different values may share a position, every bound counts as inclusive, and the gaps of a multirange count as filled.

use sql_error::SqlResult;
use types::{Datum, Oid, SqlType, extended::Cut, ordered::write_hashed};

use super::Wanted;
use crate::{Function, range::Spans, value::Arg};

/// Hexadecimal digits of a position.
const DIGITS: u32 = 16;

/// Cells that cover a range. More would fit it more closely, and each is an entry to write.
const CELLS_MAX: u64 = 4;

/// The term of an empty range, behind those of all cells.
const EMPTY: u8 = u8::MAX;

/// How the indexed range lies to another value.
#[derive(Clone, Copy)]
pub(super) enum Relation {
    HasElement,
    Contains,
    IsWithin,
    Overlaps,
}

impl Relation {
    /// What an operator asks of its argument number `indexed`, which is a range or multirange.
    pub(super) fn of(operator: &Function, indexed: usize) -> Option<Self> {
        // A range can itself be the element of a user-defined range.
        let of_element = operator.name.contains("elem");
        match (operator.operator?, indexed, of_element) {
            ("@>", 0, true) | ("<@", 1, true) => Some(Self::HasElement),
            ("@>", 0, false) | ("<@", 1, false) | ("=", _, false) => Some(Self::Contains),
            ("<@", 0, false) | ("@>", 1, false) => Some(Self::IsWithin),
            ("&&", _, false) => Some(Self::Overlaps),
            _ => None,
        }
    }
}

/// The terms of a range or multirange.
pub(super) fn terms(spans: Spans<'_>) -> SqlResult<Vec<Vec<u8>>> {
    let Some((low, high)) = extent(spans)? else { return Ok(vec![vec![EMPTY]]) };
    let are_few = |digits: &u32| cell(high, *digits).saturating_sub(cell(low, *digits)) < CELLS_MAX;
    let digits = (0..=DIGITS).rev().find(are_few).unwrap_or(0);
    Ok((cell(low, digits)..=cell(high, digits)).map(|number| term(number, digits)).collect())
}

/// What a range needs to be in a relation to a value that is not NULL; `None` if any range may do.
pub(super) fn wanted(relation: Relation, other: &Datum) -> SqlResult<Option<Wanted>> {
    let covered = match (relation, Spans::get(other)) {
        (Relation::HasElement, _) => position(other).map(|at| Some((at, at)))?,
        (_, Some(spans)) => extent(spans)?,
        (_, None) => return Ok(None),
    };
    let mut parts = match (relation, covered) {
        // Every range contains the empty one.
        (Relation::Contains, None) => return Ok(None),
        (Relation::Contains, Some((low, _))) => meeting(low, low),
        (_, Some((low, high))) => meeting(low, high),
        (_, None) => Vec::new(),
    };
    if matches!(relation, Relation::IsWithin) {
        parts.push(Wanted::Term(vec![EMPTY]));
    }
    Ok(Some(Wanted::Any(parts)))
}

/// The cells that hold any position from `low` to `high`.
fn meeting(low: u64, high: u64) -> Vec<Wanted> {
    let around = (0..DIGITS).map(|digits| Wanted::Term(term(cell(low, digits), digits)));
    around.chain([Wanted::Between(term(low, DIGITS), term(high, DIGITS))]).collect()
}

/// The first and the last position; `None` for an empty range.
fn extent(spans: Spans<'_>) -> SqlResult<Option<(u64, u64)>> {
    let (Some(first), Some(last)) = (spans.0.first(), spans.0.last()) else { return Ok(None) };
    let of_bound = |bound: &Cut| match bound {
        Cut::Lowest => Ok(0),
        Cut::At(value, _) => position(value),
        Cut::Highest => Ok(u64::MAX),
    };
    Ok(Some((of_bound(&first.lower)?, of_bound(&last.upper)?)))
}

/// The first eight bytes of a value as a key. Those of a numeric would hold only six digits, so it counts as a double.
fn position(value: &Datum) -> SqlResult<u64> {
    if let Datum::Numeric(number) = value {
        return position(&Datum::Float8(number.to_f64()));
    }
    let mut key = Vec::new();
    write_hashed(SqlType::new(Oid::TEXT), value, &mut key)?;
    // The first byte only says that there is a value.
    let bytes = key.into_iter().skip(1).chain(std::iter::repeat(0)).take(size_of::<u64>());
    Ok(bytes.fold(0_u64, |position, byte| (position << 8) | u64::from(byte)))
}

/// The number of the cell that holds a position, among those with so many digits.
fn cell(position: u64, digits: u32) -> u64 {
    position.checked_shr(4 * (DIGITS - digits)).unwrap_or(0)
}

fn term(cell: u64, digits: u32) -> Vec<u8> {
    (0..digits).rev().map(|at| ((cell >> (4 * at)) & 0xF) as u8).collect()
}
