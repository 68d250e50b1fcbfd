//! Which shards split and which merge. The thresholds lie far apart, so that neither undoes the other.

use kv::SplitBy;

use super::{
    choose::Board,
    view::{Action, Group},
};

/// A busy shard is split until each node could lead so many like it. Fewer cannot be spread evenly.
const HOT_SHARDS_PER_NODE: u64 = 3;

/// About the load that one Raft group takes however many processors its leader has.
const GROUP_LOAD_MAX: u64 = 20_000;

fn can_split(board: &Board<'_>, group: &Group) -> bool {
    group.is_divisible && group.learners.is_empty() && group.leader.is_some_and(|leader| board.is_live(leader))
}

pub(super) fn split_by_size(board: &Board<'_>, group: &Group) -> Option<Action> {
    let max_bytes = board.view.max_bytes.filter(|max_bytes| group.bytes > *max_bytes && can_split(board, group))?;
    Some(Action::Split { shard: group.shard, by: SplitBy::Size(max_bytes) })
}

/// Whether a shard is split, or measured for that, before it is copied. One that has grown on a lone node may have any size, and a
/// snapshot needs room for all of it. With one voter, the split waits for no other node.
pub(super) fn precedes_copies(board: &Board<'_>, group: &Group) -> bool {
    let is_awaited = group.is_unmeasured && board.view.max_bytes.is_some();
    group.voters.len() == 1 && (is_awaited || split_by_size(board, group).is_some())
}

/// Only where the leader is short of something, and another node can take a half for less than that saves.
pub(super) fn split_by_load(board: &Board<'_>, group: &Group) -> Option<Action> {
    board.view.max_bytes.filter(|_| group.is_hot && board.view.levels && board.leading_nodes > 1)?;
    let is_large_share = group.load * HOT_SHARDS_PER_NODE * board.leading_nodes as u64 > board.load;
    let is_short = !board.node(group.leader?)?.has_headroom || group.load >= GROUP_LOAD_MAX;
    let pays = is_large_share && is_short && board.work.pays_to_split(group);
    (pays && can_split(board, group)).then_some(Action::Split { shard: group.shard, by: SplitBy::Load })
}

/// Busy neighbours merge if the commits across their borders cost more than spreading their work saves.
pub(super) fn merge_for_commits(board: &Board<'_>, left: &Group, right: &Group) -> Option<Action> {
    board.work.pays_to_join(right).then(|| possible_merge(board, left, right))?
}

/// Cold neighbours merge if they make half a shard at most. An empty one goes in any case: only the right side pauses for a merge.
pub(super) fn merge(board: &Board<'_>, left: &Group, right: &Group) -> Option<Action> {
    let max_bytes = board.view.max_bytes.filter(|_| right.is_cold)?;
    let is_small = left.is_cold && left.bytes + right.bytes <= max_bytes / 2;
    let has_empty = right.bytes == 0 || (left.bytes == 0 && left.is_cold && right.bytes <= max_bytes);
    (is_small || has_empty).then(|| possible_merge(board, left, right))?
}

fn possible_merge(board: &Board<'_>, left: &Group, right: &Group) -> Option<Action> {
    let may_merge = |group: &Group| {
        !group.in_cooldown
            && !group.replicas_in_cooldown
            && !group.rule.as_ref().is_some_and(|rule| rule.serves_far_reads())
            && board.is_settled(group)
    };
    if !right.joins_previous || !may_merge(left) || !may_merge(right) {
        return None;
    }
    let action = merging(left, right);
    let Action::Merge { voters, .. } = &action else { return None };
    let has_room = |node: &u64| (left.voters.contains(node) && right.voters.contains(node)) || board.is_target(*node);
    voters.iter().all(has_room).then_some(action)
}

/// The merge of two neighbours, on the nodes of the larger one.
pub(super) fn merging(left: &Group, right: &Group) -> Action {
    let larger = if right.bytes > left.bytes { right } else { left };
    Action::Merge { shard: left.shard, right: right.shard, voters: larger.voters.clone() }
}
