//! Free space on a volume's disk: admission control for writes, and a ballast file as the reserve behind it.
//!
//! A node must write in order to read (the timestamp window), to restart and to drop a table. So clients' writes are refused
//! while there is still room, and the ballast keeps that room from other programs. It is given back piece by piece, as the
//! node's own writes need it, so that a program that goes on filling the disk gets little of it.
//!
//! Does not: help where allocated space is no promise, as on file systems that compress or copy on write.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::atomic::{AtomicI64, AtomicU32, AtomicU64, Ordering::Relaxed},
};

use parking_lot::Mutex;
use rustix::fs::{FallocateFlags, fallocate, statvfs};

const BALLAST_FILE: &str = "BALLAST";

/// Largest reserve: room for one compaction. A small disk gives an eighth of itself.
const RESERVE_BYTES_MAX: u64 = 512 << 20;

/// The ballast while the disk has more than [`PLENTY_BYTES`] free: enough to read, restart and drop.
const BALLAST_BYTES_MIN: u64 = 16 << 20;

/// No program writes so much between two measurements, so the whole reserve is allocated only below it.
const PLENTY_BYTES: u64 = 4 << 30;

/// Largest headroom, which stays free beside the reserve for what is written between two measurements.
const HEADROOM_BYTES_MAX: u64 = 32 << 20;

/// Room for the files that a start writes.
const START_BYTES: u64 = 1 << 20;

/// Given back beyond what a write asks for: the file system needs blocks of its own.
const SLACK_BYTES: u64 = 64 << 10;

/// Measurements for which space counts as short after a write was refused.
const SHORT_MEASUREMENTS: u32 = 40;

/// Attempts of a write that finds the disk full; another program may take what was given back for it.
const ATTEMPTS_MAX: u32 = 8;

/// The space of one volume.
#[derive(Debug)]
pub struct DiskSpace {
    directory: PathBuf,
    total: u64,
    /// Held while the ballast changes.
    resizing: Mutex<()>,
    /// Bytes that clients may still write; negative once the headroom is in use.
    room: AtomicI64,
    /// Bytes in memtables, which will need room.
    unflushed: AtomicU64,
    /// Bytes that work under way counts on. The ballast does not grow into them.
    lent: AtomicU64,
    short_for: AtomicU32,
    /// What is left of a size that the operator has set.
    quota: AtomicU64,
}

impl DiskSpace {
    /// Looks at the disk of a directory that this process owns, and makes room for a start.
    pub fn open(directory: &Path) -> io::Result<Self> {
        let disk = statvfs(directory)?;
        let (resizing, room, unflushed, lent, short_for) = Default::default();
        // A file system that names no size has no bound to keep.
        let total = disk.f_blocks.saturating_mul(disk.f_frsize);
        let (directory, quota) = (directory.to_owned(), AtomicU64::new(u64::MAX));
        let space = Self { directory, total, resizing, room, unflushed, lent, short_for, quota };
        space.make_room(START_BYTES);
        Ok(space)
    }

    /// A part of the disk's size within bounds: files must be small beside the reserve.
    pub fn share(&self, divisor: u64, bounds: std::ops::RangeInclusive<u64>) -> u64 {
        if self.total == 0 { *bounds.end() } else { (self.total / divisor).clamp(*bounds.start(), *bounds.end()) }
    }

    /// The disk's size, if the system tells it.
    pub fn total(&self) -> Option<u64> {
        Some(self.total).filter(|total| *total > 0)
    }

    /// Bytes that are kept from clients for the node's own writes.
    pub fn reserve(&self) -> u64 {
        (self.total / 8).min(RESERVE_BYTES_MAX)
    }

    fn headroom(&self) -> u64 {
        (self.total / 32).min(HEADROOM_BYTES_MAX)
    }

    /// Bytes that clients may still write.
    pub fn room(&self) -> u64 {
        u64::try_from(self.room.load(Relaxed)).unwrap_or(0)
    }

    /// Limits the room from the next measurement on, however much the disk has free.
    pub fn set_quota(&self, bytes_left: u64) {
        self.quota.store(bytes_left, Relaxed);
    }

    /// Whether writes are refused or about to be, so that freeing room is urgent.
    pub fn is_short(&self) -> bool {
        self.room() < self.headroom() || self.short_for.load(Relaxed) > 0
    }

    /// Takes so many bytes of the room, if it has them. An `essential` write may use half of the reserve, too.
    pub fn admit(&self, bytes: u64, essential: bool) -> bool {
        let floor = if essential { -signed(self.headroom() + self.reserve() / 2) } else { 0 };
        let take = |room: i64| Some(room.saturating_sub(signed(bytes))).filter(|left| *left >= floor);
        let admitted = self.room.try_update(Relaxed, Relaxed, take).is_ok();
        if !admitted {
            self.short_for.store(SHORT_MEASUREMENTS, Relaxed);
        }
        admitted
    }

    /// Measures the room anew and restores the ballast as far as the disk allows. To be called a few times a second; may block.
    pub fn measure(&self, unflushed: u64) {
        self.unflushed.store(unflushed, Relaxed);
        let _was_short = self.short_for.try_update(Relaxed, Relaxed, |left| left.checked_sub(1));
        let _resizing = self.resizing.lock();
        let (free, ballast) = (self.free(), self.ballast());
        self.note(free, ballast);
        let wanted = if free > PLENTY_BYTES { self.reserve().min(BALLAST_BYTES_MIN) } else { self.reserve() };
        let spare = free.saturating_sub(self.headroom() + unflushed).saturating_sub(self.lent.load(Relaxed));
        let size = wanted.min(ballast.saturating_add(spare));
        if size > ballast {
            let grown = self.open_ballast().and_then(|file| Ok(fallocate(file, FallocateFlags::empty(), 0, size)?));
            if let Err(error) = grown {
                tracing::debug!(%error, "could not allocate the ballast file");
            }
        }
    }

    /// Does work that writes about so many bytes, with as much of the ballast given back as that takes.
    pub fn with_room<T>(&self, bytes: u64, work: impl FnOnce() -> T) -> T {
        self.lent.fetch_add(bytes + SLACK_BYTES, Relaxed);
        self.make_room(bytes);
        let outcome = work();
        self.lent.fetch_sub(bytes + SLACK_BYTES, Relaxed);
        outcome
    }

    /// Does a write that may be repeated; if the disk is full, again with room from the ballast.
    pub fn retrying<T>(&self, bytes: u64, write: impl Fn() -> io::Result<T>) -> io::Result<T> {
        let mut outcome = write();
        for _ in 1..ATTEMPTS_MAX {
            if !outcome.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::StorageFull) {
                break;
            }
            outcome = self.with_room(bytes, &write);
        }
        outcome
    }

    fn make_room(&self, bytes: u64) {
        let _resizing = self.resizing.lock();
        let (free, ballast) = (self.free(), self.ballast());
        self.note(free, ballast);
        let missing = (bytes + SLACK_BYTES).saturating_sub(free).min(ballast);
        if missing > 0
            && let Err(error) = self.open_ballast().and_then(|file| file.set_len(ballast - missing))
        {
            tracing::warn!(%error, "could not give back a part of the ballast file");
        }
    }

    fn note(&self, free: u64, ballast: u64) {
        let kept = self.reserve() + self.headroom() + self.unflushed.load(Relaxed);
        let room = signed(free.saturating_add(ballast)) - signed(kept);
        self.room.store(room.min(signed(self.quota.load(Relaxed))), Relaxed);
    }

    /// Free bytes. Where the system does not tell, nothing is refused.
    fn free(&self) -> u64 {
        let disk = statvfs(&self.directory).ok().filter(|_| self.total > 0);
        disk.map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    /// Bytes that the ballast occupies: a copy of it may be sparse.
    fn ballast(&self) -> u64 {
        self.directory.join(BALLAST_FILE).metadata().map_or(0, |file| file.len().min(file.blocks() * 512))
    }

    fn open_ballast(&self) -> io::Result<File> {
        OpenOptions::new().write(true).create(true).truncate(false).open(self.directory.join(BALLAST_FILE))
    }
}

fn signed(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn essential_writes_go_on_after_others_are_refused_but_not_without_end() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let space = DiskSpace { total: 64 << 20, ..DiskSpace::open(directory.path()).expect("a disk") };
        space.note(3 << 20, space.reserve());
        assert_eq!(space.room(), 1 << 20);
        assert!(!space.admit(2 << 20, false) && space.admit(1 << 20, false) && !space.admit(1, false));
        assert!(space.is_short());
        assert!(space.admit(6 << 20, true) && !space.admit(1, true));
    }

    #[test]
    fn the_ballast_grows_beside_work_under_way_but_not_into_its_room() {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let space = DiskSpace { total: 8 << 20, ..DiskSpace::open(directory.path()).expect("a disk") };
        space.with_room(u64::MAX / 2, || space.measure(0));
        assert_eq!(space.ballast(), 0);
        space.with_room(4096, || space.measure(0));
        assert_eq!(space.ballast(), space.reserve());
    }
}
