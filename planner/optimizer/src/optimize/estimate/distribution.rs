//! The most common values of a column and the histogram of the others, as fractions of all rows.

use std::{cmp::Ordering, ops::Bound};

use catalog::ColumnStatistics;
use types::{
    CastContext, Datum, FormatSettings, Oid, SqlType,
    compare::compare,
    datetime::{DAY_MICROS, Now},
    text::{parse_datum, write_text},
};

/// The statistics of a column, and how their texts are read. Values that it is asked about are of the column's type, or lie on
/// [one line](number) with it.
#[derive(Clone, Copy)]
pub struct Distribution<'s> {
    pub known: &'s ColumnStatistics,
    pub sql_type: SqlType,
    pub format: &'s FormatSettings,
}

impl Distribution<'_> {
    /// The rows that have a value, or NULL.
    pub fn equal(&self, value: &Datum) -> f64 {
        let mut common = self.known.common.iter();
        let found = match value {
            Datum::Null => return self.known.null_fraction,
            _ if self.known.common.is_empty() => None,
            // Equal values of these have one text, which is cheaper to compare than to read.
            Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_) | Datum::Text(_) | Datum::Uuid(_) | Datum::Enum(..) => {
                let mut text = String::new();
                write_text(value, self.sql_type, self.format, &mut text);
                common.find(|(known, _)| self.unpadded(known) == self.unpadded(&text))
            }
            _ => common.find(|(known, _)| self.read(known).is_some_and(|known| self.order(&known, value).is_eq())),
        };
        found.map_or_else(|| self.uncommon_value(), |(_, part)| f64::from(*part))
    }

    /// The rows between two bounds; `None` if nothing is known of the values.
    pub fn within(&self, lower: Bound<&Datum>, upper: Bound<&Datum>) -> Option<f64> {
        let is_inside = |text: &str| {
            self.read(text).is_some_and(|value| {
                let is_beyond = |bound: Bound<&Datum>, side: Ordering| match bound {
                    Bound::Included(bound) => self.order(&value, bound) == side,
                    Bound::Excluded(bound) => self.order(&value, bound) != side.reverse(),
                    Bound::Unbounded => false,
                };
                !is_beyond(lower, Ordering::Less) && !is_beyond(upper, Ordering::Greater)
            })
        };
        let common = self.known.common.iter().filter(|(text, _)| is_inside(text));
        let of_common: f64 = common.map(|(_, part)| f64::from(*part)).sum();
        let extremes = || Some([self.known.min.clone()?, self.known.max.clone()?]);
        let of_others = match &self.known.bounds[..] {
            [] if self.known.common.is_empty() => self.of_histogram(&extremes()?, lower, upper)?,
            [] | [_] => 0.5,
            bounds => self.of_histogram(bounds, lower, upper)?,
        };
        Some((of_common + self.uncommon() * of_others).min(1.0))
    }

    /// Values that stand for all that are not NULL, each with its fraction of the rows.
    pub(super) fn sample(&self) -> Option<Vec<(Datum, f64)>> {
        let share = self.uncommon() / self.known.bounds.len().max(1) as f64;
        let common = self.known.common.iter().map(|(text, part)| (text, f64::from(*part)));
        let texts = common.chain(self.known.bounds.iter().map(|text| (text, share)));
        let sample: Vec<_> = texts.map(|(text, part)| Some((self.read(text)?, part))).collect::<Option<_>>()?;
        (!sample.is_empty()).then_some(sample)
    }

    /// The rows that the histogram describes.
    pub(super) fn uncommon(&self) -> f64 {
        let common: f64 = self.known.common.iter().map(|(_, part)| f64::from(*part)).sum();
        (1.0 - self.known.null_fraction - common).max(0.0)
    }

    /// The rows of one value among those.
    pub(super) fn uncommon_value(&self) -> f64 {
        self.uncommon() / self.uncommon_values()
    }

    fn uncommon_values(&self) -> f64 {
        (self.known.distinct as f64 - self.known.common.len() as f64).max(1.0)
    }

    /// The part of a histogram's rows that lies between two bounds.
    fn of_histogram(&self, bounds: &[String], lower: Bound<&Datum>, upper: Bound<&Datum>) -> Option<f64> {
        let (one, buckets) = (1.0 / self.uncommon_values(), (bounds.len() - 1) as f64);
        // The rows before a value, or up to and with it. The last value has its share after the last bucket.
        let before = |value: &Datum, is_with: bool| {
            let at =
                bounds.partition_point(|text| self.read(text).is_some_and(|bound| self.order(&bound, value).is_le()));
            let Some(last) = at.checked_sub(1) else { return Some(0.0) };
            let from = self.read(&bounds[last])?;
            let inside = match bounds.get(at) {
                _ if self.order(&from, value).is_eq() => 0.0,
                Some(to) => interpolated(&from, &self.read(to)?, value),
                None => return Some(1.0),
            };
            Some((last as f64 + inside) / buckets * (1.0 - one) + if is_with { one } else { 0.0 })
        };
        let place = |bound: Bound<&Datum>, is_upper: bool| match bound {
            Bound::Included(value) => before(value, is_upper),
            Bound::Excluded(value) => before(value, !is_upper),
            Bound::Unbounded => Some(f64::from(u8::from(is_upper))),
        };
        let (from, to) = (place(lower, false)?, place(upper, true)?);
        // What lies beyond the histogram may have come since, as the newest keys and times do.
        let is_beyond = from >= 1.0 || to <= 0.0;
        Some(if is_beyond { 0.5 / buckets.max(100.0) } else { (to - from).max(one.min(0.5 / buckets)) })
    }

    fn read(&self, text: &str) -> Option<Datum> {
        parse_datum(SqlType::new(self.sql_type.oid), text, self.format, Now(0), CastContext::Implicit).ok()
    }

    /// Blanks at the end of a char(n) are none of its value.
    fn unpadded<'t>(&self, text: &'t str) -> &'t str {
        if self.sql_type.oid == Oid::BPCHAR { text.trim_end_matches(' ') } else { text }
    }

    fn order(&self, a: &Datum, b: &Datum) -> Ordering {
        match (a, b) {
            (Datum::Text(a), Datum::Text(b)) => self.unpadded(a).cmp(self.unpadded(b)),
            _ if std::mem::discriminant(a) == std::mem::discriminant(b) => compare(a, b),
            _ => number(a).zip(number(b)).map_or(Ordering::Equal, |(a, b)| a.total_cmp(&b)),
        }
    }
}

/// Where a value lies between two others, from 0 to 1.
fn interpolated(from: &Datum, to: &Datum, value: &Datum) -> f64 {
    let places = match (from, to, value) {
        (Datum::Text(from), Datum::Text(to), Datum::Text(value)) => {
            let common = from.bytes().zip(to.bytes()).take_while(|(a, b)| a == b).count();
            [from, to, value].map(|text| Some(fraction_of_bytes(text.as_bytes().get(common..).unwrap_or_default())))
        }
        _ => [from, to, value].map(number),
    };
    let [Some(from), Some(to), Some(value)] = places else { return 0.5 };
    Some((value - from) / (to - from)).filter(|place| place.is_finite()).map_or(0.5, |place| place.clamp(0.0, 1.0))
}

/// The first bytes as the digits of a fraction.
fn fraction_of_bytes(bytes: &[u8]) -> f64 {
    bytes.iter().take(6).rev().fold(0.0, |later, byte| (f64::from(*byte) + later) / 256.0)
}

/// A value's place on a line; dates and timestamps share one.
pub(super) fn number(value: &Datum) -> Option<f64> {
    Some(match value {
        Datum::Int2(v) => f64::from(*v),
        Datum::Int4(v) => f64::from(*v),
        Datum::Int8(v) => *v as f64,
        Datum::Float4(v) => f64::from(*v),
        Datum::Float8(v) => *v,
        Datum::Numeric(v) => v.to_f64(),
        Datum::Date(v) => f64::from(*v) * DAY_MICROS as f64,
        Datum::Timestamp(v) | Datum::TimestampTz(v) | Datum::Time(v) => *v as f64,
        Datum::Uuid(bytes) => fraction_of_bytes(bytes),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use catalog::ColumnId;

    use super::*;

    /// Half of the rows have 7, a tenth NULL, and the others 1,000 to 1,999 in ten buckets.
    fn known() -> ColumnStatistics {
        ColumnStatistics {
            column: ColumnId(1),
            null_fraction: 0.1,
            distinct: 1001,
            min: None,
            max: None,
            width: 4,
            common: vec![("7".to_owned(), 0.5)],
            bounds: (0..=10).map(|at| (1000 + at * 999 / 10).to_string()).collect(),
            correlation: None,
        }
    }

    #[test]
    fn common_values_count_by_themselves_and_a_range_by_its_part_of_the_buckets() {
        let (known, format) = (known(), FormatSettings::default());
        let distribution = Distribution { known: &known, sql_type: SqlType::new(Oid::INT4), format: &format };
        let of_10_000 = |fraction: f64| (fraction * 10_000.0).round();
        let equal = [Datum::Int8(7), Datum::Int4(1500), Datum::Null].map(|value| of_10_000(distribution.equal(&value)));
        assert_eq!(equal, [5000.0, 4.0, 1000.0]);
        let between = |(from, to): (i32, i32)| {
            let (from, to) = (Datum::Int4(from), Datum::Int8(to.into()));
            distribution.within(Bound::Included(&from), Bound::Included(&to)).map(of_10_000)
        };
        let ranges = [(1510, 1519), (1000, 1999), (0, 1499), (5000, 6000)];
        assert_eq!(ranges.map(between), [40.0, 4000.0, 7002.0, 20.0].map(Some));
    }
}
