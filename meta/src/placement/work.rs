//! Whether a border pays: it spreads a shard's work over nodes, and makes a commit across it take three log entries in place of one.
//!
//! Work is counted in reads a second. A split is made if it takes a fifth off its leader's node, and undone once one shard would
//! be less work for its leader than the parts are for the average node. Between the two nothing changes.

use std::collections::{BTreeMap, BTreeSet};

use proto::meta::RequestRates;

use super::view::{Group, META, View};

/// What a log entry costs its leader and each follower.
const LEADER_ENTRY: u64 = RequestRates::WRITE_LOAD;
const FOLLOWER_ENTRY: u64 = 2;

/// Entries that a commit takes more on two shards than on one: the second prepare, and the decision.
const SPREAD_ENTRIES: u64 = 2;

/// A split by affinity saves most requests their messages. That pays for so many percent of the commits on two shards.
const AFFINITY_SPREAD_PERCENT_MAX: u64 = 20;

/// Distributed commits a second below which no busy shards are merged.
const COMMITS_MIN: u64 = 50;

fn leader_work(group: &Group) -> u64 {
    group.load + LEADER_ENTRY * group.rates.decisions
}

fn follower_work(group: &Group) -> u64 {
    FOLLOWER_ENTRY * (group.rates.writes + group.rates.decisions)
}

fn followers(group: &Group) -> u64 {
    group.voters.len().saturating_sub(1) as u64
}

fn whole_work(group: &Group) -> u64 {
    leader_work(group) + followers(group) * follower_work(group)
}

/// The work of a cluster's shards.
pub(super) struct Work {
    by_node: BTreeMap<u64, u64>,
    all: u64,
    nodes: u64,
    /// Shards that would be better off as one with the shard before them.
    joining: BTreeSet<u64>,
    /// Those, and the first shard of each such run.
    merging: BTreeSet<u64>,
}

impl Work {
    /// `nodes` may lead.
    pub(super) fn of(view: &View, nodes: usize) -> Self {
        let (by_node, joining, merging) = Default::default();
        let mut work = Self { by_node, all: 0, nodes: nodes.max(1) as u64, joining, merging };
        for group in view.groups.iter().filter(|group| group.load > 0) {
            work.all += whole_work(group);
            for node in &group.voters {
                let own = if group.leader == Some(*node) { leader_work(group) } else { follower_work(group) };
                *work.by_node.entry(*node).or_default() += own;
            }
        }
        let prepares = view.groups.iter().map(|group| group.rates.prepares).sum();
        for run in view.groups.chunk_by(|left, right| right.joins_previous && left.shard != META) {
            let has_prepares = |group: &Group| group.rates.prepares > 0;
            let Some((first, last)) = run.iter().position(has_prepares).zip(run.iter().rposition(has_prepares)) else {
                continue;
            };
            let run = &run[first..=last];
            if first < last && work.pays_to_merge(run, prepares, view.max_bytes.unwrap_or(0)) {
                work.merging.extend(run.iter().map(|group| group.shard));
                work.joining.extend(run[1..].iter().map(|group| group.shard));
            }
        }
        work
    }

    fn pays_to_merge(&self, run: &[Group], all_prepares: u64, max_bytes: u64) -> bool {
        let sum = |of: fn(&Group) -> u64| run.iter().map(of).sum::<u64>();
        let (prepares, commits) = (sum(|group| group.rates.prepares), sum(|group| group.rates.decisions));
        // Shards do not tell with which others they commit, so nearly all distributed commits must lie within the run.
        let is_closed = prepares * 5 >= all_prepares * 4;
        let merged = sum(|group| group.load).saturating_sub(LEADER_ENTRY * prepares) + LEADER_ENTRY * commits;
        // A distributed commit holds a hot row longer. That counts where commits are most of the work.
        let has_hot_rows = sum(|group| group.rates.lock_waits) * 2 > commits && merged * 2 < sum(whole_work);
        commits >= COMMITS_MIN
            && is_closed
            && sum(|group| group.bytes) <= max_bytes / 4 * 3
            && (has_hot_rows || merged * self.nodes < sum(whole_work))
    }

    /// Whether splitting a shard by load would relieve its leader's node, or let the parts be led where they are used.
    pub(super) fn pays_to_split(&self, group: &Group) -> bool {
        let own = group.leader.and_then(|leader| self.by_node.get(&leader)).copied().unwrap_or(0);
        let entries = SPREAD_ENTRIES * group.rates.writes * group.spread_percent / 100;
        let more = entries * (LEADER_ENTRY + followers(group) * FOLLOWER_ENTRY);
        let is_relieved = match more {
            0 => own * self.nodes > self.all,
            _ => own * self.nodes * 4 > (self.all + more) * 5,
        };
        let saves_messages = group.has_affinity && group.spread_percent <= AFFINITY_SPREAD_PERCENT_MAX;
        (is_relieved || saves_messages) && !self.merging.contains(&group.shard)
    }

    /// Whether a shard is to become one with the one before it, for the sake of the commits that span them.
    pub(super) fn pays_to_join(&self, group: &Group) -> bool {
        self.joining.contains(&group.shard)
    }
}
