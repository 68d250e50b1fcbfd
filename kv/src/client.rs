//! The client: shared by every session of a process.

use std::{
    sync::{Arc, OnceLock, atomic::AtomicU64},
    time::Duration,
};

use arc_swap::Guard;
use bytes::Bytes;
use proto::{
    CatalogVersion, ClusterVersion, Coordinator, NodeId, Timestamp, TxnId,
    kv::{self, failure, request, response},
};
use telemetry::round_trips;

use crate::{
    Error, MetaClient, RangeMap, ReadLeases, Regions, Result, Route, TaskRegistry, Transport, Txn, TxnOptions,
    as_of::Past,
    decision_deferral::DecisionDeferral,
    locks::{fast_path::FastPath, releasing::Releasing, sites::Running},
    node_lease::NodeLease,
    retry::{Attempts, Stale},
    router::Router,
    sessions::SessionsHost,
    snapshots::Snapshots,
    split::ShardIds,
    unique_ids::UniqueIds,
};

/// How long whoever has news waits for other nodes to hear of them.
const ANNOUNCE_TIME_MAX: Duration = Duration::from_millis(500);

/// The transactional client of one process. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) meta: Arc<dyn MetaClient>,
    pub(crate) router: Router,
    pub(crate) snapshots: Snapshots,
    pub(crate) coordinator: Coordinator,
    pub(crate) running: Running,
    pub(crate) releasing: Releasing,
    pub(crate) deferral: DecisionDeferral,
    pub(crate) fast_path: FastPath,
    pub(crate) lease: NodeLease,
    pub(crate) catalog_changes: crate::CatalogChanges,
    pub(crate) past: Past,
    regions: Regions,
    read_leases: ReadLeases,
    pub(crate) backpressure: crate::pacer::Backpressure,
    pub(crate) tasks: TaskRegistry,
    unique_ids: UniqueIds,
    pub(crate) shard_ids: ShardIds,
    /// Commits being resolved in the background: a bound on how far resolving may fall behind.
    pub(crate) resolving: Arc<tokio::sync::Semaphore>,
    /// Number of the newest notification that this process has heard of.
    pub(crate) notified: tokio::sync::watch::Sender<u64>,
    /// Answers for the sessions of this process, once there are some.
    pub(crate) sessions: OnceLock<Box<SessionsHost>>,
    /// Held while replicas are compared.
    pub(crate) checking: tokio::sync::Mutex<()>,
    /// See [`Client::node_modulus`].
    pub(crate) node_modulus: AtomicU64,
}

/// Whether a failed attempt may be routed anew.
pub(crate) enum Routed<T> {
    Done(T),
    /// The range map was old or the leader is elsewhere; regroup and try again.
    Stale(Stale),
}

impl Client {
    /// Reads the range map and makes a client whose transactions this coordinator owns.
    #[boxed::future]
    pub async fn open(
        transport: Arc<dyn Transport>,
        meta: Arc<dyn MetaClient>,
        coordinator: Coordinator,
    ) -> Result<Self> {
        let router = Router::open(meta.as_ref()).await?;
        let clock = Arc::clone(&meta);
        let read_leases = ReadLeases::new(Box::new(move || clock.lease_clock()));
        let modulus =
            crate::node_modulus::separating(transport.others().iter().map(|node| node.0).chain([coordinator.node]));
        let resolving = Arc::new(tokio::sync::Semaphore::new(crate::commit::RESOLVING_MAX));
        Ok(Self {
            inner: Arc::new(Inner {
                transport,
                meta,
                router,
                snapshots: Snapshots::default(),
                coordinator,
                running: Running::default(),
                releasing: Releasing::default(),
                deferral: DecisionDeferral::default(),
                fast_path: FastPath::default(),
                lease: NodeLease::default(),
                catalog_changes: Default::default(),
                past: Past::default(),
                regions: Regions::default(),
                read_leases,
                backpressure: Default::default(),
                tasks: TaskRegistry::default(),
                unique_ids: UniqueIds::default(),
                shard_ids: ShardIds::default(),
                resolving,
                notified: Default::default(),
                sessions: OnceLock::new(),
                checking: tokio::sync::Mutex::default(),
                node_modulus: AtomicU64::new(modulus),
            }),
        })
    }

    pub fn regions(&self) -> &Regions {
        &self.inner.regions
    }

    pub fn read_leases(&self) -> &ReadLeases {
        &self.inner.read_leases
    }

    /// What a request says in [`kv::Header::latest_ts`].
    pub fn shared_timestamp(&self) -> u64 {
        if self.regions().are_several() { self.inner.meta.latest_timestamp().0 } else { 0 }
    }

    /// Starts a transaction. Nothing is sent until it reads, locks or commits.
    pub fn begin(&self, options: TxnOptions) -> Txn {
        Txn::new(self.clone(), options)
    }

    /// A timestamp above every one handed out before.
    pub async fn timestamp(&self) -> Result<Timestamp> {
        match self.inner.meta.try_timestamp() {
            Some(timestamp) => Ok(timestamp),
            None => self.inner.meta.timestamp().await,
        }
    }

    /// Timestamps that nobody else gets, in ascending order. They may have been handed out long ago.
    pub async fn unique_timestamps(&self, count: usize) -> Result<Vec<Timestamp>> {
        self.inner.unique_ids.take(self, count).await
    }

    /// This process's node, modulo 4096.
    pub fn node(&self) -> u64 {
        self.inner.coordinator.node
    }

    /// Whether the cluster has other nodes.
    pub fn has_peers(&self) -> bool {
        !self.inner.transport.others().is_empty()
    }

    /// Whether a node is this process.
    pub fn is_near(&self, node: NodeId) -> bool {
        Coordinator::new(node, 0).node == self.inner.coordinator.node
    }

    /// The newest catalog version this process has heard of.
    pub fn catalog_version(&self) -> CatalogVersion {
        self.inner.meta.catalog_version()
    }

    /// The cluster version: what may be sent to other nodes and stored. Costs one atomic load, and never falls.
    pub fn cluster_version(&self) -> ClusterVersion {
        self.inner.meta.cluster_version()
    }

    /// The tasks that this process runs or coordinates.
    pub fn tasks(&self) -> &TaskRegistry {
        &self.inner.tasks
    }

    /// The meta group.
    pub fn meta(&self) -> &dyn MetaClient {
        self.inner.meta.as_ref()
    }

    /// The range map as cached.
    pub fn ranges(&self) -> Guard<Arc<RangeMap>> {
        self.inner.router.map()
    }

    /// Reads the range map again.
    #[boxed::future]
    pub async fn refresh_ranges(&self) -> Result<()> {
        self.inner.router.refresh(self.meta()).await
    }

    /// The latest committed value of one key, without a timestamp from meta.
    #[boxed::future]
    pub async fn read_latest(&self, key: Bytes) -> Result<Option<Bytes>> {
        let version = self.newest_version(&key, TxnId::default()).await?;
        Ok(version.present.then_some(version.value))
    }

    /// The latest committed version of one key, or what a transaction has written there ahead of its commit.
    pub(crate) async fn newest_version(&self, key: &Bytes, txn: TxnId) -> Result<kv::Version> {
        let mut attempts = Attempts::default();
        loop {
            let route = self.ranges().route(key).clone();
            let get = |read_ts| request::Body::Get(kv::Get { keys: vec![key.clone()], read_ts, deleted_since: 0 });
            let leased = match ReadLeases::for_read(self, &route) {
                Some(lease) => Box::pin(self.read_leased(&route, lease, txn, get(lease.high_water.0))).await?,
                None => None,
            };
            let answer = match leased {
                Some(answer) => Routed::Done(answer),
                None => self.send(&route, txn, get(0)).await?,
            };
            match answer {
                Routed::Done(response::Body::Get(mut got)) if got.versions.len() == 1 => {
                    return Ok(got.versions.swap_remove(0));
                }
                Routed::Done(_) => return Err(unexpected("Get")),
                Routed::Stale(reason) => self.reroute(&mut attempts, reason).await?,
            }
        }
    }

    /// Asks the shard that holds the primary how a transaction ended, and the shards of its intents if that leaves it open
    /// and the question says so.
    #[boxed::future]
    pub async fn query_txn(&self, query: kv::QueryTxn) -> Result<kv::TxnStatus> {
        let status = self.ask_primary(&query).await?;
        if status.staged && query.find_out { self.find_out(&query, status).await } else { Ok(status) }
    }

    pub(crate) async fn ask_primary(&self, query: &kv::QueryTxn) -> Result<kv::TxnStatus> {
        match self.send_to_key(&query.primary, TxnId(query.txn), request::Body::QueryTxn(query.clone())).await? {
            response::Body::TxnStatus(status) => Ok(status),
            _ => Err(unexpected("QueryTxn")),
        }
    }

    /// The oldest snapshot this process uses; `None` when it uses none.
    pub fn oldest_snapshot(&self) -> Option<Timestamp> {
        self.inner.snapshots.oldest()
    }

    /// Sends one request to the shard that holds `key`, following the range as it moves.
    pub(crate) async fn send_to_key(&self, key: &[u8], txn: TxnId, body: request::Body) -> Result<response::Body> {
        let mut attempts = Attempts::default();
        loop {
            let route = self.ranges().route(key).clone();
            match self.send(&route, txn, body.clone()).await? {
                Routed::Done(answer) => return Ok(answer),
                Routed::Stale(reason) => self.reroute(&mut attempts, reason).await?,
            }
        }
    }

    /// Sends one request to a route's shard. Failures that another route may mend are `Stale`: the request may have been
    /// carried out all the same, which does no harm to any but a one-phase commit ([`Commit.retried`](kv::Commit)).
    pub(crate) async fn send(&self, route: &Route, txn: TxnId, body: request::Body) -> Result<Routed<response::Body>> {
        use request::Body::{Get, Rank, Scan, ScanSpans};
        let reads_intents = txn != TxnId::default() && matches!(body, Get(_) | Scan(_) | ScanSpans(_) | Rank(_));
        let answer = self.send_guarded(route, txn, Vec::new(), body).await?;
        if reads_intents {
            self.check_intents(txn).await?;
        }
        Ok(answer)
    }

    /// The same, refused where a table has been changed by a catalog newer than its guard.
    pub(crate) async fn send_guarded(
        &self,
        route: &Route,
        txn: TxnId,
        guards: Vec<kv::Guard>,
        body: request::Body,
    ) -> Result<Routed<response::Body>> {
        let answer = self.call_guarded(route, txn, guards, body).await?;
        self.routed(route, answer)
    }

    /// The same with a header of the caller's.
    pub(crate) async fn send_headed(
        &self,
        route: &Route,
        header: kv::Header,
        body: request::Body,
    ) -> Result<Routed<response::Body>> {
        let answer = self.exchange(route.node, header, body).await;
        self.routed(route, answer.ok_or_else(|| Error::Internal("an empty answer".to_owned()))?)
    }

    pub(crate) fn routed(&self, route: &Route, answer: response::Body) -> Result<Routed<response::Body>> {
        let Some(kind) = failure_of(&answer) else { return Ok(Routed::Done(answer)) };
        match Stale::of(route, &kind) {
            Some(stale) => {
                self.learn(route, &kind);
                Ok(Routed::Stale(stale))
            }
            None => Err(Error::from_failure(kind)),
        }
    }

    /// Sends a request to a node. News of the catalog travel with it, and with the answer: who acts after a change of the
    /// catalog, by whatever order of locks, has heard of it.
    pub(crate) async fn exchange(
        &self,
        node: NodeId,
        mut header: kv::Header,
        body: request::Body,
    ) -> Option<response::Body> {
        if let Some(parent) = telemetry::trace::current() {
            header.trace_parent = parent.encode();
        }
        // Within a process everybody knows already.
        let wait = (!self.is_near(node)).then(|| {
            header.catalog_version = self.catalog_version().0;
            header.sender = self.inner.coordinator.node;
            header.latest_ts = self.shared_timestamp();
            (round_trips::Wait::begin(), body.name())
        });
        let answer = self.inner.transport.call(node, kv::Request { header: Some(header), body: Some(body) }).await;
        if let Some((wait, name)) = wait {
            wait.end(1 + answer.round_trips, name);
        }
        if answer.pause_percent != 0 {
            // Apart, or two nodes that run each other's tasks would keep passing an old request back and forth.
            let is_relayed = matches!(answer.body, Some(response::Body::TaskResult(_)));
            let pressure = if is_relayed { &self.inner.tasks.workers_pressure } else { &self.inner.backpressure };
            pressure.note(answer.pause_percent, tokio::time::Instant::now());
        }
        if answer.latest_ts != 0 {
            self.inner.meta.note_timestamp(Timestamp(answer.latest_ts));
        }
        if answer.catalog_version != 0 {
            self.inner.meta.note_catalog_version(CatalogVersion(answer.catalog_version));
        }
        answer.body
    }

    /// Sends releases of locks to their nodes at once. A release that is lost leaves its locks until the transaction is found to have ended.
    pub(crate) async fn send_releases(&self, txn: TxnId, releases: Vec<(NodeId, kv::ReleaseLocks)>) {
        if releases.is_empty() {
            return;
        }
        let header = || kv::Header { txn: txn.0, ..kv::Header::default() };
        let send = |(node, release)| self.exchange(node, header(), request::Body::ReleaseLocks(release));
        Box::pin(crate::fan_out::fan_out(releases.into_iter().map(send).collect())).await;
    }

    /// Tells every node that can be reached what a header says.
    pub(crate) async fn tell_others(&self, header: &kv::Header) {
        let telling = self.inner.transport.others().into_iter().map(|node| {
            let telling = self.exchange(node, header.clone(), request::Body::Hear(kv::Done {}));
            tokio::time::timeout(ANNOUNCE_TIME_MAX, telling)
        });
        for told in crate::fan_out::join_all(telling).await {
            if told.is_err() {
                tracing::debug!("a node did not hear the news in time");
            }
        }
    }

    /// Sends one request and answers what comes, a failure or not. It is refused where a table has been changed by a
    /// catalog newer than its guard.
    pub(crate) async fn call_guarded(
        &self,
        route: &Route,
        txn: TxnId,
        guards: Vec<kv::Guard>,
        body: request::Body,
    ) -> Result<response::Body> {
        let header =
            kv::Header { shard: route.shard.0, epoch: route.epoch.0, txn: txn.0, guards, ..kv::Header::default() };
        let answer = self.exchange(route.node, header, body).await;
        answer.ok_or_else(|| Error::Internal("an empty answer".to_owned()))
    }
}

/// The failure that an answer tells.
pub(crate) fn failure_of(answer: &response::Body) -> Option<failure::Kind> {
    let response::Body::Failure(failure) = answer else { return None };
    Some(failure.kind.clone().unwrap_or_else(|| failure::Kind::Internal("an empty failure".to_owned())))
}

pub(crate) fn unexpected(request: &str) -> Error {
    Error::Internal(format!("an answer of the wrong kind to {request}"))
}
