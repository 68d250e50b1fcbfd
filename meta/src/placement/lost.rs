//! Shards that have no replica left, and abandoning them: an empty shard takes over their keys.
//!
//! The range map is the commit point. The new shard has another id and a later epoch, so a replica of the old one that comes back
//! is removed as one that was merged away. The node that the record names makes the first replica.
//!
//! # Invariants
//! * A shard is abandoned only while every voter is on a volume that an operator has decommissioned and that does not work.
//! * The catalog's shard is never abandoned.

use std::collections::BTreeMap;

use proto::{
    ClusterVersion, SYSTEM_STORAGE,
    meta::{AbandonShard, Job, LostShard, RangeDescriptor, command},
};
use sql_error::SqlState;

use super::{Liveness, Node, choose::allows, factor::counts, observe};
use crate::{
    Error, Meta,
    state::{Counter, State},
};

/// The state of a range whose only voter is to found it, without data. It lasts until the shard is published.
pub const EMPTY: &str = "empty";

/// How far the new shard's epoch lies above the map's: more than the splits and merges that the map can have missed.
const EPOCH_GAP: u64 = 1000;

/// Replaces a shard by an empty one, and answers its id.
pub(crate) fn abandon(state: &mut State, index: u64, abandon: AbandonShard) -> Result<u64, String> {
    let AbandonShard { shard, volume } = abandon;
    let old = state.ranges.iter().find(|range| range.shard == shard).cloned();
    let old = old.ok_or_else(|| format!("shard {shard} does not exist"))?;
    let stays = |id: &u64| state.nodes.get(id).is_some_and(|known| counts(known.state()));
    if let Some(voter) = old.replicas.iter().find(|id| stays(id)) {
        let node = state.nodes[voter].owner();
        return Err(format!("shard {shard} has a replica on node {node}, which is not decommissioned"));
    }
    let (first, after) = (SYSTEM_STORAGE.to_be_bytes(), (SYSTEM_STORAGE + 1).to_be_bytes());
    if old.start[..] < after[..] && (old.end.is_empty() || old.end[..] > first[..]) {
        return Err(format!("shard {shard} holds the catalog"));
    }
    if !stays(&volume) {
        return Err(format!("volume {volume} takes no shards"));
    }
    let new = RangeDescriptor {
        shard: state[Counter::NextShard],
        epoch: old.epoch + EPOCH_GAP,
        replicas: vec![volume],
        learners: Vec::new(),
        leader: volume,
        state: EMPTY.to_owned(),
        ..RangeDescriptor::clone(&old)
    };
    let id = new.shard;
    state.ranges.put(vec![new], index)?;
    assert_eq!(state.ranges.at(&old.start).map(|range| range.shard), Some(id), "the empty shard has the keys");
    state[Counter::NextShard] += 1;
    state[Counter::RangesVersion] = state.ranges.version();
    Ok(id)
}

/// A shard whose voters are all down, and each either decommissioned or dead. `is_down` tells the former of a volume.
fn lost(range: &RangeDescriptor, nodes: &BTreeMap<u64, Node>, is_down: impl Fn(u64) -> bool) -> Option<LostShard> {
    let mut decommissioned = true;
    for (id, node) in range.replicas.iter().filter_map(|id| Some((*id, nodes.get(id)?))) {
        if !is_down(id) || (counts(node.state) && node.liveness != Liveness::Dead) {
            return None;
        }
        decommissioned &= !counts(node.state);
    }
    Some(LostShard { shard: range.shard, start: range.start.clone(), end: range.end.clone(), decommissioned })
}

impl Meta {
    /// The shards that have no replica left, in key order.
    pub(crate) fn lost_shards(&self) -> Vec<LostShard> {
        let (state, now_ms) = (self.inner.shared.read(State::clone), self.inner.clock.uptime_ms());
        let registry = self.inner.registry.lock();
        let nodes = observe::nodes(&state, &registry, now_ms);
        let is_down = |id| registry.is_silent(id, now_ms) || registry.failure(id).is_some();
        // The map may not know yet that a shard has moved.
        let unled = state.ranges.iter().filter(|range| registry.leader_of(range.shard).is_none_or(is_down));
        unled.filter_map(|range| lost(range, &nodes, is_down)).collect()
    }

    /// Abandons a shard that has no replica left. Answers the empty one.
    pub(crate) async fn abandon_shard(&self, shard: u64) -> Result<u64, Error> {
        if self.inner.shared.read(State::cluster_version) < ClusterVersion::DISASTER_RECOVERY {
            return Err(Error::Refused("not every node of the cluster is upgraded".to_owned()));
        }
        let view = self.view();
        let group = view.groups.iter().find(|group| group.shard == shard && shard != super::META);
        let group =
            group.ok_or_else(|| Error::Invalid(SqlState::UndefinedObject, format!("shard {shard} does not exist")))?;
        if !self.lost_shards().iter().any(|lost| lost.shard == shard && lost.decommissioned) {
            return Err(Error::Refused(format!(
                "shard {shard} can be abandoned only when all its replicas are on nodes that are down and decommissioned"
            )));
        }
        let targets = view.nodes.iter().filter(|(_, node)| node.may_grow() && !node.shared);
        let (volume, _) = targets
            .max_by_key(|(_, node)| (allows(group, node), node.spare))
            .ok_or_else(|| Error::Refused("no node can take a new shard".to_owned()))?;
        let new = self.propose(command::Body::AbandonShard(AbandonShard { shard, volume: *volume })).await?;
        tracing::warn!(shard, new, "a shard without replicas was abandoned, and an empty one has its keys");
        let event = Job {
            what: "abandon shard".to_owned(),
            state: "done".to_owned(),
            reason: "it had no replica left".to_owned(),
            shard,
            other_shards: vec![new],
            from: group.voters.iter().copied().collect(),
            to: vec![*volume],
            ..Job::default()
        };
        if let Err(error) = self.put_event(event).await {
            tracing::warn!(%error, "could not record that a shard was abandoned");
        }
        Ok(new)
    }
}

#[cfg(test)]
mod tests {
    use proto::meta::{self as wire, NodeState};

    use super::*;
    use crate::{RangeTable, commands::insert_node};

    fn range(shard: u64, start: &[u8], end: &[u8], replicas: &[u64]) -> RangeDescriptor {
        let (start, end) = (start.to_vec().into(), end.to_vec().into());
        RangeDescriptor { shard, start, end, epoch: 2, replicas: replicas.to_vec(), ..RangeDescriptor::default() }
    }

    #[test]
    fn a_shard_is_lost_when_no_voter_is_waited_for() {
        let node = |state, liveness| Node { state, liveness, ..Node::default() };
        let nodes = BTreeMap::from([
            (1, node(NodeState::Decommissioning, Liveness::Live)),
            (2, node(NodeState::Active, Liveness::Silent)),
            (3, node(NodeState::Active, Liveness::Dead)),
            (4, node(NodeState::Decommissioning, Liveness::Silent)),
        ]);
        let verdict = |voters| lost(&range(7, b"", b"", voters), &nodes, |id| id != 1).map(|lost| lost.decommissioned);
        assert_eq!([verdict(&[1]), verdict(&[2]), verdict(&[2, 3, 4])], [None; 3]);
        assert_eq!([verdict(&[3]), verdict(&[3, 4]), verdict(&[4])], [Some(false), Some(false), Some(true)]);
    }

    #[test]
    fn a_shard_is_abandoned_once_and_only_after_its_nodes_were_decommissioned() {
        let mut state = State::default();
        for (id, is) in [(1, NodeState::Active), (2, NodeState::Decommissioning)] {
            insert_node(&mut state, 1, wire::Node { id, state: is.into(), ..wire::Node::default() });
        }
        let placed = RangeDescriptor { replication_factor: 1, ..range(3, b"m", b"", &[2]) };
        state.ranges = RangeTable::restore([range(1, b"", b"g", &[2]), range(2, b"g", b"m", &[1, 2]), placed], 1);
        state[Counter::NextShard] = 4;
        let mut attempt = |shard, volume| abandon(&mut state, 5, AbandonShard { shard, volume });
        assert_eq!(attempt(1, 1), Err("shard 1 holds the catalog".to_owned()));
        assert_eq!(attempt(2, 1), Err("shard 2 has a replica on node 1, which is not decommissioned".to_owned()));
        assert_eq!(attempt(3, 2), Err("volume 2 takes no shards".to_owned()));
        assert_eq!(attempt(3, 1), Ok(4));
        assert_eq!(attempt(3, 1), Err("shard 3 does not exist".to_owned()));
        let split_meanwhile = RangeDescriptor { epoch: 9, ..range(3, b"m", b"", &[2]) };
        assert_eq!(state.ranges.put(vec![split_meanwhile], 6), Ok(()));
        let new = state.ranges.at(b"m").expect("a range");
        assert_eq!((new.shard, &new.replicas[..], new.replication_factor, &new.state[..]), (4, &[1][..], 1, EMPTY));
    }
}
