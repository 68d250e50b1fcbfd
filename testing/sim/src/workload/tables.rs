//! Transactions that fill a table of their own and then name it, as CREATE TABLE AS does, or roll back. Whoever sees the name
//! sees every row.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use chaos::history::{Operation, Outcome};
use kv::{Client, NewKey, Txn, TxnOptions};
use rand::RngExt;
use tokio::task::JoinHandle;

use super::{
    LOCK, Run, Worker, finish_or_roll_back, insist, key, load, outcome, snapshot,
    storage::{self, Sharding, Storage, Storages},
};

/// Names, which are the ids of the tables, with how many rows each table has.
const NAMES: u32 = 110;
/// Most rows of a table.
const ROWS_MAX: u8 = 20;
/// One transaction in so many rolls back.
const ROLLBACK_IN: u32 = 4;
/// Longest pause between two tables.
const PAUSE_MAX_MS: u64 = 1200;
/// What a row is when it is loaded, and what the transaction makes of the first.
const LOADED: &[u8] = b"loaded";
const CHANGED: &[u8] = b"changed";

fn name_key(id: u32) -> Bytes {
    key(NAMES, &id.to_be_bytes())
}

fn storage_of(id: u32) -> Storage {
    Storage::rows(Sharding::Hash, id)
}

/// Where shards are cut.
pub(super) fn cuts() -> Vec<Bytes> {
    vec![storage_of(0).middle()]
}

/// Starts a client. Its history names the tables.
pub(crate) fn start(run: &Run<u32>, storages: &Arc<Storages>) -> JoinHandle<()> {
    tokio::spawn(work(Worker::new(run, 0), Arc::clone(storages)))
}

async fn work(mut worker: Worker<u32>, storages: Arc<Storages>) {
    while worker.goes_on_within(PAUSE_MAX_MS).await {
        let (id, rows) = (storages.new_id(), worker.random.random_range(2..=ROWS_MAX));
        let (start, rolls_back) = (worker.run.history.now(), worker.random.random_ratio(1, ROLLBACK_IN));
        let make = |client: Client| async move {
            let mut txn = client.begin(TxnOptions::default());
            let made = make(&mut txn, storage_of(id), rows).await;
            finish_or_roll_back(txn, made, rolls_back).await
        };
        let result = storages.operate(&mut worker, make).await;
        worker.run.history.record(worker.client, start, outcome(&result), id);
    }
}

async fn make(txn: &mut Txn, table: Storage, rows: u8) -> kv::Result<()> {
    storage::begin_loading(txn, &[table]).await?;
    let new = |row: u8| NewKey {
        key: table.key(row.into()),
        value: Bytes::from_static(LOADED),
        guarded: row.is_multiple_of(3),
    };
    let half = rows / 2;
    for part in [0..half, half..rows] {
        load(txn, part.map(new).collect()).await?;
    }
    txn.start_statement();
    txn.lock(&[table.key(0), name_key(table.table)], LOCK).await?;
    txn.put(table.key(0), Bytes::from_static(CHANGED));
    txn.put(name_key(table.table), vec![rows].into());
    Ok(())
}

/// Looks at every table that has a name, and answers their storage.
pub(crate) async fn audit(run: &Run<u32>, node: u64) -> BTreeSet<Storage> {
    let (named, wrong) = insist(&run.cluster, "read the new tables", node, read).await.unwrap_or_default();
    if !wrong.is_empty() {
        run.cluster.violation(format!("tables: at node {node} rows are missing or old: {wrong:?}"));
    }
    named
}

/// The tables whose existence contradicts what their clients were told.
pub(crate) fn check(history: &[Operation<u32>], named: &BTreeSet<Storage>) -> Vec<String> {
    let is_wrong = |made: &&Operation<u32>| {
        made.outcome != Outcome::Unknown && named.contains(&storage_of(made.action)) != (made.outcome == Outcome::Ok)
    };
    let describe = |made: &Operation<u32>| format!("table {} contradicts the outcome {:?}", made.action, made.outcome);
    history.iter().filter(is_wrong).map(describe).collect()
}

/// All tables, and the rows that are not as they were made.
async fn read(client: Client) -> kv::Result<(BTreeSet<Storage>, Vec<(u32, u8)>)> {
    let mut txn = snapshot(&client);
    let (mut named, mut wrong) = (BTreeSet::new(), Vec::new());
    for (name, rows) in txn.scan_all(key(NAMES, &[]), key(NAMES + 1, &[])).await? {
        let id = name[4..].try_into().map_or(u32::MAX, u32::from_be_bytes);
        let keys: Vec<Bytes> = (0..rows[0]).map(|row| storage_of(id).key(row.into())).collect();
        let found = txn.get(&keys).await?;
        for (row, found) in (0..rows[0]).zip(found) {
            let wanted = if row == 0 { CHANGED } else { LOADED };
            if found.as_deref() != Some(wanted) {
                wrong.push((id, row));
            }
        }
        named.insert(storage_of(id));
    }
    Ok((named, wrong))
}
