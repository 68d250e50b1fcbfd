//! Shared volumes in a directory that every node has mounted already. Their ids are paths.

use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use async_trait::async_trait;
use rustix::fs::{Access, access};

use crate::{
    Descriptor, EpochLink, Error, Result, SharedVolume, VolumeProvider, failed,
    layout::{names, sync},
};

/// Where a volume keeps its snapshots, which share its tables by hard links.
const SNAPSHOTS: &str = "copies";
/// What a snapshot leaves out.
const SKIPPED: [&str; 5] = [SNAPSHOTS, "standby", "BALLAST", "LOG", "lost+found"];
/// Attempts at a snapshot during which no file changes.
const ATTEMPTS_MAX: u32 = 20;
/// Longer than a tick of the clock that stamps files.
const STAMP_TIME: Duration = Duration::from_millis(20);

pub struct Local;

#[async_trait]
impl VolumeProvider for Local {
    async fn create(&self, place: &str, descriptor: &Descriptor) -> Result<String> {
        Ok(SharedVolume::format(Path::new(place), descriptor)?.root.display().to_string())
    }

    async fn attach(&self, id: &str) -> Result<()> {
        let store = SharedVolume::open(Path::new(id))?.store();
        access(&store, Access::READ_OK | Access::WRITE_OK).map_err(|error| failed("write to", &store)(error.into()))
    }

    async fn fence(&self, volume: &SharedVolume, epoch: u64) -> Result<EpochLink> {
        volume.take_over(epoch)
    }

    async fn snapshot(&self, id: &str) -> Result<String> {
        let root = SharedVolume::open(Path::new(id))?.root;
        let snapshots = root.join(SNAPSHOTS);
        let taken =
            fs::create_dir_all(&snapshots).and_then(|()| names(&snapshots)).map_err(failed("use", &snapshots))?;
        let number = taken.iter().filter_map(|name| name.parse::<u64>().ok()).max().unwrap_or(0) + 1;
        let (target, draft) =
            (snapshots.join(number.to_string()), snapshots.join(format!("{:x}.new", rand::random::<u64>())));
        for _ in 0..ATTEMPTS_MAX {
            let copied = storage::blocking(|| copy_unchanged(&root, &draft));
            if matches!(copied, Ok(true)) {
                fs::rename(&draft, &target).and_then(|()| sync(&snapshots)).map_err(failed("write", &target))?;
                return Ok(target.display().to_string());
            }
            let _never_made = fs::remove_dir_all(&draft);
            if let Some(error) = copied.err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
                return Err(failed("copy", root)(error));
            }
        }
        Err(Error::Refused("the volume is written to all the time: pause its writers, or make a backup".to_owned()))
    }

    async fn grow(&self, id: &str, size_gib: u32) -> Result<()> {
        let mut volume = SharedVolume::open(Path::new(id))?;
        match volume.descriptor.size_gib.replace(size_gib) {
            None => Err(Error::Refused("the volume has no size of its own: it grows with its file system".to_owned())),
            Some(before) if before > size_gib => {
                Err(Error::Refused(format!("the volume has {before} GiB, and cannot shrink")))
            }
            Some(_) => volume.save(),
        }
    }
}

/// A file's path below the root, its kind, length and time of change.
type Stamp = (PathBuf, fs::FileType, u64, SystemTime);

/// Directories come before what they hold.
fn stamps(root: &Path, within: &Path) -> io::Result<Vec<Stamp>> {
    let mut found = Vec::new();
    for name in names(&root.join(within))?.iter().filter(|name| !SKIPPED.contains(&name.as_str())) {
        let path = within.join(name);
        let status = root.join(&path).symlink_metadata()?;
        found.push((path.clone(), status.file_type(), status.len(), status.modified()?));
        if status.is_dir() {
            found.extend(stamps(root, &path)?);
        }
    }
    Ok(found)
}

/// Copies a volume, and answers whether it has stayed the same meanwhile.
fn copy_unchanged(root: &Path, target: &Path) -> io::Result<bool> {
    let before = stamps(root, Path::new(""))?;
    std::thread::sleep(STAMP_TIME);
    fs::create_dir(target)?;
    for (path, kind, ..) in &before {
        let (from, to) = (root.join(path), target.join(path));
        match () {
            () if kind.is_dir() => {
                fs::create_dir(&to).and_then(|()| fs::set_permissions(&to, from.metadata()?.permissions()))
            }
            () if kind.is_symlink() => symlink(fs::read_link(from)?, to),
            () if path.extension().is_some_and(|extension| extension == "sst") => fs::hard_link(from, to),
            () => fs::copy(from, to).map(drop),
        }?;
    }
    if stamps(root, Path::new(""))? != before {
        return Ok(false);
    }
    before.iter().try_for_each(|(path, ..)| sync(&target.join(path)))?;
    sync(target).map(|()| true)
}
