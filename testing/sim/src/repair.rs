//! Volumes that are damaged, reported and replaced, by the protocol of the server's scrubber.
//!
//! One volume gets a version that cannot be read, and reports that at once. Often a second one is damaged too and notices it only
//! later, so that the first may have the last good copy of a shard. A volume that the meta group names a successor for is gone at
//! once and for good, and the successor starts empty.
//!
//! At that moment, everything that the volume could read when it was damaged must have reached another volume whose copy of the
//! shard can be read.

use std::{sync::Arc, time::Duration};

use proto::meta::{Damage, NodeState};
use rand::{RngExt, rngs::StdRng, seq::IndexedRandom};
use storage::Cf;
use tokio::time::sleep;

use crate::{cluster::Cluster, machine::Machine, workload};

/// Volumes that may be replaced in one simulation.
pub(crate) const DAMAGED_MAX: u64 = 2;
/// Versions that count as just written.
const NEWEST: usize = 4;
/// Between reports of the same damage, as in the server.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// Longest time for which the second damage goes unnoticed.
const UNNOTICED_MAX_MS: u64 = 12_000;

/// Damages the first one or two of these volumes now, and starts their scrubbers.
pub(crate) fn damage(cluster: &Arc<Cluster>, ids: &[u64], random: &mut StdRng) {
    let count = if random.random_ratio(2, 3) { DAMAGED_MAX } else { 1 };
    let mut unnoticed = Duration::ZERO;
    for &id in ids.iter().take(count as usize) {
        let engine = cluster.machine(id).engine();
        let versions = engine.contents(Cf::Data).into_iter().map(|(version, _)| version);
        let mut readable: Vec<Vec<u8>> = versions.filter(|version| !workload::is_reclaimable(version)).collect();
        // Half of the time among the newest, in whose shards replicas are the likeliest to differ. Timestamps are stored inverted.
        readable.sort_by_key(|version| version.last_chunk::<8>().copied());
        let candidates = if random.random() { readable.len() } else { readable.len().min(NEWEST) };
        let Some(damaged) = readable[..candidates].choose(random).cloned() else { continue };
        cluster.trace.note(format_args!("volume {id} is damaged at {damaged:02x?}, unnoticed for {unnoticed:?}"));
        readable.retain(|version| *version != damaged);
        engine.set_damage(Some(damaged));
        tokio::spawn(Scrubber { cluster: Arc::clone(cluster), volume: id, readable }.report_after(unnoticed));
        unnoticed = Duration::from_millis(random.random_range(0..UNNOTICED_MAX_MS));
    }
}

/// Whether a volume is damaged beside another that is, or was. The third volume may then depend on a log to catch up, since the only
/// snapshot cannot be read.
pub(crate) fn is_double_damage(cluster: &Cluster) -> bool {
    let damaged = cluster.members().filter(|machine| machine.engine().damage().is_some()).count();
    damaged + usize::from(cluster.has_replaced()) > 1
}

/// Waits until no volume is damaged and those that were replaced have left the cluster. Two damaged volumes may need each other
/// for ever, so one of them becomes readable again first.
pub(crate) async fn finish(cluster: &Arc<Cluster>) {
    let is_damaged = |machine: &&Machine| machine.engine().damage().is_some();
    if let Some(machine) = cluster.members().filter(is_damaged).nth(1) {
        make_readable(cluster, machine);
    }
    cluster.until("damaged volumes are replaced", || !cluster.members().any(|machine| is_damaged(&machine))).await;
    cluster.until("replaced volumes are gone", || are_gone(cluster)).await;
}

fn make_readable(cluster: &Arc<Cluster>, machine: &Machine) {
    cluster.trace.note(format_args!("volume {} can be read again", machine.id));
    machine.engine().set_damage(None);
    if machine.is_offline() || machine.layers().is_none() {
        cluster.crash(machine.id);
        cluster.start(machine.id);
    }
}

fn are_gone(cluster: &Cluster) -> bool {
    let members = cluster.ids();
    let metas = cluster.members().filter_map(|machine| machine.layers()?.meta().local());
    let mut nodes = metas.filter(|meta| meta.leads()).flat_map(|meta| meta.nodes()).peekable();
    nodes.peek().is_some() && nodes.all(|node| members.contains(&node.id) == (node.state() != NodeState::Gone))
}

/// The scrubber of a damaged volume, through all its processes.
struct Scrubber {
    cluster: Arc<Cluster>,
    volume: u64,
    /// The versions that the volume could read when it was damaged.
    readable: Vec<Vec<u8>>,
}

impl Scrubber {
    async fn report_after(self, unnoticed: Duration) {
        sleep(unnoticed).await;
        let (cluster, volume) = (&self.cluster, self.volume);
        // Once the meta group has named a successor the volume is of no use any more, whatever has become of its damage.
        while cluster.machine(volume).engine().damage().is_some() || self.is_decommissioned() {
            if let Some((meta, over)) = cluster.machine(volume).meta() {
                let damage = Damage { volume, reason: "a block is damaged".to_owned(), replaceable: true };
                let answer = over.run_until_cancelled(meta.report_damage(damage)).await;
                cluster.trace.note(format_args!("volume {volume} reports its damage: {answer:?}"));
                if let Some(Ok(Some(successor))) = answer {
                    self.check_is_spare();
                    return cluster.replace(volume, successor);
                }
            }
            sleep(REPORT_INTERVAL).await;
            if self.is_second_failure() {
                make_readable(cluster, cluster.machine(volume));
            }
        }
    }

    /// Whether the damage has stopped this volume before another one was rebuilt. Groups of three have no majority then.
    fn is_second_failure(&self) -> bool {
        let machine = self.cluster.machine(self.volume);
        let has_failed = machine.engine().damage().is_some() && machine.is_offline();
        has_failed && self.cluster.has_replaced() && !are_gone(&self.cluster)
    }

    fn is_decommissioned(&self) -> bool {
        let metas = self.cluster.members().filter_map(|machine| machine.layers()?.meta().local());
        metas.flat_map(|meta| meta.nodes()).any(|node| node.id == self.volume && node.state() != NodeState::Active)
    }

    fn check_is_spare(&self) {
        let Some(layers) = self.cluster.members().find_map(Machine::layers) else { return };
        let map = layers.client().ranges();
        let others: Vec<_> =
            self.cluster.members().filter(|other| other.id != self.volume).map(Machine::engine).collect();
        let has_good_copy = |version: &[u8]| {
            let shard = map.route(version);
            let mut sound =
                others.iter().filter(|other| other.damage().is_none_or(|damaged| !shard.contains(&damaged)));
            sound.any(|other| other.has_written(version))
        };
        if let Some(last) = self.readable.iter().find(|version| !has_good_copy(version)) {
            let (volume, shard) = (self.volume, map.route(last).shard);
            let found = format!("repair: volume {volume} is given up, and no good copy of {shard} has {last:02x?}");
            self.cluster.violation(found);
        }
    }
}
