//! Spreading replicas and leaders: over localities, by rules, and evenly by number, bytes and load.
//!
//! Imbalance is the sum, over nodes and measures, of the squared share of the mean that a node has. A replica or a leader moves only
//! if that lowers it by a margin. So moves end, and a load that wavers within the margin causes none.

use std::{
    cmp::Reverse,
    collections::BTreeSet,
    ops::{AddAssign, Neg},
};

use super::{
    choose::Board,
    repair::{change, others},
    view::{Action, Group, META, View},
};

/// By which part of the mean two nodes must differ in number, bytes and load, beyond what moves between them. Loads waver, and to
/// follow them with replicas costs more than with leaders.
const REPLICA_MARGINS: [f64; 3] = [0.05, 0.05, 0.2];
const LEADER_MARGINS: [f64; 3] = [0.05, 0.05, 0.1];

/// How far a node's number of leaders may be from the mean for the sake of their load: by this part of it, or by one.
const LEADERS_TOLERANCE: f64 = 0.14;

/// How far a node's bytes may be from the mean for the sake of load and numbers: by this part of it, or by the largest shard.
const BYTES_TOLERANCE: f64 = 0.1;

/// Means below which differences do not matter: a replica, 16 MiB, a hundred requests per second.
const MEAN_MIN: Weight = Weight([1.0, (16 << 20) as f64, 100.0]);

/// The least burdened nodes that are tried as a replica's new place.
const TARGETS_TRIED: usize = 6;

/// Replicas or leaders: their number, bytes and load.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Weight([f64; 3]);

impl Weight {
    /// Its load counts too: followers do much of a write's work, and a leader can move only among replicas.
    pub(super) fn of_replica(group: &Group) -> Self {
        Self([1.0, group.bytes as f64, group.load as f64])
    }

    pub(super) fn of_leader(group: &Group) -> Self {
        Self([1.0, 0.0, group.load as f64])
    }

    /// It counts from half the load of an average shard on, as one leader at most. Where nodes lead one shard at most, it does not count:
    /// that shard is better off beside the oracle.
    pub(super) fn of_oracle(view: &View, all_load: u64, nodes: usize) -> Self {
        let (shards, load) = (view.groups.iter().filter(|group| group.shard != META).count(), view.oracle_load as f64);
        let leaders = load / (all_load as f64 / shards.max(1) as f64).max(MEAN_MIN.0[2]);
        if shards > nodes && leaders >= 0.5 { Self([leaders.min(1.0), 0.0, load]) } else { Self::default() }
    }

    fn without_load(self) -> Self {
        Self([self.0[0], self.0[1], 0.0])
    }

    pub(super) fn mean<'w>(weights: impl Iterator<Item = &'w Self>, nodes: usize) -> Self {
        let mut sum = Self::default();
        weights.for_each(|weight| sum += *weight);
        Self([0, 1, 2].map(|measure| (sum.0[measure] / nodes.max(1) as f64).max(MEAN_MIN.0[measure])))
    }

    /// The sum of its measures, each in millionths of the mean.
    pub(super) fn share_of(self, mean: Self) -> u64 {
        ((0..3).map(|measure| self.0[measure] / mean.0[measure]).sum::<f64>() * 1e6) as u64
    }

    /// By how much moving this between two nodes lowers the imbalance, less the margin, in millionths.
    fn gain(self, from: Self, to: Self, mean: Self, margins: [f64; 3]) -> i64 {
        let of = |measure: usize| {
            let (moved, apart) =
                (self.0[measure] / mean.0[measure], (from.0[measure] - to.0[measure]) / mean.0[measure]);
            // In units of a single replica, or the gains of a million shards would round to nothing.
            moved * mean.0[0] * (apart - moved - margins[measure])
        };
        ((0..3).map(of).sum::<f64>() * 1e6) as i64
    }
}

impl AddAssign for Weight {
    fn add_assign(&mut self, other: Self) {
        self.0 = [0, 1, 2].map(|measure| self.0[measure] + other.0[measure]);
    }
}

impl Neg for Weight {
    type Output = Self;

    fn neg(self) -> Self {
        Self(self.0.map(Neg::neg))
    }
}

/// The voters with one of them exchanged.
pub(super) fn exchanged(voters: &BTreeSet<u64>, from: u64, to: u64) -> BTreeSet<u64> {
    others(voters, from).chain([to]).collect()
}

/// Whether an exchange leaves a group a voter where its leader is preferred, if it has one.
fn keeps_preferred(board: &Board<'_>, group: &Group, from: u64, to: u64) -> bool {
    !board.is_preferred(group, from) || others(&group.voters, from).chain([to]).any(|id| board.is_preferred(group, id))
}

/// Whether it also leaves the voters as far apart as they are.
pub(super) fn may_exchange(board: &Board<'_>, group: &Group, from: u64, to: u64) -> bool {
    let goal = exchanged(&group.voters, from, to);
    let keeps_spread = !board.has_localities || board.spread(&goal) >= board.spread(&group.voters);
    board.are_apart(&goal) && keeps_spread && keeps_preferred(board, group, from, to)
}

/// A replica moves where it is farther from the others.
pub(super) fn spread_out(board: &Board<'_>, group: &Group) -> Option<Action> {
    if !board.has_localities || group.in_cooldown || !board.is_settled(group) {
        return None;
    }
    let localities: Vec<&[String]> =
        group.voters.iter().filter_map(|id| Some(&board.node(*id)?.locality[..])).collect();
    let shares_region = |at: usize| localities[..at].iter().any(|other| other.first() == localities[at].first());
    if !(0..localities.len()).any(shares_region) {
        return None;
    }
    let mut seen = BTreeSet::new();
    let targets = board.candidates(group).filter(|to| seen.insert(board.node(*to).map(|node| &node.locality)));
    let moves = targets.flat_map(|to| group.voters.iter().map(move |from| (*from, to)));
    let goals = moves.filter(|(from, to)| keeps_preferred(board, group, *from, *to));
    let goal =
        goals.map(|(from, to)| exchanged(&group.voters, from, to)).min_by_key(|goal| Reverse(board.spread(goal)))?;
    if board.spread(&goal) <= board.spread(&group.voters) { None } else { change(board, group, goal) }
}

/// The lead moves to where the rule prefers it, after a replica has if there is none.
pub(super) fn prefer_leader(board: &Board<'_>, group: &Group) -> Option<Action> {
    let from = group.leader.filter(|leader| group.rule.is_some() && !board.is_preferred(group, *leader))?;
    let preferred = others(&group.voters, from).filter(|id| board.is_preferred(group, *id));
    if let Some(to) = board.best_to_lead(group, preferred) {
        return is_grown(board, to).then_some(Action::MoveLeader { shard: group.shard, from, to });
    }
    let to = board.candidates(group).find(|id| board.is_preferred(group, *id)).filter(|_| board.is_settled(group))?;
    let goals = group.voters.iter().map(|gone| (exchanged(&group.voters, *gone, to), *gone != from));
    change(board, group, goals.max_by_key(|(goal, keeps_leader)| (board.spread(goal), *keeps_leader))?.0)
}

/// What moving a replica between two nodes gains: first for bytes beyond the tolerance, then for the imbalance.
fn replica_gain(board: &Board<'_>, group: &Group, from: Weight, to: Weight) -> (i64, i64) {
    let (mean, moved) = (board.mean_replicas.0[1], group.bytes as f64);
    let tolerance = (BYTES_TOLERANCE * mean).max(board.largest_bytes as f64);
    let lowered =
        excess_lowered((from.0[1], to.0[1]), moved, mean, tolerance) / (board.largest_bytes as f64).max(1.0).powi(2);
    // Rounded down: a tiny shard does not move for bytes, and no step towards more excess passes as none.
    ((lowered * 1e2).floor() as i64, Weight::of_replica(group).gain(from, to, board.mean_replicas, REPLICA_MARGINS))
}

/// What it gains to leave the lone replica of a group at `to`, while both nodes have a voter. Its move began by the same measure, so the
/// new voter is not the one to go.
pub(super) fn completion_gain(board: &Board<'_>, group: &Group, from: u64, to: u64) -> (i64, i64) {
    let mut target = board.replicas(to);
    target += -Weight::of_replica(group);
    replica_gain(board, group, board.replicas(from), target)
}

/// By how much a move between two nodes lowers the sum of their squared distances from the tolerance around the mean.
fn excess_lowered((from, to): (f64, f64), moved: f64, mean: f64, tolerance: f64) -> f64 {
    let excess = |value: f64| ((value - mean).abs() - tolerance).max(0.0).powi(2);
    (excess(from) - excess(from - moved)) + (excess(to) - excess(to + moved))
}

/// The best exchange of a voter for one of these nodes, if any is worth it.
fn best_exchange(board: &Board<'_>, group: &Group, targets: impl Iterator<Item = u64>) -> Option<BTreeSet<u64>> {
    let (weight, affinity) = (Weight::of_replica(group), board.affinities.get(group));
    // A lead that has just made way for a move does not make way for another one.
    let may_go = |from: &&u64| affinity != Some(**from) && (!group.leader_in_cooldown || group.leader != Some(**from));
    let mut best = None;
    for to in targets {
        let mut target = board.replicas(to);
        if group.learners.contains(&to) {
            target += -weight;
        }
        for &from in group.voters.iter().filter(may_go) {
            let gain = replica_gain(board, group, board.replicas(from), target);
            let rank = Some((gain, Reverse(to), group.leader != Some(from), from));
            // Numbers and bytes do not waver, so a move that evens them out need not wait for loads to settle.
            let is_due = || {
                !group.replicas_in_cooldown
                    || weight.without_load().gain(board.replicas(from), target, board.mean_replicas, REPLICA_MARGINS)
                        > 0
            };
            if gain > (0, 0) && rank > best && is_due() && may_exchange(board, group, from, to) {
                best = rank;
            }
        }
    }
    best.map(|(_, Reverse(to), _, from)| exchanged(&group.voters, from, to))
}

/// A replica moves from a node with much to one with little.
pub(super) fn level_replicas(board: &Board<'_>, group: &Group) -> Option<Action> {
    if group.shard == META || !board.view.levels || group.in_cooldown || !board.is_settled(group) {
        return None;
    }
    let targets = board.candidates(group).filter(|id| board.has_space(group, *id)).take(TARGETS_TRIED);
    change(board, group, best_exchange(board, group, targets)?)
}

/// A move that a crash has interrupted goes on with the learner that it has left, if it is still worth it.
pub(super) fn resume(board: &Board<'_>, group: &Group) -> Option<Action> {
    if group.learners.is_empty() || group.in_cooldown || group.shard == META || group.voters.len() != group.wanted {
        return None;
    }
    let learners = board.candidates(group).filter(|id| group.learners.contains(id));
    change(board, group, best_exchange(board, group, learners)?)
}

/// A replica leaves a node whose disk is nearly full.
pub(super) fn relieve(board: &Board<'_>, group: &Group) -> Option<Action> {
    let is_full = |id: &u64| board.node(*id).is_some_and(|node| node.full);
    let from = group
        .voters
        .iter()
        .copied()
        .find(is_full)
        .filter(|_| group.bytes > 0 && board.view.levels && board.is_settled(group))?;
    let to =
        board.best_to_add(group, &others(&group.voters, from).collect()).filter(|to| board.has_space(group, *to))?;
    change(board, group, exchanged(&group.voters, from, to))
}

fn is_grown(board: &Board<'_>, id: u64) -> bool {
    board.node(id).is_some_and(|node| !node.young)
}

/// What moving a leader between two nodes gains: first for numbers of leaders beyond the tolerance, then for the imbalance.
fn leader_gain(board: &Board<'_>, group: &Group, from: Weight, to: Weight) -> (i64, i64) {
    let mean = board.mean_leaders.0[0];
    let lowered = excess_lowered((from.0[0], to.0[0]), 1.0, mean, (LEADERS_TOLERANCE * mean).max(1.0));
    ((lowered * 1e3) as i64, Weight::of_leader(group).gain(from, to, board.mean_leaders, LEADER_MARGINS))
}

/// The lead moves to the node that uses the shard beyond that node's [share](super::affinity), if leaders stay even.
pub(super) fn follow_use(board: &Board<'_>, group: &Group) -> Option<Action> {
    let (from, to) = (group.leader?, group.user?);
    let fits = from != to && group.voters.contains(&to) && is_grown(board, to) && board.is_preferred(group, to);
    let (weight, mut there, mut here) = (Weight::of_leader(group), board.leaders(to), board.leaders(from));
    there += weight;
    here += -weight;
    let comes_back = leader_gain(board, group, there, here) > (0, 0);
    (fits && !comes_back).then_some(Action::MoveLeader { shard: group.shard, from, to })
}

/// The lead moves from a node that leads much to one that leads little.
pub(super) fn level_leaders(board: &Board<'_>, group: &Group) -> Option<Action> {
    let is_free =
        |from: &u64| group.shard != META && !group.leader_in_cooldown && board.affinities.get(group) != Some(*from);
    let from = group.leader.filter(is_free)?;
    let fit = others(&group.voters, from).filter(|id| is_grown(board, *id) && board.is_preferred(group, *id));
    let gain = |to: u64| leader_gain(board, group, board.leaders(from), board.leaders(to));
    let (gain, Reverse(to)) = fit.map(|to| (gain(to), Reverse(to))).max()?;
    (gain > (0, 0)).then_some(Action::MoveLeader { shard: group.shard, from, to })
}
