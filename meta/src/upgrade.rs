//! Raising the cluster version, on the leader of the meta group.
//!
//! The version is stored as a cluster setting, which binaries of every version replicate and keep. Heartbeats say what each
//! node's binary knows; the leader raises the version to the lowest of these once it has a recent one of every member.
//!
//! A cluster from before join tokens has none, so each upgraded node makes its own. All adopt that of the member with the lowest
//! id, and the version that requires the token is raised only after each has reported it.

use std::collections::BTreeMap;

use proto::{
    ClusterVersion,
    meta::{NodeHeartbeat, NodeState, Setting},
};

use crate::{registry::LIVE_MS, state::State};

/// The setting that holds the cluster version. ALTER SYSTEM does not know it.
pub(crate) const CLUSTER_VERSION: &str = "cluster_version";

/// The version that a value of the setting stands for.
pub(crate) fn parse(value: Option<&str>) -> ClusterVersion {
    ClusterVersion::from_wire(value.and_then(|value| value.parse().ok()).unwrap_or(0))
}

/// The setting for a version.
pub(crate) fn setting(version: ClusterVersion) -> Setting {
    Setting { name: CLUSTER_VERSION.to_owned(), value: Some(version.to_string()) }
}

impl State {
    pub(crate) fn cluster_version(&self) -> ClusterVersion {
        parse(self.settings.get(CLUSTER_VERSION).map(String::as_str))
    }
}

/// What the last heartbeat of each node said about its binary.
#[derive(Debug, Default)]
pub(crate) struct Binaries {
    reports: BTreeMap<u64, Report>,
    /// When the first one came.
    since_ms: Option<u64>,
}

#[derive(Debug)]
struct Report {
    at_ms: u64,
    version: ClusterVersion,
    join_token: String,
}

impl Binaries {
    pub(crate) fn note(&mut self, node: u64, heartbeat: &NodeHeartbeat, now_ms: u64) {
        let version = ClusterVersion::from_wire(heartbeat.binary_version);
        self.since_ms.get_or_insert(now_ms);
        self.reports.insert(node, Report { at_ms: now_ms, version, join_token: heartbeat.join_token.clone() });
    }

    /// The report of every member in the order of their ids; `None` if one is silent, since it may come back with any binary.
    /// A silent one that is being decommissioned does not count: it may hold a shard that only a later version can abandon.
    fn of_members(&self, state: &State, now_ms: u64) -> Option<Vec<&Report>> {
        let members = state.nodes.values().filter(|node| node.state() != NodeState::Gone);
        let recent = |report: &&Report| now_ms.saturating_sub(report.at_ms) < LIVE_MS;
        let has_heard_all = self.since_ms.is_some_and(|since_ms| now_ms.saturating_sub(since_ms) >= LIVE_MS);
        let reports = members.map(|node| (node.state(), self.reports.get(&node.id).filter(recent)));
        let counted =
            reports.filter(|(is, report)| report.is_some() || !has_heard_all || *is != NodeState::Decommissioning);
        counted.map(|(_, report)| report).collect()
    }

    /// The join token that all nodes are to adopt, while the cluster does not require one yet.
    pub(crate) fn common_token(&self, state: &State, now_ms: u64) -> Option<String> {
        if state.cluster_version() >= ClusterVersion::JOIN_TOKENS {
            return None;
        }
        Some(self.of_members(state, now_ms)?.first()?.join_token.clone())
    }

    /// The version to raise the cluster to, if there is one.
    pub(crate) fn next_version(&self, state: &State, now_ms: u64) -> Option<ClusterVersion> {
        if state.cluster_version() >= ClusterVersion::NEWEST {
            return None;
        }
        let reports = self.of_members(state, now_ms)?;
        let lowest = reports.iter().map(|report| report.version).min()?.min(ClusterVersion::NEWEST);
        let share_token = reports.windows(2).all(|pair| pair[0].join_token == pair[1].join_token);
        (lowest > state.cluster_version() && share_token).then_some(lowest)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proto::meta::{Command, Node, command};

    use super::*;
    use crate::commands::change;

    fn cluster(states: &[NodeState]) -> State {
        let node = |(id, state): (u64, &NodeState)| (id, Node { id, state: (*state).into(), ..Node::default() });
        let mut state = State::default();
        state.nodes = Arc::new((1..).zip(states).map(node).collect());
        state
    }

    fn beat(binary_version: u32, token: &str) -> NodeHeartbeat {
        NodeHeartbeat { binary_version, join_token: token.to_owned(), ..NodeHeartbeat::default() }
    }

    #[test]
    fn the_version_rises_once_every_member_runs_the_new_binary_and_holds_the_token() {
        let state = cluster(&[NodeState::Active, NodeState::Draining, NodeState::Gone]);
        let (mut binaries, newest) = (Binaries::default(), ClusterVersion::NEWEST);
        binaries.note(1, &beat(newest.0, "a"), 0);
        assert_eq!(binaries.next_version(&state, 0), None, "node 2 has not reported");
        binaries.note(2, &beat(0, "a"), 0);
        assert_eq!(binaries.next_version(&state, 0), None, "node 2 runs the old binary");
        binaries.note(2, &beat(newest.0, "b"), 0);
        assert_eq!(binaries.next_version(&state, 0), None, "node 2 would be locked out");
        assert_eq!(binaries.common_token(&state, 0).as_deref(), Some("a"));
        binaries.note(2, &beat(newest.0 + 1, "a"), 0);
        assert_eq!(binaries.next_version(&state, 0), Some(newest));
        binaries.note(1, &beat(newest.0, "a"), LIVE_MS);
        assert_eq!(binaries.next_version(&state, LIVE_MS), None, "node 2 may have been downgraded since");
    }

    #[test]
    fn a_silent_node_that_is_being_decommissioned_does_not_hold_the_version_back() {
        let state = cluster(&[NodeState::Active, NodeState::Decommissioning]);
        let (mut binaries, newest) = (Binaries::default(), ClusterVersion::NEWEST);
        binaries.note(1, &beat(newest.0, "a"), 0);
        assert_eq!(binaries.next_version(&state, 0), None, "node 2 had no time to report");
        binaries.note(1, &beat(newest.0, "a"), LIVE_MS);
        assert_eq!(binaries.next_version(&state, LIVE_MS), Some(newest));
        binaries.note(2, &beat(0, "a"), LIVE_MS);
        assert_eq!(binaries.next_version(&state, LIVE_MS), None, "node 2 runs the old binary");
    }

    #[test]
    fn the_version_never_falls_and_ends_the_handing_out_of_tokens() {
        let mut state = cluster(&[NodeState::Active]);
        let mut put = |setting| change(&mut state, 1, Command { body: Some(command::Body::PutSetting(setting)) });
        assert_eq!(put(setting(ClusterVersion::NEWEST)), Ok(0));
        assert!(put(setting(ClusterVersion::OLDEST)).is_err());
        assert!(put(Setting { name: CLUSTER_VERSION.to_owned(), value: None }).is_err());
        let mut binaries = Binaries::default();
        binaries.note(1, &beat(ClusterVersion::NEWEST.0, "a"), 0);
        assert_eq!((binaries.next_version(&state, 0), binaries.common_token(&state, 0)), (None, None));
    }
}
