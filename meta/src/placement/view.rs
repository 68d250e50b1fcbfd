//! What the planner sees and says.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use kv::SplitBy;
use proto::meta::{NodeState, RequestRates};

use super::{Rule, Survival};

/// The meta group, among shards.
pub const META: u64 = 0;

/// Whether a node can be counted on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    /// It was heard of a moment ago.
    Live,
    /// It has not been heard of for a while, and may come back.
    Silent,
    /// It is not waited for any longer.
    Dead,
}

/// A node as the planner sees it. Each further volume of a node is one, too.
#[derive(Clone, Debug)]
pub struct Node {
    /// The node of which it is a further volume. A group has one voter at most among the volumes of a node.
    pub volume_of: Option<u64>,
    /// What an operator wants of it.
    pub state: NodeState,
    /// Whether it can be counted on.
    pub liveness: Liveness,
    /// Its tiers, from the widest to the narrowest.
    pub locality: Vec<String>,
    /// Whether its disk has no room for more replicas.
    pub full: bool,
    /// The bytes that its disk can take and still be far from full.
    pub spare: u64,
    /// Whether it has started again a moment ago: its replicas have to catch up.
    pub young: bool,
    /// Whether it only serves SQL.
    pub gateway: bool,
    /// Whether it is a shared volume, which takes only the shards whose rule names it.
    pub shared: bool,
    /// Whether some of its files are damaged.
    pub damaged: bool,
    /// Whether its processors could do twice the work.
    pub has_headroom: bool,
}

impl Default for Node {
    /// A live node with an empty disk.
    fn default() -> Self {
        let (state, liveness) = (NodeState::Active, Liveness::Live);
        Self {
            volume_of: None,
            state,
            liveness,
            locality: Vec::new(),
            full: false,
            spare: u64::MAX,
            young: false,
            gateway: false,
            shared: false,
            damaged: false,
            has_headroom: false,
        }
    }
}

impl Node {
    /// Whether replicas are to leave it.
    pub(super) fn is_leaving(&self) -> bool {
        self.liveness == Liveness::Dead || self.damaged || !super::factor::counts(self.state)
    }

    pub(super) fn is_live(&self) -> bool {
        self.liveness == Liveness::Live
    }

    /// Whether it may lead.
    pub(super) fn may_lead(&self) -> bool {
        self.is_live() && self.state == NodeState::Active && !self.gateway && !self.damaged
    }

    /// Whether it may get new replicas.
    pub(super) fn may_grow(&self) -> bool {
        self.may_lead() && !self.full
    }
}

/// A replicated group: a shard, or the meta group.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// The shard, or [`META`].
    pub shard: u64,
    /// Nodes with voters.
    pub voters: BTreeSet<u64>,
    /// Nodes with learners, other than the next.
    pub learners: BTreeSet<u64>,
    /// Nodes with the learners that its rule wants for reads.
    pub read_replicas: BTreeSet<u64>,
    /// The loss that a majority of its voters is to survive.
    pub survival: Survival,
    /// The node that leads, if known.
    pub leader: Option<u64>,
    /// The node that sends it most of its requests, if there is one.
    pub user: Option<u64>,
    /// How many voters there are to be: an odd number, no more than there are nodes.
    pub wanted: usize,
    /// Where it belongs, if not anywhere.
    pub rule: Option<Arc<Rule>>,
    /// Its size.
    pub bytes: u64,
    /// Its requests per second, weighted by their cost.
    pub load: u64,
    /// What kinds they are of.
    pub rates: RequestRates,
    /// The part of its writes that a split by load would spread over both halves, in percent.
    pub spread_percent: u64,
    /// Whether it has a key to split at, and its size is that of its present range.
    pub is_divisible: bool,
    /// Whether a split may have changed its size since that was last reported.
    pub is_unmeasured: bool,
    /// Whether it has been busy for a while, in a way that a split would divide.
    pub is_hot: bool,
    /// Whether that split would separate ranges that are each used by one node.
    pub has_affinity: bool,
    /// Whether it has been nearly idle for a while, and its size is that of its present range.
    pub is_cold: bool,
    /// Whether it may be merged into the group before it.
    pub joins_previous: bool,
    /// Whether it is left as it is unless something is wrong with it: an operator has placed it, or it has just split.
    pub in_cooldown: bool,
    /// Whether a replica has just moved for the sake of balance. None moves for load alone, and it is not merged.
    pub replicas_in_cooldown: bool,
    /// Whether its lead has just moved for the sake of balance, and is not moved for that again.
    pub leader_in_cooldown: bool,
    /// Whether a replica has just moved to its user, and none is copied to the next.
    pub affinity_in_cooldown: bool,
}

/// A cluster at one moment.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// Nodes that are not gone.
    pub nodes: BTreeMap<u64, Node>,
    /// Every group, shards in the order of their keys.
    pub groups: Vec<Group>,
    /// Whether replicas are to be even over nodes.
    pub levels: bool,
    /// The size above which a shard is split; `None` while shards are neither split nor merged.
    pub max_bytes: Option<u64>,
    /// What timestamps cost the meta group's leader, in the unit of a group's load.
    pub oracle_load: u64,
}

impl View {
    /// The voters of some groups.
    pub(super) fn voters_of(&self, shards: &BTreeSet<u64>) -> BTreeMap<u64, BTreeSet<u64>> {
        let groups = self.groups.iter().filter(|group| shards.contains(&group.shard));
        groups.map(|group| (group.shard, group.voters.clone())).collect()
    }

    /// The node to which a volume belongs.
    pub(super) fn owner(&self, volume: u64) -> u64 {
        self.nodes.get(&volume).and_then(|node| node.volume_of).unwrap_or(volume)
    }
}

/// Why something is done, for people.
pub type Reason = &'static str;

/// An action with its reason.
pub type Step = (Action, Reason);

/// What is done to a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Brings replicas up on `add`, then makes voters of them and of nobody on `remove`, in one change.
    Change {
        /// The group.
        shard: u64,
        /// Nodes that get a replica.
        add: Vec<u64>,
        /// Nodes that lose theirs; never the leader's.
        remove: Vec<u64>,
    },
    /// Gives a node a replica that does not vote.
    AddReadReplica {
        /// The shard.
        shard: u64,
        /// The node.
        node: u64,
    },
    /// Hands the lead from one voter to another.
    MoveLeader {
        /// The group.
        shard: u64,
        /// The node that leads.
        from: u64,
        /// The node that is to.
        to: u64,
    },
    /// Splits a shard at keys that its leader chooses.
    Split {
        /// The shard.
        shard: u64,
        /// What is to be divided.
        by: SplitBy,
    },
    /// Brings two adjacent shards onto the same nodes, and merges them.
    Merge {
        /// The left one, which stays.
        shard: u64,
        /// The right one.
        right: u64,
        /// Those nodes.
        voters: BTreeSet<u64>,
    },
}

impl Action {
    /// The group that it changes.
    pub fn shard(&self) -> u64 {
        match self {
            Self::Change { shard, .. }
            | Self::AddReadReplica { shard, .. }
            | Self::MoveLeader { shard, .. }
            | Self::Split { shard, .. }
            | Self::Merge { shard, .. } => *shard,
        }
    }

    /// Every group that it needs to itself.
    pub fn shards(&self) -> impl Iterator<Item = u64> + use<> {
        let right = if let Self::Merge { right, .. } = self { Some(*right) } else { None };
        std::iter::once(self.shard()).chain(right)
    }

    /// What it is, in two words.
    pub fn what(&self) -> &'static str {
        match self {
            Self::Change { add, remove, .. } => match (add.is_empty(), remove.is_empty()) {
                (false, true) => "add replica",
                (true, _) => "remove replica",
                (false, false) => "replace replica",
            },
            Self::AddReadReplica { .. } => "add replica",
            Self::MoveLeader { .. } => "move leader",
            Self::Split { .. } => "split",
            Self::Merge { .. } => "merge",
        }
    }

    /// Moves a group's replicas and leader in a view. What a split or merge makes of its keys is not known here.
    pub fn apply(&self, group: &mut Group) {
        match self {
            Self::Change { add, remove, .. } => {
                group.voters.extend(add);
                for node in remove {
                    group.voters.remove(node);
                    group.learners.remove(node);
                }
                group.learners.retain(|node| !add.contains(node));
                group.read_replicas.retain(|node| !add.contains(node));
            }
            Self::AddReadReplica { node, .. } => drop(group.read_replicas.insert(*node)),
            Self::MoveLeader { to, .. } => group.leader = Some(*to),
            Self::Split { .. } | Self::Merge { .. } => group.in_cooldown = true,
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Change { shard, add, remove } => {
                write!(f, "s{shard}:")?;
                add.iter().try_for_each(|node| write!(f, " +n{node}"))?;
                remove.iter().try_for_each(|node| write!(f, " -n{node}"))
            }
            Self::AddReadReplica { shard, node } => write!(f, "s{shard}: read replica on n{node}"),
            Self::MoveLeader { shard, from, to } => write!(f, "s{shard}: leader n{from} → n{to}"),
            Self::Split { shard, by: SplitBy::Size(_) } => write!(f, "s{shard}: split by size"),
            Self::Split { shard, by: SplitBy::Load } => write!(f, "s{shard}: split by load"),
            Self::Split { shard, by: SplitBy::Order } => write!(f, "s{shard}: split"),
            Self::Merge { shard, right, voters } => write!(f, "s{shard}: merge s{right} on {voters:?}"),
        }
    }
}

/// Splits a locality like "region=eu,zone=a" into its tiers.
pub fn parse_locality(text: &str) -> Vec<String> {
    text.split(',').map(str::trim).filter(|tier| !tier.is_empty()).map(str::to_owned).collect()
}

/// How far apart two nodes are: tiers from the first in which they differ.
pub(super) fn distance(left: &[String], right: &[String]) -> usize {
    let common = left.iter().zip(right).take_while(|(left, right)| left == right).count();
    left.len().max(right.len()) - common
}
