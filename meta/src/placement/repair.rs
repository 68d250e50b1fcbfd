//! The urgent steps: leaders leave nodes that are to stop, and groups get the voters that they are to have.
//!
//! # Invariants
//! * A group is changed only while a majority of its voters is live, and so that a majority of the new ones is.
//! * Voters are added before, or in the same change as, others are removed; their number grows only to an odd one, save
//!   for the time in which a group of one moves.
//! * No node gets a second voter of a group, on another volume, save for that time.
//! * A leader is not removed: the lead moves first.

use std::collections::BTreeSet;

use super::{
    choose::Board,
    resize,
    survival::excess,
    view::{Action, Group, META},
};

/// Leaders of shards leave nodes that are to stop.
pub(super) fn unlead_shard(board: &Board<'_>, group: &Group) -> Option<Action> {
    if group.shard == META { None } else { unlead(board, group) }
}

/// Leaders leave nodes that are to stop.
pub(super) fn unlead(board: &Board<'_>, group: &Group) -> Option<Action> {
    let from = group.leader?;
    let node = board.node(from)?;
    if node.may_lead() || !node.is_live() {
        return None;
    }
    let to = board.best_to_lead(group, others(&group.voters, from))?;
    Some(Action::MoveLeader { shard: group.shard, from, to })
}

pub(super) fn others(voters: &BTreeSet<u64>, but: u64) -> impl Iterator<Item = u64> {
    voters.iter().copied().filter(move |node| *node != but)
}

/// A group gets the voters it is to have.
pub(super) fn repair(board: &Board<'_>, group: &Group) -> Option<Action> {
    if board.is_settled(group) || resize::precedes_copies(board, group) {
        return None;
    }
    let staying: BTreeSet<u64> = group.voters.iter().copied().filter(|node| !board.is_leaving(group, *node)).collect();
    let mut goal = staying;
    while goal.len() > group.wanted {
        let surplus = board.best_to_remove(group, &goal)?;
        goal.remove(&surplus);
    }
    while goal.len() < group.wanted {
        let Some(new) = board.best_to_add(group, &goal) else { break };
        goal.insert(new);
    }
    // Whoever is to leave stays until there is somebody else.
    let mut leaving: Vec<u64> = group.voters.iter().copied().filter(|node| board.is_leaving(group, *node)).collect();
    leaving.sort_by_key(|node| (!board.is_live(*node), *node));
    leaving.retain(|node| !board.has_sibling(*node, &goal));
    let missing = group.wanted.saturating_sub(goal.len());
    goal.extend(leaving.into_iter().take(missing));
    if goal.len().is_multiple_of(2) && goal.len() > group.voters.len() {
        let added: BTreeSet<u64> = goal.difference(&group.voters).copied().collect();
        goal.remove(&board.best_to_remove(group, &added)?);
    }
    let grows = goal.len() > group.voters.len();
    assert!(!grows || !goal.len().is_multiple_of(2), "the number of voters grows only to an odd one");
    let step = change(board, group, goal)?;
    if let Action::Change { add, remove, .. } = &step {
        let leader = group.leader.filter(|leader| board.is_live(*leader));
        assert!(leader.is_none_or(|leader| !remove.contains(&leader)), "the lead moves before its node is removed");
        assert!(group.voters.len() + add.len() > remove.len(), "voters are added before the last ones are removed");
    }
    Some(step)
}

/// Learners that no change is bringing up go.
pub(super) fn tidy(board: &Board<'_>, group: &Group) -> Option<Action> {
    let remove: Vec<u64> = group.learners.iter().copied().collect();
    let useless = !remove.is_empty() && board.has_quorum(&group.voters);
    useless.then_some(Action::Change { shard: group.shard, add: Vec::new(), remove })
}

/// The step towards other voters; `None` if there is none or it is not safe.
pub(super) fn change(board: &Board<'_>, group: &Group, goal: BTreeSet<u64>) -> Option<Action> {
    let shard = group.shard;
    if goal == group.voters || goal.is_empty() || !board.has_quorum(&group.voters) || !board.has_quorum(&goal) {
        return None;
    }
    if !board.are_apart(&goal) && board.are_apart(&group.voters) {
        return None;
    }
    if board.is_settled(group) && excess(board.view, group, &goal) > excess(board.view, group, &group.voters) {
        return None;
    }
    let add: Vec<u64> = goal.difference(&group.voters).copied().collect();
    let remove: Vec<u64> = group.voters.difference(&goal).copied().collect();
    // Who does not live does not lead.
    match group.leader.filter(|leader| board.is_live(*leader)) {
        None if remove.iter().any(|node| board.is_live(*node)) => None,
        Some(from) if remove.contains(&from) => {
            let stays = goal.intersection(&group.voters).copied().filter(|node| board.is_live(*node));
            match board.best_to_lead(group, stays.clone()).or(stays.min()) {
                Some(to) => Some(Action::MoveLeader { shard, from, to }),
                None => keep_leader(board, group, from, add),
            }
        }
        _ => Some(Action::Change { shard, add, remove }),
    }
}

/// The step when every voter is to go: all but the leader are exchanged, and one that is alone gets company. The lead moves
/// once there is somebody to take it.
fn keep_leader(board: &Board<'_>, group: &Group, leader: u64, mut add: Vec<u64>) -> Option<Action> {
    let remove: Vec<u64> = others(&group.voters, leader).collect();
    // A shared volume is as durable as several replicas, which the leader alone is not.
    if !remove.is_empty() && !add.iter().any(|id| board.node(*id).is_some_and(|node| node.shared)) {
        add.pop();
    }
    let moves = !add.is_empty() || !remove.is_empty();
    moves.then_some(Action::Change { shard: group.shard, add, remove })
}
