//! The log as its users see it.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use encryption::Encryption;
use parking_lot::Mutex;

use super::{
    error::LogError,
    extent::{Extent, ExtentStore},
    failure::Failure,
    files::Files,
    index::{Index, Slot},
    record::{GroupId, Record},
    recovery::{self, Recovered},
    segment::{self, Position, Segment},
    writer::{Answer, Round, Tail, Writer},
};

/// Sizes of the log.
#[derive(Clone, Copy, Debug)]
pub struct LogOptions {
    /// Bytes after which a new segment is started.
    pub segment_bytes: u64,
    /// Segments after which entries that hold the oldest back are written again.
    pub segments_max: usize,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self { segment_bytes: 64 << 20, segments_max: 16 }
    }
}

/// An amount of entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) entries: u64,
    pub(crate) bytes: u64,
}

/// Segments of garbage that are not worth moving entries for: the oldest live one and the last are seldom full of live entries.
const SLACK_SEGMENTS: u64 = 2;

/// Where the log's writer runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Execution {
    /// On a thread of its own, which waits for the disk.
    Thread,
    /// As a task of the runtime that opens the log, for simulations: nothing happens beside the runtime.
    Task {
        /// How long a round takes, by the runtime's clock.
        round: Duration,
    },
}

/// State shared by callers and the writer.
pub(super) struct State {
    pub(super) index: Mutex<Index>,
    pub(super) segments: Mutex<BTreeMap<u64, Segment>>,
    /// Set by the first failed write or sync; never cleared.
    pub(super) failure: Failure,
    /// Set when the log is closed in order.
    pub(super) closing: AtomicBool,
    /// Has the writer move the entries of a sparse segment after its next round.
    pub(super) reclaiming: AtomicBool,
    segment_bytes: u64,
    pub(super) counters: Counters,
    /// Records below this sequence number are synced.
    pub(super) durable: AtomicU64,
    pub(super) extent_store: Option<Arc<dyn ExtentStore>>,
}

/// What the log has done since it was opened.
#[derive(Debug, Default)]
pub(super) struct Counters {
    pub(super) records: AtomicU64,
    pub(super) bytes: AtomicU64,
    pub(super) syncs: AtomicU64,
}

/// What a log has done since it was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogStatistics {
    /// Records appended.
    pub records: u64,
    /// Bytes written.
    pub bytes: u64,
    /// Syncs. Far fewer than records when many groups or clients share them.
    pub syncs: u64,
}

/// Called once with the outcome of a round.
pub(crate) type Done = Box<dyn FnOnce(Result<(), LogError>) + Send>;

/// One durable log for many groups. Shared as `Arc`; dropping the last one ends the writer.
pub struct SharedLog {
    state: Arc<State>,
    writer: Writer,
    /// Held while a submission is applied to the index and queued, so that both see the same order. The writer takes
    /// the index lock only, and so always makes room in the queue.
    order: Mutex<()>,
    encryption: Encryption,
    length_at_start: u64,
}

fn extent_of(segments: &BTreeMap<u64, Segment>, length: u64) -> Extent {
    let number = |segment: Option<&u64>| segment.copied().unwrap_or(0);
    Extent { first_segment: number(segments.keys().next()), last_segment: number(segments.keys().next_back()), length }
}

impl State {
    /// What the log holds now.
    pub(super) fn extent(&self) -> Extent {
        extent_of(&self.segments.lock(), self.durable.load(Ordering::Acquire))
    }

    /// The oldest segment with a live entry, if it holds back more garbage than the log has live entries.
    pub(super) fn sparse_segment(&self) -> Option<u64> {
        let last = *self.segments.lock().last_key_value()?.0;
        let index = self.index.lock();
        let oldest = index.oldest_live()?;
        let held_bytes = (last + 1).saturating_sub(oldest + SLACK_SEGMENTS) * self.segment_bytes;
        (held_bytes > 2 * index.live_bytes()).then_some(oldest)
    }
}

impl SharedLog {
    /// Opens the log of a directory, reading back what is there.
    pub fn open(files: Arc<dyn Files>, options: LogOptions) -> Result<Self, LogError> {
        Self::open_with(files, options, Execution::Thread)
    }

    /// The same, with a say in where the writer runs.
    pub fn open_with(files: Arc<dyn Files>, options: LogOptions, execution: Execution) -> Result<Self, LogError> {
        Self::start(files, options, execution, None)
    }

    /// Opens a log that must hold what a store has recorded of it, and keeps that record.
    pub fn open_recorded(
        files: Arc<dyn Files>,
        options: LogOptions,
        execution: Execution,
        store: Arc<dyn ExtentStore>,
    ) -> Result<Self, LogError> {
        Self::start(files, options, execution, Some(store))
    }

    fn start(
        files: Arc<dyn Files>,
        options: LogOptions,
        execution: Execution,
        extent_store: Option<Arc<dyn ExtentStore>>,
    ) -> Result<Self, LogError> {
        let Recovered { index, segments, next_sequence, end, allocated } = recovery::recover(files.as_ref())?;
        // Before the writer starts, which makes the log longer.
        if let Some(store) = &extent_store {
            extent_of(&segments, next_sequence).check_covers(store.extent())?;
        }
        let state = Arc::new(State {
            index: Mutex::new(index),
            segments: Mutex::new(segments),
            failure: Failure::new(),
            closing: AtomicBool::new(false),
            reclaiming: AtomicBool::new(false),
            segment_bytes: options.segment_bytes,
            counters: Counters::default(),
            durable: AtomicU64::new(next_sequence),
            extent_store,
        });
        let writer =
            Writer::start(files, options, execution, Arc::clone(&state), Tail { next_sequence, end, allocated })?;
        Ok(Self {
            state,
            writer,
            order: Mutex::new(()),
            encryption: Encryption::default(),
            length_at_start: next_sequence,
        })
    }

    /// Has the payloads of entries encrypted, and the host's snapshots. The framing stays readable, since recovery looks for zeros.
    #[must_use]
    pub fn with_encryption(self, encryption: Encryption) -> Self {
        Self { encryption, ..self }
    }

    pub(crate) fn encryption(&self) -> &Encryption {
        &self.encryption
    }

    /// Runs the cipher over a payload.
    fn ciphering<T>(&self, payload: Bytes, work: impl FnOnce(&Encryption, Bytes) -> T) -> T {
        let bytes = self.encryption.keyring().map_or(0, |_| payload.len());
        storage::blocking_if_large(bytes, || work(&self.encryption, payload))
    }

    /// Records that were ever synced.
    pub fn length(&self) -> u64 {
        self.state.durable.load(Ordering::Acquire)
    }

    /// Its length when it was opened and now, for other nodes to remember. Zeros unless its extent is recorded.
    pub(crate) fn lengths_to_tell(&self) -> (u64, u64) {
        if self.state.extent_store.is_some() { (self.length_at_start, self.length()) } else { (0, 0) }
    }

    /// Stops the log, also for later starts, because another node has shown that the volume was further.
    pub fn fail_as_outdated(&self, evidence: &str) {
        if self.failure().is_some() {
            return;
        }
        if let Some(Err(error)) = self.state.extent_store.as_ref().map(|store| store.outdate()) {
            tracing::error!(%error, "could not record that the Raft log is an older copy");
        }
        self.fail(LogError::Lost(format!("it is an older copy, and {evidence}")));
    }

    /// The numbers of its segments.
    pub fn segments(&self) -> Vec<u64> {
        self.state.segments.lock().keys().copied().collect()
    }

    /// Reads a segment and checks every record that is synced. Answers the bytes read, none of a segment that is gone. Blocks.
    pub fn verify(&self, number: u64) -> Result<u64, LogError> {
        let durable = self.state.durable.load(Ordering::Acquire);
        let segment = self.state.segments.lock().get(&number).cloned();
        segment.map_or(Ok(0), |segment| segment.verify(durable))
    }

    /// Groups the log knows.
    pub fn groups(&self) -> Vec<GroupId> {
        let mut groups: Vec<GroupId> = self.state.index.lock().groups.keys().copied().collect();
        groups.sort_unstable();
        groups
    }

    /// Appends entries with consecutive indexes. They can be read at once; `done` is called when they are durable.
    pub fn append(&self, group: GroupId, entries: Vec<(u64, Bytes)>, done: Done) {
        let entries = entries.into_iter().map(|(index, payload)| (index, self.ciphering(payload, Encryption::seal)));
        let records = entries.map(|(index, payload)| Record::Entry { group, index, payload }).collect();
        self.submit(records, done);
    }

    /// Saves a vote; `done` is called when it is durable.
    pub fn save_vote(&self, group: GroupId, vote: Bytes, done: Done) {
        self.submit(vec![Record::Vote { group, payload: vote }], done);
    }

    /// Drops entries from `index` on.
    pub fn truncate(&self, group: GroupId, index: u64, done: Done) {
        self.submit(vec![Record::Truncate { group, index }], done);
    }

    /// Drops entries up to and including `index`, remembering the id of the last.
    pub fn purge(&self, group: GroupId, index: u64, id: Bytes, done: Done) {
        self.submit(vec![Record::Purge { group, index, payload: id }], done);
    }

    /// Forgets a group.
    pub fn drop_group(&self, group: GroupId, done: Done) {
        self.submit(vec![Record::Drop { group }], done);
    }

    /// The segment whose entries are worth [moving](Self::reclaim), if there is one.
    pub(crate) fn sparse_segment(&self) -> Option<u64> {
        self.state.sparse_segment()
    }

    /// Has a piece of that segment's entries written again at the tail, after an empty round.
    pub(crate) fn reclaim(&self, done: Done) {
        self.state.reclaiming.store(true, Ordering::SeqCst);
        self.submit(Vec::new(), done);
    }

    fn submit(&self, records: Vec<Record>, done: Done) {
        if let Some(failure) = self.failure() {
            return done(Err(failure));
        }
        let order = self.order.lock();
        let mut index = self.state.index.lock();
        let freed = records.iter().flat_map(|record| index.apply(record, None)).collect();
        drop(index);
        let refused = self.writer.submit(Round { records, freed, answer: Answer::new(done) });
        drop(order);
        if let Some(round) = refused {
            round.answer.send(Err(self.failure().unwrap_or(LogError::Closed)));
        }
    }

    /// What it has done since it was opened.
    pub fn statistics(&self) -> LogStatistics {
        let Counters { records, bytes, syncs } = &self.state.counters;
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        LogStatistics { records: read(records), bytes: read(bytes), syncs: read(syncs) }
    }

    /// The failure that stopped the log, if one did.
    pub fn failure(&self) -> Option<LogError> {
        self.state.failure.get()
    }

    /// Ends in order: what was submitted is written, then a mark that proves it to be complete. Later calls are answered
    /// with `Closed`, and nothing is written once this returns, whoever still holds the log. Blocks for a sync.
    pub fn close(&self) {
        self.state.closing.store(true, Ordering::SeqCst);
        self.writer.stop();
        self.state.failure.set(LogError::Closed);
    }

    /// Stops the log for good: nothing is written any more, and every later call is answered with this failure.
    pub fn fail(&self, failure: LogError) {
        if self.state.failure.set(failure.clone()) {
            tracing::error!(%failure, "the Raft log stops accepting writes");
        }
    }

    /// Waits for a failure that stops the log. Closing it in order is none.
    pub async fn failed(&self) -> LogError {
        self.state.failure.wait().await
    }

    /// The group's vote.
    pub fn vote(&self, group: GroupId) -> Option<Bytes> {
        self.state.index.lock().groups.get(&group)?.vote.clone()
    }

    /// Index and id of the group's last purged entry.
    pub fn purged(&self, group: GroupId) -> Option<(u64, Bytes)> {
        self.state.index.lock().groups.get(&group)?.purged.clone()
    }

    /// Index of the group's last entry.
    pub fn last_index(&self, group: GroupId) -> Option<u64> {
        self.state.index.lock().groups.get(&group)?.entries.last_key_value().map(|(index, _)| *index)
    }

    /// Entries of `[start, end)` that exist, in order.
    pub fn read(&self, group: GroupId, start: u64, end: u64) -> Result<Vec<(u64, Bytes)>, LogError> {
        let found = self.locate(group, start, end);
        let read = found.into_iter().map(|(index, place)| {
            let stored = match place {
                Place::Cached(payload) => payload,
                Place::Stored(segment, position) => storage::blocking(move || read_entry(&segment, position))?,
            };
            let reason = "has an entry in its Raft log that cannot be decrypted";
            let payload = self.ciphering(stored, Encryption::unseal);
            payload.map(|payload| (index, payload)).ok_or(LogError::Mismatch { group: group.0, reason })
        });
        read.collect()
    }

    /// The first entries of `[start, end)`: as many as have up to `bytes` together, and one in any case.
    pub fn read_some(&self, group: GroupId, start: u64, end: u64, bytes: usize) -> Result<Vec<(u64, Bytes)>, LogError> {
        let (mut entries, mut sum) = (Vec::new(), 0);
        for at in start..end {
            let Some(entry) = self.read(group, at, at + 1)?.pop() else { break };
            sum += entry.1.len();
            if sum > bytes && !entries.is_empty() {
                break;
            }
            entries.push(entry);
        }
        Ok(entries)
    }

    /// The oldest entry after which a group's entries have at most so many bytes together.
    pub fn tail_within(&self, group: GroupId, bytes: u64) -> Option<u64> {
        let index = self.state.index.lock();
        let entries = index.groups.get(&group)?.entries.iter().rev();
        let mut sum = 0;
        for (at, slot) in entries {
            sum += slot.bytes();
            if sum > bytes {
                return Some(*at);
            }
        }
        None
    }

    /// A group's entries after an index.
    pub(crate) fn size_after(&self, group: GroupId, after: u64) -> Size {
        let index = self.state.index.lock();
        let slots = index.groups.get(&group).into_iter().flat_map(|group| group.entries.range(after + 1..));
        slots.fold(Size::default(), |sum, (_, slot)| Size { entries: sum.entries + 1, bytes: sum.bytes + slot.bytes() })
    }

    /// Where entries are. A segment found here stays readable even if it is deleted meanwhile.
    fn locate(&self, group: GroupId, start: u64, end: u64) -> Vec<(u64, Place)> {
        let index = self.state.index.lock();
        let Some(state) = index.groups.get(&group).filter(|_| start < end) else { return Vec::new() };
        let segments = self.state.segments.lock();
        let place = |slot: &Slot| match (&slot.cached, slot.position) {
            (Some(payload), _) => Place::Cached(payload.clone()),
            (None, Some(position)) => Place::Stored(segments[&position.segment].clone(), position),
            (None, None) => unreachable!("an entry is in memory until it is written"),
        };
        state.entries.range(start..end).map(|(index, slot)| (*index, place(slot))).collect()
    }
}

/// Where an entry can be read.
enum Place {
    Cached(Bytes),
    Stored(Segment, Position),
}

/// Reads and checks an entry's payload.
pub(super) fn read_entry(segment: &Segment, position: Position) -> Result<Bytes, LogError> {
    let bytes = segment.read(position).map_err(|source| LogError::io("read a log entry", source))?;
    match Record::decode(&bytes) {
        Ok((_, Record::Entry { payload, .. }, _)) => Ok(payload),
        Ok(_) | Err(_) => Err(LogError::Corrupt {
            path: PathBuf::from(segment::name(position.segment)),
            offset: position.offset,
            reason: "an entry is damaged",
        }),
    }
}
