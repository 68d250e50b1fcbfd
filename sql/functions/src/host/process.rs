//! The part of [`Host`](super::Host) for the process.

use catalog::{IndexId, TableDescriptor};
use sql_error::{SqlError, SqlResult};
use types::Oid;

/// The server process: its other sessions, counters, configuration and clock.
pub trait Process {
    /// Sends a cancel or terminate request to another session (`pg_cancel_backend`, `pg_terminate_backend`).
    fn signal(&self, backend_pid: i32, terminate: bool) -> bool;
    /// Forgets what the statements of a role, of a database, or one of them have cost; 0 stands for all
    /// (`pg_stat_statements_reset`).
    fn forget_statements(&self, role: Oid, database: Oid, statement: i64) {
        let _ = (role, database, statement);
    }
    /// The shard that holds a key, as far as this node knows (`sharddb_shard_of`).
    fn shard_of(&self, key: &[u8]) -> Option<u64> {
        let _ = key;
        None
    }
    /// The region of this node (`sharddb_region`).
    fn region(&self) -> Option<String> {
        None
    }
    /// Serial round trips that the session has waited for so far (`sharddb_round_trips`).
    fn round_trips(&self) -> u64 {
        0
    }
    /// Counts how a table or an index is used.
    fn count_use(&self, relation: Oid, what: RelationUse, count: u64) {
        let _ = (relation, what, count);
    }
    /// Forgets these counts in the session's database (`pg_stat_reset`).
    fn forget_uses(&self) {}
    /// Counts rows that the open transaction has changed, under their table's change key.
    fn count_changes(&self, key: Oid, what: RelationUse, count: u64) {
        let _ = (key, what, count);
    }
    /// Notes that the open transaction stores a row count that covers the changes counted so far, and, if `analyzed`, statistics of
    /// the columns.
    fn reset_changes(&self, key: Oid, analyzed: bool) {
        let _ = (key, analyzed);
    }
    /// Bytes of an index in the session's database, for the statement that began at this time. The primary index holds the rows.
    fn index_bytes(&self, table: &TableDescriptor, index: IndexId, statement: i64) -> SqlResult<u64> {
        let _ = (table, index, statement);
        Err(SqlError::unsupported("sizes of relations without storage"))
    }
    /// Bytes of all tables and indexes of a database.
    fn database_bytes(&self, database: Oid, statement: i64) -> SqlResult<u64> {
        let _ = (database, statement);
        Err(SqlError::unsupported("sizes of databases without storage"))
    }
    /// Reads again what is read from files (`pg_reload_conf`).
    fn reload(&self) {}
    /// The role that another session of this process logged in as; `None` if there is no such session.
    fn session_role(&self, backend_pid: i32) -> Option<Oid> {
        let _ = backend_pid;
        None
    }
    /// Process ids of the sessions for whose locks a session waits; 0 stands for a prepared transaction (`pg_blocking_pids`).
    fn blockers(&self, backend_pid: i32) -> Vec<i32> {
        let _ = backend_pid;
        Vec::new()
    }
    /// What the clock says: microseconds since 1970-01-01 UTC (`clock_timestamp`).
    fn clock_time(&self) -> Option<i64> {
        None
    }
    /// When the process began: microseconds since 1970-01-01 UTC (`pg_postmaster_start_time`).
    fn process_start(&self) -> Option<i64> {
        None
    }
    /// When the configuration files were last read: microseconds since 1970-01-01 UTC (`pg_conf_load_time`).
    fn configuration_time(&self) -> Option<i64> {
        None
    }
    /// The text of the running statement of the session with this process id, which is on this node (`current_query`).
    fn query_text(&self, backend_pid: i32) -> Option<std::sync::Arc<str>> {
        let _ = backend_pid;
        None
    }
}

/// What is counted of a table or an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelationUse {
    /// Times that it was read.
    Scans,
    /// Rows that were read in it or by it.
    RowsRead,
    /// New rows.
    Inserted,
    /// Changed rows.
    Updated,
    /// Removed rows.
    Deleted,
}
