//! A set of written rows, each with its first writer. It holds hashes of their keys, and counts as query memory.

use std::{
    collections::hash_map::Entry,
    hash::{BuildHasher, RandomState},
};

use ahash::AHashMap;
use datafusion::execution::memory_pool::MemoryReservation;
use query::QueryEngine;
use sql_error::SqlResult;

use crate::write_log::Writer;

/// Keys from which the set counts as query memory.
const COUNTED_KEYS_MIN: usize = 4096;
/// What it takes for each key that it has room for.
const BYTES_PER_KEY: usize = 24;

/// 128 bits of a keyed hash. Among a billion keys, two share one with a probability below 10⁻²⁰.
type Fingerprint = [u32; 4];

#[derive(Default)]
pub(crate) struct WrittenRows {
    writers: AHashMap<Fingerprint, Writer>,
    /// The rows of nested statements in their order: only their writes can be rolled back while the set is in use.
    nested: Vec<Fingerprint>,
    hasher: RandomState,
    memory: Option<MemoryReservation>,
}

impl WrittenRows {
    fn fingerprint(&self, key: &[u8]) -> Fingerprint {
        let [first, second] = [0_u8, 1].map(|half| self.hasher.hash_one((half, key)));
        [first, first >> 32, second, second >> 32].map(|word| word as u32)
    }

    /// # Errors
    /// 53200 if the set outgrows a statement's share of query memory.
    pub(crate) fn add(&mut self, key: &[u8], writer: Writer, queries: &QueryEngine) -> SqlResult<()> {
        let count = self.writers.len();
        if count >= COUNTED_KEYS_MIN && count == self.writers.capacity() {
            let bytes = 2 * (count * BYTES_PER_KEY + size_of_val(&self.nested[..]));
            let memory = self.memory.get_or_insert_with(|| queries.reservation("the set of changed rows"));
            memory.try_resize(bytes).map_err(|error| fragment::from_datafusion(&error))?;
        }
        let fingerprint = self.fingerprint(key);
        if let Entry::Vacant(free) = self.writers.entry(fingerprint) {
            free.insert(writer);
            self.nested.extend((writer == Writer::Nested).then_some(fingerprint));
        }
        Ok(())
    }

    pub(crate) fn writer(&self, key: &[u8]) -> Option<Writer> {
        self.writers.get(&self.fingerprint(key)).copied()
    }

    pub(crate) fn nested_count(&self) -> usize {
        self.nested.len()
    }

    /// Forgets all but so many of the rows that nested statements have written.
    pub(crate) fn truncate_nested(&mut self, count: usize) {
        for undone in self.nested.split_off(self.nested.len().min(count)) {
            self.writers.remove(&undone);
        }
    }
}
