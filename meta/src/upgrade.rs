//! Raising the cluster version, on the leader of the meta group.
//!
//! The version is stored as a cluster setting, which binaries of every version replicate and keep. Heartbeats say what each
//! node's binary knows; the leader raises the version to the lowest of these once it has a recent one of every member. A node that
//! *holds* the version allows no higher one than it has, until an operator finalizes the upgrade. That leaves no mark but the raised version,
//! so a node that keeps its flag holds the next upgrade too.
//!
//! A cluster from before join tokens has none, so each upgraded node makes its own. All adopt that of the member with the lowest
//! id, and the version that requires the token is raised only after each has reported it.

use std::{collections::BTreeMap, time::Duration};

use proto::{
    ClusterVersion,
    meta::{NodeHeartbeat, NodeState, Setting},
};

use crate::{
    Error, Meta,
    registry::{HEARTBEAT_MS, LIVE_MS},
    state::State,
};

/// Looks at the reports before an upgrade is not finalized. Together they outlast a heartbeat, since a new leader has none.
const FINALIZE_LOOKS: u32 = 15;
const FINALIZE_PAUSE: Duration = Duration::from_millis(HEARTBEAT_MS / 10);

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
    /// To which the cluster may rise by itself.
    version: ClusterVersion,
    /// The newest that the binary knows.
    known: ClusterVersion,
    join_token: String,
}

impl Binaries {
    pub(crate) fn note(&mut self, node: u64, heartbeat: &NodeHeartbeat, now_ms: u64) {
        let version = ClusterVersion::from_wire(heartbeat.binary_version);
        self.since_ms.get_or_insert(now_ms);
        let known = ClusterVersion(heartbeat.statistics.map_or(0, |said| said.binary_version)).max(version);
        self.reports.insert(node, Report { at_ms: now_ms, version, known, join_token: heartbeat.join_token.clone() });
    }

    /// The report of every member in the order of their ids. Fails with one that is silent, since it may come back with any binary.
    /// A silent one that is being decommissioned does not count: it may hold a shard that only a later version can abandon.
    fn of_members(&self, state: &State, now_ms: u64) -> Result<Vec<(u64, &Report)>, u64> {
        let members = state.nodes.values().filter(|node| node.state() != NodeState::Gone);
        let recent = |report: &&Report| now_ms.saturating_sub(report.at_ms) < LIVE_MS;
        let has_heard_all = self.since_ms.is_some_and(|since_ms| now_ms.saturating_sub(since_ms) >= LIVE_MS);
        let reports = members.map(|node| (node, self.reports.get(&node.id).filter(recent)));
        let counted = reports
            .filter(|(node, report)| report.is_some() || !has_heard_all || node.state() != NodeState::Decommissioning);
        counted.map(|(node, report)| Ok((node.host(), report.ok_or(node.host())?))).collect()
    }

    /// The join token that all nodes are to adopt, while the cluster does not require one yet.
    pub(crate) fn common_token(&self, state: &State, now_ms: u64) -> Option<String> {
        if state.cluster_version() >= ClusterVersion::JOIN_TOKENS {
            return None;
        }
        Some(self.of_members(state, now_ms).ok()?.first()?.1.join_token.clone())
    }

    /// The version to raise the cluster to, if there is one.
    pub(crate) fn next_version(&self, state: &State, now_ms: u64) -> Option<ClusterVersion> {
        if state.cluster_version() >= ClusterVersion::NEWEST {
            return None;
        }
        let reports = self.of_members(state, now_ms).ok()?;
        let lowest = reports.iter().map(|(_, report)| report.version).min()?.min(ClusterVersion::NEWEST);
        (lowest > state.cluster_version() && share_token(&reports)).then_some(lowest)
    }

    /// Says why the cluster cannot be raised to the newest version, whoever holds it.
    fn check_upgraded(&self, state: &State, now_ms: u64) -> Result<(), String> {
        let reports = self.of_members(state, now_ms).map_err(|node| format!("node {node} does not answer"))?;
        if let Some((node, _)) = reports.iter().find(|(_, report)| report.known < ClusterVersion::NEWEST) {
            return Err(format!("node {node} runs an older binary"));
        }
        share_token(&reports).then_some(()).ok_or_else(|| "the nodes have no common join token yet".to_owned())
    }
}

fn share_token(reports: &[(u64, &Report)]) -> bool {
    reports.windows(2).all(|pair| pair[0].1.join_token == pair[1].1.join_token)
}

impl Meta {
    /// Raises the cluster version to the newest, unless it is there already.
    pub(crate) async fn finalize_upgrade(&self) -> Result<(), Error> {
        let mut obstacle = String::new();
        for _ in 0..FINALIZE_LOOKS {
            self.check_leads()?;
            let state = self.inner.shared.read(State::clone);
            if state.cluster_version() >= ClusterVersion::NEWEST {
                return Ok(());
            }
            let checked = self.inner.registry.lock().binaries.check_upgraded(&state, self.inner.clock.uptime_ms());
            let Err(reason) = checked else {
                self.raise_version(ClusterVersion::NEWEST).await?;
                tracing::info!(version = %ClusterVersion::NEWEST, "the upgrade is finalized: the cluster version is raised");
                return Ok(());
            };
            obstacle = reason;
            tokio::time::sleep(FINALIZE_PAUSE).await;
        }
        Err(Error::Refused(format!("the upgrade cannot be finalized: {obstacle}")))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proto::meta::{Command, Node, NodeStatistics, command};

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
    fn one_node_holds_the_version_and_finalizing_needs_every_member() {
        let state = cluster(&[NodeState::Active, NodeState::Active]);
        let (mut binaries, newest) = (Binaries::default(), ClusterVersion::NEWEST);
        let statistics = Some(NodeStatistics { binary_version: newest.0, ..NodeStatistics::default() });
        binaries.note(1, &NodeHeartbeat { statistics, ..beat(ClusterVersion::OLDEST.0, "a") }, 0);
        assert_eq!(binaries.check_upgraded(&state, 0), Err("node 2 does not answer".to_owned()));
        binaries.note(2, &beat(newest.0 - 1, "a"), 0);
        assert_eq!(binaries.check_upgraded(&state, 0), Err("node 2 runs an older binary".to_owned()));
        binaries.note(2, &beat(newest.0, "a"), 0);
        assert_eq!((binaries.next_version(&state, 0), binaries.check_upgraded(&state, 0)), (None, Ok(())));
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
