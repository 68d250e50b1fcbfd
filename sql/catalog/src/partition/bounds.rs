//! The bounds of a table's partitions, in order, and the partition that a row belongs to.

use std::{cmp::Ordering, collections::BTreeMap};

use sql_error::{SqlError, SqlResult};
use types::{
    CastContext, Datum, FormatSettings, Oid, SqlType, UserType,
    compare::compare,
    datetime::Now,
    text::{parse_datum, write_text},
};

use super::{PartitionBound, PartitionKey, PartitionStrategy, Partitioning, RangeValue, hash::HASHED, partition_hash};

/// One end of a range in one column.
#[derive(Clone, Debug)]
pub enum Edge {
    /// Below every value.
    Min,
    /// At a value.
    At(Datum),
    /// Above every value.
    Max,
}

/// A partition's bound with its values read.
#[derive(Clone, Debug)]
pub(super) enum Bound {
    Default,
    List(Vec<Datum>),
    Range(Vec<Edge>, Vec<Edge>),
    Hash(u64, u64),
}

/// The bounds of all partitions of a table. Partitions are known by their place in the list that this was made from.
#[derive(Clone, Debug)]
pub struct Bounds {
    pub(super) types: Vec<SqlType>,
    pub(super) strategy: PartitionStrategy,
    pub(super) bounds: Vec<Bound>,
    default: Option<usize>,
    finder: Finder,
    /// Partitions by their bounds, the default one last.
    order: Vec<usize>,
}

/// What a row's partition is looked up in.
#[derive(Clone, Debug)]
enum Finder {
    /// Values ascending, each with its partition; that of NULL apart.
    List(Vec<(Datum, usize)>, Option<usize>),
    /// Partitions by their lower ends.
    Range(Vec<usize>),
    /// Moduli, each once, and the partitions by modulus and remainder.
    Hash(Vec<u64>, BTreeMap<(u64, u64), usize>),
}

impl Bounds {
    /// Reads the bounds of a table's partitions.
    pub fn new<'b>(
        partitioning: &Partitioning,
        bounds: impl IntoIterator<Item = &'b PartitionBound>,
    ) -> SqlResult<Self> {
        let type_of = |key: &PartitionKey| if key.hash.is_some() { HASHED } else { SqlType::new(key.sql_type.oid) };
        let types: Vec<SqlType> = partitioning.keys.iter().map(type_of).collect();
        let bounds = bounds.into_iter().map(|bound| read(bound, &types)).collect::<SqlResult<Vec<_>>>()?;
        let default = bounds.iter().position(|bound| matches!(bound, Bound::Default));
        let finder = match partitioning.strategy {
            PartitionStrategy::List => list_finder(&bounds),
            PartitionStrategy::Range => range_finder(&bounds),
            PartitionStrategy::Hash => hash_finder(&bounds),
        };
        let order = order(&bounds, &finder, default);
        Ok(Self { types, strategy: partitioning.strategy, bounds, default, finder, order })
    }

    /// The partition of a row with these values in the key; `None` if no partition takes it.
    pub fn find(&self, key: &[Datum]) -> SqlResult<Option<usize>> {
        if !self.types.iter().any(|sql_type| sql_type.oid == Oid::BPCHAR) {
            return self.find_unpadded(key);
        }
        let key: Vec<Datum> = key.iter().zip(&self.types).map(|(value, of)| unpadded(value.clone(), *of)).collect();
        self.find_unpadded(&key)
    }

    fn find_unpadded(&self, key: &[Datum]) -> SqlResult<Option<usize>> {
        Ok(match &self.finder {
            Finder::List(_, null) if key[0].is_null() => null.or(self.default),
            Finder::List(values, _) => {
                let found = values.binary_search_by(|(known, _)| compare(known, &key[0]));
                found.ok().map(|at| values[at].1).or(self.default)
            }
            Finder::Range(_) if key.iter().any(Datum::is_null) => self.default,
            Finder::Range(ascending) => {
                let above = ascending.partition_point(|at| self.lower(*at, key) != Ordering::Greater);
                let candidate = above.checked_sub(1).map(|at| ascending[at]);
                candidate.filter(|at| self.upper(*at, key) == Ordering::Greater).or(self.default)
            }
            Finder::Hash(moduli, partitions) => {
                let hash = partition_hash(key, &self.types)?;
                moduli.iter().find_map(|modulus| partitions.get(&(*modulus, hash % modulus)).copied())
            }
        })
    }

    /// The partition that takes what no other does.
    pub fn default_partition(&self) -> Option<usize> {
        self.default
    }

    /// Partitions in the order in which PostgreSQL reads them: by their bounds, the default one last.
    pub fn order(&self) -> &[usize] {
        &self.order
    }

    fn lower(&self, at: usize, key: &[Datum]) -> Ordering {
        match &self.bounds[at] {
            Bound::Range(from, _) => against(from, key),
            _ => Ordering::Less,
        }
    }

    fn upper(&self, at: usize, key: &[Datum]) -> Ordering {
        match &self.bounds[at] {
            Bound::Range(_, to) => against(to, key),
            _ => Ordering::Greater,
        }
    }
}

fn order(bounds: &[Bound], finder: &Finder, default: Option<usize>) -> Vec<usize> {
    let mut seen = vec![false; bounds.len()];
    let mut order = Vec::with_capacity(bounds.len());
    let mut add = |at: usize| {
        if !std::mem::replace(&mut seen[at], true) {
            order.push(at);
        }
    };
    match finder {
        Finder::List(values, null) => values.iter().map(|(_, at)| *at).chain(*null).for_each(&mut add),
        Finder::Range(ascending) => ascending.iter().copied().for_each(&mut add),
        Finder::Hash(_, partitions) => partitions.values().copied().for_each(&mut add),
    }
    default.into_iter().for_each(add);
    order
}

/// Where an end of a range lies as seen from a key.
fn against(edges: &[Edge], key: &[Datum]) -> Ordering {
    for (edge, value) in edges.iter().zip(key) {
        let order = match edge {
            Edge::Min => Ordering::Less,
            Edge::At(edge) => compare(edge, value),
            Edge::Max => Ordering::Greater,
        };
        if order != Ordering::Equal {
            return order;
        }
    }
    Ordering::Equal
}

/// The order of two ends. What follows a MINVALUE or MAXVALUE does not count.
pub(super) fn compare_edges(a: &[Edge], b: &[Edge]) -> Ordering {
    for (a, b) in a.iter().zip(b) {
        let order = match (a, b) {
            (Edge::Min, Edge::Min) | (Edge::Max, Edge::Max) => return Ordering::Equal,
            (Edge::Min, _) | (_, Edge::Max) => Ordering::Less,
            (Edge::Max, _) | (_, Edge::Min) => Ordering::Greater,
            (Edge::At(a), Edge::At(b)) => compare(a, b),
        };
        if order != Ordering::Equal {
            return order;
        }
    }
    Ordering::Equal
}

fn list_finder(bounds: &[Bound]) -> Finder {
    let mut values = Vec::new();
    let mut null = None;
    for (at, bound) in bounds.iter().enumerate() {
        let Bound::List(listed) = bound else { continue };
        for value in listed {
            if value.is_null() {
                null = Some(at);
            } else {
                values.push((value.clone(), at));
            }
        }
    }
    values.sort_by(|(a, _), (b, _)| compare(a, b));
    Finder::List(values, null)
}

fn range_finder(bounds: &[Bound]) -> Finder {
    let mut ranges: Vec<(usize, &[Edge])> = Vec::new();
    for (at, bound) in bounds.iter().enumerate() {
        if let Bound::Range(from, _) = bound {
            ranges.push((at, from));
        }
    }
    ranges.sort_by(|(_, a), (_, b)| compare_edges(a, b));
    Finder::Range(ranges.into_iter().map(|(at, _)| at).collect())
}

fn hash_finder(bounds: &[Bound]) -> Finder {
    let mut partitions = BTreeMap::new();
    for (at, bound) in bounds.iter().enumerate() {
        if let Bound::Hash(modulus, remainder) = bound {
            partitions.insert((*modulus, *remainder), at);
        }
    }
    let mut moduli: Vec<u64> = partitions.keys().map(|(modulus, _)| *modulus).collect();
    moduli.dedup();
    Finder::Hash(moduli, partitions)
}

pub(super) fn read(bound: &PartitionBound, types: &[SqlType]) -> SqlResult<Bound> {
    Ok(match bound {
        PartitionBound::Default => Bound::Default,
        PartitionBound::Hash { modulus, remainder } => Bound::Hash((*modulus).max(1).into(), (*remainder).into()),
        PartitionBound::List(values) => {
            let sql_type = *types.first().ok_or_else(|| SqlError::internal("a partition key without columns"))?;
            let value = |text: &Option<String>| match text {
                Some(text) => value(text, sql_type),
                None => Ok(Datum::Null),
            };
            Bound::List(values.iter().map(value).collect::<SqlResult<_>>()?)
        }
        PartitionBound::Range { from, to } => Bound::Range(edges(from, types)?, edges(to, types)?),
    })
}

fn edges(values: &[RangeValue], types: &[SqlType]) -> SqlResult<Vec<Edge>> {
    let edge = |(edge, sql_type): (&RangeValue, &SqlType)| {
        Ok(match edge {
            RangeValue::Min => Edge::Min,
            RangeValue::Value(text) => Edge::At(value(text, *sql_type)?),
            RangeValue::Max => Edge::Max,
        })
    };
    values.iter().zip(types).map(edge).collect()
}

/// A value of a bound as descriptors keep it, the same text in every session; `None` for NULL. Labels of enums, which may be
/// renamed, stand as their positions.
///
/// # Errors
/// 0A000 for values that only the session can read.
pub fn kept_value(value: &Datum, sql_type: SqlType) -> SqlResult<Option<String>> {
    let inside = sql_type.oid.element_type().unwrap_or(sql_type.oid);
    match value {
        Datum::Null => Ok(None),
        Datum::Enum(_, position) => Ok(Some(position.to_string())),
        _ if matches!(inside.user_type(), Some(UserType::Enum | UserType::Row)) => {
            Err(SqlError::unsupported("FOR VALUES with rows or arrays of enums"))
        }
        _ => {
            let mut text = String::new();
            write_text(value, sql_type, &FormatSettings::default(), &mut text);
            Ok(Some(text))
        }
    }
}

pub(super) fn value(text: &str, sql_type: SqlType) -> SqlResult<Datum> {
    if sql_type.oid.user_type() == Some(UserType::Enum) {
        let position = text.parse().map_err(|_| SqlError::internal("the bound of a partition is damaged"))?;
        return Ok(Datum::Enum(sql_type.oid, position));
    }
    // Text form in default settings; it names no time relative to now.
    let value = parse_datum(sql_type, text, &FormatSettings::default(), Now(0), CastContext::Explicit)?;
    Ok(unpadded(value, sql_type))
}

/// Blanks at the end of a char(n) are none of its value.
pub(super) fn unpadded(value: Datum, sql_type: SqlType) -> Datum {
    match value {
        Datum::Text(text) if sql_type.oid == Oid::BPCHAR => Datum::text(text.trim_end_matches(' ')),
        value => value,
    }
}
