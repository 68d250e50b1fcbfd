//! The one lease on all that a node caches of the cluster's state: the catalog with its privileges and plans, fast-path locks and blocks
//! of sequences. Its large transactions rely on it too, since they read their own intents.
//!
//! The meta group's leader renews it with every heartbeat. Whoever changes cached state first makes the change where it is kept, and then
//! [broadcasts](Client::broadcast) it: each node answers, or its lease is ended, which raises its *epoch*.
//!
//! # Invariants
//! * A node uses a cache only under a lease, and only if the cache was filled in the lease's epoch.
//! * An epoch ends only after its lease has expired at the node, by a clock that counts a suspend.
//! * A lease that has merely expired loses nothing: nobody has passed the node over, and it goes on in the same epoch.
//!
//! Below cluster version 4 there is one epoch that never expires, and a broadcast waits for a silent node only for a moment.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use futures::{StreamExt, stream::FuturesUnordered};
use proto::{
    ClusterVersion, Coordinator, NodeId, TxnId,
    kv::{self, request, response},
    meta::NODE_LEASE_TIME,
};
use telemetry::round_trips::fork;
use tokio::time::{Instant, sleep, timeout};

use crate::{Client, Error, LeaseHolder, Result, client::failure_of};

/// The first epoch of every node.
const FIRST_EPOCH: u64 = 1;
/// A node that has not answered for so long counts as silent, and so often the meta group is told that. It stops renewing the lease.
const SILENCE: Duration = Duration::from_millis(250);
/// Between attempts to reach a node.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// How long a broadcast waits below cluster version 4.
const UNLEASED_WAIT: Duration = Duration::from_secs(1);
/// After this a broadcast fails. Each new leader of the meta group waits for a whole lease again.
const BROADCAST_TIME_MAX: Duration = NODE_LEASE_TIME.saturating_mul(12);

/// What the client knows of its node's lease.
#[derive(Default)]
pub(crate) struct NodeLease {
    /// The epoch in which it has caught up; 0 before the first.
    epoch: AtomicU64,
    /// Held by the one who renews for all.
    renewing: tokio::sync::Mutex<()>,
    sequences: SequenceListener,
}

type Forget = Box<dyn Fn(&[u32]) + Send + Sync>;

/// Tells whoever caches values of sequences in this process that they are outdated.
#[derive(Default)]
pub struct SequenceListener(parking_lot::Mutex<Option<Forget>>);

impl SequenceListener {
    /// Replaces what is called with the OIDs. It must not wait.
    pub fn set(&self, forget: impl Fn(&[u32]) + Send + Sync + 'static) {
        *self.0.lock() = Some(Box::new(forget));
    }

    /// Passes on another node's request.
    pub fn forget(&self, oids: &[u32]) {
        self.0.lock().iter().for_each(|forget| forget(oids));
    }
}

impl NodeLease {
    /// The newest epoch in which the node has caught up, whether or not the lease holds now.
    pub(crate) fn known_epoch(&self) -> Option<u64> {
        Some(self.epoch.load(Ordering::Acquire)).filter(|epoch| *epoch != 0)
    }
}

impl Client {
    /// Hears of sequences that other nodes have set.
    pub fn sequence_listener(&self) -> &SequenceListener {
        &self.inner.lease.sequences
    }

    /// The epoch of the lease, if caches may be used now.
    pub fn held_epoch(&self) -> Option<u64> {
        let known = self.inner.lease.known_epoch()?;
        (self.cluster_version() < ClusterVersion::NODE_LEASES || self.meta().lease() == Some(known)).then_some(known)
    }

    /// Whether the caches lack nothing that was changed longer ago than this.
    pub fn is_fresh_within(&self, staleness: Duration) -> bool {
        let is_caught_up = || self.meta().lease().is_none_or(|epoch| Some(epoch) == self.inner.lease.known_epoch());
        self.meta().lease_overdue().is_some_and(|overdue| overdue < staleness) && is_caught_up()
    }

    /// The epoch of the lease. If it has expired, this waits for a new one.
    pub async fn lease_epoch(&self) -> Result<u64> {
        match self.held_epoch() {
            Some(epoch) => Ok(epoch),
            None => self.renew_and_catch_up().await,
        }
    }

    #[boxed::future]
    async fn renew_and_catch_up(&self) -> Result<u64> {
        let lease = &self.inner.lease;
        if self.cluster_version() < ClusterVersion::NODE_LEASES {
            return Ok(lease.epoch.fetch_max(FIRST_EPOCH, Ordering::AcqRel).max(FIRST_EPOCH));
        }
        let epoch = match self.meta().lease() {
            Some(epoch) => epoch,
            None => self.meta().renew_lease().await?,
        };
        if lease.known_epoch() < Some(epoch) {
            let _one = lease.renewing.lock().await;
            if lease.known_epoch() < Some(epoch) {
                self.learn_strong_locks().await?;
                lease.epoch.fetch_max(epoch, Ordering::AcqRel);
            }
        }
        // It was held at some moment of this call, which is all that a statement needs.
        Ok(epoch)
    }

    /// Fails unless the lease is still in this epoch.
    pub(crate) async fn check_epoch(&self, epoch: u64) -> Result<()> {
        if self.lease_epoch().await? == epoch { Ok(()) } else { Err(Error::LockLost) }
    }

    /// After a read by a transaction of this process: fails if some of its intents may have been removed before.
    pub async fn check_intents(&self, txn: TxnId) -> Result<()> {
        let Some(epoch) = (txn != TxnId::default()).then(|| self.inner.running.lease_epoch(txn)).flatten() else {
            return Ok(());
        };
        if self.lease_epoch().await? == epoch { Ok(()) } else { Err(Error::Expired) }
    }

    /// Has every other node carry out a request, or lose its lease. Answers what those have answered that did. Requests may be repeated.
    #[boxed::future]
    pub async fn broadcast(&self, body: request::Body) -> Result<Vec<response::Body>> {
        let known = self.inner.transport.others();
        if self.cluster_version() < ClusterVersion::NODE_LEASES {
            let ask = |node| timeout(UNLEASED_WAIT, self.exchange(node, kv::Header::default(), body.clone()));
            let answers = crate::fan_out::join_all(known.into_iter().map(ask)).await;
            return Ok(answers.into_iter().filter_map(|answer| answer.ok().flatten()).collect());
        }
        let tell = |node| fork(self.tell(node, &body));
        let mut telling: FuturesUnordered<_> = known.iter().copied().map(tell).collect();
        let (mut answers, began) = (BTreeMap::new(), Instant::now());
        // Whoever gets a lease after this list was made will find the change by itself.
        let mut asking = Box::pin(fork(self.holders_after(Duration::ZERO, Vec::new())));
        let mut awaited: Option<Vec<LeaseHolder>> = None;
        loop {
            let holders = tokio::select! {
                biased;
                Some((node, answer)) = telling.next() => {
                    answers.insert(node, answer);
                    None
                }
                holders = &mut asking => Some(holders?),
            };
            if let Some(holders) = &holders {
                let awaited = awaited.get_or_insert_with(|| {
                    let others = holders.iter().filter(|holder| !self.is_near(NodeId(holder.node)));
                    let unknown = others.clone().map(|holder| NodeId(holder.node)).filter(|node| !known.contains(node));
                    telling.extend(unknown.map(tell));
                    others.copied().collect()
                });
                awaited.retain(|holder| holders.contains(holder));
            }
            let Some(awaited) = &mut awaited else { continue };
            awaited.retain(|holder| !answers.contains_key(&NodeId(holder.node)));
            if awaited.is_empty() {
                return Ok(answers.into_values().collect());
            }
            if began.elapsed() > BROADCAST_TIME_MAX {
                let reason = format!("node {} does not answer, and its lease does not end", awaited[0].node);
                return Err(Error::Unavailable { reason });
            }
            if holders.is_some() {
                asking = Box::pin(fork(self.holders_after(SILENCE, awaited.clone())));
            }
        }
    }

    async fn holders_after(&self, pause: Duration, silent: Vec<LeaseHolder>) -> Result<Vec<LeaseHolder>> {
        if !pause.is_zero() {
            sleep(pause).await;
        }
        self.meta().lease_holders(silent).await
    }

    async fn tell(&self, node: NodeId, body: &request::Body) -> (NodeId, response::Body) {
        loop {
            let answer = self.exchange(node, kv::Header::default(), body.clone()).await;
            if let Some(answer) = answer.filter(|answer| failure_of(answer).is_none()) {
                return (node, answer);
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Whether a large transaction is known to read no more: its coordinator says that it has ended, or the lease of that has. While the
    /// coordinator is silent, asking brings this about.
    #[boxed::future]
    pub async fn has_ended(&self, txn: TxnId) -> bool {
        let (own, asked) = (NodeId(self.node()), [txn]);
        let is_coordinator = |node: &NodeId| Coordinator::new(*node, 0).node == txn.coordinator().node;
        if is_coordinator(&own) {
            return !self.ended(own, asked).is_empty();
        }
        if let Some(node) = self.inner.transport.others().into_iter().find(is_coordinator)
            && let Ok(Some(ended)) = timeout(SILENCE, self.find_ended(node, own, &asked)).await
        {
            return !ended.is_empty();
        }
        let has_no_lease = async {
            let mut silent = self.meta().lease_holders(Vec::new()).await?;
            silent.retain(|holder| is_coordinator(&NodeId(holder.node)));
            let Some(holder) = silent.first().copied() else { return Ok(true) };
            Ok(!self.meta().lease_holders(silent).await?.contains(&holder))
        };
        has_no_lease.await.unwrap_or_else(|error: Error| {
            tracing::debug!(%error, "a large transaction counts as running for now");
            false
        })
    }
}
