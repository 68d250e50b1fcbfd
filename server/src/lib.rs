//! The server as a library: what the `sharddb` binary runs, and what tests run in their own process.
//!
//! [`Volume`] puts the layers below SQL together: engine, Raft log, meta group, shards and the transactional client.
//! [`Instance`] runs one for each data directory, and adds the SQL engine and the listeners.
//!
//! # Life of a process
//! 1. [`Config::read`] decides the settings; [`DataDirectory::open`] locks the directory and checks its format.
//! 2. The file NODE says which node of which cluster this is; a new one founds a cluster or joins one.
//! 3. Each volume replays its Raft log; then the catalog is opened and clients are served.
//! 4. A signal stops it in order: clients, then HTTP, then storage. The process ends when all its volumes have failed.
//!    It starts itself again to replace a damaged one.

mod cert;
mod claimed;
mod clock;
mod cluster;
mod command;
mod config;
mod demo;
mod directory;
mod extent;
mod http;
mod identity;
mod index_verification;
mod instance;
mod integrity;
mod key;
mod local;
mod monitoring;
mod recover;
mod setup;
mod shared;
mod space;
mod system;
mod time_zones;
mod volume;
mod volume_command;
mod volumes;

pub use cert::Cert;
pub use claimed::VolumesError;
pub use cluster::{DoubleError, JoinError, TokenError};
pub use command::{
    BackupCommand, Bench, Check, ClusterCommand, CommandError, DebugCommand, Import, KvCommand, NodeCommand, Rebalance,
    Restore, ShardCommand,
};
pub use config::{Config, ConfigError, Flags, Role, StorageConfig};
pub use demo::{Demo, DemoError};
pub use directory::{DataDirectory, DirectoryError};
pub use identity::IdentityError;
pub use instance::{Instance, InstanceError};
pub use key::KeyCommand;
pub use monitoring::{LogFormat, LogOptions, Logs, TraceOptions, Traces};
pub use recover::{Recover, RecoverError};
pub use setup::SetupError;
pub use system::{end_with, raise_file_limit};
pub use time_zones::load_time_zones;
pub use volume::{StartError, Volume};
pub use volume_command::VolumeCommand;
