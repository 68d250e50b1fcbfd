//! The shards of a node: opening them, and finding the one a request is for.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    future::Future,
    pin::Pin,
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{StreamExt, stream};
use parking_lot::RwLock;
use prost::Message;
use proto::{ClusterVersion, ShardId, Timestamp, TxnId, kv, meta::RangeDescriptor};
use raft::{RaftHost, Written, log::GroupId};
use storage::{Batch, Cf, Engine, Span};
use tokio::{
    sync::{Notify, Semaphore},
    time::{Instant, timeout},
};

use crate::{
    bucket_scan::PacedCollection,
    housekeeping,
    liveness::{CoordinatorLiveness, Known},
    local,
    locks::{LockTable, LongWait},
    neighbours::Neighbours,
    recent_commits::RecentCommits,
    replica::{Failure, Replica, Start},
    serving::LateTakeovers,
};

/// An intent whose transaction has no record is given this long before its transaction is aborted: its coordinator may
/// be about to write the record.
const RECORDLESS_GRACE_MS: u64 = 6000;

/// Age of an intent from which nobody waits for its coordinator any more. A reader asks the transaction to commit later
/// than it reads; a commit under way takes less, and would have to begin again. Who meets a staged one finds out how it
/// stands.
const PATIENCE: Duration = Duration::from_millis(20);
/// How long somebody waits for news of a pending transaction before it asks the primary again.
pub(crate) const PENDING_RECHECK: Duration = Duration::from_millis(10);

/// Time after which the task that starts shards sees whether its node is gone.
const RANGE_CHANGE_CHECK: Duration = Duration::from_secs(5);

/// Shards that are started at once. A start waits for the log, whose syncs they share.
const STARTS_MAX: usize = 256;

/// Up to so many new shards elect their leaders at once. More wait for the ticker, which bounds the elections under way.
const EARLY_ELECTIONS_MAX: usize = 65;

/// Where timestamps come from.
pub trait Oracle: Send + Sync {
    /// A recent timestamp, without waiting: the newest this process knows. Where timestamps are made it is a new one.
    fn fresh(&self) -> Timestamp;

    /// A timestamp above every one handed out before, anywhere in the cluster.
    fn timestamp(&self) -> Pin<Box<dyn Future<Output = Result<Timestamp, String>> + Send + '_>>;

    /// Whether all timestamps handed out from now on, anywhere in the cluster, are known to be at or above `ts`.
    fn has_reached(&self, ts: Timestamp) -> bool;

    /// Takes note that a timestamp was handed out.
    fn note(&self, ts: Timestamp);

    /// Sees to it that they are.
    fn reach(&self, ts: Timestamp) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send + '_>>;

    /// The cluster version: which commands may be proposed.
    fn cluster_version(&self) -> ClusterVersion;
}

/// Asks other shards' leaders: how a transaction ended, which it ends where its coordinator did not, and who their members are.
pub trait OtherShards: Send + Sync {
    /// Whether this node is a member of a shard's group, or may be one again without being asked, as its leader says.
    fn may_be_member(&self, shard: ShardId) -> Pin<Box<dyn Future<Output = Result<bool, String>> + Send + '_>>;

    /// Has a node give a read lease up.
    fn revoke_read_lease(
        &self,
        shard: ShardId,
        holder: proto::NodeId,
    ) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send + '_>>;

    /// Whether a transaction is known to read no more: it has ended, or its node's lease has.
    fn has_ended(&self, txn: TxnId) -> Pin<Box<dyn Future<Output = bool> + Send + '_>>;

    /// The transaction's status, as its primary's shard answers it.
    fn query(&self, query: kv::QueryTxn) -> Pin<Box<dyn Future<Output = Result<kv::TxnStatus, String>> + Send + '_>>;

    /// Resolves every intent that a decided transaction may have left, then forgets its record.
    fn finish(
        &self,
        txn: TxnId,
        primary: Bytes,
        status: kv::TxnStatus,
    ) -> Pin<Box<dyn Future<Output = ()> + Send + '_>>;
}

/// What shards need of their surroundings.
pub struct Environment {
    /// The volume's engine.
    pub engine: Arc<dyn Engine>,
    /// The volume's Raft groups.
    pub raft: Arc<RaftHost>,
    /// Source of timestamps.
    pub oracle: Arc<dyn Oracle>,
    /// Set once the transactional client exists. It holds the node, which is freed only after this is cleared.
    pub(crate) other_shards: RwLock<Option<Arc<dyn OtherShards>>>,
    pub(crate) standbys: crate::standby::Standbys,
    /// Reads that replicas answered without leading.
    pub(crate) follower_reads: AtomicU64,
    /// Set by the server, or else with the first fragment.
    pub(crate) fragment_memory: parking_lot::Mutex<Option<Arc<crate::fragment::FragmentMemory>>>,
    pub(crate) columnar_memory: Arc<crate::columnar::ColumnarMemory>,
    pub(crate) column_files: Arc<crate::columnar::ColumnFiles>,
    pub(crate) histogram_budget: crate::histogram::HistogramBudget,
    pub(crate) range_cache_bytes: Arc<std::sync::atomic::AtomicUsize>,
    /// Whose blocking threads run fragments, if not the caller's.
    pub(crate) fragment_threads: OnceLock<tokio::runtime::Handle>,
    /// How a fragment reaches those that it reads. Weak, because the transport holds the node.
    pub(crate) exchange: OnceLock<Weak<dyn fragment::FragmentTransport>>,
    /// Told when a split has left replicas to start, or a merge one to end.
    pub(crate) range_changed: Arc<Notify>,
    pub(crate) neighbours: Arc<Neighbours>,
    /// The size above which shards are split; 0 while they are not.
    pub(crate) max_bytes: AtomicU64,
    /// Whose transactions may still go on.
    pub(crate) liveness: Known,
    /// Grows whenever the node has another replica, one less, or one with another range.
    pub(crate) ranges_version: Arc<AtomicU64>,
    pub(crate) late_takeovers: LateTakeovers,
    /// Told whenever a new leader here has taken over locks.
    pub(crate) inherited: Notify,
    /// Told when a staged transaction has stored locks here and its coordinator is gone.
    pub(crate) orphaned: Arc<Notify>,
    pub(crate) commits: RecentCommits,
    /// Turns at computing a part of a checksum.
    pub(crate) checksums: Arc<Semaphore>,
    pub(crate) large: Arc<crate::large::LargeTables>,
    pub(crate) cold_reads: crate::cold_reads::ColdReads,
    pub(crate) admission: Arc<crate::admission::Admission>,
}

/// Why shards could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The volume failed.
    #[error(transparent)]
    Storage(#[from] storage::Error),
    /// A Raft group did not start.
    #[error(transparent)]
    Raft(#[from] raft::Error),
    /// What is stored makes no sense.
    #[error(transparent)]
    Fatal(#[from] raft::Fatal),
}

/// Counts for metrics and `sharddb.shards`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeStatistics {
    /// Shards hosted.
    pub shards: usize,
    /// Shards served.
    pub served: usize,
    /// Keys locked.
    pub locked_keys: usize,
    /// Lock requests waiting.
    pub lock_waiters: usize,
    /// Intents not resolved.
    pub intents: u64,
    /// Reads that replicas here answered without leading.
    pub follower_reads: u64,
}

/// The shards of one volume. Cheap to clone.
#[derive(Clone)]
pub struct Node {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) environment: Arc<Environment>,
    pub(crate) locks: Arc<LockTable>,
    pub(crate) replicas: RwLock<BTreeMap<ShardId, Arc<Replica>>>,
    /// Held while shards are started.
    pub(crate) starting: tokio::sync::Mutex<()>,
}

impl Inner {
    pub(crate) fn replicas(&self) -> Vec<Arc<Replica>> {
        self.replicas.read().values().cloned().collect()
    }

    fn enter(&self, replica: &Arc<Replica>) {
        self.replicas.write().insert(replica.shared.shard, Arc::clone(replica));
        self.environment.ranges_version.fetch_add(1, Ordering::SeqCst);
    }

    /// Lets go of a replica.
    pub(crate) fn leave(&self, shard: ShardId) {
        self.replicas.write().remove(&shard);
        self.environment.ranges_version.fetch_add(1, Ordering::SeqCst);
    }
}

impl Environment {
    /// Collects the surroundings; the way to other shards comes later.
    pub fn new(engine: Arc<dyn Engine>, raft: Arc<RaftHost>, oracle: Arc<dyn Oracle>) -> Self {
        Self {
            column_files: crate::columnar::ColumnFiles::new(engine.encryption()),
            engine,
            raft,
            oracle,
            other_shards: RwLock::default(),
            standbys: Default::default(),
            follower_reads: AtomicU64::default(),
            fragment_memory: parking_lot::Mutex::default(),
            columnar_memory: Arc::default(),
            histogram_budget: Default::default(),
            range_cache_bytes: Arc::default(),
            fragment_threads: OnceLock::new(),
            exchange: OnceLock::new(),
            range_changed: Arc::default(),
            neighbours: Arc::default(),
            max_bytes: AtomicU64::default(),
            liveness: Known::default(),
            ranges_version: Arc::default(),
            late_takeovers: LateTakeovers::default(),
            inherited: Notify::new(),
            orphaned: Arc::default(),
            commits: RecentCommits::default(),
            large: Arc::default(),
            admission: Arc::default(),
            cold_reads: Default::default(),
            checksums: Arc::new(Semaphore::new(crate::checksum::PARTS_AT_ONCE)),
        }
    }

    /// Status of the transaction whose intent somebody has met here. One that looks dead is pushed; once patience is at its
    /// end, one that is pending is pushed above a reader's timestamp, if it can be, and one that is staged is found out about.
    ///
    /// A reader may hear of a commit that is not decided yet, and must not resolve the intent for that.
    pub(crate) async fn query(
        &self,
        intent: &kv::Intent,
        met: Instant,
        read_at: Option<Timestamp>,
    ) -> Result<kv::TxnStatus, Failure> {
        let Some(other_shards) = self.other_shards() else {
            return Err(Failure::Unreachable("the node is starting".to_owned()));
        };
        let is_gone = self.liveness.is_gone(TxnId(intent.txn));
        let push = is_gone || self.age_ms(intent) > RECORDLESS_GRACE_MS;
        let (txn, primary) = (intent.txn, intent.primary.clone());
        let find_out = met.elapsed() >= PATIENCE || u128::from(self.age_ms(intent)) >= PATIENCE.as_millis();
        let above_ts = read_at.filter(|ts| find_out && *ts != Timestamp::MAX).unwrap_or_default().0;
        let is_for_read = read_at.is_some() && self.oracle.cluster_version() >= ClusterVersion::COMMIT_MARKERS;
        let query = kv::QueryTxn { txn, primary, push, above_ts, one_phase: false, find_out, is_for_read };
        // A large transaction reads its own intents, and must not go on doing so once they are removed.
        if push && intent.batch > 0 && self.oracle.cluster_version() >= ClusterVersion::NODE_LEASES {
            let asked = other_shards.query(kv::QueryTxn { push: false, ..query.clone() }).await;
            let status = asked.map_err(Failure::Unreachable)?;
            let is_running = status.state() == kv::txn_status::State::Pending && status.expires_ms != u64::MAX;
            let looks_dead = is_running && (is_gone || status.expires_ms < self.oracle.fresh().millis());
            if !looks_dead || !other_shards.has_ended(TxnId(txn)).await {
                return Ok(status);
            }
        }
        // Nothing was done for whoever met the intent: they may come again.
        other_shards.query(query).await.map_err(Failure::Unreachable)
    }

    /// The same for somebody who cannot leave it open whether a staged transaction is committed.
    pub(crate) async fn query_to_end(&self, intent: &kv::Intent) -> Result<kv::TxnStatus, Failure> {
        let met = Instant::now();
        loop {
            let status = self.query(intent, met, None).await?;
            if !status.staged {
                return Ok(status);
            }
            tokio::time::sleep(PENDING_RECHECK).await;
        }
    }

    /// Returns once the record of an intent's transaction, which is known to be committed, says so: then the intent may be resolved.
    pub(crate) async fn await_decision(&self, intent: &kv::Intent) -> Result<(), Failure> {
        let query = async {
            if self.commits.is_deciding(TxnId(intent.txn)) {
                tokio::time::sleep(PENDING_RECHECK).await;
            }
            // Whatever the answer: a record that is gone was decided.
            Box::pin(self.query_to_end(intent)).await.map(drop)
        };
        tokio::select! {
            biased;
            () = self.commits.decided(TxnId(intent.txn)) => Ok(()),
            queried = query => queried,
        }
    }

    /// How long ago an intent was written.
    pub(crate) fn age_ms(&self, intent: &kv::Intent) -> u64 {
        self.oracle.fresh().millis().saturating_sub(Timestamp(intent.prepare_ts).millis())
    }

    /// Waits until no reader anywhere can begin below `ts`, so that everybody sees what is committed there.
    pub(crate) async fn reach(&self, ts: Timestamp) -> Result<(), Failure> {
        if self.oracle.has_reached(ts) {
            return Ok(());
        }
        self.oracle.reach(ts).await.map_err(Failure::Ambiguous)
    }

    /// Whom to ask, once the node has started.
    pub(crate) fn other_shards(&self) -> Option<Arc<dyn OtherShards>> {
        self.other_shards.read().clone()
    }
}

impl Node {
    /// Opens every shard that the volume has a descriptor of. Those with one replica serve when this returns.
    #[boxed::future]
    pub async fn open(environment: Environment) -> Result<Self, OpenError> {
        let inner = Inner {
            environment: Arc::new(environment),
            locks: Arc::default(),
            replicas: RwLock::default(),
            starting: tokio::sync::Mutex::default(),
        };
        let node = Self { inner: Arc::new(inner) };
        node.bury_dead().await?;
        node.start_known().await?;
        tokio::spawn(follow_range_changes(Arc::downgrade(&node.inner)));
        tokio::spawn(crate::cold_reads::age(Arc::downgrade(&node.inner.environment)));
        tokio::spawn(housekeeping::count(Arc::downgrade(&node.inner)));
        tokio::spawn(housekeeping::keep_histograms(Arc::downgrade(&node.inner)));
        Ok(node)
    }

    /// Starts every shard that has a descriptor and does not run. Replaying one shard's log may bring the descriptors of
    /// shards that were split off it.
    pub(crate) async fn start_known(&self) -> Result<(), OpenError> {
        let _one_at_a_time = self.inner.starting.lock().await;
        loop {
            let known = read_descriptors(self.inner.environment.engine.as_ref())?;
            let missing = known.into_iter().filter(|range| self.replica(range.shard).is_none());
            let mut missing: Vec<kv::Range> = missing.collect();
            // Frozen replicas first: replaying the log of a neighbour may take them over.
            if missing.iter().any(|range| range.frozen) {
                missing.retain(|range| range.frozen);
            }
            if missing.is_empty() {
                return Ok(());
            }
            let (raft, written) = (&self.inner.environment.raft, self.inner.environment.raft.written());
            let logged: &HashSet<GroupId> = &raft.known_groups().into_iter().collect();
            let are_few = missing.len() <= EARLY_ELECTIONS_MAX;
            let starts = missing.into_iter().map(|range| async move {
                let start = self.how_to_start(&range, logged, written)?;
                let is_open = are_few && matches!(start, Start::Split(_)) && range.first_leader == 0;
                let shard = range.shard;
                self.start(range, start).await?;
                if let Some(replica) = self.replica(shard).filter(|replica| is_open && !replica.group.is_leader())
                    && replica.group.first_candidate() == Some(raft.node())
                {
                    replica.group.prefer_first_leader(raft.node());
                }
                Ok(())
            });
            // Each is brought to its end, also where one has failed.
            let started: Vec<Result<(), OpenError>> = stream::iter(starts).buffer_unordered(STARTS_MAX).collect().await;
            started.into_iter().collect::<Result<(), _>>()?;
        }
    }

    fn how_to_start(&self, range: &kv::Range, logged: &HashSet<GroupId>, written: Written) -> Result<Start, OpenError> {
        let (environment, shard) = (&self.inner.environment, ShardId(range.shard));
        // As the founder wrote it; a replica made for a leader elsewhere has that one's.
        if range.replicas == [environment.raft.node()] && range.epoch == 1 {
            return Ok(Start::Create);
        }
        if logged.contains(&GroupId(shard.0)) {
            return Ok(Start::Again);
        }
        let is_bootstrapped = environment.engine.get(Cf::Local, &local::position(shard))?.is_some();
        Ok(if is_bootstrapped { Start::Split(written) } else { Start::Join })
    }

    /// Sets whom to ask about transactions, and starts looking after old intents.
    pub fn set_other_shards(&self, other_shards: Arc<dyn OtherShards>) {
        if self.inner.environment.other_shards.write().replace(other_shards).is_none() {
            tokio::spawn(housekeeping::sweep(Arc::downgrade(&self.inner)));
            tokio::spawn(housekeeping::sweep_orphaned_locks(Arc::downgrade(&self.inner)));
        }
    }

    /// Makes a shard of one replica on this volume, for a new cluster. Its log may be there already, and with it shards
    /// that were split off it.
    #[boxed::future]
    pub async fn create_shard(&self, range: kv::Range) -> Result<(), OpenError> {
        {
            let _one_at_a_time = self.inner.starting.lock().await;
            let mut batch = Batch::default();
            batch.put(Cf::Local, local::descriptor(ShardId(range.shard)), range.encode_to_vec());
            self.inner.environment.engine.write(&batch)?;
            self.inner.environment.engine.flush()?;
            self.start(range, Start::Create).await?;
        }
        self.start_known().await
    }

    pub(crate) async fn start(&self, range: kv::Range, start: Start) -> Result<(), OpenError> {
        let environment = Arc::clone(&self.inner.environment);
        let replica = Replica::start(range, environment, Arc::clone(&self.inner.locks), start).await?;
        self.inner.enter(&replica);
        if replica.group.is_leader() {
            replica.served().await;
        }
        Ok(())
    }

    /// Sets how many processors bulk work shares with transactions.
    pub fn set_processors(&self, count: usize) {
        self.inner.environment.admission.set_processors(count);
    }

    /// The ranges of this node's shards.
    pub fn ranges(&self) -> Vec<kv::Range> {
        let mut ranges: Vec<kv::Range> = self.inner.replicas.read().values().map(|replica| replica.range()).collect();
        ranges.sort_by(|a, b| a.span.as_ref().map(|span| &span.start).cmp(&b.span.as_ref().map(|span| &span.start)));
        ranges
    }

    /// The shards that this node serves.
    pub fn served(&self) -> BTreeSet<u64> {
        let serves = |replica: &Arc<Replica>| replica.serving_term().is_ok().then_some(replica.shared.shard.0);
        self.inner.replicas.read().values().filter_map(serves).collect()
    }

    /// Shards that this node serves and that got most of their requests from one node since the last call, with that node.
    pub fn users(&self) -> BTreeMap<u64, u64> {
        let user = |replica: &Arc<Replica>| {
            // Requests within a process name no sender.
            let user = match replica.usage.take(|| replica.shared.locks.waiters_in(&replica.shared.span()))? {
                0 => self.inner.environment.raft.node(),
                other => other,
            };
            replica.serving_term().is_ok().then_some((replica.shared.shard.0, user))
        };
        self.inner.replicas.read().values().filter_map(user).collect()
    }

    /// Grows whenever this node has another replica, one less, or one with another range.
    pub fn ranges_version(&self) -> u64 {
        self.inner.environment.ranges_version.load(Ordering::SeqCst)
    }

    /// Every replica's shard as the range map has it, as far as the replica knows.
    pub fn descriptors(&self) -> Vec<RangeDescriptor> {
        self.inner.replicas().iter().map(|replica| replica.descriptor()).collect()
    }

    /// Drops versions that no snapshot at or above `safe` sees from every replica here, and ended records from the shards
    /// that this node serves. Sparse garbage in large shards is left for later calls.
    #[boxed::future]
    pub async fn collect_garbage(&self, safe: Timestamp) {
        let mut round = PacedCollection::default();
        for replica in self.inner.replicas() {
            if let Err(failure) = housekeeping::collect_garbage(&replica, Some(&mut round), safe).await {
                tracing::debug!(shard = %replica.shared.shard, ?failure, "could not collect garbage");
            }
        }
    }

    /// Waits for locks that have lasted for at least `age`.
    pub fn waits(&self, age: Duration) -> Vec<LongWait> {
        self.inner.locks.waits(age)
    }

    /// Ends a wait with 40P01 that is part of this cycle of waits over several nodes, if it lasts still.
    pub fn end_wait(&self, id: u64, txn: TxnId, cycle: Vec<TxnId>) {
        self.inner.locks.end_wait(id, txn, cycle);
    }

    /// Takes note of which coordinators live, and frees what transactions of others have locked. What they prepared is
    /// decided by their records. Answers how many transactions there were.
    pub fn note_liveness(&self, liveness: CoordinatorLiveness) -> usize {
        let known = &self.inner.environment.liveness;
        known.set(liveness);
        if !self.inner.locks.owners().into_iter().any(|txn| known.is_gone(txn)) {
            return 0;
        }
        let replicas = self.inner.replicas();
        // Older ones are those of prepared transactions, which need no coordinator.
        let now_ms = self.inner.environment.oracle.fresh().millis();
        let is_orphaned = |(txn, lock): &(TxnId, kv::KeptLock)| {
            known.is_gone(*txn) && (lock.staged || now_ms < Timestamp(lock.since_ts).millis() + RECORDLESS_GRACE_MS)
        };
        if replicas.iter().any(|replica| replica.has_begun() && replica.shared.kept.owners().iter().any(is_orphaned)) {
            self.inner.environment.orphaned.notify_one();
        }
        self.inner.locks.release_where(|txn| known.is_gone(txn) && !is_busy(&replicas, txn))
    }

    /// Returns once locks have come here with the lead of their shard since the last call. Those of transactions that have
    /// ended meanwhile would stay: their release went to the leader before.
    #[boxed::future]
    pub async fn inherits_locks(&self) {
        self.inner.environment.inherited.notified().await;
    }

    /// Transactions that hold locks here.
    pub fn lock_owners(&self) -> Vec<TxnId> {
        self.inner.locks.owners()
    }

    /// Frees what transactions have locked that do not run any more.
    pub fn release_locks(&self, txns: &[TxnId]) {
        if !txns.is_empty() {
            let replicas = self.inner.replicas();
            self.inner.locks.release_where(|txn| txns.contains(&txn) && !is_busy(&replicas, txn));
        }
    }

    /// Counts over all shards.
    pub fn statistics(&self) -> NodeStatistics {
        let (locked_keys, lock_waiters) = self.inner.locks.counts();
        let replicas = self.inner.replicas.read();
        let count = |replica: &Arc<Replica>| replica.shared.intents.count();
        NodeStatistics {
            shards: replicas.len(),
            served: replicas.values().filter(|replica| replica.serving_term().is_ok()).count(),
            locked_keys,
            lock_waiters,
            intents: replicas.values().map(count).sum(),
            follower_reads: self.inner.environment.follower_reads.load(Ordering::Relaxed),
        }
    }

    /// The shard of this id, if hosted here.
    pub(crate) fn replica(&self, shard: u64) -> Option<Arc<Replica>> {
        self.inner.replicas.read().get(&ShardId(shard)).cloned()
    }
}

/// Whether a commit of a transaction is under way, or the transaction has stored locks. Its locks go when its end is applied:
/// whoever got them before would not see what it writes.
fn is_busy(replicas: &[Arc<Replica>], txn: TxnId) -> bool {
    replicas.iter().any(|replica| replica.is_committing(txn) || replica.shared.kept.has(txn))
}

/// Starts shards as they are split off others, and ends those that were merged away.
async fn follow_range_changes(node: Weak<Inner>) {
    let Some(inner) = node.upgrade() else { return };
    let range_changed = Arc::clone(&inner.environment.range_changed);
    drop(inner);
    loop {
        // Looked at now and then, so that this ends with its node.
        let told = timeout(RANGE_CHANGE_CHECK, range_changed.notified()).await.is_ok();
        let Some(inner) = node.upgrade() else { return };
        if !told {
            continue;
        }
        let node = Node { inner };
        if let Err(error) = node.start_known().await {
            tracing::error!(%error, "could not start a shard that was split off another one");
        }
        if let Err(error) = node.bury_dead().await {
            tracing::error!(%error, "could not end a shard that was merged into another one");
        }
    }
}

pub(crate) fn read_descriptors(engine: &dyn Engine) -> Result<Vec<kv::Range>, OpenError> {
    let mut ranges = Vec::new();
    let span: Span = local::shards();
    let mut cursor = engine.cursor(Cf::Local, &span)?;
    let mut more = cursor.first()?;
    while more {
        if local::is_descriptor(cursor.key()) {
            let range = kv::Range::decode(cursor.value());
            ranges.push(
                range.map_err(|error| raft::Fatal::damaged(format!("a shard's descriptor is damaged: {error}")))?,
            );
        }
        more = cursor.next()?;
    }
    Ok(ranges)
}
