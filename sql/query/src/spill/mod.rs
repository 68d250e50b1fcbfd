//! A queue for the rows that a statement keeps for later, which spills to a temporary file.
//!
//! # Invariant
//! Items leave in the order in which they came: those of `head`, then the file's blocks, then `tail`.

mod batches;
mod encoding;

use std::{
    collections::VecDeque,
    io::{self, Read, Write},
};

use access::handover::blocking;
use datafusion::execution::memory_pool::MemoryReservation;
use encryption::File;
use governor::TempFileSize;
use sql_error::{SqlError, SqlResult, SqlState};

pub(crate) use self::batches::BatchStore;
pub use self::encoding::Spill;
use crate::QueryEngine;

/// Memory of the items from which further ones are spilled. Tests come to that sooner.
const HEAD_BYTES_MAX: usize = if cfg!(debug_assertions) { 256 << 10 } else { 4 << 20 };
/// Encoded bytes that are written and read at once. Decoded, they take a few times as much.
const BLOCK_BYTES: usize = HEAD_BYTES_MAX / 8;
/// Items of a batch, and the bytes at which it ends sooner.
const BATCH_ITEMS_MAX: usize = 2048;
const BATCH_BYTES_MAX: usize = 2 << 20;

/// First in, first out. It takes a few megabytes of memory however long it is, which count as query memory once it spills.
pub struct SpillQueue<T> {
    head: VecDeque<T>,
    head_bytes: usize,
    head_bytes_max: usize,
    spilled: Option<Box<Spilled>>,
    /// Of all items, wherever they are.
    count: usize,
    bytes: usize,
}

struct Spilled {
    file: File,
    size: TempFileSize,
    /// The lengths of the file's blocks that were not read back.
    blocks: VecDeque<usize>,
    tail: Vec<u8>,
    _memory: MemoryReservation,
}

impl<T> Default for SpillQueue<T> {
    fn default() -> Self {
        Self::spilling_from(HEAD_BYTES_MAX)
    }
}

impl<T> SpillQueue<T> {
    /// One that spills once its items take so many bytes.
    pub fn spilling_from(head_bytes_max: usize) -> Self {
        Self { head: VecDeque::new(), head_bytes: 0, head_bytes_max, spilled: None, count: 0, bytes: 0 }
    }
}

impl<T: Spill> SpillQueue<T> {
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Whether [`Self::pop_batch`] would answer a full batch.
    pub fn has_batch(&self) -> bool {
        is_batch(self.count, self.bytes)
    }

    /// # Errors
    /// 53100 if the disk is full, 53400 beyond `temp_file_limit`.
    pub fn push(&mut self, item: T, queries: &QueryEngine) -> SqlResult<()> {
        let bytes = item.memory();
        (self.count, self.bytes) = (self.count + 1, self.bytes + bytes);
        let spilled = match &mut self.spilled {
            Some(spilled) => spilled,
            None if self.head_bytes < self.head_bytes_max => {
                self.head_bytes += bytes;
                self.head.push_back(item);
                return Ok(());
            }
            none => none.insert(Spilled::new(queries)?),
        };
        item.encode(&mut spilled.tail);
        if spilled.tail.len() >= BLOCK_BYTES {
            let block = std::mem::take(&mut spilled.tail);
            spilled.size.grow(block.len())?;
            blocking(|| spilled.file.write_all(&block)).map_err(failed)?;
            spilled.blocks.push_back(block.len());
        }
        Ok(())
    }

    pub fn extend(&mut self, items: impl IntoIterator<Item = T>, queries: &QueryEngine) -> SqlResult<()> {
        items.into_iter().try_for_each(|item| self.push(item, queries))
    }

    pub fn pop(&mut self) -> SqlResult<Option<T>> {
        if self.head.is_empty() {
            self.read_block()?;
        }
        let Some(item) = self.head.pop_front() else {
            assert!(self.count == 0, "every item comes back");
            return Ok(None);
        };
        let bytes = item.memory();
        // A value may take other memory once it is decoded than it took at first.
        (self.count, self.bytes) = (self.count - 1, self.bytes.saturating_sub(bytes));
        self.head_bytes -= bytes;
        Ok(Some(item))
    }

    /// The first items; `None` if there are none.
    pub fn pop_batch(&mut self) -> SqlResult<Option<Vec<T>>> {
        let (mut batch, before) = (Vec::with_capacity(self.count.min(BATCH_ITEMS_MAX)), self.bytes);
        while !is_batch(batch.len(), before - self.bytes)
            && let Some(item) = self.pop()?
        {
            batch.push(item);
        }
        Ok(Some(batch).filter(|batch| !batch.is_empty()))
    }

    fn read_block(&mut self) -> SqlResult<()> {
        let Some(mut spilled) = self.spilled.take() else { return Ok(()) };
        let block = match spilled.blocks.pop_front() {
            Some(length) => {
                let mut block = vec![0; length];
                blocking(|| spilled.file.read_exact(&mut block)).map_err(failed)?;
                self.spilled = Some(spilled);
                block
            }
            None => spilled.tail,
        };
        let mut rest = &block[..];
        while !rest.is_empty() {
            let item = T::decode(&mut rest)?;
            self.head_bytes += item.memory();
            self.head.push_back(item);
        }
        Ok(())
    }
}

fn is_batch(count: usize, bytes: usize) -> bool {
    count >= BATCH_ITEMS_MAX || (count > 0 && bytes >= BATCH_BYTES_MAX)
}

impl Spilled {
    fn new(queries: &QueryEngine) -> SqlResult<Box<Self>> {
        let file = queries.spill_directory.create().map_err(failed)?;
        let memory = queries.reservation("rows that a statement keeps for later");
        // It has that memory already, and needs no more.
        memory.grow(HEAD_BYTES_MAX + BLOCK_BYTES);
        let size = TempFileSize::of_current();
        Ok(Box::new(Self { file, size, blocks: VecDeque::new(), tail: Vec::new(), _memory: memory }))
    }
}

fn failed(error: io::Error) -> SqlError {
    let state = if error.kind() == io::ErrorKind::StorageFull { SqlState::DiskFull } else { SqlState::IoError };
    SqlError::new(state, format!("could not keep the rows of a statement in a temporary file: {error}"))
}
