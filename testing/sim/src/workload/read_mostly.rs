//! A counter that is read in bursts and seldom written, so that nodes take automatic read leases between the writes.
//!
//! The counter is two rows in different shards. It only grows, so the history is linearizable if no read returns less than what was
//! acknowledged or returned before it began.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use kv::{Client, ScanOptions, TxnOptions};
use proto::kv::Span;
use rand::RngExt;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep},
};

use super::{Failure, Run, Worker, all::new_run, begin, finish, insist, key, lock_rows};
use crate::{Workloads, cluster::Cluster};

const TABLE: u32 = 110;
/// Longest pause of the writer: mostly long enough for a lease.
const WRITER_PAUSE_MAX_MS: u64 = 3000;
/// Longest pause between two bursts of a reader.
const READER_PAUSE_MAX_MS: u64 = 50;
/// The reads of a burst, which stays at one node, and the pause after each. Together they outlast a lease.
const BURST_READS: u32 = 100;
const READ_PAUSE: Duration = Duration::from_millis(6);
const READERS: usize = 3;

fn rows() -> [Bytes; 2] {
    [key(TABLE, &[1]), key(TABLE, &[3])]
}

fn number(value: &[u8]) -> i64 {
    i64::from_be_bytes(value.try_into().expect("a counter has eight bytes"))
}

/// What the clients have seen.
#[derive(Default)]
struct Seen {
    /// The greatest value that was acknowledged or read.
    greatest: AtomicI64,
    reads: AtomicUsize,
    failures: AtomicUsize,
}

/// Clients that read under automatic read leases.
pub struct ReadMostlyWorkloads {
    run: Run<()>,
    seen: Arc<Seen>,
}

async fn increment(mut worker: Worker<()>, seen: Arc<Seen>) {
    while worker.goes_on_within(WRITER_PAUSE_MAX_MS).await {
        let style = worker.style();
        let work = |client: Client| async move {
            let mut txn = begin(&client, style);
            let written = async {
                let next = lock_rows(&mut txn, &rows()).await?[0].as_deref().map_or(0, number) + 1;
                rows().into_iter().for_each(|row| txn.put(row, Bytes::copy_from_slice(&next.to_be_bytes())));
                txn.relieve().await.map(|()| next)
            };
            let written = written.await;
            finish(txn, written).await
        };
        if let Ok(value) = worker.operate(work).await {
            seen.greatest.fetch_max(value, Relaxed);
        }
    }
}

/// One row without a snapshot, or both at one by some kind of request.
async fn read(client: &Client, way: u32) -> kv::Result<Vec<i64>> {
    let mut txn = client.begin(TxnOptions::default());
    let values: Vec<Bytes> = match way {
        0..6 => client.read_latest(rows()[way as usize % 2].clone()).await?.into_iter().collect(),
        6 => txn.get(&rows()).await?.into_iter().flatten().collect(),
        7 => txn.scan_all(key(TABLE, &[]), key(TABLE + 1, &[])).await?.into_iter().map(|(_, value)| value).collect(),
        _ => {
            let (reader, _pin) = txn.newest_reader().await?;
            let span = |row: Bytes| Span { end: proto::after_prefix(&row), start: row };
            let mut values = Vec::new();
            let mut scans: Vec<_> = rows().map(|row| (span(row), ScanOptions::default())).into();
            while !scans.is_empty() {
                let (found, rests): (Vec<_>, Vec<_>) = reader.scan_each(&scans).await?.into_iter().unzip();
                values.extend(found.into_iter().flatten().map(|(_, value)| value));
                scans = rests.into_iter().flatten().map(|rest| (rest, ScanOptions::default())).collect();
            }
            values
        }
    };
    txn.rollback().await;
    assert_eq!(values.len(), if way < 6 { 1 } else { 2 }, "a read of the kind {way} finds every row");
    Ok(values.iter().map(|value| number(value)).collect())
}

async fn read_in_bursts(mut worker: Worker<()>, seen: Arc<Seen>) {
    while worker.goes_on_within(READER_PAUSE_MAX_MS).await {
        let ways: Vec<u32> = (0..BURST_READS).map(|_| worker.random.random_range(0..9)).collect();
        let (cluster, seen) = (Arc::clone(&worker.run.cluster), &seen);
        let burst = |client: Client| async move {
            for way in ways {
                let least = seen.greatest.load(Relaxed);
                let values = read(&client, way).await.map_err(Failure::Statement)?;
                if values[0] < least || values.iter().any(|value| *value != values[0]) {
                    cluster.violation(format!("node {} has read {values:?} after {least}", client.node()));
                }
                seen.greatest.fetch_max(values[0], Relaxed);
                seen.reads.fetch_add(1, Relaxed);
                sleep(READ_PAUSE).await;
            }
            Ok(())
        };
        seen.failures.fetch_add(worker.operate(burst).await.is_err().into(), Relaxed);
    }
}

impl Workloads for ReadMostlyWorkloads {
    const DAMAGES: bool = false;
    const STACK_BYTES: usize = 2 << 20;

    async fn prepare(cluster: &Arc<Cluster>, stop: Arc<AtomicBool>) -> Self {
        let fill = |client: Client| async move {
            client.split_at(&[key(TABLE, &[2])]).await?;
            let mut txn = client.begin(TxnOptions::default());
            lock_rows(&mut txn, &rows()).await?;
            rows().into_iter().for_each(|row| txn.put(row, Bytes::copy_from_slice(&0_i64.to_be_bytes())));
            txn.commit().await
        };
        insist(cluster, "make the counter", 1, fill).await;
        Self { run: new_run(cluster, &stop, Instant::now()), seen: Arc::default() }
    }

    fn cuts(&self) -> Vec<Bytes> {
        (0..5).map(|row| key(TABLE, &[row])).collect()
    }

    fn start(&self) -> Vec<JoinHandle<()>> {
        let worker = |client| (Worker::new(&self.run, client), Arc::clone(&self.seen));
        let readers = (1..=READERS).map(worker).map(|(worker, seen)| tokio::spawn(read_in_bursts(worker, seen)));
        let (writer, seen) = worker(0);
        readers.chain([tokio::spawn(increment(writer, seen))]).collect()
    }

    async fn before_faults(&self, cluster: &Arc<Cluster>) {
        let running = || cluster.members().filter_map(|machine| machine.layers());
        let has_served = || running().any(|layers| layers.node().statistics().follower_reads > 0);
        cluster.until("a follower serves a read", has_served).await;
    }

    async fn check(&self, cluster: &Arc<Cluster>) -> (usize, usize) {
        for node in cluster.ids() {
            let values =
                insist(cluster, "read the counter", node, |client| async move { read(&client, 6).await }).await;
            let least = self.seen.greatest.load(Relaxed);
            if let Some(values) = values.filter(|values| values.iter().any(|value| *value < least)) {
                cluster.violation(format!("node {node} has {values:?} after {least}"));
            }
        }
        let reads = self.seen.reads.load(Relaxed);
        (reads, reads + self.seen.failures.load(Relaxed))
    }
}
