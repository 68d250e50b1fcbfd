//! Survival goals: no zone, or no region, may have so many of a group's voters that the others are no majority.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    balance::exchanged,
    choose::Board,
    repair::change,
    view::{Action, Group, View},
};

const REGION: &str = "region=";
const ZONE: &str = "zone=";

/// The region that a locality names.
pub fn region_of(locality: &str) -> Option<&str> {
    tier_of(locality, REGION)
}

/// The region and the zone in it.
pub(crate) fn zone_of(locality: &str) -> [Option<&str>; 2] {
    [REGION, ZONE].map(|key| tier_of(locality, key))
}

fn tier_of<'l>(locality: &'l str, key: &str) -> Option<&'l str> {
    locality.split(',').find_map(|tier| tier.trim().strip_prefix(key)).filter(|name| !name.is_empty())
}

/// A kind of failure domain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Survival {
    /// As a goal it asks for no more than the replication factor gives.
    #[default]
    Node,
    Zone,
    Region,
}

impl Survival {
    const ALL: [Self; 3] = [Self::Node, Self::Zone, Self::Region];

    pub fn name(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Zone => "zone",
            Self::Region => "region",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.name() == name)
    }

    /// How many of some nodes each domain has. Nodes that do not name theirs may all be in one.
    fn counts<'l>(self, localities: impl Iterator<Item = &'l [String]>) -> impl Iterator<Item = usize> {
        let mut counts = BTreeMap::new();
        for (at, locality) in localities.enumerate() {
            let tier = |key: &str| locality.iter().find(|tier| tier.starts_with(key));
            let domain = (tier(REGION), tier(ZONE).filter(|_| self == Self::Zone), (self == Self::Node).then_some(at));
            *counts.entry(domain).or_insert(0) += 1;
        }
        counts.into_values()
    }

    /// The widest loss that a group of so many voters survives, given the localities of those that live.
    pub fn of(live: &[Vec<String>], voters: usize) -> Option<Self> {
        let survives =
            |loss: &Self| live.len() - loss.counts(live.iter().map(Vec::as_slice)).max().unwrap_or(0) > voters / 2;
        Self::ALL.into_iter().rfind(survives)
    }

    /// Whether so many voters can be placed on some nodes.
    pub(super) fn is_possible<'l>(self, localities: impl Iterator<Item = &'l [String]>, voters: usize) -> bool {
        self == Self::Node || self.counts(localities).map(|count| count.min(minority(voters))).sum::<usize>() >= voters
    }
}

fn minority(voters: usize) -> usize {
    voters.saturating_sub(1) / 2
}

/// How many of these voters would have to move for a group to meet its goal.
pub(super) fn excess(view: &View, group: &Group, voters: &BTreeSet<u64>) -> usize {
    if group.survival == Survival::Node {
        return 0;
    }
    let localities = voters.iter().filter_map(|id| Some(&view.nodes.get(id)?.locality[..]));
    group.survival.counts(localities).map(|count| count.saturating_sub(minority(voters.len()))).sum()
}

/// One of them moves.
pub(super) fn spread_voters(board: &Board<'_>, group: &Group) -> Option<Action> {
    let present =
        Some(excess(board.view, group, &group.voters)).filter(|excess| *excess > 0 && board.is_settled(group))?;
    // The leader's replica is never the only one in excess, so it can stay.
    let followers = || group.voters.iter().filter(|from| group.leader != Some(**from));
    let goals = board.candidates(group).flat_map(|to| followers().map(move |from| exchanged(&group.voters, *from, to)));
    goals.filter(|goal| excess(board.view, group, goal) < present).find_map(|goal| change(board, group, goal))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::parse_locality;

    #[test]
    fn only_live_voters_in_other_domains_count() {
        let of = |live: &str, voters| Survival::of(&live.split(' ').map(parse_locality).collect::<Vec<_>>(), voters);
        assert_eq!(of("region=a region=b region=c", 3), Some(Survival::Region));
        assert_eq!(of("region=a,zone=1 region=a,zone=2 region=b,zone=1", 3), Some(Survival::Zone));
        assert_eq!(of("region=a region=a region=b region=b region=c", 5), Some(Survival::Region));
        assert_eq!(of("region=a region=a region=b region=c", 5), Some(Survival::Node));
        assert_eq!(of("rack=1 rack=2 rack=3", 3), Some(Survival::Node));
        assert_eq!([of("region=a region=b", 3), of("region=a", 1)], [None, None]);
    }
}
