//! A table with an index, which is rewritten and indexed anew while others insert into it, by the protocol of the SQL layer.
//!
//! A migration locks the table, reads it, fills new storage and keeps the lock for a while. Then it commits a new descriptor under
//! a new catalog version, with fences, or rolls back. A writer locks its rows, and reads the descriptor again if its node has heard
//! of another catalog version.
//!
//! Every snapshot of the table must have each row that was acknowledged before it, none that failed, and one entry for each row.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use chaos::history::Outcome;
use kv::{Client, NewKey, Txn, TxnOptions};
use parking_lot::Mutex;
use proto::{CatalogVersion, kv::WaitPolicy};
use rand::{RngExt, rngs::StdRng};
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep},
};

use super::{
    Failure, LOCK, Run, Worker, begin, finish, finish_or_roll_back, insist, key, load, lock_rows, outcome, snapshot,
    storage::{self, FIRST_TABLE, Sharding, Storage, Storages},
};

/// Holds the descriptor.
const CATALOG: u32 = 105;
/// Rows that the table begins with.
const FIRST_ROWS: u32 = 4;
const WRITERS: usize = 2;
/// Two, so that they wait for each other and share a lock.
const MIGRATORS: usize = 2;
/// Longest pause between a client's inserts, and between its migrations.
const WRITER_PAUSE_MAX_MS: u64 = 400;
const MIGRATOR_PAUSE_MAX_MS: u64 = 3000;
/// Longest time that a transaction stays open with its locks: enough for a failover, and for others to come in after it.
const WRITER_HOLD_MAX_MS: u64 = 2500;
const MIGRATOR_HOLD_MAX_MS: u64 = 5000;
/// Time between an open transaction's looks at whether the run is over.
const LOOK: Duration = Duration::from_millis(100);
/// One in so many transactions takes each of the less usual ways.
const SOME_IN: u32 = 5;

/// Where the rows and the entries are, since a catalog version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Descriptor {
    version: u64,
    rows: Storage,
    index: Storage,
}

impl Descriptor {
    fn key() -> Bytes {
        key(CATALOG, &[0])
    }

    fn encode(self) -> Bytes {
        [self.rows.encode(), self.index.encode(), self.version.to_be_bytes().to_vec()].concat().into()
    }

    fn decode(stored: Option<Bytes>) -> Self {
        let stored = stored.expect("the table has a descriptor");
        let version = u64::from_be_bytes(*stored.last_chunk().expect("a descriptor ends with its version"));
        Self { version, rows: Storage::decode(&stored), index: Storage::decode(&stored[Storage::BYTES..]) }
    }

    async fn read(txn: &mut Txn) -> kv::Result<Self> {
        Ok(Self::decode(txn.get(&[Self::key()]).await?.swap_remove(0)))
    }
}

/// The table at one snapshot.
struct Contents {
    descriptor: Descriptor,
    rows: BTreeSet<u32>,
    entries: BTreeSet<u32>,
}

impl Contents {
    async fn read(txn: &mut Txn) -> kv::Result<Self> {
        let descriptor = Descriptor::read(txn).await?;
        let (rows, entries) = (rows_of(txn, descriptor.rows).await?, rows_of(txn, descriptor.index).await?);
        Ok(Self { descriptor, rows, entries })
    }

    /// What is wrong with it, given the outcomes of inserts that were known before the snapshot was taken.
    fn check(&self, known: &BTreeMap<u32, Outcome>) -> Vec<String> {
        let with = |wanted: Outcome| known.iter().filter(move |(_, outcome)| **outcome == wanted).map(|(row, _)| *row);
        let wrong: [(&str, Vec<u32>); 4] = [
            ("acknowledged rows are lost", with(Outcome::Ok).filter(|row| !self.rows.contains(row)).collect()),
            ("rows that failed are there", with(Outcome::Failed).filter(|row| self.rows.contains(row)).collect()),
            ("rows have no entry", self.rows.difference(&self.entries).copied().collect()),
            ("entries have no row", self.entries.difference(&self.rows).copied().collect()),
        ];
        let found = wrong.into_iter().filter(|(_, rows)| !rows.is_empty());
        found.map(|(what, rows)| format!("at version {} {what}: {rows:?}", self.descriptor.version)).collect()
    }
}

async fn rows_of(txn: &mut Txn, storage: Storage) -> kv::Result<BTreeSet<u32>> {
    let mut rows = BTreeSet::new();
    for span in storage.spans() {
        rows.extend(txn.scan_all(span.start, span.end).await?.iter().map(|(key, _)| Storage::parse(key).1));
    }
    Ok(rows)
}

fn value(row: u32) -> Bytes {
    Bytes::copy_from_slice(&row.to_be_bytes())
}

/// What a migration does.
#[derive(Clone, Copy, Debug)]
struct Migration {
    /// It rewrites the table under an exclusive lock. Otherwise it builds the index under one in SHARE mode.
    rewrites: bool,
    /// It loads its storage. Otherwise it writes it like any rows.
    loads: bool,
    /// It cuts the shard in the middle of the table, unless it is cut there.
    splits: bool,
    hold: Duration,
    /// A later statement asks for the same lock.
    locks_again: bool,
    rolls_back: bool,
}

impl Migration {
    fn choose(random: &mut StdRng) -> Self {
        Self {
            rewrites: random.random(),
            loads: !random.random_ratio(1, SOME_IN),
            splits: random.random_ratio(1, SOME_IN),
            hold: Duration::from_millis(random.random_range(0..MIGRATOR_HOLD_MAX_MS)),
            locks_again: !random.random_ratio(1, SOME_IN),
            rolls_back: random.random_ratio(1, SOME_IN),
        }
    }

    async fn lock(self, txn: &mut Txn, table: Storage) -> kv::Result<()> {
        let spans = table.table_spans();
        if self.rewrites {
            txn.lock_table_exclusively(&spans, WaitPolicy::Block, LOCK.timeout_ms).await?;
        } else {
            txn.freeze_table(&spans, WaitPolicy::Block, LOCK.timeout_ms).await?;
        }
        txn.start_statement();
        Ok(())
    }
}

/// The table and its model.
pub(crate) struct Migrations {
    run: Run<()>,
    storages: Arc<Storages>,
    first: Descriptor,
    /// What is known of each row's insert. Rows are numbered from 0.
    outcomes: Mutex<BTreeMap<u32, Outcome>>,
}

/// Where shards are cut.
pub(super) fn cuts(sharding: Sharding) -> Vec<Bytes> {
    vec![Storage::rows(sharding, FIRST_TABLE).middle()]
}

impl Migrations {
    /// Makes the table.
    pub(crate) async fn prepare(run: Run<()>, storages: Arc<Storages>, sharding: Sharding) -> Arc<Self> {
        let rows = Storage::rows(sharding, FIRST_TABLE);
        let index = Storage { index: storages.new_id(), ..rows };
        let first = Descriptor { version: 0, rows, index };
        let make = |client: Client| async move {
            let mut txn = client.begin(TxnOptions::default());
            txn.put(Descriptor::key(), first.encode());
            for row in 0..FIRST_ROWS {
                txn.put(rows.key(row), value(row));
                txn.put(index.key(row), value(row));
            }
            txn.commit().await
        };
        insist(&run.cluster, "make a table", 1, make).await;
        let outcomes = Mutex::new((0..FIRST_ROWS).map(|row| (row, Outcome::Ok)).collect());
        Arc::new(Self { run, storages, first, outcomes })
    }

    /// Starts clients.
    pub(crate) fn start(self: &Arc<Self>) -> Vec<JoinHandle<()>> {
        let start = |client| match client < WRITERS {
            true => tokio::spawn(Arc::clone(self).write(Worker::new(&self.run, client))),
            false => tokio::spawn(Arc::clone(self).migrate(Worker::new(&self.run, client))),
        };
        (0..WRITERS + MIGRATORS).map(start).collect()
    }

    fn new_row(&self) -> u32 {
        let mut outcomes = self.outcomes.lock();
        let row = outcomes.len() as u32;
        outcomes.insert(row, Outcome::Unknown);
        row
    }

    async fn write(self: Arc<Self>, mut worker: Worker<()>) {
        let mut planned = self.first;
        while worker.goes_on_within(WRITER_PAUSE_MAX_MS).await {
            let rows: Vec<u32> = (0..worker.random.random_range(1..=2)).map(|_| self.new_row()).collect();
            let holds = worker.random.random_ratio(1, SOME_IN);
            let hold = Duration::from_millis(if holds { worker.random.random_range(0..WRITER_HOLD_MAX_MS) } else { 0 });
            let (style, planned, new) = (worker.style(), &mut planned, &rows);
            let work = move |client: Client| async move {
                let mut txn = begin(&client, style);
                let inserted = insert(&mut txn, planned, new).await;
                if inserted.is_ok() {
                    sleep(hold).await;
                }
                finish(txn, inserted).await
            };
            let outcome = outcome(&self.storages.operate(&mut worker, work).await);
            self.run.cluster.trace.note(format_args!("the insert of {rows:?}, open for {hold:?}: {outcome:?}"));
            self.outcomes.lock().extend(rows.into_iter().map(|row| (row, outcome)));
        }
    }

    async fn migrate(self: Arc<Self>, mut worker: Worker<()>) {
        while worker.goes_on_within(MIGRATOR_PAUSE_MAX_MS).await {
            let (this, migration) = (&self, Migration::choose(&mut worker.random));
            let work = |client: Client| async move {
                let mut txn = client.begin(TxnOptions::default());
                let changed = this.change(&mut txn, migration).await;
                let new = finish_or_roll_back(txn, changed, migration.rolls_back).await?;
                client.announce_catalog(kv::any_change(client.catalog_version())).await;
                Ok::<_, Failure>(new)
            };
            let result = self.storages.operate(&mut worker, work).await;
            self.run.cluster.trace.note(format_args!("{migration:?}: {result:?}"));
        }
    }

    /// All of a migration but its end. Answers the new descriptor.
    async fn change(&self, txn: &mut Txn, migration: Migration) -> kv::Result<Descriptor> {
        let contents = self.lock_and_read(txn, migration).await?;
        let old = contents.descriptor;
        let new = self.successor(old, migration);
        if migration.splits {
            txn.client().split_at(&[new.rows.middle()]).await?;
        }
        let changed = [(old.rows, new.rows), (old.index, new.index)].into_iter().filter(|(old, new)| old != new);
        let (replaced, made): (Vec<Storage>, Vec<Storage>) = changed.unzip();
        fill(txn, &made, &contents.rows, migration).await?;
        let end = Instant::now() + migration.hold;
        while Instant::now() < end && !self.run.stop.load(Ordering::Relaxed) {
            sleep(LOOK).await;
        }
        if migration.locks_again {
            migration.lock(txn, old.rows).await?;
        }
        if Descriptor::decode(txn.lock(&[Descriptor::key()], LOCK).await?.swap_remove(0).value) != old {
            return Err(kv::Error::StaleSchema { table: old.rows.table });
        }
        if migration.rolls_back {
            return Ok(old);
        }
        let version = txn.client().meta().bump_catalog().await?;
        let new = Descriptor { version: version.0, ..new };
        txn.put(Descriptor::key(), new.encode());
        replaced.into_iter().for_each(|storage| storage.give_up(txn));
        txn.fence_locked_tables(version);
        Ok(new)
    }

    /// Locks the table as it is once the lock is granted.
    async fn lock_and_read(&self, txn: &mut Txn, migration: Migration) -> kv::Result<Contents> {
        let mut table = Descriptor::read(txn).await?.rows;
        loop {
            let known = self.outcomes.lock().clone();
            migration.lock(txn, table).await?;
            let contents = Contents::read(txn).await?;
            self.report(&contents, &known);
            if contents.descriptor.rows == table {
                return Ok(contents);
            }
            table = contents.descriptor.rows;
        }
    }

    fn successor(&self, old: Descriptor, migration: Migration) -> Descriptor {
        let rows = if migration.rewrites { Storage { table: self.storages.new_id(), ..old.rows } } else { old.rows };
        Descriptor { rows, index: Storage { index: self.storages.new_id(), ..rows }, ..old }
    }

    fn report(&self, contents: &Contents, known: &BTreeMap<u32, Outcome>) {
        contents.check(known).into_iter().for_each(|found| self.run.cluster.violation(format!("migrations: {found}")));
    }

    /// Looks at the table at one node, and answers its storage.
    pub(crate) async fn audit(&self, node: u64) -> Vec<Storage> {
        let known = self.outcomes.lock().clone();
        let read = |client: Client| async move { Contents::read(&mut snapshot(&client)).await };
        let Some(contents) = insist(&self.run.cluster, "read the table", node, read).await else { return Vec::new() };
        self.report(&contents, &known);
        vec![contents.descriptor.rows, contents.descriptor.index]
    }
}

/// Writes rows and their entries where the newest descriptor says. `planned` is the one that the client knows.
async fn insert(txn: &mut Txn, planned: &mut Descriptor, rows: &[u32]) -> kv::Result<()> {
    loop {
        lock_rows(txn, &rows.iter().map(|row| planned.rows.key(*row)).collect::<Vec<_>>()).await?;
        if planned.version == txn.client().catalog_version().0 {
            break;
        }
        let newest = Descriptor::read(&mut snapshot(txn.client())).await?;
        txn.limit_guards(CatalogVersion(newest.version));
        if std::mem::replace(planned, newest) == newest {
            break;
        }
    }
    for &row in rows {
        txn.put(planned.rows.key(row), value(row));
        txn.put_guarded(planned.index.key(row), value(row));
    }
    txn.relieve().await
}

/// Gives new storage a key for each row.
async fn fill(txn: &mut Txn, made: &[Storage], rows: &BTreeSet<u32>, migration: Migration) -> kv::Result<()> {
    let keys = made.iter().flat_map(|storage| rows.iter().map(|row| (storage.key(*row), value(*row))));
    let keys = keys.map(|(key, value)| NewKey { key, value, guarded: true }).collect();
    if !migration.loads {
        return txn.put_unknown(keys).await;
    }
    storage::begin_loading(txn, made).await?;
    load(txn, keys).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(rows: &[u32], entries: &[u32]) -> Vec<String> {
        let storage = Storage::rows(Sharding::Range, FIRST_TABLE);
        let descriptor = Descriptor { version: 7, rows: storage, index: storage };
        let [rows, entries] = [rows, entries].map(|rows| rows.iter().copied().collect());
        let known = BTreeMap::from([(0, Outcome::Ok), (1, Outcome::Failed), (2, Outcome::Unknown)]);
        Contents { descriptor, rows, entries }.check(&known)
    }

    #[test]
    fn a_table_agrees_with_what_its_writers_were_told_and_with_its_index() {
        assert!(findings(&[0], &[0]).is_empty() && findings(&[0, 2, 3], &[0, 2, 3]).is_empty());
        assert_eq!(findings(&[], &[]), ["at version 7 acknowledged rows are lost: [0]"]);
        assert_eq!(findings(&[0, 1], &[0, 1]), ["at version 7 rows that failed are there: [1]"]);
        assert_eq!(findings(&[0, 2], &[0]), ["at version 7 rows have no entry: [2]"]);
        assert_eq!(findings(&[0], &[0, 2]), ["at version 7 entries have no row: [2]"]);
    }
}
