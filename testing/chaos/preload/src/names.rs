//! The journal of names, and which names are taken from what.

use std::ffi::{CString, c_int};

use chaos_journal::{
    NAMES,
    names::{NameRecord, Place, changes},
    whole_length,
};

use crate::{content::read, sys, world::World};

/// Bytes after which the journal is written anew without what is durable.
pub(crate) const STREAM_MAX: u64 = 4 << 20;
/// Changes that are not durable. More than a server makes between two syncs of its directories.
pub(crate) const OPEN_MAX: usize = 16_384;

/// A point of the journal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mark {
    upto: u64,
    epoch: u64,
}

/// The journal of names.
#[derive(Debug)]
pub(crate) struct NameJournal {
    path: CString,
    stream: Option<c_int>,
    end: u64,
    epoch: u64,
    /// What is not durable, with its position.
    open: Vec<(u64, NameRecord)>,
}

impl NameJournal {
    /// Goes on with that of an earlier process.
    pub(crate) fn open(journal: &[u8]) -> Self {
        let path = sys::path([journal, b"/", NAMES.as_bytes()].concat());
        let stream = read(&path);
        let open = changes(&stream).into_iter().filter(|(.., durable)| !durable);
        let open = open.map(|(at, record, _)| (at, record)).collect();
        Self { end: whole_length(&stream), open, path, stream: None, epoch: 0 }
    }

    fn append(&mut self, bytes: &[u8]) {
        let stream = match self.stream {
            Some(stream) => stream,
            None => self.open_stream(),
        };
        if !sys::write_all(stream, bytes) {
            sys::fatal("the journal of names cannot be written");
        }
        self.end += bytes.len() as u64;
    }

    fn open_stream(&mut self) -> c_int {
        let flags = libc::O_WRONLY | libc::O_CREAT | libc::O_APPEND | libc::O_CLOEXEC;
        let stream = sys::open(&self.path, flags, 0o600);
        if stream < 0 || sys::truncate(stream, self.end as i64) != 0 {
            sys::fatal("the journal of names cannot be opened");
        }
        self.stream = Some(stream);
        stream
    }

    /// Records a change.
    pub(crate) fn record(&mut self, world: &World, record: NameRecord) {
        self.make_room(world);
        let at = self.end;
        let mut bytes = Vec::new();
        record.encode(&mut bytes);
        self.append(&bytes);
        self.open.push((at, record));
    }

    /// The change recorded last was refused.
    pub(crate) fn take_back(&mut self) {
        let Some((at, _)) = self.open.pop() else { return };
        if self.stream.is_none_or(|stream| sys::truncate(stream, at as i64) != 0) {
            sys::fatal("the journal of names cannot be cut");
        }
        self.end = at;
    }

    /// Takes back the creation of what is about to be removed, if nobody else knows of it: then both never were.
    pub(crate) fn cancel(&mut self, place: &Place, inode: u64) -> bool {
        let mut concerned = self.open.iter().enumerate().filter(|(_, (_, record))| mentions(record, inode));
        let (Some((index, (at, NameRecord::Created { place: made, .. }))), None) = (concerned.next(), concerned.next())
        else {
            return false;
        };
        if made != place {
            return false;
        }
        let mut bytes = Vec::new();
        NameRecord::Cancelled(*at).encode(&mut bytes);
        self.open.remove(index);
        self.append(&bytes);
        true
    }

    /// What a sync covers that begins now.
    pub(crate) fn mark(&self) -> Mark {
        Mark { upto: self.end, epoch: self.epoch }
    }

    /// A directory was synced.
    pub(crate) fn synced(&mut self, world: &World, directory: u64, mark: Mark) {
        let durable = |(at, record): &(u64, NameRecord)| *at < mark.upto && record.concerns(directory);
        if mark.epoch != self.epoch || !self.open.iter().any(durable) {
            return;
        }
        let mut bytes = Vec::new();
        NameRecord::Synced { directory, upto: mark.upto }.encode(&mut bytes);
        self.append(&bytes);
        let (gone, left) = self.open.drain(..).partition(durable);
        self.open = left;
        self.release(world, gone);
        if self.open.is_empty() {
            self.rewrite();
        }
    }

    fn release(&self, world: &World, gone: Vec<(u64, NameRecord)>) {
        for inode in gone.iter().filter_map(|(_, record)| record.aside()) {
            if self.open.iter().all(|(_, record)| record.aside() != Some(inode)) {
                world.release(inode);
            }
        }
    }

    fn make_room(&mut self, world: &World) {
        if self.open.len() >= OPEN_MAX {
            let root = sys::open(&sys::path(world.root.clone()), libc::O_RDONLY | libc::O_CLOEXEC, 0);
            if root < 0 || sys::sync_all(root) != 0 {
                sys::fatal("the directory cannot be synced");
            }
            sys::close(root);
            let gone = std::mem::take(&mut self.open);
            self.rewrite();
            self.release(world, gone);
        } else if self.end > STREAM_MAX {
            self.rewrite();
        }
    }

    /// Writes the journal anew, with what is not durable. The new one replaces the old one as a whole.
    fn rewrite(&mut self) {
        let mut bytes = Vec::new();
        for (at, record) in &mut self.open {
            *at = bytes.len() as u64;
            record.encode(&mut bytes);
        }
        let new = sys::path([self.path.as_bytes(), b".new"].concat());
        let flags = libc::O_WRONLY | libc::O_CREAT | libc::O_TRUNC | libc::O_APPEND | libc::O_CLOEXEC;
        let stream = sys::open(&new, flags, 0o600);
        if stream < 0 || !sys::write_all(stream, &bytes) || sys::rename(&new, &self.path) != 0 {
            sys::fatal("the journal of names cannot be written anew");
        }
        if let Some(old) = self.stream.replace(stream) {
            sys::close(old);
        }
        (self.end, self.epoch) = (bytes.len() as u64, self.epoch + 1);
    }
}

fn mentions(record: &NameRecord, inode: u64) -> bool {
    match record {
        NameRecord::Created { inode: known, .. } | NameRecord::Removed { inode: known, .. } => *known == inode,
        NameRecord::Renamed { inode: known, replaced, .. } => *known == inode || *replaced == inode,
        NameRecord::Synced { .. } | NameRecord::Cancelled(_) => false,
    }
}
