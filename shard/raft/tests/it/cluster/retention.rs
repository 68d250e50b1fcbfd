//! The log is kept for a member that is away.

use std::time::Duration;

use sharddb_raft::log::GroupId;
use tokio::time::sleep;

use super::{Cluster, GROUP, numbered, simulate};

const PATIENCE: Duration = Duration::from_secs(300);
const MINUTE: Duration = Duration::from_secs(60);

/// Three voters, of which the third has crashed after the first of 40 commands.
async fn with_absent_node(seed: u64) -> Cluster {
    let mut cluster = Cluster::with_group(3, seed).await;
    cluster.wait_for_absent_nodes(PATIENCE);
    cluster.propose(GROUP, "command 1").await;
    cluster.agreed(GROUP, &[1, 2, 3]).await;
    cluster.crash(3).await;
    for command in &numbered(40)[1..] {
        cluster.propose(GROUP, command).await;
    }
    cluster
}

/// Compacts each minute, as a node does.
async fn pass_minutes(cluster: &Cluster, minutes: u32, nodes: &[u64]) {
    for _ in 0..minutes {
        sleep(MINUTE).await;
        for node in nodes {
            cluster.host(*node).compact().await.expect("the log is compacted");
        }
    }
}

fn kept(cluster: &Cluster, node: u64) -> usize {
    cluster.host(node).shared_log().read(GROUP, 0, u64::MAX).expect("entries").len()
}

async fn snapshots_after_return(cluster: &mut Cluster) -> u64 {
    cluster.restart(3).await;
    assert_eq!(cluster.agreed(GROUP, &[1, 2, 3]).await, numbered(40));
    cluster.host(3).snapshots()
}

#[test]
fn a_node_that_is_back_in_time_catches_up_from_the_log_of_any_leader() {
    simulate(|| async {
        for change in ["none", "transfer", "restarts"] {
            let mut cluster = with_absent_node(1).await;
            pass_minutes(&cluster, 2, &[1, 2]).await;
            match change {
                "transfer" => cluster.group(1, GROUP).transfer_leader(2).await.expect("the lead moves"),
                "restarts" => {
                    for node in [1, 2] {
                        cluster.crash(node).await;
                        cluster.restart(node).await;
                    }
                }
                _ => {}
            }
            pass_minutes(&cluster, 2, &[1, 2]).await;
            assert_eq!(snapshots_after_return(&mut cluster).await, 0, "{change}");
            pass_minutes(&cluster, 3, &[1, 2, 3]).await;
            assert_eq!([1, 2, 3].map(|node| kept(&cluster, node)), [0; 3], "{change}");
        }
    });
}

#[test]
fn nothing_is_kept_for_a_dead_node() {
    simulate(|| async {
        let mut cluster = with_absent_node(2).await;
        pass_minutes(&cluster, 6, &[1, 2]).await;
        assert_eq!([1, 2].map(|node| kept(&cluster, node)), [0; 2]);
        assert_eq!(snapshots_after_return(&mut cluster).await, 1);
    });
}

#[test]
fn a_follower_drops_what_the_leader_knows_all_to_have() {
    simulate(|| async {
        let mut cluster = Cluster::with_group(3, 3).await;
        cluster.wait_for_absent_nodes(PATIENCE);
        for command in numbered(40) {
            cluster.propose(GROUP, &command).await;
        }
        sleep(Duration::from_secs(3)).await;
        cluster.propose(GROUP, "command 41").await;
        cluster.agreed(GROUP, &[1, 2, 3]).await;
        cluster.host(2).compact().await.expect("the log is compacted");
        assert!(kept(&cluster, 2) <= 1);
    });
}

#[test]
fn kept_entries_do_not_pin_the_segments_of_other_groups() {
    simulate(|| async {
        let (mut cluster, other) = (with_absent_node(4).await, GroupId(8));
        cluster.form_group(other, [1]).await;
        for _ in 0..100 {
            cluster.propose(other, &"x".repeat(4000)).await;
        }
        let segments = |cluster: &Cluster| cluster.host(1).shared_log().segments().len();
        assert!(segments(&cluster) > 15);
        pass_minutes(&cluster, 1, &[1, 2]).await;
        sleep(Duration::from_secs(1)).await;
        assert!(segments(&cluster) <= 3, "{} segments", segments(&cluster));
        cluster.crash(1).await;
        cluster.restart(1).await;
        assert!(kept(&cluster, 1) >= 39);
        assert_eq!(snapshots_after_return(&mut cluster).await, 0);
    });
}
