//! Before a node starts again: is it the one that is meant?

use futures::future::join_all;
use rpc::{Security, Timing};

use crate::identity::NodeIdentity;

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
