//! Some columns of the rows of a span, as of a timestamp. Immutable.

use std::sync::Arc;

use arrow::array::{Array, AsArray, BinaryArray, RecordBatch};
use fragment::{Encoded, ScanColumn};
use proto::Timestamp;

/// Rows of a full segment: one batch.
pub(crate) const SEGMENT_ROWS: usize = 8192;

pub(crate) struct Segment {
    pub(crate) ts: Timestamp,
    /// What all keys begin with.
    prefix: Vec<u8>,
    /// The rest of each key.
    suffixes: BinaryArray,
    columns: Vec<(ScanColumn, Arc<Encoded>)>,
}

impl Segment {
    /// From a batch of these columns and the rows' keys.
    pub(crate) fn new(ts: Timestamp, columns: &[ScanColumn], batch: RecordBatch) -> Self {
        let keys = batch.column(columns.len()).as_binary::<i32>();
        let ends = keys.iter().flatten().next().zip(keys.iter().flatten().next_back()).unwrap_or_default();
        let prefix: Vec<u8> = ends.0.iter().zip(ends.1).map_while(|(a, b)| (a == b).then_some(*a)).collect();
        let mut suffixes = BinaryArray::from_iter_values((0..keys.len()).map(|row| &keys.value(row)[prefix.len()..]));
        suffixes.shrink_to_fit();
        let arrays = columns.iter().zip(batch.into_parts().1);
        let columns =
            arrays.map(|(column, array)| (column.clone(), Arc::new(Encoded::new(column.oid, array)))).collect();
        Self { ts, prefix, suffixes, columns }
    }

    /// Takes over the columns of a segment with the same rows.
    pub(crate) fn extend(&mut self, other: &Self) {
        self.columns.extend(other.columns.iter().cloned());
    }

    pub(crate) fn rows(&self) -> usize {
        self.suffixes.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.suffixes.get_array_memory_size() + self.columns.iter().map(|(_, column)| column.bytes()).sum::<usize>()
    }

    pub(crate) fn columns(&self) -> impl Iterator<Item = &ScanColumn> {
        self.columns.iter().map(|(column, _)| column)
    }

    pub(crate) fn column(&self, wanted: &ScanColumn) -> Option<&Encoded> {
        self.columns.iter().find(|(column, _)| column == wanted).map(|(_, encoded)| &**encoded)
    }

    /// How many rows lie before a key, and whether the next one has it.
    pub(crate) fn position(&self, key: &[u8]) -> (usize, bool) {
        let Some(suffix) = key.strip_prefix(&self.prefix[..]) else {
            return (if *key < *self.prefix { 0 } else { self.rows() }, false);
        };
        let (mut low, mut high) = (0, self.rows());
        while low < high {
            let middle = low.midpoint(high);
            (low, high) = if self.suffixes.value(middle) < suffix { (middle + 1, high) } else { (low, middle) };
        }
        (low, low < self.rows() && self.suffixes.value(low) == suffix)
    }
}
