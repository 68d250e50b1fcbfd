//! The meta group as any node uses it, member or not.
//!
//! Follows the leader: a member that does not lead names who does. Every call may be repeated, so one that brought no
//! answer is. Where the leader is in this process it is called directly, and timestamps cost no wait.
//!
//! Timestamps of this process are asked for together ([`batch`]); the range map is kept, and only what changed is asked for.

mod batch;
mod calls;
mod client;
mod lease;
mod relay;
mod reports;

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use arc_swap::ArcSwapOption;
use batch::Batch;
use kv::BoxFuture;
use lease::HeldLease;
use parking_lot::{Mutex, RwLock};
use proto::{
    CatalogVersion, ClusterVersion, Timestamp,
    meta::{Answer, Call, Node, answer, call},
};
pub use relay::RELAY_FAN_IN;
use relay::Relays;
pub use reports::{HeartbeatSource, Waits};
use sql_error::SqlState;
use telemetry::round_trips;
use tokio::time::{Instant, timeout};

use crate::{Meta, RangeTable};

/// How long a call is repeated. An election takes two seconds; whoever waits longer would rather know.
const CALL_DEADLINE: Duration = Duration::from_secs(10);
/// How long one member may take. It answers in milliseconds; one that hangs is not waited for.
const ATTEMPT_DEADLINE: Duration = Duration::from_secs(2);
/// First pause between attempts; doubles.
const BACKOFF_MIN: Duration = Duration::from_millis(5);
/// Longest pause: a new leader is found this much later than it could be.
const BACKOFF_MAX: Duration = Duration::from_millis(160);
/// Hints followed without a pause. Two members that name each other must not keep a caller busy.
const HINTS_MAX: u32 = 3;

/// Carries a call to a member of the meta group on another node.
pub trait MetaTransport: Send + Sync + 'static {
    /// Brings the answer, or why there is none within `patience`: the call may then have been carried out or not. Dropping
    /// the future gives up waiting.
    fn call(&self, node: u64, call: Call, patience: Duration) -> BoxFuture<'_, Result<Answer, String>>;

    /// The same for a call that many nodes may wait for. It must not queue behind statements or other messages, at either end.
    fn call_promptly(&self, node: u64, call: Call, patience: Duration) -> BoxFuture<'_, Result<Answer, String>> {
        self.call(node, call, patience)
    }

    /// Runs a task that makes such calls.
    fn spawn_promptly(&self, task: BoxFuture<'static, ()>) {
        tokio::spawn(task);
    }

    /// The other nodes of the cluster, members of the meta group or not.
    fn peers(&self) -> Vec<u64>;
}

/// The meta group as a node reaches it. Cheap to clone.
#[derive(Clone)]
pub struct RemoteMeta {
    inner: Arc<Inner>,
}

struct Inner {
    node: u64,
    transport: Arc<dyn MetaTransport>,
    /// The member in this process.
    local: ArcSwapOption<Meta>,
    members: RwLock<Vec<u64>>,
    /// Whose turn it is among the nodes that are not known to have a member. It outlasts a call, which may not get to all of them.
    outsider_turn: AtomicUsize,
    /// The member that answered last; 0 is unknown.
    leader: AtomicU64,
    /// The newest timestamp known to be handed out.
    latest: AtomicU64,
    /// The newest catalog version heard of.
    catalog_version: AtomicU64,
    /// The cluster version that this node has adopted.
    cluster_version: AtomicU32,
    batch: Batch,
    relays: Relays,
    /// Only for a running node.
    lease: OnceLock<HeldLease>,
    /// The range map as read last. Never locked across a call: a scan that reads ahead may begin one and then not be polled for as
    /// long as its reader likes.
    ranges: Mutex<RangeTable>,
}

/// What an attempt came to without an answer.
enum Missed {
    /// Asking again would not help.
    Failed(kv::Error),
    /// Another member, or the same one later, may answer.
    Again {
        reason: String,
        /// The leader is known by now.
        hinted: bool,
    },
}

impl RemoteMeta {
    /// The meta group as node `node` reaches it. `members` are the nodes to ask first.
    pub fn new(node: u64, local: Option<Meta>, members: Vec<u64>, transport: Arc<dyn MetaTransport>) -> Self {
        let local = ArcSwapOption::from(local.map(Arc::new));
        let members = RwLock::new(members);
        let (outsider_turn, leader, latest, catalog_version, cluster_version, batch, ranges) = Default::default();
        let inner = Inner {
            node,
            transport,
            local,
            members,
            outsider_turn,
            leader,
            latest,
            catalog_version,
            cluster_version,
            batch,
            relays: Relays::default(),
            lease: OnceLock::new(),
            ranges,
        };
        Self { inner: Arc::new(inner) }
    }

    /// Begins or ceases to have a member in this process. What that one knew of other members is kept: no heartbeat may have told it.
    pub fn set_local(&self, local: Option<Meta>) {
        let former = self.inner.local.swap(local.map(Arc::new));
        self.set_members(self.members(former.as_deref()));
    }

    /// The member in this process.
    pub fn local(&self) -> Option<Arc<Meta>> {
        self.inner.local.load_full()
    }

    /// Notes which nodes have members.
    pub fn set_members(&self, members: Vec<u64>) {
        if !members.is_empty() {
            *self.inner.members.write() = members;
        }
    }

    /// Notes the cluster's nodes, among which this one may have a relay for timestamps.
    pub fn note_nodes(&self, records: &[Node]) {
        self.inner.relays.learn(self.inner.node, records);
    }

    fn has_relays(&self) -> bool {
        self.cluster_version() >= ClusterVersion::TIMESTAMP_RELAYS && self.inner.relays.are_used()
    }

    /// The newest timestamp that is known to be handed out, by whomever: every later one is above it.
    pub fn latest_seen(&self) -> Timestamp {
        let local = self.inner.local.load().as_ref().and_then(|meta| meta.last_timestamp()).map_or(0, |last| last.0);
        Timestamp(self.inner.latest.load(Ordering::SeqCst).max(local))
    }

    /// Whether all timestamps handed out from now on are known to be at or above `timestamp`.
    pub fn has_reached(&self, timestamp: Timestamp) -> bool {
        let latest = self.latest_seen();
        // The oracle of an older binary leaves no gaps.
        let has_gaps = self.cluster_version() >= ClusterVersion::TIMESTAMP_GAPS;
        timestamp.0 <= if has_gaps { crate::oracle::least_after(latest.0) } else { latest.next().0 }
    }

    /// A recent timestamp without waiting: a new one if the leader is in this process, else the newest heard of.
    pub fn fresh(&self) -> Timestamp {
        self.local_timestamps(1, Timestamp::ZERO).unwrap_or_else(|| self.latest_seen())
    }

    /// Takes note of a timestamp that was handed out to another process.
    pub fn note_timestamp(&self, timestamp: Timestamp) {
        if timestamp.0 > self.inner.latest.load(Ordering::Relaxed) {
            self.inner.latest.fetch_max(timestamp.0, Ordering::SeqCst);
        }
    }

    /// Takes note of a catalog version that another process has heard of.
    pub fn note_catalog(&self, version: CatalogVersion) {
        if version > CatalogVersion(self.inner.catalog_version.load(Ordering::Relaxed)) {
            self.inner.catalog_version.fetch_max(version.0, Ordering::SeqCst);
        }
    }

    /// The newest catalog version this process has heard of.
    pub fn newest_catalog_version(&self) -> CatalogVersion {
        let local = self.inner.local.load().as_ref().map_or(0, |meta| meta.catalog_version().0);
        CatalogVersion(self.inner.catalog_version.load(Ordering::SeqCst).max(local))
    }

    /// The cluster version that this node has adopted.
    pub fn cluster_version(&self) -> ClusterVersion {
        ClusterVersion::from_wire(self.inner.cluster_version.load(Ordering::Acquire))
    }

    /// Lets the layers of this node use what a version allows.
    pub fn adopt_version(&self, version: ClusterVersion) {
        self.inner.cluster_version.fetch_max(version.0, Ordering::Release);
    }

    /// Asks the leader, whoever that is, until the deadline has passed.
    pub async fn call(&self, body: call::Body) -> kv::Result<answer::Body> {
        self.call_until(body, Instant::now() + CALL_DEADLINE).await
    }

    async fn call_until(&self, body: call::Body, deadline: Instant) -> kv::Result<answer::Body> {
        let mut tries = Tries::default();
        loop {
            let reason = match self.attempt(&body, tries.count).await {
                Ok(answer) => return Ok(answer),
                Err(Missed::Failed(error)) => return Err(error),
                Err(Missed::Again { reason, hinted }) => {
                    tries.note(hinted);
                    reason
                }
            };
            if Instant::now() + tries.pause() >= deadline {
                return Err(kv::Error::Unavailable { reason: format!("the meta group does not answer: {reason}") });
            }
            tokio::time::sleep(tries.pause()).await;
        }
    }

    /// Asks one member.
    async fn attempt(&self, body: &call::Body, tries: u32) -> Result<answer::Body, Missed> {
        let again = |reason: String| Missed::Again { reason, hinted: false };
        let target = self.target(tries).ok_or_else(|| again("no member is known".to_owned()))?;
        let tells_time = matches!(body, call::Body::Heartbeat(_) | call::Body::RenewLease(_));
        let clock_ms = self.inner.lease.get().filter(|_| tells_time).map_or(0, HeldLease::wall_ms);
        let outcome = self.ask(target, Call { body: Some(body.clone()), clock_ms }).await;
        let answer = outcome.map_err(|reason| {
            self.forget_leader(target);
            again(format!("node {target}: {reason}"))
        })?;
        match answer.body {
            Some(answer::Body::NotLeader(hint)) => {
                self.forget_leader(target);
                let hinted = hint.leader != 0 && hint.leader != target;
                if hinted {
                    self.inner.leader.store(hint.leader, Ordering::SeqCst);
                }
                Err(Missed::Again { reason: format!("node {target} does not lead it"), hinted })
            }
            Some(answer::Body::Refused(refused)) => Err(Missed::Failed(kv::Error::Refused {
                state: SqlState::from_code(&refused.sqlstate).unwrap_or(SqlState::InternalError),
                message: refused.message,
            })),
            Some(answer) => {
                self.inner.leader.store(target, Ordering::SeqCst);
                Ok(answer)
            }
            None => Err(Missed::Failed(kv::Error::Internal("an empty answer of the meta group".to_owned()))),
        }
    }

    /// Hands a call to a member.
    async fn ask(&self, target: u64, call: Call) -> Result<Answer, String> {
        let patience = ATTEMPT_DEADLINE + waits(&call);
        let answer = async {
            match self.local().filter(|_| target == self.inner.node) {
                Some(local) => Ok(local.call(call).await),
                None => {
                    let wait = round_trips::Wait::begin();
                    let transport = &self.inner.transport;
                    let answer = match call.body {
                        Some(call::Body::Timestamps(_)) if self.has_relays() => {
                            transport.call_promptly(target, call, patience).await
                        }
                        _ => transport.call(target, call, patience).await,
                    };
                    wait.end(1 + answer.as_ref().map_or(0, |answer| answer.round_trips), "meta call");
                    answer
                }
            }
        };
        timeout(patience, answer).await.unwrap_or_else(|_| Err("it took too long".to_owned()))
    }

    /// The member to ask: the leader where it is known, else each in turn.
    fn target(&self, tries: u32) -> Option<u64> {
        let local = self.inner.local.load();
        if local.as_ref().is_some_and(|meta| meta.leads()) {
            return Some(self.inner.node);
        }
        let known = Some(self.inner.leader.load(Ordering::SeqCst)).filter(|leader| *leader != 0);
        let heard = || local.as_ref()?.leader().filter(|leader| *leader != self.inner.node && tries == 0);
        known.or_else(heard).or_else(|| self.in_turn(&self.members(local.as_deref()), tries as usize))
    }

    /// Each member, and after every round of them one other node: only the leader tells who the members are, so all that are known
    /// here may have failed or left the group since.
    fn in_turn(&self, members: &[u64], tries: usize) -> Option<u64> {
        let mut outsiders = self.inner.transport.peers();
        outsiders.retain(|node| !members.contains(node));
        if outsiders.is_empty() {
            return members.get(tries.checked_rem(members.len())?).copied();
        }
        members.get(tries % (members.len() + 1)).copied().or_else(|| {
            outsiders.sort_unstable();
            Some(outsiders[self.inner.outsider_turn.fetch_add(1, Ordering::Relaxed) % outsiders.len()])
        })
    }

    /// Nodes that may have members. Who founded the group and came back at another address has heard of the others only from
    /// his own member.
    fn members(&self, local: Option<&Meta>) -> Vec<u64> {
        let mut members = self.inner.members.read().clone();
        let heard = local.map(Meta::members).unwrap_or_default();
        let others: Vec<u64> = heard.into_iter().filter(|node| !members.contains(node)).collect();
        members.extend(others);
        members
    }

    fn forget_leader(&self, node: u64) {
        // Somebody may have found another one meanwhile.
        let _newer = self.inner.leader.compare_exchange(node, 0, Ordering::SeqCst, Ordering::SeqCst);
    }
}

/// How long a call asks its answerer to wait.
fn waits(call: &Call) -> Duration {
    match &call.body {
        Some(call::Body::Ranges(read)) => Duration::from_millis(read.wait_ms.into()),
        _ => Duration::ZERO,
    }
}

/// Attempts of one call.
#[derive(Default)]
struct Tries {
    /// Whose turn it is. A hint takes none, or one that names a dead leader would make the search skip members.
    count: u32,
    hints: u32,
    pause: Duration,
}

impl Tries {
    fn note(&mut self, hinted: bool) {
        if hinted && self.hints < HINTS_MAX {
            self.hints += 1;
            self.pause = Duration::ZERO;
            return;
        }
        self.count += 1;
        self.hints = 0;
        self.pause = (self.pause * 2).clamp(BACKOFF_MIN, BACKOFF_MAX);
    }

    fn pause(&self) -> Duration {
        self.pause
    }
}
