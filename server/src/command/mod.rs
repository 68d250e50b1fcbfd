//! Commands that talk to a running cluster: `sharddb node`, `cluster`, `shard` and `rebalance`.
//!
//! They connect to any node as a client does and use the tables of the schema `sharddb` and ALTER SYSTEM.

mod cluster;
mod connection;
mod jobs;
mod nodes;
mod progress;
mod rebalance;
mod shards;
mod table;

pub use cluster::ClusterCommand;
pub(crate) use cluster::ClusterStatus;
pub use connection::CommandError;
pub(crate) use connection::connect;
pub use nodes::NodeCommand;
pub use rebalance::Rebalance;
pub use shards::ShardCommand;
