//! Transactions that fill a table of their own and then name it, as CREATE TABLE AS does. Whoever sees the name sees every row.

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use bytes::Bytes;
use kv::{Client, NewKey, Txn, TxnOptions};
use rand::Rng;
use tokio::task::JoinHandle;

use super::{LOCK, Run, Worker, finish, insist, key};

/// Names, with how many rows each table has.
const NAMES: u32 = 110;
/// Rows of all tables, the even ones before the odd ones.
const ROWS: u32 = 111;
/// Most rows of a table.
const ROWS_MAX: u8 = 20;
/// What a row is when it is loaded, and what the transaction makes of the first.
const LOADED: &[u8] = b"loaded";
const CHANGED: &[u8] = b"changed";

fn name_key(table: u32) -> Bytes {
    key(NAMES, &table.to_be_bytes())
}

fn row_key(table: u32, row: u8) -> Bytes {
    key(ROWS, &[&[row % 2][..], &table.to_be_bytes(), &[row]].concat())
}

/// Where shards are cut.
pub(super) fn cuts() -> Vec<Bytes> {
    vec![key(ROWS, &[1])]
}

/// Starts clients.
pub(crate) fn start(run: &Run<()>, clients: usize) -> Vec<JoinHandle<()>> {
    let tables = Arc::new(AtomicU32::new(0));
    (0..clients).map(|client| tokio::spawn(work(Worker::new(run, client), Arc::clone(&tables)))).collect()
}

async fn work(mut worker: Worker<()>, tables: Arc<AtomicU32>) {
    while worker.goes_on().await {
        let (table, rows) = (tables.fetch_add(1, Ordering::Relaxed), worker.random.random_range(2..=ROWS_MAX));
        let make = |client: Client| async move {
            let mut txn = client.begin(TxnOptions::default());
            let made = make(&mut txn, table, rows).await;
            finish(txn, made).await
        };
        // Whether it is there shows when somebody looks.
        drop(worker.operate(make).await);
    }
}

async fn make(txn: &mut Txn, table: u32, rows: u8) -> kv::Result<()> {
    let new = |row| NewKey { key: row_key(table, row), value: Bytes::from_static(LOADED), guarded: row % 3 == 0 };
    let half = rows / 2;
    for part in [0..half, half..rows] {
        let mut part: Vec<NewKey> = part.map(new).collect();
        if !txn.load(&mut part).await? || !txn.settle_claim().await? {
            return Err(kv::Error::Internal("rows of a new table were not free".to_owned()));
        }
    }
    txn.start_statement();
    txn.lock(&[row_key(table, 0), name_key(table)], LOCK).await?;
    txn.put(row_key(table, 0), Bytes::from_static(CHANGED));
    txn.put(name_key(table), vec![rows].into());
    Ok(())
}

/// Looks at every table that has a name.
pub(crate) async fn audit(run: &Run<()>, node: u64) {
    let Some(wrong) = insist(&run.cluster, "read the new tables", node, incomplete).await else { return };
    if !wrong.is_empty() {
        run.cluster.violation(format!("tables: at node {node} rows are missing or old: {wrong:?}"));
    }
}

/// Tables and rows that are not as they were made.
async fn incomplete(client: Client) -> kv::Result<Vec<(u32, u8)>> {
    let mut txn = client.begin(TxnOptions { isolation: kv::Isolation::RepeatableRead, read_only: true });
    let names = txn.scan_all(key(NAMES, &[]), key(NAMES + 1, &[])).await?;
    let mut wrong = Vec::new();
    for (name, rows) in names {
        let table = name[4..].try_into().map_or(u32::MAX, u32::from_be_bytes);
        let keys: Vec<Bytes> = (0..rows[0]).map(|row| row_key(table, row)).collect();
        let found = txn.get(&keys).await?;
        for (row, found) in (0..rows[0]).zip(found) {
            let wanted = if row == 0 { CHANGED } else { LOADED };
            if found.as_deref() != Some(wanted) {
                wrong.push((table, row));
            }
        }
    }
    Ok(wrong)
}
