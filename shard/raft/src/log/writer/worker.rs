//! What the writer does: one write and one sync for many rounds, and room for the next.

use std::sync::{Arc, atomic::Ordering};

use bytes::Bytes;

use super::{
    super::{
        error::LogError,
        extent::Extent,
        files::Files,
        record::{GroupId, Record, SEGMENT_HEADER},
        segment::{self, Position, Segment},
        shared::{Counters, LogOptions, State, read_entry},
    },
    Round, Tail,
};

/// Bytes of one write. Larger rounds still go out whole; collecting stops here so that no caller waits too long.
pub(super) const WRITE_BYTES: usize = 4 << 20;

/// Share of a segment that is allocated at once. A sync of a file that grows has to write the file system's journal too,
/// and costs half as much again as one inside the file; zeros written ahead make that one sync in many.
const GROWTH_SHARE: u64 = 64;

/// A small round writes those zeros in pieces of this size. Linux caches a large write as one folio, and walks all blocks of a folio
/// for each later write and sync in it.
const ZEROS_BYTES: usize = 32 << 10;

pub(super) struct Worker {
    files: Arc<dyn Files>,
    options: LogOptions,
    pub(super) state: Arc<State>,
    tail: Tail,
    buffer: Vec<u8>,
    /// The last segment when it was last looked for entries to move; once a segment is often enough.
    looked_at: u64,
    /// Entries that are written again so that their segment can go.
    moving: Option<Moving>,
    /// A write or sync has begun and has not succeeded.
    is_unsynced: bool,
}

/// Entries on their way to the end of the log.
struct Moving {
    segment: u64,
    entries: Vec<(GroupId, u64)>,
}

type Written = Vec<(GroupId, u64, Bytes, Position)>;

impl Worker {
    /// Sees to it that the last segment is there and begins with its checkpoint.
    pub(super) fn new(
        files: Arc<dyn Files>,
        options: LogOptions,
        state: Arc<State>,
        tail: Tail,
    ) -> Result<Self, LogError> {
        let mut worker =
            Self { files, options, state, tail, buffer: Vec::new(), looked_at: 0, moving: None, is_unsynced: false };
        if worker.state.segments.lock().is_empty() {
            worker.start_segment(1).map_err(|source| LogError::io("create a log segment", source))?;
        }
        // A crash may have left the last segment without its checkpoint; older ones are deleted only after one.
        worker.write_checkpoint()?;
        worker.record_extent(worker.state.extent())?;
        Ok(worker)
    }

    /// Writes rounds and syncs them once, tells everybody the outcome, and makes room for the next.
    pub(super) fn carry_out(&mut self, rounds: Vec<Round>) {
        let end = self.tail.next_sequence + rounds.iter().map(|round| round.records.len() as u64).sum::<u64>();
        let result = self.write(&rounds);
        let is_synced = self.state.durable.load(Ordering::Relaxed) > end;
        assert!(result.is_err() || is_synced, "a caller is told of success only after its records are synced");
        self.stop_on(&result);
        for round in rounds {
            round.answer.send(result.clone());
        }
        if result.is_ok() {
            let room = self.make_room();
            self.stop_on(&room);
            self.note_length();
        }
    }

    fn record_extent(&self, extent: Extent) -> Result<(), LogError> {
        let recorded = self.state.extent_store.as_ref().map_or(Ok(()), |store| store.record(extent, true));
        recorded.map_err(|source| LogError::io("record the extent of the Raft log", source))
    }

    /// Not synced, which would double the cost of a commit. An earlier length is true as well, so a failure does no harm.
    fn note_length(&self) {
        if let Some(store) = self.state.extent_store.as_ref().filter(|_| self.state.failure.get().is_none())
            && let Err(error) = store.record(self.state.extent(), false)
        {
            tracing::debug!(%error, "could not note the length of the Raft log");
        }
    }

    pub(super) fn end(&mut self) {
        if self.state.closing.load(Ordering::SeqCst) {
            self.close();
        }
    }

    fn stop_on(&self, result: &Result<(), LogError>) {
        if let Err(failure) = result
            && self.state.failure.set(failure.clone())
        {
            tracing::error!(%failure, "the Raft log stops accepting writes");
        }
    }

    /// Ends with a record that proves everything before it to be synced.
    fn close(&mut self) {
        if self.state.failure.get().is_some() {
            return;
        }
        if let Err(failure) = self.write_records(std::iter::empty()) {
            tracing::warn!(%failure, "could not close the Raft log in order; nothing acknowledged is lost");
        }
    }

    fn write(&mut self, rounds: &[Round]) -> Result<(), LogError> {
        if let Some(failure) = self.state.failure.get() {
            return Err(failure);
        }
        if self.tail.end >= self.options.segment_bytes {
            self.rotate()?;
        }
        let records = rounds.iter().flat_map(|round| &round.records);
        let written = self.write_records(records)?;
        self.note(written);
        let mut index = self.state.index.lock();
        rounds.iter().for_each(|round| index.release(round.freed.iter().copied()));
        Ok(())
    }

    /// Writes one round and syncs it.
    fn write_records<'r>(&mut self, records: impl Iterator<Item = &'r Record>) -> Result<Written, LogError> {
        assert!(!std::mem::replace(&mut self.is_unsynced, true), "nothing is written after a failed write or sync");
        let durable = self.state.durable.load(Ordering::Relaxed);
        assert_eq!(self.tail.next_sequence, durable, "a round follows the last synced record");
        let segment = self.last_segment();
        let mut written = Written::new();
        let mut buffer = std::mem::take(&mut self.buffer);
        let mut sequence = self.tail.next_sequence;
        Record::Round { durable }.encode(sequence, &mut buffer);
        for record in records {
            sequence += 1;
            let offset = self.tail.end + buffer.len() as u64;
            record.encode(sequence, &mut buffer);
            if let Record::Entry { group, index, payload } = record {
                let length = record.encoded_len() as u32;
                let position = Position { segment: segment.number, offset, length };
                written.push((*group, *index, payload.clone(), position));
            }
        }
        let end = self.tail.end + buffer.len() as u64;
        let piece = if buffer.len() < ZEROS_BYTES { ZEROS_BYTES } else { usize::MAX };
        if end > self.tail.allocated {
            self.tail.allocated = end.next_multiple_of((self.options.segment_bytes / GROWTH_SHARE).max(1));
            buffer.resize((self.tail.allocated - self.tail.end) as usize, 0);
        }
        let timer = telemetry::metrics::RAFT_LOG_SYNCS.time();
        let write = |at: u64, piece: &[u8]| segment.medium.write_at(piece, at).map(|()| at + piece.len() as u64);
        let outcome = buffer.chunks(piece).try_fold(self.tail.end, write).and_then(|_| segment.medium.sync());
        drop(timer);
        outcome.map_err(|source| LogError::io("write the Raft log", source))?;
        let Counters { records, bytes, syncs } = &self.state.counters;
        records.fetch_add(sequence - self.tail.next_sequence, Ordering::Relaxed);
        bytes.fetch_add(buffer.len() as u64, Ordering::Relaxed);
        syncs.fetch_add(1, Ordering::Relaxed);
        self.is_unsynced = false;
        self.tail.end = end;
        self.tail.next_sequence = sequence + 1;
        self.state.durable.store(self.tail.next_sequence, Ordering::Release);
        buffer.clear();
        buffer.shrink_to(WRITE_BYTES);
        self.buffer = buffer;
        Ok(written)
    }

    fn last_segment(&self) -> Segment {
        let segments = self.state.segments.lock();
        segments.last_key_value().expect("the log has a segment").1.clone()
    }

    /// Starts the next segment with a checkpoint of all groups.
    fn rotate(&mut self) -> Result<(), LogError> {
        let number = self.last_segment().number + 1;
        self.start_segment(number).map_err(|source| LogError::io("create a log segment", source))?;
        self.record_extent(self.state.extent())?;
        self.write_checkpoint()
    }

    fn write_checkpoint(&mut self) -> Result<(), LogError> {
        let checkpoint = self.state.index.lock().checkpoint();
        self.write_records(checkpoint.iter()).map(drop)
    }

    fn start_segment(&mut self, number: u64) -> std::io::Result<()> {
        let segment = Segment::create(self.files.as_ref(), number, self.tail.next_sequence)?;
        self.state.segments.lock().insert(number, segment);
        self.tail.end = SEGMENT_HEADER as u64;
        self.tail.allocated = SEGMENT_HEADER as u64;
        Ok(())
    }

    /// Deletes segments nobody needs; moves on entries that hold back too many, a bounded piece at a time.
    fn make_room(&mut self) -> Result<(), LogError> {
        self.delete_old()?;
        if self.moving.is_none() {
            self.moving = self.look_for_entries_to_move();
        }
        let Some(mut moving) = self.moving.take() else { return Ok(()) };
        let records = self.next_piece(&mut moving)?;
        if !records.is_empty() {
            let written = self.write_records(records.iter())?;
            self.note(written);
        }
        if moving.entries.is_empty() {
            return self.delete_old();
        }
        self.moving = Some(moving);
        Ok(())
    }

    /// The entries of the oldest segment, if that was asked for or there are too many segments, and most of what they hold is not needed any more.
    /// In a log that is needed as a whole, moving entries would only write it over and over.
    fn look_for_entries_to_move(&mut self) -> Option<Moving> {
        if self.state.reclaiming.swap(false, Ordering::SeqCst)
            && let Some(segment) = self.state.sparse_segment()
        {
            return Some(Moving { segment, entries: self.state.index.lock().entries_in(segment) });
        }
        let last = self.last_segment().number;
        if std::mem::replace(&mut self.looked_at, last) == last {
            return None;
        }
        let (segment, count) = {
            let segments = self.state.segments.lock();
            (*segments.first_key_value().expect("the log has a segment").0, segments.len())
        };
        let index = self.state.index.lock();
        let mostly_live = index.live_bytes() * 2 > count as u64 * self.options.segment_bytes;
        if count <= self.options.segments_max || mostly_live {
            return None;
        }
        Some(Moving { segment, entries: index.entries_in(segment) })
    }

    /// Takes entries of about `WRITE_BYTES`; those that are gone meanwhile need not move.
    fn next_piece(&self, moving: &mut Moving) -> Result<Vec<Record>, LogError> {
        let mut records = Vec::new();
        let segment = self.state.segments.lock().get(&moving.segment).cloned();
        let Some(segment) = segment else {
            // Everything in it was purged meanwhile, and it is deleted.
            moving.entries.clear();
            return Ok(records);
        };
        let mut bytes = 0;
        while bytes < WRITE_BYTES
            && let Some((group, at)) = moving.entries.pop()
        {
            let Some((cached, position)) = self.state.index.lock().entry_in(moving.segment, group, at) else {
                continue;
            };
            let payload = cached.map_or_else(|| read_entry(&segment, position), Ok)?;
            bytes += payload.len();
            records.push(Record::Entry { group, index: at, payload });
        }
        Ok(records)
    }

    fn note(&self, written: Written) {
        let mut index = self.state.index.lock();
        for (group, at, payload, position) in written {
            index.written(group, at, &payload, position);
        }
    }

    fn delete_old(&mut self) -> Result<(), LogError> {
        let needed = self.state.index.lock().oldest_live().unwrap_or(u64::MAX).min(self.last_segment().number);
        let doomed: Vec<u64> = self.state.segments.lock().range(..needed).map(|(number, _)| *number).collect();
        let is_needless = |number: &u64| self.state.index.lock().entries_in(*number).is_empty();
        debug_assert!(doomed.iter().all(is_needless), "a segment is deleted only once no entry is left in it");
        for number in &doomed {
            // Readers take this lock on the threads that serve Raft, so it is never held during I/O.
            let segment = self.state.segments.lock().remove(number);
            drop(segment);
            self.record_extent(self.state.extent())?;
            let removed = self.files.remove(&segment::name(*number));
            removed.map_err(|source| LogError::io("remove a log segment", source))?;
        }
        if !doomed.is_empty() {
            let synced = self.files.sync_directory();
            synced.map_err(|source| LogError::io("sync the log's directory", source))?;
        }
        Ok(())
    }
}
