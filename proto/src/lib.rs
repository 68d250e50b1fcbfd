//! Vocabulary that every crate shares: identifiers, timestamps, SQLSTATEs and wire messages.
//!
//! The messages are generated from `proto/*.proto`. The same types are used for calls inside one
//! process and between nodes, so there is one definition of what crosses a shard's boundary.
//!
//! Does not: contain logic or I/O.

mod entries;
mod error;
mod held_mode;
mod ids;
mod keys;
mod object_lock;
mod sqlstate;
mod timestamp;
mod version;

mod notice;

pub use entries::{NewEntries, NewEntry, ends_of_entries};
pub use error::{ErrorFields, SqlError, SqlResult};
pub use held_mode::{HeldMode, TableMode};
pub use ids::{CatalogVersion, Coordinator, Epoch, NodeId, ShardId, TxnId};
pub use keys::{
    FORWARDING_INDEX, LOCKED_ELSEWHERE, ROWS_INDEX, SYSTEM_STORAGE, after_prefix, cuts_slot, group_at, group_prefix,
    index_id, is_in_table, slot_part, table_id, table_part, table_prefix,
};
pub use notice::{Notice, Severity};
pub use object_lock::{LockedObject, ObjectMode, ObjectModes};
pub use sqlstate::SqlState;
pub use timestamp::Timestamp;
pub use version::ClusterVersion;

/// Requests and answers between the transactional client and a shard, and replicated commands.
pub mod kv {
    #![allow(missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/sharddb.kv.rs"));
}

/// Records of the meta group: range map, nodes, settings.
pub mod meta {
    #![allow(missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/sharddb.meta.rs"));

    impl Node {
        /// The node to which this volume belongs.
        pub fn owner(&self) -> u64 {
            if self.volume_of == 0 { self.id } else { self.volume_of }
        }
    }

    impl RequestRates {
        /// The work that they cause. A write counts for three reads: it is logged and applied on every replica.
        pub fn load(self) -> u64 {
            self.reads + 3 * self.writes
        }
    }
}

/// What Raft itself stores.
pub mod raft {
    #![allow(missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/sharddb.raft.rs"));
}

/// What nodes send each other beside the messages above.
pub mod rpc {
    #![allow(missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/sharddb.rpc.rs"));
}
