//! Keeping the log for members that are away or far behind, so that they catch up without a snapshot.
//!
//! Followers keep it too, since any of them may lead by the time that the member is back. They go by the *replicated index*, which the
//! leader sends with its appends: the last entry that every member has which is still waited for.
//!
//! A part of what a member lacks is of no use to it, so a group keeps all of that or none. Nothing here bears on safety: a wrong guess
//! costs a snapshot, or room until the next compaction.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;

use crate::{RaftHost, host::Host, log::Size, replica::Replica, support::ns};

/// What a group may keep however small its state is. Beyond that and beyond the size of its state, a snapshot is the shorter way.
const GROUP_BYTES_MIN: u64 = 64 << 20;
/// What all groups of a volume keep together. A start reads the whole log, and its index has some 130 bytes in memory for an entry.
const VOLUME_MAX: Size = Size { entries: 1 << 20, bytes: 8 << 30 };
/// They take at most this part of the disk's room, since the log may hold as much garbage again.
const ROOM_PART: u64 = 4;
/// A follower takes a member that has been there for so long to have what was applied before that.
const SETTLE_TIME: Duration = Duration::from_secs(30);

impl RaftHost {
    /// Has groups keep their logs for a node, and snapshots wait for it, until it has been silent for so long. At first they do not.
    pub fn wait_for_absent_nodes(&self, patience: Duration) {
        self.host.patience_ns.store(u64::try_from(patience.as_nanos()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }
}

impl Host {
    pub(crate) fn patience(&self) -> Duration {
        Duration::from_nanos(self.patience_ns.load(Ordering::Relaxed))
    }

    /// Whether a node is there, or may soon be back.
    pub(crate) fn waits_for(&self, node: u64) -> bool {
        self.support.is_supported_by(node) || self.support.silence(node) < self.patience()
    }
}

/// A group's replicated index, as far as this replica knows.
pub(crate) struct Replicated {
    /// Below the purged index it says that the log does not reach back to some member any more.
    index: AtomicU64,
    /// The applied index at an earlier compaction, and when that was.
    mark: Mutex<Option<(u64, u64)>>,
}

impl Replicated {
    /// A replica that starts knows nothing of the others, and keeps what it has.
    pub(crate) fn new(purged: u64) -> Self {
        Self { index: AtomicU64::new(purged), mark: Mutex::default() }
    }

    pub(crate) fn index(&self) -> u64 {
        self.index.load(Ordering::Relaxed)
    }

    pub(crate) fn raise(&self, index: u64) {
        self.index.fetch_max(index, Ordering::Relaxed);
    }
}

/// The entries that a group wants to keep for a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Claim {
    /// The last entry that the member has.
    pub(crate) after: u64,
    size: Size,
}

impl Replica {
    /// At the leader, takes the replicated index from the members' progress.
    pub(crate) fn note_replicated(&self) {
        let last = self.raft.data_metrics().borrow_watched().last_log.map_or(0, |id| id.index);
        if self.channel.replicated.index() < last {
            self.channel.replicated.raise(self.positions().into_iter().min().unwrap_or(last));
        }
    }

    /// What it wants to keep of the entries up to `needless`, which nobody needs who is following closely.
    pub(crate) fn claim(&self, needless: u64) -> Option<Claim> {
        if !self.leads() {
            self.settle(needless);
        }
        let mut positions = self.positions();
        positions.sort_unstable();
        let claims = positions.into_iter().filter(|after| *after < needless);
        let mut claims = claims.map(|after| Claim { after, size: self.host().log.size_after(self.id(), after) });
        claims.find(|claim| claim.size.bytes <= GROUP_BYTES_MIN || claim.size.bytes <= self.machine.size())
    }

    fn others(&self) -> Vec<u64> {
        self.members().membership().nodes().map(|(node, _)| *node).filter(|node| *node != self.node()).collect()
    }

    /// The entry from which each other member will go on, if it is waited for and the log reaches back to that.
    fn positions(&self) -> Vec<u64> {
        let (host, others) = (self.host(), self.others());
        let purged = host.log.purged(self.id()).map_or(0, |(index, _)| index);
        let progress = self.raft.data_metrics().borrow_watched().replication.clone().unwrap_or_default();
        let position = |node: u64| {
            let matched = progress.get(&node).copied().flatten();
            let known = matched.map_or_else(|| self.channel.replicated.index(), |id| id.index);
            known.max(self.channel.holds.of(node).unwrap_or(0))
        };
        others.into_iter().filter(|node| host.waits_for(*node)).map(position).filter(|at| *at >= purged).collect()
    }

    /// Raises the replicated index by time. The last append of an idle group has an old one, and that of an older binary none.
    fn settle(&self, applied: u64) {
        let (host, replicated) = (self.host(), &self.channel.replicated);
        let (mut mark, now_ns) = (replicated.mark.lock(), host.support.now_ns());
        if mark.is_some_and(|(_, at_ns)| now_ns < at_ns + ns(SETTLE_TIME)) {
            return;
        }
        let is_settled = |node: u64| host.support.presence(node) >= SETTLE_TIME || !host.waits_for(node);
        if let Some((index, _)) = mark.replace((applied, now_ns))
            && self.others().into_iter().all(is_settled)
        {
            replicated.raise(index);
        }
    }
}

/// What the groups of a volume may keep together.
pub(crate) fn budget(host: &Host) -> Size {
    let room = if host.room.is_short() { 0 } else { host.room.own_bytes().map_or(u64::MAX, |room| room / ROOM_PART) };
    Size { bytes: VOLUME_MAX.bytes.min(room), ..VOLUME_MAX }
}

/// Takes away the claims that exceed a budget. The smallest stay, which spares the most snapshots.
pub(crate) fn limit(claims: &mut [Option<Claim>], mut budget: Size) {
    let mut by_size: Vec<&mut Option<Claim>> = claims.iter_mut().collect();
    by_size.sort_by_key(|claim| claim.map(|claim| claim.size.bytes));
    for claim in by_size {
        let Some(Claim { size, .. }) = *claim else { continue };
        match budget.entries.checked_sub(size.entries).zip(budget.bytes.checked_sub(size.bytes)) {
            Some((entries, bytes)) => budget = Size { entries, bytes },
            None => *claim = None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_smallest_claims_are_granted_whole_within_both_bounds() {
        let claim = |entries, bytes| Some(Claim { after: 0, size: Size { entries, bytes } });
        let granted = |entries, bytes| {
            let mut claims = [claim(1, 700), None, claim(50, 100), claim(2, 300)];
            limit(&mut claims, Size { entries, bytes });
            claims.map(|claim| claim.is_some())
        };
        assert_eq!(granted(53, 1100), [true, false, true, true]);
        assert_eq!(granted(53, 1099), [false, false, true, true]);
        assert_eq!(granted(49, 1100), [true, false, false, true]);
        assert_eq!(granted(53, 0), [false; 4]);
    }
}
