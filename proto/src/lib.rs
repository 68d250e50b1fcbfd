//! Vocabulary that every crate shares: identifiers, timestamps and wire messages.
//!
//! The messages are generated from `proto/*.proto`. The same types are used for calls inside one
//! process and between nodes, so there is one definition of what crosses a shard's boundary.
//!
//! Does not: contain logic or I/O.

mod entries;
mod held_mode;
mod ids;
mod keys;
mod object_lock;
mod timestamp;
mod version;

pub use entries::{NewEntries, NewEntry, ends_of_entries};
pub use held_mode::{HeldMode, TableMode};
pub use ids::{CatalogVersion, Coordinator, Epoch, NodeId, ShardId, TxnId};
pub use keys::{
    FORWARDING_INDEX, JOURNAL_INDEX, JOURNAL_STORAGE, LOCKED_ELSEWHERE, ROWS_INDEX, SYSTEM_STORAGE, after_prefix,
    cuts_slot, group_at, group_prefix, index_id, is_bookkeeping, is_in_table, is_journal, slot_part, table_id,
    table_part, table_prefix,
};
pub use object_lock::{LockedObject, ObjectMode, ObjectModes};
pub use timestamp::Timestamp;
pub use version::ClusterVersion;

/// Requests and answers between the transactional client and a shard, and replicated commands.
pub mod kv {
    #![allow(missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/sharddb.kv.rs"));

    /// The [`Header::past_index`] of a read from a node's standby of a shared volume.
    pub const STANDBY_INDEX: u64 = u64::MAX;

    /// The [`Conflict::reason`] of a key that was read and has changed since.
    pub const READ_CONFLICT: &str = "read";
    /// That of a key whose lock was lost.
    pub const LOCK_LOST: &str = "lost";

    impl Request {
        /// Whether it gets no answer from another node.
        pub fn is_one_way(&self) -> bool {
            matches!(&self.body, Some(request::Body::ReleaseLocks(release)) if release.commit_ts != 0)
        }

        /// Whether it may wait for another message to its node to leave with.
        pub fn may_linger(&self) -> bool {
            matches!(&self.body, Some(request::Body::Resolve(resolve)) if resolve.is_deferred)
        }

        /// The same for its answer. Once a transaction is acknowledged, only the rest of its cleanup waits for one.
        pub fn answer_may_linger(&self) -> bool {
            match &self.body {
                Some(request::Body::Decide(decide)) => decide.may_wait,
                Some(request::Body::Resolve(resolve)) => resolve.may_wait,
                _ => false,
            }
        }
    }

    /// Why a node holds a read lease.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ReadLeaseKind {
        /// The table's option `read_leases` asks for it, for readers in other regions.
        Declared,
        /// The node reads the shard often, and nobody writes it.
        Automatic,
    }

    impl ReadLeaseKind {
        pub const ALL: [Self; 2] = [Self::Declared, Self::Automatic];

        /// How long a leader honours it. That is also how long a failed holder or leader can delay a write.
        pub const fn time(self) -> std::time::Duration {
            match self {
                // Renewed with each heartbeat, so one that is lost does no harm.
                Self::Declared => std::time::Duration::from_secs(3),
                // Nobody has asked for it, so it must cost less than an election.
                Self::Automatic => std::time::Duration::from_millis(500),
            }
        }
    }

    impl Range {
        /// Whether read leases of a kind may be out.
        pub fn is_read_leased(&self, kind: ReadLeaseKind) -> bool {
            match kind {
                ReadLeaseKind::Declared => self.read_leased,
                ReadLeaseKind::Automatic => self.automatically_read_leased,
            }
        }

        /// Whether any may be.
        pub fn has_read_leases(&self) -> bool {
            self.read_leased || self.automatically_read_leased
        }
    }

    impl Rank {
        /// The most entries that may be wanted, which bounds the answer.
        pub const WANTED_MAX: u32 = 8192;
    }

    impl Response {
        /// The answer to a request that has no result.
        pub fn done() -> Self {
            Self { body: Some(response::Body::Done(Done {})), ..Self::default() }
        }
    }

    impl request::Body {
        /// What traces call it.
        pub fn name(&self) -> &'static str {
            match self {
                Self::Get(_) => "get",
                Self::Scan(_) | Self::ScanSpans(_) => "scan",
                Self::FindHighWater(_) => "high-water mark",
                Self::Rank(_) => "rank",
                Self::Lock(_) | Self::LockTable(_) | Self::LockObjects(_) => "lock",
                Self::ReleaseLocks(_) => "release locks",
                Self::Commit(_) => "commit",
                Self::Prepare(_) => "prepare",
                Self::WriteIntents(_) | Self::Load(_) => "write",
                Self::Validate(_) => "validate",
                Self::Decide(_) => "decide",
                Self::Resolve(_) => "resolve intents",
                Self::QueryTxn(_) => "query transaction",
                _ => "request",
            }
        }
    }
}

/// Records of the meta group: range map, nodes, settings.
pub mod meta {
    #![allow(missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/sharddb.meta.rs"));

    /// For how long a node may use what it caches after it has asked for a [`Lease`]. Two heartbeats fit in, and DDL waits this long for a
    /// node that has failed.
    pub const NODE_LEASE_TIME: std::time::Duration = std::time::Duration::from_millis(2500);

    /// A wall clock that differs by more than this from the cluster's time is off, and is not used.
    pub const CLOCK_TOLERANCE_MS: u64 = 500;

    pub const SURVIVAL_GOAL: &str = "survival_goal";
    pub const META_LEADER_IN: &str = "meta_leader_in";
    pub const META_REPLICAS_IN: &str = "meta_replicas_in";
    /// The cluster settings that are placement rules.
    pub const POLICY_SETTINGS: [&str; 3] = [SURVIVAL_GOAL, META_LEADER_IN, META_REPLICAS_IN];

    impl Node {
        /// The node to which this volume belongs.
        pub fn owner(&self) -> u64 {
            if self.volume_of == 0 { self.id } else { self.volume_of }
        }

        /// The node that runs this volume: its owner, or the primary of a shared one.
        pub fn host(&self) -> u64 {
            self.shared.as_ref().map_or(self.owner(), |shared| shared.primary)
        }

        /// The oldest version of a cluster that it may join.
        pub fn version_min(&self) -> crate::ClusterVersion {
            match () {
                () if self.gateway => crate::ClusterVersion::GATEWAYS,
                () if self.encrypted || !matches!(&self.engine[..], "" | "rocksdb") => {
                    crate::ClusterVersion::STORAGE_OPTIONS
                }
                () => crate::ClusterVersion::OLDEST,
            }
        }
    }

    impl RequestRates {
        /// A write counts for three reads: it is logged and applied on every replica.
        pub const WRITE_LOAD: u64 = 3;

        /// The work that they cause.
        pub fn load(self) -> u64 {
            self.reads + Self::WRITE_LOAD * self.writes
        }

        /// All of them, in the order of their fields.
        pub fn to_array(self) -> [u64; 5] {
            [self.reads, self.writes, self.prepares, self.decisions, self.lock_waits]
        }

        /// The reverse.
        pub fn from_array([reads, writes, prepares, decisions, lock_waits]: [u64; 5]) -> Self {
            Self { reads, writes, prepares, decisions, lock_waits }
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

/// The cause of a fragment's error if the gateway can read the rows itself instead. The only cause that crosses the network.
pub struct NeedsGateway;
