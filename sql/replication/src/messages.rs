//! `pg_logical_emit_message`.

use access::rows::journal_of;
use bytes::Bytes;
use catalog_store::journal::{Entry, LogicalMessage, Step};
use functions::EvalContext;
use proto::{ClusterVersion, Timestamp};
use sql_error::SqlResult;
use types::Oid;

/// Adds a message to a transaction's journal or, without one, commits it at once. Answers its LSN.
#[boxed::future]
pub async fn emit(
    client: &kv::Client,
    txn: Option<&mut kv::Txn>,
    (database, eval): (Oid, &EvalContext),
    (prefix, content): (String, Bytes),
) -> SqlResult<u64> {
    client.require_version(ClusterVersion::JOURNALS, "pg_logical_emit_message")?;
    let reserved = client.meta().timestamps(2).await?.0.next_multiple_of(2);
    let (lsn, is_transactional) = (crate::feed::of_reserved(Timestamp(reserved)), txn.is_some());
    let message = Step::Message(LogicalMessage { is_transactional, lsn, prefix, content });
    if let Some(txn) = txn {
        journal_of(txn, database, eval).append(None, Entry::stored(eval.writer()?, message));
        txn.relieve().await?;
    } else {
        let mut own = client.begin(kv::TxnOptions::default());
        journal_of(&mut own, database, eval).append(None, Entry::stored(0, message));
        own.commit().await?;
    }
    Ok(lsn)
}
