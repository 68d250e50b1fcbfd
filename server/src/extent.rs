//! The file EXTENT of a data directory, by which a volume finds out that it has lost files.
//!
//! It says how far the Raft log has reached, and how long the log was when the engine was last opened. The engine holds the latter,
//! too. So the three vouch for each other, and any of them that is missing or older than the others shows before a Raft group starts.
//! A volume that has lost files counts as damaged.
//!
//! The file is one sector, overwritten in place: that is atomic, and needs no room on a full disk.
//!
//! Does not: notice that the whole directory is an older copy. Only other nodes can (see `cluster::doubles`).

use std::{
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::FileExt,
    path::Path,
    sync::Arc,
};

use engines::EngineKind;
use parking_lot::Mutex;
use proto::ClusterVersion;
use raft::log::{Extent, ExtentStore, LogError, SharedLog};
use serde::Deserialize;
use storage::{Batch, Cf, DiskSpace, Engine};

use crate::{DataDirectory, StartError, cluster::Membership, directory::write_whole};

const FILE: &str = "EXTENT";
const FILE_BYTES: usize = 256;
/// The engine's key, in `Cf::Local`, of the log's length at the last start (u64 BE). Part of the format.
const STAMP: &[u8] = b"i";

const OUTDATED: &str = "it is an older copy, as another node has shown";

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Record {
    /// A binary that does not know the file leaves it behind when it replaces the volume.
    volume: u64,
    first_segment: u64,
    last_segment: u64,
    log_length: u64,
    engine_stamp: u64,
    outdated: bool,
}

impl Record {
    fn read(directory: &Path) -> Result<Option<Self>, StartError> {
        match fs::read(directory.join(FILE)) {
            Ok(bytes) => {
                let damaged = |_| lost(format!("the file {FILE} is damaged"));
                toml::from_str(&String::from_utf8_lossy(&bytes)).map(Some).map_err(damaged)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(failed(source)),
        }
    }

    fn text(&self) -> String {
        let Self { volume, first_segment, last_segment, log_length, engine_stamp, outdated } = self;
        let mut text = format!(
            "volume = {volume}\nfirst-segment = {first_segment}\nlast-segment = {last_segment}\nlog-length = {log_length}\n\
             engine-stamp = {engine_stamp}\noutdated = {outdated}\n"
        );
        // Not by a width in the format, which would write each space by itself after every sync of the log.
        text.push_str(&" ".repeat(FILE_BYTES.saturating_sub(text.len())));
        text
    }

    fn has_log(&self) -> bool {
        self.last_segment != 0
    }
}

fn lost(what: impl Into<String>) -> StartError {
    LogError::Lost(what.into()).into()
}

fn failed(source: io::Error) -> StartError {
    StartError::Io { action: format!("use the file {FILE}"), source }
}

fn has_files(directory: &Path) -> Result<bool, StartError> {
    match fs::read_dir(directory) {
        Ok(entries) => Ok(entries.flatten().any(|entry| entry.file_name() != "lost+found")),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(source) => Err(StartError::Io { action: format!("read \"{}\"", directory.display()), source }),
    }
}

/// Records that a volume has no log and no engine yet. Must precede the file NODE that names the volume.
pub(crate) fn begin(directory: &Path, volume: u64) -> Result<(), StartError> {
    write_whole(directory, FILE, &Record { volume, ..Record::default() }.text()).map_err(failed)
}

/// Whether a volume has ever run in a directory.
pub(crate) fn was_used(directory: &Path) -> Result<bool, StartError> {
    Ok(has_files(&directory.join("data"))?
        || has_files(&directory.join("raft"))?
        || Record::read(directory)?.is_some_and(|record| record.has_log()))
}

/// The open file.
pub(crate) struct ExtentFile {
    file: File,
    record: Mutex<Record>,
    space: Arc<DiskSpace>,
    /// Below cluster version 3 an older binary may come back, which deletes segments and records nothing.
    knows_first_segment: bool,
}

impl ExtentFile {
    /// Opens the file before the engine and the log are, which would make themselves anew.
    pub(crate) fn open(membership: &Membership, kind: EngineKind, space: Arc<DiskSpace>) -> Result<Self, StartError> {
        let Membership { directory, identity, version, remembered, .. } = membership;
        let recorded = Record::read(directory)?.filter(|record| record.volume == identity.node);
        // Without a record, the volume has run under a binary that kept none. That wrote no image until it first flushed.
        let has_log = recorded.is_none_or(|record| record.has_log());
        let has_engine = recorded.map_or(kind != EngineKind::Memory, |record| record.engine_stamp != 0);
        for (part, is_expected) in [("raft", has_log), ("data", has_engine)] {
            if is_expected && !has_files(&directory.join(part))? {
                return Err(lost(format!("{part}/ is missing or empty")));
            }
        }
        if recorded.is_none() {
            begin(directory, identity.node)?;
        }
        let file = OpenOptions::new().write(true).open(directory.join(FILE)).map_err(failed)?;
        let record = Mutex::new(recorded.unwrap_or(Record { volume: identity.node, ..Record::default() }));
        let this = Self { file, record, space, knows_first_segment: *version >= ClusterVersion::VERIFIED_REPAIR };
        // Both are stored, since the next start may reach no node that remembers.
        if remembered.has_started_since {
            this.outdate().map_err(failed)?;
        }
        if remembered.log_length > this.extent().length {
            this.change(true, |record| record.log_length = remembered.log_length).map_err(failed)?;
        }
        let is_outdated = this.record.lock().outdated;
        if is_outdated { Err(lost(OUTDATED)) } else { Ok(this) }
    }

    /// Opens the file of a volume that does not start; `None` if it keeps no record.
    pub(crate) fn of_stopped(directory: &DataDirectory, volume: u64) -> Result<Option<Self>, StartError> {
        let Some(record) = Record::read(directory.path())?.filter(|record| record.volume == volume) else {
            return Ok(None);
        };
        if record.outdated {
            return Err(lost(OUTDATED));
        }
        let file = OpenOptions::new().write(true).open(directory.path().join(FILE)).map_err(failed)?;
        let knows_first_segment = directory.version() >= ClusterVersion::VERIFIED_REPAIR;
        Ok(Some(Self { file, record: Mutex::new(record), space: Arc::clone(directory.space()), knows_first_segment }))
    }

    /// Checks that the engine is that of the last start, and requires the log to be as long as the engine has known it.
    pub(crate) fn check_engine(&self, engine: &dyn Engine) -> Result<(), StartError> {
        let stamp = engine.get(Cf::Local, STAMP)?.and_then(|bytes| bytes.try_into().ok()).map_or(0, u64::from_be_bytes);
        let mut record = self.record.lock();
        if stamp < record.engine_stamp {
            return Err(lost("data/ is older than the last start"));
        }
        record.log_length = record.log_length.max(stamp);
        Ok(())
    }

    /// Marks the engine as that of this start. Opening a log makes it longer, so each start has a stamp of its own.
    pub(crate) fn stamp_engine(&self, engine: &dyn Engine, log: &SharedLog) -> Result<(), StartError> {
        let (stamp, mut batch) = (log.length(), Batch::default());
        batch.put(Cf::Local, STAMP, stamp.to_be_bytes());
        match engine.write(&batch).and_then(|()| engine.flush()) {
            Ok(()) => self.change(true, |record| record.engine_stamp = stamp).map_err(failed),
            // A node must start on a full disk. The earlier stamp still holds.
            Err(storage::Error::DiskFull) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn change(&self, sync: bool, change: impl FnOnce(&mut Record)) -> io::Result<()> {
        let mut record = self.record.lock();
        change(&mut record);
        let text = record.text();
        if !sync {
            return self.file.write_all_at(text.as_bytes(), 0);
        }
        self.space.retrying(0, || self.file.write_all_at(text.as_bytes(), 0))?;
        self.file.sync_data()
    }
}

impl ExtentStore for ExtentFile {
    fn extent(&self) -> Extent {
        let Record { first_segment, last_segment, log_length, .. } = *self.record.lock();
        Extent { first_segment, last_segment, length: log_length }
    }

    fn record(&self, extent: Extent, sync: bool) -> io::Result<()> {
        self.change(sync, |record| {
            record.first_segment = if self.knows_first_segment { extent.first_segment } else { 0 };
            (record.last_segment, record.log_length) = (extent.last_segment, extent.length);
        })
    }

    fn outdate(&self) -> io::Result<()> {
        self.change(true, |record| record.outdated = true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_record_has_the_same_size_and_reads_back() {
        let most = i64::MAX as u64;
        let record = Record {
            volume: most,
            first_segment: most,
            last_segment: most,
            log_length: most,
            engine_stamp: most,
            outdated: false,
        };
        assert_eq!([record.text().len(), Record::default().text().len()], [FILE_BYTES; 2]);
        assert_eq!(toml::from_str::<Record>(&record.text()).expect("it is TOML").text(), record.text());
    }
}
