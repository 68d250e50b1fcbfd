//! The data directory: made, locked against a second process, and checked to be of a known format.

use std::{
    fs::{self, File, OpenOptions, TryLockError},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
    sync::Arc,
};

use proto::ClusterVersion;
use storage::DiskSpace;

/// What the file FORMAT holds at a cluster version. It rises with the version, so a binary refuses a directory that may hold
/// what it cannot read.
const fn format_of(version: ClusterVersion) -> u32 {
    version.0 + 1
}

const FORMAT_MIN: u32 = format_of(ClusterVersion::OLDEST);
const FORMAT_MAX: u32 = format_of(ClusterVersion::NEWEST);

const FORMAT_FILE: &str = "FORMAT";
const LOCK_FILE: &str = "LOCK";
const TEMPORARY_DIRECTORY: &str = "tmp";

/// Why a directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// Files.
    #[error("could not {action} \"{}\": {source}", path.display())]
    Io {
        /// What was tried.
        action: &'static str,
        /// With what.
        path: PathBuf,
        /// Why it failed.
        #[source]
        source: io::Error,
    },
    /// Another process has it.
    #[error(
        "the data directory \"{}\" is in use by another sharddb process{}; stop that one first, or choose another \
         directory with --data",
        path.display(),
        process(holder)
    )]
    InUse {
        /// The directory.
        path: PathBuf,
        /// Process id of the other, as far as known.
        holder: String,
    },
    /// Not a directory of ours.
    #[error(
        "\"{}\" is not empty and not a ShardDB data directory; choose an empty or new directory with --data",
        path.display()
    )]
    Foreign {
        /// The directory.
        path: PathBuf,
    },
    /// A format this program does not know.
    #[error(
        "the data directory \"{}\" has format {found:?}, this sharddb knows formats {FORMAT_MIN} to {FORMAT_MAX}; use the version \
         of sharddb that wrote it, or a newer one",
        path.display()
    )]
    Format {
        /// The directory.
        path: PathBuf,
        /// What its FORMAT file holds.
        found: String,
    },
}

fn process(holder: &str) -> String {
    if holder.is_empty() { String::new() } else { format!(" (process {holder})") }
}

/// A data directory that belongs to this process for as long as this lives.
#[derive(Debug)]
pub struct DataDirectory {
    path: PathBuf,
    version: ClusterVersion,
    space: Arc<DiskSpace>,
    /// Holds the lock.
    _lock: File,
}

impl DataDirectory {
    /// Takes possession of a directory, which is made if there is none.
    pub fn open(path: &Path) -> Result<Self, DirectoryError> {
        make(path).map_err(|source| io("create the data directory", path, source))?;
        let lock = lock(path)?;
        let version = check_format(path)?;
        let space = Arc::new(DiskSpace::open(path).map_err(|source| io("measure the disk of", path, source))?);
        if let Err(error) = close_to_others(path) {
            tracing::warn!(path = %path.display(), %error, "others may read the data directory");
        }
        Ok(Self { path: path.to_owned(), version, space, _lock: lock })
    }

    /// A place for temporary files, without those of earlier processes.
    pub(crate) fn temporary(&self) -> Result<PathBuf, DirectoryError> {
        let path = self.path.join(TEMPORARY_DIRECTORY);
        match fs::remove_dir_all(&path) {
            Err(source) if source.kind() != io::ErrorKind::NotFound => return Err(io("empty", &path, source)),
            _ => {}
        }
        fs::create_dir(&path).map_err(|source| io("create", &path, source))?;
        Ok(path)
    }

    /// The cluster version that it was at when it was opened.
    pub(crate) fn version(&self) -> ClusterVersion {
        self.version
    }

    /// The space on its disk.
    pub(crate) fn space(&self) -> &Arc<DiskSpace> {
        &self.space
    }

    /// Where it is.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

fn io(action: &'static str, path: &Path, source: io::Error) -> DirectoryError {
    DirectoryError::Io { action, path: path.to_owned(), source }
}

/// Rows and verifiers of passwords are for the server's user.
const PRIVATE: u32 = 0o700;
/// What a group may have besides: reading, for backups.
const SHARED: u32 = 0o750;

/// Takes away what others may do in a directory that was there before.
fn close_to_others(path: &Path) -> io::Result<()> {
    let mode = fs::metadata(path)?.permissions().mode() & 0o777;
    if mode & !SHARED == 0 { Ok(()) } else { fs::set_permissions(path, fs::Permissions::from_mode(mode & SHARED)) }
}

/// Makes a directory, and those it is in, so that they survive a power failure.
fn make(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    if path.is_dir() {
        // A start that was cut short may have made it. Whoever else did may not let this process read the parent.
        let _ = File::open(parent).and_then(|parent| parent.sync_all());
        return Ok(());
    }
    make(parent)?;
    match fs::DirBuilder::new().mode(PRIVATE).create(path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    File::open(parent)?.sync_all()
}

/// Locks the directory. The lock file stays behind: removing it would let two processes lock two files of one name.
fn lock(directory: &Path) -> Result<File, DirectoryError> {
    let path = directory.join(LOCK_FILE);
    let file = OpenOptions::new().create(true).truncate(false).read(true).write(true).open(&path);
    let mut file = file.map_err(|source| io("open the lock file", &path, source))?;
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            let holder = fs::read_to_string(&path).unwrap_or_default().trim().to_owned();
            return Err(DirectoryError::InUse { path: directory.to_owned(), holder });
        }
        Err(TryLockError::Error(source)) => return Err(io("lock", &path, source)),
    }
    let written = file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id()));
    match written {
        // The process id only serves a message.
        Err(source) if source.kind() != io::ErrorKind::StorageFull => Err(io("write the lock file", &path, source)),
        _ => Ok(file),
    }
}

/// Checks the FORMAT file, which an empty directory gets now.
fn check_format(directory: &Path) -> Result<ClusterVersion, DirectoryError> {
    let path = directory.join(FORMAT_FILE);
    match fs::read(&path) {
        Ok(found) => {
            let found = String::from_utf8_lossy(&found).trim().to_owned();
            let mut known = (ClusterVersion::OLDEST.0..=ClusterVersion::NEWEST.0).map(ClusterVersion);
            let version = known.find(|version| format_of(*version).to_string() == found);
            version.ok_or_else(|| DirectoryError::Format { path: directory.to_owned(), found })
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            if !is_empty(directory)? {
                return Err(DirectoryError::Foreign { path: directory.to_owned() });
            }
            // It may yet join a cluster of any version.
            record_version(directory, ClusterVersion::OLDEST).map_err(|source| io("write", &path, source))?;
            Ok(ClusterVersion::OLDEST)
        }
        Err(source) => Err(io("read", &path, source)),
    }
}

/// Writes the FORMAT file for a cluster version.
pub(crate) fn record_version(directory: &Path, version: ClusterVersion) -> io::Result<()> {
    write_whole(directory, FORMAT_FILE, &format!("{}\n", format_of(version)))
}

/// Whether there is nothing but what a start that was cut short left behind.
fn is_empty(directory: &Path) -> Result<bool, DirectoryError> {
    let read = |source| io("read the data directory", directory, source);
    for entry in fs::read_dir(directory).map_err(read)? {
        let name = entry.map_err(read)?.file_name();
        if name != LOCK_FILE && name != temporary(FORMAT_FILE).as_str() && name != "lost+found" {
            return Ok(false);
        }
    }
    Ok(true)
}

fn temporary(name: &str) -> String {
    format!("{name}.new")
}

/// Writes a file of the directory so that it is there whole or not at all, and survives a power failure.
pub(crate) fn write_whole(directory: &Path, name: &str, content: &str) -> io::Result<()> {
    write_with_mode(directory, name, content, 0o666)
}

/// The same for a file that only the server's user may read.
pub(crate) fn write_secret(directory: &Path, name: &str, content: &str) -> io::Result<()> {
    write_with_mode(directory, name, content, 0o600)
}

fn write_with_mode(directory: &Path, name: &str, content: &str, mode: u32) -> io::Result<()> {
    let temporary = directory.join(temporary(name));
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(&temporary)?;
    file.write_all(content.as_bytes())?;
    file.sync_all()?;
    fs::rename(&temporary, directory.join(name))?;
    File::open(directory)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_belongs_to_one_at_a_time() {
        let parent = tempfile::tempdir().expect("a temporary directory");
        let path = parent.path().join("new");
        let first = DataDirectory::open(&path).expect("a new directory");
        let error = DataDirectory::open(&path).expect_err("it is in use");
        assert!(error.to_string().contains(&format!("(process {})", std::process::id())), "{error}");
        drop(first);
        DataDirectory::open(&path).expect("it is free again");
    }

    #[test]
    fn other_formats_and_foreign_directories_are_refused() {
        let parent = tempfile::tempdir().expect("a temporary directory");
        for (content, known) in
            [("2\n", true), ("1\n", false), ("4\n", true), ("5\n", true), ("6\n", false), ("", false), ("\u{0}", false)]
        {
            fs::write(parent.path().join(FORMAT_FILE), content).expect("written");
            let opened = DataDirectory::open(parent.path());
            assert_eq!(opened.is_ok(), known, "{content:?}");
            assert!(known || matches!(opened, Err(DirectoryError::Format { .. })));
        }
        let foreign = tempfile::tempdir().expect("a temporary directory");
        fs::write(foreign.path().join("thesis.txt"), "mine").expect("written");
        assert!(matches!(DataDirectory::open(foreign.path()), Err(DirectoryError::Foreign { .. })));
        assert!(!foreign.path().join(FORMAT_FILE).exists());
    }
}
