//! The journal of one file's content.

use std::{
    ffi::{CStr, CString, c_int},
    os::unix::ffi::OsStrExt,
    sync::atomic::{AtomicUsize, Ordering},
};

use chaos_journal::{
    content::{Content, ContentRecord},
    whole_length,
};

use crate::sys;

/// Bytes of a file's journal. What RocksDB and a shared log write between two syncs is much less, a log for people never comes here.
pub(crate) const STREAM_MAX: u64 = 16 << 20;
/// Journals that stay open although there is nothing in them.
const IDLE_OPEN_MAX: usize = 64;

static OPEN: AtomicUsize = AtomicUsize::new(0);

/// A point of a journal: what was recorded before it a sync makes durable that begins now.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mark {
    upto: u64,
    epoch: u64,
}

/// The journal of a file.
#[derive(Debug)]
pub(crate) struct FileJournal {
    path: CString,
    /// The stream, once there is something in it.
    stream: Option<c_int>,
    end: u64,
    /// How often the stream has been emptied.
    epoch: u64,
    /// Whether something in it is lost, so that it can never be emptied.
    lost: bool,
}

impl FileJournal {
    /// That of a file without changes.
    pub(crate) fn new(path: CString) -> Self {
        Self { path, stream: None, end: 0, epoch: 0, lost: false }
    }

    /// That of an earlier process.
    pub(crate) fn open(path: CString) -> Self {
        let stream = read(&path);
        let lost = Content::parse(&stream).lost() > 0;
        Self { end: whole_length(&stream), lost, ..Self::new(path) }
    }

    fn append(&mut self, record: &ContentRecord<'_>) {
        let stream = match self.stream {
            Some(stream) => stream,
            None => self.open_stream(),
        };
        let mut bytes = Vec::new();
        record.encode(&mut bytes);
        if !sys::write_all(stream, &bytes) {
            sys::fatal("a file's journal cannot be written");
        }
        self.end += bytes.len() as u64;
    }

    fn open_stream(&mut self) -> c_int {
        let flags = libc::O_WRONLY | libc::O_CREAT | libc::O_APPEND | libc::O_CLOEXEC;
        let stream = sys::open(&self.path, flags, 0o600);
        // An earlier process may have ended in the middle of a record.
        if stream < 0 || sys::truncate(stream, self.end as i64) != 0 {
            sys::fatal("a file's journal cannot be opened");
        }
        OPEN.fetch_add(1, Ordering::Relaxed);
        self.stream = Some(stream);
        stream
    }

    fn close(&mut self) {
        if let Some(stream) = self.stream.take() {
            OPEN.fetch_sub(1, Ordering::Relaxed);
            sys::close(stream);
        }
    }

    /// The file itself is gone.
    pub(crate) fn discard(&mut self) {
        self.close();
        sys::unlink(&self.path, 0);
        (self.end, self.lost, self.epoch) = (0, false, self.epoch + 1);
    }

    /// Keeps the journal within its bound; answers whether there is room for a change.
    fn make_room(&mut self, file: c_int) -> bool {
        if self.end <= STREAM_MAX {
            return true;
        }
        let mark = self.mark();
        if self.lost || sys::sync_data(file) != 0 {
            return false;
        }
        self.synced(mark);
        true
    }

    /// Bytes are about to be written. Answers whether they may.
    pub(crate) fn before_write(&mut self, file: c_int, offset: u64, length: u64) -> bool {
        let old_length = length_of(file);
        if !self.make_room(file) {
            return false;
        }
        let old = old_bytes(file, offset, old_length.min(offset.saturating_add(length)));
        self.append(&ContentRecord::Write { offset, length, old_length, old: &old });
        true
    }

    /// The file is about to be cut or extended. Answers whether it may.
    pub(crate) fn before_length(&mut self, file: c_int, length: u64) -> bool {
        let old_length = length_of(file);
        if old_length == length {
            return true;
        }
        if !self.make_room(file) {
            return false;
        }
        let old = old_bytes(file, length, old_length);
        self.append(&ContentRecord::Length { old_length, length, old: &old });
        true
    }

    /// What a sync covers that begins now.
    pub(crate) fn mark(&self) -> Mark {
        Mark { upto: self.end, epoch: self.epoch }
    }

    /// A sync has ended well.
    pub(crate) fn synced(&mut self, mark: Mark) {
        if mark.epoch != self.epoch || mark.upto == 0 {
            return;
        }
        if mark.upto < self.end || self.lost {
            return self.append(&ContentRecord::Synced(mark.upto));
        }
        let stream = match self.stream {
            Some(stream) => stream,
            None => self.open_stream(),
        };
        if sys::truncate(stream, 0) != 0 {
            sys::fatal("a file's journal cannot be emptied");
        }
        (self.end, self.epoch) = (0, self.epoch + 1);
        if OPEN.load(Ordering::Relaxed) > IDLE_OPEN_MAX {
            self.close();
            sys::unlink(&self.path, 0);
        }
    }

    /// A sync has failed: what it was to write is marked as written and never will be.
    pub(crate) fn lose(&mut self, mark: Mark) {
        if mark.epoch == self.epoch && mark.upto > 0 {
            self.lost = true;
            self.append(&ContentRecord::Lost(mark.upto));
        }
    }
}

pub(crate) fn length_of(file: c_int) -> u64 {
    sys::status(file).and_then(|status| u64::try_from(status.st_size).ok()).unwrap_or(0)
}

/// What a file holds in a range.
fn old_bytes(file: c_int, from: u64, to: u64) -> Vec<u8> {
    let length = usize::try_from(to.saturating_sub(from)).unwrap_or(0);
    if length == 0 {
        return Vec::new();
    }
    if let Some(bytes) = sys::read_at(file, from, length) {
        return bytes;
    }
    // It is open for writing only, or in a mode that wants its buffers aligned.
    let own = sys::open(&sys::path(format!("/proc/self/fd/{file}").into_bytes()), libc::O_RDONLY | libc::O_CLOEXEC, 0);
    let bytes = sys::read_at(own, from, length);
    sys::close(own);
    bytes.unwrap_or_else(|| sys::fatal("what is to be overwritten cannot be read"))
}

/// A whole file of the journal, or nothing if there is none.
pub(crate) fn read(path: &CStr) -> Vec<u8> {
    std::fs::read(std::ffi::OsStr::from_bytes(path.to_bytes())).unwrap_or_default()
}
