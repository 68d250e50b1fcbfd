//! The directories of snapshots that are partly fetched. They outlast a lost sender and a restart, so that the fetch can resume.
//!
//! # Invariants
//! * A group has at most one, and at most one task writes to it.
//! * None has the mark of an [installation](super::install): it is handed over before that is written.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::install::{MARK, directories};
use crate::{host::Host, log::GroupId};

/// Those of a host.
#[derive(Default)]
pub(crate) struct Partials(Mutex<BTreeMap<GroupId, Known>>);

#[derive(Clone, Copy)]
struct Known {
    snapshot: u64,
    /// `None` while a task has it.
    idle_since: Option<Instant>,
}

fn path(snapshots: &Path, group: GroupId, snapshot: u64) -> PathBuf {
    snapshots.join(format!("in-{}-{snapshot:016x}", group.0))
}

fn parse(directory: &Path) -> Option<(GroupId, u64)> {
    let (group, snapshot) = directory.file_name()?.to_str()?.strip_prefix("in-")?.split_once('-')?;
    Some((GroupId(group.parse().ok()?), u64::from_str_radix(snapshot, 16).ok()?))
}

pub(super) fn remove(directory: &Path) {
    if let Err(error) = storage::blocking(|| fs::remove_dir_all(directory))
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(%error, directory = %directory.display(), "could not remove what is left of a snapshot");
    }
}

impl Partials {
    /// Takes over what a former process has fetched, and removes what it has captured for others.
    pub(crate) fn recover(&self, snapshots: &Path) -> io::Result<()> {
        let mut unmarked = directories(snapshots)?;
        unmarked.retain(|directory| !directory.join(MARK).exists());
        unmarked.sort();
        for directory in unmarked {
            match parse(&directory).filter(|(group, _)| !self.0.lock().contains_key(group)) {
                Some((group, snapshot)) => {
                    self.0.lock().insert(group, Known { snapshot, idle_since: Some(Instant::now()) });
                }
                None => fs::remove_dir_all(directory)?,
            }
        }
        Ok(())
    }

    /// Removes those that no sender has come back for, and all idle ones from a disk that is short of room.
    pub(crate) fn expire(host: &Host) {
        let is_over = |since: Instant| since.elapsed() >= host.patience() || host.room.is_short();
        let expired: Vec<(GroupId, Known)> =
            host.partials.0.lock().extract_if(.., |_, known| known.idle_since.is_some_and(is_over)).collect();
        for (group, known) in expired {
            remove(&path(&host.surroundings.snapshots, group, known.snapshot));
        }
    }
}

/// A task's hold on the directory of a snapshot, which may not exist yet. Dropping it keeps the directory.
pub(super) struct Partial {
    host: Arc<Host>,
    group: GroupId,
    snapshot: u64,
    pub(super) path: PathBuf,
}

impl Partial {
    /// Removes what the group has of another snapshot.
    pub(super) fn claim(host: &Arc<Host>, group: GroupId, snapshot: u64) -> io::Result<Self> {
        let snapshots = &host.surroundings.snapshots;
        let former = host.partials.0.lock().insert(group, Known { snapshot, idle_since: None });
        match former {
            Some(former) if former.snapshot != snapshot => remove(&path(snapshots, group, former.snapshot)),
            Some(Known { idle_since: None, .. }) => {
                return Err(io::Error::other("the snapshot is being fetched already"));
            }
            Some(_) | None => {}
        }
        Ok(Self { host: Arc::clone(host), group, snapshot, path: path(snapshots, group, snapshot) })
    }

    /// Leaves the directory to the caller.
    pub(super) fn hand_over(self) -> PathBuf {
        let mut partials = self.host.partials.0.lock();
        if partials.get(&self.group).is_some_and(|known| known.snapshot == self.snapshot) {
            partials.remove(&self.group);
        }
        self.path.clone()
    }

    pub(super) fn discard(self) {
        remove(&self.hand_over());
    }
}

impl Drop for Partial {
    fn drop(&mut self) {
        let mut partials = self.host.partials.0.lock();
        if let Some(known) = partials.get_mut(&self.group).filter(|known| known.snapshot == self.snapshot) {
            known.idle_since = Some(Instant::now());
        }
    }
}
