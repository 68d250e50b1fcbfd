//! How far an index has rows in a wanted order.

use std::cmp::Reverse;

use catalog::{IndexColumn, IndexDescriptor, TableDescriptor, key};
use plan::SortKey;

use super::{
    keys::Key,
    predicates::{Predicate, Test},
    ranges::Sought,
};

/// How the spans of an index give an order.
#[derive(Clone, Copy, Debug)]
pub(super) struct Order {
    /// Number of the wanted keys by which the rows are sorted.
    pub(super) sorted: usize,
    /// From the last entry to the first.
    pub(super) reverse: bool,
    /// Leading keys of the index that have one value in each span, and that merging the spans ignores.
    pub(super) skipped: usize,
}

/// An order that is wanted of the rows that satisfy some predicates.
pub(super) struct Wanted<'w> {
    pub(super) table: &'w TableDescriptor,
    pub(super) keys: &'w [SortKey],
    pub(super) predicates: &'w [Predicate<'w>],
}

impl Wanted<'_> {
    /// The most that an index gives of it, if the first `known` of its `keys` have one value in each span.
    pub(super) fn in_index(&self, index: &IndexDescriptor, keys: &[Key<'_>], known: usize) -> Option<Order> {
        if self.keys.is_empty() {
            return None;
        }
        let orders = (0..=known).filter_map(|skipped| self.behind(index, keys, skipped));
        orders.max_by_key(|order| (order.sorted, Reverse(order.skipped)))
    }

    fn behind(&self, index: &IndexDescriptor, keys: &[Key<'_>], skipped: usize) -> Option<Order> {
        let table = self.table;
        // Equal entries of an index that is not unique lie in the order of the rows.
        let is_primary = index.id == key::PRIMARY_INDEX;
        let tail: &[IndexColumn] = if index.unique || is_primary { &[] } else { &table.primary().columns };
        let tail = tail.iter().map_while(|column| Some((column, Key::of_column(table, column)?)));
        let own = index.columns.iter().zip(keys.iter().copied()).skip(skipped).chain(tail);
        let mut own = own.filter(|(_, key)| !self.is_fixed(*key));
        let (mut sorted, mut reverse) = (0, None);
        for wanted in self.keys {
            let key = Key::of(&wanted.expr);
            if !self.is_fixed(key) && !plan::constants::is_constant(&wanted.expr) {
                let Some((column, own)) = own.next() else {
                    // No two rows agree in the whole primary key, whatever comes behind it.
                    let is_total = skipped == 0
                        && (is_primary || !index.unique)
                        && !table.has_hidden_row_id()
                        && !table.primary().columns.iter().any(IndexColumn::is_outdated);
                    sorted = if is_total { self.keys.len() } else { sorted };
                    break;
                };
                let back = wanted.descending != column.descending;
                let nulls_agree = (wanted.nulls_first != column.nulls_first) == back || !self.has_nulls(column, own);
                if !own.is(key) || !nulls_agree || *reverse.get_or_insert(back) != back {
                    break;
                }
            }
            sorted += 1;
        }
        let is_of_use = reverse.is_some() || sorted == self.keys.len();
        is_of_use.then(|| Order { sorted, reverse: reverse.unwrap_or(false), skipped })
    }

    fn tests(&self, key: Key<'_>) -> impl Iterator<Item = &Test> {
        self.predicates.iter().filter(move |predicate| predicate.restricts(key)).map(|predicate| &predicate.test)
    }

    /// Whether all rows have the same value of a key.
    fn is_fixed(&self, key: Key<'_>) -> bool {
        self.tests(key).any(|test| matches!(test, Test::Equal(sought) if sought.is_single()))
    }

    fn has_nulls(&self, column: &IndexColumn, key: Key<'_>) -> bool {
        self.table.column(column.column).is_none_or(|column| !column.not_null)
            && self.tests(key).all(|test| matches!(test, Test::Equal(Sought::Null)))
    }
}
