//! Snapshots in use by this process, so that garbage collection spares what they can see.
//!
//! The process reports its oldest one now and then. One that could not for long is not counted any more: what its older
//! snapshots see may be gone, and reading at them fails, also once it reports again.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use parking_lot::{Mutex, RwLock};
use proto::Timestamp;
use tokio::time::Instant;

use crate::{Client, Error, Result};

/// Age of the last report from which snapshots taken before it are not used any more. The meta group counts those of a
/// silent node for three minutes; the rest is for requests on their way.
const REPORT_AGE_MAX: Duration = Duration::from_secs(150);

/// The process id of the session that uses a snapshot.
pub(crate) type Holder = i32;
/// The holder of the snapshots that jobs and background work use.
pub(crate) const NO_SESSION: Holder = 0;

/// Keeps what a snapshot sees from being collected as garbage.
pub struct SnapshotPin {
    client: Client,
    snapshot: Timestamp,
    holder: Holder,
}

impl SnapshotPin {
    pub(crate) fn new(client: Client, snapshot: Timestamp) -> Self {
        Self::held_by(NO_SESSION, client, snapshot)
    }

    pub(crate) fn held_by(holder: Holder, client: Client, snapshot: Timestamp) -> Self {
        client.inner.snapshots.register(snapshot, holder);
        Self { client, snapshot, holder }
    }

    /// The snapshot.
    pub fn timestamp(&self) -> Timestamp {
        self.snapshot
    }
}

impl std::fmt::Debug for SnapshotPin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("SnapshotPin").field(&self.snapshot).finish()
    }
}

impl Drop for SnapshotPin {
    fn drop(&mut self) {
        self.client.inner.snapshots.release(self.snapshot, self.holder);
    }
}

/// Timestamps that open transactions and statements read at, by holder, with how many use each.
#[derive(Debug, Default)]
pub(crate) struct Snapshots {
    live: Mutex<BTreeMap<(Timestamp, Holder), usize>>,
    reported: RwLock<Reported>,
}

#[derive(Debug, Default)]
struct Reported {
    /// When the last report was begun, by both clocks.
    last: Option<(Instant, Timestamp)>,
    /// Snapshots in use that a gap between two reports has left unprotected.
    lapsed: BTreeSet<Timestamp>,
}

impl Snapshots {
    pub(crate) fn register(&self, timestamp: Timestamp, holder: Holder) {
        *self.live.lock().entry((timestamp, holder)).or_default() += 1;
    }

    pub(crate) fn release(&self, timestamp: Timestamp, holder: Holder) {
        let mut live = self.live.lock();
        let count = live.get_mut(&(timestamp, holder)).expect("a released snapshot is registered");
        *count -= 1;
        if *count == 0 {
            live.remove(&(timestamp, holder));
        }
    }

    /// Notes a report that was begun at `at` and `now`, and has been answered by `present`.
    pub(crate) fn reported(&self, (at, now): (Instant, Timestamp), present: Instant) {
        let (live, mut reported) = (self.live.lock(), self.reported.write());
        reported
            .lapsed
            .retain(|snapshot| live.range((*snapshot, Holder::MIN)..=(*snapshot, Holder::MAX)).next().is_some());
        if let Some((last_at, last_now)) = reported.last.replace((at, now))
            && present.duration_since(last_at) >= REPORT_AGE_MAX
        {
            reported.lapsed.extend(live.range(..=(last_now, Holder::MAX)).map(|((snapshot, _), _)| *snapshot));
        }
    }

    fn is_kept(&self, snapshot: Timestamp, present: Instant) -> bool {
        // Whatever was taken since the report is newer than what the next reports allow to go.
        let reported = self.reported.read();
        let is_counted =
            |(at, now): (Instant, Timestamp)| snapshot > now || present.duration_since(at) < REPORT_AGE_MAX;
        reported.last.is_none_or(is_counted) && !reported.lapsed.contains(&snapshot)
    }

    /// The oldest snapshot in use.
    pub(crate) fn oldest(&self) -> Option<Timestamp> {
        self.live.lock().first_key_value().map(|((timestamp, _), _)| *timestamp)
    }

    fn oldest_by_holder(&self) -> BTreeMap<Holder, Timestamp> {
        // Every statement takes this lock, so only the copy is made under it.
        let live: Vec<(Timestamp, Holder)> = self.live.lock().keys().copied().collect();
        let mut oldest = BTreeMap::new();
        for (timestamp, holder) in live {
            oldest.entry(holder).or_insert(timestamp);
        }
        oldest
    }
}

impl Client {
    /// How many snapshots this process keeps in use.
    pub fn snapshots_in_use(&self) -> usize {
        self.inner.snapshots.live.lock().values().sum()
    }

    /// The oldest snapshot that each session of this process uses, by [process id](crate::Txn::set_session).
    pub fn snapshots_of_sessions(&self) -> BTreeMap<i32, Timestamp> {
        self.inner.snapshots.oldest_by_holder()
    }

    /// Makes sure that what a snapshot sees is still there; 0 stands for the latest state.
    pub fn check_snapshot(&self, read_ts: u64) -> Result<()> {
        let kept = read_ts == 0 || self.inner.snapshots.is_kept(Timestamp(read_ts), Instant::now());
        if kept { Ok(()) } else { Err(Error::SnapshotTooOld) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshots_from_before_an_old_report_are_not_used() {
        let snapshots = Snapshots::default();
        let now = Instant::now();
        assert!(snapshots.is_kept(Timestamp(5), now), "nothing is collected before every node has reported");
        snapshots.reported((now, Timestamp(9)), now);
        assert!(snapshots.is_kept(Timestamp(5), now));
        let later = now + REPORT_AGE_MAX;
        assert_eq!([5, 9, 10].map(|ts| snapshots.is_kept(Timestamp(ts), later)), [false, false, true]);
    }

    #[test]
    fn a_late_report_does_not_bring_a_snapshot_back() {
        let (snapshots, first) = (Snapshots::default(), Instant::now());
        snapshots.register(Timestamp(5), NO_SESSION);
        snapshots.reported((first, Timestamp(9)), first);
        let late = first + REPORT_AGE_MAX;
        snapshots.reported((late, Timestamp(20)), late);
        assert_eq!([5, 6].map(|ts| snapshots.is_kept(Timestamp(ts), late)), [false, true]);
        snapshots.release(Timestamp(5), NO_SESSION);
        snapshots.reported((late, Timestamp(21)), late);
        assert!(snapshots.is_kept(Timestamp(5), late), "a read of the past asks the safe point itself");
    }

    #[test]
    fn each_holder_has_its_own_oldest_snapshot() {
        let snapshots = Snapshots::default();
        for (ts, holder) in [(7, 1), (5, 1), (5, 2), (9, 3)] {
            snapshots.register(Timestamp(ts), holder);
        }
        snapshots.release(Timestamp(5), 2);
        assert_eq!(snapshots.oldest_by_holder(), [(1, Timestamp(5)), (3, Timestamp(9))].into());
    }

    #[test]
    fn the_oldest_snapshot_counts_until_its_last_user_is_gone() {
        let snapshots = Snapshots::default();
        for ts in [7, 5, 5] {
            snapshots.register(Timestamp(ts), NO_SESSION);
        }
        assert_eq!(snapshots.oldest(), Some(Timestamp(5)));
        snapshots.release(Timestamp(5), NO_SESSION);
        assert_eq!(snapshots.oldest(), Some(Timestamp(5)));
        snapshots.release(Timestamp(5), NO_SESSION);
        assert_eq!(snapshots.oldest(), Some(Timestamp(7)));
        snapshots.release(Timestamp(7), NO_SESSION);
        assert_eq!(snapshots.oldest(), None);
    }
}
