//! Whether rows that exist have unique keys, when these are put into an index that nobody else can find yet.
//!
//! Up to a bound the keys are known by fingerprint, so that the first duplicate is found at once. Beyond it they are only counted:
//! rows with the same key have one entry, so an index with fewer entries than were written tells that there are duplicates. Which
//! they are is then found out a share of the fingerprints at a time.

use std::sync::OnceLock;

use access::rows::wire_span;
use ahash::{AHashSet, RandomState};
use catalog::{IndexId, TableDescriptor, key};
use sql_error::SqlResult;

use crate::Changes;

/// Keys whose fingerprints are kept: with all of them an index takes 40 MB. Tests come to the other way sooner.
const KNOWN_MAX: u64 = if cfg!(debug_assertions) { 1000 } else { 1 << 20 };

/// Keys that were written to an index.
#[derive(Default)]
pub(crate) struct Seen {
    fingerprints: AHashSet<u128>,
    keys: u64,
    /// Entries that exclude no others.
    others: u64,
    /// Some of the keys were only counted, by tasks.
    has_unchecked: bool,
}

/// The entries that a task has written to an index.
#[derive(Clone, Copy, prost::Message)]
pub(crate) struct EntryCount {
    #[prost(uint64, tag = 1)]
    pub(crate) unique: u64,
    #[prost(uint64, tag = 2)]
    pub(crate) others: u64,
}

impl Seen {
    /// Takes a key that is to be unique. Answers false if it is known that there was the same before.
    pub(crate) fn insert(&mut self, key: &[u8]) -> bool {
        self.keys += 1;
        if self.keys <= KNOWN_MAX {
            return self.fingerprints.insert(fingerprint(key));
        }
        self.fingerprints = AHashSet::new();
        true
    }

    /// The same for an entry, which may be one that excludes no others.
    pub(crate) fn admits(&mut self, key: &[u8], is_unique: bool) -> bool {
        self.others += u64::from(!is_unique);
        !is_unique || self.insert(key)
    }

    pub(crate) fn add_unchecked(&mut self, entries: EntryCount) {
        self.keys += entries.unique;
        self.others += entries.others;
        self.has_unchecked |= entries.unique > 0;
    }

    fn is_certain(&self) -> bool {
        self.keys <= KNOWN_MAX && !self.has_unchecked
    }

    /// How many shares of the fingerprints have to be looked at, each no larger than the bound.
    fn shares(&self) -> u64 {
        self.keys.div_ceil(KNOWN_MAX / 2)
    }
}

/// One share of the keys, to find a duplicate in it.
pub(crate) struct Share {
    number: u64,
    of: u64,
    seen: AHashSet<u128>,
}

impl Share {
    /// Whether the key is in this share and was there before.
    pub(crate) fn repeats(&mut self, key: &[u8]) -> bool {
        let fingerprint = fingerprint(key);
        fingerprint % u128::from(self.of) == u128::from(self.number) && !self.seen.insert(fingerprint)
    }
}

/// 128 bits make an accidental match as unlikely as a broken disk.
fn fingerprint(key: &[u8]) -> u128 {
    static STATES: OnceLock<[RandomState; 2]> = OnceLock::new();
    let [first, second] = STATES.get_or_init(Default::default);
    u128::from(first.hash_one(key)) << 64 | u128::from(second.hash_one(key))
}

impl Changes<'_> {
    /// The shares in which a duplicate has to be looked for; none if every key that was written to an index is there.
    pub(crate) async fn doubtful(
        &mut self,
        table: &TableDescriptor,
        index: IndexId,
        seen: &Seen,
    ) -> SqlResult<Vec<Share>> {
        if seen.is_certain() || self.count_entries(table, index).await? == seen.keys + seen.others {
            return Ok(Vec::new());
        }
        let of = seen.shares();
        Ok((0..of).map(|number| Share { number, of, seen: AHashSet::new() }).collect())
    }

    async fn count_entries(&mut self, table: &TableDescriptor, index: IndexId) -> SqlResult<u64> {
        let spans = key::index_spans(table, index).into_iter().map(wire_span);
        let mut scanner = self.txn.kv.scan_newest(spans).await?;
        let mut count = 0;
        while let Some(batch) = self.txn.kv.next_batch(&mut scanner).await? {
            count += batch.len() as u64;
            tokio::task::yield_now().await;
        }
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicates_are_found_at_once_or_in_one_of_the_shares() {
        let key = |number: u64| bytes::Bytes::copy_from_slice(&number.to_be_bytes());
        let mut seen = Seen::default();
        assert!(seen.insert(&key(1)) && !seen.insert(&key(1)) && seen.is_certain());
        for number in 2..=KNOWN_MAX * 2 {
            seen.insert(&key(number));
        }
        assert!(!seen.is_certain() && seen.fingerprints.is_empty());
        let of = seen.shares();
        let shares = (0..of).map(|number| Share { number, of, seen: AHashSet::new() });
        let repeats = |mut share: Share| !share.repeats(&key(7)) && share.repeats(&key(7));
        assert_eq!(shares.map(repeats).filter(|found| *found).count(), 1);
    }
}
