//! The number of distinct values, estimated from their smallest hashes.

use std::collections::BinaryHeap;

use ahash::{AHashSet, RandomState};
use catalog::{ColumnId, row::RowReader};
use sql_error::SqlResult;

/// Hashes kept: the estimate's error is about one in the root of this.
const HASHES_MAX: usize = 1024;

#[derive(Clone, Default)]
pub(super) struct Distinct {
    hashes: BinaryHeap<u64>,
    /// The same as a set.
    known: AHashSet<u64>,
}

impl Distinct {
    /// Answers false if the value is known to have come before.
    #[inline]
    pub(super) fn add(&mut self, hash: u64) -> bool {
        let greatest = self.hashes.peek().copied().filter(|_| self.hashes.len() == HASHES_MAX);
        if greatest.is_some_and(|greatest| hash > greatest) {
            return true;
        }
        if !self.known.insert(hash) {
            return false;
        }
        if let Some(greatest) = greatest {
            self.hashes.pop();
            self.known.remove(&greatest);
        }
        self.hashes.push(hash);
        true
    }

    /// Added to another, they make the sketch of the union.
    pub(super) fn hashes(&self) -> impl Iterator<Item = u64> {
        self.hashes.iter().copied()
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

    pub(super) fn add(&mut self, row: &[u8], state: &RandomState) -> SqlResult<()> {
        let mut fields = RowReader::new(row)?;
        for (column, distinct) in &mut self.0 {
            if let Some(field) = fields.seek(*column)?.filter(|field| !field.is_null()) {
                distinct.add(state.hash_one(field.bytes));
            }
        }
        Ok(())
    }
}
