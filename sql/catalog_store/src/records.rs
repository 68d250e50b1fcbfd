//! Rows of the system range that are not part of the catalog and change without a new version of it: jobs, replication slots
//! and replication origins. Each is a version byte, then JSON.

use bytes::Bytes;
use proto::kv::{LockMode, WaitPolicy};
use serde::{Serialize, de::DeserializeOwned};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::keys;

/// Version of the encoding. Part of the disk format.
const VERSION: u8 = 1;

const EXCLUSIVE: kv::RowLock = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Block, timeout_ms: 0 };

/// A kind of such rows. Its field names are part of the disk format.
pub trait Record: Serialize + DeserializeOwned + Send {
    /// The index id of its keys.
    const KIND: u32;

    /// Unique within the kind, and without a zero byte.
    fn name(&self) -> String;
}

fn decode<R: Record>(value: &[u8]) -> SqlResult<R> {
    let damaged = |why: String| SqlError::new(SqlState::DataCorrupted, format!("a system row cannot be read: {why}"));
    match value.split_first() {
        Some((&VERSION, json)) => serde_json::from_slice(json).map_err(|error| damaged(error.to_string())),
        _ => Err(damaged("its version is unknown".to_owned())),
    }
}

/// The committed record of a name.
pub async fn get<R: Record>(client: &kv::Client, name: &str) -> SqlResult<Option<R>> {
    client.read_latest(keys::record_key(R::KIND, name)).await?.as_deref().map(decode).transpose()
}

/// Every committed record of a kind.
pub async fn all<R: Record>(client: &kv::Client) -> SqlResult<Vec<R>> {
    let (start, end) = keys::span(R::KIND);
    let mut txn = client.begin(kv::TxnOptions { read_only: true, ..kv::TxnOptions::default() });
    let rows = txn.scan_all(start, end).await?;
    txn.rollback().await;
    rows.iter().map(|(_, value)| decode(value)).collect()
}

/// Locks a name, and answers its newest committed record.
pub async fn lock<R: Record>(txn: &mut kv::Txn, name: &str) -> SqlResult<Option<R>> {
    let locked = txn.lock(&[keys::record_key(R::KIND, name)], EXCLUSIVE).await?;
    locked.first().and_then(|row| row.value.as_deref()).map(decode).transpose()
}

/// Writes a record whose name the transaction has locked.
pub fn put<R: Record>(txn: &mut kv::Txn, record: &R) -> SqlResult<()> {
    let mut value = vec![VERSION];
    serde_json::to_writer(&mut value, record).map_err(|error| SqlError::internal(error.to_string()))?;
    txn.put(keys::record_key(R::KIND, &record.name()), Bytes::from(value));
    Ok(())
}

/// Changes, makes or removes the record of a name in a transaction of its own. Answers what it has become.
pub async fn update<R: Record>(
    client: &kv::Client,
    name: &str,
    change: impl FnOnce(Option<R>) -> SqlResult<Option<R>>,
) -> SqlResult<Option<R>> {
    let mut txn = client.begin(kv::TxnOptions::default());
    let changed = change(lock(&mut txn, name).await?)?;
    match &changed {
        Some(record) => put(&mut txn, record)?,
        None => txn.delete(keys::record_key(R::KIND, name)),
    }
    txn.commit().await?;
    Ok(changed)
}

/// Says that this process works on a record, until it is dropped or the process ends.
///
/// It is a lock, and can be lost with its leader. So it only keeps others from starting: what must happen once is checked in
/// the record itself.
pub struct Claim(kv::Txn);

impl Claim {
    /// `None` if another process has it for longer than `wait_ms`.
    pub async fn take<R: Record>(client: &kv::Client, name: &str, wait_ms: u32) -> SqlResult<Option<Self>> {
        let mut txn = client.begin(kv::TxnOptions::default());
        let wait = if wait_ms == 0 { WaitPolicy::Nowait } else { WaitPolicy::Block };
        match txn.lock(&[keys::claim_key(R::KIND, name)], kv::RowLock { wait, timeout_ms: wait_ms, ..EXCLUSIVE }).await
        {
            Ok(_) => Ok(Some(Self(txn))),
            Err(error) => {
                let error = SqlError::from(error);
                if error.state() == SqlState::LockNotAvailable { Ok(None) } else { Err(error) }
            }
        }
    }

    /// Gives it up at once.
    #[boxed::future]
    pub async fn release(self) {
        self.0.rollback().await;
    }
}
