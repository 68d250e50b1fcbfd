//! What a node knows of the others.

use proto::{ClusterVersion, NodeId, meta::Node};

/// The address book of a node and what its connections tell.
pub trait Peers: Send + Sync + 'static {
    /// The other nodes.
    fn known(&self) -> Vec<u64>;

    /// The incarnation of a node that was heard of last, and whether it can be heard now.
    fn heard_of(&self, node: NodeId) -> Option<(u64, bool)>;

    /// Takes over who belongs to the cluster.
    fn learn(&self, records: Vec<Node>, meta_members: Vec<u64>);

    /// Bytes that are free and bytes there are on the node's disk; zeros where that is not known.
    fn disk(&self) -> (u64, u64);

    /// The part of the last second in which the process had nothing to do; zero where that is not known.
    fn idle_percent(&self) -> u32;

    /// The secret by which nodes without certificates know each other; empty where they need none.
    fn join_token(&self) -> String;

    /// Stores another join token, and uses it from then on.
    fn adopt_join_token(&self, token: &str) -> std::io::Result<()>;

    /// Stores that the cluster has a higher version, and refuses older binaries from then on.
    fn adopt_version(&self, version: ClusterVersion) -> std::io::Result<()>;
}
