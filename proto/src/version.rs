//! The cluster version: which commands, messages and stored formats the nodes of a cluster may use.
//!
//! A binary reads everything up to [`ClusterVersion::NEWEST`], and sends or writes only what the cluster's present version
//! allows. The meta group raises that version once every node runs a binary that knows the next one.
//!
//! To add a format: name a constant for it here, with a new version if the newest one has been released, and write the format
//! only where `cluster_version() >= ClusterVersion::THAT`. Readers accept it at once, because nodes hear of a raise at different
//! times. A state machine never asks for the version: the proposer decides.

use std::fmt;

/// A cluster version. It is also the version of the protocol between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterVersion(pub u32);

impl ClusterVersion {
    /// The oldest version that this binary runs at, and that of a cluster that has recorded none.
    pub const OLDEST: Self = Self(1);
    /// The newest version that this binary knows. New clusters start at it.
    pub const NEWEST: Self = Self(4);

    /// Log entries and messages above 64 MiB, and the bulk connection that carries them.
    pub const LARGE_VALUES: Self = Self(2);
    /// Nodes without certificates prove to each other that they hold the cluster's join token.
    pub const JOIN_TOKENS: Self = Self(2);
    /// Rows that store their large values out of line.
    pub const OUT_OF_LINE_VALUES: Self = Self(2);
    /// The request that scans many spans of a shard.
    pub const SCAN_SPANS: Self = Self(2);

    /// Merges, automatic splits, online resharding, read-only shards, placement rules and events.
    pub const SELF_SHARDING: Self = Self(2);

    /// The extensions fuzzystrmatch, intarray, moddatetime and vector.
    pub const MORE_EXTENSIONS: Self = Self(2);

    /// Locks on objects, in place of one lock on the catalog for a whole transaction, and the request for a node's lock waits.
    pub const OBJECT_LOCKS: Self = Self(2);

    /// Row lock modes that announce no write, and probes.
    pub const LOCK_ONLY_MODES: Self = Self(2);

    /// Descriptors that name linguistic collations, and index entries with sort keys.
    pub const LINGUISTIC_COLLATIONS: Self = Self(2);

    /// Descriptors with disabled foreign keys, event triggers or a database's locale. A node of the first release would drop them
    /// when it writes one.
    pub const DESCRIPTOR_OPTIONS: Self = Self(2);

    /// The request that exports versions, and jobs, publications, replication slots and subscriptions.
    pub const EXPORTS: Self = Self(2);

    /// The requests for a node's load history and certificates.
    pub const MONITORING: Self = Self(2);

    /// Nodes that get no replicas.
    pub const GATEWAYS: Self = Self(2);

    /// Fragments that read other fragments, and count(DISTINCT) with a hash set for its state.
    pub const EXCHANGES: Self = Self(2);

    /// Volumes that are encrypted, shared or of another engine than RocksDB, and the replacement of damaged ones.
    pub const STORAGE_OPTIONS: Self = Self(2);

    /// Repairs that wait for verified copies, and members that have lost their files.
    pub const VERIFIED_REPAIR: Self = Self(3);

    /// Recovery from a lost majority, and giving up shards that have no replica left.
    pub const DISASTER_RECOVERY: Self = Self(3);

    /// Jobs and schedules that name their owner.
    pub const JOB_OWNERS: Self = Self(3);

    /// The record of which indexes have been verified against their tables.
    pub const INDEX_CHECKS: Self = Self(3);

    /// Journals of published tables; publications with row filters, column lists or `publish_via_partition_root`.
    pub const JOURNALS: Self = Self(3);

    /// Jobs whose credentials are encrypted, and subscriptions that report what they have received.
    pub const SEALED_CREDENTIALS: Self = Self(3);

    /// Records of the expired rows that could not be deleted.
    pub const UNDELETED_ROWS: Self = Self(3);

    /// Parallel commits that log locks and reads, release their locks when they are acknowledged, and take no timestamp of their own;
    /// commands that carry resolutions.
    pub const STAGED_LOCKS: Self = Self(3);

    /// An oracle that leaves gaps between its timestamps, in which shards commit.
    pub const TIMESTAMP_GAPS: Self = Self(3);

    /// Lock requests that stop after some grants, or count as a read at a snapshot.
    pub const LOCKING_READS: Self = Self(3);

    /// Records of the ids that are reserved for temporary tables, whose descriptors are not stored.
    pub const PRIVATE_CATALOGS: Self = Self(3);

    /// Records of columnar segments, which an older binary would not invalidate, and the command that has followers build them.
    pub const STORED_COLUMNS: Self = Self(3);

    /// Tasks that other nodes run, their data files in backups, and the request for the shards that have not changed.
    pub const TASKS: Self = Self(3);

    /// Privileges on the functions of extensions, and the extensions cube, earthdistance, lo and tsm_system_rows.
    pub const EXTENSION_MEMBERS: Self = Self(3);

    /// NOT ENFORCED, WITHOUT OVERLAPS, the names of NOT NULL constraints, and exclusion constraints on partitioned tables.
    pub const CONSTRAINT_OPTIONS: Self = Self(3);

    /// MAINTAIN, the options INHERIT and SET of memberships, default privileges on large objects, and login triggers.
    pub const NEWER_PRIVILEGES: Self = Self(3);

    /// Fragments that read several shards of a node, or floor a quotient in one step.
    pub const COMBINED_FRAGMENTS: Self = Self(3);

    /// The partial states of aggregates with ORDER BY as buffers of rows.
    pub const BUFFERED_AGGREGATES: Self = Self(3);

    /// Long lists in fragments as arrays, which an older binary would search for each row.
    pub const HASHED_ARRAYS: Self = Self(3);

    /// The type halfvec, indexes with codebooks, and the request that ranks their entries.
    pub const VECTOR_INDEXES: Self = Self(3);

    /// Read replicas, read leases, survival goals, the meta group's rule, and the request for a high-water mark.
    pub const REGIONS: Self = Self(3);

    /// Policies and bodies of routines that record what their names mean. An older node would read them by the present names.
    pub const DEFINITION_NAMES: Self = Self(4);

    /// The request for the oldest notification that a node's listeners have yet to get.
    pub const NOTIFICATION_TAILS: Self = Self(4);

    /// The request for a node's history of active sessions.
    pub const SESSION_HISTORY: Self = Self(4);
    /// Histograms of replicas in the engine.
    pub const STORED_HISTOGRAMS: Self = Self(4);

    /// Leases on what nodes cache, and commits that prove their locks on objects.
    pub const NODE_LEASES: Self = Self(4);

    /// A time that most of the meta group's clocks agree on, and windows of timestamps that are given back.
    pub const CLUSTER_TIME: Self = Self(4);

    /// Intents that are resolved before their transaction's record is decided, and the markers that they leave.
    pub const COMMIT_MARKERS: Self = Self(4);

    /// Tables that share their shards without being colocated. An older node would take them for colocated.
    pub const SHARED_GROUPS: Self = Self(4);

    /// Short read leases on shards without that option, and the mark that they leave in a range.
    pub const AUTOMATIC_READ_LEASES: Self = Self(4);

    /// Timestamps that one node asks for on behalf of others, and the connections that carry them.
    pub const TIMESTAMP_RELAYS: Self = Self(4);

    /// CONNECTION LIMIT of a database, which an older node would neither apply nor keep.
    pub const DATABASE_CONNECTION_LIMITS: Self = Self(4);

    /// A member can have a role from several grantors. An older binary would revoke only one of these grants.
    pub const SEVERAL_GRANTORS: Self = Self(4);

    /// The type sparsevec.
    pub const SPARSE_VECTORS: Self = Self(4);

    /// Entries of vector indexes that begin with ordinary columns, or are of bits, sparse vectors or the L1 distance.
    pub const MORE_VECTOR_INDEXES: Self = Self(4);

    /// Slots with the plugins wal2json and test_decoding, for which every table of a database is journaled.
    pub const TEXT_PLUGINS: Self = Self(4);

    /// The version in a message. A binary from before cluster versions sends none, which reads as 0.
    pub fn from_wire(number: u32) -> Self {
        Self(number).max(Self::OLDEST)
    }
}

impl fmt::Display for ClusterVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
