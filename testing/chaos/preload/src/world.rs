//! What the library knows: where it looks, the journals, and what is to fail.

use std::{
    collections::HashMap,
    ffi::{CString, c_int},
    os::unix::ffi::OsStringExt,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicU32, AtomicU64, Ordering},
    },
};

use chaos_journal::{
    ASIDE_VARIABLE, CONTENT_SUFFIX, CONTROL, JOURNAL_VARIABLE, ROOT_VARIABLE,
    control::{CONTROL_BYTES, Failing},
};
use libc::stat;

use crate::{content::FileJournal, names::NameJournal, sys};

static WORLD: OnceLock<World> = OnceLock::new();

/// Runs before the program does, alone, so it may use the C library's functions: those replaced here make only the calls as yet.
extern "C" fn start() {
    if let Some(world) = World::open() {
        // It is started once.
        let _ = WORLD.set(world);
    }
}

// SAFETY: the loader calls each pointer of this section once, with arguments that a function of C may ignore.
#[used]
#[unsafe(link_section = ".init_array")]
static START: extern "C" fn() = start;

/// Kinds of calls that may fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Write,
    Sync,
    Read,
}

/// What an open file is.
pub(crate) enum Open {
    /// A file whose changes are kept.
    File(u64, Arc<Mutex<FileJournal>>),
    /// A directory, perhaps of those followed.
    Directory(u64),
    /// Anything else.
    Other,
}

/// Everything, once it is known where to look.
pub(crate) struct World {
    /// The directory that is followed.
    pub(crate) root: Vec<u8>,
    pub(crate) aside: Vec<u8>,
    pub(crate) journal: Vec<u8>,
    device: u64,
    /// Mapped, so that looking is cheap.
    control: Option<&'static AtomicU64>,
    calls: AtomicU32,
    files: Mutex<HashMap<u64, Arc<Mutex<FileJournal>>>>,
    names: Mutex<NameJournal>,
}

pub(crate) fn world() -> Option<&'static World> {
    WORLD.get()
}

/// A panic while it was held would have ended the process.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl World {
    fn open() -> Option<Self> {
        let variable = |name| std::env::var_os(name).map(OsStringExt::into_vec);
        let (root, journal, aside) = (variable(ROOT_VARIABLE)?, variable(JOURNAL_VARIABLE)?, variable(ASIDE_VARIABLE)?);
        let Some(status) = sys::status_of(&sys::path(root.clone())) else { sys::fatal("the directory to follow") };
        let mut world = Self {
            names: Mutex::new(NameJournal::open(&journal)),
            control: control(&journal),
            root,
            aside,
            journal,
            device: status.st_dev,
            calls: AtomicU32::new(0),
            files: Mutex::default(),
        };
        world.find_journals();
        Some(world)
    }

    /// Goes on with the journals of earlier processes.
    fn find_journals(&mut self) {
        let directory = std::path::PathBuf::from(std::ffi::OsString::from_vec(self.journal.clone()));
        let Ok(entries) = std::fs::read_dir(directory) else { sys::fatal("the journal") };
        let names = entries.flatten().filter_map(|entry| entry.file_name().into_string().ok());
        let inodes = names.filter_map(|name| name.strip_suffix(CONTENT_SUFFIX)?.parse().ok());
        for inode in inodes {
            let journal = FileJournal::open(self.content_path(inode));
            lock(&self.files).insert(inode, Arc::new(Mutex::new(journal)));
        }
    }

    fn content_path(&self, inode: u64) -> CString {
        sys::path([self.journal.as_slice(), b"/", inode.to_string().as_bytes(), CONTENT_SUFFIX.as_bytes()].concat())
    }

    /// Where a file goes whose name is taken away.
    pub(crate) fn aside_path(&self, inode: u64) -> CString {
        sys::path([self.aside.as_slice(), b"/", inode.to_string().as_bytes()].concat())
    }

    /// The journal of names; whoever changes names holds it meanwhile.
    pub(crate) fn names(&self) -> MutexGuard<'_, NameJournal> {
        lock(&self.names)
    }

    /// Whether this call is to fail, which is about an inode.
    pub(crate) fn fails(&self, kind: Kind, inode: u64) -> bool {
        let Some(control) = self.control else { return false };
        let value = control.load(Ordering::Relaxed);
        if value == 0 {
            return false;
        }
        let failing = Failing::decode(value.to_ne_bytes());
        let concerned = match kind {
            Kind::Write => failing.writes,
            Kind::Sync => failing.syncs,
            Kind::Read => failing.reads,
        };
        concerned
            && failing.concerns(inode)
            && self.calls.fetch_add(1, Ordering::Relaxed).is_multiple_of(failing.period)
    }

    /// Whether any call of a kind may fail now.
    pub(crate) fn may_fail(&self) -> bool {
        self.control.is_some_and(|control| control.load(Ordering::Relaxed) != 0)
    }

    /// What an open file is.
    pub(crate) fn what_is(&self, file: c_int) -> Open {
        let Some(status) = sys::status(file).filter(|status| status.st_dev == self.device) else { return Open::Other };
        match status.st_mode & libc::S_IFMT {
            libc::S_IFDIR => Open::Directory(status.st_ino),
            libc::S_IFREG => lock(&self.files)
                .get(&status.st_ino)
                .map_or(Open::Other, |file| Open::File(status.st_ino, Arc::clone(file))),
            _ => Open::Other,
        }
    }

    /// Begins to follow a file; what is known of an inode that is new is about another file.
    pub(crate) fn follow(&self, status: &stat, new: bool) {
        if status.st_mode & libc::S_IFMT != libc::S_IFREG {
            return;
        }
        let inode = status.st_ino;
        if new {
            self.forget(inode);
        }
        let made = || Arc::new(Mutex::new(FileJournal::new(self.content_path(inode))));
        lock(&self.files).entry(inode).or_insert_with(made);
    }

    /// The file is gone.
    pub(crate) fn forget(&self, inode: u64) {
        if let Some(file) = lock(&self.files).remove(&inode) {
            lock(&file).discard();
        }
    }

    /// What was kept aside can go.
    pub(crate) fn release(&self, inode: u64) {
        let path = self.aside_path(inode);
        let Some(status) = sys::status_of(&path) else { return };
        let directory = status.st_mode & libc::S_IFMT == libc::S_IFDIR;
        sys::unlink(&path, if directory { libc::AT_REMOVEDIR } else { 0 });
        if !directory && status.st_nlink == 1 {
            self.forget(inode);
        }
    }
}

fn control(journal: &[u8]) -> Option<&'static AtomicU64> {
    let path = sys::path([journal, b"/", CONTROL.as_bytes()].concat());
    let file = sys::open(&path, libc::O_RDWR | libc::O_CLOEXEC, 0);
    let whole = sys::status(file)?.st_size >= CONTROL_BYTES as i64;
    let address = if whole { sys::map_shared(file, CONTROL_BYTES) } else { None };
    sys::close(file);
    // SAFETY: the mapping is as long as this value, begins at a page, and stays for as long as the process does. Whoever else changes it
    // does so from another process.
    address.map(|address| unsafe { AtomicU64::from_ptr(address.cast()) })
}
