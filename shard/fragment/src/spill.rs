//! DataFusion's spill files, counted for `temp_file_limit` and encrypted where the volume is.

use std::{
    borrow::Cow,
    io::{self, Write},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use datafusion::{
    common::Result,
    execution::{
        SpillFile, SpillWriter, TempFileFactory,
        disk_manager::{DiskManager, DiskManagerBuilder, DiskManagerMode},
        runtime_env::{RuntimeEnv, RuntimeEnvBuilder},
    },
};
use encryption::{Keystream, SpillDirectory};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use governor::TempFileSize;

/// A runtime that spills to a directory, or else to the system's place for temporary files.
pub(crate) fn runtime(directory: Option<&SpillDirectory>) -> Result<Arc<RuntimeEnv>> {
    let mut disk = DiskManagerBuilder::default();
    if let Some(directory) = directory {
        disk.set_mode(DiskManagerMode::Directories(vec![directory.path.clone()]));
    }
    let is_encrypted = directory.is_some_and(|directory| directory.is_encrypted);
    let files = Arc::new(Files { disk: Arc::new(disk.build()?), is_encrypted });
    RuntimeEnvBuilder::new()
        .with_disk_manager_builder(DiskManagerBuilder::default().with_temp_file_factory(files))
        .build_arc()
}

struct Files {
    disk: Arc<DiskManager>,
    is_encrypted: bool,
}

impl TempFileFactory for Files {
    fn create_temp_file(&self, description: &str) -> Result<Arc<dyn SpillFile>> {
        let keystream = self.is_encrypted.then(Keystream::ephemeral);
        let shared = Arc::new(Shared { keystream, written: AtomicU64::new(0), size: TempFileSize::of_current() });
        Ok(Arc::new(Wrapped { inner: self.disk.create_tmp_file(description)?, shared }))
    }
}

/// A file, or its writer.
struct Wrapped<T> {
    inner: T,
    shared: Arc<Shared>,
}

struct Shared {
    keystream: Option<Keystream>,
    written: AtomicU64,
    size: TempFileSize,
}

impl SpillFile for Wrapped<Arc<dyn SpillFile>> {
    fn path(&self) -> Option<&Path> {
        self.inner.path().filter(|_| self.shared.keystream.is_none())
    }

    fn size(&self) -> Option<u64> {
        self.inner.size()
    }

    fn read_stream(&self) -> Result<BoxStream<'static, Result<Bytes>>> {
        let (shared, mut offset) = (Arc::clone(&self.shared), 0);
        let decrypt = move |part: Bytes| {
            let Some(keystream) = &shared.keystream else { return part };
            let mut part = Vec::from(part);
            keystream.apply(offset, &mut part);
            offset += part.len() as u64;
            part.into()
        };
        Ok(self.inner.read_stream()?.map_ok(decrypt).boxed())
    }

    fn open_writer(&self) -> Result<Box<dyn SpillWriter>> {
        Ok(Box::new(Wrapped { inner: self.inner.open_writer()?, shared: Arc::clone(&self.shared) }))
    }
}

impl Write for Wrapped<Box<dyn SpillWriter>> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Shared { keystream, written, size } = &*self.shared;
        size.grow(bytes.len()).map_err(io::Error::other)?;
        let mut stored = Cow::Borrowed(bytes);
        if let Some(keystream) = keystream {
            keystream.apply(written.fetch_add(bytes.len() as u64, Ordering::Relaxed), stored.to_mut());
        }
        self.inner.write_all(&stored).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl SpillWriter for Wrapped<Box<dyn SpillWriter>> {
    fn finish(&mut self) -> Result<()> {
        self.inner.finish()
    }
}
