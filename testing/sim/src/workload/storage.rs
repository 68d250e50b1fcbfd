//! Storage that transactions load and give up, and its reclaiming, by the protocol of the SQL layer.
//!
//! A loader first commits a note, and deletes it with its own commit. Storage that a commit gives up gets a note too. The
//! reclaimer marks the loader's note as given up if nobody has it locked, and later empties the storage of every such note.
//!
//! A run is shorter than the history that a cluster keeps, so the safe point is the simulation's own: storage is emptied once
//! every operation has ended that began before its note was read.

use std::{
    collections::BTreeSet,
    sync::{
        Arc, Weak,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use kv::{Client, RowLock, Txn, TxnOptions};
use parking_lot::Mutex;
use proto::{
    ROWS_INDEX, after_prefix, group_prefix, index_id,
    kv::{Span, WaitPolicy},
    slot_part, table_id,
};
use tokio::{task::JoinHandle, time::sleep};

use super::{Failure, LOCK, Run, Worker, finish, insist, key, snapshot};

/// Notes by their storage.
const NOTES: u32 = 106;
/// The lowest table whose storage may be reclaimed. The ids that are given out follow it.
pub(super) const FIRST_TABLE: u32 = 1000;
/// The colocation group of tables that are sharded by hash.
const GROUP: u32 = 130;
/// What a note says.
const LOADING: Bytes = Bytes::from_static(b"loading");
const GIVEN_UP: Bytes = Bytes::from_static(b"given up");
/// Longest time that a load is under way after its process has ended: on the network, and waiting for a split.
const LOAD_LATE_MAX: Duration = Duration::from_secs(6);
/// Longest pause between the reclaimer's rounds.
const PAUSE_MAX_MS: u64 = 2000;
/// Time between looks at whether older operations have ended.
const LOOK: Duration = Duration::from_millis(100);
/// Rounds after the faults in which every note must be gone. A dead loader's lock or intent outlasts a few.
const ROUNDS_MAX: usize = 40;

/// How the even and the odd rows of a table are kept apart, so that they can lie in two shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sharding {
    /// By their keys. One table lock stands for both parts.
    Range,
    /// In two slots of a colocation group, each with a table lock of its own.
    Hash,
}

/// The rows of a table, or the entries of one of its indexes. Keys are laid out as SQL does it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Storage {
    pub(super) sharding: Sharding,
    pub(super) table: u32,
    pub(super) index: u32,
}

impl Storage {
    pub(super) const BYTES: usize = 9;

    pub(super) fn rows(sharding: Sharding, table: u32) -> Self {
        Self { sharding, table, index: ROWS_INDEX }
    }

    /// The storage that a key belongs to, and the row that it names.
    pub(super) fn parse(key: &[u8]) -> (Self, u32) {
        let sharding = if slot_part(key).is_some() { Sharding::Hash } else { Sharding::Range };
        let (table, index) = table_id(key).zip(index_id(key)).expect("a key names its storage");
        (Self { sharding, table, index }, number(&key[key.len() - size_of::<u32>()..]))
    }

    /// What the keys of its table begin with, in each place that has a lock.
    fn table_prefixes(self) -> Vec<Vec<u8>> {
        let table = self.table.to_be_bytes();
        match self.sharding {
            Sharding::Range => vec![table.to_vec()],
            Sharding::Hash => [0, 1].map(|slot| [&slot_prefix(slot)[..], &table].concat()).to_vec(),
        }
    }

    fn prefixes(self) -> impl Iterator<Item = Vec<u8>> {
        self.table_prefixes().into_iter().map(move |table| [&table[..], &self.index.to_be_bytes()].concat())
    }

    pub(super) fn key(self, row: u32) -> Bytes {
        let part = u8::from(!row.is_multiple_of(2));
        let slot = if self.sharding == Sharding::Hash { slot_prefix(part) } else { Vec::new() };
        [&slot[..], &self.table.to_be_bytes(), &self.index.to_be_bytes(), &[part], &row.to_be_bytes()].concat().into()
    }

    /// Where the odd rows begin.
    pub(super) fn middle(self) -> Bytes {
        if self.sharding == Sharding::Hash { slot_prefix(1).into() } else { self.key(1) }
    }

    pub(super) fn spans(self) -> Vec<Span> {
        self.prefixes().map(span_of).collect()
    }

    /// What is locked to keep writers from its table.
    pub(super) fn table_spans(self) -> Vec<Span> {
        self.table_prefixes().into_iter().map(span_of).collect()
    }

    pub(super) fn encode(self) -> Vec<u8> {
        let is_hashed = u8::from(self.sharding == Sharding::Hash);
        [&[is_hashed][..], &self.table.to_be_bytes(), &self.index.to_be_bytes()].concat()
    }

    pub(super) fn decode(bytes: &[u8]) -> Self {
        let sharding = if bytes[0] == 0 { Sharding::Range } else { Sharding::Hash };
        Self { sharding, table: number(&bytes[1..5]), index: number(&bytes[5..Self::BYTES]) }
    }

    fn note_key(self) -> Bytes {
        key(NOTES, &self.encode())
    }

    /// Has it reclaimed if the transaction commits.
    pub(super) fn give_up(self, txn: &mut Txn) {
        txn.put_guarded(self.note_key(), GIVEN_UP);
    }
}

fn number(bytes: &[u8]) -> u32 {
    u32::from_be_bytes(bytes.try_into().expect("four bytes"))
}

fn slot_prefix(slot: u8) -> Vec<u8> {
    [&group_prefix(GROUP)[..], &[0, slot]].concat()
}

fn span_of(prefix: Vec<u8>) -> Span {
    Span { end: after_prefix(&prefix), start: prefix.into() }
}

/// Has new storage reclaimed unless the transaction commits.
pub(super) async fn begin_loading(txn: &mut Txn, new: &[Storage]) -> kv::Result<()> {
    let mut noting = txn.client().begin(TxnOptions::default());
    new.iter().for_each(|storage| noting.put(storage.note_key(), LOADING));
    noting.commit().await?;
    let keys: Vec<Bytes> = new.iter().map(|storage| storage.note_key()).collect();
    for (note, key) in txn.lock(&keys, LOCK).await?.into_iter().zip(keys) {
        if note.value != Some(LOADING) {
            return Err(kv::Error::Conflict { key });
        }
        txn.delete(key);
    }
    Ok(())
}

/// The ids of tables and indexes that were given out, and the operations that may use storage.
#[derive(Default)]
pub(crate) struct Storages {
    ids: AtomicU32,
    users: Mutex<Vec<Weak<()>>>,
}

impl Storages {
    pub(super) fn new_id(&self) -> u32 {
        FIRST_TABLE + 1 + self.ids.fetch_add(1, Ordering::Relaxed)
    }

    /// Carries out an operation, during which no storage is emptied that it may know of.
    pub(super) async fn operate<T, R, F>(
        &self,
        worker: &mut Worker<T>,
        work: impl FnOnce(Client) -> F,
    ) -> Result<R, Failure>
    where
        F: Future<Output = Result<R, Failure>>,
    {
        let pin = Arc::new(());
        self.users.lock().push(Arc::downgrade(&pin));
        let result = worker.operate(work).await;
        if matches!(result, Err(Failure::Gone)) {
            tokio::spawn(async move {
                sleep(LOAD_LATE_MAX).await;
                drop(pin);
            });
        }
        result
    }

    /// Waits for the operations that are under way now.
    async fn await_users(&self) {
        self.users.lock().retain(|user| user.strong_count() > 0);
        let users = self.users.lock().clone();
        while users.iter().any(|user| user.strong_count() > 0) {
            sleep(LOOK).await;
        }
    }
}

/// Starts the reclaimer.
pub(crate) fn start(run: &Run<()>, storages: &Arc<Storages>) -> JoinHandle<()> {
    tokio::spawn(reclaim(Worker::new(run, 0), Arc::clone(storages)))
}

async fn reclaim(mut worker: Worker<()>, storages: Arc<Storages>) {
    while worker.goes_on_within(PAUSE_MAX_MS).await {
        // What fails is tried again in the next round.
        drop(round(&mut worker, &storages).await);
    }
}

/// Empties the storage that is given up. Answers how many notes there were.
async fn round(worker: &mut Worker<()>, storages: &Storages) -> Result<usize, Failure> {
    let give_up = |client: Client| async move {
        let mut txn = client.begin(TxnOptions::default());
        let found = give_up_abandoned(&mut txn).await;
        finish(txn, found).await
    };
    let (notes, needless) = worker.operate(give_up).await?;
    if !needless.is_empty() {
        storages.await_users().await;
        let empty = |client: Client| async move {
            let mut txn = client.begin(TxnOptions::default());
            let emptied = empty(&mut txn, &needless).await;
            finish(txn, emptied).await
        };
        worker.operate(empty).await?;
    }
    Ok(notes)
}

/// Gives up the storage of loaders that do not hold their notes: from then on they cannot commit, if they live after all.
/// Answers how many notes there are, and the storage that is given up.
async fn give_up_abandoned(txn: &mut Txn) -> kv::Result<(usize, Vec<Storage>)> {
    let notes = txn.scan_all(key(NOTES, &[]), key(NOTES + 1, &[])).await?;
    let keys: Vec<Bytes> = notes.into_iter().map(|(key, _)| key).collect();
    let mut needless = Vec::new();
    for (note, key) in txn.lock(&keys, RowLock { wait: WaitPolicy::Skip, ..LOCK }).await?.into_iter().zip(&keys) {
        let Some(note) = note.value else { continue };
        if note == LOADING {
            txn.put(key.clone(), GIVEN_UP);
        }
        needless.push(Storage::decode(&key[size_of::<u32>()..]));
    }
    Ok((keys.len(), needless))
}

async fn empty(txn: &mut Txn, needless: &[Storage]) -> kv::Result<()> {
    let keys: Vec<Bytes> = needless.iter().map(|storage| storage.note_key()).collect();
    txn.lock(&keys, LOCK).await?;
    let spans: Vec<Span> = needless.iter().flat_map(|storage| storage.spans()).collect();
    for span in spans {
        txn.client().delete_range(span).await?;
    }
    keys.into_iter().for_each(|key| txn.delete(key));
    Ok(())
}

/// Reclaims until no note is left.
pub(crate) async fn reclaim_all(run: &Run<()>, storages: &Storages) {
    let mut worker = Worker::new(run, 0);
    for _ in 0..ROUNDS_MAX {
        if matches!(round(&mut worker, storages).await, Ok(0)) {
            return;
        }
        sleep(Duration::from_millis(PAUSE_MAX_MS / 2)).await;
    }
    run.cluster.violation("storage: notes are left that cannot be reclaimed".to_owned());
}

/// No key may be left of any storage but that in use.
pub(crate) async fn audit(run: &Run<()>, node: u64, in_use: &BTreeSet<Storage>) {
    let read = |client: Client| async move {
        let end = Bytes::copy_from_slice(&group_prefix(GROUP + 1));
        snapshot(&client).scan_all(key(FIRST_TABLE, &[]), end).await
    };
    let Some(rows) = insist(&run.cluster, "read all storage", node, read).await else { return };
    let stored: BTreeSet<Storage> = rows.iter().map(|(key, _)| Storage::parse(key).0).collect();
    if stored != *in_use {
        let differing: Vec<_> = stored.symmetric_difference(in_use).collect();
        run.cluster.violation(format!("storage: {differing:?} has keys and is not in use, or the reverse"));
    }
}
