//! `sharddb.nodes` and `sharddb.volumes`. The meta group has a record for each volume, and replicas are addressed by volume.

use std::collections::BTreeMap;

use proto::meta::{Node, NodeReport, NodeState, NodeStatistics, Nodes};
use types::Datum;

use super::{Rows, ids, known, number, optional};

/// A volume's record, and what the meta group's leader knows of it.
type Volume<'a> = (&'a Node, &'a NodeReport);

/// The node of each volume, for the columns that name nodes.
pub(super) struct Owners(BTreeMap<u64, u64>);

impl Owners {
    pub(super) fn new(answer: &Nodes) -> Self {
        Self(all(answer).map(|(volume, _)| (volume.id, volume.host())).collect())
    }

    fn of(&self, volume: u64) -> u64 {
        self.0.get(&volume).copied().unwrap_or(volume)
    }

    /// NULL for volume 0.
    pub(super) fn node(&self, volume: u64) -> Datum {
        known(self.of(volume))
    }

    pub(super) fn nodes(&self, volumes: &[u64]) -> Datum {
        let mut nodes: Vec<u64> = volumes.iter().map(|volume| self.of(*volume)).collect();
        nodes.sort_unstable();
        ids(&nodes)
    }
}

fn all(answer: &Nodes) -> impl Iterator<Item = Volume<'_>> {
    answer.nodes.iter().filter_map(|report| Some((report.node.as_ref()?, report)))
}

fn by_node(answer: &Nodes) -> BTreeMap<u64, Vec<Volume<'_>>> {
    let mut nodes: BTreeMap<u64, Vec<Volume<'_>>> = BTreeMap::new();
    let own = all(answer).filter(|(volume, _)| volume.shared.is_none());
    own.for_each(|volume| nodes.entry(volume.0.owner()).or_default().push(volume));
    nodes
}

pub(super) fn live_nodes(answer: &Nodes) -> usize {
    by_node(answer)
        .values()
        .filter(|volumes| volumes.iter().any(|(volume, report)| report.live && !volume.gateway))
        .count()
}

fn state_name(state: NodeState) -> &'static str {
    match state {
        NodeState::Active => "active",
        NodeState::Draining => "draining",
        NodeState::Decommissioning => "decommissioning",
        NodeState::Gone => "gone",
    }
}

/// What a live volume says of itself is newer than what is known of shards.
fn leaders(report: &NodeReport) -> u64 {
    report.statistics.filter(|_| report.live).map_or(report.leads, |own| own.leaders)
}

/// Free and all bytes of the volumes' disks, as far as they are known.
fn disks(volumes: &[Volume<'_>]) -> [Datum; 2] {
    let reported =
        volumes.iter().filter(|(_, report)| report.failure.is_empty()).filter_map(|(_, report)| report.statistics);
    let disks: Vec<NodeStatistics> = reported.filter(|disk| disk.disk_total > 0).collect();
    let sum = |part: fn(&NodeStatistics) -> u64| {
        disks.iter().map(part).reduce(u64::saturating_add).map_or(Datum::Null, number)
    };
    [sum(|disk| disk.disk_free), sum(|disk| disk.disk_total)]
}

pub(super) fn nodes(answer: &Nodes) -> Rows {
    by_node(answer).into_iter().filter_map(|(id, volumes)| node(id, volumes, answer)).collect()
}

fn node(id: u64, mut volumes: Vec<Volume<'_>>, answer: &Nodes) -> Option<Vec<Datum>> {
    let state = volumes.iter().map(|(volume, _)| volume.state()).min()?;
    volumes.retain(|(volume, _)| volume.state() != NodeState::Gone || state == NodeState::Gone);
    let (serving, report) =
        *volumes.iter().min_by_key(|(volume, report)| (!report.live, volume.sql_addr.is_empty(), report.silent_ms))?;
    let has = |members: &[u64]| volumes.iter().any(|(volume, _)| members.contains(&volume.id));
    let meta = match () {
        () if has(&[answer.meta_leader]) => Datum::text("leader"),
        () if has(&answer.meta_members) => Datum::text("member"),
        () => Datum::Null,
    };
    let sum = |part: fn(&NodeReport) -> u64| number(volumes.iter().map(|(_, report)| part(report)).sum());
    let [disk_free, disk_total] = disks(&volumes);
    // An older binary does not tell them, nor does it pass them on as the meta group's leader.
    let versions = report.statistics.filter(|said| said.binary_version != 0);
    Some(vec![
        number(id),
        Datum::text(serving.sql_addr.as_str()),
        Datum::text(serving.rpc_addr.as_str()),
        Datum::text(serving.http_addr.as_str()),
        Datum::text(serving.locality.as_str()),
        Datum::text(state_name(state)),
        Datum::Bool(report.live),
        number(report.silent_ms),
        sum(|report| report.voters),
        sum(leaders),
        meta,
        disk_free,
        disk_total,
        sum(|report| report.bytes),
        Datum::Bool(serving.gateway),
        report.statistics.map_or(Datum::Null, |said| Datum::Int8(said.clock_offset_ms)),
        Datum::Bool(volumes.iter().any(|(_, of)| of.live && of.statistics.is_some_and(|said| said.catching_up))),
        versions.map_or(Datum::Null, |said| number(said.cluster_version.into())),
        versions.map_or(Datum::Null, |said| number(said.binary_version.into())),
        versions.map_or(Datum::Null, |said| Datum::Bool(said.holds_version)),
    ])
}

pub(super) fn volumes(answer: &Nodes) -> Rows {
    let row = |(volume, report): Volume<'_>| {
        let is_offline = counts_as_offline(volume, report);
        let [disk_free, disk_total] = disks(&[(volume, report)]);
        vec![
            number(volume.id),
            number(volume.host()),
            optional(&volume.directory),
            Datum::text(if is_offline { "offline" } else { state_name(volume.state()) }),
            number(report.voters),
            number(leaders(report)),
            number(report.bytes),
            disk_free,
            disk_total,
            optional(if report.failure.is_empty() { &report.damage } else { &report.failure }),
            Datum::text(if volume.engine.is_empty() { "rocksdb" } else { &volume.engine }),
            Datum::Bool(volume.encrypted),
            volume.shared.as_ref().map_or(Datum::Null, |shared| Datum::text(shared.name.as_str())),
            volume.shared.as_ref().map_or(Datum::Null, |shared| number(shared.epoch)),
        ]
    };
    all(answer).map(row).collect()
}

fn counts_as_offline(volume: &Node, report: &NodeReport) -> bool {
    volume.state() < NodeState::Decommissioning && (!report.live || !report.failure.is_empty())
}
