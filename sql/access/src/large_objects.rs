//! Large objects as rows: a row with owner and privileges for each, and its bytes in pages.
//!
//! Everything happens in the transaction that is given. Whoever changes pages locks them first, so that writers of one page wait
//! for each other; a page that is not there reads as zeros as long as a later one is.

use bytes::Bytes;
use catalog::{
    TableDescriptor, key,
    large_object::{BYTES_MAX, OBJECTS, PAGE_BYTES, PAGES, read_acl, store_acl},
    rights::Acl,
    row,
};
use proto::kv::{LockMode, WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

/// Pages that are locked, written or read together.
const PAGES_AT_ONCE: usize = 256;

/// Who owns a large object, and who else may use it.
#[derive(Clone, Debug, PartialEq)]
pub struct Metadata {
    pub owner: Oid,
    pub acl: Option<Acl>,
}

/// The large objects of a database, as a transaction sees them.
pub struct LargeObjects<'t> {
    pub txn: &'t mut kv::Txn,
    pub database: Oid,
    /// The transaction's number.
    pub writer: u32,
    pub lock_timeout_ms: u32,
}

impl LargeObjects<'_> {
    #[boxed::future]
    pub async fn metadata(&mut self, object: Oid) -> SqlResult<Option<Metadata>> {
        let key = self.object_key(object)?;
        let value = self.txn.get(std::slice::from_ref(&key)).await?.swap_remove(0);
        value.map(|value| read_metadata(&value)).transpose()
    }

    /// Makes an empty large object; 23505 if there is one.
    #[boxed::future]
    pub async fn create(&mut self, object: Oid, owner: Oid) -> SqlResult<()> {
        let key = self.object_key(object)?;
        if self.locked(std::slice::from_ref(&key)).await?.swap_remove(0).is_some() {
            let message =
                "duplicate key value violates unique constraint \"pg_largeobject_metadata_oid_index\"".to_owned();
            return Err(SqlError::new(SqlState::UniqueViolation, message)
                .with_detail(format!("Key (oid)=({}) already exists.", object.0)));
        }
        self.put_metadata(object, &Metadata { owner, acl: None })
    }

    /// Gives a large object that is locked or new another owner and other privileges.
    pub fn put_metadata(&mut self, object: Oid, metadata: &Metadata) -> SqlResult<()> {
        let acl = store_acl(metadata.acl.as_ref())?;
        let row = [Datum::Oid(self.database.0), Datum::Oid(object.0), Datum::Oid(metadata.owner.0), acl];
        self.put(&OBJECTS, &row)
    }

    /// The newest metadata, locked against other changes; 42704 if there is no such object.
    #[boxed::future]
    pub async fn locked_metadata(&mut self, object: Oid) -> SqlResult<Metadata> {
        let key = self.object_key(object)?;
        match self.locked(std::slice::from_ref(&key)).await?.swap_remove(0) {
            Some(value) => read_metadata(&value),
            None => Err(missing(object)),
        }
    }

    #[boxed::future]
    pub async fn remove(&mut self, object: Oid) -> SqlResult<()> {
        let key = self.object_key(object)?;
        if self.locked(std::slice::from_ref(&key)).await?.swap_remove(0).is_none() {
            return Err(missing(object));
        }
        self.txn.delete(key);
        self.remove_from(object, 0).await
    }

    /// Its length: the end of its last page.
    #[boxed::future]
    pub async fn length(&mut self, object: Oid) -> SqlResult<i64> {
        let (start, end) = self.pages_from(object, 0)?;
        let options = kv::ScanOptions { reverse: true, batch_rows: 1 };
        let mut scanner = self.txn.scan(start, end, options).await?;
        while let Some(rows) = self.txn.next_batch(&mut scanner).await? {
            if let Some((_, value)) = rows.first() {
                let (page, data) = read_page(value)?;
                return Ok(i64::from(page) * PAGE_BYTES as i64 + data.len() as i64);
            }
        }
        Ok(0)
    }

    /// Up to `length` bytes from a place on.
    #[boxed::future]
    pub async fn read(&mut self, object: Oid, from: i64, length: usize) -> SqlResult<Vec<u8>> {
        let end = self.length(object).await?.min(from.saturating_add(length as i64));
        if end <= from {
            return Ok(Vec::new());
        }
        let mut found = vec![0; (end - from) as usize];
        let (start, stop) = (self.page_key(object, page_of(from))?, self.page_key(object, page_of(end - 1) + 1)?);
        let options = kv::ScanOptions { reverse: false, batch_rows: PAGES_AT_ONCE as u32 };
        let mut scanner = self.txn.scan(start, stop, options).await?;
        while let Some(rows) = self.txn.next_batch(&mut scanner).await? {
            for (_, value) in rows {
                let (page, data) = read_page(&value)?;
                copy_overlap(&mut found, from, &data, i64::from(page) * PAGE_BYTES as i64);
            }
        }
        Ok(found)
    }

    /// Writes bytes at a place, which may lie behind the end.
    #[boxed::future]
    pub async fn write(&mut self, object: Oid, at: i64, data: &[u8]) -> SqlResult<()> {
        if data.is_empty() {
            return Ok(());
        }
        let end = at.checked_add(data.len() as i64).filter(|end| *end <= BYTES_MAX);
        let end = end.ok_or_else(|| {
            let message = format!("invalid large object write request size: {}", data.len());
            SqlError::new(SqlState::InvalidParameterValue, message)
        })?;
        let pages: Vec<i32> = (page_of(at)..=page_of(end - 1)).collect();
        for pages in pages.chunks(PAGES_AT_ONCE) {
            let keys = pages.iter().map(|page| self.page_key(object, *page)).collect::<SqlResult<Vec<_>>>()?;
            for (page, before) in pages.iter().zip(self.locked(&keys).await?) {
                let start = i64::from(*page) * PAGE_BYTES as i64;
                let mut bytes =
                    before.map_or_else(|| Ok(Vec::new()), |value| read_page(&value).map(|(_, data)| data))?;
                let needed = (end - start).min(PAGE_BYTES as i64) as usize;
                bytes.resize(bytes.len().max(needed), 0);
                copy_overlap(&mut bytes, start, data, at);
                self.put_page(object, *page, &bytes)?;
            }
            self.txn.relieve().await?;
        }
        Ok(())
    }

    /// Cuts or lengthens it.
    #[boxed::future]
    pub async fn truncate(&mut self, object: Oid, length: i64) -> SqlResult<()> {
        let (page, rest) = (page_of(length), (length % PAGE_BYTES as i64) as usize);
        let key = self.page_key(object, page)?;
        let before = self.locked(std::slice::from_ref(&key)).await?.swap_remove(0);
        let mut data = before.map_or_else(|| Ok(Vec::new()), |value| read_page(&value).map(|(_, data)| data))?;
        self.remove_from(object, page).await?;
        if rest > 0 {
            data.resize(rest, 0);
            self.put_page(object, page, &data)?;
        }
        Ok(())
    }

    /// Removes pages from one on.
    async fn remove_from(&mut self, object: Oid, page: i32) -> SqlResult<()> {
        let (start, end) = self.pages_from(object, page)?;
        let options = kv::ScanOptions { reverse: false, batch_rows: PAGES_AT_ONCE as u32 };
        let mut scanner = self.txn.scan(start, end, options).await?;
        while let Some(rows) = self.txn.next_batch(&mut scanner).await? {
            let keys: Vec<Bytes> = rows.into_iter().map(|(key, _)| key).collect();
            if !keys.is_empty() {
                self.locked(&keys).await?;
                keys.into_iter().for_each(|key| self.txn.delete(key));
                self.txn.relieve().await?;
            }
        }
        Ok(())
    }

    /// Locks rows and answers their newest values.
    async fn locked(&mut self, keys: &[Bytes]) -> SqlResult<Vec<Option<Bytes>>> {
        let lock = kv::RowLock { mode: LockMode::Update, wait: WaitPolicy::Block, timeout_ms: self.lock_timeout_ms };
        let rows = self.txn.lock(keys, lock).await?;
        if self.txn.isolation() != kv::Isolation::ReadCommitted && rows.iter().any(|row| row.newer_than_snapshot) {
            let message = "could not serialize access due to concurrent update";
            return Err(SqlError::new(SqlState::SerializationFailure, message));
        }
        Ok(rows.into_iter().map(|row| row.value).collect())
    }

    fn put_page(&mut self, object: Oid, page: i32, data: &[u8]) -> SqlResult<()> {
        let ids = [Datum::Oid(self.database.0), Datum::Oid(object.0), Datum::Int4(page)];
        let [database, object, page] = ids;
        self.put(&PAGES, &[database, object, page, Datum::Bytes(data.into())])
    }

    fn put(&mut self, table: &TableDescriptor, row: &[Datum]) -> SqlResult<()> {
        let key = Bytes::from(key::primary_key(table, row, None)?);
        self.txn.put(key, row::encode_row(table, row, self.writer)?.into());
        Ok(())
    }

    fn object_key(&self, object: Oid) -> SqlResult<Bytes> {
        let row = [Datum::Oid(self.database.0), Datum::Oid(object.0), Datum::Null, Datum::Null];
        key::primary_key(&OBJECTS, &row, None).map(Bytes::from)
    }

    fn page_key(&self, object: Oid, page: i32) -> SqlResult<Bytes> {
        let row = [Datum::Oid(self.database.0), Datum::Oid(object.0), Datum::Int4(page), Datum::Null];
        key::primary_key(&PAGES, &row, None).map(Bytes::from)
    }

    /// The keys of an object's pages from one on.
    fn pages_from(&self, object: Oid, page: i32) -> SqlResult<(Bytes, Bytes)> {
        let end = self.page_key(object, i32::MAX)?;
        Ok((self.page_key(object, page)?, proto::after_prefix(&end)))
    }
}

/// Large objects that a role owns or has privileges on, with their databases; in one database, or in all.
#[boxed::future]
pub async fn uses_of_role(txn: &mut kv::Txn, database: Option<Oid>, role: Oid) -> SqlResult<Vec<(Oid, Oid, Metadata)>> {
    let span = match database {
        Some(database) => spans_of_database(database)?.swap_remove(1),
        None => crate::rows::wire_span(key::own_span(OBJECTS.storage_id)),
    };
    let mut scanner = txn.scan(span.start, span.end, kv::ScanOptions::default()).await?;
    let mut found = Vec::new();
    while let Some(rows) = txn.next_batch(&mut scanner).await? {
        for (_, value) in rows {
            let (database, object, metadata) = read_object(&value)?;
            let is_named = metadata.acl.as_ref().is_some_and(|acl| acl.names(role));
            if metadata.owner == role || is_named {
                found.push((database, object, metadata));
            }
        }
    }
    Ok(found)
}

/// Everything that a database has of large objects: pages, then owners and privileges.
pub fn spans_of_database(database: Oid) -> SqlResult<Vec<proto::kv::Span>> {
    let span = |table: &TableDescriptor| {
        let row = vec![Datum::Oid(database.0); table.columns.len() - 1];
        let row: Vec<Datum> = row.into_iter().chain([Datum::Null]).collect();
        let whole = key::primary_key(table, &row, None)?;
        // Storage, index, and the database's column with its marker.
        let start = Bytes::copy_from_slice(&whole[..DATABASE_KEY_BYTES]);
        let end = proto::after_prefix(&start);
        Ok(proto::kv::Span { start, end })
    };
    [&*PAGES, &*OBJECTS].into_iter().map(|table| span(table)).collect()
}

/// Bytes of a key up to and with its first column, an OID.
const DATABASE_KEY_BYTES: usize = 4 + 4 + 1 + 4;

pub fn missing(object: Oid) -> SqlError {
    SqlError::new(SqlState::UndefinedObject, format!("large object {} does not exist", object.0))
}

fn page_of(at: i64) -> i32 {
    i32::try_from(at / PAGE_BYTES as i64).unwrap_or(i32::MAX)
}

/// Copies the part of `from` that lies within `to`; both begin somewhere in the same object.
fn copy_overlap(to: &mut [u8], to_start: i64, from: &[u8], from_start: i64) {
    let start = to_start.max(from_start);
    let end = (to_start + to.len() as i64).min(from_start + from.len() as i64);
    if start < end {
        let place = |begin: i64| (start - begin) as usize..(end - begin) as usize;
        to[place(to_start)].copy_from_slice(&from[place(from_start)]);
    }
}

fn read_metadata(value: &[u8]) -> SqlResult<Metadata> {
    read_object(value).map(|(_, _, metadata)| metadata)
}

/// Database, OID and metadata.
fn read_object(value: &[u8]) -> SqlResult<(Oid, Oid, Metadata)> {
    match row::decode_row(&OBJECTS, value)?.as_slice() {
        [Datum::Oid(database), Datum::Oid(object), Datum::Oid(owner), acl] => {
            Ok((Oid(*database), Oid(*object), Metadata { owner: Oid(*owner), acl: read_acl(acl)? }))
        }
        _ => Err(damaged()),
    }
}

fn read_page(value: &[u8]) -> SqlResult<(i32, Vec<u8>)> {
    match row::decode_row(&PAGES, value)?.as_slice() {
        [_, _, Datum::Int4(page), Datum::Bytes(data)] => Ok((*page, data.to_vec())),
        _ => Err(damaged()),
    }
}

fn damaged() -> SqlError {
    SqlError::new(SqlState::DataCorrupted, "a row of a large object is damaged")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_are_copied_where_two_pieces_meet() {
        let mut page = vec![0; 6];
        copy_overlap(&mut page, 10, b"abcdef", 12);
        assert_eq!(page, b"\0\0abcd");
        copy_overlap(&mut page, 10, b"xyz", 8);
        assert_eq!(page, b"z\0abcd");
        copy_overlap(&mut page, 10, b"far", 100);
        assert_eq!(page, b"z\0abcd");
    }
}
