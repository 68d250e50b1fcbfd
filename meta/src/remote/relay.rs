//! Whom a node of a large cluster asks for timestamps.
//!
//! A busy node always has a request under way, so the oracle's work would grow with the nodes. Instead the nodes of each zone form a
//! tree by their ids. Each one adds its children's requests to its own [batch](super::batch), and only the root asks the oracle.
//!
//! # Invariants
//! * A node that is asked by others asks one with a lower id, or the oracle. So no request goes round, whatever the nodes know of each other.
//! * A relay is only a shortcut for the oracle: when it fails to answer, the node asks the oracle itself.

use std::time::Duration;

use parking_lot::Mutex;
use proto::meta::{Node, NodeState};
use tokio::time::Instant;

use crate::placement::zone_of;

/// The nodes that ask one other. Their requests take about one processor.
pub const RELAY_FAN_IN: usize = 8;
/// How long a relay that has failed to answer is passed over. A node that restarts is mostly back by then.
const BYPASS_TIME: Duration = Duration::from_secs(5);

/// The way of a node's requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Upstream {
    /// The cluster is small enough for all nodes to ask the oracle, beside their other messages.
    #[default]
    Direct,
    /// The node asks the oracle for its zone.
    Root,
    Relay(u64),
}

impl Upstream {
    fn of(node: u64, records: &[Node]) -> Self {
        // Shared and further volumes run in the process of another, and come and go with it.
        let is_node = |record: &&Node| record.state() != NodeState::Gone && record.host() == record.id;
        let Some(own) = records.iter().find(|record| record.id == node) else { return Self::Direct };
        if records.iter().filter(is_node).count() <= RELAY_FAN_IN + 1 {
            return Self::Direct;
        }
        if own.host() != node {
            return Self::Relay(own.host());
        }
        let in_zone =
            records.iter().filter(is_node).filter(|record| zone_of(&record.locality) == zone_of(&own.locality));
        let mut lower: Vec<u64> = in_zone.map(|record| record.id).filter(|id| *id < node).collect();
        lower.sort_unstable();
        lower.len().checked_sub(1).map_or(Self::Root, |last| Self::Relay(lower[last / RELAY_FAN_IN]))
    }
}

/// This node's place in the tree.
#[derive(Default)]
pub(super) struct Relays {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    upstream: Upstream,
    bypassed_until: Option<Instant>,
}

impl Relays {
    pub(super) fn learn(&self, node: u64, records: &[Node]) {
        let upstream = Upstream::of(node, records);
        self.state.lock().upstream = upstream;
    }

    /// Whether the cluster is so large that it has relays.
    pub(super) fn are_used(&self) -> bool {
        self.state.lock().upstream != Upstream::Direct
    }

    /// The relay to ask now.
    pub(super) fn next(&self) -> Option<u64> {
        let state = self.state.lock();
        let Upstream::Relay(relay) = state.upstream else { return None };
        state.bypassed_until.is_none_or(|until| until <= Instant::now()).then_some(relay)
    }

    pub(super) fn note_failure(&self) {
        self.state.lock().bypassed_until = Some(Instant::now() + BYPASS_TIME);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn nodes(count: u64, zones: u64) -> Vec<Node> {
        let node = |id| Node { id, locality: format!("region=r,zone={},rack={id}", id % zones), ..Node::default() };
        (1..=count).rev().map(node).collect()
    }

    #[test]
    fn nine_nodes_ask_the_oracle_whatever_volumes_they_have() {
        let mut records = nodes(9, 3);
        records.push(Node { id: 10, volume_of: 2, ..Node::default() });
        records.push(Node { id: 11, state: NodeState::Gone.into(), ..Node::default() });
        assert!((1..=10).all(|node| Upstream::of(node, &records) == Upstream::Direct));
    }

    #[test]
    fn one_node_of_each_zone_asks_the_oracle_and_no_relay_has_many_children() {
        for (count, zones) in [(10, 1), (100, 1), (100, 3), (1000, 5)] {
            let (records, mut children, mut roots) = (nodes(count, zones), BTreeMap::<u64, usize>::new(), 0);
            for node in 1..=count {
                match Upstream::of(node, &records) {
                    Upstream::Relay(relay) => {
                        assert!(relay < node && relay % zones == node % zones, "{node} asks {relay}");
                        *children.entry(relay).or_default() += 1;
                    }
                    upstream => roots += u64::from(upstream == Upstream::Root),
                }
            }
            assert_eq!((roots, children.into_values().max()), (zones, Some(RELAY_FAN_IN)), "{count} nodes");
        }
    }

    #[test]
    fn a_further_volume_asks_its_node() {
        let mut records = nodes(10, 1);
        records.push(Node { id: 11, volume_of: 10, ..Node::default() });
        assert_eq!(Upstream::of(11, &records), Upstream::Relay(10));
    }
}
