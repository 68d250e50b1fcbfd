//! Read replicas: a learner that stays one, in each locality that a rule lists and that has no voter.
//!
//! Nothing marks them. A learner that no locality needs is removed like that of a move which was given up.

use std::collections::BTreeMap;

use super::{
    choose::Board,
    rule::has_tiers,
    view::{Action, Group, Node},
};

fn serves(nodes: &BTreeMap<u64, Node>, id: u64, tiers: &[String]) -> bool {
    nodes.get(&id).is_some_and(|node| !node.is_leaving() && !node.shared && has_tiers(&node.locality, tiers))
}

fn is_served(nodes: &BTreeMap<u64, Node>, group: &Group, tiers: &[String]) -> bool {
    group.voters.iter().chain(&group.read_replicas).any(|id| serves(nodes, *id, tiers))
}

/// Tells a group's read replicas from its other learners.
pub(super) fn identify(nodes: &BTreeMap<u64, Node>, group: &mut Group) {
    let Some(rule) = group.rule.clone() else { return };
    for tiers in &rule.read_replicas_in {
        if !is_served(nodes, group, tiers)
            && let Some(id) = group.learners.iter().copied().find(|id| serves(nodes, *id, tiers))
        {
            group.learners.remove(&id);
            group.read_replicas.insert(id);
        }
    }
}

/// A locality that lacks one gets it on its least burdened node.
pub(super) fn add(board: &Board<'_>, group: &Group) -> Option<Action> {
    let (nodes, rule) = (&board.view.nodes, group.rule.as_ref().filter(|_| board.is_settled(group))?);
    let lacking = rule.read_replicas_in.iter().filter(|tiers| !is_served(nodes, group, tiers));
    let fitting = lacking.flat_map(|tiers| nodes.keys().copied().filter(|id| serves(nodes, *id, tiers)));
    let node =
        fitting.filter(|id| board.is_target(*id) && board.has_space(group, *id)).min_by_key(|id| board.burden(*id))?;
    Some(Action::AddReadReplica { shard: group.shard, node })
}
