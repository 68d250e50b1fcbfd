//! The cluster's brain, a Raft group of its own: range map, nodes, settings, identifiers and the timestamp oracle.
//!
//! Small and slow-changing, so its state is kept in memory ([`Meta`]); each command writes the records it changes. Reads
//! come from memory; timestamps come from a window that was replicated before ([`oracle`]). Nodes ask by
//! [`Meta::call`].
//!
//! Does not: lie on the path of a row (frontends cache the range map); know tables.

mod call;
mod commands;
mod damage;
pub mod deadlock;
mod group;
mod leases;
mod loads;
mod machine;
pub mod oracle;
mod pace;
pub mod placement;
mod ranges;
mod records;
mod registry;
mod remote;
mod replicated;
pub mod salvage;
mod shared_volumes;
mod state;
mod survey;
mod time;
mod timestamps;
mod upgrade;

pub use group::{Clock, Error, GROUP, Meta};
pub use ranges::RangeTable;
pub use records::read_stored;
pub use registry::HEARTBEAT_MS;
pub use remote::{HeartbeatSource, MetaTransport, RELAY_FAN_IN, RemoteMeta, Waits};
pub use replicated::Replicated;
pub use survey::{Reading, Standing, Survey};
