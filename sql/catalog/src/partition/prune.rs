//! Which partitions can hold rows of which something is known.

use std::cmp::Ordering;

use sql_error::SqlResult;
use types::{Datum, compare::compare};

use super::{
    Bounds, Edge,
    bounds::{Bound, compare_edges},
};

/// Combinations of values that are looked up one by one; with more, only the range between them counts.
const COMBINATIONS_MAX: usize = 1024;

/// What is known of one column or expression of a partition key.
#[derive(Clone, Debug, Default)]
pub struct Fact {
    /// It has one of these values; a NULL among them stands for IS NULL.
    pub equal: Option<Vec<Datum>>,
    /// It is above this value, or at it if that is true.
    pub lower: Option<(Datum, bool)>,
    /// It is below this value, or at it if that is true.
    pub upper: Option<(Datum, bool)>,
}

/// An end of the space that rows are known to be in.
struct End {
    edges: Vec<Edge>,
    /// Keys at the end itself are possible: every column is known.
    reached: bool,
}

impl Bounds {
    /// Partitions that can hold rows for which the facts, one for each part of the key, are true. In the order in which
    /// partitions are read.
    pub fn matching(&self, facts: &[Fact]) -> SqlResult<Vec<usize>> {
        let order = self.order().iter().copied();
        if let Some(keys) = combinations(facts) {
            if let [only] = keys.as_slice() {
                return Ok(self.find(only)?.into_iter().collect());
            }
            let mut found = vec![false; order.len()];
            for key in keys {
                self.find(&key)?.into_iter().for_each(|at| found[at] = true);
            }
            return Ok(order.filter(|at| found[*at]).collect());
        }
        let (low, high) = (end(facts, false), end(facts, true));
        let can_match = |at: &usize| match &self.bounds[*at] {
            Bound::Default | Bound::Hash(..) => true,
            Bound::List(values) => values.iter().any(|value| facts.iter().all(|fact| fact.admits(value))),
            Bound::Range(from, to) => {
                let below = match compare_edges(&high.edges, from) {
                    Ordering::Less => true,
                    Ordering::Equal => !high.reached,
                    Ordering::Greater => false,
                };
                !below && compare_edges(&low.edges, to) == Ordering::Less
            }
        };
        Ok(order.filter(can_match).collect())
    }
}

impl Fact {
    /// Whether a value can be the column's.
    fn admits(&self, value: &Datum) -> bool {
        let known = |found: &Datum| found.is_null() == value.is_null() && (value.is_null() || equal(found, value));
        if self.equal.as_ref().is_some_and(|values| !values.iter().any(known)) {
            return false;
        }
        let beyond = |bound: &Option<(Datum, bool)>, side: Ordering| {
            bound.as_ref().is_some_and(|(bound, at)| {
                value.is_null() || compare(value, bound) == side || (!at && equal(value, bound))
            })
        };
        !beyond(&self.lower, Ordering::Less) && !beyond(&self.upper, Ordering::Greater)
    }
}

fn equal(a: &Datum, b: &Datum) -> bool {
    compare(a, b) == Ordering::Equal
}

/// Every possible key, if all parts have known values.
fn combinations(facts: &[Fact]) -> Option<Vec<Vec<Datum>>> {
    let mut keys: Vec<Vec<Datum>> = vec![Vec::with_capacity(facts.len())];
    for fact in facts {
        let values = fact.equal.as_ref()?;
        if keys.len().saturating_mul(values.len()) > COMBINATIONS_MAX {
            return None;
        }
        let extend = |key: &Vec<Datum>, value: &Datum| [key.as_slice(), std::slice::from_ref(value)].concat();
        keys = keys.iter().flat_map(|key| values.iter().map(move |value| extend(key, value))).collect();
    }
    Some(keys)
}

/// The lowest or highest possible key. What is not known of a column says nothing of those behind it.
fn end(facts: &[Fact], high: bool) -> End {
    let mut edges = Vec::with_capacity(facts.len());
    let mut reached = true;
    for fact in facts {
        let values = fact.equal.iter().flatten().filter(|value| !value.is_null());
        let listed = if high {
            values.clone().max_by(|a, b| compare(a, b))
        } else {
            values.clone().min_by(|a, b| compare(a, b))
        };
        if let Some(value) = listed {
            edges.push(Edge::At(value.clone()));
            if values.count() == 1 {
                continue;
            }
            reached &= edges.len() == facts.len();
            pad(&mut edges, facts.len(), high);
            return End { edges, reached };
        }
        let bound = if high { &fact.upper } else { &fact.lower };
        let Some((value, at)) = bound else {
            pad(&mut edges, facts.len(), high);
            return End { edges, reached: false };
        };
        edges.push(Edge::At(value.clone()));
        reached = *at && edges.len() == facts.len();
        // Above an excluded value lies what follows all keys with it.
        pad(&mut edges, facts.len(), high == *at);
        return End { edges, reached };
    }
    End { edges, reached }
}

fn pad(edges: &mut Vec<Edge>, width: usize, high: bool) {
    while edges.len() < width {
        edges.push(if high { Edge::Max } else { Edge::Min });
    }
}
