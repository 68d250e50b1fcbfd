//! A circuit breaker for a leader that keeps its lease but commits nothing.
//!
//! Leases rest on heartbeats between nodes, so they outlive a majority of a group's replicas: one has failed, say, and another waits
//! for a snapshot that cannot be read. Requests from other nodes have a deadline; without this, those of the leader's own node would
//! wait for as long as that lasts.

use std::{sync::atomic::Ordering, time::Duration};

use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, sleep};

use crate::Group;

/// As long as a request from another node may take.
const STALL_MAX: Duration = Duration::from_secs(30);
/// Between two looks. Once a group has stalled, a request fails after one.
const STALL_CHECK: Duration = Duration::from_secs(1);

/// A leader's term and commit index.
type Position = (u64, u64);

/// Since when a leader has had uncommitted entries at one position. Whoever waits for the group updates it.
#[derive(Debug, Default)]
pub(crate) struct StallWatch(Option<(Position, Instant)>);

impl StallWatch {
    /// Takes the position of a leader that has uncommitted entries now, if it is one; answers whether it has stalled.
    fn observe(&mut self, stuck_at: Option<Position>, now: Instant) -> bool {
        let since = |position| self.0.filter(|(known, _)| *known == position).map_or(now, |(_, since)| since);
        self.0 = stuck_at.map(|position| (position, since(position)));
        self.0.is_some_and(|(_, since)| now - since >= STALL_MAX)
    }
}

impl Group {
    /// Returns once this replica leads and has been unable to commit its next entry for a long time. It may still do so later.
    pub async fn stalled(&self) {
        if self.replica().standing.alone.load(Ordering::Acquire) {
            return std::future::pending().await;
        }
        loop {
            sleep(STALL_CHECK).await;
            let last = self.raft().data_metrics().borrow_watched().last_log.map_or(0, |id| id.index);
            let committed = self.committed();
            let stuck_at = (self.is_leader() && last > committed).then(|| (self.term(), committed));
            if self.replica().stall.lock().observe(stuck_at, Instant::now()) {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_position_that_stays_is_a_stall() {
        let (mut watch, start) = (StallWatch::default(), Instant::now());
        let looks = [
            (Some((1, 5)), 0, false),
            (Some((1, 6)), 1, false),
            (Some((2, 6)), 2, false),
            (Some((2, 6)), 2, false),
            (Some((2, 6)), 3, true),
            (Some((2, 6)), 4, true),
            (None, 5, false),
            (Some((2, 6)), 6, false),
        ];
        for (stuck_at, periods, is_stalled) in looks {
            assert_eq!(watch.observe(stuck_at, start + STALL_MAX * periods), is_stalled, "{stuck_at:?} at {periods}");
        }
    }
}
