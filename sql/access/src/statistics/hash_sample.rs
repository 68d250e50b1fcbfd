//! A sample of the rows whose keys hash below a bound. Cut to the lowest of their bounds, several are one uniform sample.

use std::collections::BinaryHeap;

/// Ordered by its hash.
#[derive(PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub(super) struct SampledRow {
    #[prost(fixed64, tag = 1)]
    pub(super) hash: u64,
    #[prost(bytes = "vec", tag = 2)]
    pub(super) key: Vec<u8>,
    #[prost(bytes = "vec", tag = 3)]
    pub(super) value: Vec<u8>,
}

/// Every row so far whose key hashes below `bound`.
pub(super) struct HashSample {
    pub(super) rows: BinaryHeap<SampledRow>,
    pub(super) bound: u64,
    bytes: usize,
    rows_max: usize,
    bytes_max: usize,
}

impl HashSample {
    pub(super) fn new(rows_max: usize, bytes_max: usize) -> Self {
        Self { rows: BinaryHeap::new(), bound: u64::MAX, bytes: 0, rows_max, bytes_max }
    }

    pub(super) fn add(&mut self, hash: u64, key: &[u8], value: &[u8]) {
        if hash < self.bound {
            self.bytes += key.len() + value.len();
            self.rows.push(SampledRow { hash, key: key.to_vec(), value: value.to_vec() });
            self.cut(self.bound);
        }
    }

    /// Lowers the bound to another, and further while the sample is too large.
    pub(super) fn cut(&mut self, bound: u64) {
        self.bound = self.bound.min(bound);
        while let Some(row) = self.rows.peek()
            && (row.hash >= self.bound || self.rows.len() > self.rows_max || self.bytes > self.bytes_max)
        {
            self.bytes -= row.key.len() + row.value.len();
            self.bound = self.bound.min(row.hash);
            self.rows.pop();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statistics::distinct::hasher;

    #[test]
    fn a_small_shard_has_no_more_than_its_share_of_a_merged_sample() {
        let mut merged = HashSample::new(2000, usize::MAX);
        for keys in [0..1000_u32, 1000..10_000] {
            let mut part = HashSample::new(900, usize::MAX);
            keys.map(u32::to_be_bytes).for_each(|key| part.add(hasher().hash_one(key), &key, b""));
            assert_eq!(part.rows.len(), 900);
            merged.cut(part.bound);
            part.rows.iter().for_each(|row| merged.add(row.hash, &row.key, &row.value));
        }
        let of_small = merged.rows.iter().filter(|row| row.key[..] < 1000_u32.to_be_bytes()[..]).count();
        assert!((60..140).contains(&of_small) && merged.rows.len() == 900 + of_small, "{of_small}");
    }
}
