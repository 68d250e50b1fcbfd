//! Transfers between accounts over several shards, and readers that add everything up.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

use bytes::Bytes;
use chaos::workload::bank::{ACCOUNTS, Action, BALANCE, Books, Transfer};
use kv::{Client, PipelinedFlushes, Txn, TxnOptions};
use rand::RngExt;
use tokio::task::JoinHandle;

use super::{Failure, Run, Worker, begin, finish, insert, insist, key, lock_rows, outcome, snapshot, start_reading};

/// Balances by account.
pub(super) const TABLE: u32 = 100;
/// Transfers by number, each written twice, at two shards.
const TRANSFERS: u32 = 101;
/// One transfer in so many is written by a client that thinks a row that exists to be new.
const MISTAKEN_IN: u32 = 4;
/// One in so many is written without locks, as rows of a table without a key are.
const KEYLESS_IN: i64 = 3;

fn account_key(account: i32) -> Bytes {
    key(TABLE, &account.to_be_bytes())
}

/// Where a transfer is written: in each half of the table.
fn transfer_key(half: u8, id: i64) -> Bytes {
    key(TRANSFERS, &[&[half][..], &id.to_be_bytes()].concat())
}

fn number(value: Option<&[u8]>) -> i64 {
    value.and_then(|value| value.try_into().ok()).map_or(0, i64::from_be_bytes)
}

/// Where shards are cut.
pub(super) fn cuts() -> Vec<Bytes> {
    vec![account_key(ACCOUNTS / 2), key(TRANSFERS, &[]), key(TRANSFERS, &[1])]
}

/// Fills the accounts.
pub(crate) async fn prepare(run: &Run<Action>) {
    let fill = |client: Client| async move {
        let mut txn = client.begin(TxnOptions::default());
        let balance = Bytes::copy_from_slice(&BALANCE.to_be_bytes());
        (1..=ACCOUNTS).for_each(|account| txn.put(account_key(account), balance.clone()));
        txn.commit().await
    };
    insist(&run.cluster, "fill accounts", 1, fill).await;
}

/// Starts clients that write and clients that read.
pub(crate) fn start(run: &Run<Action>, writers: usize, readers: usize) -> Vec<JoinHandle<()>> {
    let ids = Arc::new(AtomicI64::new(1));
    let write = (0..writers).map(|client| tokio::spawn(write(Worker::new(run, client), Arc::clone(&ids))));
    let mut tasks: Vec<_> = write.collect();
    tasks.extend((writers..writers + readers).map(|client| tokio::spawn(read(Worker::new(run, client)))));
    tasks
}

async fn write(mut worker: Worker<Action>, ids: Arc<AtomicI64>) {
    while worker.goes_on().await {
        let transfer = Transfer {
            id: ids.fetch_add(1, Ordering::Relaxed),
            source: worker.random.random_range(1..=ACCOUNTS),
            target: worker.random.random_range(1..=ACCOUNTS),
            amount: worker.random.random_range(1..=10),
        };
        let is_mistaken = worker.random.random_ratio(1, MISTAKEN_IN);
        let taken = is_mistaken.then(|| account_key(worker.random.random_range(1..=ACCOUNTS)));
        let (start, style) = (worker.run.history.now(), worker.style());
        let work = |client: Client| async move {
            let mut txn = begin(&client, style);
            let changed = change(&mut txn, transfer, taken).await;
            finish(txn, changed).await
        };
        let result = worker.operate(work).await;
        worker.run.history.record(worker.client, start, outcome(&result), Action::Transfer(transfer));
    }
}

async fn change(txn: &mut Txn, transfer: Transfer, taken: Option<Bytes>) -> kv::Result<()> {
    // The last flush is left under way, for whatever follows to wait for.
    let mut flushes = PipelinedFlushes::begin(txn, transfer.amount % 2 == 0);
    for (account, amount) in [(transfer.source, -transfer.amount), (transfer.target, transfer.amount)] {
        let row = account_key(account);
        let balance = lock_rows(txn, std::slice::from_ref(&row)).await?.swap_remove(0);
        let balance = number(balance.as_deref()) + amount;
        txn.put(row, Bytes::copy_from_slice(&balance.to_be_bytes()));
        flushes.relieve(txn).await?;
    }
    let Transfer { id, source, target, amount } = transfer;
    let value: Bytes = [&source.to_be_bytes()[..], &target.to_be_bytes(), &amount.to_be_bytes()].concat().into();
    let rows = [0, 1].map(|half| (transfer_key(half, id), value.clone()));
    if id % KEYLESS_IN != 0 {
        return insert(txn, &rows, taken).await;
    }
    rows.into_iter().for_each(|(key, value)| txn.put_generated(key, value));
    txn.relieve().await
}

async fn read(mut worker: Worker<Action>) {
    while worker.goes_on().await {
        let start = worker.run.history.now();
        let times = worker.random.random_range(1..=2);
        let result = worker.operate(|client| look(client, times)).await;
        let outcome = outcome(&result);
        worker.run.history.record(worker.client, start, outcome, Action::Sums(result.unwrap_or_default()));
    }
}

/// Adds everything up in one snapshot.
async fn look(client: Client, times: u32) -> Result<Vec<(i64, i64)>, Failure> {
    let mut txn = if client.regions().are_several() { client.begin(TxnOptions::default()) } else { snapshot(&client) };
    start_reading(&mut txn, TABLE);
    let mut sums = Vec::new();
    for _ in 0..times {
        let rows = txn.scan_all(key(TABLE, &[]), key(TABLE + 1, &[])).await.map_err(Failure::Statement)?;
        sums.push((rows.len() as i64, rows.iter().map(|(_, value)| number(Some(value))).sum()));
    }
    finish(txn, Ok(sums)).await
}

/// Reads everything in one snapshot at one node.
pub(crate) async fn audit(run: &Run<Action>, node: u64) -> Books {
    let (books, copy) = insist(&run.cluster, "read the books", node, books).await.unwrap_or_default();
    if books.transfers != copy {
        run.cluster
            .violation(format!("node {node} knows other transfers in one half of their table than in the other"));
    }
    books
}

/// Everything in one snapshot, and what the other half of the transfers says.
async fn books(client: Client) -> kv::Result<(Books, BTreeMap<i64, Transfer>)> {
    let mut txn = snapshot(&client);
    let rows = txn.scan_all(key(TABLE, &[]), key(TABLE + 1, &[])).await?;
    let balances: BTreeMap<i32, i64> = rows.iter().map(|(key, value)| (int(&key[4..]), number(Some(value)))).collect();
    let transfers = half_of_transfers(&mut txn, 0).await?;
    Ok((Books { balances, transfers }, half_of_transfers(&mut txn, 1).await?))
}

/// Half of the table of transfers.
async fn half_of_transfers(txn: &mut Txn, half: u8) -> kv::Result<BTreeMap<i64, Transfer>> {
    let rows = txn.scan_all(key(TRANSFERS, &[half]), key(TRANSFERS, &[half + 1])).await?;
    let transfer = |(key, value): &(Bytes, Bytes)| {
        let id = number(Some(&key[5..]));
        let (source, target) = (int(&value[..4]), int(&value[4..8]));
        (id, Transfer { id, source, target, amount: number(Some(&value[8..])) })
    };
    Ok(rows.iter().map(transfer).collect())
}

fn int(bytes: &[u8]) -> i32 {
    bytes.try_into().map_or(-1, i32::from_be_bytes)
}
