//! The memory engine of a volume. A flush writes all of it to one file, which a start reads back.
//!
//! ```text
//! image = entry … · 0xff · CRC-32C of everything before, u32 LE
//! entry = column family u8 · key length u32 LE · key · value length u32 LE · value
//! ```

use std::{
    fs::{self, File},
    io::{self, BufReader, BufWriter, Read, Write},
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering::SeqCst},
};

use crc32c::{Crc32cReader, Crc32cWriter};
use encryption::Encryption;
use parking_lot::Mutex;
use storage::{Batch, Cf, Cursor, Engine, Entry, Error, MemoryEngine, Result, Snapshot, Span, blocking};

use crate::{EngineOptions, VolumeEngine, damaged_file, options::with_room};

const IMAGE: &str = "image";
const DRAFT: &str = "image.new";
const END: u8 = 0xff;

/// [`MemoryEngine`] with an image on disk.
pub struct ImageEngine {
    memory: MemoryEngine,
    directory: PathBuf,
    options: EngineOptions,
    /// Bytes of the batches that the image may lack.
    written: AtomicU64,
    flushing: Mutex<()>,
}

impl ImageEngine {
    /// Reads the image of a directory, if there is one.
    pub fn open(path: &Path, options: &EngineOptions) -> Result<Self> {
        fs::create_dir_all(path).map_err(|source| Error::io("create the engine's directory", source))?;
        let (memory, written, flushing) = Default::default();
        let engine = Self { memory, directory: path.to_owned(), options: options.clone(), written, flushing };
        engine.read_image(|cf, entry| engine.memory.write(&Batch::of_entries(cf, [entry])))?;
        Ok(engine)
    }

    fn read_image(&self, take: impl Fn(Cf, Entry) -> Result<()>) -> Result<()> {
        let file = self.directory.join(IMAGE);
        let read = || {
            let mut image = Crc32cReader::new(BufReader::new(self.options.encryption.open(&file)?));
            while let Some(cf) = Cf::ALL.get(usize::from(read_array::<1>(&mut image)?[0])) {
                take(*cf, (read_part(&mut image)?, read_part(&mut image)?)).map_err(io::Error::other)?;
            }
            let is_whole = image.crc32c().to_le_bytes() == read_array(&mut image)?;
            if is_whole { Ok(()) } else { Err(io::Error::from(io::ErrorKind::InvalidData)) }
        };
        read().or_else(|error| match error.kind() {
            io::ErrorKind::NotFound => Ok(()),
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => Err(damaged_file(&file)),
            _ => Err(Error::io("read the image", error)),
        })
    }

    fn write_image(&self, directory: &Path) -> Result<()> {
        let failed = |source| Error::io("write the image", source);
        let (snapshot, draft) = (self.memory.snapshot(), directory.join(DRAFT));
        let mut image = Crc32cWriter::new(BufWriter::new(self.options.encryption.create(&draft).map_err(failed)?));
        for cf in Cf::ALL {
            let mut cursor = snapshot.cursor(cf, &Span::default())?;
            let mut more = cursor.first()?;
            while more {
                let [key, value] = [cursor.key(), cursor.value()].map(|part| (part.len() as u32).to_le_bytes());
                let parts = [&[cf as u8][..], &key, cursor.key(), &value, cursor.value()];
                parts.into_iter().try_for_each(|part| image.write_all(part)).map_err(failed)?;
                more = cursor.next()?;
            }
        }
        let finish = || {
            image.write_all(&[END])?;
            image.write_all(&image.crc32c().to_le_bytes())?;
            image.into_inner().into_inner()?.sync_all()?;
            fs::rename(&draft, directory.join(IMAGE))?;
            File::open(directory)?.sync_all()
        };
        finish().map_err(failed)
    }
}

fn read_array<const N: usize>(image: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    image.read_exact(&mut bytes).map(|()| bytes)
}

/// A damaged length allocates no more than the file holds.
fn read_part(image: &mut impl Read) -> io::Result<Vec<u8>> {
    let (length, mut part) = (u32::from_le_bytes(read_array(image)?), Vec::new());
    image.take(length.into()).read_to_end(&mut part).map(|_| part)
}

impl Engine for ImageEngine {
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        self.memory.get(cf, key)
    }

    fn write(&self, batch: &Batch) -> Result<()> {
        self.memory.write(batch)?;
        self.written.fetch_add((batch.bytes() + batch.len()) as u64, SeqCst);
        Ok(())
    }

    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>> {
        self.memory.cursor(cf, span)
    }

    fn first_version(&self, version_key: &[u8]) -> Result<Option<Entry>> {
        self.memory.first_version(version_key)
    }

    fn first_versions(&self, version_keys: &[Vec<u8>]) -> Result<Vec<Option<Entry>>> {
        self.memory.first_versions(version_keys)
    }

    fn snapshot(&self) -> Box<dyn Snapshot> {
        self.memory.snapshot()
    }

    fn flush(&self) -> Result<()> {
        blocking(|| {
            let _one_at_a_time = self.flushing.lock();
            let covered = self.written.load(SeqCst);
            if covered > 0 {
                with_room(self.options.space.as_deref(), self.unflushed_bytes(), || self.write_image(&self.directory))?;
                self.written.fetch_sub(covered, SeqCst);
            }
            Ok(())
        })
    }

    fn checkpoint(&self, directory: &Path) -> Result<()> {
        fs::create_dir(directory).map_err(|source| Error::io("make a checkpoint", source))?;
        self.write_image(directory)
    }

    fn encryption(&self) -> Encryption {
        self.options.encryption.clone()
    }

    fn approximate_size(&self, cf: Cf, span: &Span) -> u64 {
        self.memory.approximate_size(cf, span)
    }

    fn statistics(&self) -> Vec<(&'static str, u64)> {
        vec![("memtable_bytes", self.unflushed_bytes())]
    }
}

impl VolumeEngine for ImageEngine {
    fn unflushed_bytes(&self) -> u64 {
        self.directory.join(IMAGE).metadata().map_or(0, |image| image.len()) + self.written.load(SeqCst)
    }

    fn files(&self) -> Result<Vec<PathBuf>> {
        Ok(vec![self.directory.join(IMAGE)])
    }

    fn verify(&self, _image: &Path) -> Result<()> {
        self.read_image(|_, _| Ok(()))
    }
}
