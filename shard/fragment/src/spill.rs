//! DataFusion's spill files, encrypted where the volume is. The files and their limits stay DataFusion's own.

use std::{
    io::{self, Write},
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

/// A runtime that spills to a directory, or else to the system's place for temporary files.
pub(crate) fn runtime(directory: Option<&SpillDirectory>) -> Result<Arc<RuntimeEnv>> {
    let mut disk = DiskManagerBuilder::default();
    if let Some(directory) = directory {
        disk.set_mode(DiskManagerMode::Directories(vec![directory.path.clone()]));
        if directory.is_encrypted {
            disk = DiskManagerBuilder::default().with_temp_file_factory(Arc::new(Encrypting(Arc::new(disk.build()?))));
        }
    }
    RuntimeEnvBuilder::new().with_disk_manager_builder(disk).build_arc()
}

struct Encrypting(Arc<DiskManager>);

impl TempFileFactory for Encrypting {
    fn create_temp_file(&self, description: &str) -> Result<Arc<dyn SpillFile>> {
        let (inner, keystream) = (self.0.create_tmp_file(description)?, Arc::new(Keystream::ephemeral()));
        Ok(Arc::new(Encrypted { inner, keystream, written: Arc::default() }))
    }
}

/// A file, or its writer.
struct Encrypted<T> {
    inner: T,
    keystream: Arc<Keystream>,
    written: Arc<AtomicU64>,
}

impl SpillFile for Encrypted<Arc<dyn SpillFile>> {
    fn size(&self) -> Option<u64> {
        self.inner.size()
    }

    fn read_stream(&self) -> Result<BoxStream<'static, Result<Bytes>>> {
        let (keystream, mut offset) = (Arc::clone(&self.keystream), 0);
        let decrypt = move |part: Bytes| {
            let mut part = Vec::from(part);
            keystream.apply(offset, &mut part);
            offset += part.len() as u64;
            part.into()
        };
        Ok(self.inner.read_stream()?.map_ok(decrypt).boxed())
    }

    fn open_writer(&self) -> Result<Box<dyn SpillWriter>> {
        let (keystream, written) = (Arc::clone(&self.keystream), Arc::clone(&self.written));
        Ok(Box::new(Encrypted { inner: self.inner.open_writer()?, keystream, written }))
    }
}

impl Write for Encrypted<Box<dyn SpillWriter>> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut encrypted = bytes.to_vec();
        self.keystream.apply(self.written.fetch_add(bytes.len() as u64, Ordering::Relaxed), &mut encrypted);
        self.inner.write_all(&encrypted).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl SpillWriter for Encrypted<Box<dyn SpillWriter>> {
    fn finish(&mut self) -> Result<()> {
        self.inner.finish()
    }
}
