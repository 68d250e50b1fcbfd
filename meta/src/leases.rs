//! The leases of nodes on what they cache, as the meta group's leader grants and ends them. `kv` says what they are for.
//!
//! Only epochs are replicated. A new leader takes every node for having been granted a lease at the moment when it began to lead.
//!
//! # Invariants
//! * A node is left out of the holders only if nobody has been granted its present epoch.
//! * An epoch is raised only for a node whose lease has expired, and counts as ungranted only if no lease was granted meanwhile.

use std::collections::BTreeMap;

use proto::meta::{Lease, LeaseHolder, NODE_LEASE_TIME, Node, NodeState, command};

use crate::{Error, Meta, state::State};

const LEASE_MS: u64 = NODE_LEASE_TIME.as_millis() as u64;
/// A lease is not renewed for so long after somebody has called its node silent. Whoever waits repeats that more often.
const WITHHELD_MS: u64 = 750;

/// The leader's memory of them. Pure: time comes with each call.
#[derive(Debug, Default)]
pub(crate) struct Leases {
    since_ms: u64,
    nodes: BTreeMap<u64, Granted>,
}

#[derive(Clone, Copy, Debug)]
struct Granted {
    until_ms: u64,
    withheld_until_ms: u64,
    /// Nobody has got the present epoch.
    has_ended: bool,
}

impl Leases {
    pub(crate) fn new(now_ms: u64) -> Self {
        Self { since_ms: now_ms, nodes: BTreeMap::new() }
    }

    fn of(&mut self, node: u64) -> &mut Granted {
        self.nodes.entry(node).or_insert(Granted {
            until_ms: self.since_ms + LEASE_MS,
            withheld_until_ms: 0,
            has_ended: false,
        })
    }

    fn grant(&mut self, node: u64, now_ms: u64) -> bool {
        let granted = self.of(node);
        let is_granted = now_ms >= granted.withheld_until_ms;
        if is_granted {
            (granted.until_ms, granted.has_ended) = (granted.until_ms.max(now_ms + LEASE_MS), false);
        }
        is_granted
    }

    /// Stops renewing a lease for a moment. Answers when it expired, if it has.
    fn withhold(&mut self, node: u64, now_ms: u64) -> Option<u64> {
        let granted = Some(self.of(node)).filter(|granted| !granted.has_ended)?;
        granted.withheld_until_ms = now_ms + WITHHELD_MS;
        (granted.until_ms < now_ms).then_some(granted.until_ms)
    }

    /// The epoch was raised of a lease that expired then.
    fn end(&mut self, node: u64, expired_ms: u64) {
        let granted = self.of(node);
        if granted.until_ms == expired_ms {
            (granted.has_ended, granted.withheld_until_ms) = (true, 0);
        }
    }

    fn holders(&mut self, state: &State, now_ms: u64) -> Vec<LeaseHolder> {
        let may_hold = |node: &&Node| {
            let granted = *self.of(node.id);
            // One that is gone gets no further lease, so it needs no new epoch.
            node.shared.is_none()
                && !granted.has_ended
                && (node.state() != NodeState::Gone || now_ms <= granted.until_ms)
        };
        state.nodes.values().filter(may_hold).map(holder).collect()
    }
}

pub(crate) fn holder(node: &Node) -> LeaseHolder {
    LeaseHolder { node: node.id, epoch: node.ended_leases + 1 }
}

impl Meta {
    /// Grants a node its lease, unless that is withheld or the cluster's time is unknown.
    pub(crate) fn grant_lease(&self, node: u64) -> Result<Lease, Error> {
        self.agree_on_time();
        let time_ms = self.inner.time.agreed_ms();
        let mut registry = self.inner.registry.lock();
        let is_member = |node: &&Node| node.shared.is_none() && node.state() != NodeState::Gone;
        let known = self.inner.shared.read(|state| state.nodes.get(&node).filter(is_member).map(holder));
        let known = known.ok_or_else(|| Error::Refused(format!("node {node} is not a member of the cluster")))?;
        let is_granted = time_ms.is_some() && registry.leases.grant(node, self.inner.clock.uptime_ms());
        drop(registry);
        // Read after the grant: whoever raises it later finds the node among the holders.
        let (epoch, time_ms) = (if is_granted { known.epoch } else { 0 }, time_ms.unwrap_or(0));
        let lease = Lease { epoch, catalog_version: self.catalog_version().0, time_ms };
        self.check_leads().map(|()| lease)
    }

    /// Withholds the leases of silent nodes, and ends those that have expired. Answers who may hold one.
    pub(crate) async fn lease_holders(&self, silent: Vec<LeaseHolder>) -> Result<Vec<LeaseHolder>, Error> {
        let term = self.inner.serving.term();
        for silent in silent {
            let is_present = self.inner.shared.read(|state| state.nodes.get(&silent.node).map(holder) == Some(silent));
            let now_ms = self.inner.clock.uptime_ms();
            let Some(expired_ms) =
                is_present.then(|| self.inner.registry.lock().leases.withhold(silent.node, now_ms)).flatten()
            else {
                continue;
            };
            tracing::warn!(node = silent.node, "a node is silent, and its lease is ended");
            self.propose(command::Body::EndLease(silent)).await?;
            let mut registry = self.inner.registry.lock();
            if self.inner.serving.term() == term {
                registry.leases.end(silent.node, expired_ms);
            }
        }
        let mut registry = self.inner.registry.lock();
        let holders = registry.leases.holders(&self.inner.shared.read(State::clone), self.inner.clock.uptime_ms());
        drop(registry);
        self.check_leads().map(|()| holders)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_ends_only_after_it_has_expired() {
        let mut leases = Leases::new(1000);
        assert_eq!(leases.withhold(2, 1000 + LEASE_MS), None, "the last leader may have granted one");
        assert!(!leases.grant(2, 1000 + LEASE_MS + 1), "it is withheld");
        let expired = leases.withhold(2, 1000 + LEASE_MS + 1).expect("it has expired");
        leases.end(2, expired);
        assert!(leases.of(2).has_ended && leases.grant(2, 1000 + LEASE_MS + 2) && !leases.of(2).has_ended);
    }

    #[test]
    fn a_lease_that_was_renewed_while_its_epoch_was_raised_has_not_ended() {
        let mut leases = Leases::new(0);
        let expired = leases.withhold(2, 10_000).expect("it has expired");
        assert!(leases.grant(2, 10_000 + WITHHELD_MS));
        leases.end(2, expired);
        assert!(!leases.of(2).has_ended);
    }
}
