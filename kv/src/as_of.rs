//! Reads of the past: at a timestamp that lies back, by the nearest replica.
//!
//! The shard's leader is asked once to close a timestamp and names the position of its log from which on any replica has all
//! of it (see the shard's `closing`). This process keeps that for later reads; with the leader lost, its followers still
//! answer at or below what is closed. A follower that cannot answer leaves it to the leader. Stale reads have shards closed ahead of
//! their need, so that they go on for most of their staleness without a majority.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use ahash::{AHashMap, AHashSet};
use arc_swap::ArcSwap;
use parking_lot::Mutex;
use proto::{
    Coordinator, Epoch, NodeId, ShardId, Timestamp, TxnId,
    kv::{self, failure::Kind, request, response},
};
use sql_error::SqlState;
use tokio::time::Instant;

use crate::{
    Client, Error, ReadLeases, Result, Route,
    client::{Routed, failure_of, unexpected},
    read_leases::Lease,
    retry::Stale,
};

/// How far behind the newest timestamp shards are closed: followers have most of that already, and whoever reads a little
/// later needs no further answer.
const CLOSE_LAG_MS: u64 = 1000;
/// The part of its staleness after which a read has the present asked for again.
const SAMPLES_PER_STALENESS: u32 = 8;
/// Snapshots of up to this age are never collected: the cluster's safe point stays farther behind (`RETENTION_MIN_S`).
const KEPT_MS: u64 = 25_000;

/// What this process knows about the past.
#[derive(Default)]
pub(crate) struct Past {
    closed: Mutex<AHashMap<ShardId, Closed>>,
    /// Shards that are being closed ahead.
    closing: Mutex<AHashSet<ShardId>>,
    /// For each shared volume: a standby in this process, and up to when it can answer.
    standbys: Mutex<AHashMap<NodeId, (NodeId, Timestamp)>>,
    /// Nodes at the place of this one.
    neighbours: ArcSwap<Vec<NodeId>>,
    /// A timestamp, and when it was asked for.
    sample: Mutex<Option<(Timestamp, Instant)>>,
    is_sampling: AtomicBool,
    /// See [`Client::history_seconds`].
    pub(crate) history_ms: AtomicU64,
    /// See [`Client::known_safe_point`].
    pub(crate) safe_point: AtomicU64,
}

/// How far a shard is closed.
#[derive(Clone, Copy)]
struct Closed {
    epoch: Epoch,
    ts: Timestamp,
    index: u64,
}

/// What a read sees.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadAt {
    /// Whose intents are its own.
    pub(crate) txn: TxnId,
    /// 0: the latest state.
    pub(crate) ts: u64,
    /// Whether the timestamp lies in the past for good, so that any replica may answer.
    pub(crate) past: bool,
}

impl Client {
    /// Notes which nodes are at the same place as this one.
    pub fn set_neighbours(&self, nodes: Vec<NodeId>) {
        self.inner.past.neighbours.store(Arc::new(nodes));
    }

    /// Has reads of a shared volume up to a timestamp go to a standby.
    pub fn set_standby(&self, volume: NodeId, standby: NodeId, closed: Timestamp) {
        self.inner.past.standbys.lock().insert(volume, (standby, closed));
    }

    /// A timestamp that is older than the present by at most `staleness`, mostly without asking for it.
    #[boxed::future]
    pub async fn stale_timestamp(&self, staleness: Duration) -> Result<Timestamp> {
        let known = *self.inner.past.sample.lock();
        let (sample, since) = match known.filter(|(_, since)| since.elapsed() < staleness) {
            Some(known) => known,
            None => self.sample().await?,
        };
        if since.elapsed() > staleness / SAMPLES_PER_STALENESS
            && !self.inner.past.is_sampling.swap(true, Ordering::AcqRel)
        {
            let client = self.clone();
            tokio::spawn(async move {
                if let Err(error) = client.sample().await {
                    tracing::debug!(%error, "stale reads go on with an older timestamp");
                }
                client.inner.past.is_sampling.store(false, Ordering::Release);
            });
        }
        // The present is not later than this: the sample was handed out after it was asked for.
        let present = sample.millis() + since.elapsed().as_millis() as u64;
        Ok(Timestamp::from_millis(present.saturating_sub(staleness.as_millis() as u64)).min(sample))
    }

    async fn sample(&self) -> Result<(Timestamp, Instant)> {
        let since = Instant::now();
        let sample = (self.timestamp().await?, since);
        *self.inner.past.sample.lock() = Some(sample);
        Ok(sample)
    }

    /// Makes sure that what a registered snapshot sees is still there, everywhere, and stays there. `now` is the present.
    pub(crate) async fn check_kept(&self, snapshot: Timestamp, now: Timestamp) -> Result<()> {
        if snapshot.millis() + KEPT_MS >= now.millis() || self.report_safe_point().await? <= snapshot {
            return Ok(());
        }
        let message = "the requested time is too old: what was there then may have been removed".to_owned();
        Err(Error::Refused { state: SqlState::ObjectNotInPrerequisiteState, message })
    }

    /// The replica to ask for a read of the past, and the index up to which it must have applied the log; `None` for the
    /// leader.
    #[boxed::future]
    pub async fn past_route(&self, route: &Route, ts: Timestamp) -> Result<Option<(NodeId, u64)>> {
        if let Some((standby, _)) = self.inner.past.standbys.lock().get(&route.node).filter(|(_, closed)| ts <= *closed)
        {
            return Ok(Some((*standby, kv::STANDBY_INDEX)));
        }
        let Some(node) = self.near(route) else {
            // A leader in this process may lose its majority too.
            let has_followers = self.is_near(route.node) && route.replicas.len() > 1;
            return Ok(has_followers.then(|| self.closed_index(route, ts)).flatten().map(|index| (route.node, index)));
        };
        if let Some(index) = self.closed_index(route, ts) {
            return Ok(Some((node, index)));
        }
        Ok(match self.close(route, ts).await? {
            Routed::Done(index) => Some((node, index)),
            Routed::Stale(_) => None,
        })
    }

    /// Sends a read to the nearest replica that may answer.
    pub(crate) async fn send_read(
        &self,
        route: &Route,
        at: ReadAt,
        body: request::Body,
    ) -> Result<Routed<response::Body>> {
        if at.past {
            return Box::pin(self.send_past_read(route, at, body)).await;
        }
        if at.ts != 0
            && let Some(lease) = ReadLeases::for_read(self, route)
            && let Some(answer) = Box::pin(self.read_leased(route, lease, at.txn, body.clone())).await?
        {
            return Ok(Routed::Done(answer));
        }
        self.send(route, at.txn, body).await
    }

    async fn send_past_read(&self, route: &Route, at: ReadAt, body: request::Body) -> Result<Routed<response::Body>> {
        let near = match self.read_leases().replica(route).filter(|_| at.ts != 0) {
            None => self.past_route(route, Timestamp(at.ts)).await?,
            leased => leased,
        };
        if let Some(near) = near
            && let Some(answer) = self.read_at_replica(route, near, true, body.clone()).await?
        {
            return Ok(Routed::Done(answer));
        }
        let header = kv::Header { shard: route.shard.0, epoch: route.epoch.0, past: true, ..kv::Header::default() };
        self.send_headed(route, header, body).await
    }

    /// Reads under a lease. `None` if the leader has to answer instead, as it will until there is a new lease.
    pub(crate) async fn read_leased(
        &self,
        route: &Route,
        lease: Lease,
        txn: TxnId,
        body: request::Body,
    ) -> Result<Option<response::Body>> {
        let answer = self.read_at_replica(route, lease.replica, false, body).await?;
        if answer.is_none() {
            self.read_leases().give_up(route.shard);
        }
        // No intent stands under a lease, but that may be because others have removed this transaction's.
        self.check_intents(txn).await?;
        Ok(answer)
    }

    /// Reads at a replica once it has applied the log up to an index. `None` whatever keeps it from answering: the leader knows.
    pub(crate) async fn read_at_replica(
        &self,
        route: &Route,
        (node, past_index): (NodeId, u64),
        past: bool,
        body: request::Body,
    ) -> Result<Option<response::Body>> {
        let header = kv::Header { shard: route.shard.0, epoch: route.epoch.0, past, past_index, ..Default::default() };
        let answer = self.exchange(node, header, body).await.ok_or_else(|| unexpected("a read"))?;
        match failure_of(&answer) {
            None => Ok(Some(answer)),
            Some(kind @ Kind::Refused(_)) if past => Err(Error::from_failure(kind)),
            Some(kind) => {
                tracing::debug!(shard = %route.shard, %node, ?kind, "a replica could not read at a closed timestamp");
                Ok(None)
            }
        }
    }

    /// A replica that is nearer than the leader.
    pub(crate) fn near(&self, route: &Route) -> Option<NodeId> {
        let neighbours = self.inner.past.neighbours.load();
        let distance = |node: NodeId| {
            let is_own = Coordinator::new(node, 0).node == self.inner.coordinator.node;
            [is_own, neighbours.contains(&node), self.regions().is_home(node)].into_iter().position(|is_so| is_so)
        };
        let learners = route.learners.as_deref().filter(|_| route.has_read_replicas).unwrap_or_default();
        let near = route.replicas.iter().chain(learners).filter_map(|node| Some((distance(*node)?, *node)));
        // A leader nearby is as good as its neighbours.
        let (_, nearest) = near.min_by_key(|(distance, node)| (*distance, *node != route.node))?;
        (nearest != route.node).then_some(nearest)
    }

    /// Up to where shards are closed at least.
    fn closable(&self) -> Timestamp {
        let newest = self.inner.past.sample.lock().map_or(Timestamp::ZERO, |(sample, _)| sample);
        Timestamp::from_millis(newest.millis().saturating_sub(CLOSE_LAG_MS))
    }

    /// The index from which on a shard's log has everything up to a timestamp, if its leader has said so. Has it closed further ahead.
    fn closed_index(&self, route: &Route, ts: Timestamp) -> Option<u64> {
        let past = &self.inner.past;
        let known =
            past.closed.lock().get(&route.shard).copied().filter(|known| known.epoch == route.epoch && known.ts >= ts);
        let is_due = match known {
            Some(known) => known.ts.millis() + CLOSE_LAG_MS < self.closable().millis(),
            // For a far leader the caller does it, and waits.
            None => self.is_near(route.node) && ts < self.closable(),
        };
        if is_due && past.closing.lock().insert(route.shard) {
            let (client, route) = (self.clone(), route.clone());
            tokio::spawn(async move {
                if let Err(error) = client.close(&route, ts).await {
                    tracing::debug!(shard = %route.shard, %error, "a shard was not closed ahead");
                }
                client.inner.past.closing.lock().remove(&route.shard);
            });
        }
        known.map(|known| known.index)
    }

    /// Asks the leader for that index.
    async fn close(&self, route: &Route, ts: Timestamp) -> Result<Routed<u64>> {
        let ts = ts.max(self.closable());
        let stale: Stale =
            match self.send(route, TxnId::default(), request::Body::Close(kv::Close { ts: ts.0 })).await? {
                Routed::Done(response::Body::Closed(closed)) => {
                    let closed = Closed { epoch: route.epoch, ts, index: closed.index };
                    self.inner.past.closed.lock().insert(route.shard, closed);
                    return Ok(Routed::Done(closed.index));
                }
                Routed::Done(_) => return Err(unexpected("Close")),
                Routed::Stale(stale) => stale,
            };
        Ok(Routed::Stale(stale))
    }
}
