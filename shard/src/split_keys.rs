//! Choosing the keys at which a shard is split.
//!
//! A border is a stored key or a prefix of one, so that all versions of a key stay on one side of it.

use std::sync::{Arc, atomic::Ordering};

use bytes::Bytes;
use proto::{FORWARDING_INDEX, SYSTEM_STORAGE, Timestamp, after_prefix, index_id, kv, slot_part, table_id, table_part};
use storage::{Cf, Engine, Span};

use crate::{
    bucket_scan::scan_buckets,
    histogram::Purpose,
    mvcc,
    replica::{Failure, Replica, read_failure},
    traffic::Verdict,
};

/// Parts of one split. A shard that needs more is split again.
const PARTS_MAX: u64 = 32;

/// A shard of fewer buckets than this is read whole, to find keys between theirs.
const BUCKETS_MIN: u64 = 32;

impl Replica {
    /// The keys at which this shard is best split; none if there is no such key.
    pub(crate) async fn choose_split(self: &Arc<Self>, choose: kv::ChooseSplit) -> Result<kv::SplitKeys, Failure> {
        let at = self.here()?;
        let wanted = if choose.by_load {
            self.traffic.judge().map(Verdict::split_keys).unwrap_or_default()
        } else {
            self.quantiles(choose.max_bytes).await?
        };
        let span = self.shared.span();
        let borders =
            wanted.iter().filter_map(|key| border_near(self.engine(), &span, key, choose.max_bytes > 0).transpose());
        let mut keys = borders.collect::<storage::Result<Vec<_>>>().map_err(|error| read_failure(&error))?;
        keys.sort_unstable();
        keys.dedup();
        self.check_still(at)?;
        if keys.is_empty() && (choose.max_bytes > 0 || (choose.by_load && !wanted.is_empty())) {
            self.indivisible_at.store(self.shared.histogram.size().bytes.max(1), Ordering::Relaxed);
        }
        Ok(kv::SplitKeys { keys })
    }

    /// Keys that divide the bytes evenly, into parts of at most three quarters of `max_bytes`, or into two.
    async fn quantiles(&self, max_bytes: u64) -> Result<Vec<Bytes>, Failure> {
        scan_buckets(self, Purpose::Refine, Timestamp::ZERO).await?;
        let total = self.shared.histogram.size().bytes;
        let sizes = if total < BUCKETS_MIN * self.shared.histogram.bucket_bytes() {
            let step = (total / (4 * PARTS_MAX)).max(1);
            let found =
                storage::blocking(|| mvcc::collect(self.engine(), &self.shared.span(), Timestamp::ZERO, step, None));
            let tallies = found.map_err(|error| read_failure(&error))?.tallies;
            tallies.into_iter().map(|tally| (tally.start, tally.bytes)).collect()
        } else {
            self.shared.histogram.sizes()
        };
        let parts = if max_bytes == 0 { 2 } else { (total * 4).div_ceil(max_bytes * 3).clamp(2, PARTS_MAX) };
        Ok(quantiles(&sizes, parts))
    }
}

/// For each border between so many equal parts, the first key of the piece that begins nearest to it.
fn quantiles(sizes: &[(Bytes, u64)], parts: u64) -> Vec<Bytes> {
    let total: u64 = sizes.iter().map(|(_, bytes)| bytes).sum();
    let before = sizes.iter().scan(0, |sum, (start, bytes)| Some((std::mem::replace(sum, *sum + bytes), start)));
    let starts: Vec<(u64, &Bytes)> = before.skip(1).collect();
    let nearest = |part: u64| starts.iter().min_by_key(|(before, _)| before.abs_diff(total * part / parts));
    (1..parts).filter_map(nearest).map(|(_, start)| (*start).clone()).collect()
}

/// The nearest allowed border to a key that leaves versions on both sides.
fn border_near(engine: &dyn Engine, span: &Span, wanted: &[u8], is_too_large: bool) -> storage::Result<Option<Bytes>> {
    let Some(key) = first_key(engine, wanted.max(&span.start), &span.end)? else { return Ok(None) };
    let around = |prefix: &[u8]| vec![Bytes::copy_from_slice(prefix), after_prefix(prefix)];
    let inside = match index_id(&key) {
        Some(FORWARDING_INDEX) => Bytes::copy_from_slice(table_part(&key)),
        _ => key.clone(),
    };
    let candidates = match slot_part(&key) {
        // Colocated rows stay together, so a slot is split only while one table has it to itself, or when it alone is
        // too large for a shard. Any number of tables may share it.
        Some(slot) => {
            let (start, end) = (slot.max(&span.start), after_prefix(table_part(&key)));
            let other = first_key(engine, &end, &span.end)?.is_some_and(|next| next.starts_with(slot));
            let is_alone = !other && first_key(engine, start, table_part(&key))?.is_none();
            around(slot).into_iter().chain((is_alone || is_too_large).then_some(inside)).collect()
        }
        // A change of the catalog commits in one phase.
        None if table_id(&key) == Some(SYSTEM_STORAGE) => around(table_part(&key)),
        None => vec![inside],
    };
    for border in candidates {
        if first_key(engine, &span.start, &border)?.is_some() && first_key(engine, &border, &span.end)?.is_some() {
            return Ok(Some(border));
        }
    }
    Ok(None)
}

/// The first key with a version from `start` up to `end`.
pub(crate) fn first_key(engine: &dyn Engine, start: &[u8], end: &[u8]) -> storage::Result<Option<Bytes>> {
    if !end.is_empty() && start >= end {
        return Ok(None);
    }
    let mut cursor = engine.cursor(Cf::Data, &Span::new(start, end))?;
    let version = if cursor.first()? { mvcc::split_version(cursor.key()) } else { None };
    Ok(version.map(|(key, _)| Bytes::copy_from_slice(key)))
}

#[cfg(test)]
mod tests {
    use storage::{Batch, MemoryEngine};

    use super::*;

    fn key(table: u8, index: u8, row: u8) -> Vec<u8> {
        vec![0, 0, 0, table, 0, 0, 0, index, row]
    }

    fn slot(slot: u8) -> Vec<u8> {
        vec![0x80, 0, 0, 5, 0, slot]
    }

    fn in_slot(number: u8, table: u8, row: u8) -> Vec<u8> {
        [slot(number), key(table, 1, row)].concat()
    }

    /// The border for the second of the keys, which are all that a shard has.
    fn border(keys: &[Vec<u8>]) -> Option<Vec<u8>> {
        border_of(keys, false)
    }

    fn border_of(keys: &[Vec<u8>], is_too_large: bool) -> Option<Vec<u8>> {
        let (engine, mut batch) = (MemoryEngine::default(), Batch::default());
        keys.iter().for_each(|key| batch.put(Cf::Data, mvcc::version_key(key, Timestamp(1)), [1]));
        engine.write(&batch).unwrap();
        border_near(&engine, &Span::default(), &keys[1], is_too_large).unwrap().map(Vec::from)
    }

    #[test]
    fn what_belongs_together_is_not_split() {
        assert_eq!(border(&[key(20, 1, 1), key(20, 1, 2)]), Some(key(20, 1, 2)));
        assert_eq!(border(&[key(19, 1, 1), key(20, 0, 2)]), Some(vec![0, 0, 0, 20]));
        assert_eq!(border(&[key(10, 1, 1), key(10, 1, 2)]), None);
        assert_eq!(border(&[key(10, 1, 1), key(10, 1, 2), key(20, 1, 1)]), Some(vec![0, 0, 0, 11]));
        assert_eq!(border(&[in_slot(0, 20, 1), in_slot(1, 20, 2)]), Some(slot(1)));
        assert_eq!(border(&[in_slot(0, 20, 1), in_slot(0, 20, 2), in_slot(3, 20, 1)]), Some(slot(1)));
        assert_eq!(border(&[in_slot(0, 20, 1), in_slot(0, 20, 2)]), Some(in_slot(0, 20, 2)));
        assert_eq!(border(&[in_slot(0, 20, 1), in_slot(0, 20, 2), in_slot(0, 21, 1)]), None);
        assert_eq!(border(&[in_slot(0, 19, 1), in_slot(0, 20, 2)]), None);
    }

    #[test]
    fn a_slot_of_several_tables_is_split_once_it_is_too_large_by_itself() {
        let shared = [in_slot(0, 19, 1), in_slot(0, 20, 2), in_slot(0, 21, 1)];
        assert_eq!(border_of(&shared, true), Some(in_slot(0, 20, 2)));
        assert_eq!(border_of(&[&shared[..], &[in_slot(1, 19, 1)]].concat(), true), Some(slot(1)));
    }

    #[test]
    fn parts_get_equal_bytes() {
        let sizes = [("a", 10), ("b", 10), ("c", 40), ("d", 30), ("e", 30)].map(|(key, bytes)| (key.into(), bytes));
        assert_eq!(quantiles(&sizes, 2), ["d"]);
        assert_eq!(quantiles(&sizes, 4), ["c", "d", "e"]);
        assert!(quantiles(&sizes[..1], 2).is_empty());
    }
}
