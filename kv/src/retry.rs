//! Routing a request anew: what is learned from a refusal, and for how long it is tried.

use std::time::Duration;

use proto::{NodeId, kv::failure::Kind};
use tokio::time::Instant;

use crate::{Client, Error, Result, Route};

/// Longest time that a request is routed anew without being accepted. A shard that lost its leader has a new one in a fraction of it.
const ROUTE_TIME_MAX: Duration = Duration::from_secs(10);
/// An attempt that lasts so long was accepted, and has waited at its shard: it is more than a connection may take to be made.
const ACCEPTED_TIME: Duration = Duration::from_secs(2);
/// First pause between attempts; doubles.
const BACKOFF_MIN: Duration = Duration::from_millis(1);
/// Longest pause between attempts: a part of what a client notices of a failover.
const BACKOFF_MAX: Duration = Duration::from_millis(50);
/// Longest pause, as doublings of the first.
const BACKOFF_DOUBLINGS: u32 = 6;

/// Why a request did not reach the shard it was for; another attempt may.
#[derive(Clone, Debug)]
pub(crate) struct Stale {
    pub(crate) reason: String,
    /// The range map was old. Otherwise only the leader was not where it was thought to be.
    pub(crate) map_is_old: bool,
    pub(crate) fate: Fate,
}

/// What has become of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Unsent,
    Refused,
    /// It may have been carried out all the same.
    Unknown,
}

impl Stale {
    /// What a refusal says about the route; `None` for one that routing cannot mend.
    pub(crate) fn of(route: &Route, kind: &Kind) -> Option<Self> {
        let map_is_old = match kind {
            Kind::StaleEpoch(_) | Kind::UnknownShard(_) => true,
            Kind::NotLeader(_) | Kind::Unreachable(_) | Kind::Ambiguous(_) => false,
            _ => return None,
        };
        let fate = match kind {
            Kind::Unreachable(_) => Fate::Unsent,
            Kind::Ambiguous(_) => Fate::Unknown,
            _ => Fate::Refused,
        };
        Some(Self { reason: format!("{} at {}: {kind:?}", route.shard, route.node), map_is_old, fate })
    }

    pub(crate) fn old_map(reason: &str) -> Self {
        Self { reason: reason.to_owned(), map_is_old: true, fate: Fate::Unsent }
    }
}

/// Attempts of one request.
#[derive(Debug, Default)]
pub struct Attempts {
    made: u32,
    since: Option<Instant>,
    /// When the latest one began.
    resumed: Option<Instant>,
    /// It may wait for a lock without a deadline, so a lost answer is a lost connection.
    is_lock_wait: bool,
}

impl Attempts {
    /// Those of a request that may wait for a lock.
    pub(crate) fn of_lock_wait() -> Self {
        Self { is_lock_wait: true, ..Self::default() }
    }

    /// Starts the time anew if the attempt that has failed was accepted. A wait for a lock or an intent can outlast several leaders.
    fn note_failure(&mut self, fate: Fate) {
        let has_reached_node = fate == Fate::Refused || (fate == Fate::Unknown && self.is_lock_wait);
        if has_reached_node && self.resumed.is_some_and(|resumed| resumed.elapsed() >= ACCEPTED_TIME) {
            self.since = None;
        }
    }

    /// Whether nothing failed yet.
    pub(crate) fn is_first(&self) -> bool {
        self.made == 0
    }

    /// Waits before the next attempt; fails with the reason once the time is used up.
    pub(crate) async fn pause(&mut self, reason: &str) -> Result<()> {
        let since = *self.since.get_or_insert_with(Instant::now);
        if since.elapsed() >= ROUTE_TIME_MAX {
            return Err(Error::Unavailable { reason: reason.to_owned() });
        }
        if self.made > 0 {
            let doublings = (self.made - 1).min(BACKOFF_DOUBLINGS);
            tokio::time::sleep((BACKOFF_MIN * (1 << doublings)).min(BACKOFF_MAX)).await;
        }
        self.made += 1;
        self.resumed = Some(Instant::now());
        Ok(())
    }
}

impl Client {
    /// Waits a moment and, if the range map was old, reads it again; fails once the time is used up.
    pub(crate) async fn reroute(&self, attempts: &mut Attempts, stale: Stale) -> Result<()> {
        attempts.note_failure(stale.fate);
        attempts.pause(&stale.reason).await?;
        // A shard without a known leader may have moved altogether.
        if stale.map_is_old || attempts.made.is_multiple_of(BACKOFF_DOUBLINGS) {
            // Boxed, or it would be a part of the future of every request.
            self.refresh_ranges().await?;
            attempts.resumed = Some(Instant::now());
        }
        Ok(())
    }

    /// Learns from a fragment's refusal; answers whether it may be sent again, after a pause.
    #[boxed::future]
    pub async fn reroute_fragment(&self, attempts: &mut Attempts, route: &Route, kind: &Kind) -> Result<bool> {
        let Some(stale) = Stale::of(route, kind) else { return Ok(false) };
        self.learn(route, kind);
        self.reroute(attempts, stale).await?;
        Ok(true)
    }

    /// Notes where a shard's leader is, or at least where it is not.
    pub(crate) fn learn(&self, route: &Route, kind: &Kind) {
        let named = match kind {
            Kind::NotLeader(not) if not.leader_node != 0 => Some(NodeId(not.leader_node)),
            Kind::NotLeader(_) | Kind::UnknownShard(_) | Kind::Unreachable(_) | Kind::Ambiguous(_) => None,
            _ => return,
        };
        if named != Some(route.node) {
            self.inner.router.redirect(route, named);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many attempts are made, up to 20, if each lasts so long and then fails so.
    async fn made(mut attempts: Attempts, seconds: u64, fate: Fate) -> u32 {
        for count in 1..20 {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            attempts.note_failure(fate);
            if attempts.pause("a test").await.is_err() {
                return count;
            }
        }
        20
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_at_a_shard_outlasts_its_leaders_and_a_shard_that_takes_nothing_is_given_up() {
        assert_eq!(made(Attempts::default(), 30, Fate::Refused).await, 20);
        assert_eq!(made(Attempts::of_lock_wait(), 30, Fate::Unknown).await, 20);
        assert_eq!(made(Attempts::default(), 30, Fate::Unknown).await, 2);
        assert_eq!(made(Attempts::of_lock_wait(), 30, Fate::Unsent).await, 2);
        assert_eq!(made(Attempts::of_lock_wait(), 1, Fate::Refused).await, 11);
    }
}
