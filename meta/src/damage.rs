//! Volumes with damaged files. Placement moves leaders and replicas away from them, and each is replaced once it can be spared.
//!
//! A replacement is a new, empty member, because Raft must never see an old one that has forgotten its log.

use std::collections::BTreeSet;

use proto::meta::{Damage, Node, NodeState, ReplaceVolume, command};

use crate::{
    Error, Meta,
    commands::insert_node,
    placement::factor::counts,
    state::{Counter, State},
};

/// The store of a volume's successor, by which a repeated report finds it.
fn store_after(volume: u64) -> String {
    format!("after-{volume}")
}

/// Adds the successor in the same step as the volume is decommissioned, so that its node never ceases to count for replication factors.
pub(crate) fn replace(state: &mut State, index: u64, replace: &ReplaceVolume) -> Result<u64, String> {
    let staying = |id: &u64| state.nodes.get(id).filter(|volume| counts(volume.state()));
    let old = staying(&replace.volume).filter(|old| old.shared.is_none()).cloned();
    let Some(old) = old.filter(|_| replace.sources.iter().all(|id| staying(id).is_some())) else {
        return Err(format!("volume {} cannot be spared now", replace.volume));
    };
    let id = state[Counter::NextNode];
    insert_node(state, index, Node { id, volume_of: old.owner(), store: store_after(old.id), ..old.clone() });
    insert_node(state, index, Node { state: NodeState::Decommissioning.into(), ..old });
    Ok(id)
}

/// The other voters that keep a volume's groups going. `None` unless in each group they are a majority, and one is undamaged.
fn sources<'g>(
    volume: u64,
    groups: impl Iterator<Item = &'g Vec<u64>>,
    works: impl Fn(u64) -> bool,
    is_damaged: impl Fn(u64) -> bool,
) -> Option<BTreeSet<u64>> {
    let mut sources = BTreeSet::new();
    for voters in groups.filter(|voters| voters.contains(&volume)) {
        let others: Vec<u64> = voters.iter().copied().filter(|id| *id != volume && works(*id)).collect();
        if others.len() * 2 <= voters.len() || others.iter().copied().all(&is_damaged) {
            return None;
        }
        sources.extend(others);
    }
    Some(sources)
}

impl Meta {
    /// Takes a report, and answers the volume's successor once it has one.
    pub(crate) async fn note_damage(&self, damage: Damage) -> Result<Option<Node>, Error> {
        self.check_storage_options()?;
        let Damage { volume, reason, replaceable } = damage;
        let successor = || self.inner.shared.read(|state| state.node_of_store(&store_after(volume)).cloned());
        let (state, members) = (self.inner.shared.read(State::clone), self.members());
        let sources = {
            let (mut registry, now_ms) = (self.inner.registry.lock(), self.inner.clock.uptime_ms());
            registry.note_damage(volume, reason, now_ms);
            let stays = |id| state.nodes.get(&id).is_some_and(|other| counts(other.state()));
            let works = |id| stays(id) && registry.is_live(id, now_ms) && registry.failure(id).is_none();
            let groups = state.ranges.iter().map(|range| &range.replicas).chain([&members]);
            sources(volume, groups, works, |id| registry.damage(id, now_ms).is_some())
        };
        if let Some(sources) = sources.filter(|_| replaceable && successor().is_none()) {
            self.propose(command::Body::ReplaceVolume(ReplaceVolume { volume, sources: Vec::from_iter(sources) }))
                .await?;
        }
        Ok(successor())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_is_spared_only_if_every_group_goes_on_without_it() {
        let spared = |groups: &[Vec<u64>], down: u64, damaged: &[u64]| {
            sources(1, groups.iter(), |id| id != down, |id| damaged.contains(&id)).is_some()
        };
        assert!(spared(&[vec![1, 2, 3], vec![4]], 4, &[2]));
        assert!(!spared(&[vec![1, 2, 3], vec![1]], 0, &[]));
        assert!(!spared(&[vec![1, 2, 3]], 3, &[]));
        assert!(!spared(&[vec![1, 2, 3]], 0, &[2, 3]));
    }

    #[test]
    fn of_two_volumes_that_count_on_each_other_only_one_is_replaced() {
        let mut state = State::default();
        (1..=3).for_each(|id| insert_node(&mut state, 1, Node { id, ..Node::default() }));
        assert_eq!(replace(&mut state, 2, &ReplaceVolume { volume: 1, sources: vec![2, 3] }), Ok(4));
        assert!(replace(&mut state, 3, &ReplaceVolume { volume: 2, sources: vec![1, 3] }).is_err());
        assert_eq!((state.members(), state.nodes[&4].owner()), (3, 1));
    }
}
