//! Three nodes that are killed again and again, or lose their disks and many packets, or what they had not synced, while money is
//! moved: nothing that was acknowledged is lost, every snapshot holds all the money, every client gets on.
//!
//! `SHARDDB_TEST_SERVER` names another binary than the one built with the tests, `SHARDDB_TEST_SEED` another schedule.

use std::time::Duration;

use chaos::{
    cluster::ClusterOptions,
    nemesis::Fault,
    network::Network,
    runner::{self, RunOptions, Workload},
    unsynced,
    workload::Isolation,
};

async fn money_survives(faults: Vec<Fault>, arguments: Vec<String>) {
    let binary = server_process::binary(env!("CARGO_BIN_EXE_sharddb"));
    let seed = std::env::var("SHARDDB_TEST_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1);
    let followed = faults.iter().any(|fault| fault.needs_preload());
    let preload = followed.then(|| unsynced::library(None).expect("cargo has built it"));
    let options = RunOptions {
        cluster: ClusterOptions { binary, nodes: 3, log: "info".to_owned(), disk_mb: None, preload, arguments },
        workload: Workload::Bank,
        clients: 6,
        isolation: Isolation::ReadCommitted,
        faults,
        rest: Duration::ZERO,
        churn: false,
        duration: Duration::from_secs(20),
        seed,
        keep: false,
    };
    let report = runner::run(options).await.expect("a cluster starts");
    assert!(report.violations.is_empty(), "{report}");
    assert!(!report.faults.is_empty(), "something went wrong on purpose");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn money_survives_kills_of_nodes() {
    money_survives(vec![Fault::Kill], Vec::new()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn money_survives_lost_disks_and_bad_links() {
    let mut faults = vec![Fault::Wipe];
    // Without the rights for that links are perfect; the tests of the network say whether the rights are there.
    if Network::impairable(1).is_ok() {
        faults.extend([Fault::Delay, Fault::Loss, Fault::Reorder]);
    }
    money_survives(faults, Vec::new()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn money_survives_losses_of_power_and_failing_disks() {
    money_survives(vec![Fault::Power, Fault::IoError], Vec::new()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn money_survives_losses_of_power_on_fjall() {
    money_survives(vec![Fault::Power], vec!["--engine=fjall".to_owned()]).await;
}
