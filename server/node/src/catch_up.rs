//! Whether the voters of a node that has started have caught up with their leaders. Until then, commits would wait for them if
//! another node stopped.
//!
//! Under load a follower never has everything. So it catches up in rounds, each to the commit indexes of that moment, until one was short.
//! That is found out once: a node that falls behind later stays ready, or an overload would take all nodes from their clients.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use kv::Client;
use proto::NodeId;
use raft::{RaftHost, log::GroupId};
use tokio::time::{Instant, sleep};

/// Between looks at the replicas that are behind.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// After a round that took less, the replicas lack only what was written meanwhile.
const SHORT_ROUND: Duration = Duration::from_secs(1);
/// A node that is slower than its leaders would never have a short one.
const ROUNDS_MAX: u32 = 8;
/// Replicas that hear of no leader count for so long after the last progress. That is enough for elections and for making
/// [missing](crate::missing) replicas. A shard that has lost its majority has done so for all nodes.
const LEADERLESS_TIME_MAX: Duration = Duration::from_secs(10);
/// The same for those that have a leader. Their snapshots may wait in line behind those of other nodes.
const STALL_TIME_MAX: Duration = Duration::from_secs(120);

/// The catching up of one volume.
pub(crate) struct CatchUp {
    raft: Arc<RaftHost>,
    client: Client,
    is_under_way: AtomicBool,
}

/// How the replicas stand that have not reached their goals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Backlog {
    /// Those that have heard of no leader, or do not exist yet.
    leaderless: usize,
    behind: usize,
    /// The sum of their applied indexes and the bytes of snapshots that they have fetched, which changes with any progress.
    progress: u64,
}

impl CatchUp {
    pub(crate) fn new(raft: Arc<RaftHost>, client: Client) -> Self {
        Self { raft, client, is_under_way: AtomicBool::new(true) }
    }

    /// A volume that has failed is offline, and catches up with nothing.
    pub(crate) fn is_under_way(&self) -> bool {
        self.is_under_way.load(Ordering::Acquire) && self.raft.failure().is_none()
    }

    /// Returns once the replicas have caught up, or are not waited for any longer.
    pub(crate) async fn watch(self: Arc<Self>) {
        // Groups that are not waited for have the goal 0.
        let mut given_up = BTreeMap::new();
        for _ in 0..ROUNDS_MAX {
            let (began, mut goals) = (Instant::now(), given_up.clone());
            let left = self.round(&mut goals).await;
            if left != Backlog::default() {
                tracing::warn!(
                    left.leaderless,
                    left.behind,
                    "replicas make no progress, and the node is ready without them"
                );
            }
            if left.behind > 0 || began.elapsed() < SHORT_ROUND {
                break;
            }
            given_up.extend(self.voters().into_iter().filter(|id| !goals.contains_key(id)).map(|id| (id, 0)));
        }
        self.is_under_way.store(false, Ordering::Release);
    }

    /// Waits while the replicas get closer to their goals. Answers what is left.
    async fn round(&self, goals: &mut BTreeMap<GroupId, u64>) -> Backlog {
        let (mut last, mut changed) = (Backlog::default(), Instant::now());
        loop {
            let backlog = self.look(goals);
            if std::mem::replace(&mut last, backlog) != backlog {
                changed = Instant::now();
            }
            let patience = if backlog.behind > 0 { STALL_TIME_MAX } else { LEADERLESS_TIME_MAX };
            if backlog == Backlog::default() || changed.elapsed() >= patience {
                return backlog;
            }
            sleep(LOOK_INTERVAL).await;
        }
    }

    /// A group without a goal gets its leader's commit index for that.
    fn look(&self, goals: &mut BTreeMap<GroupId, u64>) -> Backlog {
        let mut backlog = Backlog::default();
        for id in self.voters() {
            let group = self.raft.group(id);
            let Some(goal) = goals.get(&id).copied().or_else(|| group.as_ref()?.leader_commit()) else {
                backlog.leaderless += 1;
                continue;
            };
            goals.insert(id, goal);
            if let Some(group) = group.filter(|group| group.applied() < goal) {
                backlog.behind += 1;
                backlog.progress = backlog.progress.wrapping_add(group.applied() + group.snapshot_progress().0);
            }
        }
        backlog
    }

    /// The groups that count on this volume's vote. The range map has the shards that were split off meanwhile, and not those that have left.
    fn voters(&self) -> Vec<GroupId> {
        let (map, own) = (self.client.ranges(), self.raft.node());
        let shards =
            map.all().filter(|route| route.replicas.contains(&NodeId(own))).map(|route| GroupId(route.shard.0));
        let meta = self.raft.group(meta::GROUP).filter(|group| group.members().voters.contains(&own));
        shards.chain(meta.map(|group| group.id())).collect()
    }
}
