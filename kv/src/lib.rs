//! The transactional client: routes requests to shards and coordinates transactions.
//!
//! Called by the executor. Speaks to shards through [`Transport`] (a direct call in one process, gRPC between
//! nodes) and to the meta group through [`MetaClient`]. Holds no data of its own besides a cached range map and the
//! write buffers of open transactions.
//!
//! # Life of a transaction
//! 1. [`Client::begin`] makes a [`Txn`]; nothing is sent.
//! 2. [`Txn::get`] and [`Txn::scan`] read at the statement's snapshot, the own buffered writes laid over it.
//! 3. [`Txn::lock`] takes row locks at the shards' leaders; [`Txn::put`] and [`Txn::delete`] only buffer.
//! 4. [`Txn::commit`] sends one request when one shard was written (one-phase commit). Otherwise it prepares every
//!    shard in parallel. Mostly that is all, and the record of the transaction follows in the background. With ranges to
//!    validate (SERIALIZABLE) it fixes the commit timestamp above every answer, validates, and writes the commit record at
//!    the primary's shard before it answers. The intents are resolved in the background.
//!
//! Does not: know tables, rows or SQL; keep locks (shards do); decide timestamps (the oracle does).

mod admin;
mod as_of;
mod buffer;
mod catalog_changes;
mod changes;
mod checksums;
mod client;
mod cluster_client;
mod commit;
mod decision_deferral;
mod deletions;
mod error;
mod export;
mod fan_out;
mod flush;
mod history;
mod in_flight;
mod intent_readers;
mod intents;
mod journal;
mod loads;
mod locks;
mod lost_shards;
mod merge;
mod meta_client;
mod node_lease;
mod node_modulus;
mod notified;
mod one_phase;
mod order;
mod pacer;
mod packed;
mod parallel_commit;
mod pending_split;
mod pipelined_flushes;
mod pipelined_inserts;
mod prepared;
mod rank;
mod read_leases;
mod reads;
mod regions;
mod replicas;
mod resolver;
mod retry;
mod router;
mod row_size;
mod savepoint;
mod scan;
mod scan_spans;
mod sessions;
mod snapshot_reader;
mod snapshots;
mod sorted_runs;
mod span_queue;
mod split;
mod task_attempt;
mod tasks;
mod tiling;
mod transport;
mod two_phase;
mod txn;
mod unique_ids;
mod validation;

pub use buffer::OwnWrites;
pub use catalog_changes::{CatalogChanges, any_change};
pub use checksums::ReplicaChecksum;
pub use client::Client;
pub use cluster_client::ClusterClient;
pub use deletions::Deletion;
pub use error::{Error, Result};
pub use export::{Export, ExportOf};
pub use history::Protection;
pub use intent_readers::IntentReader;
pub use journal::{Journal, JournalKey, Reserved, SHORT_JOURNAL_STEPS, database_journal_span};
pub use locks::{LockedRow, Lookahead, Prefetch, PriorLocks, RowLock, WantedLocks};
pub use lost_shards::{is_partly_in, reachable_parts};
pub use meta_client::{LeaseHolder, MetaClient};
pub use node_lease::SequenceListener;
pub use pacer::Pacer;
pub use packed::PackedKeys;
pub use pending_split::PendingSplit;
pub use pipelined_flushes::PipelinedFlushes;
pub use pipelined_inserts::NewKey;
pub use prepared::{Preparation, Standing};
pub use read_leases::ReadLeases;
pub use regions::Regions;
pub use replicas::CopyProgress;
pub use retry::Attempts;
pub use router::{RangeMap, Route};
pub use row_size::{ROW_BYTES_MAX, check as check_row_size};
pub use savepoint::{Attempt, Savepoint};
pub use scan::{Batch, KeyValue, ScanOptions, Scanner};
pub use sessions::SessionsHost;
pub use snapshot_reader::SnapshotReader;
pub use snapshots::SnapshotPin;
pub use sorted_runs::SortedRuns;
pub use span_queue::{SPANS_AT_ONCE_MAX, SpanQueue};
pub use split::SplitBy;
pub use task_attempt::{TaskAttempt, TaskHost, TaskRegistry};
pub use tasks::{Tasks, can_distribute};
pub use tiling::{Tile, Tiling};
pub use transport::{BoxFuture, Transport};
pub use txn::{Interrupted, Isolation, Txn, TxnOptions};
