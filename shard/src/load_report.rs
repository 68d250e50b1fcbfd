//! What a node tells the meta group about the size and load of the shards that it leads.

use std::sync::atomic::Ordering;

use proto::meta::{Hotspot, ShardLoad};

use crate::{histogram::Size, node::Node, replica::Replica};

/// A shard has hot rows if more than one in so many writes has waited for a lock.
const CONTENDED_WRITES: u64 = 10;
/// A split reads all intents before the new shards serve, about a second for each million. So a split by size waits while there are
/// more than these, until the shard is so many times too large.
const SPLIT_INTENTS_MAX: u64 = 1 << 16;
const OVERSIZE_MAX: u64 = 8;

impl Node {
    /// Measures every served shard. To be called about once a second, by one caller.
    pub fn measure_loads(&self) -> Vec<ShardLoad> {
        self.inner.replicas().iter().filter_map(|replica| replica.measure_load()).collect()
    }

    /// Notes the size above which shards are split.
    pub fn set_shard_max_bytes(&self, bytes: u64) {
        self.inner.environment.max_bytes.store(bytes, Ordering::Relaxed);
    }
}

impl Replica {
    fn measure_load(&self) -> Option<ShardLoad> {
        let at = self.here().ok()?;
        let Size { bytes, rows } = self.shared.histogram.size();
        let (rates, is_busy) = self.traffic.measure(at.term, at.epoch.0);
        let verdict = if is_busy { self.traffic.judge() } else { None };
        // Another size may bring a key at which it can be split.
        let failed_at = self.indivisible_at.load(Ordering::Relaxed);
        let is_indivisible = (failed_at > 0 && bytes.abs_diff(failed_at) <= failed_at / 8)
            || defers_split(bytes, self.environment.max_bytes.load(Ordering::Relaxed), self.shared.intents.count());
        let spread_percent = verdict.as_ref().map_or(0, |verdict| verdict.spread_percent);
        let has_affinity = verdict.as_ref().is_some_and(|verdict| !verdict.affinity_borders.is_empty());
        let has_hot_rows = rates.is_some_and(|rates| rates.lock_waits * CONTENDED_WRITES > rates.writes);
        let hotspot = match &verdict {
            _ if is_indivisible => Hotspot::Indivisible,
            // A commit on two shards would hold their locks longer.
            Some(verdict) if verdict.hotspot == Hotspot::Divisible && has_hot_rows && spread_percent > 0 => {
                Hotspot::OneKey
            }
            Some(verdict) => verdict.hotspot,
            None => Hotspot::None,
        };
        let key = verdict.map(|verdict| verdict.key).unwrap_or_default();
        let (table, index) = (proto::table_id(&key).unwrap_or(0), proto::index_id(&key).unwrap_or(0));
        Some(ShardLoad {
            shard: self.shared.shard.0,
            epoch: at.epoch.0,
            bytes,
            rows,
            rates,
            hotspot: hotspot.into(),
            spread_percent,
            has_affinity,
            table,
            index,
            columnar_bytes: self.shared.columnar.bytes() as u64,
        })
    }
}

fn defers_split(bytes: u64, max_bytes: u64, intents: u64) -> bool {
    intents > SPLIT_INTENTS_MAX && (max_bytes..max_bytes.saturating_mul(OVERSIZE_MAX)).contains(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_many_intents_defer_a_split_and_not_for_ever() {
        assert_eq!([99, 101, 799, 800].map(|bytes| defers_split(bytes, 100, 1_000_000)), [false, true, true, false]);
        assert!(!defers_split(101, 100, 1000));
    }
}
