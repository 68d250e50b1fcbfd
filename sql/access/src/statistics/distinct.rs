//! The number of distinct values, estimated from their smallest hashes.

use std::collections::BTreeSet;

use ahash::RandomState;
use catalog::{ColumnId, row::RowReader};
use sql_error::SqlResult;

/// Hashes kept: the estimate's error is about one in the root of this.
const HASHES_MAX: usize = 1024;
/// Hashes by which the values of a column with few of them are recognized.
const RECENT: usize = 256;

#[derive(Clone)]
pub(super) struct Distinct {
    hashes: BTreeSet<u64>,
    /// The least hash that is too great to be kept.
    dropped: Option<u64>,
    recent: [Option<u64>; RECENT],
}

impl Default for Distinct {
    fn default() -> Self {
        Self { hashes: BTreeSet::new(), dropped: None, recent: [None; RECENT] }
    }
}

impl Distinct {
    /// Answers false if the value is known to have come before.
    #[inline]
    pub(super) fn add(&mut self, hash: u64) -> bool {
        let is_new = self.recent[hash as usize % RECENT].replace(hash) != Some(hash);
        if is_new
            && self.dropped.is_none_or(|dropped| hash < dropped)
            && self.hashes.insert(hash)
            && self.hashes.len() > HASHES_MAX
        {
            self.dropped = self.hashes.pop_last();
        }
        is_new
    }

    /// Added to another, they make the sketch of the union.
    pub(super) fn hashes(&self) -> impl Iterator<Item = u64> {
        self.hashes.iter().copied()
    }

    pub(super) fn estimate(&self) -> u64 {
        match self.hashes.last() {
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
