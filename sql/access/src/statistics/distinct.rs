//! The number of distinct values, estimated from their smallest hashes.

use std::collections::BinaryHeap;

use ahash::{AHashMap, RandomState};
use catalog::{ColumnId, row::RowReader};
use sql_error::SqlResult;

/// Hashes kept: the estimate's error is about one in the root of this.
const HASHES_MAX: usize = 1024;

#[derive(Clone, Default)]
pub(super) struct Distinct {
    hashes: BinaryHeap<u64>,
    known: AHashMap<u64, Occurrences>,
}

/// In how many blocks a value was found, and the last of them.
#[derive(Clone, Copy)]
struct Occurrences {
    blocks: u32,
    last: u32,
}

impl Distinct {
    /// Answers false if the value is known to have come before.
    #[inline]
    pub(super) fn add(&mut self, hash: u64, block: u32) -> bool {
        self.merge(hash, block, 1)
    }

    /// The same for a value that was found in so many blocks of one source.
    #[inline]
    pub(super) fn merge(&mut self, hash: u64, source: u32, blocks: u32) -> bool {
        let greatest = self.hashes.peek().copied().filter(|_| self.hashes.len() == HASHES_MAX);
        if greatest.is_some_and(|greatest| hash > greatest) {
            return true;
        }
        if let Some(known) = self.known.get_mut(&hash) {
            if std::mem::replace(&mut known.last, source) != source {
                known.blocks = known.blocks.saturating_add(blocks);
            }
            return false;
        }
        if let Some(greatest) = greatest {
            self.hashes.pop();
            self.known.remove(&greatest);
        }
        self.known.insert(hash, Occurrences { blocks, last: source });
        self.hashes.push(hash);
        true
    }

    /// Each with its number of blocks. Merged into another, they make the sketch of the union.
    pub(super) fn hashes(&self) -> impl Iterator<Item = (u64, u32)> {
        self.known.iter().map(|(hash, found)| (*hash, found.blocks))
    }

    /// For a table of whose blocks a fraction was read, by the first-order jackknife of Haas and Stokes. A value counts once in
    /// each block, or values that lie together would seem to be common.
    pub(super) fn extrapolate(&self, fraction: f64) -> u64 {
        let singletons = self.hashes().filter(|(_, blocks)| *blocks == 1).count() as f64;
        let occurrences: f64 = self.hashes().map(|(_, blocks)| f64::from(blocks)).sum();
        (self.estimate() as f64 / (1.0 - (1.0 - fraction) * singletons / occurrences.max(1.0))).round() as u64
    }

    pub(super) fn estimate(&self) -> u64 {
        match self.hashes.peek() {
            Some(last) if self.hashes.len() == HASHES_MAX => {
                ((HASHES_MAX - 1) as f64 / (*last as f64 / u64::MAX as f64)) as u64
            }
            _ => self.hashes.len() as u64,
        }
    }
}

/// The same on all nodes with one binary. Between different ones a value may count twice, which an estimate can bear.
pub(super) fn hasher() -> RandomState {
    RandomState::with_seeds(1, 2, 3, 4)
}

/// The distinct values of some columns by their stored bytes, for which no row is decoded.
pub(super) struct StoredValues(pub(super) Vec<(ColumnId, Distinct)>);

impl StoredValues {
    /// `columns` are ascending.
    pub(super) fn new(columns: &[ColumnId]) -> Self {
        Self(columns.iter().map(|column| (*column, Distinct::default())).collect())
    }

    pub(super) fn add(&mut self, row: &[u8], block: u32, state: &RandomState) -> SqlResult<()> {
        let mut fields = RowReader::new(row)?;
        for (column, distinct) in &mut self.0 {
            if let Some(field) = fields.seek(*column)?.filter(|field| !field.is_null()) {
                distinct.add(state.hash_one(field.bytes), block);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of a million rows in blocks of 500, of which every eighth is read.
    fn extrapolated(value: impl Fn(u64) -> u64) -> f64 {
        let mut distinct = Distinct::default();
        for row in (0..1_000_000_u32).filter(|row| row / 500 % 8 == 3) {
            distinct.add(hasher().hash_one(value(row.into())), row / 500);
        }
        distinct.extrapolate(0.125) as f64
    }

    #[test]
    fn sampled_blocks_tell_the_distinct_values_whether_or_not_these_lie_together() {
        for (found, expected) in [
            (extrapolated(|row| row), 1e6),
            (extrapolated(|row| row / 4), 25e4),
            (extrapolated(|row| hasher().hash_one(row) % 100_000), 1e5),
            (extrapolated(|row| row % 7), 7.0),
        ] {
            assert!((0.85..1.15).contains(&(found / expected)), "{found} for {expected}");
        }
    }
}
