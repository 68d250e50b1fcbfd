//! Point reads of versions.

use bytes::Bytes;
use proto::{Timestamp, TxnId};
use storage::{Cf, Engine, Error, Result, Span};

use super::key::{decode_version, signer, split_version, version_key};

/// A version: when it was committed and its value, `None` for a deletion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Versioned {
    pub(crate) commit_ts: Timestamp,
    pub(crate) value: Option<Bytes>,
}

/// The newest version at or before `ts`.
pub(crate) fn read_at(engine: &dyn Engine, key: &[u8], ts: Timestamp) -> Result<Option<Versioned>> {
    engine.first_version(&version_key(key, ts))?.map(versioned).transpose()
}

fn versioned((found, stored): (Vec<u8>, Vec<u8>)) -> Result<Versioned> {
    let (_, commit_ts) = split_version(&found).ok_or_else(damaged)?;
    let Some(value) = decode_version(&stored).ok_or_else(damaged)? else {
        return Ok(Versioned { commit_ts, value: None });
    };
    // What stands before the value goes without a copy.
    let before = stored.len() - value.len();
    Ok(Versioned { commit_ts, value: Some(Bytes::from(stored).slice(before..)) })
}

/// The newest version of all.
pub(crate) fn newest(engine: &dyn Engine, key: &[u8]) -> Result<Option<Versioned>> {
    read_at(engine, key, Timestamp::MAX)
}

/// The newest versions of some keys.
pub(crate) fn newest_of(engine: &dyn Engine, keys: &[Bytes]) -> Result<Vec<Option<Versioned>>> {
    let wanted: Vec<Vec<u8>> = keys.iter().map(|key| version_key(key, Timestamp::MAX)).collect();
    engine.first_versions(&wanted)?.into_iter().map(|found| found.map(versioned).transpose()).collect()
}

/// When the version of a key that names this transaction was committed.
pub(crate) fn signed_by(engine: &dyn Engine, key: &[u8], txn: TxnId) -> Result<Option<Timestamp>> {
    let span = Span::new(version_key(key, Timestamp::MAX), version_key(key, Timestamp::ZERO));
    let mut cursor = engine.cursor(Cf::Data, &span)?;
    let mut more = cursor.first()?;
    while more {
        let (found, ts) = split_version(cursor.key()).ok_or_else(damaged)?;
        if found == key && signer(cursor.value()) == Some(txn) {
            return Ok(Some(ts));
        }
        more = cursor.next()?;
    }
    Ok(None)
}

/// A key in the span with a version newer than `since`, if there is one.
pub(crate) fn written_since(engine: &dyn Engine, span: &Span, since: Timestamp) -> Result<Option<Bytes>> {
    let mut cursor = engine.cursor(Cf::Data, span)?;
    let mut more = cursor.first()?;
    while more {
        let (key, ts) = split_version(cursor.key()).ok_or_else(damaged)?;
        if ts > since {
            return Ok(Some(Bytes::copy_from_slice(key)));
        }
        // Older versions of this key are older still.
        let next = version_key(key, Timestamp::ZERO);
        more = cursor.seek(&next)?;
        if more && cursor.key() == next {
            more = cursor.next()?;
        }
    }
    Ok(None)
}

/// At most `limit` deletions in the span that were committed after `since` and no later than `until`.
pub(crate) fn deleted_between(
    engine: &dyn Engine,
    span: &Span,
    (since, until): (Timestamp, Timestamp),
    limit: usize,
) -> Result<Vec<(Bytes, Timestamp)>> {
    let mut cursor = engine.cursor(Cf::Data, span)?;
    let mut found = Vec::new();
    let mut more = cursor.first()?;
    while more && found.len() < limit {
        let (key, ts) = split_version(cursor.key()).ok_or_else(damaged)?;
        if ts <= since && ts > Timestamp::ZERO {
            // Older versions of this key are older still.
            let next = version_key(key, Timestamp::ZERO);
            more = cursor.seek(&next)?;
            continue;
        }
        if ts > since && ts <= until && decode_version(cursor.value()).ok_or_else(damaged)?.is_none() {
            found.push((Bytes::copy_from_slice(key), ts));
        }
        more = cursor.next()?;
    }
    Ok(found)
}

pub(super) fn damaged() -> Error {
    Error::Corrupt("a version has no valid timestamp or tag".to_owned())
}
