//! The state machine of one shard.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use ahash::AHashMap;
use bytes::Bytes;
use parking_lot::RwLock;
use prost::Message;
use proto::{
    ShardId, Timestamp, TxnId,
    kv::{self, command, failure, response},
};
use raft::{Capture, Committed, Fatal, StateMachine};
use storage::{Batch, Cf, Engine, Operation, Span};
use tokio::sync::Notify;

use super::{
    observers::Change,
    range, snapshot,
    write_set::{Difference, WriteSet},
};
use crate::{
    columnar::ColumnarCache,
    histogram::{Buckets, Histogram, StoredHistogram},
    intent_keys::IntentKeys,
    latches::{Latch, Latches},
    local,
    locks::LockTable,
    mvcc::{EmptySpans, encode_signed, stored_value, version_key, version_suffix},
    neighbours::Neighbours,
    node::Environment,
    range_cache::RangeCache,
    read::inner_span,
    replica::stale,
    replicated_locks::Kept,
};

/// About what a version takes beside key and value.
const VERSION_BYTES: usize = 16;

/// From this size on a run's writes go out before its next command. Their latches and locks wait for that.
const UNWRITTEN_BYTES_MAX: usize = 256 << 10;

/// What the applying side and the serving side of a replica share.
pub(crate) struct Shared {
    pub(crate) shard: ShardId,
    /// The node that it is on.
    pub(super) node: u64,
    pub(crate) engine: Arc<dyn Engine>,
    /// Present range and epoch.
    pub(crate) range: RwLock<kv::Range>,
    pub(crate) latches: Latches,
    pub(crate) locks: Arc<LockTable>,
    /// Keys with intents in the range.
    pub(crate) intents: IntentKeys,
    /// Spans in which every key is deleted. One of the [observers](super::observers), like the next two and the histogram.
    pub(crate) empty_spans: Arc<EmptySpans>,
    pub(crate) columnar: Arc<ColumnarCache>,
    pub(crate) range_cache: RangeCache,
    pub(super) prepared_loads: super::load::PreparedLoads,
    /// The distribution of its versions.
    pub(crate) histogram: Histogram,
    pub(crate) stored_histogram: StoredHistogram,
    /// Locks that outlive their leader.
    pub(crate) kept: Kept,
    /// Oldest accepted layout version of tables that were altered.
    pub(crate) fences: RwLock<AHashMap<u32, u64>>,
    /// Milliseconds up to which records of aborted transactions were swept. Changed and asked by commands only.
    pub(crate) swept_ms: AtomicU64,
    /// Whether the range may hold records of aborted transactions. Without any, commits need not look for theirs.
    pub(crate) has_aborts: AtomicBool,
    /// Set once the replica is being removed; nothing is written for it any more. Held while the machine writes.
    pub(super) retired: RwLock<bool>,
    /// Below this, versions were dropped that readers there would see.
    pub(crate) collected: AtomicU64,
    /// Counts beginnings and ends of replacing the whole state: odd while that is under way.
    restores: AtomicU64,
    /// Grows after every change of the state by commands or a snapshot.
    changes: AtomicU64,
    /// What `changes` was when no garbage was left, nor anything that time makes garbage of; 0 before.
    pub(crate) clean_at: AtomicU64,
    pub(super) neighbours: Arc<Neighbours>,
    /// Told when a shard was split off this one, or merged into it.
    pub(crate) range_changed: Arc<Notify>,
    /// Of the node: grows with every change of the range.
    ranges_version: Arc<AtomicU64>,
    /// Of the node.
    pub(super) large: Arc<crate::large::LargeTables>,
    /// Of the node.
    admission: Arc<crate::admission::Admission>,
}

/// Applies a shard's commands.
pub(crate) struct Machine {
    shared: Arc<Shared>,
}

/// The writes of one run of commands.
pub(super) struct Run<'a> {
    pub(super) shared: &'a Shared,
    /// Where the machine is once the run is written.
    pub(super) position: Bytes,
    batch: Batch,
    /// Once written: whose latches and locks go.
    effects: Vec<Effect>,
    pub(super) intents: WriteSet<Bytes, kv::Intent>,
    pub(super) records: WriteSet<Vec<u8>, kv::TxnStatus>,
    /// Keys whose intents the batch adds already, and those whose intents it removes.
    pub(super) intents_added: Vec<Bytes>,
    pub(super) intents_removed: Vec<Bytes>,
    /// Bytes of the commands since the last write.
    command_bytes: usize,
}

/// What follows once a command's writes can be read.
pub(super) enum Effect {
    /// A one-phase commit: latches and locks go.
    Committed(Latch, Vec<kv::Write>),
    /// Intents stand: latches go, locks stay.
    Prepared(Latch, Vec<kv::Write>),
    /// Shards were split off: the node starts them.
    Split,
    /// A record says how its transaction ended: those who wait for that look again.
    Decided,
    /// Intents are resolved: locks go, and those who waited look again.
    Resolved(TxnId),
}

impl Shared {
    /// Reads what there is of a shard.
    pub(crate) fn load(range: kv::Range, environment: &Environment, locks: Arc<LockTable>) -> Result<Self, Fatal> {
        let shard = ShardId(range.shard);
        let engine = Arc::clone(&environment.engine);
        let (memory, files) = (Arc::clone(&environment.columnar_memory), Arc::clone(&environment.column_files));
        let shared = Self {
            shard,
            node: environment.raft.node(),
            histogram: Histogram::default(),
            stored_histogram: StoredHistogram::default(),
            range_cache: RangeCache::new(
                Arc::clone(&environment.range_cache_bytes),
                Arc::clone(&environment.columnar_memory),
            ),
            prepared_loads: Default::default(),
            columnar: ColumnarCache::open(shard, span_of(&range), engine.as_ref(), memory, files)?,
            neighbours: Arc::clone(&environment.neighbours),
            fences: RwLock::new(range::read_fences(engine.as_ref(), shard)?),
            swept_ms: AtomicU64::new(range::read_swept(engine.as_ref(), shard)?),
            has_aborts: AtomicBool::new(true),
            empty_spans: Arc::new(EmptySpans::new(Arc::clone(&engine), span_of(&range))),
            engine,
            range: RwLock::new(range),
            latches: Latches::default(),
            locks,
            intents: IntentKeys::default(),
            kept: Kept::default(),
            retired: RwLock::new(false),
            restores: AtomicU64::new(0),
            collected: AtomicU64::new(0),
            changes: AtomicU64::new(1),
            clean_at: AtomicU64::new(0),
            range_changed: Arc::clone(&environment.range_changed),
            ranges_version: Arc::clone(&environment.ranges_version),
            large: Arc::clone(&environment.large),
            admission: Arc::clone(&environment.admission),
        };
        range::reload(&shared, &shared.span())?;
        match shared.neighbours.take_histogram(shard) {
            Some(buckets) => shared.histogram.reset(buckets),
            None => StoredHistogram::load(&shared)?,
        }
        Ok(shared)
    }

    /// What the engine knows of the range's size without reading it.
    pub(crate) fn guess_histogram(&self) -> Buckets {
        let span = self.span();
        Buckets::guess(&span, self.engine.approximate_size(Cf::Data, &span))
    }

    /// Stops the machine for good. Answers the range whose data is to be removed, unless a merge has given it away.
    pub(crate) fn retire(&self) -> Option<Span> {
        let was_retired = std::mem::replace(&mut *self.retired.write(), true);
        (!was_retired).then(|| self.span())
    }

    /// Runs something that writes the shard's own keys, which must not outlast its removal.
    pub(crate) fn unless_retired<T>(&self, write: impl FnOnce() -> T) -> Option<T> {
        let retired = self.retired.read();
        (!*retired).then(write)
    }

    /// Names the state that is built upon command by command; `None` while it is being replaced or removed.
    pub(crate) fn generation(&self) -> Option<u64> {
        let restores = self.restores.load(Ordering::SeqCst);
        let stands = restores.is_multiple_of(2) && self.retired.try_read().is_some_and(|retired| !*retired);
        stands.then_some(restores)
    }

    /// How far its state has changed. Read before the state is, it misses nothing that is not in there.
    pub(crate) fn changes(&self) -> u64 {
        self.changes.load(Ordering::SeqCst)
    }

    /// Takes over another range.
    pub(super) fn set_range(&self, range: kv::Range) -> Result<(), Fatal> {
        self.change(Change::Range(&span_of(&range)), || {
            *self.range.write() = range;
            Ok(())
        })?;
        self.ranges_version.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }

    pub(crate) fn span(&self) -> Span {
        span_of(&self.range.read())
    }
}

fn span_of(range: &kv::Range) -> Span {
    range.span.as_ref().map(inner_span).unwrap_or_default()
}

impl Machine {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self { shared }
    }
}

impl<'a> Run<'a> {
    fn new(shared: &'a Shared, position: Bytes) -> Self {
        let (batch, effects, intents, records, intents_added, intents_removed, command_bytes) = Default::default();
        Self { shared, position, batch, effects, intents, records, intents_added, intents_removed, command_bytes }
    }

    /// The batch to add to.
    pub(super) fn batch(&mut self) -> &mut Batch {
        &mut self.batch
    }

    /// Writes what there is, so that it can be read.
    pub(super) fn settle(&mut self) -> Result<(), Fatal> {
        self.command_bytes = 0;
        self.records.drain_into(&mut self.batch, Cf::Local);
        let Difference { mut added, removed } = self.intents.drain_into(&mut self.batch, Cf::Intents);
        self.intents_removed.extend(removed);
        added.append(&mut self.intents_added);
        let adds_intents = !added.is_empty();
        if adds_intents {
            self.shared.intents.add(added);
        }
        if !self.batch.is_empty() {
            let batch = Arc::new(std::mem::take(&mut self.batch));
            let timer = telemetry::metrics::STORAGE_WRITES.time();
            let store = || {
                pause::thread("apply: before the engine");
                let stored = self.shared.engine.write(&batch).map_err(fatal);
                pause::thread("apply: after the engine");
                stored
            };
            self.shared.change(Change::Batch(&batch), store)?;
            drop(timer);
        }
        if adds_intents {
            self.shared.intents.written();
        }
        if !self.intents_removed.is_empty() {
            self.shared.intents.remove(&std::mem::take(&mut self.intents_removed));
        }
        pause::thread("apply: before latches and locks go");
        for effect in self.effects.drain(..) {
            match effect {
                Effect::Committed(latch, writes) => {
                    self.shared.latches.release(latch, writes.iter().map(|write| &write.key));
                    self.shared.locks.release_all(latch.0);
                }
                Effect::Prepared(latch, writes) => {
                    self.shared.latches.release(latch, writes.iter().map(|write| &write.key))
                }
                Effect::Decided => self.shared.latches.wake(),
                Effect::Split => self.shared.range_changed.notify_one(),
                Effect::Resolved(txn) => {
                    self.shared.locks.release_all(txn);
                    self.shared.latches.wake();
                }
            }
        }
        Ok(())
    }

    /// The same if that includes a version of a key.
    pub(super) fn settle_versions(&mut self, key: &[u8]) -> Result<(), Fatal> {
        let is_version =
            |operation| matches!(operation, Operation::Put(Cf::Data, version, _) if version.starts_with(key));
        if self.batch.operations().any(is_version) { self.settle() } else { Ok(()) }
    }

    pub(super) fn after(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    /// Adds a committed version.
    pub(super) fn put_version(&mut self, key: &[u8], ts: Timestamp, value: Option<&[u8]>) {
        self.batch.put_parts(Cf::Data, [key, &version_suffix(ts)], stored_value(value));
    }

    pub(super) fn put_fences(&mut self, fences: &[kv::Fence]) {
        for fence in fences {
            let key = local::fence(self.shared.shard, fence.table);
            self.batch.put(Cf::Local, key, fence.version.to_be_bytes());
            let mut known = self.shared.fences.write();
            let oldest = known.entry(fence.table).or_default();
            *oldest = (*oldest).max(fence.version);
        }
    }

    fn apply(&mut self, bytes: &Bytes) -> Result<response::Body, Fatal> {
        let command = kv::Command::decode(bytes.clone())
            .map_err(|error| Fatal::damaged(format!("a command is damaged: {error}")))?;
        let range = self.shared.range.read();
        let is_barred = match &command.body {
            Some(command::Body::ChangeRange(_)) => false,
            Some(command::Body::Split(_)) => range.frozen || range.merge.is_some(),
            _ => range.frozen,
        };
        if command.epoch != range.epoch || is_barred {
            return Ok(failed(stale(&range)));
        }
        drop(range);
        if self.command_bytes.max(self.batch.bytes()) >= UNWRITTEN_BYTES_MAX {
            self.settle()?;
        }
        self.command_bytes += bytes.len();
        for decide in command.decisions {
            assert!(decide.commit && decide.staged, "only the decision of an acknowledged commit is carried");
            self.decide(decide)?;
        }
        for resolve in command.resolutions {
            self.resolve_any(resolve)?;
        }
        match command.body {
            Some(command::Body::Commit(commit)) => self.commit(commit),
            Some(command::Body::Intent(intent)) => self.intent(intent),
            Some(command::Body::Decide(decide)) => self.decide(decide),
            Some(command::Body::Resolve(resolve)) => self.resolve_any(resolve),
            Some(command::Body::Heartbeat(heartbeat)) => self.heartbeat(heartbeat),
            Some(command::Body::Split(split)) => self.split(split),
            Some(command::Body::ChangeRange(change)) => self.change_range(&change),
            Some(command::Body::DeleteRange(delete)) => self.delete_range(delete),
            Some(command::Body::SweepRecords(sweep)) => self.sweep_records(sweep),
            Some(command::Body::Bar(bar)) => self.bar(bar),
            Some(command::Body::Keep(keep)) => Ok(self.keep(&keep)),
            Some(command::Body::Load(load)) => self.load(&load),
            Some(command::Body::BuildColumns(announcement)) => {
                self.shared.columnar.want(announcement);
                Ok(done())
            }
            None => Err(Fatal::damaged("a command of an unknown kind")),
        }
    }

    fn resolve_any(&mut self, resolve: kv::ResolveCommand) -> Result<response::Body, Fatal> {
        if !self.may_move_large_values(&resolve) {
            return self.resolve(resolve);
        }
        storage::blocking(|| {
            let outcome = self.resolve(resolve)?;
            self.settle().map(|()| outcome)
        })
    }

    /// Spans are resolved for large transactions only, which any large value makes one.
    fn may_move_large_values(&self, resolve: &kv::ResolveCommand) -> bool {
        let large = &self.shared.large;
        large.any()
            && (!resolve.spans.is_empty() || resolve.keys.iter().any(|key| large.contains(proto::table_id(key))))
    }

    fn commit(&mut self, commit: kv::CommitCommand) -> Result<response::Body, Fatal> {
        let (txn, ts) = (TxnId(commit.txn), Timestamp(commit.commit_ts));
        self.shared.latches.note_applied(commit.commit_ts);
        self.shared.large.note_writes(&commit.writes);
        if self.is_barred(txn, ts, &commit.writes)? {
            self.after(Effect::Committed((txn, ts), commit.writes));
            return Ok(failed(failure::Kind::Aborted(kv::Done {})));
        }
        let size = |write: &kv::Write| write.key.len() + write.value.as_ref().map_or(0, Bytes::len) + VERSION_BYTES;
        self.batch.reserve(commit.writes.len(), commit.writes.iter().map(size).sum());
        if let Some((first, others)) = commit.writes.split_first() {
            self.batch.put(Cf::Data, version_key(&first.key, ts), encode_signed(txn, first.value.as_deref()));
            for write in others {
                self.put_version(&write.key, ts, write.value.as_deref());
            }
        }
        self.put_fences(&commit.fences);
        self.after(Effect::Committed((txn, ts), commit.writes));
        Ok(response::Body::Commit(kv::CommitResult { commit_ts: commit.commit_ts }))
    }

    /// Whether a one-phase commit comes too late: somebody asked for its outcome and was told that there is none.
    fn is_barred(&mut self, txn: TxnId, ts: Timestamp, writes: &[kv::Write]) -> Result<bool, Fatal> {
        let swept = self.shared.swept_ms.load(Ordering::SeqCst);
        if swept > 0 && ts.millis() <= swept {
            return Ok(true);
        }
        let Some(first) = writes.first() else { return Ok(false) };
        if !self.shared.has_aborts.load(Ordering::SeqCst) {
            return Ok(false);
        }
        Ok(self.read_record(&local::record(&first.key, txn))?.is_some())
    }
}

impl StateMachine for Machine {
    fn predecessor(&self) -> Result<Vec<u8>, Fatal> {
        Ok(self.shared.engine.get(Cf::Local, &local::former(self.shared.shard)).map_err(fatal)?.unwrap_or_default())
    }

    fn position(&self) -> Result<Option<Bytes>, Fatal> {
        let stored = self.shared.engine.get(Cf::Local, &local::position(self.shared.shard)).map_err(fatal)?;
        Ok(stored.map(Bytes::from))
    }

    fn apply(&self, commands: &[Committed], position: Bytes) -> Result<Vec<Bytes>, Fatal> {
        let retired = self.shared.retired.read();
        if *retired {
            let gone = kv::Response {
                body: Some(failed(failure::Kind::UnknownShard(kv::Done {}))),
                ..kv::Response::default()
            };
            return Ok(vec![gone.encode_to_vec().into(); commands.len()]);
        }
        self.shared.admission.note_applied(commands);
        let mut run = Run::new(&self.shared, position.clone());
        let mut outcomes = Vec::with_capacity(commands.len());
        for committed in commands {
            let body = run.apply(&committed.command)?;
            outcomes.push(kv::Response { body: Some(body), ..kv::Response::default() }.encode_to_vec().into());
        }
        run.batch().put(Cf::Local, local::position(self.shared.shard), position);
        run.settle()?;
        if !commands.is_empty() {
            self.shared.changes.fetch_add(1, Ordering::SeqCst);
        }
        Ok(outcomes)
    }

    fn flush(&self) -> Result<(), Fatal> {
        self.shared.engine.flush().map_err(fatal)
    }

    fn snapshot(&self) -> Result<Capture, Fatal> {
        Ok(snapshot::capture(&self.shared))
    }

    fn size(&self) -> u64 {
        self.shared.engine.approximate_size(Cf::Data, &self.shared.span())
    }

    fn accepts(&self, directory: &Path) -> Result<bool, Fatal> {
        snapshot::fits(&self.shared, directory)
    }

    fn restore(&self, directory: &Path, position: Bytes) -> Result<(), Fatal> {
        let retired = self.shared.retired.read();
        if *retired {
            return Ok(());
        }
        self.shared.restores.fetch_add(1, Ordering::SeqCst);
        let restore = || snapshot::restore(&self.shared, directory, position);
        let restored = self.shared.change(Change::Within(&Span::default()), restore);
        self.shared.restores.fetch_add(1, Ordering::SeqCst);
        self.shared.changes.fetch_add(1, Ordering::SeqCst);
        restored
    }
}

/// A failure of the volume: the replica cannot go on.
pub(super) fn fatal(error: storage::Error) -> Fatal {
    Fatal::from(error)
}

pub(super) fn failed(kind: failure::Kind) -> response::Body {
    response::Body::Failure(kv::Failure { kind: Some(kind) })
}

pub(super) fn done() -> response::Body {
    response::Body::Done(kv::Done {})
}
