//! Single values that are read, written and exchanged, each operation a transaction of its own.

use std::sync::{
    Arc,
    atomic::{AtomicI64, Ordering},
};

use bytes::Bytes;
use chaos::{check::register::Call, history::Outcome, workload::Isolation};
use kv::Client;
use rand::RngExt;
use tokio::task::JoinHandle;

use super::{Failure, Run, Style, Worker, begin, finish, insist, key, lock_rows, outcome, start_reading, write};

/// Values by number.
pub(super) const TABLE: u32 = 103;
/// Registers that are in use at a time.
const KEYS: i64 = 3;
/// Operations after which a register is replaced by the next, so that histories of one stay short.
const OPS_PER_KEY: i64 = 60;

/// Two registers in different shards.
const PAIR: [i64; 2] = [0, 1];
/// Longest pause of their readers, which must come right after a write to catch a stale read.
const READER_PAUSE_MAX_MS: u64 = 120;

fn register_key(register: i64) -> Bytes {
    key(TABLE, &register.to_be_bytes())
}

fn number(value: Option<&[u8]>) -> i64 {
    value.and_then(|value| value.try_into().ok()).map_or(0, i64::from_be_bytes)
}

/// Where shards are cut.
pub(super) fn cuts() -> Vec<Bytes> {
    vec![register_key(1)]
}

/// Starts clients.
pub(crate) fn start(run: &Run<(i64, Call)>, clients: usize) -> Vec<JoinHandle<()>> {
    let counter = Arc::new(AtomicI64::new(1));
    (0..clients).map(|client| tokio::spawn(work(Worker::new(run, client), Arc::clone(&counter)))).collect()
}

/// Starts one such client, one that writes two registers in a transaction, and two that read them.
pub(crate) fn start_with_pairs(run: &Run<(i64, Call)>) -> Vec<JoinHandle<()>> {
    let mut tasks = start(run, 1);
    tasks.push(tokio::spawn(write_pairs(Worker::new(run, 1))));
    tasks.extend([2, 3].map(|client| tokio::spawn(read_pairs(Worker::new(run, client)))));
    tasks
}

async fn write_pairs(mut worker: Worker<(i64, Call)>) {
    // Negative, unlike those of the other writer.
    let mut value = 0_i64;
    while worker.goes_on_within(2 * worker.run.pause_max_ms).await {
        value -= 1;
        let (start, style, rows) = (worker.run.history.now(), worker.style(), PAIR.map(register_key));
        let work = |client: Client| async move {
            let mut txn = begin(&client, style);
            let written = async {
                lock_rows(&mut txn, &rows).await?;
                rows.iter().for_each(|row| txn.put(row.clone(), Bytes::copy_from_slice(&value.to_be_bytes())));
                txn.relieve().await
            };
            let written = written.await;
            finish(txn, written).await
        };
        let outcome = outcome(&worker.operate(work).await);
        PAIR.into_iter().for_each(|register| {
            worker.run.history.record(worker.client, start, outcome, (register, Call::Write(value)))
        });
    }
}

async fn read_pairs(mut worker: Worker<(i64, Call)>) {
    while worker.goes_on_within(READER_PAUSE_MAX_MS).await {
        let (start, way, rows) = (worker.run.history.now(), worker.random.random_range(0..4), PAIR.map(register_key));
        let work = |client: Client| async move {
            let mut txn = client.begin(kv::TxnOptions::default());
            let values = match way {
                0 => futures::future::try_join_all(rows.map(|row| client.read_latest(row))).await,
                1 => txn.get(&rows).await,
                _ => {
                    start_reading(&mut txn, TABLE);
                    txn.get(&rows).await
                }
            };
            finish(txn, values).await
        };
        for (register, value) in PAIR.into_iter().zip(worker.operate(work).await.unwrap_or_default()) {
            worker.run.history.record(
                worker.client,
                start,
                Outcome::Ok,
                (register, Call::Read(number(value.as_deref()))),
            );
        }
    }
}

async fn work(mut worker: Worker<(i64, Call)>, counter: Arc<AtomicI64>) {
    // The last value seen makes exchanges that succeed likely.
    let mut seen = (0, 0);
    while worker.goes_on().await {
        let number = counter.fetch_add(1, Ordering::Relaxed);
        let register = number / (KEYS * OPS_PER_KEY) * KEYS + number % KEYS;
        let expected = if seen.0 == register { seen.1 } else { 0 };
        let wanted = match worker.random.random_range(0..4) {
            0 => Call::Write(number),
            1 => Call::Exchange { expected, new: number, done: false },
            _ => Call::Read(0),
        };
        let start = worker.run.history.now();
        let style = Style { isolation: Isolation::ReadCommitted, ..worker.style() };
        let result = worker.operate(|client| carry_out(client, style, register, wanted)).await;
        if let Ok(Call::Read(value) | Call::Write(value)) = result {
            seen = (register, value);
        }
        let outcome = outcome(&result);
        worker.run.history.record(worker.client, start, outcome, (register, result.unwrap_or(wanted)));
    }
}

async fn carry_out(client: Client, style: Style, register: i64, call: Call) -> Result<Call, Failure> {
    let row = register_key(register);
    let (new, expected) = match call {
        Call::Read(_) => {
            let value = client.read_latest(row).await.map_err(Failure::Statement)?;
            return Ok(Call::Read(number(value.as_deref())));
        }
        Call::Write(new) => (new, None),
        Call::Exchange { expected, new, .. } => (new, Some(expected)),
    };
    let mut txn = begin(&client, style);
    let old = match lock_rows(&mut txn, std::slice::from_ref(&row)).await {
        Ok(mut values) => number(values.swap_remove(0).as_deref()),
        Err(error) => return finish(txn, Err(error)).await,
    };
    let done = expected.is_none_or(|expected| expected == old);
    let value = Bytes::copy_from_slice(&new.to_be_bytes());
    let written = if done { write(&mut txn, row, value).await } else { Ok(()) };
    let call = expected.map_or(call, |expected| Call::Exchange { expected, new, done });
    finish(txn, written.map(|()| call)).await
}

/// Reads registers at one node.
pub(crate) async fn audit(run: &Run<(i64, Call)>, node: u64, client: usize) {
    for register in 0..KEYS {
        let start = run.history.now();
        let read = |client: Client| async move { client.read_latest(register_key(register)).await };
        let Some(value) = insist(&run.cluster, "read a register", node, read).await else { return };
        run.history.record(client, start, Outcome::Ok, (register, Call::Read(number(value.as_deref()))));
    }
}
