//! How many rows lie in a range of an index: by the statistics and the values where both are known, or else by rule of thumb.

use std::ops::Bound;

use catalog::{ColumnId, ColumnStatistics, IndexDescriptor, TableDescriptor};
use functions::EvalContext;
use optimizer::optimize::estimate::{Distribution, table_distinct, table_rows};
use types::{Datum, FormatSettings, SqlType};

use super::ranges::{Limit, Range, Values};

/// The part of the rows that is taken to lie beyond one bound, between two, and in a partial index.
const ONE_SIDE: f64 = 0.33;
const BETWEEN: f64 = 0.1;
const PARTIAL: f64 = 0.1;

/// Distinct values that an expression is taken to have, and elements of an array.
const EXPRESSION_DISTINCT: f64 = 200.0;
const ELEMENTS: usize = 10;

/// Values of a list that are looked for among the most common ones. A longer list is taken to hold average values.
const COMPARED_MAX: usize = 32;

/// Estimates for one index.
#[derive(Clone, Copy)]
pub(super) struct Estimate<'t> {
    pub(super) table: &'t TableDescriptor,
    pub(super) index: &'t IndexDescriptor,
}

impl<'t> Estimate<'t> {
    /// Rows in a range whose values are not known.
    pub(super) fn generic_rows(self, range: &Range) -> f64 {
        let counts = range.equal.iter().map(|sought| sought.count().unwrap_or(ELEMENTS) as f64);
        if range.names_keys(self.index) {
            return counts.product();
        }
        let equal: f64 = counts.enumerate().map(|(at, count)| (count / self.distinct(at)).min(1.0)).product();
        let limited = match &range.limits[..] {
            [] | [Limit::NotNull] => 1.0,
            [Limit::Lower(..) | Limit::Upper(..) | Limit::Around { .. }] => ONE_SIDE,
            _ => BETWEEN,
        };
        self.entries() * equal * limited
    }

    /// Rows in a range.
    pub(super) fn rows(self, values: &Values, session: &EvalContext) -> f64 {
        // Statistics are written in the default formats.
        let format = FormatSettings { names: session.format.names.clone(), ..FormatSettings::default() };
        let equal: f64 = values.equal.iter().enumerate().map(|(at, values)| self.equal(at, values, &format)).product();
        self.entries() * equal * self.limited(values, &format)
    }

    /// Whether most rows are known to have NULL for a key.
    pub(super) fn is_mostly_null(self, at: usize) -> bool {
        self.statistics(at).is_some_and(|(known, _)| known.null_fraction > 0.5)
    }

    /// Whether the values of the first key were analyzed.
    pub(super) fn is_analyzed(self) -> bool {
        self.statistics(0).is_some()
    }

    fn entries(self) -> f64 {
        table_rows(self.table) * if self.index.predicate.is_some() { PARTIAL } else { 1.0 }
    }

    fn statistics(self, at: usize) -> Option<(&'t ColumnStatistics, SqlType)> {
        let (known, key) = (self.table.statistics.as_ref()?, self.index.columns.get(at)?);
        let (columns, id) = match key.expression {
            None => (&known.columns, key.column),
            Some(_) => {
                let of_index = known.indexes.iter().find(|index| index.index == self.index.oid)?;
                (&of_index.keys, ColumnId(u16::try_from(at + 1).ok()?))
            }
        };
        columns.iter().find(|column| column.column == id).zip(key.sql_type(self.table))
    }

    fn distinct(self, at: usize) -> f64 {
        let position = self.index.columns.get(at).and_then(|key| self.table.position(key.column));
        match (self.statistics(at), position) {
            (Some((known, _)), _) => (known.distinct as f64).max(1.0),
            (None, Some(position)) => table_distinct(self.table, position),
            (None, None) => EXPRESSION_DISTINCT,
        }
    }

    /// The part of the rows whose key has one of some values.
    fn equal(self, at: usize, values: &[Datum], format: &FormatSettings) -> f64 {
        let are_comparable = values.len() <= COMPARED_MAX && self.index.columns[at].equality().is_none();
        let Some((known, sql_type)) = self.statistics(at).filter(|_| are_comparable) else {
            return (values.len() as f64 / self.distinct(at)).min(1.0);
        };
        values.iter().map(|value| Distribution { known, sql_type, format }.equal(value)).sum::<f64>().min(1.0)
    }

    /// The part of the rows whose key behind the leading ones lies within the bounds.
    fn limited(self, values: &Values, format: &FormatSettings) -> f64 {
        let statistics = self.statistics(values.equal.len());
        if !values.is_bounded() {
            return statistics.filter(|_| values.not_null).map_or(1.0, |(known, _)| 1.0 - known.null_fraction);
        }
        // Histograms are in the order of bytes.
        let statistics = statistics.filter(|_| self.index.columns[values.equal.len()].sort_keys.is_none());
        let known = statistics.and_then(|(known, sql_type)| {
            Distribution { known, sql_type, format }.within(values.lower.as_ref(), values.upper.as_ref())
        });
        let is_open = matches!((&values.lower, &values.upper), (Bound::Unbounded, _) | (_, Bound::Unbounded));
        known.unwrap_or(if is_open { ONE_SIDE } else { BETWEEN })
    }
}
