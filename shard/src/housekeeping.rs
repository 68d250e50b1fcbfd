//! What shards do in the background: ending transactions whose coordinator did not, and dropping what nobody needs.
//!
//! # Records
//! A transaction's record is normally forgotten by its coordinator. What stays behind is swept here. That of a committed
//! one goes once every intent is resolved: until then it is the only thing that says so. That of an aborted one goes once
//! it is older than the safe point and the shard has noted that nothing so old may open a record again (`SweepRecords`).
//! A commit marker goes once its transaction's record is decided.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use prost::Message;
use proto::{
    ClusterVersion, ShardId, Timestamp, TxnId,
    kv::{self, command, response, txn_status},
};
use storage::Cf;
use tokio::time::Instant;

use crate::{
    apply::is_swept,
    bucket_scan::{PacedCollection, scan_buckets},
    histogram::{Purpose, StoredHistogram},
    local,
    node::{Inner, Node},
    replica::{Failure, Replica, read_failure},
};

/// Intents older than this are looked after by the sweep: their coordinator should have resolved them long ago.
const SWEEP_AGE_MS: u64 = 10_000;
/// Intents of one transaction that the sweep names one by one, which costs a point read and a tombstone for each. That is the most
/// that a staged transaction has.
const SWEEP_KEYS_MAX: usize = 1024;
/// Time between sweeps.
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);
/// Time between looks for shards whose size is to be counted.
const COUNT_INTERVAL: Duration = Duration::from_secs(1);
/// Time between looks for histograms that are to be stored.
const STORE_INTERVAL: Duration = Duration::from_secs(30);

/// Records of one kind that one round of garbage collection takes; the next takes the next. A command stays small.
const RECORDS_MAX: usize = 4096;

/// Finishes transactions whose coordinator did not: asks about old intents and resolves what is decided. Where there is
/// nothing to resolve, a round ends after one look at a shard; the next goes on from there.
pub(crate) async fn sweep(node: Weak<Inner>) {
    let mut rests: HashMap<ShardId, kv::Span> = HashMap::new();
    loop {
        tokio::time::sleep(SWEEP_INTERVAL).await;
        let Some(inner) = node.upgrade() else { return };
        let (replicas, oracle) = (inner.replicas(), Arc::clone(&inner.environment.oracle));
        drop(inner);
        // Ages are told by timestamps, here and by who asks a shard of this node about its transactions. A process hears
        // of those that it asks for, and an idle one asks for none.
        if replicas.iter().any(|replica| !replica.shared.intents.is_empty() || !replica.shared.kept.is_empty())
            && let Err(reason) = oracle.timestamp().await
        {
            tracing::debug!(reason, "old intents cannot be told from new ones");
        }
        for replica in replicas {
            replica.shared.range_cache.sweep();
            let shard = replica.shared.shard;
            if let Err(failure) = replica.read_leases.end_if_unused(&replica).await {
                tracing::debug!(%shard, ?failure, "could not end the read leases");
            }
            match sweep_replica(&replica, rests.remove(&shard)).await {
                Ok(rest) => rests.extend(rest.map(|rest| (shard, rest))),
                Err(failure) => tracing::debug!(%shard, ?failure, "could not look after old intents"),
            }
        }
    }
}

/// Ends staged transactions that have stored locks and lost their coordinator. Others wait for those locks, so this is not left to the sweep.
pub(crate) async fn sweep_orphaned_locks(node: Weak<Inner>) {
    let Some(orphaned) = node.upgrade().map(|inner| Arc::clone(&inner.environment.orphaned)) else { return };
    loop {
        // Now and then it looks whether its node has ended.
        let is_due = tokio::time::timeout(SWEEP_INTERVAL, orphaned.notified()).await.is_ok();
        let Some(replicas) = node.upgrade().map(|inner| inner.replicas()) else { return };
        for replica in replicas.iter().filter(|replica| is_due && replica.serving_term().is_ok()) {
            if let Err(failure) = replica.sweep_kept_locks(|txn| replica.environment.liveness.is_gone(txn)).await {
                tracing::debug!(shard = %replica.shared.shard, ?failure, "could not free orphaned locks");
            }
        }
    }
}

async fn sweep_replica(replica: &Replica, rest: Option<kv::Span>) -> Result<Option<kv::Span>, Failure> {
    if !replica.shared.kept.is_empty() && replica.serving_term().is_ok() {
        replica.sweep_kept_locks(|_| true).await?;
    }
    if replica.shared.intents.is_empty() || replica.serving_term().is_err() {
        return Ok(None);
    }
    let mut span = rest.unwrap_or_else(|| replica.range().span.unwrap_or_default());
    loop {
        let (resolved, rest) = sweep_part(replica, &span).await?;
        match rest {
            Some(rest) if resolved => span = rest,
            rest => return Ok(rest),
        }
    }
}

/// Answers whether there was something to resolve, and what was not looked at.
async fn sweep_part(replica: &Replica, span: &kv::Span) -> Result<(bool, Option<kv::Span>), Failure> {
    let is_old = |intent: &kv::Intent| replica.environment.age_ms(intent) > SWEEP_AGE_MS;
    let (intents, rest) = replica.intents_in(span, is_old)?;
    let mut by_txn: BTreeMap<u64, (kv::Intent, Vec<Bytes>)> = BTreeMap::new();
    for (key, intent) in intents {
        by_txn.entry(intent.txn).or_insert_with(|| (intent, Vec::new())).1.push(key);
    }
    let mut resolved = false;
    for (txn, (intent, keys)) in by_txn {
        let status = replica.environment.query(&intent, Instant::now(), None).await?;
        if status.state() == txn_status::State::Pending {
            continue;
        }
        if keys.len() > SWEEP_KEYS_MAX {
            replica.resolve_within(TxnId(txn), &status, span.clone()).await?;
        } else {
            replica.resolve_keys(TxnId(txn), &status, keys).await?;
        }
        resolved = true;
    }
    Ok((resolved, rest))
}

/// Drops versions and records that nobody needs any more. Costs nothing where none were left and nothing has changed since.
pub(crate) async fn collect_garbage(
    replica: &Arc<Replica>,
    paced: Option<&mut PacedCollection>,
    safe: Timestamp,
) -> Result<response::Body, Failure> {
    replica.shared.collected.fetch_max(safe.0, Ordering::SeqCst);
    let changes = replica.shared.changes();
    if replica.shared.clean_at.load(Ordering::SeqCst) == changes {
        return Ok(response::Body::Done(kv::Done {}));
    }
    let is_dirty = match paced {
        Some(round) => round.collect(replica, safe).await?,
        None => scan_buckets(replica, Purpose::Collect, safe).await?,
    };
    if replica.serving_term().is_ok() {
        sweep_records(replica, safe.millis()).await?;
    }
    if !is_dirty && !has_records(replica)? {
        replica.shared.clean_at.store(changes, Ordering::SeqCst);
    }
    Ok(response::Body::Done(kv::Done {}))
}

/// Keeps the sizes of served shards current, one shard at a time.
pub(crate) async fn count(node: Weak<Inner>) {
    loop {
        tokio::time::sleep(COUNT_INTERVAL).await;
        let Some(replicas) = node.upgrade().map(|inner| inner.replicas()) else { return };
        for replica in
            replicas.into_iter().filter(|replica| replica.has_begun() && replica.shared.histogram.wants_count())
        {
            if let Err(failure) = scan_buckets(&replica, Purpose::Count, Timestamp::ZERO).await {
                tracing::debug!(shard = %replica.shared.shard, ?failure, "could not count a shard's size");
            }
        }
    }
}

/// Keeps the histograms within their budget, and stores those that are due.
pub(crate) async fn keep_histograms(node: Weak<Inner>) {
    let mut stored = Instant::now();
    loop {
        tokio::time::sleep(COUNT_INTERVAL).await;
        let Some(inner) = node.upgrade() else { return };
        let (replicas, environment) = (inner.replicas(), &inner.environment);
        let histograms: Vec<_> = replicas.iter().map(|replica| &replica.shared.histogram).collect();
        environment.histogram_budget.enforce(&histograms);
        // A node that has no other shards to ask has not started yet, or has stopped.
        if stored.elapsed() >= STORE_INTERVAL && environment.other_shards().is_some() {
            store_histograms(&inner, false);
            stored = Instant::now();
        }
    }
}

fn store_histograms(node: &Inner, is_last: bool) {
    if node.environment.oracle.cluster_version() < ClusterVersion::STORED_HISTOGRAMS {
        return;
    }
    let store = || -> storage::Result<()> {
        let mut has_written = false;
        for replica in node.replicas() {
            has_written |= StoredHistogram::look(&replica.shared, is_last)?;
        }
        // Nothing else may flush an idle engine.
        if has_written { node.environment.engine.flush() } else { Ok(()) }
    };
    if let Err(error) = storage::blocking(store) {
        tracing::warn!(%error, "could not store the histograms of shards, so the next start counts them again");
    }
}

impl Node {
    /// Sets the memory that the histograms of its replicas share.
    pub fn set_histogram_memory(&self, bytes: usize) {
        self.inner.environment.histogram_budget.set(bytes);
    }

    /// Stores the histograms for the next start, once the Raft groups have stopped.
    pub fn close_histograms(&self) {
        store_histograms(&self.inner, true);
    }
}

/// Records of transactions that ended.
#[derive(Default)]
struct Ended {
    committed: Vec<(kv::TxnName, kv::TxnStatus)>,
    aborted: Vec<kv::TxnName>,
    markers: Vec<(kv::TxnName, kv::TxnStatus)>,
}

async fn sweep_records(replica: &Arc<Replica>, before_ms: u64) -> Result<(), Failure> {
    let at = replica.here()?;
    let ended = ended_before(replica, before_ms)?;
    if let Some(other_shards) = replica.environment.other_shards() {
        for (name, status) in ended.committed {
            other_shards.finish(TxnId(name.txn), name.primary, status).await;
        }
    }
    for (name, marker) in ended.markers {
        let (primary, prepare_ts) = (marker.marker_of.clone().unwrap_or_default(), marker.commit_ts);
        replica
            .environment
            .await_decision(&kv::Intent { txn: name.txn, primary, prepare_ts, ..kv::Intent::default() })
            .await?;
        replica.resolve_keys(TxnId(name.txn), &marker, vec![name.primary]).await?;
    }
    if ended.aborted.is_empty() {
        return Ok(());
    }
    let sweep = kv::SweepRecords { before_ms, records: ended.aborted };
    replica.propose(at, command::Body::SweepRecords(sweep)).await.map(drop)
}

fn has_records(replica: &Replica) -> Result<bool, Failure> {
    let records = local::records(&replica.shared.span());
    let cursor = replica.engine().cursor(Cf::Local, &records);
    cursor.and_then(|mut cursor| cursor.first()).map_err(|error| read_failure(&error))
}

/// The shard's records that were decided at or before `before_ms`.
fn ended_before(replica: &Replica, before_ms: u64) -> Result<Ended, Failure> {
    let range = replica.shared.span();
    let mut ended = Ended::default();
    let failed = |error: storage::Error| read_failure(&error);
    let mut cursor = replica.engine().cursor(Cf::Local, &local::records(&range)).map_err(failed)?;
    let mut more = cursor.first().map_err(failed)?;
    while more {
        let status = kv::TxnStatus::decode(cursor.value()).map_err(|error| Failure::Internal(error.to_string()))?;
        let (primary, txn) = local::parse_record(cursor.key())
            .ok_or_else(|| Failure::Internal("a transaction record has a damaged key".to_owned()))?;
        if range.contains(primary) {
            let name = kv::TxnName { txn: txn.0, primary: Bytes::copy_from_slice(primary) };
            let committed = status.state() == txn_status::State::Committed && status.decided_ms <= before_ms;
            if status.marker_of.is_some() {
                ended.markers.extend((committed && ended.markers.len() < RECORDS_MAX).then_some((name, status)));
            } else if is_swept(&status, before_ms) && ended.aborted.len() < RECORDS_MAX {
                ended.aborted.push(name);
            } else if committed && ended.committed.len() < RECORDS_MAX {
                ended.committed.push((name, status));
            }
        }
        more = cursor.next().map_err(failed)?;
    }
    Ok(ended)
}
