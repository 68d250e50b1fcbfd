//! Choosing nodes: which gets a replica, which loses one, which leads.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use super::{
    affinity::Affinities,
    balance::{Weight, completion_gain},
    view::{Action, Group, META, Node, View, distance},
    work::Work,
};

/// A view and what is decided so far, as though it were done.
pub(super) struct Board<'a> {
    pub(super) view: &'a View,
    /// Replicas on each node.
    replicas: BTreeMap<u64, Weight>,
    /// Leaders of shards on each node, and the oracle.
    leaders: BTreeMap<u64, Weight>,
    /// Of both, what a node that may lead has on average.
    pub(super) mean_replicas: Weight,
    pub(super) mean_leaders: Weight,
    /// The nodes that may get a replica now, the least burdened first.
    targets: BTreeSet<(u64, u64)>,
    /// Replicas on their way to each node, and their bytes.
    incoming: BTreeMap<u64, (usize, u64)>,
    incoming_max: usize,
    /// Whether any node says where it is.
    pub(super) has_localities: bool,
    /// Whether any node has several volumes.
    has_volumes: bool,
    /// Nodes that may lead.
    pub(super) leading_nodes: usize,
    /// The load of all shards.
    pub(super) load: u64,
    pub(super) work: Work,
    /// The size of the largest one.
    pub(super) largest_bytes: u64,
    pub(super) affinities: Affinities,
}

impl<'a> Board<'a> {
    pub(super) fn new(view: &'a View, incoming_max: usize) -> Self {
        let (mut replicas, mut leaders) = (BTreeMap::<u64, Weight>::new(), BTreeMap::<u64, Weight>::new());
        for group in &view.groups {
            for node in group.voters.iter().chain(&group.learners).chain(&group.read_replicas) {
                *replicas.entry(*node).or_default() += Weight::of_replica(group);
            }
            if let Some(leader) = group.leader.filter(|_| group.shard != META) {
                *leaders.entry(leader).or_default() += Weight::of_leader(group);
            }
        }
        let leading_nodes = view.nodes.values().filter(|node| node.may_lead() && !node.shared).count();
        let load = view.groups.iter().map(|group| group.load).sum();
        if let Some(leader) = view.groups.iter().find(|group| group.shard == META).and_then(|meta| meta.leader) {
            *leaders.entry(leader).or_default() += Weight::of_oracle(view, load, leading_nodes);
        }
        // A lone replica that moves counts once for the mean, as it did when the move began.
        let twice = view.groups.iter().filter(|group| is_moving_alone(group, &group.voters));
        let twice: Vec<Weight> = twice.map(|group| -Weight::of_replica(group)).collect();
        let mut board = Self {
            view,
            mean_replicas: Weight::mean(replicas.values().chain(&twice), leading_nodes),
            mean_leaders: Weight::mean(leaders.values(), leading_nodes),
            replicas,
            leaders,
            targets: BTreeSet::new(),
            incoming: BTreeMap::new(),
            incoming_max,
            has_localities: view.nodes.values().any(|node| !node.locality.is_empty()),
            has_volumes: view.nodes.values().any(|node| node.volume_of.is_some()),
            leading_nodes,
            load,
            work: Work::of(view, leading_nodes),
            largest_bytes: view.groups.iter().map(|group| group.bytes).max().unwrap_or(0),
            affinities: Affinities::default(),
        };
        board.affinities = Affinities::of(&board);
        let growing = view.nodes.iter().filter(|(_, node)| node.may_grow());
        board.targets = growing.map(|(id, _)| (board.burden(*id), *id)).collect();
        board
    }

    /// Counts what is left of an action on one of its groups as done.
    pub(super) fn count(&mut self, action: &Action, group: &Group) {
        let (weight, is_member) = (Weight::of_replica(group), |node: &u64| {
            [&group.voters, &group.learners, &group.read_replicas].iter().any(|nodes| nodes.contains(node))
        });
        let (add, remove) = match action {
            Action::Change { add, remove, .. } => (add.clone(), remove.clone()),
            Action::AddReadReplica { node, .. } => (vec![*node], Vec::new()),
            Action::Merge { voters, .. } => (
                voters.difference(&group.voters).copied().collect(),
                group.voters.difference(voters).copied().collect(),
            ),
            Action::MoveLeader { shard, from, to } if *shard != META && group.leader == Some(*from) => {
                *self.leaders.entry(*from).or_default() += -Weight::of_leader(group);
                *self.leaders.entry(*to).or_default() += Weight::of_leader(group);
                return;
            }
            Action::MoveLeader { .. } | Action::Split { .. } => return,
        };
        for node in add {
            let (replicas, bytes) = self.incoming.entry(node).or_default();
            (*replicas, *bytes) = (*replicas + 1, *bytes + group.bytes);
            self.add_replica(node, if is_member(&node) { Weight::default() } else { weight });
        }
        remove.into_iter().filter(is_member).for_each(|node| self.add_replica(node, -weight));
    }

    fn add_replica(&mut self, node: u64, weight: Weight) {
        let was_target = self.targets.remove(&(self.burden(node), node));
        *self.replicas.entry(node).or_default() += weight;
        if was_target && self.incoming.get(&node).map_or(0, |(replicas, _)| *replicas) < self.incoming_max {
            self.targets.insert((self.burden(node), node));
        }
    }

    pub(super) fn node(&self, id: u64) -> Option<&'a Node> {
        self.view.nodes.get(&id)
    }

    pub(super) fn is_live(&self, id: u64) -> bool {
        self.node(id).is_some_and(Node::is_live)
    }

    /// Whether a group's replica is to leave its node. Nodes that are not there have been left.
    pub(super) fn is_leaving(&self, group: &Group, id: u64) -> bool {
        self.node(id).is_none_or(|node| node.is_leaving() || !allows(group, node))
    }

    /// Whether a node may lead a group, and its rule wants it to.
    pub(super) fn is_preferred(&self, group: &Group, id: u64) -> bool {
        let prefers = |node: &Node| group.rule.as_ref().is_none_or(|rule| rule.prefers(&node.locality));
        self.node(id).is_some_and(|node| node.may_lead() && prefers(node))
    }

    /// Whether a group is as it is to be, so that it may be moved about.
    pub(super) fn is_settled(&self, group: &Group) -> bool {
        // What is about to stop is not made to send its replicas away.
        let sound = |id: &u64| self.node(*id).is_some_and(|node| node.may_lead() && allows(group, node));
        group.voters.len() == group.wanted && group.learners.is_empty() && group.voters.iter().all(sound)
    }

    pub(super) fn replicas(&self, id: u64) -> Weight {
        self.replicas.get(&id).copied().unwrap_or_default()
    }

    pub(super) fn leaders(&self, id: u64) -> Weight {
        self.leaders.get(&id).copied().unwrap_or_default()
    }

    /// A node's replicas in one number, to order nodes by.
    pub(super) fn burden(&self, id: u64) -> u64 {
        self.replicas(id).share_of(self.mean_replicas)
    }

    /// Whether a majority of these is live.
    pub(super) fn has_quorum(&self, voters: &BTreeSet<u64>) -> bool {
        voters.iter().filter(|node| self.is_live(**node)).count() > voters.len() / 2
    }

    /// How far apart these nodes are, all pairs together.
    pub(super) fn spread(&self, nodes: &BTreeSet<u64>) -> usize {
        let localities: Vec<&[String]> = nodes.iter().filter_map(|id| Some(&self.node(*id)?.locality[..])).collect();
        let pairs = localities.iter().enumerate();
        pairs.map(|(at, left)| localities[at + 1..].iter().map(|right| distance(left, right)).sum::<usize>()).sum()
    }

    /// Whether another of these volumes belongs to the same node as one.
    pub(super) fn has_sibling(&self, id: u64, among: &BTreeSet<u64>) -> bool {
        self.has_volumes && among.iter().any(|other| *other != id && self.view.owner(*other) == self.view.owner(id))
    }

    /// Whether no two of these volumes belong to one node.
    pub(super) fn are_apart(&self, voters: &BTreeSet<u64>) -> bool {
        !voters.iter().any(|id| self.has_sibling(*id, voters))
    }

    /// Whether a disk is far from full even with a replica of a group, and all that are on their way to it.
    pub(super) fn has_space(&self, group: &Group, id: u64) -> bool {
        let incoming = self.incoming.get(&id).map_or(0, |(_, bytes)| *bytes);
        self.node(id).is_some_and(|node| node.spare > incoming + group.bytes)
    }

    /// Whether a node may get a replica now.
    pub(super) fn is_target(&self, id: u64) -> bool {
        self.targets.contains(&(self.burden(id), id))
    }

    /// Nodes that may get a voter of a group now, the least burdened first. Its learners are among them.
    pub(super) fn candidates(&self, group: &Group) -> impl Iterator<Item = u64> {
        let fits = |id: &u64| !group.voters.contains(id) && self.node(*id).is_some_and(|node| allows(group, node));
        self.targets.iter().map(|(_, id)| *id).filter(fits)
    }

    /// The best node to add beside `others`: the farthest from them, then one that has begun to copy, then one with space, then the
    /// least burdened. The meta group prefers first volumes, whose clients then take timestamps without a message.
    pub(super) fn best_to_add(&self, group: &Group, others: &BTreeSet<u64>) -> Option<u64> {
        let with = |id: u64| others.iter().copied().chain([id]).collect();
        let spread = |id: u64| if self.has_localities { self.spread(&with(id)) } else { 0 };
        let free = self.candidates(group).filter(|id| !others.contains(id) && !self.has_sibling(*id, others));
        let is_indirect = |id: u64| group.shard == META && self.view.owner(id) != id;
        free.min_by_key(|&id| {
            (Reverse(spread(id)), !group.learners.contains(&id), !self.has_space(group, id), is_indirect(id))
        })
    }

    /// The best of `voters` to remove: one without which the rest is still far apart, on the fullest node, not the leader.
    pub(super) fn best_to_remove(&self, group: &Group, voters: &BTreeSet<u64>) -> Option<u64> {
        let without = |id: u64| voters.iter().copied().filter(|node| *node != id).collect();
        let is_full = |id: u64| self.node(id).is_some_and(|node| node.full);
        voters.iter().copied().max_by_key(|id| {
            let spread = self.spread(&without(*id));
            let other = voters.iter().find(|other| *other != id).filter(|_| is_moving_alone(group, voters));
            (
                !self.is_live(*id),
                self.has_sibling(*id, voters),
                spread,
                is_full(*id),
                other.map(|other| completion_gain(self, group, *id, *other)),
                self.burden(*id),
                group.leader != Some(*id),
                *id,
            )
        })
    }

    /// The best voter to lead: one that the rule prefers, then the one that leads the least.
    pub(super) fn best_to_lead(&self, group: &Group, voters: impl Iterator<Item = u64>) -> Option<u64> {
        let fit = voters.filter(|id| self.node(*id).is_some_and(Node::may_lead));
        fit.min_by_key(|id| (!self.is_preferred(group, *id), self.leaders(*id).share_of(self.mean_leaders), *id))
    }
}

/// A group of one replica moves by having two for a while.
fn is_moving_alone(group: &Group, voters: &BTreeSet<u64>) -> bool {
    group.wanted == 1 && voters.len() == 2
}

pub(super) fn allows(group: &Group, node: &Node) -> bool {
    let rule = group.rule.as_ref().filter(|rule| rule.confines_replicas());
    rule.map_or(!node.shared, |rule| rule.allows(&node.locality))
}
