//! The cluster as the meta group's leader sees it: the range map and settings, with what heartbeats have said.

use std::collections::BTreeMap;

use proto::{
    ClusterVersion,
    meta::{Hotspot, NodeState, RangeDescriptor},
};

use super::{
    Group, Liveness, META, Node, Policy, View,
    factor::{REPLICATION_FACTOR, cluster_factor, levels, meta_voters, voters},
    mover::Cooldown,
    parse_locality, read_replicas,
};
use crate::{
    Meta,
    registry::{HEARTBEAT_MS, Registry},
    state::State,
};

/// The cluster setting that says above how many kilobytes a shard is split, and its default.
pub const SHARD_MAX_BYTES: &str = "shard_max_bytes";
const SHARD_MAX_KB: u64 = 512 << 10;
/// The default while the cluster has one volume: a petabyte. A split would spread nothing, and make commits distributed.
const LONE_SHARD_MAX_KB: u64 = 1 << 40;

/// The cluster setting that says at how many kilobytes a second a replica is copied, and its default.
const SHARD_MOVE_RATE: &str = "shard_move_rate";
const SHARD_MOVE_KB: u64 = 64 << 10;

/// The cluster setting that says after how many seconds of silence a node is replaced.
pub const DEAD_NODE_AFTER: &str = "dead_node_after";
/// Its default. Longer than a restart takes: copying everything a node has costs more than waiting for it.
pub const DEAD_NODE_AFTER_S: u64 = 300;
/// The cluster setting that says whether nodes take read leases by themselves.
const AUTOMATIC_READ_LEASES: &str = "automatic_read_leases";
/// A disk with less than this part free gets no new replicas.
const FREE_PART_MIN: u64 = 20;
/// Unless it has this many bytes free: that part of a large disk is room for many shards, which must not stay without replicas.
const FREE_BYTES_ENOUGH: u64 = 1 << 30;
/// A node that has started again is not given leaders for the sake of evenness for so long: its replicas catch up.
const YOUNG_MS: u64 = 10_000;
/// Nor is one that has missed a sign of life: it may be on its way down or up.
const SILENCE_MS: u64 = HEARTBEAT_MS + HEARTBEAT_MS / 2;
/// A node that leaves so much of its processors unused is short of nothing.
const HEADROOM_PERCENT: u32 = 50;
/// Time after which placement looks although nothing was reported: shards grow cold, and cooldowns end.
const AGEING_MS: u64 = 5000;

/// What a plan depends on, as far as it is cheap to compare.
pub(super) type Signature = (Vec<u64>, Vec<(u64, Liveness, bool, bool)>);

fn bytes_setting(state: &State, name: &str, default_kb: u64) -> u64 {
    let kilobytes = state.settings.get(name).and_then(|value| value.trim().parse().ok());
    kilobytes.unwrap_or(default_kb).max(1).saturating_mul(1024)
}

/// The size above which shards are split; `None` until every node can follow.
pub(crate) fn max_bytes(state: &State) -> Option<u64> {
    let default_kb = if state.has_one_volume() { LONE_SHARD_MAX_KB } else { SHARD_MAX_KB };
    (state.cluster_version() >= ClusterVersion::SELF_SHARDING)
        .then(|| bytes_setting(state, SHARD_MAX_BYTES, default_kb))
}

/// The bytes a second at which a replica is copied.
pub(crate) fn move_rate(state: &State) -> u64 {
    bytes_setting(state, SHARD_MOVE_RATE, SHARD_MOVE_KB)
}

/// For how long a silent node is waited for.
pub(crate) fn dead_node_after_ms(state: &State) -> u64 {
    let patience = state.settings.get(DEAD_NODE_AFTER).and_then(|seconds| seconds.trim().parse().ok());
    patience.unwrap_or(DEAD_NODE_AFTER_S).saturating_mul(1000)
}

/// Whether nodes take read leases by themselves.
pub(crate) fn has_automatic_read_leases(state: &State) -> bool {
    state.cluster_version() >= ClusterVersion::AUTOMATIC_READ_LEASES
        && state.settings.get(AUTOMATIC_READ_LEASES).is_none_or(|value| value == "on")
}

impl Meta {
    /// The cluster as the leader sees it.
    pub(super) fn view(&self) -> View {
        let inner = &self.inner;
        let (state, now_ms) = (inner.shared.read(State::clone), inner.clock.uptime_ms());
        let (nodes, mut groups) = {
            let registry = inner.registry.lock();
            (nodes(&state, &registry, now_ms), groups(&state, &registry, now_ms))
        };
        let jobs = inner.jobs.lock();
        for group in &mut groups {
            read_replicas::identify(&nodes, group);
            [group.in_cooldown, group.replicas_in_cooldown, group.leader_in_cooldown, group.affinity_in_cooldown] =
                [Cooldown::Shard, Cooldown::Replicas, Cooldown::Leader, Cooldown::Affinity]
                    .map(|kind| jobs.in_cooldown(group.shard, kind, now_ms));
        }
        let (setting, members) = (state.settings.get(REPLICATION_FACTOR).map(String::as_str), state.members());
        let policy = Policy::of(&state);
        groups.push(Group {
            shard: META,
            voters: inner.group.voters().into_iter().collect(),
            learners: inner.group.learners().into_iter().collect(),
            leader: self.leader(),
            wanted: meta_voters(cluster_factor(setting, members), members),
            rule: policy.meta_rule,
            survival: policy.survival,
            ..Group::default()
        });
        let oracle_load = inner.oracle_load.measure(now_ms);
        View { nodes, groups, levels: levels(setting, members), max_bytes: max_bytes(&state), oracle_load }
    }

    pub(super) fn signature(&self) -> Signature {
        let inner = &self.inner;
        let (state, now_ms) = (inner.shared.read(State::clone), inner.clock.uptime_ms());
        let registry = inner.registry.lock();
        let nodes = nodes(&state, &registry, now_ms).into_iter();
        let (of_nodes, of_settings) = state.versions();
        let reported = [registry.leaders_version(), registry.loads.version(), now_ms / AGEING_MS];
        let versions = [&[state.ranges.version(), of_nodes, of_settings][..], &reported].concat();
        let versions = [inner.group.voters(), versions, inner.group.learners()].concat();
        (versions, nodes.map(|(id, node)| (id, node.liveness, node.may_grow(), node.young)).collect())
    }

    /// Completes ranges for people who look at them.
    pub(crate) fn add_loads_and_states(&self, ranges: &mut [RangeDescriptor]) {
        let (state, now_ms) = (self.inner.shared.read(State::clone), self.inner.clock.uptime_ms());
        let wanted = wanted_voters(&state);
        let migrating = self.inner.jobs.lock().migrating();
        let registry = self.inner.registry.lock();
        for range in ranges {
            let works = |node: &&u64| !registry.is_silent(**node, now_ms) && registry.failure(**node).is_none();
            let heard = range.replicas.iter().filter(works).count();
            let keeps_learners = range.rule.as_ref().is_some_and(|rule| !rule.read_replicas_in.is_empty());
            let name = match () {
                () if heard * 2 <= range.replicas.len() => "offline",
                () if migrating.contains(&range.shard) => "migrating",
                () if (!range.learners.is_empty() && !keeps_learners) || range.replicas.len() < wanted(range) => {
                    "syncing"
                }
                () if range.read_only => "read-only",
                () => "active",
            };
            (range.state, range.load) = (name.to_owned(), registry.loads.of(range.shard));
        }
    }
}

pub(super) fn nodes(state: &State, registry: &Registry, now_ms: u64) -> BTreeMap<u64, Node> {
    let dead_after_ms = dead_node_after_ms(state);
    let present = state.nodes.values().filter(|node| node.state() != NodeState::Gone);
    let seen = present.map(|node| {
        let liveness = match (registry.is_live(node.id, now_ms), registry.silent_ms(node.id, now_ms)) {
            // Only a restart brings it back, so it is not waited for.
            _ if registry.failure(node.id).is_some() => Liveness::Dead,
            (true, _) => Liveness::Live,
            (false, silent_ms) if silent_ms >= dead_after_ms => Liveness::Dead,
            (false, _) => Liveness::Silent,
        };
        let said = registry.statistics(node.id).unwrap_or_default();
        let (full, spare) = (is_full(said.disk_free, said.disk_total), spare(said.disk_free, said.disk_total));
        let is_silent = registry.silent_ms(node.id, now_ms) > SILENCE_MS;
        let young = is_silent || said.catching_up || (said.starts > 1 && said.uptime_ms < YOUNG_MS);
        let (volume_of, locality) = (Some(node.volume_of).filter(|owner| *owner != 0), parse_locality(&node.locality));
        let (gateway, shared, damaged) =
            (node.gateway, node.shared.is_some(), registry.damage(node.id, now_ms).is_some());
        (
            node.id,
            Node {
                volume_of,
                state: if said.stopping { node.state().max(NodeState::Draining) } else { node.state() },
                liveness,
                locality,
                full,
                spare,
                young,
                gateway,
                shared,
                damaged,
                has_headroom: said.idle_percent >= HEADROOM_PERCENT,
            },
        )
    });
    seen.collect()
}

/// Whether a disk gets no new replicas, by its free and all of its bytes. One of unknown size does.
fn is_full(free: u64, total: u64) -> bool {
    free < free_min(total)
}

/// What a disk takes for the sake of balance. That ends at twice the room at which replicas leave, so that none goes back and forth.
fn spare(free: u64, total: u64) -> u64 {
    if total == 0 { u64::MAX } else { free.saturating_sub(2 * free_min(total)) }
}

fn free_min(total: u64) -> u64 {
    (total / FREE_PART_MIN).min(FREE_BYTES_ENOUGH)
}

/// How many voters a range is to have.
fn wanted_voters(state: &State) -> impl Fn(&RangeDescriptor) -> usize {
    let members = state.members();
    let default = cluster_factor(state.settings.get(REPLICATION_FACTOR).map(String::as_str), members);
    move |range| voters(if range.replication_factor == 0 { default } else { range.replication_factor }, members)
}

/// Whether two neighbours could be one shard.
pub(super) fn are_alike(left: &RangeDescriptor, right: &RangeDescriptor) -> bool {
    (left.replication_factor, &left.rule, left.read_only) == (right.replication_factor, &right.rule, right.read_only)
}

fn groups(state: &State, registry: &Registry, now_ms: u64) -> Vec<Group> {
    let (wanted, policy, mut previous) = (wanted_voters(state), Policy::of(state), None);
    let group = |range: &RangeDescriptor, previous: Option<&RangeDescriptor>| {
        let load = registry.loads.of(range.shard);
        let rates = load.and_then(|load| load.rates).unwrap_or_default();
        let current = load.filter(|load| load.epoch == range.epoch);
        Group {
            shard: range.shard,
            voters: range.replicas.iter().copied().collect(),
            learners: range.learners.iter().copied().collect(),
            leader: registry.leader_of(range.shard),
            user: registry.loads.user_of(range.shard, now_ms),
            wanted: wanted(range),
            rule: policy.rule_of(range),
            survival: policy.survival_of(range),
            bytes: load.map_or(0, |load| load.bytes),
            load: rates.load(),
            rates,
            spread_percent: current.map_or(0, |load| load.spread_percent.into()),
            is_divisible: current.is_some_and(|load| load.hotspot() != Hotspot::Indivisible),
            is_unmeasured: current.is_none() && (range.automatic || load.is_some()),
            is_hot: current.is_some_and(|load| load.hotspot() == Hotspot::Divisible),
            has_affinity: current.is_some_and(|load| load.has_affinity),
            is_cold: current.is_some() && registry.loads.is_cold(range.shard, now_ms),
            joins_previous: range.automatic && previous.is_some_and(|previous| are_alike(previous, range)),
            ..Group::default()
        }
    };
    state.ranges.iter().map(|range| group(range, previous.replace(&**range))).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::upgrade::CLUSTER_VERSION;

    #[test]
    fn only_a_lone_volume_has_no_limit_of_size_and_only_by_default() {
        let volume =
            |state: NodeState, gateway| proto::meta::Node { state: state.into(), gateway, ..Default::default() };
        let limit = |second: proto::meta::Node, setting: Option<&str>| {
            let mut settings =
                BTreeMap::from([(CLUSTER_VERSION.to_owned(), ClusterVersion::SELF_SHARDING.0.to_string())]);
            settings.extend(setting.map(|kb| (SHARD_MAX_BYTES.to_owned(), kb.to_owned())));
            let mut state = State::default();
            (state.nodes, state.settings) =
                (Arc::new([(1, volume(NodeState::Active, false)), (2, second)].into()), Arc::new(settings));
            max_bytes(&state).map(|bytes| bytes >> 10)
        };
        assert_eq!(limit(volume(NodeState::Gone, false), None), Some(LONE_SHARD_MAX_KB));
        assert_eq!(limit(volume(NodeState::Active, true), None), Some(LONE_SHARD_MAX_KB));
        assert_eq!(limit(volume(NodeState::Active, false), None), Some(SHARD_MAX_KB));
        assert_eq!(limit(volume(NodeState::Gone, false), Some("524288")), Some(SHARD_MAX_KB));
    }

    #[test]
    fn a_large_disk_with_gigabytes_left_is_not_full() {
        let (mib, gib) = (1 << 20, 1 << 30);
        assert!(!is_full(5 * gib, 250 * gib) && is_full(500 * mib, 250 * gib));
        assert!(!is_full(20 * mib, 256 * mib) && is_full(10 * mib, 256 * mib));
        assert!(!is_full(0, 0));
        assert_eq!([spare(5 * gib, 250 * gib), spare(20 * mib, 256 * mib), spare(0, 0)], [3 * gib, 0, u64::MAX]);
    }
}
