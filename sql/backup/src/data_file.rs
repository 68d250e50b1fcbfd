//! A data file: versions as the message `Exported`, compressed with Snappy, then encrypted if there is a key.

use bytes::Bytes;
use prost::Message;
use proto::kv::{Exported, Revision};
use sql_error::{SqlError, SqlResult};

use crate::{damaged, encryption::Key, manifest::FileEntry};

pub(crate) fn encode(name: &str, revisions: Vec<Revision>, key: Option<&Key>) -> SqlResult<Bytes> {
    let plain = Exported { revisions, ..Exported::default() }.encode_to_vec();
    let compressed =
        snap::raw::Encoder::new().compress_vec(&plain).map_err(|error| SqlError::internal(error.to_string()))?;
    Ok(match key {
        Some(key) => key.encrypt(name, compressed)?.into(),
        None => compressed.into(),
    })
}

/// Compares a file with what its manifest says of it. That needs no key.
pub(crate) fn check(name: &str, stored: &[u8], entry: &FileEntry) -> SqlResult<()> {
    if stored.len() as u64 != entry.bytes {
        return Err(damaged(name, &format!("it has {} bytes instead of {}", stored.len(), entry.bytes)));
    }
    if crc32c::crc32c(stored) != entry.crc32c {
        return Err(damaged(name, "its checksum does not match"));
    }
    Ok(())
}

/// The versions in a file that was [checked](check).
pub(crate) fn decode(name: &str, stored: &[u8], key: Option<&Key>) -> SqlResult<Vec<Revision>> {
    let decrypted =
        key.map(|key| key.decrypt(name, stored).ok_or_else(|| damaged(name, "it does not decrypt"))).transpose()?;
    let plain = snap::raw::Decoder::new().decompress_vec(decrypted.as_deref().unwrap_or(stored));
    let plain = plain.map_err(|error| damaged(name, &error.to_string()))?;
    Ok(Exported::decode(Bytes::from(plain)).map_err(|error| damaged(name, &error.to_string()))?.revisions)
}
