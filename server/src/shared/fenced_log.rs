//! The Raft log of a shared volume, which acknowledges nothing once its primary is fenced.

use std::{io, path::PathBuf};

use raft::log::{Files, LogError, Medium};
use shared_volume::EpochLink;

/// Files of the log, or one of them. Operations by path fail by themselves after a fence.
pub(crate) struct Fenced<T> {
    pub(crate) inner: T,
    pub(crate) link: EpochLink,
}

impl<T> Fenced<T> {
    fn check(&self) -> io::Result<()> {
        if self.link.is_fenced() { Err(io::Error::other(LogError::Fenced)) } else { Ok(()) }
    }
}

impl<F: Files> Files for Fenced<F> {
    fn list(&self) -> io::Result<Vec<String>> {
        self.inner.list()
    }

    fn open(&self, name: &str, create: bool) -> io::Result<Box<dyn Medium>> {
        Ok(Box::new(Fenced { inner: self.inner.open(name, create)?, link: self.link.clone() }))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.inner.remove(name)
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.inner.sync_directory()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.inner.path(name)
    }
}

impl Medium for Fenced<Box<dyn Medium>> {
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.check().and_then(|()| self.inner.write_at(bytes, offset))
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.inner.read_at(buffer, offset)
    }

    /// The check comes last: a successor that fences later finds what was synced.
    fn sync(&self) -> io::Result<()> {
        self.inner.sync().and_then(|()| self.check())
    }

    fn size(&self) -> io::Result<u64> {
        self.inner.size()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.check().and_then(|()| self.inner.set_len(len))
    }
}
