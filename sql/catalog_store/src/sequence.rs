//! Sequences: positions as rows, blocks of values cached in memory.
//!
//! A position changes in small transactions of its own, so a value is handed out at most once whatever becomes of the
//! transaction that took it. Blocks grow while they are used up quickly; a crash loses what is left of one, as
//! PostgreSQL does.
//!
//! # Invariants
//! * A block is used only under the node's lease, and only in the epoch in which it was taken.
//! * Whoever sets a position has every node drop its block after he has locked the position, and before he commits. So no block
//!   outlasts the position that it was taken from.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::{BufMut, Bytes, BytesMut};
use catalog::{Descriptor, SequenceDescriptor};
use parking_lot::Mutex;
use proto::{ClusterVersion, kv::request};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::Store;

/// First block: the value that is asked for, and as many more as PostgreSQL logs ahead.
const BLOCK_MIN: u64 = 33;
/// Largest block: a load of a million rows then needs some two hundred small transactions.
const BLOCK_MAX: u64 = 4096;
/// A block that was used up within this time is followed by one twice as large.
const QUICK: Duration = Duration::from_millis(200);
/// The same for a block from another node.
const QUICK_IF_FAR: Duration = Duration::from_secs(10);
/// Growth after a block from another node that took longer to fetch than to use up.
const STARVED_GROWTH: u64 = 16;
/// Attempts to change a position. One fails if its shard's leader does.
const ATTEMPTS_MAX: u32 = 4;

/// Where a sequence stands: `last_value` and `is_called`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    pub value: i64,
    /// Whether the value was handed out.
    pub called: bool,
}

/// A sequence that a transaction holds the lock on, so that it alone takes values.
#[derive(Clone, Copy, Debug)]
pub struct OwnSequence {
    pub position: Position,
    /// How often the transaction has restarted it.
    restarts: u32,
}

impl OwnSequence {
    /// A sequence that the transaction has just made.
    pub fn new(position: Position) -> Self {
        Self { position, restarts: 0 }
    }

    /// The sequence restarted at a position. `present` is what the transaction knew of it.
    pub fn restarted(present: Option<Self>, position: Position) -> Self {
        Self { position, restarts: present.map_or(1, |present| present.restarts + 1) }
    }

    /// The sequence after a rollback to a savepoint, at which it was `saved`. Values taken since a restart that stays are not given back.
    pub fn rolled_back(self, saved: Self) -> Self {
        if saved.restarts == self.restarts { self } else { saved }
    }
}

impl Position {
    pub fn encode(self) -> Bytes {
        let mut bytes = BytesMut::with_capacity(9);
        bytes.put_i64(self.value);
        bytes.put_u8(self.called.into());
        bytes.freeze()
    }

    fn decode(bytes: Option<&[u8]>) -> SqlResult<Self> {
        let broken = || SqlError::new(SqlState::DataCorrupted, "a sequence's position cannot be read");
        let (value, called) = bytes.and_then(|bytes| bytes.split_last_chunk::<1>()).ok_or_else(broken)?;
        let value = i64::from_be_bytes(value.try_into().map_err(|_| broken())?);
        Ok(Self { value, called: called[0] != 0 })
    }

    /// The next value, or 2200H at the end of a sequence that does not cycle.
    pub fn next(self, sequence: &SequenceDescriptor) -> SqlResult<i64> {
        if !self.called {
            return Ok(self.value);
        }
        let next = self.value.checked_add(sequence.increment);
        let inside = next.filter(|next| (sequence.min..=sequence.max).contains(next));
        match inside {
            Some(next) => Ok(next),
            None if sequence.cycle => Ok(if sequence.increment > 0 { sequence.min } else { sequence.max }),
            None => Err(exhausted(sequence)),
        }
    }
}

fn exhausted(sequence: &SequenceDescriptor) -> SqlError {
    let (word, bound) = if sequence.increment > 0 { ("maximum", sequence.max) } else { ("minimum", sequence.min) };
    let message = format!("nextval: reached {word} value of sequence \"{}\" ({bound})", sequence.name);
    SqlError::new(SqlState::SequenceGeneratorLimitExceeded, message)
}

/// Locks a position for a change.
#[boxed::future]
pub async fn lock_position(txn: &mut kv::Txn, key: &Bytes) -> SqlResult<Option<Bytes>> {
    let lock = kv::RowLock { mode: proto::kv::LockMode::Update, wait: proto::kv::WaitPolicy::Block, timeout_ms: 0 };
    Ok(txn.lock(std::slice::from_ref(key), lock).await?.swap_remove(0).value)
}

/// A sequence's position as a transaction sees it.
#[boxed::future]
pub async fn read_position(txn: &mut kv::Txn, sequence: Oid) -> SqlResult<Position> {
    let value = txn.get_latest(&crate::sequence_key(sequence)).await?;
    Position::decode(value.as_deref())
}

/// Values taken from a sequence and not handed out yet.
#[derive(Clone, Copy)]
struct Block {
    next: i64,
    /// That of the sequence when the block was taken.
    increment: i64,
    left: u64,
    size: u64,
    filled: Instant,
    /// How long it took to fetch from another node; zero if it came from this one.
    latency: Duration,
    /// That of the node's lease before it was taken.
    epoch: u64,
}

impl Block {
    fn next_size(&self, lasted: Duration) -> u64 {
        let quick = if self.latency.is_zero() { QUICK } else { QUICK_IF_FAR };
        let growth = [(self.latency, STARVED_GROWTH), (quick, 2)].into_iter().find(|(time, _)| lasted < *time);
        growth.map_or(BLOCK_MIN, |(_, factor)| (self.size * factor).clamp(BLOCK_MIN, BLOCK_MAX))
    }

    fn take(&mut self, epoch: u64) -> Option<i64> {
        self.left = self.left.checked_sub(1).filter(|_| self.epoch == epoch)?;
        let value = self.next;
        self.next = value.wrapping_add(self.increment);
        Some(value)
    }

    /// Where the sequence stands without the rest of the block. If another block was taken since, that is behind the other one.
    fn position(&self, stored: Position) -> Position {
        let last = self.next.wrapping_sub(self.increment);
        let end = last.wrapping_add(self.increment.wrapping_mul(self.left as i64));
        if self.left > 0 && stored == (Position { value: end, called: true }) {
            Position { value: last, called: true }
        } else {
            stored
        }
    }
}

/// What this process has of one sequence.
#[derive(Default)]
struct Slot {
    /// Held by the one who takes the next block for all.
    filling: tokio::sync::Mutex<()>,
    cached: Mutex<Cached>,
}

#[derive(Default)]
struct Cached {
    block: Option<Block>,
    /// What an open transaction has taken back, for the case that it rolls back.
    taken_back: Option<Block>,
    /// How often the blocks were dropped.
    generation: u64,
}

impl Slot {
    fn take(&self, epoch: u64) -> Option<i64> {
        self.cached.lock().block.as_mut()?.take(epoch)
    }

    fn clear(&self) {
        let mut cached = self.cached.lock();
        *cached = Cached { block: None, taken_back: None, generation: cached.generation + 1 };
    }
}

/// Cached blocks of every sequence this process uses.
pub struct Sequences {
    client: kv::Client,
    slots: Arc<Mutex<HashMap<Oid, Arc<Slot>>>>,
    /// The sequences that were dropped last, whose blocks stay for the case of a rollback.
    dropped: Mutex<std::collections::VecDeque<Oid>>,
}

impl Sequences {
    pub(crate) fn new(client: kv::Client) -> Self {
        let slots = Arc::<Mutex<HashMap<Oid, Arc<Slot>>>>::default();
        let heard = Arc::clone(&slots);
        client.sequence_listener().set(move |oids| {
            let slots = heard.lock();
            oids.iter().filter_map(|oid| slots.get(&Oid(*oid))).for_each(|slot| slot.clear());
        });
        Self { client, slots, dropped: Mutex::default() }
    }

    /// The next value of a sequence of a database. Unless it `sets_aside` more, values ascend over all nodes.
    pub async fn next(
        &self,
        store: &Store,
        database: Oid,
        sequence: &SequenceDescriptor,
        sets_aside: bool,
    ) -> SqlResult<i64> {
        let slot = self.slot(sequence.oid);
        let _one = slot.filling.lock().await;
        let epoch = self.client.lease_epoch().await?;
        if let Some(value) = slot.take(epoch) {
            return Ok(value);
        }
        let last = slot.cached.lock().block;
        let size = if sets_aside { last.map_or(BLOCK_MIN, |last| last.next_size(last.filled.elapsed())) } else { 1 };
        retried(|| fill(store, database, sequence, &slot, (epoch, size))).await
    }

    /// The next value if there is one without waiting.
    pub fn try_next(&self, sequence: &SequenceDescriptor) -> Option<i64> {
        self.slot(sequence.oid).take(self.client.held_epoch()?)
    }

    /// setval. No other node has a block of a sequence that `is_temporary`.
    #[boxed::future]
    pub async fn set(&self, sequence: &SequenceDescriptor, position: Position, is_temporary: bool) -> SqlResult<()> {
        check_bounds(sequence, position.value)?;
        let key = crate::sequence_key(sequence.oid);
        retried(|| async {
            let mut txn = self.client.begin(kv::TxnOptions::default());
            lock_position(&mut txn, &key).await?;
            if !is_temporary {
                self.forget_elsewhere(&[sequence.oid]).await?;
            }
            txn.put(key.clone(), position.encode());
            // Before the commit, which may succeed although the caller is cancelled.
            self.slot(sequence.oid).clear();
            txn.commit().await?;
            Ok(())
        })
        .await
    }

    /// Has the other nodes drop their blocks. The caller holds the locks on the positions, or nobody can use the sequences.
    #[boxed::future]
    pub async fn forget_elsewhere(&self, sequences: &[Oid]) -> SqlResult<()> {
        if !sequences.is_empty() && self.client.cluster_version() >= ClusterVersion::NODE_LEASES {
            let oids = sequences.iter().map(|oid| oid.0).collect();
            self.client.broadcast(request::Body::ForgetSequences(proto::kv::Sequences { oids })).await?;
        }
        Ok(())
    }

    /// As `SELECT last_value FROM sequence` shows it: no node has handed out a later value.
    #[boxed::future]
    pub async fn position(&self, sequence: &SequenceDescriptor) -> SqlResult<Position> {
        let stored = self.client.read_latest(crate::sequence_key(sequence.oid)).await?;
        let (stored, epoch) = (Position::decode(stored.as_deref())?, self.client.lease_epoch().await?);
        let block = self.slot(sequence.oid).cached.lock().block.filter(|block| block.epoch == epoch);
        Ok(block.map_or(stored, |block| block.position(stored)))
    }

    /// How many values can be handed out before the position is written again: `log_cnt`.
    pub fn set_aside(&self, sequence: Oid) -> u64 {
        self.slot(sequence).cached.lock().block.map_or(0, |block| block.left)
    }

    /// Takes back the values that no node has handed out, and answers the position from which a changed sequence goes on. The caller
    /// holds the lock on the stored position, so nobody takes another block meanwhile. Those of other nodes are lost.
    #[boxed::future]
    pub async fn take_back(&self, stored: Position, sequence: Oid, is_temporary: bool) -> SqlResult<Position> {
        if !is_temporary {
            self.forget_elsewhere(&[sequence]).await?;
        }
        let (epoch, slot) = (self.client.lease_epoch().await?, self.slot(sequence));
        let mut cached = slot.cached.lock();
        let taken_back = cached.block.filter(|block| block.epoch == epoch);
        *cached = Cached { block: None, taken_back, generation: cached.generation + 1 };
        Ok(taken_back.map_or(stored, |block| block.position(stored)))
    }

    /// The transaction that took values back has rolled back: they are handed out after all, unless there is a newer block.
    pub fn give_back(&self, sequence: Oid) {
        let slot = self.slot(sequence);
        let mut cached = slot.cached.lock();
        let taken_back = cached.taken_back.take();
        cached.block = cached.block.or(taken_back);
    }

    /// The transaction that took values back commits.
    pub fn keep_back(&self, sequence: Oid) {
        self.slot(sequence).cached.lock().taken_back = None;
    }

    /// Forgets a sequence that is gone.
    pub fn forget(&self, sequence: Oid) {
        self.slots.lock().remove(&sequence);
    }

    /// The same for one that is being dropped, but only once so many others have been: a rollback then leaves no gap.
    pub fn forget_later(&self, sequence: Oid) {
        const DROPPED_MAX: usize = 256;
        let mut dropped = self.dropped.lock();
        dropped.retain(|known| *known != sequence);
        dropped.push_back(sequence);
        if dropped.len() > DROPPED_MAX {
            dropped.pop_front().into_iter().for_each(|oldest| self.forget(oldest));
        }
    }

    fn slot(&self, sequence: Oid) -> Arc<Slot> {
        Arc::clone(self.slots.lock().entry(sequence).or_default())
    }
}

/// Repeats a transaction that has lost its lock: that is none of the caller's transaction's business.
async fn retried<T, F: Future<Output = SqlResult<T>>>(attempt: impl Fn() -> F) -> SqlResult<T> {
    for _ in 1..ATTEMPTS_MAX {
        match attempt().await {
            Err(error) if error.state() == SqlState::SerializationFailure => {}
            outcome => return outcome,
        }
    }
    attempt().await
}

/// Takes the next block in a transaction of its own, and answers its first value.
async fn fill(
    store: &Store,
    database: Oid,
    sequence: &SequenceDescriptor,
    slot: &Slot,
    (epoch, size): (u64, u64),
) -> SqlResult<i64> {
    let (began, key) = (Instant::now(), crate::sequence_key(sequence.oid));
    let is_near = store.client().is_near(store.client().ranges().route(&key).node);
    let mut txn = store.client().begin(kv::TxnOptions::default());
    let stored = lock_position(&mut txn, &key).await?;
    let generation = slot.cached.lock().generation;
    // Whoever had the lock may have altered the sequence.
    let newest = store.catalog().get(database).await?;
    let sequence = match newest.catalog.get(sequence.oid) {
        Some(Descriptor::Sequence(newest)) => newest,
        _ => sequence,
    };
    let first = match Position::decode(stored.as_deref()).and_then(|position| position.next(sequence)) {
        Ok(first) => first,
        Err(error) => {
            txn.rollback().await;
            return Err(error);
        }
    };
    let bound = if sequence.increment > 0 { sequence.max } else { sequence.min };
    let step = i128::from(sequence.increment);
    let room = (i128::from(bound) - i128::from(first)) / step + 1;
    let count = u64::try_from(room).unwrap_or(u64::MAX).min(size).max(1);
    let last = i128::from(first) + step * (i128::from(count) - 1);
    let last = i64::try_from(last).map_err(|_| SqlError::internal("a sequence block leaves int8"))?;
    txn.put(key, Position { value: last, called: true }.encode());
    txn.commit().await?;
    let latency = if is_near { Duration::ZERO } else { began.elapsed() };
    let (next, increment) = (first.wrapping_add(sequence.increment), sequence.increment);
    let mut cached = slot.cached.lock();
    // Otherwise somebody has set the position since the commit, and only the first value came before that.
    if cached.generation == generation {
        cached.block = Some(Block { next, increment, left: count - 1, size, filled: Instant::now(), latency, epoch });
    }
    Ok(first)
}

fn check_bounds(sequence: &SequenceDescriptor, value: i64) -> SqlResult<()> {
    if (sequence.min..=sequence.max).contains(&value) {
        return Ok(());
    }
    let message = format!(
        "setval: value {value} is out of bounds for sequence \"{}\" ({}..{})",
        sequence.name, sequence.min, sequence.max
    );
    Err(SqlError::new(SqlState::NumericValueOutOfRange, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sequence(increment: i64, cycle: bool) -> SequenceDescriptor {
        SequenceDescriptor {
            oid: Oid(16_400),
            schema: Oid(2200),
            name: "s".to_owned(),
            owner: Oid(10),
            sql_type: Oid::INT8,
            start: 1,
            increment,
            min: 1,
            max: 3,
            cache: 1,
            cycle,
            owned_by: None,
            acl: None,
            unlogged: None,
        }
    }

    #[test]
    fn blocks_grow_with_the_rate_of_their_use() {
        let latency = Duration::from_millis(30);
        let block = Block { next: 0, increment: 1, left: 0, size: 100, filled: Instant::now(), latency, epoch: 1 };
        let sizes = [1, 100, 1000, 60_000].map(|lasted| block.next_size(Duration::from_millis(lasted)));
        assert_eq!(sizes, [1600, 200, 200, BLOCK_MIN]);
    }

    #[test]
    fn positions_step_end_and_cycle() {
        let position = |value, called| Position { value, called };
        assert_eq!(position(1, false).next(&sequence(1, false)), Ok(1));
        assert_eq!(position(1, true).next(&sequence(1, false)), Ok(2));
        assert_eq!(position(3, true).next(&sequence(1, true)), Ok(1));
        assert_eq!(position(1, true).next(&sequence(-1, true)), Ok(3));
        let error = position(3, true).next(&sequence(1, false)).expect_err("the end");
        assert_eq!(error.message(), "nextval: reached maximum value of sequence \"s\" (3)");
        assert_eq!(Position::decode(Some(&position(-7, true).encode())), Ok(position(-7, true)));
        assert!(Position::decode(Some(b"abc")).is_err());
    }
}
