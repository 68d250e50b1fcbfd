//! The cluster's time: what most clocks of the meta group's members say. Timestamps follow it, and so does SQL.
//!
//! The leader reckons it from the clocks in heartbeats, and tells it with every lease. Each node keeps it as an offset from its uptime,
//! so that a leap of its own wall clock is known at once.
//!
//! # Invariants
//! * It leaves the course of the uptime only as far as a majority of the members' clocks has.
//! * A wall clock is used only while it is within [`CLOCK_TOLERANCE_MS`] of it.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

use proto::{ClusterVersion, meta::CLOCK_TOLERANCE_MS};

use crate::{Clock, Meta, registry::LIVE_MS, state::State};

const UNKNOWN: i64 = i64::MIN;
/// Readings that are kept of a clock. A delay makes one seem behind, so the one that is farthest ahead counts.
const READINGS_MAX: usize = 4;

/// The cluster's time as one node knows it.
pub(crate) struct ClusterTime {
    clock: Arc<dyn Clock>,
    /// The time less the uptime.
    base_ms: AtomicI64,
}

impl ClusterTime {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, base_ms: AtomicI64::new(UNKNOWN) }
    }

    pub(crate) fn clock(&self) -> &dyn Clock {
        self.clock.as_ref()
    }

    fn base(&self) -> Option<i64> {
        Some(self.base_ms.load(Ordering::Relaxed)).filter(|base| *base != UNKNOWN)
    }

    fn base_of(&self, time_ms: u64) -> i64 {
        time_ms.cast_signed().saturating_sub(self.clock.uptime_ms().cast_signed())
    }

    /// Now, without a look at the wall clock.
    pub(crate) fn agreed_ms(&self) -> Option<u64> {
        Some(self.clock.uptime_ms().saturating_add_signed(self.base()?))
    }

    /// Now, by the wall clock unless that is off.
    pub(crate) fn now_ms(&self) -> Option<u64> {
        let (agreed, own) = (self.agreed_ms()?, self.clock.now_ms());
        Some(if own.abs_diff(agreed) <= CLOCK_TOLERANCE_MS { own } else { agreed })
    }

    /// How far the wall clock is ahead.
    pub(crate) fn offset_ms(&self) -> i64 {
        self.base().map_or(0, |base| self.base_of(self.clock.now_ms()).saturating_sub(base))
    }

    /// The leader has told a time at some moment of the last `delay_ms`.
    pub(crate) fn follow(&self, time_ms: u64, delay_ms: u64) {
        let base = self.base().unwrap_or_else(|| self.base_of(self.clock.now_ms()));
        let least = self.base_of(time_ms);
        self.base_ms.store(base.clamp(least, least.saturating_add_unsigned(delay_ms)), Ordering::Relaxed);
    }

    /// Moves as far as a majority of so many clocks demands, of which some were read.
    fn agree(&self, mut bases: Vec<i64>, clocks: usize) {
        let majority = clocks / 2 + 1;
        let Some(minority) = bases.len().checked_sub(majority) else { return };
        bases.sort_unstable();
        let (least, most) = (bases[minority], bases[majority - 1]);
        // In doubt behind: timestamps can catch up, but never go back.
        self.base_ms.store(self.base().map_or(least, |base| base.clamp(least, most)), Ordering::Relaxed);
    }
}

/// The other nodes' clocks as the leader has read them: its uptime then, and the clock less that.
#[derive(Debug, Default)]
pub(crate) struct Readings(BTreeMap<u64, VecDeque<(u64, i64)>>);

impl Readings {
    pub(crate) fn note(&mut self, node: u64, clock_ms: u64, now_ms: u64) {
        let readings = self.0.entry(node).or_default();
        readings.truncate(READINGS_MAX - 1);
        readings.push_front((now_ms, clock_ms.cast_signed().saturating_sub(now_ms.cast_signed())));
    }

    fn base(&self, node: u64, now_ms: u64) -> Option<i64> {
        self.0.get(&node)?.iter().filter(|(at_ms, _)| now_ms < at_ms + LIVE_MS).map(|(_, base)| *base).max()
    }
}

impl Meta {
    /// Reckons the cluster's time anew. Only the leader does.
    pub(crate) fn agree_on_time(&self) {
        let (time, leadership) = (&self.inner.time, *self.inner.group.leadership().borrow());
        // One that was deposed would take itself for another member, and count its own clock twice.
        let Some(own) = leadership.leader.filter(|_| leadership.ready) else { return };
        // Older binaries do not tell their clocks.
        let is_told = self.inner.shared.read(State::cluster_version) >= ClusterVersion::CLUSTER_TIME;
        let others: Vec<u64> = self.members().into_iter().filter(|member| is_told && *member != own).collect();
        let (registry, now_ms) = (self.inner.registry.lock(), time.clock.uptime_ms());
        let read = others.iter().filter_map(|member| registry.clocks.base(*member, now_ms));
        time.agree(read.chain([time.base_of(time.clock.now_ms())]).collect(), others.len() + 1);
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::sync::atomic::AtomicU64;

    use super::*;

    const DAY: i64 = 86_400_000;

    #[derive(Default)]
    pub(crate) struct Hands {
        now: AtomicU64,
        uptime: AtomicU64,
    }

    impl Hands {
        pub(crate) fn set(&self, now: u64, uptime: u64) {
            self.now.store(now, Ordering::Relaxed);
            self.uptime.store(uptime, Ordering::Relaxed);
        }
    }

    impl Clock for Hands {
        fn now_ms(&self) -> u64 {
            self.now.load(Ordering::Relaxed)
        }

        fn uptime_ms(&self) -> u64 {
            self.uptime.load(Ordering::Relaxed)
        }
    }

    #[test]
    fn only_a_majority_of_clocks_moves_the_time() {
        let time = ClusterTime::new(Arc::new(Hands::default()));
        time.agree(vec![DAY], 3);
        assert_eq!(time.base(), None);
        for (bases, agreed) in [
            (vec![DAY, 1000], 1000),
            (vec![DAY, 1010, 1020], 1020),
            (vec![-DAY, 1010, 1020], 1010),
            (vec![DAY, 1000], 1010),
            (vec![-DAY, 1020], 1010),
            (vec![DAY], 1010),
            (vec![DAY, DAY + 5, 1000], DAY),
        ] {
            time.agree(bases.clone(), 3);
            assert_eq!(time.base(), Some(agreed), "{bases:?}");
        }
    }

    #[test]
    fn a_clock_that_leaps_is_not_used() {
        let hands = Arc::new(Hands::default());
        let time = ClusterTime::new(hands.clone());
        hands.set(50_100, 1000);
        time.follow(50_000, 20);
        assert_eq!((time.now_ms(), time.offset_ms()), (Some(50_100), 80));
        hands.set(90_000, 2000);
        assert_eq!((time.now_ms(), time.offset_ms()), (Some(51_020), 38_980));
        time.follow(48_000, 5000);
        assert_eq!(time.now_ms(), Some(51_020), "a late answer says little");
    }
}
