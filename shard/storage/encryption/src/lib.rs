//! Encryption at rest: of whole files, and of single log entries.
//!
//! A master key from the operator's [`KeyFile`] wraps the data keys of a volume, its [`Keyring`]. Each file, and the log entries of
//! each process, get a key of their own from a data key and a random salt (HKDF-SHA-256), so no counter repeats under one key.
//!
//! Does not: authenticate files. Their checksums find accidents, not tampering.

mod file;
mod key_file;
mod keyring;
mod keystream;

use std::{fs, io, path::Path, sync::Arc};

use bytes::Bytes;
pub use file::{File, SpillDirectory};
pub use key_file::KeyFile;
pub use keyring::{HEADER_BYTES, Keyring};
pub use keystream::Keystream;
use ring::rand::{SecureRandom, SystemRandom};

const KEY_BYTES: usize = 32;
type Key = [u8; KEY_BYTES];

/// Why keys cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    #[error("line {0} of the key file is not a key: 32 bytes in base64, as `sharddb key add` writes them")]
    Malformed(usize),
    #[error("the key file holds no key")]
    Empty,
    #[error("no key of the key file opens the volume's file KEYS")]
    Wrong,
    #[error("the volume has had {0} keys, and takes no more")]
    Exhausted(usize),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// How a volume stores its files: encrypted with a keyring, or by default as they are. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Encryption(Option<Arc<Keyring>>);

impl From<Keyring> for Encryption {
    fn from(keyring: Keyring) -> Self {
        Self(Some(Arc::new(keyring)))
    }
}

impl Encryption {
    pub fn keyring(&self) -> Option<&Arc<Keyring>> {
        self.0.as_ref()
    }

    /// Creates or replaces a file.
    pub fn create(&self, path: &Path) -> io::Result<File> {
        File::begin(fs::File::create(path)?, self.0.as_deref())
    }

    pub fn open(&self, path: &Path) -> io::Result<File> {
        File::resume(fs::File::open(path)?, self.0.as_deref())
    }

    /// Opens a file to read it and to write on at its end. A crash may have cut it short, and then a part of its keystream is used
    /// again: so the content must be the same as the first time.
    pub fn append(&self, path: &Path) -> io::Result<File> {
        File::resume(fs::File::options().read(true).append(true).open(path)?, self.0.as_deref())?.at_end()
    }

    /// As [`fs::write`].
    pub fn write(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        io::Write::write_all(&mut self.create(path)?, content)
    }

    /// As [`fs::read`].
    pub fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let mut content = Vec::new();
        io::Read::read_to_end(&mut self.open(path)?, &mut content)?;
        Ok(content)
    }

    /// A log entry as it is stored.
    #[inline]
    pub fn seal(&self, entry: Bytes) -> Bytes {
        match &self.0 {
            Some(keyring) => keyring.seal(&entry).into(),
            None => entry,
        }
    }

    /// The reverse; `None` if the entry is not authentic.
    #[inline]
    pub fn unseal(&self, stored: Bytes) -> Option<Bytes> {
        match &self.0 {
            Some(keyring) => keyring.unseal(&stored).map(Bytes::from),
            None => Some(stored),
        }
    }
}

fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).expect("the system has a source of randomness");
    bytes
}

#[cfg(test)]
mod tests;
