//! Transactions of DDL, savepoints and changes of rows while the node is killed: see `chaos::ddl`.
//!
//! `SHARDDB_TEST_SEED` makes other ones, `SHARDDB_TEST_MINUTES` makes them for longer and waits until what was dropped is gone
//! from the storage.

use std::{str::FromStr, time::Duration};

use chaos::{
    cluster::ClusterOptions,
    ddl::{self, DdlOptions},
};

/// A few deaths.
const SHORT: Duration = Duration::from_secs(15);

fn asked<T: FromStr>(name: &str) -> Option<T> {
    std::env::var(name).ok().and_then(|value| value.parse().ok())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactional_ddl_survives_kills() {
    let binary = server_process::binary(env!("CARGO_BIN_EXE_sharddb"));
    let minutes: Option<f64> = asked("SHARDDB_TEST_MINUTES");
    let options = DdlOptions {
        cluster: ClusterOptions {
            binary,
            nodes: 1,
            log: "info".to_owned(),
            disk_mb: None,
            preload: None,
            arguments: Vec::new(),
        },
        clients: 4,
        duration: minutes.map_or(SHORT, |minutes| Duration::from_secs_f64(minutes * 60.0)),
        seed: asked("SHARDDB_TEST_SEED").unwrap_or(1),
        reclaims: minutes.is_some(),
    };
    let (text, violations) = ddl::run(options).await.expect("a node starts");
    assert!(violations.is_empty(), "{text}{violations:#?}");
}
