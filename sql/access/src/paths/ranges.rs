//! Ranges of an index: known values of its leading keys, then limits of the next one. They become spans when the values are known.

use std::{cmp::Ordering, ops::Bound, sync::Arc};

use catalog::{IndexDescriptor, TableDescriptor, key};
use functions::{EvalContext, cast::cast};
use plan::Expr;
use sql_error::{SqlError, SqlResult};
use types::{CastContext, Datum, Oid, SqlType, compare::compare};

use super::{
    keys::Key,
    patterns::{Syntax, successor},
    predicates::{Predicate, Test},
};
use crate::eval;

/// Combinations of the values of several lists. Beyond it, the later lists are checked on the rows.
const COMBINATIONS_MAX: usize = 4096;

/// More than a time zone's offset ever changes by, and less than the time between two changes.
const ZONE_MARGIN_MICROS: i64 = 26 * 3600 * 1_000_000;

/// Values that a key must have.
#[derive(Clone, Debug)]
pub(super) enum Sought {
    One(Expr),
    Null,
    Listed(Arc<[Expr]>),
    /// The elements of an array.
    Elements(Expr),
}

/// A limit of a key's values. None lets a NULL in.
#[derive(Clone, Debug)]
pub(super) enum Limit {
    /// A value, and whether it is inside.
    Lower(Expr, bool),
    Upper(Expr, bool),
    /// The dates or local times that may equal a finer point in time are the lower limit, the upper one, or both.
    Around {
        value: Expr,
        lower: bool,
        upper: bool,
    },
    /// The texts that begin as those of a pattern do.
    Prefix(Expr, Syntax),
    NotNull,
}

/// A part of an index; by default all of it.
#[derive(Clone, Debug, Default)]
pub(super) struct Range {
    pub(super) equal: Vec<Sought>,
    pub(super) limits: Vec<Limit>,
}

/// A range with its values computed.
pub(super) struct Values {
    /// For each leading key, ascending and each once; a NULL stands for IS NULL.
    pub(super) equal: Vec<Vec<Datum>>,
    pub(super) lower: Bound<Datum>,
    pub(super) upper: Bound<Datum>,
    pub(super) not_null: bool,
}

impl Sought {
    /// Whether it leaves the key one value.
    pub(super) fn is_single(&self) -> bool {
        matches!(self, Self::One(_) | Self::Null)
    }

    /// How many values there are; `None` if that is not known yet.
    pub(super) fn count(&self) -> Option<usize> {
        match self {
            Self::One(_) | Self::Null => Some(1),
            Self::Listed(list) => Some(list.len()),
            Self::Elements(_) => None,
        }
    }

    fn values(&self, key: SqlType, context: &eval::Context<'_>) -> SqlResult<Vec<Datum>> {
        let mut values = match self {
            Self::Null => return Ok(vec![Datum::Null]),
            Self::One(expr) => vec![context.value(expr, &[])?],
            Self::Listed(list) => list.iter().map(|expr| context.value(expr, &[])).collect::<SqlResult<_>>()?,
            Self::Elements(array) => match context.value(array, &[])? {
                Datum::Array(array) => array.values.to_vec(),
                _ => Vec::new(),
            },
        };
        values.retain(|value| !value.is_null());
        values.iter_mut().for_each(|value| unpad(value, key));
        values.sort_by(order);
        values.dedup_by(|a, b| order(a, b).is_eq());
        Ok(values)
    }
}

impl Range {
    /// The narrowest range that some predicates give an index with these keys, and the predicates that it uses.
    pub(super) fn of<'p, 'e>(keys: &[Key<'_>], predicates: &[&'p Predicate<'e>]) -> (Self, Vec<&'p Predicate<'e>>) {
        let (mut range, mut used, mut combinations) = (Self::default(), Vec::new(), 1_usize);
        for key in keys {
            let own = || predicates.iter().copied().filter(|predicate| predicate.restricts(*key));
            let equalities = own().filter_map(|predicate| match &predicate.test {
                Test::Equal(sought) => Some((predicate, sought, sought.count().unwrap_or(COMBINATIONS_MAX))),
                Test::Within(_) => None,
            });
            let fits = |count: usize| combinations.min(count) <= 1 || combinations * count <= COMBINATIONS_MAX;
            let fewest = equalities.min_by_key(|(.., count)| *count).filter(|(.., count)| fits(*count));
            let Some((predicate, sought, count)) = fewest else {
                for predicate in own() {
                    if let Test::Within(limit) = &predicate.test {
                        range.limits.push(limit.clone());
                        used.push(predicate);
                    }
                }
                break;
            };
            combinations *= count;
            range.equal.push(sought.clone());
            used.push(predicate);
        }
        (range, used)
    }

    /// How many keys it restricts.
    pub(super) fn keys(&self) -> usize {
        self.equal.len() + usize::from(!self.limits.is_empty())
    }

    /// Whether each of its spans is that of one key.
    pub(super) fn names_keys(&self, index: &IndexDescriptor) -> bool {
        index.is_always_unique()
            && index.columns.len() == self.equal.len()
            && !self.equal.iter().any(|sought| matches!(sought, Sought::Null))
    }

    /// Its values; `None` if nothing is inside, as after a comparison with NULL.
    pub(super) fn values(
        &self,
        (table, index): (&TableDescriptor, &IndexDescriptor),
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Values>> {
        let key_type = |at: usize| {
            let sql_type = index.columns.get(at).and_then(|column| column.sql_type(table));
            sql_type.ok_or_else(|| SqlError::internal("a key column is missing"))
        };
        let (equal, not_null) = (Vec::with_capacity(self.equal.len()), !self.limits.is_empty());
        let mut values = Values { equal, lower: Bound::Unbounded, upper: Bound::Unbounded, not_null };
        for (at, sought) in self.equal.iter().enumerate() {
            values.equal.push(sought.values(key_type(at)?, context)?);
        }
        for limit in &self.limits {
            let Some((lower, upper)) = limit.bounds(key_type(self.equal.len())?, context)? else { return Ok(None) };
            tighten(&mut values.lower, lower, Ordering::Greater);
            tighten(&mut values.upper, upper, Ordering::Less);
        }
        Ok((values.combinations() > 0).then_some(values))
    }
}

impl Limit {
    /// `None` if nothing is inside.
    fn bounds(&self, key: SqlType, context: &eval::Context<'_>) -> SqlResult<Option<(Bound<Datum>, Bound<Datum>)>> {
        let mut value = match self {
            Self::NotNull => return Ok(Some((Bound::Unbounded, Bound::Unbounded))),
            Self::Lower(value, _) | Self::Upper(value, _) | Self::Around { value, .. } | Self::Prefix(value, _) => {
                context.value(value, &[])?
            }
        };
        unpad(&mut value, key);
        let bound = |value, inside: bool| if inside { Bound::Included(value) } else { Bound::Excluded(value) };
        let inside = |value: Option<Datum>| value.map_or(Bound::Unbounded, Bound::Included);
        Ok(Some(match (self, value) {
            (_, Datum::Null) => return Ok(None),
            (Self::Lower(_, is_inside), value) => (bound(value, *is_inside), Bound::Unbounded),
            (Self::Upper(_, is_inside), value) => (Bound::Unbounded, bound(value, *is_inside)),
            (Self::Around { lower, upper, .. }, value) => {
                let (first, last) = local_times(&value, key, context.session).unzip();
                (inside(first.filter(|_| *lower)), inside(last.filter(|_| *upper)))
            }
            (Self::Prefix(_, syntax), Datum::Text(pattern)) => {
                let prefix = syntax.prefix(&pattern);
                let end = successor(&prefix).map_or(Bound::Unbounded, |end| Bound::Excluded(Datum::text(end)));
                (inside((!prefix.is_empty()).then(|| Datum::text(prefix))), end)
            }
            _ => (Bound::Unbounded, Bound::Unbounded),
        }))
    }
}

/// The first and the last value of a date or timestamp key that may compare as equal with a point in time. They differ only near a
/// change of the time zone's offset, where local times are not in the order of the instants.
fn local_times(value: &Datum, key: SqlType, session: &EvalContext) -> Option<(Datum, Datum)> {
    let (timestamp, zoned) = (SqlType::new(Oid::TIMESTAMP), SqlType::new(Oid::TIMESTAMPTZ));
    let convert = |value, from, to| cast(&value, from, to, CastContext::Explicit, session).ok();
    let local = |shift: i64| match value {
        Datum::Timestamp(micros) => Some(*micros),
        Datum::TimestampTz(micros) => {
            match convert(Datum::TimestampTz(micros.checked_add(shift)?), zoned, timestamp)? {
                Datum::Timestamp(local) => local.checked_sub(shift),
                _ => None,
            }
        }
        _ => None,
    };
    let (before, at, after) = (local(-ZONE_MARGIN_MICROS)?, local(0)?, local(ZONE_MARGIN_MICROS)?);
    let of_key = |micros| convert(Datum::Timestamp(micros), timestamp, SqlType::new(key.oid));
    of_key(at.min(before).min(after)).zip(of_key(at.max(before).max(after)))
}

/// Keeps of two bounds the one that lies farther `inward`.
fn tighten(bound: &mut Bound<Datum>, other: Bound<Datum>, inward: Ordering) {
    let is_tighter = match (&*bound, &other) {
        (_, Bound::Unbounded) => false,
        (Bound::Unbounded, _) => true,
        (Bound::Included(old) | Bound::Excluded(old), Bound::Included(new)) => order(new, old) == inward,
        (Bound::Included(old) | Bound::Excluded(old), Bound::Excluded(new)) => order(new, old) != inward.reverse(),
    };
    if is_tighter {
        *bound = other;
    }
}

/// Blanks at the end of a char(n) are none of its value.
fn unpad(value: &mut Datum, key: SqlType) {
    if let (Datum::Text(text), Oid::BPCHAR) = (&*value, key.oid) {
        *value = Datum::text(text.trim_end_matches(' '));
    }
}

/// Order of values that may be integers of different widths.
pub(super) fn order(a: &Datum, b: &Datum) -> Ordering {
    let integer = |value: &Datum| match value {
        Datum::Int2(value) => Some(i64::from(*value)),
        Datum::Int4(value) => Some(i64::from(*value)),
        Datum::Int8(value) => Some(*value),
        _ => None,
    };
    integer(a).zip(integer(b)).map_or_else(|| compare(a, b), |(a, b)| a.cmp(&b))
}

impl Values {
    /// Combinations of the leading keys' values.
    pub(super) fn combinations(&self) -> usize {
        self.equal.iter().map(Vec::len).product()
    }

    pub(super) fn is_bounded(&self) -> bool {
        !matches!((&self.lower, &self.upper), (Bound::Unbounded, Bound::Unbounded))
    }

    /// Adds its spans, each with the number of bytes that the index's prefix and its first `skipped` keys take.
    pub(super) fn spans(
        &self,
        (table, index): (&TableDescriptor, &IndexDescriptor),
        skipped: Option<usize>,
        spans: &mut Vec<(key::KeySpan, usize)>,
    ) -> SqlResult<()> {
        let whole = |prefix: &[Datum]| key::prefix_bounds(table, index, prefix, Bound::Unbounded, Bound::Unbounded);
        let next = index.columns.get(self.equal.len());
        let nullable = next.filter(|next| table.column(next.column).is_none_or(|column| !column.not_null));
        for combination in 0..self.combinations() {
            let mut prefix = self.combination(combination);
            let mut found = key::prefix_bounds(table, index, &prefix, self.lower.as_ref(), self.upper.as_ref())?;
            let length = match skipped {
                Some(keys) => whole(&prefix[..keys])?.first().map_or(0, |(start, _)| start.len()),
                None => 0,
            };
            if let Some(next) = nullable.filter(|_| self.not_null && !self.is_bounded()) {
                prefix.push(Datum::Null);
                for ((start, end), (first_null, after_nulls)) in found.iter_mut().zip(whole(&prefix)?) {
                    if next.nulls_first { *start = after_nulls } else { *end = first_null }
                }
            }
            spans.extend(found.into_iter().map(|span| (span, length)));
        }
        Ok(())
    }

    fn combination(&self, mut number: usize) -> Vec<Datum> {
        let value = |values: &Vec<Datum>| {
            let value = values[number % values.len()].clone();
            number /= values.len();
            value
        };
        self.equal.iter().map(value).collect()
    }
}
