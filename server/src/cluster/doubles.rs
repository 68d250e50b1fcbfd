//! Before a node starts again: is it the one that is meant, and as it was left?

use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

use futures::future::join_all;
use proto::rpc::Place;
use rpc::{Nodes, Security, Timing};

use crate::{Volume, identity::NodeIdentity};

/// Why a data directory is not used.
#[derive(Debug, thiserror::Error)]
pub enum DoubleError {
    /// Two processes with one identity would each forget what the other has promised.
    #[error(
        "node {node} is running at {address}: this data directory is a copy of its own, which no second node can use. Start with \
         an empty one and --join"
    )]
    Running {
        /// The node.
        node: u64,
        /// Where it is.
        address: String,
    },
    /// It cannot change its cluster.
    #[error(
        "the data directory belongs to cluster \"{own}\", and the node at {address}, named by --join, to cluster \"{other}\". Start \
         with an empty one to join it"
    )]
    OtherCluster {
        /// The directory's.
        own: String,
        /// The node's.
        other: String,
        /// Where it is.
        address: String,
    },
    /// It would found a cluster in the place of a member; with who calls.
    #[error(
        "{0}, and the data directory is empty. If this node has lost its disk, start it with --join and the address of a node that \
         runs, and decommission its old number. To found a new cluster, stop the old nodes or choose another --rpc-addr"
    )]
    Called(String),
    /// It has done so; with the file that says so.
    #[error(
        "this node has founded a second cluster in the place of a member that had lost its disk. To return to the first, start with an \
         empty data directory and --join. To keep the second, or to read what it was sent, remove \"{}\"",
        .0.display()
    )]
    SecondCluster(PathBuf),
}

/// What other nodes remember of a volume that starts again.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Remembered {
    /// It has started more often than its directory knows.
    pub(crate) has_started_since: bool,
    /// Records that its Raft log has had.
    pub(crate) log_length: u64,
}

/// Asks the other nodes what they have last heard of a volume. Must precede its first connection, which they would remember too.
pub(super) async fn recall(identity: &NodeIdentity, nodes: &Nodes) -> Option<Place> {
    let addresses: BTreeSet<&String> = identity.nodes.iter().map(|known| &known.rpc_addr).collect();
    let others = addresses.into_iter().filter(|address| **address != identity.rpc_addr);
    let answers = join_all(others.map(|address| nodes.exchange(address, Vec::new()))).await;
    let places = answers.into_iter().flatten().flat_map(|answer| answer.places);
    places.filter(|place| place.node == identity.node).reduce(|one, other| {
        let log_length = one.log_length.max(other.log_length);
        Place { log_length, ..std::cmp::max_by_key(one, other, |place| place.incarnation) }
    })
}

/// Refuses a directory whose node runs where it was started last, or whose cluster is not that of the nodes to join. Nodes that
/// do not answer say nothing against it.
pub(crate) async fn refuse_doubles(
    identity: &NodeIdentity,
    rpc_addr: &str,
    join: &[String],
    security: &Security,
    timing: &Timing,
) -> Result<(), DoubleError> {
    let was = Some(&identity.rpc_addr).filter(|was| !was.is_empty() && *was != rpc_addr);
    let asked = was.into_iter().chain(join).filter(|address| *address != rpc_addr);
    let answers = join_all(asked.map(async |address| (address, rpc::identify(address, security, timing).await))).await;
    for (address, answer) in answers {
        let Ok(there) = answer else { continue };
        if there.cluster_id == identity.cluster_id && there.node == identity.node {
            return Err(DoubleError::Running { node: identity.node, address: address.clone() });
        }
        if there.cluster_id != identity.cluster_id && join.contains(address) {
            let own = identity.cluster_id.clone();
            return Err(DoubleError::OtherCluster { own, other: there.cluster_id, address: address.clone() });
        }
    }
    Ok(())
}

/// Stops a node that stands alone once a member calls of which its meta group knows nothing. Its directory is a copy from before
/// that member joined, so it had nobody to ask when it started.
pub(crate) async fn await_forgotten_member(volumes: Vec<Arc<Volume>>) {
    let caller = volumes[0].disk().served.peers.nodes.unknown_caller().await.0;
    // One that has just joined is not in the address book yet, but the meta group has given it its number.
    match volumes[0].meta().nodes().await {
        Ok(all) if all.nodes.iter().flat_map(|report| &report.node).any(|node| node.id == caller) => {}
        Ok(_) => {
            let evidence = format!("node {caller}, which it does not know, has joined since");
            volumes.iter().for_each(|volume| volume.raft().shared_log().fail_as_outdated(&evidence));
        }
        Err(error) => tracing::warn!(node = caller, %error, "could not find out whether a caller is a member"),
    }
}
