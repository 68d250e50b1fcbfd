//! Aggregates: accumulators over datums with mergeable states.

mod collect;
mod count;
mod extremes;
mod json;
mod logic;
mod ordered;
mod regression;
mod steps;
mod sum;
mod variance;

pub(super) use collect::COLLECT;
pub(super) use count::COUNT;
pub(super) use extremes::{CITEXT, EXTREMES};
pub(super) use json::JSON;
pub use json::ROWS_JSON_AGG;
pub(super) use logic::{Fold, LOGIC};
pub(super) use ordered::ORDERED;
pub(super) use regression::REGRESSION;
pub(super) use steps::{COUNTERS, RELATIONS, SPREADS, STATISTICS};
pub(super) use sum::{AVERAGE, SUM};
pub(super) use variance::VARIANCE;

use super::{Accumulator, Aggregate};
use crate::{Oid, SqlType};

/// An aggregate that skips rows with NULLs.
pub(super) const fn aggregate(
    name: &'static str,
    args: &'static [Oid],
    result: Oid,
    state: &'static [Oid],
    accumulator: fn(&[SqlType]) -> Box<dyn Accumulator>,
) -> Aggregate {
    Aggregate { name, args, variadic: None, result, state, strict: true, accumulator }
}

/// The aggregate of a name whose first argument has a type.
fn aggregate_named<'t>(table: &'t [Aggregate], name: &str, first: Oid) -> Option<&'t Aggregate> {
    table.iter().find(|aggregate| aggregate.name == name && aggregate.args.first() == Some(&first))
}

impl Aggregate {
    /// Whether its state grows with every row: the aggregates that are named for making a collection, and those over an ordered set.
    pub fn collects(&self) -> bool {
        self.name.contains("agg") || ORDERED.iter().any(|ordered| ordered.name == self.name)
    }

    /// Sees NULLs too.
    pub(super) const fn lenient(mut self) -> Self {
        self.strict = false;
        self
    }
}
