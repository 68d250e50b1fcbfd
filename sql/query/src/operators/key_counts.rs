//! Filters rows by how often their keys have come: what DISTINCT ON, INTERSECT and EXCEPT have in common.
//!
//! The counts are a hash table. Once that outgrows its memory, it is partitioned on disk by the hash of the keys, and so are the keys
//! of all later rows. Each partition then decides on its rows by itself, and the rows are read again in their order.
//!
//! # Invariant
//! The entries of one key are in one partition, in the order in which they came. So a row meets the count that it would in memory.

use std::sync::Arc;

use ahash::{AHashMap, RandomState};
use arrow::{
    array::{ArrayRef, AsArray, BinaryBuilder, BooleanArray, BooleanBufferBuilder, BooleanBuilder, UInt64Builder},
    buffer::BooleanBuffer,
    compute::filter_record_batch,
    datatypes::UInt64Type,
    record_batch::RecordBatch,
};
use datafusion::execution::{
    TaskContext,
    memory_pool::{MemoryConsumer, MemoryReservation},
};
use encryption::SpillDirectory;
use fragment::from_arrow;
use sql_error::{SqlError, SqlResult};

use super::keys::{KEY_OVERHEAD, RowKeys};
use crate::{context::failed, spill::BatchStore};

/// Partitions of one pass; each has a file open.
const FAN_OUT: usize = 16;

/// Passes over the same keys: enough for 65,000 times the memory.
const PASSES_MAX: u64 = 4;

/// Bytes of a partition's entries that are written at once.
const BLOCK_BYTES: usize = 64 << 10;

/// Which rows pass.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rule {
    /// Those that no counted key stands against, or else those that one does.
    pub(crate) except: bool,
    /// A count stands against that many rows. Otherwise it stands against all, and one row of a key passes at most.
    pub(crate) all: bool,
}

/// The filter. Keys are counted before the first row is offered.
pub(super) struct CountFilter {
    counts: Counts,
    /// The rows that wait for the partitions, and their number.
    deferred: BatchStore,
    deferred_rows: usize,
    /// Which of them pass, once that is decided.
    passing: Option<BooleanBuffer>,
    /// How many of their batches were read again.
    replayed: usize,
}

struct Counts {
    rule: Rule,
    table: AHashMap<Box<[u8]>, u64>,
    /// Bytes of the table that `memory` does not have yet.
    unreserved: usize,
    memory: MemoryReservation,
    directory: SpillDirectory,
    /// How often its keys were partitioned already.
    pass: u64,
    /// Empty while the table is used.
    partitions: Vec<Partition>,
}

#[derive(Clone, Copy)]
enum Entry {
    Count(u64),
    /// The number of a deferred row.
    Row(u64),
}

struct Partition {
    keys: BinaryBuilder,
    numbers: UInt64Builder,
    are_rows: BooleanBuilder,
    blocks: BatchStore,
}

impl CountFilter {
    pub(super) fn new(rule: Rule, operator: &str, task: &TaskContext, directory: &SpillDirectory) -> Self {
        let memory = MemoryConsumer::new(operator).with_can_spill(true).register(task.memory_pool());
        let counts = Counts::new(rule, memory, directory.clone(), 0);
        Self { counts, deferred: BatchStore::on_disk(directory), deferred_rows: 0, passing: None, replayed: 0 }
    }

    pub(super) fn count(&mut self, keys: &RowKeys, rows: usize) -> SqlResult<()> {
        for row in 0..rows {
            self.counts.take(keys.row(row), Entry::Count(1))?;
        }
        self.counts.reserve()
    }

    /// The rows that pass; `None` if they are deferred.
    pub(super) fn offer(&mut self, keys: &RowKeys, batch: RecordBatch) -> SqlResult<Option<RecordBatch>> {
        let rows = 0..batch.num_rows();
        if self.counts.partitions.is_empty() {
            let passing = BooleanBuffer::from_iter(rows.map(|row| self.counts.passes(keys.row(row))));
            self.counts.reserve()?;
            return filtered(&batch, passing).map(Some);
        }
        for row in rows {
            self.counts.take(keys.row(row), Entry::Row((self.deferred_rows + row) as u64))?;
        }
        self.deferred_rows += batch.num_rows();
        self.deferred.push(batch).map(|()| None)
    }

    /// After the last offer: the next deferred rows that pass.
    pub(super) fn next_deferred(&mut self) -> SqlResult<Option<RecordBatch>> {
        let Some(batch) = self.deferred.get(self.replayed)? else { return Ok(None) };
        self.replayed += 1;
        let rest = match self.passing.take() {
            Some(rest) => rest,
            None => {
                let mut passing = BooleanBufferBuilder::new(self.deferred_rows);
                passing.append_n(self.deferred_rows, false);
                self.counts.decide(&mut passing)?;
                passing.finish()
            }
        };
        self.passing = Some(rest.slice(batch.num_rows(), rest.len() - batch.num_rows()));
        filtered(&batch, rest.slice(0, batch.num_rows())).map(Some)
    }
}

fn filtered(batch: &RecordBatch, passing: BooleanBuffer) -> SqlResult<RecordBatch> {
    filter_record_batch(batch, &BooleanArray::new(passing, None)).map_err(|error| from_arrow(&error))
}

impl Counts {
    fn new(rule: Rule, memory: MemoryReservation, directory: SpillDirectory, pass: u64) -> Self {
        Self { rule, table: AHashMap::new(), unreserved: 0, memory, directory, pass, partitions: Vec::new() }
    }

    /// Whether the entry is a row that is known to pass.
    fn take(&mut self, key: &[u8], entry: Entry) -> SqlResult<bool> {
        if !self.partitions.is_empty() {
            let hash = RandomState::with_seeds(self.pass, 1, 2, 3).hash_one(key);
            return self.partitions[(hash >> 32) as usize % FAN_OUT].push(key, entry).map(|()| false);
        }
        let Entry::Count(more) = entry else { return Ok(self.passes(key)) };
        match self.table.get_mut(key) {
            Some(count) => *count += more,
            None => self.insert(key, more),
        }
        Ok(false)
    }

    fn insert(&mut self, key: &[u8], count: u64) {
        self.unreserved += key.len() + KEY_OVERHEAD;
        self.table.insert(key.into(), count);
    }

    fn passes(&mut self, key: &[u8]) -> bool {
        match (self.rule.except, self.rule.all, self.table.get_mut(key)) {
            // Every count takes one row away.
            (true, true, Some(count)) if *count > 0 => {
                *count -= 1;
                false
            }
            (true, true, _) => true,
            // A row that was given out once counts as present from then on.
            (true, false, Some(_)) => false,
            (true, false, None) => {
                self.insert(key, 1);
                true
            }
            (false, all, Some(count)) if *count > 0 => {
                *count = if all { *count - 1 } else { 0 };
                true
            }
            (false, _, _) => false,
        }
    }

    /// Accounts for the table's growth, or moves it into partitions.
    fn reserve(&mut self) -> SqlResult<()> {
        let Err(refusal) = self.memory.try_grow(std::mem::take(&mut self.unreserved)) else { return Ok(()) };
        if !self.partitions.is_empty() || self.table.len() <= 1 {
            return Ok(());
        }
        if self.pass == PASSES_MAX {
            return Err(failed(refusal));
        }
        self.partitions = (0..FAN_OUT).map(|_| Partition::new(&self.directory)).collect();
        for (key, count) in std::mem::take(&mut self.table) {
            self.take(&key, Entry::Count(count))?;
        }
        self.memory.free();
        Ok(())
    }

    /// Marks the rows of its partitions that pass.
    fn decide(&mut self, passing: &mut BooleanBufferBuilder) -> SqlResult<()> {
        for mut partition in std::mem::take(&mut self.partitions) {
            partition.flush()?;
            let mut counts = Self::new(self.rule, self.memory.new_empty(), self.directory.clone(), self.pass + 1);
            for at in 0..partition.blocks.len() {
                types::interrupt::check()?;
                let block = partition.blocks.get(at)?.ok_or_else(|| SqlError::internal("a block is missing"))?;
                for (key, entry) in entries(&block) {
                    if counts.take(key, entry)?
                        && let Entry::Row(row) = entry
                    {
                        passing.set_bit(row as usize, true);
                    }
                }
                counts.reserve()?;
            }
            drop(partition);
            counts.decide(passing)?;
        }
        Ok(())
    }
}

impl Partition {
    fn new(directory: &SpillDirectory) -> Self {
        let (keys, numbers, are_rows) = Default::default();
        Self { keys, numbers, are_rows, blocks: BatchStore::on_disk(directory) }
    }

    fn push(&mut self, key: &[u8], entry: Entry) -> SqlResult<()> {
        let (Entry::Count(number) | Entry::Row(number)) = entry;
        self.keys.append_value(key);
        self.numbers.append_value(number);
        self.are_rows.append_value(matches!(entry, Entry::Row(_)));
        let bytes = self.keys.values_slice().len() + size_of_val(self.numbers.values_slice());
        if bytes >= BLOCK_BYTES { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> SqlResult<()> {
        if self.numbers.values_slice().is_empty() {
            return Ok(());
        }
        let columns: [(&str, ArrayRef); 3] = [
            ("key", Arc::new(self.keys.finish())),
            ("number", Arc::new(self.numbers.finish())),
            ("is_row", Arc::new(self.are_rows.finish())),
        ];
        self.blocks.push(RecordBatch::try_from_iter(columns).map_err(|error| from_arrow(&error))?)
    }
}

fn entries(block: &RecordBatch) -> impl Iterator<Item = (&[u8], Entry)> {
    let keys = block.column(0).as_binary::<i32>();
    let (numbers, are_rows) = (block.column(1).as_primitive::<UInt64Type>(), block.column(2).as_boolean());
    (0..block.num_rows()).map(move |at| {
        let number = numbers.value(at);
        (keys.value(at), if are_rows.value(at) { Entry::Row(number) } else { Entry::Count(number) })
    })
}
