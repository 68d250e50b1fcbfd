//! What operators ask of placement: checked against the cluster as it is, then carried out like any other step.

use std::{collections::VecDeque, sync::Arc};

use kv::SplitBy;
use parking_lot::Mutex;
use proto::meta::{NodeState, Order, order::Kind};
use sql_error::SqlState;
use tokio::sync::{Notify, oneshot};

use super::{
    Action, Group, META, View, balance::exchanged, choose::allows, observe::are_alike, resize::merging,
    survival::excess,
};
use crate::{Error, RangeTable};

/// The reason of a job that an order has started.
pub const ORDERED: &str = "an operator asked for it";

/// Orders that wait for the placement loop, which takes them at once.
const WAITING_MAX: usize = 64;

/// Where the number of an order's job goes.
pub(super) type Answer = oneshot::Sender<Result<u64, Error>>;

/// Orders on their way to the placement loop.
#[derive(Default)]
pub(crate) struct Orders {
    waiting: Mutex<VecDeque<(Order, Answer)>>,
    pub(super) told: Arc<Notify>,
}

impl Orders {
    /// Hands an order over and answers the number of its job.
    pub(crate) async fn submit(&self, order: Order) -> Result<u64, Error> {
        let (answer, answered) = oneshot::channel();
        {
            let mut waiting = self.waiting.lock();
            if waiting.len() >= WAITING_MAX {
                return Err(Error::Invalid(SqlState::ObjectInUse, "too many orders wait for placement".to_owned()));
            }
            waiting.push_back((order, answer));
        }
        self.told.notify_one();
        answered.await.unwrap_or(Err(Error::NotLeader { leader: None }))
    }

    pub(super) fn next(&self) -> Option<(Order, Answer)> {
        self.waiting.lock().pop_front()
    }
}

/// The action for an order to split, merge or move, or why there is none.
pub(super) fn action(order: &Order, view: &View, ranges: &RangeTable) -> Result<Action, Error> {
    let (shard, missing) =
        (order.id, || Error::Invalid(SqlState::UndefinedObject, format!("shard {} does not exist", order.id)));
    let find = |shard: u64| view.groups.iter().find(|group| group.shard == shard && shard != META).ok_or_else(missing);
    let group = find(shard)?;
    match order.kind() {
        Kind::Split => Ok(Action::Split { shard, by: SplitBy::Order }),
        Kind::Move => moving(group, order.from, order.to, view),
        Kind::Merge => {
            let mut pair = ranges.iter().skip_while(|range| range.shard != shard);
            let (Some(left), Some(right)) = (pair.next(), pair.next()) else {
                return Err(Error::Refused(format!(
                    "shard {shard} is the last one, and has no right neighbour to merge with"
                )));
            };
            let other = find(right.shard)?;
            let reason = if !are_alike(left, right) {
                "differ in replication factor, placement rule or mode"
            } else if view.max_bytes.is_some_and(|max_bytes| group.bytes + other.bytes > max_bytes) {
                "are together larger than shard_max_bytes"
            } else {
                return Ok(merging(group, other));
            };
            Err(Error::Refused(format!("shards {shard} and {} {reason}", right.shard)))
        }
        Kind::Cancel | Kind::Rebalance => Err(Error::Refused("the order names no action".to_owned())),
    }
}

/// The move between two nodes, to the volume with the most space. Within one node it is a move to another volume.
fn moving(group: &Group, from: u64, to: u64, view: &View) -> Result<Action, Error> {
    let (shard, voter_on) = (group.shard, |node| group.voters.iter().copied().find(|id| view.owner(*id) == node));
    let refused = |reason: String| Error::Refused(format!("shard {shard} cannot be moved: {reason}"));
    let volumes = view.nodes.iter().filter(|(id, _)| view.owner(**id) == to);
    let best = volumes.max_by_key(|(id, node)| (!group.voters.contains(id), node.may_grow(), node.spare));
    let (target, node) =
        best.ok_or_else(|| Error::Invalid(SqlState::UndefinedObject, format!("node {to} does not exist")))?;
    let source = voter_on(from).ok_or_else(|| refused(format!("node {from} has no replica of it")))?;
    Err(refused(match () {
        () if group.voters.contains(target) || (from != to && voter_on(to).is_some()) => {
            format!("node {to} has a replica of it already")
        }
        () if node.state != NodeState::Active => format!("node {to} is {}", node.state.as_str_name().to_lowercase()),
        () if node.gateway => format!("node {to} is a gateway"),
        () if !node.is_live() => format!("node {to} does not answer"),
        () if node.damaged => format!("the volume of node {to} is damaged"),
        () if node.full => format!("the disk of node {to} is nearly full"),
        () if !allows(group, node) => {
            format!("its rule excludes node {to}")
        }
        () if excess(view, group, &exchanged(&group.voters, source, *target)) > excess(view, group, &group.voters) => {
            format!("it would not survive the loss of a {}", group.survival.name())
        }
        () => return Ok(Action::Change { shard, add: vec![*target], remove: vec![source] }),
    }))
}
