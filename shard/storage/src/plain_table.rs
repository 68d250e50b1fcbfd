//! Files of entries that any engine reads: a mark, then lengths and bytes, one entry after the other.

use std::{
    io::{self, BufWriter, Read, Write},
    path::Path,
};

use encryption::Encryption;

use crate::{Cursor, Entry, Error, Result};

/// What such a file begins with, and no table of `RocksDB`: there a zero comes first, or soon after the length of a
/// compressed block.
const MARK: [u8; 8] = *b"entries\n";

/// Takes entries from where the cursor is on until they have `bytes_max` bytes. Answers whether there are more.
pub fn gather(cursor: &mut dyn Cursor, bytes_max: u64) -> Result<(Vec<Entry>, bool)> {
    let (mut entries, mut bytes, mut more) = (Vec::new(), 0, true);
    while more && bytes < bytes_max {
        let (key, value) = (cursor.key().to_vec(), cursor.value().to_vec());
        bytes += (key.len() + value.len()) as u64;
        entries.push((key, value));
        more = cursor.next()?;
    }
    Ok((entries, more))
}

/// Gathers entries and writes them. Answers whether there are more.
pub(crate) fn write_from(
    cursor: &mut dyn Cursor,
    file: &Path,
    bytes_max: u64,
    encryption: &Encryption,
) -> Result<bool> {
    let (entries, more) = gather(cursor, bytes_max)?;
    write(&entries, file, encryption).map(|()| more)
}

/// Writes entries to a new, durable file.
pub fn write(entries: &[Entry], file: &Path, encryption: &Encryption) -> Result<()> {
    let written = || {
        let mut out = BufWriter::new(encryption.create(file)?);
        out.write_all(&MARK)?;
        entries.iter().flat_map(|(key, value)| [key, value]).try_for_each(|part| put(&mut out, part))?;
        out.into_inner().map_err(io::IntoInnerError::into_error)?.sync_all()
    };
    written().map_err(|source| Error::Io { action: "write a table", source })
}

fn put(out: &mut impl Write, part: &[u8]) -> io::Result<()> {
    out.write_all(&(part.len() as u64).to_le_bytes())?;
    out.write_all(part)
}

/// Whether a file is one of these.
pub fn is_plain(file: &Path, encryption: &Encryption) -> Result<bool> {
    let mut beginning = Vec::new();
    let read = encryption.open(file).and_then(|file| file.take(MARK.len() as u64).read_to_end(&mut beginning));
    read.map_err(|source| Error::Io { action: "read a table", source })?;
    Ok(beginning == MARK)
}

/// Reads all entries back.
pub fn read(file: &Path, encryption: &Encryption) -> Result<Vec<Entry>> {
    let bytes = encryption.read(file).map_err(|source| Error::Io { action: "read a table", source })?;
    let damaged = || Error::Corrupt(format!("the table {} is cut off", file.display()));
    let mut rest = bytes.strip_prefix(&MARK).ok_or_else(damaged)?;
    let mut entries = Vec::new();
    while !rest.is_empty() {
        let entry = take(&mut rest).zip(take(&mut rest));
        entries.push(entry.ok_or_else(damaged)?);
    }
    Ok(entries)
}

fn take(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let (length, behind) = rest.split_first_chunk::<8>()?;
    let (part, behind) = behind.split_at_checked(usize::try_from(u64::from_le_bytes(*length)).ok()?)?;
    *rest = behind;
    Some(part.to_vec())
}
