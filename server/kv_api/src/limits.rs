//! The sizes that calls may have.

use std::time::Duration;

use tonic::Status;

use crate::v1::Entry;

/// Of a key and of an index key.
const KEY_BYTES_MAX: usize = 2048;
const VALUE_BYTES_MAX: usize = 1 << 20;
const INDEX_KEYS_MAX: usize = 32;
/// Entries or keys of a request, and entries of a page.
pub const BATCH_ENTRIES_MAX: usize = 1000;
/// What gRPC clients accept by default.
pub const MESSAGE_BYTES_MAX: usize = 4 << 20;
/// A page ends at the entry that crosses this, and so fits into a message.
pub(crate) const PAGE_BYTES: usize = 2 << 20;
/// Time for a call, and for each message of a stream.
pub(crate) const STEP_TIME_MAX: Duration = Duration::from_secs(30);

fn check(what: &str, count: usize, limit: usize) -> Result<(), Status> {
    if count > limit {
        return Err(Status::invalid_argument(format!("too many {what}: {count}, and the limit is {limit}")));
    }
    Ok(())
}

pub(crate) fn check_key(key: &[u8]) -> Result<(), Status> {
    if key.is_empty() {
        return Err(Status::invalid_argument("a key must not be empty"));
    }
    check("bytes in a key", key.len(), KEY_BYTES_MAX)
}

pub(crate) fn check_batch(entries: usize) -> Result<(), Status> {
    check("entries in a batch", entries, BATCH_ENTRIES_MAX)
}

pub fn check_entry(entry: &Entry) -> Result<(), Status> {
    check("bytes in a value", entry.value.len(), VALUE_BYTES_MAX)?;
    check("index keys", entry.index_keys.len(), INDEX_KEYS_MAX)?;
    entry.index_keys.iter().chain([&entry.key]).try_for_each(|key| check_key(key))
}

pub(crate) async fn in_time<T>(step: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let late = |_| Status::deadline_exceeded(format!("no progress within {STEP_TIME_MAX:?}"));
    tokio::time::timeout(STEP_TIME_MAX, step).await.map_err(late)?
}
