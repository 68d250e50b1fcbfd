//! A file that is encrypted as it is written and decrypted as it is read, or neither.

use std::{
    fs,
    io::{self, Read, Write},
    os::unix::fs::FileExt,
    path::PathBuf,
};

use crate::{HEADER_BYTES, Keyring, Keystream};

/// Bytes that one write copies and encrypts.
const WRITE_BYTES_MAX: usize = 256 << 10;

/// Where temporary files go.
#[derive(Clone, Debug)]
pub struct SpillDirectory {
    pub path: PathBuf,
    /// Whether each is encrypted, under a key that is never stored.
    pub is_encrypted: bool,
}

impl SpillDirectory {
    /// A new file without a name.
    pub fn create(&self) -> io::Result<File> {
        let keystream = self.is_encrypted.then(|| Box::new(Keystream::ephemeral()));
        Ok(File { keystream, ..File::plain(tempfile::tempfile_in(&self.path)?) })
    }
}

/// Writes append. Reads have a position of their own, which begins at 0.
pub struct File {
    inner: fs::File,
    keystream: Option<Box<Keystream>>,
    header_bytes: u64,
    written: u64,
    position: u64,
}

impl File {
    fn plain(inner: fs::File) -> Self {
        Self { inner, keystream: None, header_bytes: 0, written: 0, position: 0 }
    }

    pub(crate) fn begin(mut inner: fs::File, keyring: Option<&Keyring>) -> io::Result<Self> {
        let Some(keyring) = keyring else { return Ok(Self::plain(inner)) };
        let header = keyring.new_header();
        inner.write_all(&header)?;
        Self::with_header(inner, keyring, &header)
    }

    pub(crate) fn resume(mut inner: fs::File, keyring: Option<&Keyring>) -> io::Result<Self> {
        let Some(keyring) = keyring else { return Ok(Self::plain(inner)) };
        let mut header = [0; HEADER_BYTES];
        inner.read_exact(&mut header)?;
        Self::with_header(inner, keyring, &header)
    }

    /// Has writes go on behind what the file holds. It must have been opened for appending.
    pub(crate) fn at_end(mut self) -> io::Result<Self> {
        self.written = self.inner.metadata()?.len().saturating_sub(self.header_bytes);
        Ok(self)
    }

    fn with_header(inner: fs::File, keyring: &Keyring, header: &[u8]) -> io::Result<Self> {
        let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the encryption header is damaged");
        let keystream = Some(Box::new(keyring.keystream(header).ok_or_else(damaged)?));
        Ok(Self { inner, keystream, header_bytes: HEADER_BYTES as u64, written: 0, position: 0 })
    }

    /// Has the next read begin at an offset of the content.
    pub fn read_from(&mut self, offset: u64) -> &mut Self {
        self.position = offset;
        self
    }

    pub fn sync_all(&self) -> io::Result<()> {
        self.inner.sync_all()
    }
}

impl Read for File {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read_at(buffer, self.header_bytes.saturating_add(self.position))?;
        self.keystream.iter().for_each(|keystream| keystream.apply(self.position, &mut buffer[..count]));
        self.position += count as u64;
        Ok(count)
    }
}

impl Write for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(keystream) = &self.keystream else { return self.inner.write(bytes) };
        let mut encrypted = bytes[..bytes.len().min(WRITE_BYTES_MAX)].to_vec();
        keystream.apply(self.written, &mut encrypted);
        let count = self.inner.write(&encrypted)?;
        self.written += count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
