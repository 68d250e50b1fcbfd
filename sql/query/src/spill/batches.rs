//! Batches that an operator keeps: in memory while its share allows, and then in a temporary file.

use std::{
    io::{Read, Write},
    ops::Range,
};

use access::handover::blocking;
use arrow::{
    buffer::Buffer,
    ipc::{reader::StreamDecoder, writer::StreamWriter},
    record_batch::RecordBatch,
};
use datafusion::execution::{
    TaskContext,
    memory_pool::{MemoryConsumer, MemoryReservation},
};
use encryption::{File, SpillDirectory};
use fragment::{batch_bytes, from_arrow};
use governor::TempFileSize;
use sql_error::{SqlError, SqlResult};

use super::failed;

/// A list of batches that grows at its end. Each can be read any number of times.
pub(crate) struct BatchStore {
    directory: SpillDirectory,
    /// Without it every batch goes to the file.
    memory: Option<MemoryReservation>,
    batches: Vec<Kept>,
    file: Option<BatchFile>,
}

enum Kept {
    InMemory(RecordBatch),
    InFile(Range<u64>),
}

/// One Arrow IPC stream for each batch, so that any can be read alone.
struct BatchFile {
    file: File,
    size: TempFileSize,
    end: u64,
}

impl BatchStore {
    pub(crate) fn new(operator: &str, task: &TaskContext, directory: &SpillDirectory) -> Self {
        let memory = MemoryConsumer::new(operator).with_can_spill(true).register(task.memory_pool());
        Self { memory: Some(memory), ..Self::on_disk(directory) }
    }

    /// For an operator that has used up its memory.
    pub(crate) fn on_disk(directory: &SpillDirectory) -> Self {
        Self { directory: directory.clone(), memory: None, batches: Vec::new(), file: None }
    }

    pub(crate) fn len(&self) -> usize {
        self.batches.len()
    }

    /// # Errors
    /// 53100 if the disk is full, 53400 beyond `temp_file_limit`.
    pub(crate) fn push(&mut self, batch: RecordBatch) -> SqlResult<()> {
        let fits = |memory: &MemoryReservation| memory.try_grow(batch_bytes(&batch)).is_ok();
        let kept = match self.file.is_none() && self.memory.as_ref().is_some_and(fits) {
            true => Kept::InMemory(batch),
            false => Kept::InFile(self.file()?.append(&batch)?),
        };
        self.batches.push(kept);
        Ok(())
    }

    /// Gives up its memory for what cannot spill.
    pub(crate) fn spill(&mut self) -> SqlResult<()> {
        for at in 0..self.batches.len() {
            if let Kept::InMemory(batch) = &self.batches[at] {
                let batch = batch.clone();
                self.batches[at] = Kept::InFile(self.file()?.append(&batch)?);
            }
        }
        self.free();
        Ok(())
    }

    /// The batch at a position; `None` behind the last one.
    pub(crate) fn get(&mut self, at: usize) -> SqlResult<Option<RecordBatch>> {
        match self.batches.get(at) {
            None => Ok(None),
            Some(Kept::InMemory(batch)) => Ok(Some(batch.clone())),
            Some(Kept::InFile(place)) => {
                let place = place.clone();
                self.file()?.read(place).map(Some)
            }
        }
    }

    /// Forgets all batches.
    pub(crate) fn clear(&mut self) {
        self.batches.clear();
        self.file = None;
        self.free();
    }

    fn free(&self) {
        if let Some(memory) = &self.memory {
            memory.free();
        }
    }

    fn file(&mut self) -> SqlResult<&mut BatchFile> {
        Ok(match &mut self.file {
            Some(file) => file,
            none => {
                let file = self.directory.create().map_err(failed)?;
                none.insert(BatchFile { file, size: TempFileSize::of_current(), end: 0 })
            }
        })
    }
}

impl BatchFile {
    fn append(&mut self, batch: &RecordBatch) -> SqlResult<Range<u64>> {
        let stream = StreamWriter::try_new(Vec::new(), batch.schema_ref()).and_then(|mut writer| {
            writer.write(batch)?;
            writer.into_inner()
        });
        let stream = stream.map_err(|error| from_arrow(&error))?;
        self.size.grow(stream.len())?;
        blocking(|| self.file.write_all(&stream)).map_err(failed)?;
        let start = self.end;
        self.end += stream.len() as u64;
        Ok(start..self.end)
    }

    fn read(&mut self, place: Range<u64>) -> SqlResult<RecordBatch> {
        let mut stream = vec![0; (place.end - place.start) as usize];
        blocking(|| self.file.read_from(place.start).read_exact(&mut stream)).map_err(failed)?;
        let batch = StreamDecoder::new().decode(&mut Buffer::from_vec(stream)).map_err(|error| from_arrow(&error))?;
        batch.ok_or_else(|| SqlError::internal("a temporary file lacks a batch"))
    }
}
