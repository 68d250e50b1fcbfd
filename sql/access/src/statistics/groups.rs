//! Extended statistics: how many combinations of values some columns have.

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, Hasher},
};

use ahash::AHashMap;
use catalog::{Catalog, ColumnId, ColumnStatistics, Descriptor, GroupStatistics, TableDescriptor};
use types::{Datum, compare};

/// Sets of columns of one table, the smallest first. One definition with the most columns has 247.
const GROUPS_MAX: usize = 256;

/// Every set of two or more columns that some extended statistics of a table have together.
pub(super) fn wanted(catalog: &Catalog, table: &TableDescriptor) -> Vec<Vec<ColumnId>> {
    let mut groups = BTreeSet::new();
    for object in catalog.objects() {
        let Descriptor::Statistics(defined) = object else { continue };
        if defined.table != table.oid || defined.target == 0 {
            continue;
        }
        let columns = BTreeSet::from_iter(defined.columns.iter().copied());
        for set in (0..1u32 << columns.len()).filter(|set| set.count_ones() > 1) {
            let chosen = columns.iter().enumerate().filter(|(at, _)| set >> at & 1 == 1);
            groups.insert((set.count_ones(), Vec::from_iter(chosen.map(|(_, column)| *column))));
        }
    }
    groups.into_iter().take(GROUPS_MAX).map(|(_, columns)| columns).collect()
}

/// The hashes of the sampled values of the columns that are in some group.
pub(super) struct Hashed(AHashMap<ColumnId, Vec<u64>>);

impl Hashed {
    /// `sampled` has the values of each of the table's columns, all in the same order of rows.
    pub(super) fn of(groups: &[Vec<ColumnId>], table: &TableDescriptor, sampled: &[Vec<Datum>]) -> Self {
        let state = super::distinct::hasher();
        let hash = |value: &Datum| {
            let mut hasher = state.build_hasher();
            compare::hash(value, &mut hasher);
            hasher.finish()
        };
        let columns = BTreeSet::from_iter(groups.iter().flatten().copied()).into_iter();
        Self(columns.filter_map(|id| Some((id, sampled[table.position(id)?].iter().map(hash).collect()))).collect())
    }

    /// Of a table with so many rows. `None` if it is empty.
    pub(super) fn group(&self, columns: &[ColumnId], rows: u64, known: &[ColumnStatistics]) -> Option<GroupStatistics> {
        let hashes: Vec<&Vec<u64>> = columns.iter().map(|column| self.0.get(column)).collect::<Option<_>>()?;
        let (state, sampled) = (super::distinct::hasher(), hashes.first()?.len());
        let mut counts = AHashMap::<u64, u32>::new();
        for row in 0..sampled {
            let combined = hashes.iter().fold(0, |all, column| state.hash_one((all, column[row])));
            *counts.entry(combined).or_default() += 1;
        }
        let (seen, once) = (counts.len() as f64, counts.values().filter(|count| **count == 1).count() as f64);
        // The estimator of Haas and Stokes. It tends to be low, while a column's own count comes from all rows.
        let estimate = seen / (1.0 - once / sampled as f64 * (1.0 - sampled as f64 / rows as f64));
        let least = known.iter().filter(|known| columns.contains(&known.column)).map(|known| known.distinct).max()?;
        let distinct = (estimate.round() as u64).max(least).min(rows);
        (sampled > 0).then(|| GroupStatistics { columns: columns.to_vec(), distinct })
    }
}
