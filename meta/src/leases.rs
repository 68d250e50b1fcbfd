//! The leases of nodes on what they cache, as the meta group's leader grants and ends them. `kv` says what they are for.
//!
//! Only epochs are replicated. A new leader takes every node for having been granted a lease at the moment when it began to lead.
//!
//! # Invariants
//! * A node is left out of the holders only if nobody has been granted its present epoch.
//! * An epoch is raised only once it is *revoked*: its lease has expired, and it is not granted again in this term. However long the
//!   entry that raises it takes, no lease outlasts its epoch. If that entry is applied at all, a later leader has applied it before it serves.

use std::collections::BTreeMap;

use proto::meta::{Lease, LeaseHolder, NODE_LEASE_TIME, Node, NodeState, command};

use crate::{Error, Meta, state::State};

const LEASE_MS: u64 = NODE_LEASE_TIME.as_millis() as u64;
/// A lease is not renewed for so long after somebody has called its node silent. Whoever waits repeats that more often.
const WITHHELD_MS: u64 = 750;

/// The leader's memory of them. Pure: time comes with each call.
#[derive(Debug, Default)]
pub(crate) struct Leases {
    term: u64,
    since_ms: u64,
    nodes: BTreeMap<u64, Granted>,
}

#[derive(Clone, Copy, Debug)]
struct Granted {
    until_ms: u64,
    withheld_until_ms: u64,
    /// The epoch that was revoked, until a later one is granted.
    revoked: Option<u64>,
}

impl Leases {
    /// What a leader knows that begins to serve. One that has only paused within its term may still have entries on their way.
    pub(crate) fn for_term(self, term: u64, now_ms: u64) -> Self {
        if self.term == term { self } else { Self { term, since_ms: now_ms, nodes: BTreeMap::new() } }
    }

    fn of(&mut self, node: u64) -> &mut Granted {
        let until_ms = self.since_ms + LEASE_MS;
        self.nodes.entry(node).or_insert(Granted { until_ms, withheld_until_ms: 0, revoked: None })
    }

    fn is_revoked(&mut self, holder: LeaseHolder) -> bool {
        self.of(holder.node).revoked.is_some_and(|revoked| holder.epoch <= revoked)
    }

    fn grant(&mut self, holder: LeaseHolder, now_ms: u64) -> bool {
        let is_granted = !self.is_revoked(holder) && now_ms >= self.of(holder.node).withheld_until_ms;
        if is_granted {
            let granted = self.of(holder.node);
            (granted.until_ms, granted.revoked) = (granted.until_ms.max(now_ms + LEASE_MS), None);
        }
        is_granted
    }

    /// Stops renewing a lease for a moment, or for good if it has expired. Answers whether its epoch is revoked.
    fn withhold(&mut self, holder: LeaseHolder, now_ms: u64) -> bool {
        let granted = self.of(holder.node);
        if granted.until_ms < now_ms {
            assert!(granted.revoked <= Some(holder.epoch), "epochs never go back");
            (granted.revoked, granted.withheld_until_ms) = (Some(holder.epoch), 0);
        } else {
            granted.withheld_until_ms = now_ms + WITHHELD_MS;
        }
        self.is_revoked(holder)
    }

    fn holders(&mut self, state: &State, now_ms: u64) -> Vec<LeaseHolder> {
        let may_hold = |node: &&Node| {
            let granted = *self.of(node.id);
            // One that is gone gets no further lease, so it needs no new epoch.
            node.shared.is_none()
                && granted.revoked.is_none_or(|revoked| revoked == holder(node).epoch)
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
    pub(crate) async fn grant_lease(&self, node: u64) -> Result<Lease, Error> {
        let member = || {
            let is_member = |node: &&Node| node.shared.is_none() && node.state() != NodeState::Gone;
            let known = self.inner.shared.read(|state| state.nodes.get(&node).filter(is_member).map(holder));
            known.ok_or_else(|| Error::Refused(format!("node {node} is not a member of the cluster")))
        };
        // Whoever has revoked the epoch may have given up before it was raised.
        let present = member()?;
        self.end_lease_if(present, |leases| leases.is_revoked(present)).await?;

        self.agree_on_time();
        let time_ms = self.inner.time.agreed_ms();
        let mut registry = self.inner.registry.lock();
        let known = member()?;
        let is_granted = time_ms.is_some() && registry.leases.grant(known, self.inner.clock.uptime_ms());
        drop(registry);
        // Read after the grant: whoever raises it later finds the node among the holders.
        let (epoch, time_ms) = (if is_granted { known.epoch } else { 0 }, time_ms.unwrap_or(0));
        let lease = Lease { epoch, catalog_version: self.catalog_version().0, time_ms };
        self.check_leads().map(|()| lease)
    }

    /// Withholds the leases of silent nodes, and ends those that have expired. Answers who may hold one.
    pub(crate) async fn lease_holders(&self, silent: Vec<LeaseHolder>) -> Result<Vec<LeaseHolder>, Error> {
        for silent in silent {
            self.end_lease_if(silent, |leases| leases.withhold(silent, self.inner.clock.uptime_ms())).await?;
        }
        let mut registry = self.inner.registry.lock();
        let holders = registry.leases.holders(&self.inner.shared.read(State::clone), self.inner.clock.uptime_ms());
        drop(registry);
        self.check_leads().map(|()| holders)
    }

    /// Raises an epoch that is a node's present one, if it is revoked.
    async fn end_lease_if(
        &self,
        lease: LeaseHolder,
        is_revoked: impl FnOnce(&mut Leases) -> bool,
    ) -> Result<(), Error> {
        let is_over = {
            let mut registry = self.inner.registry.lock();
            // What it remembers of an earlier term says nothing about the leases that others have granted since.
            self.check_leads()?;
            self.inner.shared.read(|state| state.nodes.get(&lease.node).map(holder) == Some(lease))
                && is_revoked(&mut registry.leases)
        };
        if is_over {
            tracing::warn!(node = lease.node, "a node was silent, and its lease is ended");
            self.propose(command::Body::EndLease(lease)).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: LeaseHolder = LeaseHolder { node: 2, epoch: 1 };
    const SECOND: LeaseHolder = LeaseHolder { node: 2, epoch: 2 };

    #[test]
    fn an_epoch_is_revoked_only_after_its_lease_has_expired() {
        let mut leases = Leases::default().for_term(1, 1000);
        assert!(!leases.withhold(FIRST, 1000 + LEASE_MS), "the last leader may have granted one");
        assert!(!leases.grant(FIRST, 1000 + LEASE_MS + 1), "it is withheld");
        assert!(leases.withhold(FIRST, 1000 + LEASE_MS + 1), "it has expired");
        assert!(leases.grant(SECOND, 1000 + LEASE_MS + 2) && !leases.withhold(SECOND, 1000 + LEASE_MS + 3));
    }

    #[test]
    fn a_revoked_epoch_is_granted_again_only_in_another_term() {
        let mut leases = Leases::default().for_term(1, 0);
        assert!(leases.withhold(FIRST, 10_000));
        let mut leases = leases.for_term(1, 20_000);
        assert!(!leases.grant(FIRST, 20_000));
        assert!(leases.for_term(3, 30_000).grant(FIRST, 30_000));
    }
}
