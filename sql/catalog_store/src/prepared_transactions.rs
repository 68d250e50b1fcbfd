//! Which transactions are prepared and wait for their end, anywhere in the cluster: a row for each identifier.
//!
//! # Order
//! The row is written before the transaction is prepared (`kv::Preparation::finish`), and deleted after it has ended. So none can
//! wait that nobody finds. A row that is left over from a failure in between names a transaction that has ended, and counts as
//! none.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures::future::try_join_all;
use kv::Standing;
use prost::Message;
use proto::kv::PreparedTxn;
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{prepared_catalog::CatalogChange, sequence::lock_position};

/// Transactions that may wait at once; `max_prepared_transactions` shows it. Each keeps rows locked.
const PREPARED_MAX: usize = 1000;
/// Identifiers are shorter than this, as in PostgreSQL.
const GID_BYTES: usize = 200;
/// Versions of the rows: without and with changes of the catalog. Part of the disk format.
const FORMAT: u8 = 1;
const FORMAT_WITH_CATALOG: u8 = 2;

/// A prepared transaction as its row tells it.
#[derive(Clone, Debug, PartialEq)]
pub struct Entry {
    pub gid: String,
    pub database: Oid,
    /// Who has prepared it.
    pub owner: Oid,
    /// When: microseconds since 1970.
    pub prepared: i64,
    /// As SQL numbers transactions.
    pub number: u64,
    /// What it has changed in the catalog, if it has.
    pub change: Option<CatalogChange>,
    pub txn: PreparedTxn,
}

impl Entry {
    fn encode(&self) -> SqlResult<Bytes> {
        let mut row = BytesMut::new();
        row.put_u8(if self.change.is_some() { FORMAT_WITH_CATALOG } else { FORMAT });
        row.put_u32(self.database.0);
        row.put_u32(self.owner.0);
        row.put_i64(self.prepared);
        row.put_u64(self.number);
        if let Some(change) = &self.change {
            let change = serde_json::to_vec(change)
                .map_err(|error| SqlError::internal(format!("a change of the catalog cannot be encoded: {error}")))?;
            row.put_u32(u32::try_from(change.len()).unwrap_or(u32::MAX));
            row.put_slice(&change);
        }
        row.put_slice(&self.txn.encode_to_vec());
        Ok(row.freeze())
    }

    fn decode(gid: &str, mut row: &[u8]) -> SqlResult<Self> {
        let mut read = || {
            let format = row.try_get_u8().ok()?;
            [FORMAT, FORMAT_WITH_CATALOG].contains(&format).then_some(())?;
            let (database, owner) = (Oid(row.try_get_u32().ok()?), Oid(row.try_get_u32().ok()?));
            let (prepared, number) = (row.try_get_i64().ok()?, row.try_get_u64().ok()?);
            let mut change = None;
            if format == FORMAT_WITH_CATALOG {
                let length = row.try_get_u32().ok()? as usize;
                let (encoded, rest) = row.split_at_checked(length)?;
                (change, row) = (Some(serde_json::from_slice(encoded).ok()?), rest);
            }
            let txn = PreparedTxn::decode(row).ok()?;
            Some(Self { gid: gid.to_owned(), database, owner, prepared, number, change, txn })
        };
        read().ok_or_else(|| SqlError::new(SqlState::DataCorrupted, "the row of a prepared transaction is damaged"))
    }
}

/// Whether a transaction can have this identifier.
pub fn check_gid(gid: &str) -> SqlResult<()> {
    if gid.len() < GID_BYTES {
        return Ok(());
    }
    Err(SqlError::new(SqlState::InvalidParameterValue, format!("transaction identifier \"{gid}\" is too long")))
}

/// Writes down a transaction that is about to be prepared.
#[boxed::future]
pub async fn register(client: &kv::Client, entry: &Entry) -> SqlResult<()> {
    let is_full = count_rows(client).await? >= PREPARED_MAX;
    let key = crate::prepared_key(&entry.gid);
    let mut txn = client.begin(kv::TxnOptions::default());
    if let Some(row) = lock_position(&mut txn, &key).await?
        && client.standing(&Entry::decode(&entry.gid, &row)?.txn).await? != Standing::Ended
    {
        let message = format!("transaction identifier \"{}\" is already in use", entry.gid);
        return Err(SqlError::new(SqlState::DuplicateObject, message));
    }
    if is_full {
        let message = "maximum number of prepared transactions reached";
        return Err(SqlError::new(SqlState::OutOfMemory, message)
            .with_hint(format!("There may be {PREPARED_MAX} at once. Commit or roll back some of them.")));
    }
    txn.put(key, entry.encode()?);
    txn.commit().await?;
    Ok(())
}

/// Ends a prepared transaction, if that is allowed. Whoever else wants to waits, and finds it gone.
pub async fn end(
    client: &kv::Client,
    gid: &str,
    commit: bool,
    allows: impl FnOnce(&Entry) -> SqlResult<()>,
) -> SqlResult<()> {
    let key = crate::prepared_key(gid);
    let mut txn = client.begin(kv::TxnOptions::default());
    let row = lock_position(&mut txn, &key).await?;
    let entry = row.map(|row| Entry::decode(gid, &row)).transpose()?;
    let standing = match &entry {
        Some(entry) => client.standing(&entry.txn).await?,
        None => Standing::Ended,
    };
    let Some(entry) = entry.filter(|_| standing == Standing::Prepared) else {
        let message = format!("prepared transaction with identifier \"{gid}\" does not exist");
        return Err(SqlError::new(SqlState::UndefinedObject, message));
    };
    allows(&entry)?;
    match &entry.change {
        Some(change) if commit => change.commit(client, &entry.txn).await?,
        None if commit => client.commit_prepared(&entry.txn, None).await?,
        _ => client.roll_back_prepared(&entry.txn).await?,
    }
    txn.delete(key);
    // The transaction has ended, so no error may suggest that it has not.
    if let Err(error) = txn.commit().await {
        tracing::debug!(%error, "the row of a prepared transaction is left over");
    }
    Ok(())
}

/// Answers how many rows there are. If they reach their bound, those that are left over are removed first.
async fn count_rows(client: &kv::Client) -> SqlResult<usize> {
    let entries = rows(client).await?;
    if entries.len() < PREPARED_MAX {
        return Ok(entries.len());
    }
    let standings = try_join_all(entries.iter().map(|entry| client.standing(&entry.txn))).await?;
    let mut count = entries.len();
    for (entry, _) in entries.iter().zip(standings).filter(|(_, standing)| *standing == Standing::Ended) {
        let (key, mut txn) = (crate::prepared_key(&entry.gid), client.begin(kv::TxnOptions::default()));
        let now = lock_position(&mut txn, &key).await?.map(|row| Entry::decode(&entry.gid, &row)).transpose()?;
        if now.as_ref() == Some(entry) {
            txn.delete(key);
            count -= 1;
        }
        txn.commit().await?;
    }
    Ok(count)
}

/// Every transaction that waits for its end, the oldest first.
#[boxed::future]
pub async fn all(client: &kv::Client) -> SqlResult<Vec<Entry>> {
    let entries = rows(client).await?;
    let standings = try_join_all(entries.iter().map(|entry| client.standing(&entry.txn))).await?;
    let waiting = entries.into_iter().zip(standings).filter(|(_, standing)| *standing == Standing::Prepared);
    let mut waiting: Vec<Entry> = waiting.map(|(entry, _)| entry).collect();
    waiting.sort_by_key(|entry| entry.prepared);
    Ok(waiting)
}

/// What transactions that wait for their end have changed in the catalog, with their identifiers.
#[boxed::future]
pub async fn catalog_changes(client: &kv::Client) -> SqlResult<Vec<(String, CatalogChange)>> {
    let mut changes = Vec::new();
    for entry in rows(client).await? {
        if let Some(change) = entry.change
            && client.standing(&entry.txn).await? != Standing::Ended
        {
            changes.push((entry.gid, change));
        }
    }
    Ok(changes)
}

/// 55P03 for something that a prepared transaction has changed.
pub fn not_available(name: &str, gid: &str) -> SqlError {
    SqlError::new(SqlState::LockNotAvailable, format!("could not obtain lock on relation \"{name}\""))
        .with_detail(format!("The prepared transaction \"{gid}\" has changed it."))
}

async fn rows(client: &kv::Client) -> SqlResult<Vec<Entry>> {
    let (start, end) = crate::prepared_span();
    let mut txn = client.begin(kv::TxnOptions { read_only: true, ..kv::TxnOptions::default() });
    let rows = txn.scan_all(start, end).await?;
    let damaged = || SqlError::new(SqlState::DataCorrupted, "the key of a prepared transaction is damaged");
    let entry = |(key, value): &kv::KeyValue| Entry::decode(crate::parse_prepared_key(key).ok_or_else(damaged)?, value);
    rows.iter().map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_read_back_or_refused() {
        let txn = PreparedTxn { txn: 7, primary: Bytes::from_static(b"key"), spans: Vec::new() };
        let (gid, database, owner) = ("a b".to_owned(), Oid(5), Oid(10));
        let entry = Entry { gid, database, owner, prepared: 77, number: 1 << 40, change: None, txn };
        let changed = Entry { change: Some(CatalogChange::default()), ..entry.clone() };
        for entry in [entry, changed] {
            let row = entry.encode().expect("it can be written");
            assert_eq!(Entry::decode("a b", &row), Ok(entry));
            assert!(Entry::decode("a b", &row[..20]).is_err() && Entry::decode("a b", b"").is_err());
        }
    }

    #[test]
    fn identifiers_have_a_bound() {
        assert!(check_gid(&"x".repeat(199)).is_ok() && check_gid(&"x".repeat(200)).is_err());
    }
}
