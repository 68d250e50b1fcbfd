//! The groups of a volume: starting, finding, stopping, removing.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet, btree_map::Entry},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use futures::future::{BoxFuture, join_all};
use openraft::{Config, Raft, SnapshotPolicy, StepDownPolicy};
use parking_lot::{Mutex, RwLock};
use proto::raft::{
    FetchSnapshot, Heartbeat, HeartbeatAnswer, Message, Refused, Resigned, SnapshotChunk, message::Body,
    refused::Reason,
};
use rand::{Rng, SeedableRng, rngs::StdRng};
use storage::TableFormat;
use tokio::{
    sync::{Notify, oneshot},
    task::AbortHandle,
};

use crate::{
    compaction,
    env::{Blocking, Env},
    error::{Error, stopped},
    flush::FlushGate,
    group::Group,
    inbox::{Job, is_request},
    link::{Channel, Links},
    log::{Done, GroupId, LogError, LogStatistics, SharedLog},
    log_lengths::LogLengths,
    predecessor::Predecessor,
    room::Room,
    snapshot::{Offers, Partials},
    state_machine::{Driver, StateMachine},
    store::GroupLog,
    support::Support,
    ticker::Ticker,
    transport::TransportError,
};

/// Proposals openraft appends together.
const APPEND_BATCH_ENTRIES: u64 = 1024;
/// Milliseconds that stand for never: elections and leases are not openraft's business.
const NEVER_MS: u64 = 365 * 24 * 3600 * 1000;
/// Milliseconds an empty append may take.
const ASSERT_WAIT_MS: u64 = 1000;

/// What all groups of a host share.
pub(crate) struct Host {
    pub(crate) node: u64,
    pub(crate) log: Arc<SharedLog>,
    pub(crate) surroundings: Env,
    pub(crate) support: Support,
    pub(crate) offers: Offers,
    pub(crate) partials: Partials,
    pub(crate) room: Room,
    log_lengths: LogLengths,
    random: Mutex<StdRng>,
    woken: Notify,
    /// Groups that the ticker is to look at.
    restless: Mutex<BTreeSet<GroupId>>,
    /// Messages that groups have sent.
    messages: AtomicU64,
    pub(crate) elections: AtomicU64,
    /// Snapshots that were fetched from other nodes.
    pub(crate) snapshots: AtomicU64,
    /// For how long a silent node is waited for.
    pub(crate) patience_ns: AtomicU64,
    /// Set once the process is about to end.
    pub(crate) stopping: AtomicBool,
    /// Tells whether another process has taken a shared volume over.
    fence: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
}

impl Host {
    /// Whether it has lost its volume, which stops it for good.
    pub(crate) fn is_fenced(&self) -> bool {
        let is_fenced = self.fence.get().is_some_and(|is_fenced| is_fenced());
        if is_fenced {
            self.log.fail(LogError::Fenced);
        }
        is_fenced
    }

    pub(crate) fn random(&self) -> u64 {
        self.random.lock().next_u64()
    }

    /// Tells the ticker that there may be more to do.
    pub(crate) fn wake(&self) {
        self.woken.notify_one();
    }

    pub(crate) async fn woken(&self) {
        self.woken.notified().await;
    }

    /// Has the ticker look at groups.
    pub(crate) fn stir(&self, groups: impl IntoIterator<Item = GroupId>) {
        self.restless.lock().extend(groups);
    }

    /// Takes the groups that are to be looked at.
    pub(crate) fn restless(&self) -> BTreeSet<GroupId> {
        std::mem::take(&mut *self.restless.lock())
    }

    /// Sends a message of a group.
    pub(crate) fn send(&self, node: u64, message: Message) {
        self.messages.fetch_add(1, Ordering::Relaxed);
        self.surroundings.transport.send(node, message);
    }

    /// Sends a large one; the answer tells whether it has arrived.
    pub(crate) fn send_bulk(&self, node: u64, message: Message) -> BoxFuture<'static, Result<(), TransportError>> {
        self.messages.fetch_add(1, Ordering::Relaxed);
        self.surroundings.transport.send_bulk(node, message)
    }
}

/// The running groups, in order.
pub(crate) type Groups = RwLock<BTreeMap<GroupId, Group>>;

/// The Raft groups of one volume.
pub struct RaftHost {
    pub(crate) host: Arc<Host>,
    groups: Arc<Groups>,
    /// Groups that were started here, running or not.
    started: Mutex<HashSet<GroupId>>,
    /// Set when all machines keep their state in one engine.
    pub(crate) flushes: Option<Arc<FlushGate>>,
    /// The task that looks after all groups.
    ticker: Mutex<Option<AbortHandle>>,
    table_format: TableFormat,
}

impl RaftHost {
    /// Hosts groups of a node without peers on a log. No group runs yet.
    pub fn new(node: u64, log: Arc<SharedLog>) -> Self {
        Self::connected(node, log, Env::alone())
    }

    /// Hosts groups of node `node` on a log. No group runs yet.
    pub fn connected(node: u64, log: Arc<SharedLog>, surroundings: Env) -> Self {
        let partials = Partials::default();
        if let Err(error) = partials.recover(&surroundings.snapshots) {
            tracing::warn!(%error, "could not remove snapshots that a former process left");
        }
        let mut random = StdRng::seed_from_u64(surroundings.seed);
        let support = Support::new(Arc::clone(&surroundings.clock), random.next_u64().max(1));
        let offers = Offers::default();
        let (random, woken) = (Mutex::new(random), Notify::new());
        let (room, log_lengths, restless, messages, elections, snapshots, patience_ns, stopping, fence) =
            Default::default();
        let host = Arc::new(Host {
            node,
            log,
            surroundings,
            support,
            offers,
            partials,
            room,
            log_lengths,
            random,
            woken,
            restless,
            messages,
            elections,
            snapshots,
            patience_ns,
            stopping,
            fence,
        });
        let (groups, started, ticker) = Default::default();
        Self { host, groups, started, flushes: None, ticker, table_format: TableFormat::Native }
    }

    /// Promises that the machines of all groups keep their state in one engine, so that flushing one flushes all.
    #[must_use]
    pub fn with_one_engine(mut self) -> Self {
        self.flushes = Some(Arc::default());
        self
    }

    /// Asks other nodes for snapshots in this format.
    #[must_use]
    pub fn with_table_format(mut self, format: TableFormat) -> Self {
        self.table_format = format;
        self
    }

    /// Ends every lease once `is_fenced` says so. That of a group with one voter would otherwise last for ever.
    pub fn set_fence(&self, is_fenced: impl Fn() -> bool + Send + Sync + 'static) {
        self.host.fence.get_or_init(|| Box::new(is_fenced));
    }

    /// Refuses every lead that is handed over from now on. Replicas still campaign: without them a group may have no leader.
    pub fn begin_stopping(&self) {
        self.host.stopping.store(true, Ordering::Release);
    }

    /// Whether it has [begun to stop](Self::begin_stopping).
    pub fn is_stopping(&self) -> bool {
        self.host.stopping.load(Ordering::Acquire)
    }

    /// The node's id.
    pub fn node(&self) -> u64 {
        self.host.node
    }

    /// Where work is done that waits for a disk.
    pub fn blocking(&self) -> Blocking {
        self.host.surroundings.blocking
    }

    /// The clock of leases.
    pub fn clock(&self) -> Arc<dyn crate::MonotonicClock> {
        Arc::clone(&self.host.surroundings.clock)
    }

    /// Groups that left something in the log, running or not.
    pub fn known_groups(&self) -> Vec<GroupId> {
        self.host.log.groups()
    }

    /// Takes a message that came from a node. Never blocks; what cannot be taken is refused or lost.
    pub fn receive(&self, from: u64, message: Message) {
        let send = |group, id, body| self.host.send(from, Message { group, id, body: Some(body) });
        let Message { group, id, .. } = message;
        match &message.body {
            Some(Body::Heartbeat(heartbeat)) => {
                let transport = &self.host.surroundings.transport;
                if transport.reaches(from) {
                    let body = Some(Body::HeartbeatAnswer(self.answer_heartbeat(from, heartbeat)));
                    transport.send(from, Message { group: 0, id, body });
                }
                return;
            }
            Some(Body::HeartbeatAnswer(answer)) if answer.log_is_outdated => {
                if self.host.support.has_asked_for(answer) {
                    self.host.log.fail_as_outdated(&format!("node {from} remembers a longer Raft log"));
                }
                return;
            }
            Some(Body::HeartbeatAnswer(answer)) => {
                self.host.room.note(from, answer.disk_room);
                self.host.support.peer(from).plain_tables.store(answer.plain_tables, Ordering::Release);
                return self.host.support.count(from, answer);
            }
            _ => {}
        }
        let request = is_request(&message);
        let (Some(body), running) = (message.body, self.group(GroupId(group))) else { return };
        let refused = |reason: Reason| Body::Refused(Refused { reason: reason as i32 });
        match running {
            Some(running) if request => {
                if !running.replica().enqueue(Job::Request { from, id, body }) && id != 0 {
                    send(group, id, refused(Reason::Busy));
                }
            }
            Some(running) => running.replica().channel.exchange.answer(from, id, body),
            // A replica that does not run leads nothing, and in that term it never will.
            None => match body {
                Body::LeaderQuestion(question) => send(group, 0, Body::Resigned(Resigned { term: question.term })),
                _ if request && id != 0 => send(group, id, refused(Reason::UnknownGroup)),
                _ => {}
            },
        }
    }

    fn answer_heartbeat(&self, from: u64, heartbeat: &Heartbeat) -> HeartbeatAnswer {
        if let Err(length) = self.host.log_lengths.hear(from, heartbeat) {
            tracing::debug!(node = from, length, "a node has come back with a shorter log");
            let incarnation = heartbeat.incarnation;
            return HeartbeatAnswer { incarnation, log_is_outdated: true, ..HeartbeatAnswer::default() };
        }
        let (disk_room, plain_tables) = (self.host.room.to_tell(), self.table_format == TableFormat::Plain);
        HeartbeatAnswer { disk_room, plain_tables, ..self.host.support.promise(from, heartbeat) }
    }

    /// The records that another node's log has had, as far as its heartbeats have said.
    pub fn log_length_of(&self, node: u64) -> u64 {
        self.host.log_lengths.of(node)
    }

    /// Answers a part of a snapshot that this host offered.
    pub fn serve_snapshot(
        &self,
        request: FetchSnapshot,
    ) -> impl Future<Output = Result<SnapshotChunk, TransportError>> + Send + use<> {
        let host = Arc::clone(&self.host);
        async move { host.offers.serve(&host, request).await }
    }

    /// Starts a group that this node founds, as its only voter. Returns once it leads. What a former attempt left in the log
    /// counts, members that came later among it.
    pub async fn create_group(&self, id: GroupId, machine: Arc<dyn StateMachine>) -> Result<Group, Error> {
        self.open(id, machine, true).await
    }

    /// Starts an empty replica of a group of other nodes. It waits for a leader that has it as a member.
    pub async fn join_group(&self, id: GroupId, machine: Arc<dyn StateMachine>) -> Result<Group, Error> {
        // Left by a removal that broke off.
        if machine.position().map_err(stopped)?.is_none() && self.known_groups().contains(&id) {
            self.remove_group(id).await?;
        }
        let group = self.run(id, machine).await?;
        self.enter(id, group).await
    }

    /// Starts a group that left something in the log, replaying what is beyond the machine's position. A group with one
    /// voter leads and has applied everything committed before once this returns; others find their leader later.
    pub async fn start_group(&self, id: GroupId, machine: Arc<dyn StateMachine>) -> Result<Group, Error> {
        self.open(id, machine, false).await
    }

    /// A replica that knows of no voters waits for a leader, unless it founds the group.
    async fn open(&self, id: GroupId, machine: Arc<dyn StateMachine>, founds: bool) -> Result<Group, Error> {
        let group = self.run(id, machine).await?;
        let leads = group.is_only_voter().await? && (founds || !group.members().voters.is_empty());
        if leads && let Err(error) = group.lead(self.host.node).await {
            group.stop().await;
            return Err(self.failure().map_or(error, Error::Log));
        }
        self.enter(id, group).await
    }

    /// Boxed, so that openraft is compiled here and not in whichever crate polls this.
    #[inline(never)]
    fn run(&self, id: GroupId, machine: Arc<dyn StateMachine>) -> BoxFuture<'_, Result<Group, Error>> {
        self.start_raft(id, machine)
    }

    #[boxed::future]
    async fn start_raft(&self, id: GroupId, machine: Arc<dyn StateMachine>) -> Result<Group, Error> {
        if let Some(failure) = self.failure() {
            return Err(failure.into());
        }
        let anew = {
            let groups = self.groups.read();
            let anew = self.started.lock().insert(id);
            if groups.contains_key(&id) {
                return Err(Error::Exists(id.0));
            }
            anew
        };
        let host = &self.host;
        let predecessor = Predecessor::decode(&machine.predecessor().map_err(stopped)?).map_err(stopped)?;
        let driver = Driver::new(machine, self.flushes.clone().unwrap_or_default(), Arc::clone(host), id, anew);
        let driver = driver.map_err(stopped)?;
        driver.finish_restore().await.map_err(stopped)?;
        self.check_match(id, driver.applied_id().map(|id| id.index))?;
        let store = GroupLog::new(id, Arc::clone(&host.log), driver.flushed.clone());
        let channel = Channel::new(id, Arc::clone(host), predecessor.last);
        predecessor.restore_vote(self, id).await?;
        let links = Links(Arc::clone(&channel));
        let raft = Raft::new(host.node, Arc::new(config(id)), links, store, driver.clone()).await.map_err(stopped)?;
        let group = Group::new(raft, driver, channel);
        self.start_ticker();
        Ok(group)
    }

    /// Starts the ticker with the first group.
    fn start_ticker(&self) {
        let start = || tokio::spawn(Ticker::new(Arc::clone(&self.host), Arc::clone(&self.groups)).run()).abort_handle();
        self.ticker.lock().get_or_insert_with(start);
    }

    async fn enter(&self, id: GroupId, group: Group) -> Result<Group, Error> {
        let entered = match self.groups.write().entry(id) {
            Entry::Vacant(vacant) => {
                vacant.insert(group.clone());
                true
            }
            Entry::Occupied(_) => false,
        };
        if entered {
            // What has happened to it before could not be looked at.
            group.replica().stir();
            return Ok(group);
        }
        group.stop().await;
        Err(Error::Exists(id.0))
    }

    pub(crate) fn take_group(&self, id: GroupId) -> Option<Group> {
        self.groups.write().remove(&id)
    }

    /// The log of all groups.
    pub fn shared_log(&self) -> Arc<SharedLog> {
        Arc::clone(&self.host.log)
    }

    /// Starts a write to the log and waits until it is durable.
    pub(crate) async fn durable(&self, start: impl FnOnce(&SharedLog, Done)) -> Result<(), Error> {
        let (done, outcome) = oneshot::channel();
        // The receiver waits below; it is gone only if the caller gave up.
        start(&self.host.log, Box::new(move |result| drop(done.send(result))));
        outcome.await.map_err(stopped)?.map_err(Error::Log)
    }

    /// A state without its log may lack acknowledged commands, and a log without their effects cannot bring them back.
    fn check_match(&self, id: GroupId, applied: Option<u64>) -> Result<(), Error> {
        let log = &self.host.log;
        let mismatch = |reason| Err(Error::Log(LogError::Mismatch { group: id.0, reason }));
        let purged = log.purged(id).map(|(index, _)| index);
        if applied.is_some() && log.vote(id).is_none() && purged.is_none() {
            return mismatch("is there, and its part of the Raft log is missing");
        }
        if purged > applied {
            return mismatch("is older than the beginning of its Raft log");
        }
        // An entry is applied only once it is durable, so the log holds everything that was.
        if log.last_index(id).max(purged) < applied {
            return mismatch("is newer than the end of its Raft log, which has lost acknowledged entries");
        }
        Ok(())
    }

    /// The running group of this id.
    pub fn group(&self, id: GroupId) -> Option<Group> {
        self.groups.read().get(&id).cloned()
    }

    /// Compacts every group's log, all at once so that they share flushes. Answers the first failure.
    pub async fn compact(&self) -> Result<(), Error> {
        let groups: Vec<Group> = self.groups.read().values().cloned().collect();
        Partials::expire(&self.host);
        let compacted = compaction::compact(&self.host, &groups).await;
        compacted.and(self.reclaim_segments().await)
    }

    /// Frees the segments that a few retained entries hold back, by writing those again. Each is written once at most.
    async fn reclaim_segments(&self) -> Result<(), Error> {
        let last = self.host.log.segments().last().copied();
        while self.host.log.sparse_segment().is_some_and(|segment| Some(segment) < last) {
            self.durable(SharedLog::reclaim).await?;
        }
        Ok(())
    }

    /// Stops every group and closes the log: nothing is written to it once this returns. Proposals in progress are answered
    /// or fail.
    pub async fn shutdown(&self) {
        self.ticker.lock().iter().for_each(AbortHandle::abort);
        let groups: Vec<Group> = std::mem::take(&mut *self.groups.write()).into_values().collect();
        join_all(groups.iter().map(Group::stop)).await;
        let log = Arc::clone(&self.host.log);
        self.host.surroundings.blocking.run(move || log.close()).await;
    }

    /// The failure that stopped the log, if one did.
    pub fn failure(&self) -> Option<LogError> {
        self.host.log.failure()
    }

    /// Messages that groups have sent to other nodes. Heartbeats between nodes are not among them.
    pub fn messages(&self) -> u64 {
        self.host.messages.load(Ordering::Relaxed)
    }

    /// Elections that replicas here have begun because their leader was silent.
    pub fn elections(&self) -> u64 {
        self.host.elections.load(Ordering::Relaxed)
    }

    /// Snapshots that replicas here have fetched.
    pub fn snapshots(&self) -> u64 {
        self.host.snapshots.load(Ordering::Relaxed)
    }

    /// What the log has done since it was opened.
    pub fn log_statistics(&self) -> LogStatistics {
        self.host.log.statistics()
    }

    /// Returns when a failure stops the host, by the log, a state machine or a group that ended by itself. From then on
    /// every proposal is refused, and only a restart helps. Waits for ever if the host is shut down in order.
    pub async fn failed(&self) -> LogError {
        self.host.log.failed().await
    }
}

impl Drop for RaftHost {
    fn drop(&mut self) {
        if let Some(ticker) = self.ticker.lock().take() {
            ticker.abort();
        }
        self.groups.read().values().for_each(Group::abandon);
    }
}

fn config(id: GroupId) -> Config {
    Config {
        cluster_name: format!("group-{}", id.0),
        enable_tick: false,
        enable_heartbeat: false,
        enable_elect: false,
        // Entries that were lost with a crash may have reached another member before, by the same numbers as those to come if
        // the term went on; and promises of others may have ended.
        enable_leader_restore: Some(false),
        removed_leader_step_down: StepDownPolicy::Never,
        election_timeout_min: NEVER_MS,
        election_timeout_max: NEVER_MS + 1,
        heartbeat_interval: ASSERT_WAIT_MS,
        broadcast_submitted_on_append: Some(true),
        max_append_entries: Some(APPEND_BATCH_ENTRIES),
        snapshot_policy: SnapshotPolicy::Never,
        // Nobody reads these statistics, and thousands of groups would keep them.
        log_stage_capacity: Some(1),
        // What goes is decided in `compact`.
        max_in_snapshot_log_to_keep: u64::MAX,
        ..Config::default()
    }
}
