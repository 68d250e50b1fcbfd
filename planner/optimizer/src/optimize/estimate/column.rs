//! What is known of the values of a relation's column or of an expression.

use std::sync::{Arc, LazyLock};

use catalog::{ColumnStatistics, TableDescriptor};
use functions::EvalContext;
use plan::{Expr, SetOperator, WindowFunction, walk::any};
use types::{Datum, Oid, SqlType, compare::compare};

use super::{Distribution, Estimator, distribution::number, is_fixed, set_rows, table_distinct, table_rows};
use crate::{
    expr::{columns_of, is_fence, is_volatile, relabelled_column, remap},
    fallible::may_fail,
    ir::{Aggregate, Node, Rel, Scan},
};

/// Tables whose statistics are read for one column, of all its partitions and of the arms of unions.
const SOURCES_MAX: usize = 32;

/// The arms of a union that have no more values than this are taken to have different ones, as labels do.
const LABELS_MAX: f64 = 8.0;

/// Statistics are written in the default formats.
static CONTEXT: LazyLock<EvalContext> = LazyLock::new(EvalContext::without_session);

#[derive(Clone, Debug)]
pub(crate) struct ColumnEstimate {
    /// Different values, without NULL.
    pub(crate) distinct: f64,
    /// The same before conditions on other columns took rows away.
    pub(crate) domain: f64,
    /// The fraction of the rows that have NULL.
    pub(crate) nulls: f64,
    /// The columns of tables whose values are spread as these are; none if that is not known.
    pub(super) sources: Vec<Source>,
    /// The least and the greatest value, if they are whole numbers that are spread evenly.
    pub(super) even: Option<(f64, f64)>,
    /// The sources have rows that a policy or a barrier hides. No estimate may tell what a function makes of their values.
    pub(super) is_hidden: bool,
}

/// An analyzed column of a table, and the fraction of the rows that it stands for.
#[derive(Clone, Debug)]
pub(super) struct Source {
    table: Arc<TableDescriptor>,
    /// Among the statistics of the table's columns.
    place: usize,
    sql_type: SqlType,
    pub(super) weight: f64,
}

impl Source {
    fn of(table: &Arc<TableDescriptor>, at: usize) -> Option<Self> {
        let column = &table.columns[at];
        let place = table.statistics.as_ref()?.columns.iter().position(|known| known.column == column.id)?;
        Some(Self { table: Arc::clone(table), place, sql_type: column.sql_type, weight: table_rows(table) })
    }

    fn known(&self) -> &ColumnStatistics {
        &self.table.statistics.as_ref().expect("a source was analyzed").columns[self.place]
    }

    pub(super) fn distribution(&self) -> Distribution<'_> {
        Distribution { known: self.known(), sql_type: self.sql_type, format: &CONTEXT.format }
    }
}

impl ColumnEstimate {
    fn of_distinct(distinct: f64) -> Self {
        Self { distinct, domain: distinct, nulls: 0.0, sources: Vec::new(), even: None, is_hidden: false }
    }

    fn unknown(rows: f64) -> Self {
        Self::of_distinct((rows / 10.0).max(1.0))
    }

    fn of_range(least: f64, greatest: f64) -> Self {
        Self { even: Some((least, greatest)), ..Self::of_distinct(greatest - least + 1.0) }
    }

    /// Partitions are taken to share the values that repeat often, and to have their own otherwise.
    fn of_scan(scan: &Scan, at: usize) -> Self {
        let tables: Vec<(&Arc<TableDescriptor>, usize)> = match &scan.members {
            Some(members) => members.tables.iter().map(|member| (&member.table, member.places[at])).collect(),
            None => vec![(&scan.table, at)],
        };
        let is_partition_key = scan.table.family.partitioning.iter().flat_map(|partitioning| &partitioning.keys);
        let is_partition_key = is_partition_key.map(|key| key.column).eq([Some(scan.table.columns[at].id)]);
        let distinct = tables.iter().fold(0.0, |all: f64, (table, at)| {
            let own = table_distinct(table, *at);
            if !is_partition_key && own * 10.0 < table_rows(table) { all.max(own) } else { all + own }
        });
        let sources = tables.iter().filter_map(|(table, at)| Source::of(table, *at)).collect();
        let mut estimate = Self::of_distinct(distinct).with_sources(sources);
        estimate.nulls = estimate.sources.iter().map(|source| source.weight * source.known().null_fraction).sum();
        // Only the session can read these values.
        estimate.sources.retain(|source| !types::names::needs_names(source.sql_type));
        estimate
    }

    /// With some of these sources, whose weights are rows.
    fn with_sources(self, sources: Vec<Source>) -> Self {
        let step = sources.len().div_ceil(SOURCES_MAX).max(1);
        let mut sources: Vec<Source> = sources.into_iter().step_by(step).collect();
        let rows: f64 = sources.iter().map(|source| source.weight).sum();
        sources.iter_mut().for_each(|source| source.weight /= rows.max(f64::MIN_POSITIVE));
        Self { sources, ..self }
    }

    /// The same values in other numbers.
    pub(super) fn redistributed(self) -> Self {
        Self { sources: Vec::new(), ..self }
    }

    /// Of some of the rows, which were chosen by other columns.
    pub(super) fn thinned(self, rows: f64, kept: f64) -> Self {
        Self { distinct: thinned(self.distinct, rows * (1.0 - self.nulls), kept / rows.max(1.0)), ..self }
    }

    /// Of the rows of two relations, each given with its number of rows.
    fn united([(left, left_rows), (right, right_rows)]: [(Self, f64); 2]) -> Self {
        let (domain, rows) = (left.domain.max(right.domain), (left_rows + right_rows).max(1.0));
        let (distinct, domain) = match left.domain.min(right.domain) <= LABELS_MAX && left.sources.is_empty() {
            true => (left.distinct + right.distinct, left.domain + right.domain),
            false => (left.distinct + right.distinct - left.distinct * right.distinct / domain.max(1.0), domain),
        };
        let nulls = (left.nulls * left_rows + right.nulls * right_rows) / rows;
        let is_hidden = left.is_hidden || right.is_hidden;
        let are_known = !left.sources.is_empty() && !right.sources.is_empty();
        let weighted = |(side, rows): (Self, f64)| {
            side.sources.into_iter().map(move |source| Source { weight: source.weight * rows, ..source })
        };
        let sources = [(left, left_rows), (right, right_rows)].into_iter().filter(|_| are_known).flat_map(weighted);
        Self { domain, nulls, is_hidden, ..Self::of_distinct(distinct) }.with_sources(sources.collect())
    }

    /// The values of an expression of this column alone, at its common values and the bounds of its histogram, each with its
    /// fraction of the rows that are not NULL. Only what is cheap and cannot fail is computed.
    pub(super) fn sampled(&self, expr: &Expr) -> Option<Vec<(Datum, f64)>> {
        let needs_more = any(expr, &mut |node| matches!(node, Expr::Parameter { .. } | Expr::Outer { .. }));
        let [source] = &self.sources[..] else { return None };
        if self.is_hidden || needs_more || is_volatile(expr) || may_fail(expr) {
            return None;
        }
        let (mut expr, present) = (expr.clone(), 1.0 - source.known().null_fraction);
        remap(&mut expr, &|_| 0);
        let computed = |(value, part): (Datum, f64)| {
            Some((plan::eval::eval(&expr, &[value], &[], &CONTEXT).ok()?, part / present.max(f64::MIN_POSITIVE)))
        };
        source.distribution().sample()?.into_iter().map(computed).collect()
    }
}

/// The different values that are left of so many in some rows, when a random fraction of the rows is kept.
pub(super) fn thinned(distinct: f64, rows: f64, kept: f64) -> f64 {
    let rows_of_value = (rows / distinct.max(1.0)).max(1.0);
    (distinct * (1.0 - (1.0 - kept.clamp(0.0, 1.0)).powf(rows_of_value))).max(distinct.min(1.0))
}

impl<'r> Estimator<'r> {
    pub(crate) fn column(&self, rel: &'r Rel, index: usize) -> ColumnEstimate {
        let key = (std::ptr::from_ref(rel), index);
        if let Some(known) = self.columns.borrow().get(&key) {
            return known.clone();
        }
        let (mut column, rows) = (self.derive(rel, index), self.rows(rel).max(1.0));
        column.distinct = column.distinct.min(rows);
        column.domain = column.domain.max(column.distinct);
        self.columns.borrow_mut().insert(key, column.clone());
        column
    }

    fn derive(&self, rel: &'r Rel, index: usize) -> ColumnEstimate {
        let rows = self.rows(rel);
        match &rel.node {
            Node::Scan(scan) if let Some(at) = scan.column(index) => ColumnEstimate::of_scan(scan, at),
            Node::Scan(_) | Node::Values(_) => ColumnEstimate::of_distinct(rows),
            Node::Shared(_, Some(known)) => {
                known.columns.get(index).cloned().unwrap_or_else(|| ColumnEstimate::of_distinct(rows))
            }
            Node::Virtual(scan) if let Some(same) = scan.rows_of_value(index) => {
                ColumnEstimate::of_distinct(scan.extent.rows / same)
            }
            Node::Filter { input, conditions } => self.filtered_column((input, index), conditions, rows),
            Node::Project { input, exprs } => self.value(&exprs[index], input),
            Node::Join { kind, left, right, on } => self.joined_column(*kind, (left, right), on, index, rows),
            Node::Aggregate(aggregate) => self.aggregated_column(aggregate, index, rows),
            Node::Distinct { input, .. } => self.column(input, index).redistributed(),
            Node::Limit { input, .. } => self.column(input, index).thinned(self.rows(input), rows),
            Node::SetOperation { operator: SetOperator::Union, left, right, .. } => {
                ColumnEstimate::united([left, right].map(|side| (self.column(side, index), self.rows(side))))
            }
            Node::SetOperation { left: input, .. }
            | Node::With { body: input, .. }
            | Node::Sort { input, .. }
            | Node::Apply { input, .. }
            | Node::Window { input, .. }
            | Node::ProjectSet { input, .. }
            | Node::Lateral { left: input, .. }
                if index < input.arity() =>
            {
                self.column(input, index)
            }
            Node::Window { input, calls } => match &calls[index - input.arity()] {
                call if matches!(call.function, WindowFunction::Builtin("row_number" | "rank" | "dense_rank")) => {
                    ColumnEstimate::of_range(1.0, (rows / self.groups(&call.partition_by, input)).max(1.0))
                }
                call if let (WindowFunction::Builtin("ntile"), [Expr::Constant { value, .. }]) =
                    (&call.function, &call.args[..])
                    && let Some(buckets) = number(value) =>
                {
                    ColumnEstimate::of_range(1.0, buckets.max(1.0))
                }
                _ => ColumnEstimate::unknown(rows),
            },
            Node::ProjectSet { functions, .. } if let Some(count) = set_rows(functions) => {
                ColumnEstimate::of_distinct(count)
            }
            _ => ColumnEstimate::unknown(rows),
        }
    }

    fn filtered_column(&self, (input, index): (&'r Rel, usize), conditions: &[Expr], kept: f64) -> ColumnEstimate {
        let (mut column, mut rows) = (self.column(input, index), self.rows(input));
        column.is_hidden |= conditions.iter().any(is_fence);
        let is_own = |condition: &&Expr| columns_of(condition).into_iter().eq([index]);
        let own: Vec<Expr> = conditions.iter().filter(is_own).cloned().collect();
        if !own.is_empty() {
            let selectivity = self.selectivity_of_all(&own, input);
            let passes_nulls = !own.iter().any(|condition| plan::nullable_rows::rejects_nulls(condition, &|_| true));
            let nulls = if passes_nulls { (column.nulls / selectivity.max(f64::MIN_POSITIVE)).min(1.0) } else { 0.0 };
            let part = (selectivity * (1.0 - nulls) / (1.0 - column.nulls).max(f64::MIN_POSITIVE)).min(1.0);
            let listed = own.iter().filter_map(listed_values).reduce(f64::min);
            let narrowed = |values: f64| listed.unwrap_or(values * part).clamp(values.min(1.0), values);
            (column.distinct, column.domain) = (narrowed(column.distinct), narrowed(column.domain));
            column = ColumnEstimate { nulls, even: None, ..column.redistributed() };
            rows *= selectivity;
        }
        column.thinned(rows, kept)
    }

    fn aggregated_column(&self, aggregate: &'r Aggregate, index: usize, groups: f64) -> ColumnEstimate {
        if let Some(group) = aggregate.groups.get(index) {
            let column = self.value(group, &aggregate.input).redistributed();
            return ColumnEstimate { nulls: column.nulls.min(1.0 / (column.distinct + 1.0)), ..column };
        }
        let Some(call) = aggregate.calls.get(index - aggregate.groups.len()) else {
            return ColumnEstimate::of_distinct(aggregate.sets.len() as f64);
        };
        match (call.function.name, &call.args[..]) {
            ("count", _) => {
                ColumnEstimate::of_range(1.0, (2.0 * self.rows(&aggregate.input) / groups.max(1.0)).ceil().max(1.0))
            }
            ("min" | "max", [arg]) => self.value(arg, &aggregate.input).redistributed(),
            _ => ColumnEstimate::of_distinct(groups),
        }
    }

    /// The estimate for an expression over a relation.
    pub(crate) fn value(&self, expr: &Expr, rel: &'r Rel) -> ColumnEstimate {
        if let Some(index) = relabelled_column(expr) {
            return self.column(rel, index);
        }
        if expr.is_null() {
            return ColumnEstimate { nulls: 1.0, ..ColumnEstimate::of_distinct(0.0) };
        }
        let read: Vec<usize> = columns_of(expr).into_iter().collect();
        let mut estimate = match read[..] {
            _ if is_volatile(expr) => return ColumnEstimate::of_distinct(self.rows(rel)),
            [] => return ColumnEstimate::of_distinct(1.0),
            [index] => self.column(rel, index),
            _ => ColumnEstimate::of_distinct(self.combinations(rel, &read).distinct),
        };
        let values = most_values(expr, &estimate).or_else(|| sampled_values(expr, &estimate)).unwrap_or(f64::MAX);
        (estimate.distinct, estimate.domain) = (estimate.distinct.min(values), estimate.domain.min(values));
        if !plan::nullable_rows::is_null_with(expr, &|_| true) {
            estimate.nulls = 0.0;
        }
        ColumnEstimate { even: None, ..estimate.redistributed() }
    }
}

/// How many values a condition leaves its column, if it lists them.
fn listed_values(condition: &Expr) -> Option<f64> {
    let is_column = |expr: &Expr| relabelled_column(expr).is_some();
    match condition {
        Expr::Call { function, args, .. } if function.operator == Some("=") && args.iter().any(is_column) => Some(1.0),
        Expr::InList { input, list, negated: false, .. } if is_column(input) => Some(list.len() as f64),
        Expr::Or(arms) => arms.iter().map(listed_values).sum(),
        _ => None,
    }
}

/// How many values an expression has at most, by its form. `operands` is the estimate for what it reads.
fn most_values(expr: &Expr, operands: &ColumnEstimate) -> Option<f64> {
    match expr {
        _ if expr.sql_type().oid == Oid::BOOL => Some(2.0),
        Expr::Case { branches, otherwise, .. } => {
            let are_fixed = branches.iter().all(|(_, value)| is_fixed(value)) && is_fixed(otherwise);
            are_fixed.then_some(branches.len() as f64 + 1.0)
        }
        Expr::Cast { input, .. } => most_values(input, operands),
        Expr::Call { function, args, sql_type } if let [_, Expr::Constant { value, .. }] = &args[..] => {
            let is_integer = matches!(sql_type.oid, Oid::INT2 | Oid::INT4 | Oid::INT8);
            match function.operator? {
                "%" if is_integer => number(value).map(f64::abs),
                "/" if is_integer => number(value).map(|divisor| (operands.domain / divisor.abs().max(1.0)).ceil()),
                _ => None,
            }
        }
        _ => None,
    }
}

/// How many values an expression of one column has, if they repeat in the sample of that column.
fn sampled_values(expr: &Expr, column: &ColumnEstimate) -> Option<f64> {
    let sample = column.sampled(expr).filter(|_| expr.sql_type().oid.has_order())?;
    let mut values: Vec<&Datum> = sample.iter().map(|(value, _)| value).collect();
    values.sort_by(|a, b| compare(a, b));
    values.dedup_by(|a, b| compare(a, b).is_eq());
    (values.len() * 10 <= sample.len() * 9).then_some(values.len() as f64)
}
