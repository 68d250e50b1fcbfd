//! The sizes, loads and users of shards, as their leaders have last reported them, and the oracle's load. Pure: time comes with each call.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
};

use parking_lot::Mutex;
use proto::meta::{RequestRates, ShardLoad};

/// The load below which a shard is cold: a fifth of that from which shards are split, so that a merge causes no split.
const COLD_LOAD: u64 = 50;

/// How long it must have been so.
const COLD_MS: u64 = 60_000;

/// How long a shard's user counts without being reported again. A new leader takes four heartbeats to report it.
const USER_KEPT_MS: u64 = 8000;

/// The least time over which the oracle's requests are averaged.
const ORACLE_WINDOW_MS: u64 = 5000;

/// Requests for timestamps that cost as much as a read.
const ORACLE_REQUESTS_PER_READ: u64 = 2;

/// The reports of all shards.
#[derive(Debug, Default)]
pub(crate) struct Loads {
    shards: BTreeMap<u64, Reported>,
    /// Grows with every report.
    version: u64,
}

#[derive(Debug)]
struct Reported {
    load: ShardLoad,
    /// When it was first heard of, or last known not to be cold.
    warm_ms: u64,
    /// The node that sends it most requests, and when that was last said.
    user: Option<(u64, u64)>,
}

fn is_warm(load: &ShardLoad) -> bool {
    load.rates.map_or(0, RequestRates::load) >= COLD_LOAD
}

impl Loads {
    /// Takes a report. A new leader does not know the rates yet, so the last ones stay.
    pub(crate) fn note(&mut self, load: ShardLoad, now_ms: u64) {
        let known = self.shards.entry(load.shard).or_insert(Reported { load, warm_ms: now_ms, user: None });
        if load.epoch >= known.load.epoch {
            known.warm_ms = if is_warm(&known.load) { now_ms } else { known.warm_ms };
            known.load = ShardLoad { rates: load.rates.or(known.load.rates), ..load };
            self.version += 1;
        }
    }

    pub(crate) fn note_user(&mut self, shard: u64, node: u64, now_ms: u64) {
        self.version += u64::from(self.user_of(shard, now_ms) != Some(node));
        self.shards.entry(shard).and_modify(|known| known.user = Some((node, now_ms)));
    }

    pub(crate) fn user_of(&self, shard: u64, now_ms: u64) -> Option<u64> {
        let (node, said_ms) = self.shards.get(&shard)?.user?;
        (now_ms < said_ms + USER_KEPT_MS).then_some(node)
    }

    /// Shares a shard's load out among it and its new parts, under the old epoch, which marks that as an estimate.
    pub(crate) fn divide(&mut self, shard: u64, parts: &[u64], now_ms: u64) {
        let Some(whole) = self.of(shard).filter(|_| parts.iter().all(|part| self.of(*part).is_none())) else { return };
        let count = parts.len() as u64 + 1;
        let rates = whole.rates.map(|rates| RequestRates::from_array(rates.to_array().map(|rate| rate / count)));
        for &shard in parts.iter().chain([&shard]) {
            self.note(
                ShardLoad { shard, bytes: whole.bytes / count, rows: whole.rows / count, rates, ..whole },
                now_ms,
            );
        }
    }

    pub(crate) fn of(&self, shard: u64) -> Option<ShardLoad> {
        self.shards.get(&shard).map(|known| known.load)
    }

    pub(crate) fn is_cold(&self, shard: u64, now_ms: u64) -> bool {
        self.shards.get(&shard).is_some_and(|known| !is_warm(&known.load) && now_ms >= known.warm_ms + COLD_MS)
    }

    pub(crate) fn forget(&mut self, shard: u64) {
        self.shards.remove(&shard);
    }

    pub(crate) fn version(&self) -> u64 {
        self.version
    }
}

/// What other nodes' requests for timestamps cost the oracle's node, in the unit of a shard's load.
#[derive(Debug, Default)]
pub(crate) struct OracleLoad {
    requests: AtomicU64,
    /// When counting began, and the load before that.
    window: Mutex<(u64, u64)>,
}

impl OracleLoad {
    pub(crate) fn note_request(&self) {
        self.requests.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn measure(&self, now_ms: u64) -> u64 {
        let (since_ms, load) = &mut *self.window.lock();
        if now_ms >= *since_ms + ORACLE_WINDOW_MS {
            *load = self.requests.swap(0, Ordering::Relaxed) * 1000 / (now_ms - *since_ms) / ORACLE_REQUESTS_PER_READ;
            *since_ms = now_ms;
        }
        *load
    }
}

/// Whether a load differs enough from the one told before to be told.
pub(crate) fn is_news(told: &ShardLoad, now: &ShardLoad) -> bool {
    // Rates waver all the time. Sizes do not, so the last report of a shard at rest is exact.
    let differ = |told: u64, now: u64| told.abs_diff(now) * 10 > told.max(now);
    let have_changed = match (told.rates, now.rates) {
        (Some(told), Some(now)) => told.to_array().into_iter().zip(now.to_array()).any(|(told, now)| differ(told, now)),
        (told, now) => told.is_some() != now.is_some(),
    };
    have_changed || ShardLoad { rates: now.rates, ..*told } != *now
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(epoch: u64, reads: Option<u64>) -> ShardLoad {
        ShardLoad {
            shard: 1,
            epoch,
            rates: reads.map(|reads| RequestRates { reads, ..RequestRates::default() }),
            ..ShardLoad::default()
        }
    }

    #[test]
    fn a_shard_is_cold_a_while_after_its_load_has_ended() {
        let mut loads = Loads::default();
        loads.note(load(2, Some(500)), 0);
        loads.note(load(2, None), 1000);
        loads.note(load(1, Some(0)), 2000);
        assert!(!loads.is_cold(1, 10 * COLD_MS), "neither a new leader nor an old epoch says that it is idle");
        loads.note(load(2, Some(0)), 10 * COLD_MS);
        assert!(!loads.is_cold(1, 11 * COLD_MS - 1) && loads.is_cold(1, 11 * COLD_MS));
    }

    #[test]
    fn a_user_outlasts_a_change_of_leader_but_not_its_load() {
        let mut loads = Loads::default();
        loads.note(load(2, Some(500)), 0);
        loads.note_user(1, 7, 0);
        loads.note(load(2, None), 1000);
        assert_eq!([USER_KEPT_MS - 1, USER_KEPT_MS].map(|now_ms| loads.user_of(1, now_ms)), [Some(7), None]);
    }

    #[test]
    fn the_oracles_load_is_that_of_the_last_window() {
        let oracle = OracleLoad::default();
        (0..1000).for_each(|_| oracle.note_request());
        assert_eq!([4999, 5000, 9999, 10_000].map(|now_ms| oracle.measure(now_ms)), [0, 100, 100, 0]);
    }

    #[test]
    fn wavering_rates_are_no_news() {
        let told = load(1, Some(1000));
        assert!(!is_news(&told, &load(1, Some(950))));
        assert!(is_news(&told, &load(1, Some(800))) && is_news(&told, &ShardLoad { rows: 1, ..told }));
    }
}
