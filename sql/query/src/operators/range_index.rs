//! Finds the rows of a join's kept side that satisfy one or two inequalities with a streamed row, without trying each.
//!
//! The rows are sorted by the key of the first inequality, so those that satisfy it are a prefix. A segment tree over that order holds
//! the least rank by the second key, and a search descends only where a row satisfies that one too. So a match costs a logarithm,
//! whichever side has the points and whichever the intervals.

use arrow::{
    array::Array,
    buffer::NullBuffer,
    compute::SortOptions,
    record_batch::RecordBatch,
    row::{RowConverter, Rows, SortField},
};
use datafusion::physical_expr::PhysicalExprRef;
use fragment::from_arrow;
use sql_error::SqlResult;

use super::keys::evaluate;

/// The rank of a row that no search finds.
const ABSENT: u32 = u32::MAX;

/// A comparison between keys of the two sides.
#[derive(Clone, Debug)]
pub(crate) struct RangeKey {
    pub(crate) kept: PhysicalExprRef,
    pub(crate) streamed: PhysicalExprRef,
    pub(crate) kept_is_less: bool,
    pub(crate) or_equal: bool,
    /// It is one of the join's conditions, and does not just follow from one.
    pub(crate) is_explicit: bool,
}

/// Which of the matches a join needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Matches {
    All,
    /// One for each streamed row.
    First,
    /// One for each kept row.
    Unseen,
}

/// How many rows satisfy the first and the second inequality.
pub(super) type Probe = (u32, u32);

pub(super) struct RangeIndex {
    first: SortedKeys,
    second: Option<SortedKeys>,
    /// Node `n` has the children `2n` and `2n + 1`. The upper half are the leaves, in the order of `first`.
    least_ranks: Vec<u32>,
}

/// The kept side of one inequality.
struct SortedKeys {
    key: RangeKey,
    /// Makes bytes that ascend from the rows that satisfy the inequality to those that do not.
    converter: RowConverter,
    values: Rows,
    /// The rows whose key is not NULL.
    order: Vec<u32>,
}

impl SortedKeys {
    fn new(key: &RangeKey, kept: &RecordBatch) -> SqlResult<Self> {
        let columns = evaluate(std::slice::from_ref(&key.kept), kept)?;
        let options = SortOptions { descending: !key.kept_is_less, nulls_first: false };
        let field = SortField::new_with_options(columns[0].data_type().clone(), options);
        let converter = RowConverter::new(vec![field]).map_err(|error| from_arrow(&error))?;
        let values = converter.convert_columns(&columns).map_err(|error| from_arrow(&error))?;
        let nulls = columns[0].logical_nulls();
        let known = (0..kept.num_rows()).filter(|row| !is_null(nulls.as_ref(), *row));
        let mut order: Vec<u32> = known.map(|row| row as u32).collect();
        order.sort_by_key(|row| values.row(*row as usize));
        Ok(Self { key: key.clone(), converter, values, order })
    }

    /// For each streamed row, how many kept rows satisfy the inequality.
    fn counts(&self, streamed: &RecordBatch) -> SqlResult<Vec<u32>> {
        let columns = evaluate(std::slice::from_ref(&self.key.streamed), streamed)?;
        let bounds = self.converter.convert_columns(&columns).map_err(|error| from_arrow(&error))?;
        let nulls = columns[0].logical_nulls();
        let count = |row: usize| {
            let bound = bounds.row(row);
            let satisfies = |kept: &u32| {
                let order = self.values.row(*kept as usize).cmp(&bound);
                order.is_lt() || (order.is_eq() && self.key.or_equal)
            };
            if is_null(nulls.as_ref(), row) { 0 } else { self.order.partition_point(satisfies) as u32 }
        };
        Ok((0..streamed.num_rows()).map(count).collect())
    }

    fn bytes(&self) -> usize {
        self.values.size() + size_of_val(self.order.as_slice())
    }
}

fn is_null(nulls: Option<&NullBuffer>, row: usize) -> bool {
    nulls.is_some_and(|nulls| nulls.is_null(row))
}

impl RangeIndex {
    pub(super) fn new(first: &RangeKey, second: Option<&RangeKey>, kept: &RecordBatch) -> SqlResult<Self> {
        let first = SortedKeys::new(first, kept)?;
        let second = second.map(|key| SortedKeys::new(key, kept)).transpose()?;
        let mut ranks = vec![if second.is_some() { ABSENT } else { 0 }; kept.num_rows()];
        for (row, rank) in second.iter().flat_map(|second| &second.order).zip(0..) {
            ranks[*row as usize] = rank;
        }
        let leaves = first.order.len().next_power_of_two();
        let mut least_ranks = vec![ABSENT; 2 * leaves];
        for (leaf, row) in least_ranks[leaves..].iter_mut().zip(&first.order) {
            *leaf = ranks[*row as usize];
        }
        for node in (1..leaves).rev() {
            least_ranks[node] = least_ranks[2 * node].min(least_ranks[2 * node + 1]);
        }
        Ok(Self { first, second, least_ranks })
    }

    pub(super) fn bytes(&self) -> usize {
        self.first.bytes()
            + self.second.as_ref().map_or(0, SortedKeys::bytes)
            + size_of_val(self.least_ranks.as_slice())
    }

    /// What to search with, for each streamed row.
    pub(super) fn probes(&self, streamed: &RecordBatch) -> SqlResult<Vec<Probe>> {
        let first = self.first.counts(streamed)?.into_iter();
        Ok(match &self.second {
            Some(second) => first.zip(second.counts(streamed)?).collect(),
            None => first.map(|count| (count, ABSENT)).collect(),
        })
    }

    /// The next kept row that matches. `position` is 0 for a new probe, and says where the search goes on.
    pub(super) fn next(&mut self, (end, ranks): Probe, position: &mut usize, matches: Matches) -> Option<u32> {
        let (tree, end) = (&mut self.least_ranks, end as usize);
        let leaves = tree.len() / 2;
        let mut node = (*position < end).then_some(leaves + *position)?;
        while tree[node] >= ranks {
            // The largest subtree that begins behind this one.
            node = (node + 1) >> (node + 1).trailing_zeros();
            if node == 1 {
                return None;
            }
        }
        while node < leaves {
            node = 2 * node + usize::from(tree[2 * node] >= ranks);
        }
        let found = Some(node - leaves).filter(|found| *found < end)?;
        *position = if matches == Matches::First { end } else { found + 1 };
        if matches == Matches::Unseen {
            tree[node] = ABSENT;
            while node > 1 {
                node /= 2;
                tree[node] = tree[2 * node].min(tree[2 * node + 1]);
            }
        }
        Some(self.first.order[found])
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{ArrayRef, Int32Array};
    use datafusion::physical_expr::expressions::Column;

    use super::*;

    fn value(row: usize, column: usize) -> Option<i32> {
        Some((row * (7 + 4 * column) % (13 + 4 * column)) as i32).filter(|value| *value != 5)
    }

    fn rows(count: usize) -> RecordBatch {
        let column = |at| Arc::new((0..count).map(|row| value(row, at)).collect::<Int32Array>()) as ArrayRef;
        RecordBatch::try_from_iter([("a", column(0)), ("b", column(1))]).expect("two columns")
    }

    #[test]
    fn a_search_finds_exactly_the_rows_that_satisfy_both_inequalities() {
        for (count, form) in [0, 1, 2, 64, 101].into_iter().flat_map(|count| (0..16).map(move |form| (count, form))) {
            let keys = [0, 1].map(|at| {
                let (kept, bits): (PhysicalExprRef, _) = (Arc::new(Column::new("", at)), form >> (2 * at));
                RangeKey {
                    streamed: Arc::clone(&kept),
                    kept,
                    kept_is_less: bits & 1 == 1,
                    or_equal: bits & 2 == 2,
                    is_explicit: true,
                }
            });
            let mut index = RangeIndex::new(&keys[0], Some(&keys[1]), &rows(count)).expect("an index");
            for (row, probe) in index.probes(&rows(50)).expect("probes").into_iter().enumerate() {
                let holds = |kept: u32, at: usize| {
                    let both = value(kept as usize, at).zip(value(row, at));
                    both.is_some_and(|(a, b)| if a == b { keys[at].or_equal } else { (a < b) == keys[at].kept_is_less })
                };
                let mut position = 0;
                let mut found: Vec<_> = std::iter::from_fn(|| index.next(probe, &mut position, Matches::All)).collect();
                found.sort_unstable();
                assert_eq!(found, Vec::from_iter((0..count as u32).filter(|kept| holds(*kept, 0) && holds(*kept, 1))));
            }
        }
    }
}
