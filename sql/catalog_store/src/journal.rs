//! What the entries of a transaction's [journal](kv::Journal) say. They are protobuf messages, and part of the disk format.

use bytes::Bytes;
use prost::{Message, Oneof};
use sql_error::{SqlError, SqlResult, SqlState};

/// One step of a transaction.
#[derive(Clone, PartialEq, Message)]
pub struct Entry {
    /// The transaction's number, as rows have it for `xmin`; 0 in a change of the catalog.
    #[prost(fixed32, tag = "1")]
    pub xid: u32,
    #[prost(oneof = "Step", tags = "2, 3, 4, 5, 6, 7, 8")]
    pub step: Option<Step>,
}

#[derive(Clone, PartialEq, Oneof)]
pub enum Step {
    #[prost(message, tag = "2")]
    Insert(Row),
    /// The new row.
    #[prost(message, tag = "3")]
    Update(Row),
    /// The replica identity that a row had before the update at the next step. Apart from it, so that both may be of the largest size.
    #[prost(message, tag = "4")]
    Former(Row),
    /// The row's replica identity.
    #[prost(message, tag = "5")]
    Delete(Row),
    #[prost(message, tag = "6")]
    Truncate(Truncate),
    #[prost(message, tag = "7")]
    Message(LogicalMessage),
    #[prost(message, tag = "8")]
    Catalog(CatalogStep),
}

#[derive(Clone, PartialEq, Message)]
pub struct Row {
    #[prost(uint32, tag = "1")]
    pub table: u32,
    /// As `catalog::row` encodes it, with all values inline.
    #[prost(bytes = "bytes", tag = "2")]
    pub value: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub struct Truncate {
    #[prost(uint32, repeated, tag = "1")]
    pub tables: Vec<u32>,
    #[prost(bool, tag = "2")]
    pub cascades: bool,
    #[prost(bool, tag = "3")]
    pub restarts_identity: bool,
}

/// `pg_logical_emit_message`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct LogicalMessage {
    #[prost(bool, tag = "1")]
    pub is_transactional: bool,
    /// What the function has answered.
    #[prost(uint64, tag = "2")]
    pub lsn: u64,
    #[prost(string, tag = "3")]
    pub prefix: String,
    #[prost(bytes = "bytes", tag = "4")]
    pub content: Bytes,
}

/// What a DDL statement has changed of the objects by which later steps are read.
#[derive(Clone, PartialEq, Message)]
pub struct CatalogStep {
    /// As [`encode`](crate::encode) writes them.
    #[prost(bytes = "bytes", repeated, tag = "1")]
    pub descriptors: Vec<Bytes>,
    #[prost(uint32, repeated, tag = "2")]
    pub removed: Vec<u32>,
}

impl Entry {
    /// The stored form of a step.
    pub fn stored(xid: u32, step: Step) -> Bytes {
        Self { xid, step: Some(step) }.encode_to_vec().into()
    }

    /// The transaction's number and the step.
    pub fn read(stored: Bytes) -> SqlResult<(u32, Step)> {
        let entry = Self::decode(stored).map_err(|_| damaged())?;
        Ok((entry.xid, entry.step.ok_or_else(damaged)?))
    }
}

/// XX001 for a journal that no transaction has written so.
pub fn damaged() -> SqlError {
    SqlError::new(SqlState::DataCorrupted, "an entry of the change feed's journal cannot be read")
}
