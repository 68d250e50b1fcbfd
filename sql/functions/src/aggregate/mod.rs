//! Aggregates: accumulators over datums with mergeable states.

mod collect;
mod count;
mod extremes;
mod first;
mod json;
mod logic;
mod ordered;
mod regression;
mod steps;
mod sum;
mod variance;

pub(crate) use collect::COLLECT;
pub(crate) use count::COUNT;
pub(crate) use extremes::{CITEXT, COLLATED, EXTREMES};
pub(crate) use first::ANY_VALUE;
pub use first::FIRST;
pub(crate) use json::{JSON, NEWER_JSON};
pub use json::{ROWS_JSON_AGG, is_json_aggregate};
pub(crate) use logic::{Fold, LOGIC};
pub(crate) use ordered::ORDERED;
pub use ordered::percentile;
pub(crate) use regression::REGRESSION;
pub(crate) use steps::{COUNTERS, RELATIONS, SPREADS, STATISTICS};
pub(crate) use sum::{AVERAGE, SUM};
use types::{Oid, SqlType};
pub(crate) use variance::VARIANCE;

use crate::{Accumulator, Aggregate};

/// An aggregate that skips rows with NULLs.
pub(crate) const fn aggregate(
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
    pub(crate) const fn lenient(mut self) -> Self {
        self.strict = false;
        self
    }
}
