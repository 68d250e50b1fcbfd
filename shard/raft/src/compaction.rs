//! Shortening a group's log: what the state machine holds durably may go, except what a follower is about to need and what is
//! [retained](crate::retention) for members that are away.

use std::{collections::BTreeMap, io, sync::atomic::Ordering, time::Duration};

use futures::future::join_all;
use openraft::{
    async_runtime::watch::WatchReceiver,
    metrics::{RaftMetrics, WaitError},
};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{
    error::Error,
    group::Group,
    host::Host,
    replica::Replica,
    retention::{self, Claim},
    types::{EntryId, Types},
};

/// A flush that takes longer than this has met a disk that stopped.
const COMPACTION_WAIT: Duration = Duration::from_secs(300);
/// Time after which a compaction is asked for again.
const COMPACTION_RETRY: Duration = Duration::from_millis(100);
/// Entries that a leader keeps for a follower that is alive and slow, whatever the budget of the volume says.
const LAG_ENTRIES: u64 = 100_000;
/// Bytes that it keeps, at most.
const LAG_BYTES: u64 = 64 << 20;

/// Bytes that it keeps for a follower that is being sent a snapshot, or catches up after one.
const HELD_BYTES_MAX: u64 = 2 << 30;

/// The position of the snapshot that each follower was last sent. Were the log cut behind it, a large shard under steady writes
/// would need one snapshot after the other.
#[derive(Default)]
pub(crate) struct Holds(Mutex<BTreeMap<u64, u64>>);

impl Holds {
    pub(crate) fn hold(&self, node: u64, index: u64) {
        self.0.lock().insert(node, index);
    }

    pub(crate) fn release(&self, node: u64) {
        self.0.lock().remove(&node);
    }

    pub(crate) fn of(&self, node: u64) -> Option<u64> {
        self.0.lock().get(&node).copied()
    }

    /// The newest entry that no held follower needs of those that are alive, given how far these are. The hold of one that has come
    /// up to `usual` ends.
    fn limit(&self, matched: &BTreeMap<u64, u64>, usual: u64) -> Option<u64> {
        let mut holds = self.0.lock();
        holds.retain(|node, index| matched.get(node).is_none_or(|matched| *matched < usual.max(*index)));
        holds.iter().filter_map(|(node, index)| Some(*matched.get(node)?.max(index))).min()
    }
}

/// Makes what some groups have applied durable, and drops what is not needed then. Answers the first failure.
pub(crate) async fn compact(host: &Host, groups: &[Group]) -> Result<(), Error> {
    if let Some(failure) = host.log.failure() {
        return Err(failure.into());
    }
    // All at once, so that they share flushes and syncs.
    let flushed = join_all(groups.iter().map(|group| flush(group.replica()))).await;
    let needless = |(group, applied): (&Group, &io::Result<_>)| needless(group.replica(), *applied.as_ref().ok()?);
    let needless: Vec<Option<u64>> = groups.iter().zip(&flushed).map(needless).collect();
    let mut claims: Vec<Option<Claim>> =
        groups.iter().zip(&needless).map(|(group, needless)| group.replica().claim((*needless)?)).collect();
    retention::limit(&mut claims, retention::budget(host));
    let ends = claims.into_iter().zip(needless).map(|(claim, needless)| claim.map(|claim| claim.after).or(needless));
    let purges = groups.iter().zip(flushed).zip(ends).map(|((group, flushed), end)| async move {
        let purged = match end {
            Some(end) => purge(group.replica(), end).await,
            None => flushed.map(drop),
        };
        purged.map_err(|error| group.halted(error))
    });
    join_all(purges).await.into_iter().collect()
}

/// Makes what was applied durable, and answers the last entry of that.
async fn flush(replica: &Replica) -> io::Result<Option<EntryId>> {
    let applied = replica.machine.applied_id();
    let flushed = |metrics: &RaftMetrics<Types>| metrics.snapshot >= applied;
    let deadline = Instant::now() + COMPACTION_WAIT;
    let raft = &replica.raft;
    while !flushed(&raft.metrics().borrow_watched()) {
        // Ignored while an older one is under way, so asked for until one reaches far enough.
        raft.trigger().snapshot().await.map_err(io::Error::other)?;
        match raft.wait(Some(COMPACTION_RETRY)).metrics(flushed, "flush").await {
            Ok(_) => {}
            Err(WaitError::Timeout(..)) if Instant::now() < deadline => {}
            Err(error) => return Err(io::Error::other(error)),
        }
    }
    Ok(applied)
}

/// The newest entry that no live follower is about to need.
fn needless(replica: &Replica, applied: Option<EntryId>) -> Option<u64> {
    let applied = applied?.index;
    let metrics = replica.raft.data_metrics();
    let support = &replica.host().support;
    let is_alive = |node: u64| node != replica.node() && support.peer(node).support().1 > support.now_ns();
    let matched: BTreeMap<u64, u64> = {
        let metrics = metrics.borrow_watched();
        let alive = metrics.replication.iter().flatten().filter(|(node, _)| is_alive(**node));
        alive.map(|(node, matched)| (*node, matched.map_or(0, |id| id.index))).collect()
    };
    let Some(slowest) = matched.values().copied().min().filter(|slowest| *slowest < applied) else {
        return Some(applied);
    };
    let within = |bytes| replica.host().log.tail_within(replica.id(), bytes).unwrap_or(0).min(applied);
    let usual = applied.saturating_sub(LAG_ENTRIES).max(within(LAG_BYTES));
    let held = replica.channel.holds.limit(&matched, usual).filter(|_| !replica.host().room.is_short());
    Some(held.map_or(usual, |held| held.max(within(HELD_BYTES_MAX)).min(usual)).max(slowest))
}

async fn purge(replica: &Replica, upto: u64) -> io::Result<()> {
    let raft = &replica.raft;
    let purged = |metrics: &RaftMetrics<Types>| metrics.purged.is_some_and(|purged| purged.index >= upto);
    if purged(&raft.metrics().borrow_watched()) {
        return Ok(());
    }
    raft.trigger().purge_log(upto).await.map_err(io::Error::other)?;
    // With followers, openraft waits until none of them is being sent these entries.
    let alone = replica.standing.alone.load(Ordering::Acquire);
    let patience = if alone { COMPACTION_WAIT } else { COMPACTION_RETRY };
    match raft.wait(Some(patience)).metrics(purged, "purge").await {
        Ok(_) | Err(WaitError::Timeout(..)) => Ok(()),
        Err(error) => Err(io::Error::other(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_is_held_from_a_snapshot_until_its_receiver_has_caught_up() {
        let holds = Holds::default();
        holds.hold(4, 100);
        let limit = |matched: u64, usual| holds.limit(&[(2, 900_000), (4, matched)].into(), usual);
        assert_eq!(limit(0, 0), Some(100), "the snapshot is under way");
        assert_eq!(limit(0, 800_000), Some(100));
        assert_eq!(limit(5000, 800_000), Some(5000), "it catches up");
        assert_eq!(limit(800_000, 800_000), None);
        assert_eq!(limit(800_000, 2_000_000), None, "falling behind later holds nothing");

        holds.hold(4, 100);
        assert_eq!(holds.limit(&[(2, 900_000)].into(), 800_000), None, "the receiver is gone");
    }
}
