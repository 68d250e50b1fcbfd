//! What nodes had not synced: lost with their power, or because their disks fail.
//!
//! Nodes load `sharddb-chaos-preload`, which keeps a journal of each disk in memory. What a node wrote and did not sync stays lost to a
//! later loss of power when only its process ends meanwhile.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::Command,
};

use chaos_journal::{
    ASIDE_VARIABLE, CONTROL, JOURNAL_VARIABLE, Loss, ROOT_VARIABLE, Restored, control::Failing, restore,
};
use parking_lot::Mutex;
use tempfile::TempDir;

use crate::{cluster::Cluster, nemesis::Step};

/// A file system in memory, for journals: they must be neither slow nor lost with a process.
const MEMORY: &str = "/dev/shm";
/// Directory of a disk for files whose names were taken away.
const ASIDE: &str = ".aside";

/// The library: the one that is named, or the one that was built with this program.
pub fn library(named: Option<PathBuf>) -> Result<PathBuf, String> {
    let wanted = named.or_else(chaos_journal::built_library);
    wanted.as_ref().and_then(|path| path.canonicalize().ok()).ok_or_else(|| {
        format!(
            "the faults power and io-error need the library {}, which --preload names: build it with \
             `cargo build -p sharddb-chaos-preload`",
            wanted.unwrap_or_else(|| chaos_journal::LIBRARY.into()).display()
        )
    })
}

/// The journals of all nodes.
#[derive(Debug)]
pub struct Unsynced {
    library: PathBuf,
    journals: TempDir,
    /// Losses so far, and what they took.
    lost: Mutex<(usize, Restored)>,
}

impl Unsynced {
    /// Journals for nodes that load a library.
    pub fn new(library: &Path) -> io::Result<Self> {
        let library = library.canonicalize()?;
        let journals = tempfile::Builder::new().prefix("sharddb-chaos-").tempdir_in(MEMORY)?;
        Ok(Self { library, journals, lost: Mutex::default() })
    }

    fn journal(&self, node: usize) -> PathBuf {
        self.journals.path().join(node.to_string())
    }

    /// Makes what a node's journal needs. Its disk is empty.
    pub fn prepare(&self, node: usize, disk: &Path) -> io::Result<()> {
        fs::create_dir(self.journal(node))?;
        fs::create_dir(disk.join(ASIDE))?;
        self.fail(node, Failing::default())
    }

    /// Has a node load the library.
    pub fn load_into(&self, command: &mut Command, node: usize, disk: &Path) {
        command.env("LD_PRELOAD", &self.library).env(ROOT_VARIABLE, disk);
        command.env(ASIDE_VARIABLE, disk.join(ASIDE)).env(JOURNAL_VARIABLE, self.journal(node));
    }

    /// Has calls of a node fail from now on.
    pub fn fail(&self, node: usize, failing: Failing) -> io::Result<()> {
        // The process has it mapped, so it must stay the same file.
        let file =
            fs::OpenOptions::new().create(true).truncate(false).write(true).open(self.journal(node).join(CONTROL))?;
        std::os::unix::fs::FileExt::write_all_at(&file, &failing.encode(), 0)
    }

    /// Takes away what a node that has ended had not synced.
    pub fn lose(&self, node: usize, disk: &Path, loss: Loss) -> io::Result<()> {
        let taken = restore(disk, &self.journal(node), &disk.join(ASIDE), loss)?;
        let mut lost = self.lost.lock();
        lost.0 += 1;
        lost.1.changes += taken.changes;
        lost.1.names += taken.names;
        Ok(())
    }

    /// What was lost in all.
    pub fn summary(&self) -> String {
        let (losses, Restored { changes, names }) = *self.lost.lock();
        format!("disks were set back {losses} times, by {changes} changes of content and {names} of names in all")
    }
}

/// What a node's disk keeps.
fn loss(step: &Step, node: usize) -> Loss {
    if step.flip { Loss::Everything } else { Loss::Tail(step.choice.wrapping_add(node as u64)) }
}

/// Takes the power away from all victims at once.
pub(crate) fn lose_power(cluster: &Cluster, step: &Step) -> io::Result<()> {
    step.victims.iter().try_for_each(|node| cluster.kill(*node))?;
    step.victims.iter().try_for_each(|node| cluster.unsynced()?.lose(*node, &cluster.disk(*node), loss(step, *node)))
}

/// What of a disk fails: each kind of call or none, everywhere or in some files, always or now and then.
fn failing(choice: u64) -> Failing {
    let kinds = choice % 7 + 1;
    let period = [1, 1, 3, 20][(choice / 7 % 4) as usize];
    let half = [None, None, Some(false), Some(true)][(choice / 28 % 4) as usize];
    Failing { writes: kinds & 1 != 0, syncs: kinds & 2 != 0, reads: kinds & 4 != 0, half, period }
}

/// Has the victims' disks fail.
pub(crate) fn begin_errors(cluster: &Cluster, step: &Step) -> io::Result<()> {
    step.victims.iter().try_for_each(|node| cluster.unsynced()?.fail(*node, failing(step.choice)))
}

/// Has them fail no more.
pub(crate) fn end_errors(cluster: &Cluster, step: &Step) -> io::Result<()> {
    step.victims.iter().try_for_each(|node| cluster.unsynced()?.fail(*node, Failing::default()))?;
    revive(cluster, step)
}

/// Starts the machines anew of victims that have ended, which they may do some time after the errors.
pub(crate) fn revive(cluster: &Cluster, step: &Step) -> io::Result<()> {
    for node in step.victims.iter().filter(|node| !cluster.alive(**node)) {
        cluster.unsynced()?.lose(*node, &cluster.disk(*node), loss(step, *node))?;
        cluster.spawn(*node)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_that_is_missing_is_asked_for() {
        let reason = library(Some("/nowhere/lib.so".into())).expect_err("it is not there");
        assert!(reason.contains("/nowhere/lib.so") && reason.contains("--preload"), "{reason}");
    }

    #[test]
    fn something_fails_whatever_is_chosen() {
        for choice in 0..100 {
            let failing = failing(choice);
            assert!(failing.writes || failing.syncs || failing.reads, "{choice}");
        }
    }
}
