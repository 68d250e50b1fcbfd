//! Three regions, which machines join in turn. So further volumes lie in the regions of their nodes.

use std::{collections::BTreeSet, time::Duration};

use rand::RngExt;

use crate::cluster::Cluster;

const COUNT: u64 = 3;
/// One way between two of them.
pub(crate) const DELAY: Duration = Duration::from_millis(30);

pub(crate) fn of(machine: u64) -> u64 {
    machine % COUNT
}

pub(crate) fn locality(machine: u64) -> String {
    format!("region=r{}", of(machine))
}

/// Cuts one region off, and answers the first machine of each other one.
pub(crate) fn cut_off(cluster: &Cluster) -> Vec<u64> {
    let region = cluster.random(|random| random.random_range(0..COUNT));
    let (inside, outside): (Vec<u64>, Vec<u64>) = cluster.ids().into_iter().partition(|id| of(*id) == region);
    cluster.network.cut_apart(&inside, &outside, true);
    outside.into_iter().filter(|id| *id <= COUNT).collect()
}

/// Whether the meta group and the shard of a key have voters in every region.
pub(crate) fn survives(cluster: &Cluster, key: &[u8]) -> bool {
    let is_everywhere = |voters: Vec<u64>| {
        voters.len() % 2 == 1 && voters.into_iter().map(of).collect::<BTreeSet<_>>().len() as u64 == COUNT
    };
    let mut running = cluster.members().filter_map(|machine| machine.layers());
    running.all(|layers| {
        let voters = layers.client().ranges().route(key).replicas.iter().map(|node| node.0).collect();
        is_everywhere(voters) && layers.meta().local().is_none_or(|meta| is_everywhere(meta.members()))
    })
}
