//! Two changes of what a node caches are broadcast, while the node is silent at will and the meta group changes leaders.
//!
//! Of time there is only the order that the clocks' bounds give: a lease expires at its node, also one that is still on its way there, before it
//! does at the leader. Withholding only hastens that, so it is left out.

use stateright::{Model, Property};

pub const FRESHNESS: &str = "once a broadcast has ended, no cache is used that lacks its change";

const EPOCH_MAX: u8 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Safeguard {
    /// An epoch is revoked only once its lease has expired.
    Expiry,
    /// It is not granted while the entry that ends it is on its way.
    Revocation,
    /// A new leader takes the node for having just been granted a lease.
    InheritedLease,
    /// In a new epoch the node fills its cache again.
    CatchUp,
    /// A change is made before its broadcast asks who holds a lease.
    ChangeFirst,
}

pub struct Lease {
    pub without: Option<Safeguard>,
}

type Id = usize;
/// For each change, whether it is there.
type Changes = [bool; 2];

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
enum Broadcast {
    #[default]
    Idle,
    /// For the node's answer, or for the end of this epoch.
    Waiting(u8),
    Ended,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
struct Leader {
    /// Every lease that it knows of.
    has_expired: bool,
    revoked: Option<u8>,
    /// The entry that raises this epoch is in the log, and not yet applied.
    ending: Option<u8>,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
struct Node {
    /// The newest that it was granted.
    epoch: u8,
    has_lease: bool,
    /// That in which it has filled its cache.
    cache_epoch: u8,
    cache: Changes,
    /// What it has read for an epoch, and not yet put into its cache.
    read: Option<(u8, Changes)>,
}

#[derive(Clone, Debug, Default, Hash, PartialEq, Eq)]
pub struct State {
    /// Replicated.
    epoch: u8,
    leader: Leader,
    /// The epoch of a lease that is on its way.
    granted: Option<u8>,
    node: Node,
    made: Changes,
    broadcasts: [Broadcast; 2],
    answered: Changes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Grant,
    Receive,
    ExpireAtNode,
    ExpireAtLeader,
    Read,
    Fill,
    Change(Id),
    Tell(Id),
    AskForHolders(Id),
    CallSilent(Id),
    Apply,
    Elect,
}

impl State {
    /// The epoch in which the leader says that the node may hold a lease.
    fn holder(&self) -> Option<u8> {
        self.leader.revoked.is_none_or(|revoked| revoked == self.epoch).then_some(self.epoch)
    }

    fn uses_cache(&self) -> bool {
        self.node.has_lease && self.node.cache_epoch == self.node.epoch
    }

    fn was_passed_over(&self, id: Id) -> bool {
        self.broadcasts[id] == Broadcast::Ended && !self.answered[id]
    }
}

impl Lease {
    fn has(&self, safeguard: Safeguard) -> bool {
        self.without != Some(safeguard)
    }

    fn step(&self, state: &mut State, action: Action) -> Option<()> {
        let (holder, leader, node) = (state.holder(), &mut state.leader, &mut state.node);
        match action {
            Action::Grant if leader.revoked != Some(state.epoch) || !self.has(Safeguard::Revocation) => {
                (leader.has_expired, leader.revoked, state.granted) = (false, None, Some(state.epoch));
            }
            Action::Receive => {
                let epoch = state.granted.take()?;
                (node.has_lease, node.epoch) = (node.has_lease || epoch >= node.epoch, node.epoch.max(epoch));
            }
            Action::ExpireAtNode => node.has_lease = false,
            Action::ExpireAtLeader => (leader.has_expired, node.has_lease, state.granted) = (true, false, None),
            Action::Read if node.cache_epoch < node.epoch => {
                let is_read = node.cache_epoch == 0 || self.has(Safeguard::CatchUp);
                node.read = Some((node.epoch, if is_read { state.made } else { node.cache }));
            }
            Action::Fill => {
                let (epoch, read) = node.read.take()?;
                (node.cache_epoch, node.cache) = (epoch, [0, 1].map(|id| node.cache[id] || read[id]));
            }
            Action::Change(id) => state.made[id] = true,
            Action::Tell(id) if state.made[id] && state.broadcasts[id] != Broadcast::Ended => {
                (node.cache[id], state.answered[id]) = (true, true);
            }
            Action::AskForHolders(id) if state.made[id] || !self.has(Safeguard::ChangeFirst) => {
                state.broadcasts[id] = match state.broadcasts[id] {
                    Broadcast::Idle => holder.map_or(Broadcast::Ended, Broadcast::Waiting),
                    waiting @ Broadcast::Waiting(epoch) if holder == Some(epoch) && !state.answered[id] => waiting,
                    _ => Broadcast::Ended,
                };
            }
            Action::CallSilent(id) if state.broadcasts[id] == Broadcast::Waiting(state.epoch) => {
                (state.epoch < EPOCH_MAX && (leader.has_expired || !self.has(Safeguard::Expiry))).then_some(())?;
                (leader.revoked, leader.ending) = (Some(state.epoch), Some(state.epoch));
            }
            Action::Apply => state.epoch = state.epoch.max(leader.ending.take()? + 1),
            // An entry that outlives the leader has been applied before this.
            Action::Elect => {
                *leader = Leader { has_expired: !self.has(Safeguard::InheritedLease), ..Leader::default() }
            }
            _ => return None,
        }
        Some(())
    }
}

impl Model for Lease {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State { epoch: 1, ..State::default() }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        use Action::*;
        actions.extend([Grant, Receive, ExpireAtNode, ExpireAtLeader, Read, Fill, Apply, Elect]);
        for id in 0..state.made.len() {
            actions.extend([Change(id), Tell(id), AskForHolders(id), CallSilent(id)]);
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        self.step(&mut state, action).map(|()| state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(FRESHNESS, |_, state: &State| {
                let is_missed =
                    |id: Id| state.made[id] && state.broadcasts[id] == Broadcast::Ended && !state.node.cache[id];
                !(state.uses_cache() && (0..state.made.len()).any(is_missed))
            }),
            Property::sometimes("a node that both have passed over serves again", |_, state: &State| {
                state.uses_cache() && state.was_passed_over(0) && state.was_passed_over(1)
            }),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::{Safeguard::*, *};
    use crate::broken_promises;

    #[test]
    fn the_promise_holds() {
        assert_eq!(broken_promises(Lease { without: None }), [""; 0]);
    }

    #[test]
    fn each_safeguard_is_needed() {
        for safeguard in [Expiry, Revocation, InheritedLease, CatchUp, ChangeFirst] {
            assert_eq!(broken_promises(Lease { without: Some(safeguard) }), [FRESHNESS], "{safeguard:?}");
        }
    }
}
