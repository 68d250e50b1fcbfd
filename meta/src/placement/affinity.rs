//! Follow-the-workload: a shard that one node uses is led there, so that its requests need not travel.
//!
//! Shards have *affinity* to the node that uses them, up to its share of the leaders, the load and the bytes. Balance leaves those alone
//! and moves the others, so the two do not undo each other, and a node that uses everything does not get everything.

use std::{cmp::Reverse, collections::BTreeMap};

use super::{
    balance::{exchanged, may_exchange},
    choose::{Board, allows},
    repair::{change, others},
    view::{Action, Group, META},
};

/// Bytes that are copied for each request a second that then stays at its node: about what a minute of such requests costs.
const COPY_BYTES_PER_LOAD: u64 = 256 << 10;

/// A shard that is led at that node may exceed the node's share by this part, since loads waver.
const STAYING_PART: u64 = 4;

/// The node that a shard has affinity to, for each that has one.
#[derive(Default)]
pub(super) struct Affinities(BTreeMap<u64, u64>);

impl Affinities {
    pub(super) fn of(board: &Board<'_>) -> Self {
        let shards = || board.view.groups.iter().filter(|group| group.shard != META);
        let mut used: Vec<(u64, &Group)> = shards().filter_map(|group| Some((group.user?, group))).collect();
        used.retain(|(user, group)| may_have_affinity(board, group, *user));
        // Those first that need the least to be there.
        used.sort_by_key(|(user, group)| {
            (group.leader != Some(*user), !group.voters.contains(user), Reverse(group.load), group.shard)
        });
        let replica_bytes = shards().map(|group| group.bytes * group.wanted as u64).sum();
        let share = [shards().count() as u64, board.load, replica_bytes]
            .map(|all| all.div_ceil(board.leading_nodes.max(1) as u64));
        let (mut taken, mut affinities) = (BTreeMap::<u64, [u64; 3]>::new(), Self::default());
        for (user, group) in used {
            let taken = taken.entry(user).or_default();
            let with = [taken[0] + 1, taken[1] + group.load, taken[2] + group.bytes];
            let slack = |share: u64| if group.leader == Some(user) { share / STAYING_PART } else { 0 };
            // One shard is never too much: whichever node led it would have its load.
            if taken[0] == 0 || with.into_iter().zip(share).all(|(with, share)| with <= share + slack(share)) {
                *taken = with;
                affinities.0.insert(group.shard, user);
            }
        }
        affinities
    }

    pub(super) fn get(&self, group: &Group) -> Option<u64> {
        self.0.get(&group.shard).copied()
    }
}

fn may_have_affinity(board: &Board<'_>, group: &Group, user: u64) -> bool {
    let is_worth_a_copy = board.view.levels && group.bytes <= group.load * COPY_BYTES_PER_LOAD;
    board.is_preferred(group, user)
        && board.node(user).is_some_and(|node| allows(group, node))
        && (group.voters.contains(&user) || is_worth_a_copy)
}

/// The lead moves to the node of the shard's affinity, after a replica has if there is none.
pub(super) fn follow_affinity(board: &Board<'_>, group: &Group) -> Option<Action> {
    let from = group.leader?;
    let to = board.affinities.get(group).filter(|to| *to != from && board.node(*to).is_some_and(|node| !node.young))?;
    if group.voters.contains(&to) {
        return (!group.leader_in_cooldown).then_some(Action::MoveLeader { shard: group.shard, from, to });
    }
    let has_room = board.is_target(to) && board.has_space(group, to);
    if group.in_cooldown || group.affinity_in_cooldown || !board.is_settled(group) || !has_room {
        return None;
    }
    let followers = others(&group.voters, from).filter(|follower| may_exchange(board, group, *follower, to));
    let gone = followers.max_by_key(|follower| board.burden(*follower))?;
    change(board, group, exchanged(&group.voters, gone, to))
}
