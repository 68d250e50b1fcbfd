//! Looks up the values that a fragment's rows store out of line.
//!
//! Such a value never changes, and a visible row that points to it proves that it was written. So any copy in the node's engine is
//! the right one, as a version or as an intent, and in whichever shard. The lookup needs neither the timestamp cache nor the
//! status of a transaction.
//!
//! Does not: ask other nodes. For a value that is not here, the coordinator takes the fragment over.

use bytes::Bytes;
use prost::Message;
use proto::kv;
use storage::{Cf, Error, Result};

use super::above::Values;
use crate::mvcc::ReadView;

/// The value under a key, if the transaction has sent it along or the engine has it.
pub(super) fn find(view: &ReadView, own: &Values, key: &[u8]) -> Result<Option<Bytes>> {
    if let Some(value) = own.get(key) {
        return Ok(value.clone());
    }
    if let Some(value) = view.get(key)? {
        return Ok(Some(value));
    }
    let Some(intent) = view.snapshot().get(Cf::Intents, key)? else { return Ok(None) };
    let intent = kv::Intent::decode(Bytes::from(intent));
    Ok(intent.map_err(|error| Error::Corrupt(format!("an intent is damaged: {error}")))?.value)
}
