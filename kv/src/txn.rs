//! A transaction: its snapshot, its buffered writes and the locks it holds.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicU64},
};

use bytes::Bytes;
use proto::{CatalogVersion, TableMode, Timestamp, TxnId, kv, table_id};
use tokio::time::Instant;

use crate::{
    Client, Error, Result, SnapshotPin,
    as_of::ReadAt,
    buffer::WriteBuffer,
    in_flight::InFlight,
    intents::{FLUSH_BYTES, Flushed},
    journal::JournalState,
    locks::Locks,
    reads::{ReadSet, point_span},
    regions::{ReadScope, local_snapshot},
    snapshots::{Holder, NO_SESSION},
};

/// Isolation levels, with PostgreSQL's meaning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Isolation {
    /// Each statement sees what was committed when it began.
    #[default]
    ReadCommitted,
    /// Every statement sees what was committed when the first began (snapshot isolation).
    RepeatableRead,
    /// As if transactions ran one after the other, in an order that respects real time.
    Serializable,
}

/// How a transaction runs.
#[derive(Clone, Copy, Debug, Default)]
pub struct TxnOptions {
    /// Its isolation level.
    pub isolation: Isolation,
    /// It takes no locks and writes nothing.
    pub read_only: bool,
}

/// The snapshot of a statement that others interrupt.
pub struct Interrupted {
    snapshot: Option<Timestamp>,
    _pin: Option<SnapshotPin>,
}

/// Bound of the write buffer while a savepoint is open. Without one, the buffer is flushed as intents instead.
const SAVEPOINT_BUFFER_BYTES_MAX: usize = 512 << 20;

/// An open transaction. Dropping it rolls it back in the background.
pub struct Txn {
    pub(crate) client: Client,
    pub(crate) id: TxnId,
    pub(crate) options: TxnOptions,
    /// What reads see; registered with the client while set.
    snapshot: Option<Timestamp>,
    /// In whose name its snapshots are registered.
    holder: Holder,
    /// Called before its first request for a row lock.
    pub(crate) on_first_row_lock: Option<Box<dyn FnOnce() + Send + Sync>>,
    /// The snapshot lies in the past and stays.
    past: bool,
    scope: ReadScope,
    /// The newest timestamp that was handed out for it.
    handed_out: Timestamp,
    /// When that came.
    pub(crate) handed_out_at: Option<Instant>,
    /// Commit timestamp of the newest version it has seen without a snapshot.
    pub(crate) observed: Timestamp,
    pub(crate) buffer: WriteBuffer,
    /// The first key that it has [generated](Self::put_generated).
    pub(crate) generated: Option<Bytes>,
    /// The last answer of [`Self::next_step`].
    steps: u64,
    pub(crate) journal: JournalState,
    pub(crate) locks: Locks,
    /// That of the node's lease when the transaction first relied on it.
    pub(crate) lease_epoch: Option<u64>,
    pub(crate) reads: ReadSet,
    pub(crate) flushed: Option<Flushed>,
    /// Buffer size from which writes are flushed.
    pub(crate) flush_bytes: usize,
    /// Bytes of the largest write since the last [`relieve`](Self::relieve), which refuses one that is too large.
    pub(crate) largest_write: usize,
    pub(crate) in_flight: InFlight,
    pub(crate) split: Option<Box<crate::PendingSplit>>,
    pub(crate) fences: Vec<kv::Fence>,
    /// Catalog versions known when tables were first locked.
    pub(crate) guards: Vec<kv::Guard>,
    /// The id of another transaction of the session, which stands still while this one waits.
    pub(crate) beside: Arc<AtomicU64>,
    /// Set by commit and rollback.
    pub(crate) finished: bool,
}

impl Txn {
    pub(crate) fn new(client: Client, options: TxnOptions) -> Self {
        Self {
            id: client.inner.coordinator.txn(rand::random()),
            client,
            options,
            snapshot: None,
            holder: NO_SESSION,
            on_first_row_lock: None,
            past: false,
            scope: ReadScope::Anything,
            handed_out: Timestamp::ZERO,
            handed_out_at: None,
            observed: Timestamp::ZERO,
            buffer: WriteBuffer::default(),
            generated: None,
            steps: 0,
            journal: JournalState::default(),
            locks: Locks::default(),
            lease_epoch: None,
            reads: ReadSet::default(),
            flushed: None,
            flush_bytes: FLUSH_BYTES,
            largest_write: 0,
            in_flight: InFlight::default(),
            split: None,
            fences: Vec::new(),
            guards: Vec::new(),
            beside: Arc::default(),
            finished: false,
        }
    }

    /// Its id.
    pub fn id(&self) -> TxnId {
        self.id
    }

    /// Says where the id of the session's other transaction is to be found: 0 while there is none. Who waits for a lock of
    /// either waits for both.
    pub fn stand_beside(&mut self, other: Arc<AtomicU64>) {
        self.beside = other;
    }

    /// Names the session that it runs for, to which its snapshots are [attributed](Client::snapshots_of_sessions).
    pub fn set_session(&mut self, pid: i32) {
        assert!(self.snapshot.is_none(), "a snapshot is released in the name in which it was registered");
        self.holder = pid;
    }

    /// Sets what is called before its first request for a row lock, from when on others may have to wait for it.
    pub fn on_first_row_lock(&mut self, call: Option<Box<dyn FnOnce() + Send + Sync>>) {
        self.on_first_row_lock = call;
    }

    /// The client that began it.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Its isolation level.
    pub fn isolation(&self) -> Isolation {
        self.options.isolation
    }

    /// Changes how it runs; only sensible before its first statement.
    pub fn set_options(&mut self, options: TxnOptions) {
        self.options = options;
    }

    /// Whether it has written anything.
    pub fn has_writes(&self) -> bool {
        !self.buffer.is_empty() || self.flushed.is_some()
    }

    /// Whether it has written so much that part of it went to the shards ahead of the commit.
    pub fn is_large(&self) -> bool {
        self.flushed.is_some()
    }

    /// Has it count as large once its buffer has this many bytes. For tests, whose transactions are small.
    pub fn flush_from(&mut self, bytes: usize) {
        self.flush_bytes = bytes;
    }

    /// Whether it has taken a snapshot, lock or write, after which its isolation level is fixed.
    pub fn has_started(&self) -> bool {
        self.snapshot.is_some() || !self.locks.rows.is_empty() || self.has_writes()
    }

    /// Fails if others may have passed its fast-path locks or removed its intents, as they do once the node's lease has ended. What it
    /// has read before this is what it would have read without that.
    pub async fn check_lease(&self) -> Result<()> {
        let Some(epoch) = self.lease_epoch else { return Ok(()) };
        self.client.check_epoch(epoch).await
    }

    /// Begins a statement: READ COMMITTED forgets the last statement's snapshot.
    pub fn start_statement(&mut self) {
        self.release_statement_snapshot();
    }

    /// Releases the snapshot that READ COMMITTED has taken for a statement which has ended. Whatever outlives its statement, such as
    /// a cursor or a table lock, has a [pin](Self::pin_snapshot) of its own.
    pub fn release_statement_snapshot(&mut self) {
        if self.options.isolation == Isolation::ReadCommitted && !self.past {
            self.forget_snapshot();
        }
    }

    /// Whether a statement that reads one key may see its [newest version](Self::get_latest): every statement has a snapshot of
    /// its own, and the running one has none yet. What is read under a table lock must raise the timestamp cache, which takes one.
    pub fn sees_newest(&self) -> bool {
        self.options.isolation == Isolation::ReadCommitted && self.snapshot.is_none() && self.locks.exclusive.is_empty()
    }

    /// Promises that the statement which has just begun reads nothing else at its snapshot, so that this may be a
    /// [local one](crate::Regions). [`Self::end_scope`] ends the promise.
    pub fn begin_scope(&mut self, spans: Vec<kv::Span>) {
        if self.sees_newest() {
            self.scope = ReadScope::Spans(spans);
        }
    }

    /// Has further reads take another snapshot, if the present one is local.
    pub fn end_scope(&mut self) {
        if matches!(std::mem::take(&mut self.scope), ReadScope::Taken) {
            self.forget_snapshot();
        }
    }

    /// The commit lands above it.
    pub(crate) async fn local_snapshot(&mut self, spans: &[kv::Span]) -> Result<Option<Timestamp>> {
        let spans = if self.locks.exclusive.is_empty() { spans } else { &[] };
        let Some(snapshot) = local_snapshot(&self.client, spans).await? else { return Ok(None) };
        self.observed = self.observed.max(snapshot);
        Ok(Some(snapshot))
    }

    /// Sets the running statement's snapshot aside for statements that run in the middle of it.
    pub fn interrupt(&mut self) -> Interrupted {
        self.end_scope();
        let interrupted = self.remembered();
        if interrupted.snapshot.is_some() {
            self.forget_snapshot();
        }
        interrupted
    }

    /// The running statement's snapshot, for a part of it that runs after others: see [`Self::resume`].
    pub fn remembered(&self) -> Interrupted {
        let pin = self.pin_snapshot().filter(|_| self.options.isolation == Isolation::ReadCommitted && !self.past);
        Interrupted { snapshot: self.snapshot.filter(|_| pin.is_some()), _pin: pin }
    }

    /// The interrupted statement goes on, with the snapshot it had.
    pub fn resume(&mut self, interrupted: Interrupted) {
        if let Some(snapshot) = interrupted.snapshot {
            self.forget_snapshot();
            self.client.inner.snapshots.register(snapshot, self.holder);
            self.snapshot = Some(snapshot);
        }
    }

    /// Reads at a timestamp of the past, to the end. Fails if what was there then may be gone.
    #[boxed::future]
    pub async fn go_back(&mut self, snapshot: Timestamp, now: Timestamp) -> Result<()> {
        self.forget_snapshot();
        self.client.inner.snapshots.register(snapshot, self.holder);
        self.snapshot = Some(snapshot);
        self.past = true;
        self.client.check_kept(snapshot, now).await
    }

    /// Takes another transaction's snapshot for its own. Unlike one of the past, it may go on to write.
    #[boxed::future]
    pub async fn adopt_snapshot(&mut self, snapshot: Timestamp, now: Timestamp) -> Result<()> {
        self.go_back(snapshot, now).await?;
        self.past = false;
        self.begin_at(now);
        Ok(())
    }

    /// Whether it reads at a timestamp of the past.
    pub fn is_past(&self) -> bool {
        self.past
    }

    pub(crate) fn read_at(&self, ts: u64) -> ReadAt {
        let past = self.past && self.snapshot.is_some_and(|snapshot| snapshot.0 == ts);
        ReadAt { txn: self.read_id(), ts, past }
    }

    /// The snapshot of the running statement, taken at the first call.
    pub async fn snapshot(&mut self) -> Result<Timestamp> {
        if let Some(snapshot) = self.snapshot {
            return Ok(snapshot);
        }
        let snapshot = if let ReadScope::Spans(spans) = std::mem::take(&mut self.scope)
            && let Some(local) = Box::pin(self.local_snapshot(&spans)).await?
        {
            self.scope = ReadScope::Taken;
            local
        } else {
            let handed_out = self.client.timestamp().await?;
            self.begin_at(handed_out);
            handed_out
        };
        self.client.inner.snapshots.register(snapshot, self.holder);
        self.snapshot = Some(snapshot);
        Ok(snapshot)
    }

    /// A timestamp that was handed out after the transaction began: what it commits lies above it, and so above whatever
    /// was acknowledged before, also by a shard whose node has not heard of it. Answers a future that may run beside others.
    pub(crate) fn beginning(&self) -> impl Future<Output = Result<Timestamp>> + use<> {
        let (client, known) = (self.client.clone(), self.handed_out);
        async move { if known == Timestamp::ZERO { client.timestamp().await } else { Ok(known) } }
    }

    /// The newest timestamp that was handed out for it.
    pub(crate) fn handed_out(&self) -> Timestamp {
        self.handed_out
    }

    /// A timestamp that was handed out, above which it commits. It is the newest that this process knows, so it also lies above whatever
    /// the transaction has learned through others here, such as the catalog.
    pub(crate) fn commit_floor(&self) -> Timestamp {
        self.handed_out.max(self.client.meta().latest_timestamp())
    }

    /// Takes note of what `beginning` answered.
    pub(crate) fn begin_at(&mut self, handed_out: Timestamp) {
        if handed_out > self.handed_out {
            (self.handed_out, self.handed_out_at) = (handed_out, Some(Instant::now()));
        }
    }

    /// Keeps what the present snapshot sees from being collected as garbage for as long as the pin lives, whatever this
    /// transaction does meanwhile.
    pub fn pin_snapshot(&self) -> Option<SnapshotPin> {
        self.snapshot.map(|snapshot| self.pin(snapshot))
    }

    pub(crate) fn pin(&self, timestamp: Timestamp) -> SnapshotPin {
        SnapshotPin::held_by(self.holder, self.client.clone(), timestamp)
    }

    /// The snapshot that every later statement has too, once there is one.
    pub fn kept_snapshot(&self) -> Option<Timestamp> {
        self.snapshot.filter(|_| self.options.isolation != Isolation::ReadCommitted)
    }

    /// The snapshot if one was taken.
    pub(crate) fn registered_snapshot(&self) -> Option<Timestamp> {
        self.snapshot
    }

    /// A number above all that it has answered before, from 1: it orders writes that commit at one timestamp.
    pub fn next_step(&mut self) -> u64 {
        self.steps += 1;
        self.steps
    }

    /// Whether the deletion of a key is among its buffered writes.
    pub fn has_buffered_deletion(&self, key: &[u8]) -> bool {
        matches!(self.buffer.get(key), Some(None))
    }

    /// Buffers a write. The key must be locked, except where nobody else can know it.
    pub fn put(&mut self, key: Bytes, value: Bytes) {
        self.largest_write = self.largest_write.max(key.len() + value.len());
        self.buffer.put(key, Some(value));
    }

    /// Buffers the first write of a key that is unique by construction, as one with a new row id is. It needs no lock.
    pub fn put_generated(&mut self, key: Bytes, value: Bytes) {
        self.generated.get_or_insert_with(|| key.clone());
        self.put_guarded(key, value);
    }

    /// Buffers a deletion.
    pub fn delete(&mut self, key: Bytes) {
        self.buffer.put(key, None);
    }

    /// Buffers a write of a key that the lock on another key protects, as a row's lock protects its index entries.
    pub fn put_guarded(&mut self, key: Bytes, value: Bytes) {
        self.largest_write = self.largest_write.max(key.len() + value.len());
        self.buffer.put_guarded(key, Some(value));
    }

    /// Buffers a deletion of a key that the lock on another key protects.
    pub fn delete_guarded(&mut self, key: Bytes) {
        self.buffer.put_guarded(key, None);
    }

    /// Asks that writers that heard of no catalog as new as this be refused at the tables that this transaction keeps
    /// others from: their lock may have been lost with its leader, and the table looks otherwise now.
    pub fn fence_locked_tables(&mut self, version: CatalogVersion) {
        let tables: BTreeSet<u32> = self.locks.exclusive.spans().filter_map(|span| table_id(&span.start)).collect();
        self.fences = tables.into_iter().map(|table| kv::Fence { table, version: version.0 }).collect();
        // Its own fences are no news to it.
        let fences = &self.fences;
        self.guards.retain(|guard| fences.iter().all(|fence| fence.table != guard.table));
    }

    /// Notes a lock on a key's table, and which catalog was known when the first one of its kind was granted.
    pub(crate) fn guard(&mut self, key: &[u8], mode: TableMode) {
        let Some(table) = table_id(key) else { return };
        self.locks.tables.add(key, mode);
        let only_locks = mode == TableMode::Locking;
        if !self.guards.iter().any(|guard| guard.table == table && (only_locks || !guard.only_locks)) {
            self.guards.push(kv::Guard { table, version: self.client.catalog_version().0, only_locks });
        }
    }

    /// Says that its tables were checked against the catalog of this committed version. A later one may have been announced and
    /// have lost its table locks while it is undecided: its fences must stop this transaction.
    pub fn limit_guards(&mut self, checked: CatalogVersion) {
        self.guards.iter_mut().for_each(|guard| guard.version = guard.version.min(checked.0));
    }

    /// Storage ids of the tables of which it has locked or written something.
    pub fn locked_tables(&self) -> impl Iterator<Item = u32> + '_ {
        self.locks.tables.tables()
    }

    /// A statement begins that may have to be [undone](Self::undo_statement). Unlike a savepoint this keeps nothing in memory
    /// that would go to the shards otherwise.
    pub fn mark_statement(&mut self) {
        if !self.is_large() {
            self.buffer.mark_statement();
        }
    }

    /// Its writes stay.
    pub fn keep_statement(&mut self) {
        self.buffer.keep_statement();
    }

    /// Undoes its writes; locks stay. Answers false, and does nothing, once writes have gone to the shards.
    pub fn undo_statement(&mut self) -> bool {
        !self.is_large() && self.buffer.undo_statement()
    }

    /// The own buffered writes as they are now.
    pub fn own_writes(&self) -> crate::OwnWrites {
        self.buffer.writes().clone()
    }

    /// Whether its reads are validated at the commit.
    pub fn tracks_reads(&self) -> bool {
        self.options.isolation == Isolation::Serializable && !self.options.read_only
    }

    /// Before a read of the newest state. It is validated against the snapshot, and without one every row would count as changed.
    pub(crate) async fn snapshot_if_validated(&mut self) -> Result<()> {
        if self.tracks_reads() {
            self.snapshot().await?;
        }
        Ok(())
    }

    /// The own buffered writes in a span, for a fragment to lay over what it reads.
    pub fn overlay(&self, span: &kv::Span) -> Vec<kv::Write> {
        self.buffer
            .range(&span.start, &span.end)
            .map(|(key, value)| kv::Write { key: key.clone(), value: value.clone(), ..kv::Write::default() })
            .collect()
    }

    /// Remembers a span read by a fragment, for SERIALIZABLE.
    pub fn note_read(&mut self, span: kv::Span) {
        if self.tracks_reads() {
            self.reads.add_range(span);
        }
    }

    /// The same for one key.
    pub fn note_key_read(&mut self, key: &Bytes) {
        if self.tracks_reads() {
            self.reads.spans.push(point_span(key));
        }
    }

    /// Storage ids of the tables in which its reads will be validated.
    pub fn tables_read(&self) -> BTreeSet<u32> {
        self.reads.spans.iter().filter_map(|span| table_id(&span.start)).collect()
    }

    /// The id that reads carry: none unless own intents may be met.
    pub(crate) fn read_id(&self) -> TxnId {
        if self.flushed.is_some() { self.id } else { TxnId::default() }
    }

    pub(crate) fn check_buffer_bound(&self) -> Result<()> {
        if self.buffer.bytes() > SAVEPOINT_BUFFER_BYTES_MAX {
            return Err(Error::TooLarge { limit: SAVEPOINT_BUFFER_BYTES_MAX });
        }
        Ok(())
    }

    pub(crate) fn forget_snapshot(&mut self) {
        self.scope = ReadScope::Anything;
        if let Some(snapshot) = self.snapshot.take() {
            self.client.inner.snapshots.release(snapshot, self.holder);
        }
    }
}

impl Drop for Txn {
    fn drop(&mut self) {
        self.forget_snapshot();
        if let Some(release) = self.end_fast_path()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(release);
        }
        if !self.finished {
            self.abandon();
        }
    }
}
