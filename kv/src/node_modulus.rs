//! A modulus under which all members of the cluster have different node ids, so that each can make numbers that no other makes.
//!
//! It is a power of two. Ids that differ under one differ under every larger one, so members need not switch at the same moment.
//! Only a node that has just joined can share numbers, with a member that has not heard of it yet.

use std::{collections::BTreeSet, sync::atomic::Ordering};

use proto::{Coordinator, NodeId};

use crate::Client;

/// The smallest modulus, which binaries of the oldest cluster version always use.
const MODULUS_MIN: u64 = 16;

/// The smallest modulus that separates these node ids, as far as [`Coordinator`] does.
pub(crate) fn separating(nodes: impl Iterator<Item = u64>) -> u64 {
    let nodes: BTreeSet<u64> = nodes.map(|node| Coordinator::new(NodeId(node), 0).node).collect();
    let mut modulus = MODULUS_MIN;
    while nodes.iter().map(|node| node % modulus).collect::<BTreeSet<_>>().len() < nodes.len() {
        modulus *= 2;
    }
    modulus
}

impl Client {
    /// A modulus under which no other member has this node's id.
    pub fn node_modulus(&self) -> u64 {
        self.inner.node_modulus.load(Ordering::Relaxed)
    }

    /// Takes note of the cluster's members.
    pub fn note_members(&self, members: impl Iterator<Item = NodeId>) {
        self.inner.node_modulus.store(separating(members.map(|node| node.0)), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_modulus_grows_only_as_far_as_ids_collide() {
        let of = |nodes: &[u64]| separating(nodes.iter().copied());
        assert_eq!(
            [of(&[1]), of(&[1, 2, 3]), of(&[1, 18, 100]), of(&[1, 17]), of(&[1, 17, 65])],
            [16, 16, 16, 32, 128]
        );
        assert_eq!(separating(1..=100), 128);
    }
}
