//! Some columns of the rows of a span, as of a timestamp. Immutable, but for which of its columns are in memory and in files.

use std::{
    io::{self, Write},
    sync::{Arc, OnceLock},
    time::Duration,
};

use arrow::array::{Array, AsArray, BinaryArray, BinaryBuilder, RecordBatch};
use fragment::{Encoded, ScanColumn};
use parking_lot::Mutex;
use proto::Timestamp;
use tokio::time::Instant;

use super::{ColumnFiles, ColumnarMemory, files::Extent, memory::Charge};

/// Rows of a full segment: one batch.
pub(crate) const SEGMENT_ROWS: usize = 8192;
/// About what a column takes while it is not in memory.
const COLUMN_BYTES: usize = 192;

pub(crate) struct Segment {
    pub(crate) ts: Timestamp,
    pub(super) rows: usize,
    /// The first and the last key. A scan of the whole, unchanged segment needs no others.
    pub(super) ends: (Vec<u8>, Vec<u8>),
    /// Each key without what all of them begin with.
    pub(super) suffixes: Arc<Column>,
    pub(super) columns: Vec<(ScanColumn, Arc<Column>)>,
}

/// In memory, in a file, or both.
pub(crate) struct Column {
    resident: Mutex<Option<Resident>>,
    pub(super) extent: OnceLock<Extent>,
}

struct Resident {
    values: Arc<Encoded>,
    /// `None` until the segment is kept.
    charge: Option<Charge>,
    used: Instant,
}

/// Finds keys in a segment, and reads its keys when it first needs them.
pub(crate) struct KeyIndex<'s> {
    segment: &'s Segment,
    memory: &'s Arc<ColumnarMemory>,
    suffixes: Option<Arc<Encoded>>,
}

impl Segment {
    /// From a batch of these columns and the rows' keys.
    pub(crate) fn new(ts: Timestamp, columns: &[ScanColumn], batch: RecordBatch) -> Self {
        let (keys, rows) = (batch.column(columns.len()).as_binary::<i32>(), batch.num_rows());
        let ends = keys.iter().flatten().next().zip(keys.iter().flatten().next_back()).unwrap_or_default();
        let ends = (ends.0.to_vec(), ends.1.to_vec());
        let prefix = prefix_length(&ends);
        let mut suffixes = BinaryArray::from_iter_values((0..rows).map(|row| &keys.value(row)[prefix..]));
        suffixes.shrink_to_fit();
        let arrays = columns.iter().zip(batch.into_parts().1);
        let columns = arrays.map(|(column, array)| (column.clone(), Column::new(Encoded::new(column.oid, array))));
        Self {
            ts,
            rows,
            ends,
            suffixes: Column::new(Encoded::transient(Arc::new(suffixes))),
            columns: columns.collect(),
        }
    }

    /// Takes over the columns of a segment with the same rows.
    pub(crate) fn extend(&mut self, other: &Self) {
        self.suffixes = Arc::clone(&other.suffixes);
        self.columns.extend(other.columns.iter().cloned());
    }

    pub(crate) fn rows(&self) -> usize {
        self.rows
    }

    pub(crate) fn columns(&self) -> impl Iterator<Item = &ScanColumn> {
        self.columns.iter().map(|(column, _)| column)
    }

    pub(crate) fn column(&self, wanted: &ScanColumn) -> Option<&Column> {
        self.columns.iter().find(|(column, _)| column == wanted).map(|(_, column)| &**column)
    }

    /// The whole key of each row.
    pub(crate) fn keys(&self, memory: &Arc<ColumnarMemory>) -> io::Result<Encoded> {
        let (prefix, suffixes) = (&self.ends.0[..prefix_length(&self.ends)], self.suffixes.values(memory)?);
        let suffixes = suffixes.as_plain().ok_or(io::ErrorKind::InvalidData)?.as_binary::<i32>();
        let mut keys = BinaryBuilder::with_capacity(self.rows, self.rows * prefix.len() + suffixes.values().len());
        for row in 0..self.rows {
            // What is written becomes the beginning of the next value.
            keys.write_all(prefix)?;
            keys.append_value(suffixes.value(row));
        }
        Ok(Encoded::transient(Arc::new(keys.finish())))
    }

    pub(crate) fn key_index<'s>(&'s self, memory: &'s Arc<ColumnarMemory>) -> KeyIndex<'s> {
        KeyIndex { segment: self, memory, suffixes: None }
    }

    /// The keys, then the columns.
    pub(super) fn parts(&self) -> impl Iterator<Item = &Column> {
        std::iter::once(&*self.suffixes).chain(self.columns.iter().map(|(_, column)| &**column))
    }

    pub(super) fn is_stored(&self) -> bool {
        self.parts().all(|part| part.extent.get().is_some())
    }

    /// The memory that it takes beside its resident columns.
    pub(super) fn header_bytes(&self) -> usize {
        self.ends.0.len() + self.ends.1.len() + self.parts().count() * COLUMN_BYTES
    }

    pub(super) fn resident_bytes(&self) -> usize {
        self.parts().filter_map(|part| Some(part.resident.lock().as_ref()?.charge.as_ref()?.bytes())).sum()
    }

    /// Moves its new columns to a file, or else counts them against the memory.
    pub(super) fn keep(&self, files: &Arc<ColumnFiles>, memory: &Arc<ColumnarMemory>) {
        let new: Vec<&Column> = self.parts().filter(|part| part.extent.get().is_none()).collect();
        let serialized = |part: &&Column| part.values(memory).ok()?.to_bytes().ok();
        // No deletion would ever free the file of an empty segment.
        let bytes: Option<Vec<_>> =
            (self.rows > 0 && files.has_room()).then(|| new.iter().map(serialized).collect()).flatten();
        let mut extents = bytes.and_then(|bytes| files.write(&bytes)).into_iter().flatten();
        for part in new {
            let mut resident = part.resident.lock();
            if let Some(extent) = extents.next() {
                part.extent.get_or_init(|| extent);
                *resident = None;
            } else if let Some(Resident { values, charge, .. }) = &mut *resident {
                charge.get_or_insert_with(|| memory.charge(values.bytes()));
            }
        }
    }

    /// Frees the memory of stored columns that nobody has read for some time.
    pub(super) fn unload(&self, now: Instant, idle: Duration) {
        for part in self.parts().filter(|part| part.extent.get().is_some()) {
            part.resident.lock().take_if(|resident| now - resident.used >= idle);
        }
    }
}

fn prefix_length((first, last): &(Vec<u8>, Vec<u8>)) -> usize {
    first.iter().zip(last).take_while(|(one, other)| one == other).count()
}

impl Column {
    fn new(values: Encoded) -> Arc<Self> {
        let resident = Resident { values: Arc::new(values), charge: None, used: Instant::now() };
        Arc::new(Self { resident: Mutex::new(Some(resident)), extent: OnceLock::new() })
    }

    pub(super) fn stored(extent: Extent) -> Arc<Self> {
        Arc::new(Self { resident: Mutex::new(None), extent: extent.into() })
    }

    /// From memory, or else from its file; then it stays in memory if there is room. The caller holds the lock of no cache.
    pub(crate) fn values(&self, memory: &Arc<ColumnarMemory>) -> io::Result<Arc<Encoded>> {
        let used = Instant::now();
        if let Some(resident) = &mut *self.resident.lock() {
            resident.used = used;
            return Ok(Arc::clone(&resident.values));
        }
        let extent = self.extent.get().expect("only a stored column leaves the memory");
        let values = Arc::new(Encoded::from_bytes(extent.read()?).map_err(io::Error::other)?);
        if memory.has_room_for_column(extent.length as usize) {
            let charge = Some(memory.charge(extent.length as usize));
            *self.resident.lock() = Some(Resident { values: Arc::clone(&values), charge, used });
        }
        Ok(values)
    }
}

impl KeyIndex<'_> {
    /// How many rows lie before a key, and whether the next one has it.
    pub(crate) fn position(&mut self, key: &[u8]) -> io::Result<(usize, bool)> {
        let Segment { rows, ends, .. } = self.segment;
        if *rows == 0 || *key > *ends.1 {
            return Ok((*rows, false));
        }
        if *key <= *ends.0 {
            return Ok((0, *key == *ends.0));
        }
        let suffixes = match &mut self.suffixes {
            Some(suffixes) => suffixes,
            unread => unread.insert(self.segment.suffixes.values(self.memory)?),
        };
        let suffixes = suffixes.as_plain().ok_or(io::ErrorKind::InvalidData)?.as_binary::<i32>();
        // A key between the ends begins as both do.
        let (suffix, mut low, mut high) = (&key[prefix_length(ends)..], 0usize, *rows);
        while low < high {
            let middle = low.midpoint(high);
            (low, high) = if suffixes.value(middle) < suffix { (middle + 1, high) } else { (low, middle) };
        }
        Ok((low, suffixes.value(low) == suffix))
    }
}
