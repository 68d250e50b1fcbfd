//! Commands that talk to a running cluster, such as `sharddb node`, `backup` and `bench`.
//!
//! They connect to any node as a client does and use the tables of the schema `sharddb` and SQL statements.

mod backup;
mod bench;
mod bundle;
mod check;
mod cluster;
mod connection;
mod import;
mod jobs;
mod key_value;
mod nodes;
mod progress;
mod rebalance;
mod shards;
mod table;

pub use backup::{BackupCommand, Restore};
pub use bench::Bench;
pub use bundle::DebugCommand;
pub use check::Check;
pub use cluster::ClusterCommand;
pub(crate) use cluster::ClusterStatus;
pub use connection::CommandError;
pub(crate) use connection::{connect, target_of};
pub use import::Import;
pub use key_value::KvCommand;
pub use nodes::NodeCommand;
pub use rebalance::Rebalance;
pub use shards::ShardCommand;
