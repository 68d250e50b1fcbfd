//! Replicas that are too far behind for the log get the state as files.

use std::{num::NonZeroU64, time::Duration};

use sharddb_raft::SNAPSHOT_CHUNK_BYTES;
use tokio::time::sleep;

use super::{Cluster, GROUP, numbered, simulate};

/// Lets node 3 fall behind what the others' logs still hold.
async fn fall_behind(cluster: &mut Cluster) {
    cluster.propose(GROUP, "command 1").await;
    cluster.network.isolate(3, [1, 2]);
    for command in &numbered(40)[1..] {
        cluster.propose(GROUP, command).await;
    }
    // Once it has been away for long enough, nobody keeps the log for it.
    sleep(Duration::from_secs(3)).await;
    for node in 1..=2 {
        cluster.host(node).compact().await.expect("the log is compacted");
    }
    // Nothing goes while it is on its way to a follower, also to one that is gone.
    sleep(Duration::from_secs(3)).await;
}

#[test]
fn a_follower_that_the_log_does_not_reach_back_to_gets_a_snapshot() {
    simulate(|| async {
        let mut cluster = Cluster::with_group(3, 1).await;
        fall_behind(&mut cluster).await;
        assert_eq!(cluster.network.fetched(), 0);
        cluster.network.mend();
        assert_eq!(cluster.agreed(GROUP, &[1, 2, 3]).await, numbered(40));
        assert!(cluster.network.fetched() > 0);
        cluster.propose(GROUP, "command 41").await;
        assert_eq!(cluster.agreed(GROUP, &[1, 2, 3]).await, numbered(41));
        cluster.crash(3).await;
        cluster.restart(3).await;
        assert_eq!(cluster.agreed(GROUP, &[1, 2, 3]).await, numbered(41));
        assert!(cluster.left_of_snapshots().is_empty(), "nothing is left of it");
    });
}

#[test]
fn a_slow_follower_that_is_alive_needs_no_snapshot() {
    simulate(|| async {
        let mut cluster = Cluster::with_group(3, 2).await;
        cluster.propose(GROUP, "command 1").await;
        cluster.network.misbehave(0, Duration::from_millis(300));
        for command in &numbered(10)[1..] {
            cluster.propose(GROUP, command).await;
            cluster.host(1).compact().await.expect("the log is compacted");
        }
        cluster.network.misbehave(0, Duration::from_millis(2));
        assert_eq!(cluster.agreed(GROUP, &[1, 2, 3]).await, numbered(10));
        assert_eq!(cluster.network.fetched(), 0);
    });
}

#[test]
fn a_snapshot_survives_lost_parts_and_a_receiver_that_crashes() {
    simulate(|| async {
        for seed in 0..8 {
            let mut cluster = Cluster::with_group(3, seed).await;
            fall_behind(&mut cluster).await;
            cluster.network.mend();
            cluster.network.misbehave(200, Duration::from_millis(60));
            sleep(Duration::from_millis(50 * seed)).await;
            cluster.crash(3).await;
            cluster.restart(3).await;
            assert_eq!(cluster.agreed(GROUP, &[1, 2, 3]).await, numbered(40), "seed {seed}");
        }
    });
}

const CHUNK_BYTES: u64 = SNAPSHOT_CHUNK_BYTES as u64;
const PATIENCE: Duration = Duration::from_secs(300);

/// Lets node 3 fetch three parts of a snapshot of over six. Answers the snapshot's size.
async fn begin_large_snapshot(cluster: &mut Cluster) -> u64 {
    cluster.network.isolate(3, [1, 2]);
    for _ in 0..6 {
        cluster.propose(GROUP, &"x".repeat(SNAPSHOT_CHUNK_BYTES as usize)).await;
    }
    fall_behind(cluster).await;
    cluster.wait_for_absent_nodes(PATIENCE);
    cluster.host(3).throttle_snapshots(NonZeroU64::new(CHUNK_BYTES).expect("not 0"));
    cluster.network.mend();
    let receiver = cluster.group(3, GROUP);
    cluster.until("three parts are fetched", || receiver.snapshot_progress().0 >= 3 * CHUNK_BYTES).await;
    receiver.snapshot_progress().1
}

/// The files that node 3 has fetched.
fn fetched_files(cluster: &Cluster) -> Vec<std::path::PathBuf> {
    let directories = std::fs::read_dir(cluster.snapshots(3)).expect("a directory");
    let files = directories.flat_map(|entry| std::fs::read_dir(entry.expect("an entry").path()).expect("a directory"));
    files.map(|entry| entry.expect("an entry").path()).collect()
}

#[test]
fn an_interrupted_snapshot_resumes() {
    simulate(|| async {
        for fault in ["partition", "crash", "crash that damages the file"] {
            let mut cluster = Cluster::with_group(3, 6).await;
            let bytes = begin_large_snapshot(&mut cluster).await;
            match fault {
                "partition" => cluster.network.isolate(3, [1, 2]),
                _ => cluster.crash(3).await,
            }
            cluster.propose(GROUP, "meanwhile").await;
            sleep(PATIENCE / 2).await;
            cluster.host(1).compact().await.expect("the log is compacted");
            let is_damaged = fault.ends_with("file");
            if is_damaged {
                fetched_files(&cluster).iter().for_each(|file| std::fs::write(file, "damaged").expect("written"));
            }
            match fault {
                "partition" => cluster.network.mend(),
                _ => cluster.restart(3).await,
            }
            assert_eq!(cluster.agreed(GROUP, &[1, 2, 3]).await.len(), 47, "{fault}");
            assert_eq!(cluster.network.fetched() == bytes, !is_damaged, "{fault}");
            sleep(Duration::from_secs(1)).await;
            assert!(cluster.left_of_snapshots().is_empty(), "{fault}");
        }
    });
}

#[test]
fn neither_side_keeps_a_snapshot_for_a_dead_node() {
    simulate(|| async {
        let mut cluster = Cluster::with_group(3, 7).await;
        begin_large_snapshot(&mut cluster).await;
        cluster.network.isolate(3, [1, 2]);
        sleep(PATIENCE / 2).await;
        assert_eq!(cluster.left_of_snapshots().len(), 2);
        sleep(PATIENCE).await;
        cluster.host(3).compact().await.expect("the log is compacted");
        assert!(cluster.left_of_snapshots().is_empty());
    });
}

#[test]
fn an_installation_that_a_crash_interrupts_is_finished_at_the_next_start() {
    simulate(|| async {
        let mut cluster = Cluster::with_group(3, 4).await;
        fall_behind(&mut cluster).await;
        cluster.machine(3, GROUP).fail_next_restore();
        cluster.network.mend();
        let failed = cluster.host(3);
        cluster.until("the installation has failed", || failed.failure().is_some()).await;
        drop(failed);
        assert!(!cluster.left_of_snapshots().is_empty());
        cluster.crash(3).await;
        cluster.network.isolate(3, [1, 2]);
        cluster.restart(3).await;
        assert_eq!(cluster.machine(3, GROUP).commands(), numbered(40), "its own disk has everything");
        cluster.network.mend();
        cluster.propose(GROUP, "command 41").await;
        assert_eq!(cluster.agreed(GROUP, &[1, 2, 3]).await, numbered(41));
    });
}

#[test]
fn nothing_is_captured_for_a_node_that_is_gone() {
    simulate(|| async {
        let mut cluster = Cluster::with_group(3, 5).await;
        fall_behind(&mut cluster).await;
        for _ in 0..100 {
            assert!(cluster.left_of_snapshots().is_empty(), "it takes the turn of others");
            sleep(Duration::from_millis(50)).await;
        }
    });
}
