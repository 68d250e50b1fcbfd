//! Rows as keys and values: scanning a table, index entries, and writing rows with their constraints.
//!
//! Below statements and above `kv`: used by DML, DDL, COPY and the keyed path. Works on datums in table order.

mod cooperative;
mod disclosure;
mod entries;
mod exclusion;
mod guard;
mod latest;
mod messages;
mod own_storage;
mod references;
mod scan;
mod waiting;
mod writer;

pub(crate) use cooperative::yield_point;
pub(crate) use disclosure::Readable;
pub(crate) use entries::{Entry, IndexPlan, PartDecoder, index_plans};
pub(crate) use exclusion::Exclusion;
pub(crate) use guard::{admits, key_values};
pub(crate) use latest::{Latest, forward, has_left_partition, lock_latest};
pub(crate) use messages::{describe_entry, detailed, duplicated, hidden_row, outside_partition};
pub(crate) use own_storage::{Filling, LOADED_MIN, OwnStorage};
pub(crate) use references::ForeignKey;
pub(crate) use scan::{TableScanner, wire_span};
pub(crate) use waiting::{WaitingEntries, WaitingEntry};
pub(crate) use writer::{NewRow, RowChange, TableWriter, WriteEnv, new_row_id};
