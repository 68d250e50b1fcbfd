//! The records in the engine by which a replica's segments outlive the process.
//!
//! A record names a segment's files and holds the changes since it was built. The next change deletes it, and it is written again once
//! the span is quiet. So a write costs one deletion for each segment, and a crash loses only segments that have changed lately.
//!
//! # Why a record that is there after a crash is exact
//! * Its deletion reaches the engine before whatever outdates it, and a crash leaves a prefix of the engine's writes.
//! * Ingested files are the exception: they may survive without earlier writes. But then their command is replayed, or their snapshot
//!   restored again, before the replica serves, and that deletes the record.
//! * Records lie among the keys of their shard, and go with the replica.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use fragment::ScanColumn;
use parking_lot::Mutex;
use prost::Message;
use proto::{ShardId, Timestamp};
use storage::{Batch, Cf, Engine, Span};

use super::{Changes, ColumnFiles, Segment, cache::Change, files::Extent, segment::Column};
use crate::local;

/// The first byte of a record. Records of other versions are deleted, so it may change with any release.
const VERSION: u8 = 1;

/// Keys with their new values, or none for a deletion.
type Edits = Arc<Mutex<Vec<(Vec<u8>, Option<Vec<u8>>)>>>;

pub(super) struct Manifest {
    shard: ShardId,
    /// In order. An edit stays until the engine has it; a region has at most two here.
    edits: Edits,
    writing: Mutex<()>,
}

/// Stands for a record, which is deleted when this is dropped.
pub(super) struct Recorded {
    key: Vec<u8>,
    edits: Edits,
}

/// What a record tells.
pub(super) type Recovered = (Span, Segment, Changes);

#[derive(Message)]
struct Record {
    #[prost(bytes = "vec", tag = "1")]
    start: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    end: Vec<u8>,
    #[prost(uint64, tag = "3")]
    ts: u64,
    #[prost(uint32, tag = "4")]
    rows: u32,
    #[prost(bytes = "vec", tag = "5")]
    first_key: Vec<u8>,
    #[prost(bytes = "vec", tag = "6")]
    last_key: Vec<u8>,
    #[prost(bytes = "bytes", repeated, tag = "7")]
    columns: Vec<Bytes>,
    /// Of the keys, then of the columns.
    #[prost(message, repeated, tag = "8")]
    extents: Vec<ExtentRecord>,
    #[prost(message, repeated, tag = "9")]
    changes: Vec<ChangeRecord>,
}

#[derive(Message)]
struct ExtentRecord {
    #[prost(uint64, tag = "1")]
    file: u64,
    #[prost(uint64, tag = "2")]
    file_bytes: u64,
    #[prost(uint64, tag = "3")]
    offset: u64,
    #[prost(uint32, tag = "4")]
    length: u32,
    #[prost(fixed64, tag = "5")]
    hash: u64,
}

#[derive(Message)]
struct ChangeRecord {
    #[prost(bytes = "bytes", tag = "1")]
    key: Bytes,
    #[prost(uint64, tag = "2")]
    ts: u64,
    #[prost(bytes = "bytes", optional, tag = "3")]
    value: Option<Bytes>,
}

impl Manifest {
    pub(super) fn new(shard: ShardId) -> Self {
        Self { shard, edits: Edits::default(), writing: Mutex::default() }
    }

    pub(super) fn read(
        &self,
        engine: &dyn Engine,
        files: &Arc<ColumnFiles>,
    ) -> storage::Result<Vec<(Recovered, Recorded)>> {
        let (mut cursor, mut found) = (engine.cursor(Cf::Local, &local::segments(self.shard))?, Vec::new());
        let mut more = cursor.first()?;
        while more {
            let recorded = Recorded { key: cursor.key().to_vec(), edits: Arc::clone(&self.edits) };
            found.extend(decode(cursor.value(), files).zip(Some(recorded)));
            more = cursor.next()?;
        }
        Ok(found)
    }

    /// Queues the record of a stored segment.
    pub(super) fn put(&self, span: Span, segment: &Segment, changes: &Changes) -> Recorded {
        let key = local::segment(self.shard, &span.start);
        self.edits.lock().push((key.clone(), Some(encode(span, segment, changes))));
        Recorded { key, edits: Arc::clone(&self.edits) }
    }

    /// Returns once the engine has every edit so far.
    pub(super) fn write(&self, engine: &dyn Engine) -> storage::Result<()> {
        if self.edits.lock().is_empty() {
            return Ok(());
        }
        let _one_at_a_time = self.writing.try_lock().unwrap_or_else(|| storage::blocking(|| self.writing.lock()));
        let mut batch = Batch::default();
        for (key, value) in &*self.edits.lock() {
            match value {
                Some(value) => batch.put(Cf::Local, key, value),
                None => batch.delete(Cf::Local, key),
            }
        }
        engine.write(&batch)?;
        self.edits.lock().drain(..batch.len());
        Ok(())
    }
}

impl Drop for Recorded {
    fn drop(&mut self) {
        self.edits.lock().push((std::mem::take(&mut self.key), None));
    }
}

fn encode(Span { start, end }: Span, segment: &Segment, changes: &Changes) -> Vec<u8> {
    let extent = |part: &Column| {
        let &Extent { ref file, offset, length, hash } = part.extent.get().expect("only stored segments are recorded");
        ExtentRecord { file: file.number, file_bytes: file.bytes, offset, length, hash }
    };
    let change = |(key, change): (&Bytes, &Change)| ChangeRecord {
        key: key.clone(),
        ts: change.ts.0,
        value: change.value.clone(),
    };
    let record = Record {
        start,
        end,
        ts: segment.ts.0,
        rows: segment.rows as u32,
        first_key: segment.ends.0.clone(),
        last_key: segment.ends.1.clone(),
        columns: segment.columns().map(ScanColumn::to_bytes).collect(),
        extents: segment.parts().map(extent).collect(),
        changes: changes.iter().map(change).collect(),
    };
    [vec![VERSION], record.encode_to_vec()].concat()
}

fn decode(bytes: &[u8], files: &Arc<ColumnFiles>) -> Option<Recovered> {
    let (record, mut handles) = (Record::decode(bytes.strip_prefix(&[VERSION])?).ok()?, BTreeMap::new());
    let mut parts = record.extents.into_iter().map(|ExtentRecord { file, file_bytes, offset, length, hash }| {
        let file = Arc::clone(handles.entry(file).or_insert_with(|| files.adopt(file, file_bytes)));
        Column::stored(Extent { file, offset, length, hash })
    });
    let suffixes = parts.next()?;
    let columns = record.columns.iter().map(|column| ScanColumn::from_bytes(column).ok().zip(parts.next()));
    let (columns, ends) = (columns.collect::<Option<_>>()?, (record.first_key, record.last_key));
    let segment = Segment { ts: Timestamp(record.ts), rows: record.rows as usize, ends, suffixes, columns };
    let changes =
        record.changes.into_iter().map(|change| (change.key, Change::new(Timestamp(change.ts), change.value)));
    Some((Span::new(record.start, record.end), segment, changes.collect()))
}
