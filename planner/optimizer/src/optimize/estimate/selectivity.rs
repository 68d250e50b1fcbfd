//! The fraction of rows for which conditions hold.

use std::{collections::BTreeMap, ops::Bound};

use plan::{Expr, implied::mirrored};
use types::{Datum, Oid};

use super::{ColumnEstimate, Distribution, Estimator, distribution::number, join::equal_values};
use crate::{
    expr::{columns_of, is_fence, relabelled_column},
    ir::{Node, Rel},
};

/// Where nothing is known: an equality, a comparison for order, a pattern, a test for NULL, any other condition.
const EQUAL: f64 = 0.1;
const RANGE: f64 = 0.33;
const PATTERN: f64 = 0.1;
const NULL: f64 = 0.05;
const OTHER: f64 = 0.5;

/// Values of a list that are looked for among the most common ones. A longer list is taken to hold average values.
const COMPARED_MAX: usize = 32;

/// The limits that conditions give one column.
struct Range<'e> {
    lower: Bound<&'e Datum>,
    upper: Bound<&'e Datum>,
}

/// A comparison of a column with a constant that its statistics can be compared with: the column, the operator, the constant.
fn compared(condition: &Expr) -> Option<(usize, &str, &Datum)> {
    let Expr::Call { function, args, .. } = condition else { return None };
    let (column, symbol, constant) = match (function.operator?, &args[..]) {
        (symbol, [column, constant @ Expr::Constant { .. }]) => (column, symbol, constant),
        (symbol, [constant @ Expr::Constant { .. }, column]) => (column, mirrored(symbol), constant),
        _ => return None,
    };
    Some((column_behind(column)?, symbol, comparable(constant, column)?))
}

/// The column whose order an expression has: conversions among numbers keep it, and those from dates to times.
fn column_behind(expr: &Expr) -> Option<usize> {
    relabelled_column(expr).or_else(|| match expr {
        Expr::Cast { input, sql_type, .. } => {
            let keeps_order = matches!(sql_type.oid, Oid::NUMERIC | Oid::FLOAT8 | Oid::TIMESTAMP | Oid::TIMESTAMPTZ);
            relabelled_column(input).filter(|_| keeps_order && line(input.sql_type().oid) == line(sql_type.oid))
        }
        _ => None,
    })
}

/// The type that stands for all whose values can be compared with those of one.
fn line(oid: Oid) -> Oid {
    match oid {
        Oid::INT2 | Oid::INT4 | Oid::INT8 | Oid::FLOAT4 | Oid::FLOAT8 => Oid::NUMERIC,
        Oid::DATE | Oid::TIMESTAMPTZ => Oid::TIMESTAMP,
        Oid::VARCHAR | Oid::NAME => Oid::TEXT,
        other => other,
    }
}

fn comparable<'e>(constant: &'e Expr, with: &Expr) -> Option<&'e Datum> {
    let Expr::Constant { value, sql_type } = constant else { return None };
    let is_simple = !matches!(value, Datum::Null | Datum::Record(_) | Datum::Array(_));
    (is_simple && sql_type.oid.has_order() && line(sql_type.oid) == line(with.sql_type().oid)).then_some(value)
}

/// By the form of a condition alone.
pub(super) fn unknown_selectivity(condition: &Expr) -> f64 {
    match condition {
        _ if is_fence(condition) => 1.0,
        Expr::Call { function, .. } => match function.operator {
            Some("=") => EQUAL,
            Some("<>") => 1.0 - EQUAL,
            Some("<" | "<=" | ">" | ">=") => RANGE,
            Some("~~" | "~~*" | "~" | "~*" | "^@" | "@>" | "<@" | "@@" | "&&") => PATTERN,
            Some("!~~" | "!~~*" | "!~" | "!~*") => 1.0 - PATTERN,
            _ => OTHER,
        },
        Expr::IsNull { negated, .. } => complement_if(*negated, NULL),
        Expr::Constant { value: Datum::Bool(false) | Datum::Null, .. } => 0.0,
        Expr::Constant { value: Datum::Bool(true), .. } => 1.0,
        Expr::And(args) => args.iter().map(unknown_selectivity).product(),
        _ => OTHER,
    }
}

fn complement_if(negated: bool, fraction: f64) -> f64 {
    if negated { 1.0 - fraction } else { fraction }
}

impl ColumnEstimate {
    /// A fraction of the rows by the statistics of all sources. They know nothing of the NULLs that joins have added.
    fn by_sources(&self, fraction: impl Fn(Distribution<'_>) -> Option<f64>) -> Option<f64> {
        let (mut found, mut present) = (0.0, 0.0);
        for source in &self.sources {
            found += source.weight * fraction(source.distribution())?;
            present += source.weight * (1.0 - source.distribution().known.null_fraction);
        }
        (present > 0.0).then(|| (found / present * (1.0 - self.nulls)).min(1.0))
    }

    /// The rows of so many average values.
    fn average(&self, values: usize) -> f64 {
        (values as f64 / self.distinct.max(1.0)).min(1.0) * (1.0 - self.nulls)
    }

    fn equal(&self, values: &[&Datum]) -> f64 {
        let sum = |known: Distribution<'_>| Some(values.iter().map(|value| known.equal(value)).sum());
        let known = (values.len() <= COMPARED_MAX).then(|| self.by_sources(sum)).flatten();
        known.unwrap_or_else(|| self.average(values.len()))
    }

    fn within(&self, range: &Range<'_>) -> f64 {
        let of_even = || {
            let (least, greatest) = self.even?;
            let end = |bound: Bound<&Datum>, inward: f64, open: f64| match bound {
                Bound::Included(value) => number(value),
                Bound::Excluded(value) => Some(number(value)? + inward),
                Bound::Unbounded => Some(open),
            };
            let values =
                end(range.upper, -1.0, greatest)?.min(greatest) - end(range.lower, 1.0, least)?.max(least) + 1.0;
            Some(values.max(0.5) / (greatest - least + 1.0))
        };
        let sides = [range.lower, range.upper].iter().filter(|bound| !matches!(bound, Bound::Unbounded)).count();
        let known = self.by_sources(|known| known.within(range.lower, range.upper)).or_else(of_even);
        known.unwrap_or(RANGE.powi(sides as i32) * (1.0 - self.nulls))
    }
}

impl<'r> Estimator<'r> {
    /// The fraction of a relation's rows for which all conditions hold. The limits of a column are one condition.
    pub(crate) fn selectivity_of_all(&self, conditions: &[Expr], rel: &'r Rel) -> f64 {
        let (mut ranges, mut others) = (BTreeMap::<usize, Vec<Range<'_>>>::new(), 1.0);
        for condition in conditions {
            let (index, range) = match compared(condition) {
                Some((index, "<", value)) => (index, (Bound::Unbounded, Bound::Excluded(value))),
                Some((index, "<=", value)) => (index, (Bound::Unbounded, Bound::Included(value))),
                Some((index, ">", value)) => (index, (Bound::Excluded(value), Bound::Unbounded)),
                Some((index, ">=", value)) => (index, (Bound::Included(value), Bound::Unbounded)),
                _ => {
                    others *= self.selectivity(condition, rel);
                    continue;
                }
            };
            ranges.entry(index).or_default().push(Range { lower: range.0, upper: range.1 });
        }
        let of_column = |(index, ranges): (usize, Vec<Range<'_>>)| {
            let column = self.column(rel, index);
            let tightest = |is_lower: bool| {
                let mut side: Vec<_> =
                    ranges.iter().filter(|range| matches!(range.upper, Bound::Unbounded) == is_lower).collect();
                if side.len() > 1 {
                    side.sort_by_cached_key(|range| (column.within(range) * 1e12) as u64);
                }
                side.first().map_or(Bound::Unbounded, |range| if is_lower { range.lower } else { range.upper })
            };
            column.within(&Range { lower: tightest(true), upper: tightest(false) })
        };
        others * self.correction(conditions, rel) * ranges.into_iter().map(of_column).product::<f64>()
    }

    /// How many times more rows pass the equalities among some conditions than if their columns were independent. As in PostgreSQL,
    /// the values that are asked for are taken to occur together.
    fn correction(&self, conditions: &[Expr], rel: &'r Rel) -> f64 {
        let Node::Scan(scan) = &rel.node else { return 1.0 };
        if scan.table.statistics.as_ref().is_none_or(|known| known.groups.is_empty()) {
            return 1.0;
        }
        let equality = |condition: &Expr| {
            let (index, ..) = compared(condition).filter(|(_, symbol, _)| *symbol == "=")?;
            Some((index, self.selectivity(condition, rel)))
        };
        let (columns, fractions): (Vec<usize>, Vec<f64>) = conditions.iter().filter_map(equality).unzip();
        let (least, product) = (fractions.iter().copied().fold(1.0, f64::min), fractions.iter().product::<f64>());
        self.dependence(rel, scan, &columns).min(least / product.max(f64::MIN_POSITIVE))
    }

    /// The same for one condition.
    pub(crate) fn selectivity(&self, condition: &Expr, rel: &'r Rel) -> f64 {
        let known = match condition {
            _ if let Some((index, symbol, value)) = compared(condition) => {
                let column = self.column(rel, index);
                match symbol {
                    "=" => Some(column.equal(&[value])),
                    "<>" => Some(1.0 - column.nulls - column.equal(&[value])),
                    "<" | "<=" | ">" | ">=" => Some(self.selectivity_of_all(std::slice::from_ref(condition), rel)),
                    _ => self.of_sample(condition, rel),
                }
            }
            Expr::And(args) => Some(self.selectivity_of_all(args, rel)),
            Expr::Or(args) => Some(self.of_alternatives(args, rel)),
            Expr::Not(input) => Some(1.0 - self.selectivity(input, rel)),
            Expr::IsBool { input, expected: Some(expected), negated } => {
                Some(complement_if(*expected == *negated, self.selectivity(input, rel)))
            }
            Expr::IsNull { input, negated } => {
                let value = self.value(input, rel);
                (value.nulls > 0.0 || !value.sources.is_empty()).then(|| complement_if(*negated, value.nulls))
            }
            Expr::Column { index, .. } => {
                self.column(rel, *index).by_sources(|known| Some(known.equal(&Datum::Bool(true))))
            }
            _ => self.of_list(condition, rel).or_else(|| self.of_sample(condition, rel)),
        };
        known
            .or_else(|| self.of_equality(condition, rel))
            .unwrap_or_else(|| unknown_selectivity(condition))
            .clamp(0.0, 1.0)
    }

    /// Alternatives for one column are taken to exclude each other.
    fn of_alternatives(&self, arms: &[Expr], rel: &'r Rel) -> f64 {
        let fractions = arms.iter().map(|arm| self.selectivity(arm, rel));
        let first = columns_of(&arms[0]);
        match first.len() == 1 && arms.iter().all(|arm| columns_of(arm) == first) {
            true => fractions.sum(),
            false => 1.0 - fractions.map(|fraction| 1.0 - fraction).product::<f64>(),
        }
    }

    /// A column in a list or an array of constants.
    fn of_list(&self, condition: &Expr, rel: &'r Rel) -> Option<f64> {
        let (input, values, negated) = match condition {
            Expr::InList { input, list, negated, .. } => {
                let values = list.iter().filter(|item| !item.is_null()).map(|item| comparable(item, input));
                (input, values.collect::<Option<Vec<_>>>()?, *negated)
            }
            Expr::Quantified { input, array, operator, all }
                if matches!((operator.operator, all), (Some("="), false) | (Some("<>"), true))
                    && let Expr::Constant { value: Datum::Array(array), .. } = &**array
                    && line(array.element) == line(input.sql_type().oid)
                    && array.element.has_order() =>
            {
                (input, array.values.iter().filter(|value| !value.is_null()).collect(), *all)
            }
            _ => return None,
        };
        let column = self.column(rel, column_behind(input)?);
        Some(if negated { 1.0 - column.nulls - column.equal(&values) } else { column.equal(&values) })
    }

    /// By the number of values of what is compared.
    fn of_equality(&self, condition: &Expr, rel: &'r Rel) -> Option<f64> {
        let equal = |a: &Expr, b: &Expr| {
            let (a, b) = (self.value(a, rel), self.value(b, rel));
            let even = 1.0 / a.distinct.max(b.distinct).max(1.0);
            let are_columns = a.distinct > 1.0 && b.distinct > 1.0;
            (if are_columns { equal_values(&a, &b) } else { even }) * (1.0 - a.nulls) * (1.0 - b.nulls)
        };
        match condition {
            Expr::Call { function, args, .. }
                if let (Some(symbol @ ("=" | "<>")), [a, b]) = (function.operator, &args[..]) =>
            {
                Some(complement_if(symbol == "<>", equal(a, b)))
            }
            Expr::IsDistinct { left, right, negated, .. } => Some(complement_if(!negated, equal(left, right))),
            Expr::InList { input, list, negated, .. } => {
                Some(complement_if(*negated, self.value(input, rel).average(list.len())))
            }
            _ => None,
        }
    }

    /// By computing a condition on one column for the values in its statistics.
    fn of_sample(&self, condition: &Expr, rel: &'r Rel) -> Option<f64> {
        let [index] = Vec::from_iter(columns_of(condition))[..] else { return None };
        let column = self.column(rel, index);
        let sample = column.sampled(condition)?;
        let passing: f64 =
            sample.iter().filter(|(value, _)| matches!(value, Datum::Bool(true))).map(|(_, part)| part).sum();
        // Values that the sample lacks may pass, or fail.
        let unseen = if column.domain > sample.len() as f64 { 0.5 / sample.len() as f64 } else { 0.0 };
        let rare = self.of_equality(condition, rel).map_or(unseen, |equal| equal.min(unseen));
        Some(if passing > 0.0 { passing.min(1.0 - unseen) } else { rare } * (1.0 - column.nulls))
    }
}
