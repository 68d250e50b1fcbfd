//! The rows that a statement has changed, so that it changes none twice.

use std::hash::{BuildHasher, RandomState};

use ahash::AHashSet;
use datafusion::execution::memory_pool::MemoryReservation;
use query::QueryEngine;
use sql_error::SqlResult;

/// Keys from which the set counts as query memory.
const COUNTED_KEYS_MIN: usize = 4096;
/// What the table takes for each key that it has room for.
const BYTES_PER_KEY: usize = 20;

/// A set of row keys, by fingerprints of 128 bits from a keyed hash. Among a billion keys, two share one with a probability below 10⁻²⁰.
#[derive(Debug, Default)]
pub struct KeySet {
    fingerprints: AHashSet<[u64; 2]>,
    hasher: RandomState,
    memory: Option<MemoryReservation>,
}

impl KeySet {
    fn fingerprint(&self, key: &[u8]) -> [u64; 2] {
        [0_u8, 1].map(|half| self.hasher.hash_one((half, key)))
    }

    pub fn contains(&self, key: &[u8]) -> bool {
        self.fingerprints.contains(&self.fingerprint(key))
    }

    /// Answers whether the key is new.
    ///
    /// # Errors
    /// 53200 if the set outgrows the statement's share of query memory.
    pub fn insert(&mut self, key: &[u8], queries: &QueryEngine) -> SqlResult<bool> {
        let count = self.fingerprints.len();
        if count >= COUNTED_KEYS_MIN && count == self.fingerprints.capacity() {
            let memory = self.memory.get_or_insert_with(|| queries.reservation("the set of changed rows"));
            memory.try_resize(2 * count * BYTES_PER_KEY).map_err(|error| fragment::from_datafusion(&error))?;
        }
        let fingerprint = self.fingerprint(key);
        Ok(self.fingerprints.insert(fingerprint))
    }
}
