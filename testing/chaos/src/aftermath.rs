//! What must hold once everybody has been left in peace for a while.

use std::time::Duration;

use tokio::time::Instant;

use crate::{cluster::Cluster, session};

/// Time for dead transactions to be cleared away, and for replicas that missed something to have it.
const SETTLING_MAX: Duration = Duration::from_secs(90);
/// Between two looks.
const LOOK: Duration = Duration::from_millis(500);

/// Waits until no lock or provisional write is left.
pub(crate) async fn clean(cluster: &Cluster) -> Result<(), String> {
    settle("dead transactions have left something behind", async || {
        let mut left = Vec::new();
        for node in 0..cluster.nodes() {
            for metric in ["sharddb_intents", "sharddb_locked_keys"] {
                let value = cluster.metric(node, metric).await;
                if value != Some(0) {
                    left.push(format!("node {node} {metric} {value:?}"));
                }
            }
        }
        left
    })
    .await
}

/// Waits until all replicas of each shard hold the same. Replicas that differ stay different.
pub(crate) async fn agree(cluster: &Cluster) -> Result<(), String> {
    settle("replicas do not hold the same", async || differences(cluster).await.unwrap_or_else(|reason| vec![reason]))
        .await
}

/// Looks until there is nothing wrong any more; fails with what still is.
async fn settle(complaint: &str, look: impl AsyncFn() -> Vec<String>) -> Result<(), String> {
    let begun = Instant::now();
    loop {
        let left = look().await;
        if left.is_empty() {
            return Ok(());
        }
        if begun.elapsed() > SETTLING_MAX {
            return Err(format!("{complaint}: {}", left.join("; ")));
        }
        tokio::time::sleep(LOOK).await;
    }
}

/// Replicas of which it is not known that they hold what their leader does.
async fn differences(cluster: &Cluster) -> Result<Vec<String>, String> {
    let sql =
        "SELECT concat_ws(' ', 'shard', shard_id, 'node', node_id, role, applied_index, row_count, checksum, error)
        FROM sharddb.replica_checksums WHERE agrees IS NOT TRUE";
    let client = session::connect(cluster.sql(0)).await.ok_or("node 0 lets nobody in")?;
    let rows = session::within(client.query(sql, &[])).await.map_err(|failure| failure.to_string())?;
    Ok(rows.iter().map(|row| row.get(0)).collect())
}
