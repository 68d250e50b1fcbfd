//! The planner: which kinds of steps come first, and how many may be under way.
//!
//! # Invariants
//! * The meta group's lead moves alone: new leaders need its timestamps, and its successor knows nothing
//!   of what is under way.
//! * A group has one step under way at a time, and none begins without a live majority.

use std::collections::{BTreeMap, BTreeSet};

use proto::meta::NodeState;

use super::{
    affinity, balance,
    choose::Board,
    read_replicas, repair, resize, survival,
    view::{Action, Group, META, Node, Reason, Step, View},
};

/// Finds one kind of step for a group.
type Finder = fn(&Board<'_>, &Group) -> Option<Action>;
/// The same for two neighbours.
type MergeFinder = fn(&Board<'_>, &Group, &Group) -> Option<Action>;

pub(super) const UNEVEN_REPLICAS: Reason = "replicas, bytes or load are uneven";
pub(super) const UNEVEN_LEADERS: Reason = "leaders or their load are uneven";
pub(super) const USED_ELSEWHERE: Reason = "another node uses it most";

/// Steps that are all taken at once, the most urgent first.
const URGENT: [(Finder, Reason); 8] = [
    (repair::unlead_shard, "its leader's node is to stop"),
    (repair::unlead, "its leader's node is to stop"),
    (repair::repair, "its replicas are not as many, or not where, they must be"),
    (survival::spread_voters, "it would not survive the loss that it must"),
    (balance::resume, "a move was interrupted"),
    (repair::tidy, "a move was given up"),
    (resize::split_by_size, "it is larger than shard_max_bytes"),
    (resize::split_by_load, "it has a large share of the load"),
];

/// Merges, if nothing is urgent.
const MERGES: [(MergeFinder, Reason); 2] = [
    (resize::merge, "both are small and idle, or one is empty"),
    (resize::merge_for_commits, "commits across their border cost more than it saves"),
];

/// Steps of which only the first kind is taken that there is, and only if nothing is urgent.
const LATER: [(Finder, Reason); 8] = [
    (balance::relieve, "a node's disk is nearly full"),
    (balance::spread_out, "its replicas can be farther apart"),
    (balance::prefer_leader, "its rule prefers another leader"),
    (read_replicas::add, "its rule wants a read replica"),
    (affinity::follow_affinity, USED_ELSEWHERE),
    (balance::level_replicas, UNEVEN_REPLICAS),
    (balance::level_leaders, UNEVEN_LEADERS),
    (balance::follow_use, USED_ELSEWHERE),
];

/// How much may be under way at once.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Changes of replicas, and merges. Each may copy a shard.
    pub changes: usize,
    /// Replicas on their way to one node.
    pub incoming: usize,
    /// Moves of leaders. Each is one message.
    pub leader_moves: usize,
    /// Splits. Each has its nodes flush.
    pub splits: usize,
}

impl Limits {
    /// The limits for a cluster of so many nodes.
    pub fn of(nodes: usize) -> Self {
        Self { changes: nodes.max(8), incoming: 2, leader_moves: (4 * nodes).max(32), splits: nodes.max(4) }
    }
}

/// The next steps, given those under way. Groups in `held` are left alone for now.
pub fn plan(view: &View, running: &[Action], held: &BTreeSet<u64>, limits: Limits) -> Vec<Step> {
    let mut planner = Planner::new(view, running, held, limits);
    URGENT.into_iter().for_each(|(find, reason)| planner.visit(find, reason));
    if planner.planned.is_empty() {
        MERGES.into_iter().for_each(|(find, reason)| planner.merge(find, reason));
    }
    for (find, reason) in LATER {
        if planner.planned.is_empty() {
            planner.visit(find, reason);
        }
    }
    planner.planned
}

/// Nodes that are to be decommissioned and have nothing left.
pub fn emptied(view: &View) -> Vec<u64> {
    let leaves = |node: &Node| node.state == NodeState::Decommissioning;
    let is_used = |id: &u64| view.groups.iter().any(|group| group.voters.contains(id) || group.learners.contains(id));
    view.nodes.iter().filter(|(id, node)| leaves(node) && !is_used(id)).map(|(id, _)| *id).collect()
}

struct Planner<'a> {
    board: Board<'a>,
    /// All groups, the most endangered first.
    groups: Vec<&'a Group>,
    /// Those with a step, or left alone.
    busy: BTreeSet<u64>,
    planned: Vec<Step>,
    limits: Limits,
    left: Limits,
}

impl<'a> Planner<'a> {
    fn new(view: &'a View, running: &[Action], held: &BTreeSet<u64>, limits: Limits) -> Self {
        let mut board = Board::new(view, limits.incoming);
        let acting: BTreeMap<u64, &Action> =
            running.iter().flat_map(|action| action.shards().map(move |shard| (shard, action))).collect();
        for group in &view.groups {
            acting.get(&group.shard).into_iter().for_each(|action| board.count(action, group));
        }
        let mut groups: Vec<&Group> = view.groups.iter().collect();
        groups.sort_by_cached_key(|group| {
            let live = group.voters.iter().filter(|node| !board.is_leaving(group, **node)).count();
            (group.shard != META, live >= group.wanted, live, group.shard)
        });
        let busy = acting.keys().chain(held).copied().collect();
        let mut planner = Self { board, groups, busy, planned: Vec::new(), limits, left: limits };
        for action in running {
            let (left, size) = planner.budget(action);
            *left = left.saturating_sub(size);
        }
        planner
    }

    /// Asks for a step of each group.
    fn visit(&mut self, find: Finder, reason: Reason) {
        for at in 0..self.groups.len() {
            let group = self.groups[at];
            if !self.busy.contains(&group.shard)
                && let Some(action) = find(&self.board, group)
                && self.board.has_quorum(&group.voters)
            {
                self.take(action, reason, &[group]);
            }
        }
    }

    /// Asks for a merge of each pair of neighbours.
    fn merge(&mut self, find: MergeFinder, reason: Reason) {
        let groups = &self.board.view.groups;
        for (left, right) in groups.iter().zip(groups.iter().skip(1)) {
            if !self.busy.contains(&left.shard)
                && !self.busy.contains(&right.shard)
                && let Some(action) = find(&self.board, left, right)
            {
                self.take(action, reason, &[left, right]);
            }
        }
    }

    /// Plans an action on groups, if there is room for it.
    fn take(&mut self, action: Action, reason: Reason, groups: &[&Group]) {
        let (left, size) = self.budget(&action);
        let Some(rest) = left.checked_sub(size) else { return };
        *left = rest;
        assert!(action.shards().all(|shard| !self.busy.contains(&shard)), "a group has one step under way at a time");
        let has_quorum = |group: &&Group| self.board.has_quorum(&group.voters);
        debug_assert!(groups.iter().all(has_quorum), "no step begins without a live majority");
        groups.iter().for_each(|group| self.board.count(&action, group));
        self.busy.extend(action.shards());
        self.planned.push((action, reason));
    }

    /// What is left for an action's kind, and how much of it the action takes.
    fn budget(&mut self, action: &Action) -> (&mut usize, usize) {
        match action {
            Action::Change { .. } | Action::AddReadReplica { .. } | Action::Merge { .. } => (&mut self.left.changes, 1),
            Action::MoveLeader { shard: META, .. } => (&mut self.left.leader_moves, self.limits.leader_moves),
            Action::MoveLeader { .. } => (&mut self.left.leader_moves, 1),
            Action::Split { .. } => (&mut self.left.splits, 1),
        }
    }
}
