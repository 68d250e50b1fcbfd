//! The pace of timestamps: that of the cluster's time, or half that of time passed where that lies behind or is unknown.
//!
//! Timestamps lie ahead after most clocks were set back. They must go on all the same, or whatever waits for an age (leases, old
//! intents, old snapshots) would wait until the clocks have caught up. At half the pace they do catch up.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use proto::Timestamp;

use crate::time::ClusterTime;

/// Milliseconds for the oracle.
pub(crate) struct Pace {
    time: Arc<ClusterTime>,
    /// Added to half of the uptime. Only rises.
    lead_ms: AtomicU64,
}

impl Pace {
    pub(crate) fn new(time: Arc<ClusterTime>) -> Self {
        Self { time, lead_ms: AtomicU64::new(0) }
    }

    /// Now.
    pub(crate) fn now_ms(&self) -> u64 {
        let paced = self.lead_ms.load(Ordering::Relaxed) + self.time.clock().uptime_ms() / 2;
        self.time.now_ms().unwrap_or(0).max(paced)
    }

    /// Takes note of the last timestamp. For the leader to call now and then, but not before it has waited for the window to pass.
    pub(crate) fn follow(&self, last: Timestamp) {
        let lead = last.millis().saturating_sub(self.time.clock().uptime_ms() / 2);
        self.lead_ms.fetch_max(lead, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::tests::Hands;

    #[test]
    fn timestamps_go_on_while_the_time_lies_behind() {
        let hands = Arc::new(Hands::default());
        let time = Arc::new(ClusterTime::new(hands.clone()));
        let set = |now, uptime| {
            hands.set(now, uptime);
            time.follow(now, 0);
        };
        set(1000, 0);
        let pace = Pace::new(Arc::clone(&time));
        pace.follow(Timestamp::from_millis(5000));
        assert_eq!(pace.now_ms(), 5000);
        set(3000, 2000);
        assert_eq!(pace.now_ms(), 6000);
        set(20_000, 19_000);
        assert_eq!(pace.now_ms(), 20_000, "the time has caught up");
        pace.follow(Timestamp::from_millis(20_000));
        set(4000, 20_000);
        assert_eq!(pace.now_ms(), 20_500, "and was set back");
    }
}
