//! The files of a volume's columnar caches. Each holds some columns of one segment, and is written once.
//!
//! They are never synced, and may be deleted or damaged at any time: whoever refers to a column keeps its hash, and rebuilds it from
//! the rows if that does not match. A file is removed soon after its last handle, or else at the next start.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Read},
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use encryption::Encryption;
use parking_lot::Mutex;
use storage::DiskSpace;
use xxhash_rust::xxh3::xxh3_64;

/// A file counts as whole blocks of this size, with one more for its header and its inode.
const BLOCK_BYTES: u64 = 4096;

/// Where a volume keeps columns.
pub struct ColumnarDisk {
    /// Used for nothing else.
    pub directory: PathBuf,
    pub bytes_max: u64,
    /// Columns take none of the room that the volume is short of.
    pub space: Option<Arc<DiskSpace>>,
}

pub(crate) struct ColumnFiles {
    encryption: Encryption,
    disk: OnceLock<ColumnarDisk>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    used: BTreeSet<u64>,
    /// Numbers and sizes of files to remove.
    unused: Vec<(u64, u64)>,
    /// Of both.
    bytes: u64,
    last_number: u64,
    /// The size of the last file that found no room or could not be written, until one is.
    refused: Option<u64>,
}

/// Keeps a file from being removed.
pub(super) struct ColumnFile {
    files: Arc<ColumnFiles>,
    pub(super) number: u64,
    pub(super) bytes: u64,
}

/// Where a column is.
pub(super) struct Extent {
    pub(super) file: Arc<ColumnFile>,
    pub(super) offset: u64,
    pub(super) length: u32,
    pub(super) hash: u64,
}

impl ColumnFiles {
    pub(crate) fn new(encryption: Encryption) -> Arc<Self> {
        Arc::new(Self { encryption, disk: OnceLock::new(), state: Mutex::default() })
    }

    /// Takes a directory into use, once the replicas have read their manifests, and removes the files that none has named.
    pub(super) fn attach(&self, disk: ColumnarDisk) {
        for entry in fs::read_dir(&disk.directory).into_iter().flatten().flatten() {
            let number = entry.file_name().to_str().and_then(|name| name.parse().ok());
            if let Some(number) = number.filter(|number| !self.state.lock().used.contains(number)) {
                disk.remove(number);
            }
        }
        self.disk.get_or_init(|| disk);
    }

    pub(super) fn bytes(&self) -> u64 {
        self.state.lock().bytes
    }

    /// Whether another file is likely to fit.
    pub(super) fn has_room(&self) -> bool {
        let state = self.state.lock();
        self.disk.get().is_some_and(|disk| disk.has_room(state.bytes, state.refused.unwrap_or(BLOCK_BYTES)))
    }

    /// Whether files have to go: the bound was lowered, or the volume needs their room.
    pub(super) fn is_exceeded(&self) -> bool {
        let bytes = self.bytes();
        let is_short = |disk: &ColumnarDisk| disk.space.as_ref().is_some_and(|space| space.is_short());
        bytes > 0 && self.disk.get().is_none_or(|disk| bytes > disk.bytes_max || is_short(disk))
    }

    /// A handle of a file that a manifest names.
    pub(super) fn adopt(self: &Arc<Self>, number: u64, bytes: u64) -> Arc<ColumnFile> {
        self.handle(&mut self.state.lock(), number, bytes)
    }

    fn handle(self: &Arc<Self>, state: &mut State, number: u64, bytes: u64) -> Arc<ColumnFile> {
        state.used.insert(number);
        state.bytes += bytes;
        state.last_number = state.last_number.max(number);
        Arc::new(ColumnFile { files: Arc::clone(self), number, bytes })
    }

    /// Writes columns to a new file, if that is possible.
    pub(super) fn write(self: &Arc<Self>, columns: &[Vec<u8>]) -> Option<Vec<Extent>> {
        let (disk, content) = (self.disk.get()?, columns.concat());
        let bytes = u64::from(u32::try_from(content.len()).ok()?).next_multiple_of(BLOCK_BYTES) + BLOCK_BYTES;
        let mut state = self.state.lock();
        if !disk.has_room(state.bytes, bytes) {
            state.refused = Some(bytes);
            return None;
        }
        let number = state.last_number + 1;
        let file = self.handle(&mut state, number, bytes);
        drop(state);
        let write = || self.encryption.write(&disk.path(number), &content);
        let written = write().or_else(|_| {
            // The directory may be missing, and another scan may make it at the same time.
            let _made = fs::create_dir(&disk.directory);
            write()
        });
        if let Err(error) = written {
            if self.state.lock().refused.replace(bytes).is_none() {
                tracing::warn!(%error, "could not write a file of the columnar cache");
            }
            return None;
        }
        self.state.lock().refused = None;
        let mut end = 0;
        let extent = |column: &Vec<u8>| {
            let offset = end;
            end += column.len() as u64;
            Extent { file: Arc::clone(&file), offset, length: column.len() as u32, hash: xxh3_64(column) }
        };
        Some(columns.iter().map(extent).collect())
    }

    pub(super) fn remove_unused(&self) {
        let unused = std::mem::take(&mut self.state.lock().unused);
        for (number, bytes) in unused {
            self.disk.get().into_iter().for_each(|disk| disk.remove(number));
            self.state.lock().bytes -= bytes;
        }
    }
}

impl ColumnarDisk {
    fn path(&self, number: u64) -> PathBuf {
        self.directory.join(number.to_string())
    }

    fn has_room(&self, used: u64, bytes: u64) -> bool {
        let has_plenty = |space: &Arc<DiskSpace>| !space.is_short() && space.room() > space.reserve() + bytes;
        used + bytes <= self.bytes_max && self.space.as_ref().is_none_or(has_plenty)
    }

    fn remove(&self, number: u64) {
        if let Err(error) = storage::blocking(|| fs::remove_file(self.path(number)))
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(%error, number, "could not remove a file of the columnar cache");
        }
    }
}

impl Drop for ColumnFile {
    fn drop(&mut self) {
        let mut state = self.files.state.lock();
        state.used.remove(&self.number);
        state.unused.push((self.number, self.bytes));
    }
}

impl Extent {
    pub(super) fn read(&self) -> io::Result<Vec<u8>> {
        let files = &self.file.files;
        let path = files.disk.get().ok_or(io::ErrorKind::NotFound)?.path(self.file.number);
        let mut bytes = vec![0; self.length as usize];
        files.encryption.open(&path)?.read_from(self.offset).read_exact(&mut bytes)?;
        if xxh3_64(&bytes) == self.hash { Ok(bytes) } else { Err(io::ErrorKind::InvalidData.into()) }
    }
}
