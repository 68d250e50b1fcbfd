//! Names of the schemas that hold temporary relations, and the process ids that they are made of.

/// What names of schemas with temporary relations begin with; the session's process id follows.
pub const TEMP_SCHEMA_PREFIX: &str = "pg_temp_";

/// Bits of a process id that count the sessions of a node. Those above are the node's: sessions of different nodes have
/// different ones.
pub const SESSION_BITS: u32 = 19;

/// So many of a node's highest process ids are for sessions without a client.
pub const WORKER_IDS: i32 = 1 << 12;

/// The first process id of a node's sessions, less one.
pub fn process_ids_of(node: u64) -> i32 {
    // Node ids begin at 1; 31 bits are left of an id.
    ((node.saturating_sub(1) % (1 << (31 - SESSION_BITS))) << SESSION_BITS) as i32
}
