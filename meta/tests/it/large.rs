//! The planner on a large cluster that grows by a tenth. `SHARDDB_PLACEMENT_NODES=1000` makes it a million shards.

use std::collections::BTreeSet;

use sharddb_meta::placement::{Action, Group, Limits, Node, View, plan};
use tokio::time::Instant;

const SHARDS_PER_NODE: u64 = 1000;
const ZONES: u64 = 5;
const ROUNDS_MAX: usize = 200;

fn scattered(number: u64) -> u64 {
    let mixed = (number ^ (number >> 7)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    mixed ^ (mixed >> 29)
}

/// Shards of up to 512 MiB, one in ten of them busy, in three zones each on all but the last tenth of the nodes.
fn cluster(nodes: u64) -> View {
    let node = |id: u64| {
        let locality = vec![format!("zone={}", id % ZONES)];
        (id, Node { locality, ..Node::default() })
    };
    let per_zone = nodes * 9 / 10 / ZONES;
    let group = |shard: u64| {
        let voters =
            [0, 1, 2].map(|replica| scattered(3 * shard + replica) % per_zone * ZONES + (shard + replica) % ZONES + 1);
        let (bytes, load) =
            (scattered(!shard) % (512 << 20), u64::from(shard.is_multiple_of(10)) * (scattered(shard) % 500));
        Group { shard, voters: voters.into(), leader: Some(voters[0]), wanted: 3, bytes, load, ..Group::default() }
    };
    let groups = (1..=nodes * SHARDS_PER_NODE).map(group).collect();
    View { nodes: (1..=nodes).map(node).collect(), groups, levels: true, ..View::default() }
}

/// How far the node that is farthest from the mean is from it, in percent.
fn deviation(view: &View, weight: impl Fn(&Group) -> (Vec<u64>, u64)) -> u64 {
    let mut sums = vec![0; view.nodes.len()];
    for (nodes, weight) in view.groups.iter().map(weight) {
        nodes.into_iter().for_each(|node| sums[node as usize - 1] += weight);
    }
    let mean = sums.iter().sum::<u64>() / sums.len() as u64;
    sums.iter().map(|sum| sum.abs_diff(mean) * 100 / mean).max().expect("there are nodes")
}

#[test]
#[expect(clippy::print_stdout, reason = "the figures of a large run are its result")]
fn placement_converges_and_moves_at_most_twice_what_it_must() {
    let nodes = std::env::var("SHARDDB_PLACEMENT_NODES").map_or(50, |nodes| nodes.parse().expect("a number"));
    let mut view = cluster(nodes);
    let stored: u64 = view.groups.iter().map(|group| 3 * group.bytes).sum();
    // A round stands for the time in which a node takes in a tenth of its share.
    let many = (nodes * SHARDS_PER_NODE) as usize;
    let limits = Limits { changes: many, incoming: 300, leader_moves: many, splits: 0 };
    let (begun, mut moved, mut rounds) = (Instant::now(), 0, 0);
    while let steps @ [_, ..] = &plan(&view, &[], &BTreeSet::new(), limits)[..] {
        rounds += 1;
        assert!(rounds < ROUNDS_MAX, "still moving");
        for (action, _) in steps {
            let group = &mut view.groups[action.shard() as usize - 1];
            moved += if matches!(action, Action::Change { .. }) { group.bytes } else { 0 };
            action.apply(group);
        }
    }
    let bytes = deviation(&view, |group| (group.voters.iter().copied().collect(), group.bytes));
    let leaders = deviation(&view, |group| (group.leader.into_iter().collect(), 1));
    let load = deviation(&view, |group| (group.leader.into_iter().collect(), group.load));
    println!(
        "{rounds} rounds in {:.1?}; moved {} of {} GiB; farthest from the mean: bytes {bytes} %, leaders {leaders} %, load {load} %",
        begun.elapsed(),
        moved >> 30,
        stored >> 30
    );
    assert!(bytes <= 15 && leaders <= 15 && load <= 15);
    assert!(moved * 5 <= stored, "a tenth must move");
}
