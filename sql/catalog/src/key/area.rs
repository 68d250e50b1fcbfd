//! Where values lie that can overlap: ranges and networks.
//!
//! An *area* is a string of bytes that everything within a value begins with. Two values that overlap have areas of which one
//! begins with the other, so whoever locks a value's area and, less strictly, all shorter ones meets everybody whose values may
//! overlap with his.

use std::cmp::Ordering;

use sql_error::SqlResult;
use types::{
    Datum, Extended, SqlType,
    extended::{Cut, Range, Span, type_of},
    ordered::write_value as canonical_key,
};

/// Longest area. With microseconds since 2000 every byte is a factor of 256: a part of 18 hours, of 12 days, of 9 years.
const AREA_MAX: usize = 8;

/// The area of a value; `None` for what overlaps with nothing.
///
/// # Errors
/// What encoding its bounds answers.
pub fn area(value: &Datum) -> SqlResult<Option<Vec<u8>>> {
    match value {
        Datum::Null => Ok(None),
        Datum::Extended(Extended::Range(range)) => range.span().map(|span| span_area(range, span)).transpose(),
        Datum::Extended(Extended::Network(network)) => {
            let whole = usize::from(network.prefix() / 8).min(AREA_MAX - 1);
            let family = std::iter::once(u8::from(network.is_v6()));
            Ok(Some(family.chain(network.bits().to_be_bytes().into_iter().take(whole)).collect()))
        }
        _ => Ok(Some(Vec::new())),
    }
}

fn span_area(range: &Range, span: &Span) -> SqlResult<Vec<u8>> {
    let (Some(lower), Some(upper)) = (span.lower.value(), span.upper.value()) else { return Ok(Vec::new()) };
    let subtype = SqlType::new(range.subtype());
    let (mut low, mut high) = (Vec::new(), Vec::new());
    canonical_key(subtype, lower, &mut low)?;
    canonical_key(subtype, upper, &mut high)?;
    Ok(low.iter().zip(&high).take(AREA_MAX).take_while(|(low, high)| low == high).map(|(low, _)| *low).collect())
}

/// Everything behind a range, which sorts after all ranges that overlap with it; `None` if there is nothing, or it is no range.
pub fn behind(value: &Datum) -> Option<Datum> {
    let Datum::Extended(Extended::Range(range)) = value else { return None };
    let rest = Span::between(range.span()?.upper.clone(), Cut::Highest)?;
    Some(Datum::Extended(Extended::Range(Range::new(type_of(range), Some(rest)))))
}

/// Whether a range ends before another one begins, or the other way round; equal if they overlap. `None` for anything else.
pub fn compare_places(a: &Datum, b: &Datum) -> Option<Ordering> {
    let (Datum::Extended(Extended::Range(a)), Datum::Extended(Extended::Range(b))) = (a, b) else { return None };
    let (a, b) = (a.span()?, b.span()?);
    Some(match () {
        () if a.upper.order(&b.lower).is_le() => Ordering::Less,
        () if b.upper.order(&a.lower).is_le() => Ordering::Greater,
        () => Ordering::Equal,
    })
}

#[cfg(test)]
mod tests {
    use types::{Oid, extended::Side};

    use super::*;

    fn range(lower: Option<i32>, upper: Option<i32>) -> Datum {
        let cut = |bound: Option<i32>, none| bound.map_or(none, |value| Cut::At(Datum::Int4(value), Side::Before));
        let span = Span::new(Oid::INT4RANGE, cut(lower, Cut::Lowest), cut(upper, Cut::Highest)).unwrap();
        Datum::Extended(Extended::Range(Range::new(Oid::INT4RANGE, span)))
    }

    #[test]
    fn areas_of_what_overlaps_begin_with_each_other() {
        let bounds = [(1, 5), (4, 300), (200, 201), (70_000, 70_001), (-5, 3), (299, 70_001)];
        let mut ranges: Vec<Datum> = bounds.iter().map(|(lower, upper)| range(Some(*lower), Some(*upper))).collect();
        ranges.extend([range(None, None), range(None, Some(2)), range(Some(250), None)]);
        for a in &ranges {
            for b in &ranges {
                let (one, other) = (area(a).unwrap().unwrap(), area(b).unwrap().unwrap());
                if compare_places(a, b) == Some(Ordering::Equal) {
                    assert!(one.starts_with(&other) || other.starts_with(&one), "{a:?} {b:?}");
                }
            }
        }
        assert_eq!(area(&range(Some(1), Some(1))).unwrap(), None);
        assert_ne!(area(&range(Some(1), Some(2))).unwrap(), area(&range(Some(70_000), Some(70_001))).unwrap());
    }
}
