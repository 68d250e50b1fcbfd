//! The catalog: descriptors as transactional rows of a system range, and snapshots of them in memory.
//!
//! # How a change becomes visible
//! DDL transactions commit one at a time, under the lock on the version row, after a check against those before (`rebase`). The
//! version at meta is raised, the version row is set to the new number, and then the transaction commits. Whoever sees the new number reads
//! the descriptors again that have changed since (`changed`). As long as the version row is behind the number (the commit is under way, or its coordinator
//! died), a snapshot is not stable: it may be used, but the version row is looked at again for each statement.
//!
//! Does not: check names or dependencies (`ddl` does); plan.

#![allow(clippy::disallowed_methods, reason = "statements tell the time; nothing here is applied by a state machine")]

mod bootstrap;
mod cache;
mod changed;
mod codec;
pub mod credentials;
mod databases;
mod dropped;
mod footprint;
pub mod history;
pub mod jobs;
pub mod journal;
mod keys;
pub mod prepared_catalog;
pub mod prepared_transactions;
pub mod private;
mod rebase;
pub mod records;
pub mod replication;
pub mod reserved_ids;
pub mod sequence;
mod shared;
mod snapshot;
mod store;
#[cfg(test)]
mod stored_names;
pub mod undeleted;

pub(crate) use bootstrap::bootstrap;
pub use bootstrap::public_schema;
pub use cache::Cache;
pub(crate) use cache::encode_version;
pub(crate) use changed::{note, note_on};
pub use codec::{decode, encode};
pub use dropped::{dropped, dropped_entries, dropped_index, dropped_spans, given_up, loading};
pub use footprint::{Footprint, LockClass, changes_only_statistics, defining_oid, descriptor_lock};
pub use keys::{
    advisory_key, analyzer_key, builder_key, building_key, building_span, descriptor_key, descriptor_span, dropped_key,
    dropped_span, mock_secret_key, nothing_key, notification_key, notified_key, parse_building_key,
    parse_descriptor_key, seat_key, sequence_key, sequence_span, type_numbers_key, version_key,
};
pub(crate) use keys::{parse_prepared_key, prepared_key, prepared_span};
pub use private::PrivateCatalog;
pub use rebase::changed_concurrently;
pub use shared::{home_of, is_shared_class, is_system_schema};
pub use snapshot::Snapshot;
pub use store::Store;
use types::Oid;

/// Schema of the system tables.
pub const PG_CATALOG: Oid = Oid(11);
/// Schema `information_schema`.
pub const INFORMATION_SCHEMA: Oid = catalog::system_domains::INFORMATION_SCHEMA;
/// Schema of ShardDB's own system tables.
pub const SHARDDB_SCHEMA: Oid = Oid(13_001);
/// Role `postgres`, which owns what a fresh cluster has.
pub const BOOTSTRAP_ROLE: Oid = Oid(10);
/// Database `postgres`.
pub const POSTGRES_DATABASE: Oid = Oid(5);
/// Schema `public` of the first database.
pub(crate) const PUBLIC_SCHEMA: Oid = Oid(2200);
