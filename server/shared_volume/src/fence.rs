//! Fencing within the file system, which holds even against a primary that is paused between a check and a write.
//!
//! A primary reaches the data directory only through the symbolic link `epochs/N`. Its successor does two things:
//! 1. It replaces the links of all lower epochs by empty files. Every path of an old primary then leads nowhere, and one that comes
//!    late cannot make its link.
//! 2. It replaces the few files that are written in place by copies. What an old primary still has open is then no part of the
//!    volume. Tables are never changed once the manifest names them, so they stay.
//!
//! # Invariants
//! * A primary checks its link after each sync of the log, before it acknowledges. If the link was there, the copy has the write.

use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    sync::Arc,
};

use crate::{
    Result, SharedVolume, failed,
    layout::{EPOCHS, STORE, names, replace, sync},
};

/// Names the machine of a primary that has not stopped in order, where the provider needs that. The primary keeps it locked.
const HOLDER: &str = "HOLDER";

/// Files that a start makes anew.
const DISPENSABLE: [&str; 3] = ["LOCK", "LOG", "BALLAST"];

/// Reads of a file until two in a row agree. An old primary ends the writes that it has begun, and no more.
const READS_MAX: u32 = 16;

/// A primary's access to a shared volume.
#[derive(Clone, Debug)]
pub struct EpochLink {
    directory: PathBuf,
    _holder_lock: Option<Arc<fs::File>>,
}

impl EpochLink {
    /// The data directory. The path must not be resolved.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    pub fn is_fenced(&self) -> bool {
        !self.directory.is_symlink()
    }

    pub(crate) fn held_by(self, machine: &str) -> Result<Self> {
        let root = self.directory.join("..");
        let hold = || {
            replace(&root.join(HOLDER), machine.as_bytes()).and_then(|()| sync(&root))?;
            let file = fs::File::options().write(true).open(root.join(HOLDER))?;
            file.lock().map(|()| file)
        };
        let file = storage::blocking(hold).map_err(failed("write", root.join(HOLDER)))?;
        Ok(Self { directory: self.directory, _holder_lock: Some(Arc::new(file)) })
    }

    /// Tells the successor that this machine need not be cut off.
    pub fn release(&self) {
        // It is not found if this machine is fenced, or has never set it.
        if let Err(error) = fs::remove_file(self.directory.join("..").join(HOLDER))
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(%error, "could not release the shared volume: its next primary may cut this machine off");
        }
    }
}

impl SharedVolume {
    /// The highest epoch that has been on the storage, if it is `at_least` that, or else a lower number.
    pub fn stored_epoch(&self, at_least: u64) -> u64 {
        let exists = |epoch: &u64| self.link(*epoch).symlink_metadata().is_ok();
        (at_least.max(1)..).take_while(exists).last().unwrap_or(0)
    }

    fn link(&self, epoch: u64) -> PathBuf {
        self.root.join(EPOCHS).join(epoch.to_string())
    }

    /// The machine of a primary that may still run. Once its lock is free, its process has ended and the file system has settled
    /// what it wrote.
    pub(crate) fn live_holder(&self) -> Result<Option<String>> {
        let path = self.root.join(HOLDER);
        let read = fs::File::open(&path).and_then(|file| match file.try_lock_shared() {
            Ok(()) => Ok(None),
            Err(_) => io::read_to_string(file).map(Some),
        });
        match read {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read.map_err(failed("read", path)),
        }
    }

    pub(crate) fn take_over(&self, epoch: u64) -> Result<EpochLink> {
        let directory = self.link(epoch);
        let take = || {
            for link in (1..epoch).map(|lower| self.link(lower)).filter(|link| !link.is_file()) {
                replace(&link, &[])?;
            }
            symlink(Path::new("..").join(STORE), &directory)?;
            sync(&self.root.join(EPOCHS))?;
            ["", "data", "raft"].into_iter().try_for_each(|part| renew(&directory.join(part)))
        };
        storage::blocking(take).map_err(failed("take over", &directory))?;
        Ok(EpochLink { directory, _holder_lock: None })
    }
}

/// Takes the files of a directory away from whoever has them open for writing.
fn renew(directory: &Path) -> io::Result<()> {
    let names = names(directory)?;
    let (dispensable, kept): (Vec<_>, Vec<_>) = names
        .iter()
        .partition(|name| DISPENSABLE.contains(&name.as_str()) || name.ends_with(".new") || name.ends_with(".dbtmp"));
    dispensable.into_iter().try_for_each(|name| fs::remove_file(directory.join(name)))?;
    let last_segment = kept.iter().rfind(|name| name.ends_with(".log"));
    for name in kept.iter().filter(|name| name.starts_with("MANIFEST-")).chain(last_segment) {
        let path = directory.join(name);
        replace(&path, &read_settled(&path)?)?;
    }
    if names.is_empty() { Ok(()) } else { sync(directory) }
}

/// A read beside a write may see a part of it, cut where no crash would cut it.
fn read_settled(path: &Path) -> io::Result<Vec<u8>> {
    let mut content = fs::read(path)?;
    for _ in 1..READS_MAX {
        if std::mem::replace(&mut content, fs::read(path)?) == content {
            return Ok(content);
        }
    }
    Err(io::Error::other(format!("{} keeps changing", path.display())))
}

#[cfg(test)]
mod tests {
    use std::{io::Write, os::unix::fs::MetadataExt};

    use super::*;
    use crate::Descriptor;

    #[test]
    fn an_old_primary_changes_nothing_by_path_or_through_open_files() {
        let root = tempfile::tempdir().unwrap();
        let volume = SharedVolume::format(root.path(), &Descriptor::new("a", 1000).unwrap()).unwrap();
        let old = volume.take_over(1).unwrap();
        let names = ["raft/0000000000000002.log", "data/MANIFEST-000005", "data/000009.sst"];
        let [log, manifest, table] = names.map(|name| {
            fs::create_dir_all(old.directory().join(name).parent().unwrap()).unwrap();
            let mut file = fs::File::create(old.directory().join(name)).unwrap();
            file.write_all(b"acknowledged").map(|()| file).unwrap()
        });

        let new = volume.take_over(3).unwrap();
        [log, manifest].iter_mut().for_each(|file| file.write_all(b" late").unwrap());
        assert!(old.is_fenced() && !new.is_fenced());
        assert!(fs::create_dir_all(old.directory().join("snapshots/1")).is_err());
        assert!(fs::remove_file(old.directory().join(names[2])).is_err());
        assert!(volume.take_over(2).is_err() && !new.is_fenced(), "it was promoted earlier and comes late");
        assert!(names.iter().all(|name| fs::read(new.directory().join(name)).unwrap() == b"acknowledged"));
        assert_eq!(new.directory().join(names[2]).metadata().unwrap().ino(), table.metadata().unwrap().ino());
        assert_eq!([0, 2, 4].map(|at_least| volume.stored_epoch(at_least)), [3, 3, 0]);
    }
}
