//! From conditions on a table's columns to the spans of keys that can satisfy them.
//!
//! The spans only narrow what is read: every condition is still applied to the rows.

use std::{collections::BTreeMap, ops::Bound};

use access::{paths::Inverted, relation_counts::Counted, rows::wire_span};
use catalog::{
    IndexColumn, IndexDescriptor,
    key::{KeySpan, index_spans, prefix_bounds},
};
use optimizer::{ir::Scan, optimize::estimate};
use plan::Expr;
use proto::{SqlResult, kv as wire};
use types::{Datum, Oid, SqlType, compare};

use super::keys::Keys;

/// Combinations of listed values that are looked up one by one; beyond it, the whole range between them is read.
const POINTS_MAX: usize = 1024;

/// Spans that are read one by one; with more, all rows are. Listed values that do not tell the slot have one in each.
const SPANS_MAX: usize = 4096;

/// Rows that one row fetched by its key stands for: reading in order is that much cheaper.
const FETCH_COST: f64 = 20.0;

/// The part of a table's rows that is taken to have the terms that somebody looks for, as in PostgreSQL.
const WITH_TERMS: f64 = 0.005;

/// What is read of a table.
pub(crate) struct Access<'a> {
    /// The index whose keys the spans are; index 1 holds the rows.
    pub index: &'a IndexDescriptor,
    /// Ascending and disjoint; empty if no row can match.
    pub spans: Vec<wire::Span>,
    /// Number of index columns that narrow the spans.
    narrowed: usize,
    /// Estimated cost, in rows read in order.
    pub(crate) cost: f64,
}

impl Access<'_> {
    /// Whether the spans are those of the rows themselves.
    pub(crate) fn is_primary(&self, scan: &Scan) -> bool {
        self.index.id == scan.table.primary().id
    }

    /// For whom its reads are counted.
    pub(crate) fn counted(&self, scan: &Scan) -> Counted {
        if self.narrowed == 0 { Counted::table(&scan.table) } else { Counted::index(&scan.table, self.index.id) }
    }

    /// An inverted index that is likely to be cheaper.
    pub(crate) fn better_inverted(&self, scan: &Scan, conditions: &[Expr]) -> Option<Inverted> {
        let cost = (estimate::table_rows(&scan.table) * WITH_TERMS + 1.0) * FETCH_COST;
        if cost < self.cost { Keys::of(scan).inverted(conditions) } else { None }
    }

    /// Lines for EXPLAIN.
    pub(crate) fn describe(&self, scan: &Scan) -> Option<String> {
        if self.narrowed == 0 {
            return None;
        }
        let name = |key: &'_ IndexColumn| match &key.expression {
            Some(expression) => Some(expression.text.clone()),
            None => scan.table.column(key.column).map(|column| column.name.clone()),
        };
        let names: Vec<String> = self.index.columns.iter().take(self.narrowed).filter_map(name).collect();
        Some(format!("Key Bounds: {} on ({}), spans: {}", self.index.name, names.join(", "), self.spans.len()))
    }
}

/// What the conditions say about one column.
#[derive(Default)]
struct Known {
    /// Values of which it must have one; a NULL stands for IS NULL.
    equal: Option<Vec<Datum>>,
    lower: Option<(Datum, bool)>,
    upper: Option<(Datum, bool)>,
}

/// The cheapest way to the rows of a scan that may satisfy conditions over its columns.
pub(crate) fn choose<'a>(scan: &'a Scan, conditions: &[Expr]) -> SqlResult<Access<'a>> {
    let table = &scan.table;
    let primary = table.primary();
    let keys = Keys::of(scan);
    let mut known: BTreeMap<usize, Known> = BTreeMap::new();
    for condition in conditions {
        learn(&keys, condition, &mut known);
    }
    let rows = estimate::table_rows(table);
    let mut best = (rows, primary, 0, index_spans(table, primary.id));
    for index in table.indexes.iter().filter(|index| keys.is_usable(index, conditions)) {
        let Some((narrowed, spans)) = index_bounds(&keys, index, &known)? else { continue };
        let found = rows * fraction(&keys, index, &known, narrowed);
        let cost = if index.id == primary.id { found } else { (found + 1.0) * FETCH_COST };
        if cost < best.0 || spans.is_empty() {
            best = (cost, index, narrowed, spans);
        }
    }
    let (cost, index, narrowed, spans) = best;
    let spans = merged(spans).into_iter().map(wire_span).collect();
    Ok(Access { index, spans, narrowed, cost })
}

/// The estimated fraction of a table's rows within the bounds of an index.
fn fraction(keys: &Keys<'_>, index: &IndexDescriptor, known: &BTreeMap<usize, Known>, narrowed: usize) -> f64 {
    let key = |at: usize| {
        let Some(number) = keys.number(index, at) else { return 1.0 };
        match known.get(&number) {
            Some(Known { equal: Some(values), .. }) => values.len() as f64 / keys.distinct(number),
            Some(Known { lower: Some(_), upper: Some(_), .. }) => 0.1,
            Some(_) => 0.33,
            None => 1.0,
        }
    };
    (0..narrowed).map(key).product()
}

/// Groups spans by the shard that holds them; each group is one partition.
pub(crate) fn partition(client: &kv::Client, spans: &[wire::Span]) -> Vec<Vec<wire::Span>> {
    let ranges = client.ranges();
    let mut partitions: Vec<(u64, Vec<wire::Span>)> = Vec::new();
    for span in spans {
        for (route, part) in ranges.routes(span) {
            match partitions.last_mut() {
                Some((shard, spans)) if *shard == route.shard.0 => spans.push(part),
                _ => partitions.push((route.shard.0, vec![part])),
            }
        }
    }
    partitions.into_iter().map(|(_, spans)| spans).collect()
}

/// Spans of an index under what is known, and how many of its columns count; `None` if nothing helps.
fn index_bounds(
    keys: &Keys<'_>,
    index: &IndexDescriptor,
    known: &BTreeMap<usize, Known>,
) -> SqlResult<Option<(usize, Vec<KeySpan>)>> {
    let table = &keys.scan.table;
    let mut prefixes: Vec<Vec<Datum>> = vec![Vec::new()];
    let mut range: (Bound<&Datum>, Bound<&Datum>) = (Bound::Unbounded, Bound::Unbounded);
    let mut narrowed = 0;
    for at in 0..index.columns.len() {
        let facts = keys.number(index, at).and_then(|number| known.get(&number));
        let Some(facts) = facts else { break };
        match &facts.equal {
            Some(values) if values.len().saturating_mul(prefixes.len()) <= POINTS_MAX => {
                let extend = |prefix: &Vec<Datum>, value: &Datum| [prefix.clone(), vec![value.clone()]].concat();
                prefixes = prefixes.iter().flat_map(|p| values.iter().map(move |value| extend(p, value))).collect();
                narrowed += 1;
            }
            Some(_) => break,
            None => {
                range = (as_bound(facts.lower.as_ref()), as_bound(facts.upper.as_ref()));
                narrowed += 1;
                break;
            }
        }
    }
    if narrowed == 0 {
        return Ok(None);
    }
    let mut spans = Vec::with_capacity(prefixes.len());
    for prefix in &prefixes {
        spans.extend(prefix_bounds(table, index, prefix, range.0, range.1)?);
        if spans.len() > SPANS_MAX {
            return Ok(None);
        }
    }
    Ok(Some((narrowed, spans)))
}

fn as_bound(edge: Option<&(Datum, bool)>) -> Bound<&Datum> {
    match edge {
        None => Bound::Unbounded,
        Some((value, true)) => Bound::Included(value),
        Some((value, false)) => Bound::Excluded(value),
    }
}

/// Ascending, without overlaps.
fn merged(mut spans: Vec<KeySpan>) -> Vec<KeySpan> {
    spans.sort();
    let mut merged: Vec<KeySpan> = Vec::with_capacity(spans.len());
    for (start, end) in spans {
        match merged.last_mut() {
            Some((_, last)) if last.is_empty() || *last >= start => {
                if !last.is_empty() && (end.is_empty() || end > *last) {
                    *last = end;
                }
            }
            _ => merged.push((start, end)),
        }
    }
    merged
}

/// Adds what a condition says about a column of the table.
fn learn(keys: &Keys<'_>, condition: &Expr, known: &mut BTreeMap<usize, Known>) {
    match condition {
        Expr::Call { function, args, .. } => {
            let ([left, right], Some(symbol)) = (args.as_slice(), function.operator) else { return };
            if let Some((at, value)) = keys.key_and_value(left, right) {
                compare_with(known.entry(at).or_default(), symbol, value);
            } else if let Some((at, value)) = keys.key_and_value(right, left) {
                compare_with(known.entry(at).or_default(), binder::mirrored(symbol), value);
            }
        }
        Expr::IsNull { input, negated: false } => {
            if let Some(at) = keys.find(input) {
                known.entry(at).or_default().restrict(vec![Datum::Null]);
            }
        }
        Expr::InList { input, list, negated: false, .. } => {
            let Some(at) = keys.find(input) else { return };
            let values: Option<Vec<Datum>> = list.iter().map(|item| keys.value_for(at, item)).collect();
            if let Some(values) = values {
                known.entry(at).or_default().restrict(values.into_iter().filter(|v| !v.is_null()).collect());
            }
        }
        Expr::Quantified { input, array, operator, all: false } if operator.operator == Some("=") => {
            let Some(at) = keys.find(input) else { return };
            if let Expr::Constant { value: Datum::Array(array), .. } = &**array
                && comparable(keys.sql_type(at), SqlType::new(array.element))
            {
                let values = array.values.iter().filter(|value| !value.is_null());
                let values = values.map(|value| keys.without_padding(at, value)).collect();
                known.entry(at).or_default().restrict(values);
            }
        }
        _ => {}
    }
}

impl Known {
    /// One of these values; with earlier such knowledge, one of those that are in both.
    fn restrict(&mut self, mut values: Vec<Datum>) {
        values.sort_by(order);
        values.dedup_by(|a, b| order(a, b).is_eq());
        if let Some(before) = &self.equal {
            values.retain(|value| before.iter().any(|other| order(value, other).is_eq()));
        }
        self.equal = Some(values);
    }
}

/// Order of values that may be integers of different widths.
fn order(a: &Datum, b: &Datum) -> std::cmp::Ordering {
    match (integer(a), integer(b)) {
        (Some(a), Some(b)) => a.cmp(&b),
        _ => compare::compare(a, b),
    }
}

fn integer(value: &Datum) -> Option<i64> {
    match value {
        Datum::Int2(v) => Some((*v).into()),
        Datum::Int4(v) => Some((*v).into()),
        Datum::Int8(v) => Some(*v),
        _ => None,
    }
}

fn compare_with(known: &mut Known, symbol: &str, value: Datum) {
    if value.is_null() {
        // A comparison with NULL is never true.
        if matches!(symbol, "=" | "<" | "<=" | ">" | ">=") {
            known.restrict(Vec::new());
        }
        return;
    }
    match symbol {
        "=" => known.restrict(vec![value]),
        ">" | ">=" => {
            let edge = (value, symbol == ">=");
            let tighter = known.lower.as_ref().is_none_or(|before| match order(&edge.0, &before.0) {
                std::cmp::Ordering::Equal => !edge.1,
                other => other.is_gt(),
            });
            if tighter {
                known.lower = Some(edge);
            }
        }
        "<" | "<=" => {
            let edge = (value, symbol == "<=");
            let tighter = known.upper.as_ref().is_none_or(|before| match order(&edge.0, &before.0) {
                std::cmp::Ordering::Equal => !edge.1,
                other => other.is_lt(),
            });
            if tighter {
                known.upper = Some(edge);
            }
        }
        _ => {}
    }
}

pub(super) fn comparable(column: SqlType, constant: SqlType) -> bool {
    let integer = |oid| matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8);
    let text = |oid| matches!(oid, Oid::TEXT | Oid::VARCHAR);
    column.oid == constant.oid
        || (integer(column.oid) && integer(constant.oid))
        || (text(column.oid) && text(constant.oid))
}
