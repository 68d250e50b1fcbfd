//! A node that loses its disk, and a new one at the same addresses that takes its place.
//!
//! Whoever has lost a log must not vote with it again: the new process is another node, which joins, and the old one is
//! decommissioned. Until every shard has all its replicas on nodes that live, the loss of another disk may lose data.

use std::{io, time::Duration};

use chaos_journal::Loss;
use tokio::time::Instant;

use crate::{
    cluster::{Cluster, ClusterError},
    session::{self, Failure},
};

/// Time for every shard to have its replicas where they are to be, of slow nodes on a busy machine.
const WHOLE_MAX: Duration = Duration::from_secs(180);
/// Between two looks.
const LOOK: Duration = Duration::from_millis(250);
/// Replicas of a shard and of the meta group in a cluster of so many nodes or more.
const REPLICAS: usize = 3;

/// Waits until nothing is stored on a node only.
pub(crate) async fn relieve(cluster: &Cluster, node: usize) -> Result<(), ClusterError> {
    settle(cluster, node, "hold nothing that nobody else holds").await
}

/// Takes a node and what it has stored away.
pub(crate) fn lose(cluster: &Cluster, node: usize) -> Result<(), ClusterError> {
    cluster.kill(node)?;
    if let Ok(unsynced) = cluster.unsynced() {
        // Nothing that is known of files from before may be undone later.
        unsynced.lose(node, &cluster.disk(node), Loss::Everything)?;
    }
    match std::fs::remove_dir_all(cluster.data(node)) {
        // Not even its name need have been synced.
        Err(error) if error.kind() == io::ErrorKind::NotFound && cluster.unsynced().is_ok() => Ok(()),
        other => Ok(other?),
    }
}

/// Starts a new node in its place, and waits until nobody needs the old one.
pub(crate) async fn replace(cluster: &Cluster, node: usize) -> Result<(), ClusterError> {
    cluster.spawn_new(node)?;
    cluster.ready(node).await?;
    settle(cluster, node, "replace the one that was there").await
}

/// Has nodes decommissioned whose addresses others have, and waits until every shard is whole without them.
async fn settle(cluster: &Cluster, node: usize, what: &'static str) -> Result<(), ClusterError> {
    let begun = Instant::now();
    let mut last = "nobody was asked".to_owned();
    while begun.elapsed() < WHOLE_MAX {
        // Any node will do, one that was not replaced rather.
        let asked = (node + 1) % cluster.nodes();
        match look(cluster, asked).await {
            Ok(None) => return Ok(()),
            Ok(Some(missing)) => last = missing,
            Err(failure) => last = failure.to_string(),
        }
        tokio::time::sleep(LOOK).await;
    }
    Err(ClusterError::NotWhole { node, what, within: WHOLE_MAX, last })
}

/// One look, and one step; answers what is still to come.
async fn look(cluster: &Cluster, asked: usize) -> Result<Option<String>, Failure> {
    let Some(client) = session::connect(cluster.sql(asked)).await else {
        return Ok(Some(format!("node {asked} lets nobody in")));
    };
    let replaced = "SELECT node_id::text, state FROM sharddb.nodes old WHERE state <> 'gone' AND EXISTS
        (SELECT FROM sharddb.nodes new WHERE new.sql_address = old.sql_address AND new.node_id > old.node_id)";
    if let Some(row) = session::within(client.query_opt(replaced, &[])).await? {
        let (id, state): (String, String) = (row.get(0), row.get(1));
        if state != "decommissioning" {
            session::within(client.batch_execute(&format!("ALTER SYSTEM DECOMMISSION NODE {id}"))).await?;
        }
        return Ok(Some(format!("the node of the number {id} is {state}")));
    }
    let wanted = cluster.nodes().min(REPLICAS);
    let partial = format!(
        "SELECT (SELECT count(*) FROM sharddb.shards s WHERE leader IS NULL OR cardinality(learners) > 0
            OR (SELECT count(*) FROM sharddb.nodes n WHERE n.live AND n.node_id = ANY (s.replicas)) < {wanted}),
            (SELECT count(*) FROM sharddb.nodes WHERE live AND meta IS NOT NULL)"
    );
    let row = session::within(client.query_one(&partial, &[])).await?;
    let (shards, members): (i64, i64) = (row.get(0), row.get(1));
    let enough = usize::try_from(members).is_ok_and(|members| members >= wanted);
    if shards == 0 && enough {
        return Ok(None);
    }
    Ok(Some(format!("{shards} shards lack replicas, the meta group has {members} members that live")))
}
