//! How the values of a column are spread, as `pg_stats` tells: the most common ones, and bounds that part the others into equal
//! shares. Found in a sample of rows, by PostgreSQL's rules, so that both say the same of a table that fits it.

use std::cmp::{Ordering, Reverse};

use types::{Datum, compare::compare};

/// Most common values kept, and shares of the others: PostgreSQL's `default_statistics_target`.
const TARGET: usize = 100;

/// What a sample of a column says.
#[derive(Debug, Default)]
pub(super) struct Distribution {
    /// The most common values with the part of all rows that they are, most common first.
    pub(super) common: Vec<(Datum, f64)>,
    /// Bounds of equal shares of the other values, ascending.
    pub(super) bounds: Vec<Datum>,
    /// How much the order of rows is that of the values: -1 to 1.
    pub(super) correlation: Option<f64>,
}

/// Where a sample comes from.
#[derive(Clone, Copy, Debug)]
pub(super) struct Origin {
    /// Rows of the sample, those with NULL among them.
    pub(super) sampled: usize,
    /// Rows of the table.
    pub(super) rows: u64,
    /// Distinct values of the table, as far as is known.
    pub(super) distinct: u64,
    /// Rows of the sample that come from one sampled block; 0 if every block was read.
    pub(super) block_rows: usize,
}

/// Values that are equal, as a run of the sorted sample.
#[derive(Clone, Copy)]
struct Run {
    start: usize,
    length: usize,
}

impl Distribution {
    /// The distribution of values, NULLs left out, in the order of their rows.
    pub(super) fn of(values: Vec<Datum>, origin: Origin) -> Self {
        let mut sorted: Vec<(usize, Datum)> = values.into_iter().enumerate().collect();
        sorted.sort_by(|(_, a), (_, b)| compare(a, b));
        let runs = runs(&sorted);
        let mut common = most_common(&runs, sorted.len(), origin);
        // A value of a single block stands for other values in the blocks that were left out.
        common.retain(|run| sorted[run.start + run.length - 1].0 - sorted[run.start].0 >= origin.block_rows);
        let is_common = |run: &Run| common.iter().any(|known| known.start == run.start);
        let rest: Vec<Run> = runs.iter().copied().filter(|run| !is_common(run)).collect();
        let share = |run: &Run| (sorted[run.start].1.clone(), run.length as f64 / origin.sampled as f64);
        Self {
            common: common.iter().map(share).collect(),
            bounds: bounds(&sorted, &rest),
            correlation: correlation(&sorted),
        }
    }
}

fn runs(sorted: &[(usize, Datum)]) -> Vec<Run> {
    let mut runs: Vec<Run> = Vec::new();
    for equal in sorted.chunk_by(|(_, a), (_, b)| compare(a, b) == Ordering::Equal) {
        let start = runs.last().map_or(0, |run| run.start + run.length);
        runs.push(Run { start, length: equal.len() });
    }
    runs
}

/// The runs worth keeping by themselves, longest first.
fn most_common(runs: &[Run], values: usize, origin: Origin) -> Vec<Run> {
    let mut repeated: Vec<Run> = runs.iter().copied().filter(|run| run.length > 1).collect();
    repeated.sort_by_key(|run| Reverse(run.length));
    repeated.truncate(TARGET);
    let scales = origin.distinct as f64 > 0.1 * origin.rows as f64;
    let is_whole = origin.sampled as u64 >= origin.rows;
    if (repeated.len() == runs.len() && !scales) || is_whole {
        return repeated;
    }
    let nulls = 1.0 - values as f64 / origin.sampled as f64;
    while let Some(last) = repeated.last() {
        let before: usize = repeated[..repeated.len() - 1].iter().map(|run| run.length).sum();
        if stands_out(last.length, before, repeated.len(), nulls, origin) {
            break;
        }
        repeated.pop();
    }
    repeated
}

/// Whether a value is surely more common than those that are not kept.
fn stands_out(count: usize, before: usize, kept: usize, nulls: f64, origin: Origin) -> bool {
    let (sampled, rows) = (origin.sampled as f64, origin.rows as f64);
    let others = origin.distinct as f64 - (kept as f64 - 1.0);
    let rest = (1.0 - before as f64 / sampled - nulls).clamp(0.0, 1.0);
    let usual = if others > 1.0 { rest / others } else { rest };
    let all = rows * count as f64 / sampled;
    let variance = sampled * all * (rows - all) * (rows - sampled) / (rows * rows * (rows - 1.0));
    count as f64 > usual * sampled + 2.0 * variance.max(0.0).sqrt() + 0.5
}

/// Values at equal distances among those of some runs; none for fewer than two of these.
fn bounds(sorted: &[(usize, Datum)], runs: &[Run]) -> Vec<Datum> {
    let count = runs.len().min(TARGET + 1);
    if count < 2 {
        return Vec::new();
    }
    let places: Vec<usize> = runs.iter().flat_map(|run| run.start..run.start + run.length).collect();
    let last = places.len() - 1;
    (0..count).map(|number| sorted[places[number * last / (count - 1)]].1.clone()).collect()
}

/// The correlation of places in the order of values with those in the order of rows.
fn correlation(sorted: &[(usize, Datum)]) -> Option<f64> {
    if sorted.len() < 2 {
        return None;
    }
    let count = sorted.len() as f64;
    let products: f64 = sorted.iter().enumerate().map(|(place, (row, _))| place as f64 * *row as f64).sum();
    let sum = (count - 1.0) * count / 2.0;
    let squares = (count - 1.0) * count * (2.0 * count - 1.0) / 6.0;
    Some((count * products - sum * sum) / (count * squares - sum * sum))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(values: &[i32], distinct: u64) -> Distribution {
        let origin = Origin { sampled: values.len(), rows: values.len() as u64, distinct, block_rows: 0 };
        Distribution::of(values.iter().copied().map(Datum::Int4).collect(), origin)
    }

    fn numbers(values: &[Datum]) -> Vec<i32> {
        values.iter().filter_map(|value| if let Datum::Int4(value) = value { Some(*value) } else { None }).collect()
    }

    #[test]
    fn values_of_their_own_are_bounds() {
        let found = of(&[1, 2, 3], 3);
        assert!(found.common.is_empty());
        assert_eq!((numbers(&found.bounds), found.correlation), (vec![1, 2, 3], Some(1.0)));
    }

    #[test]
    fn repeated_values_are_common() {
        let found = of(&[5, 1, 5, 2, 2, 5], 3);
        let common: Vec<Datum> = found.common.iter().map(|(value, _)| value.clone()).collect();
        assert_eq!(numbers(&common), [5, 2]);
        assert!((found.common[0].1 - 0.5).abs() < 1e-9 && found.bounds.is_empty());
    }
}
