//! Rows as keys and values: scanning a table, index entries, and writing rows with their constraints.
//!
//! Below statements and above `kv`: used by DML, DDL, COPY and the point get. Works on datums in table order.

mod cooperative;
mod disclosure;
mod entries;
mod exclusion;
mod expand;
mod filling;
mod guard;
mod journal;
mod latest;
mod messages;
mod out_of_line;
mod overlap;
mod own_storage;
mod references;
mod row_ids;
mod scan;
mod sections;
mod unique;
mod waiting;
mod writer;

pub use cooperative::yield_point;
pub use disclosure::Readable;
pub use entries::{Entry, IndexPlan, PartDecoder, index_plans, is_unchanged};
pub(crate) use exclusion::Exclusion;
pub use expand::{
    expand, expand_beside, expand_locked, expand_seen, read_expanded, take_batch, try_expand_seen, unread_bytes,
};
pub use filling::{Filling, Sink};
pub use guard::admits;
pub(crate) use guard::key_values;
pub use journal::{Recorder, journal_of};
pub use latest::{Latest, forward, has_left_partition, lock_latest, lock_same_row, share_snapshot_version};
pub use messages::{check_violation, duplicated, hidden_row, null_value, outside_partition};
pub(crate) use messages::{describe_entry, describe_key, detailed};
pub use out_of_line::StoredRow;
pub use own_storage::{LOADED_MIN, OwnStorage};
pub use references::ForeignKey;
pub use row_ids::{new_row_id, new_row_ids, row_id_beside_writes};
pub use scan::{TableScanner, decode_table, encode_table, row_spans, spans_from, wire_span};
pub use sections::Histograms;
pub(crate) use sections::blocks_of;
pub use unique::{CLAIM, Conflict, ConflictSearch};
pub use waiting::{WaitingEntries, WaitingEntry};
pub use writer::{NewRow, RowChange, TableWriter, WriteEnv};
