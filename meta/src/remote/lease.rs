//! The lease of this node on what it caches, as it holds it, and the cluster's time that comes with it.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use proto::{
    CatalogVersion,
    meta::{Lease, NODE_LEASE_TIME, answer, call},
};
use raft::MonotonicClock;
use tokio::time::{Instant, sleep};

use super::{CALL_DEADLINE, RemoteMeta};
use crate::{Clock, time::ClusterTime};

/// What the holder counts on, from when it has asked: the rates of two clocks differ by less than a tenth.
const HELD_NS: u64 = NODE_LEASE_TIME.as_nanos() as u64 / 10 * 9;
/// Between requests for a lease that is withheld.
const WITHHELD_PAUSE: Duration = Duration::from_millis(100);

pub(super) struct HeldLease {
    clock: Arc<dyn MonotonicClock>,
    time: ClusterTime,
    /// Raised before `until_ns` and read after it, so that a reader never pairs an ended epoch with a later lease.
    epoch: AtomicU64,
    /// 0 before the first lease.
    until_ns: AtomicU64,
    /// Held by the one who renews for all.
    renewing: tokio::sync::Mutex<()>,
}

impl HeldLease {
    pub(super) fn wall_ms(&self) -> u64 {
        self.time.clock().now_ms()
    }

    pub(super) fn now_ns(&self) -> u64 {
        self.clock.now_ns()
    }

    pub(super) fn epoch(&self) -> Option<u64> {
        (self.now_ns() < self.until_ns.load(Ordering::SeqCst)).then(|| self.epoch.load(Ordering::SeqCst))
    }

    pub(super) fn overdue(&self) -> Option<Duration> {
        let until_ns = Some(self.until_ns.load(Ordering::SeqCst)).filter(|until_ns| *until_ns != 0)?;
        Some(Duration::from_nanos(self.now_ns().saturating_sub(until_ns)))
    }
}

impl RemoteMeta {
    /// Makes this the holder of its node's lease, which it measures by `clock`.
    pub fn hold_lease(&self, clock: Arc<dyn MonotonicClock>, wall: Arc<dyn Clock>) {
        let (epoch, until_ns, renewing) = Default::default();
        let held = HeldLease { clock, time: ClusterTime::new(wall), epoch, until_ns, renewing };
        assert!(self.inner.lease.set(held).is_ok(), "a node has one lease");
    }

    /// How far this node's wall clock is ahead of the cluster's time.
    pub fn clock_offset_ms(&self) -> i64 {
        self.inner.lease.get().map_or(0, |held| held.time.offset_ms())
    }

    /// Takes over a lease that was asked for at a time. Answers its epoch, unless it was withheld.
    pub(super) fn take_lease(&self, lease: Lease, asked_ns: u64) -> Option<u64> {
        self.note_catalog(CatalogVersion(lease.catalog_version));
        let held = self.inner.lease.get()?;
        if lease.time_ms != 0 {
            let delay_ms = held.now_ns().saturating_sub(asked_ns).div_ceil(1_000_000);
            held.time.follow(lease.time_ms, delay_ms);
            held.time.agreed_ms().into_iter().for_each(|now_ms| held.time.clock().note_cluster_time(now_ms));
            // For when it comes to lead.
            self.local()
                .filter(|local| !local.leads())
                .inspect(|local| local.inner.time.follow(lease.time_ms, delay_ms));
        }
        if lease.epoch == 0 || held.epoch.fetch_max(lease.epoch, Ordering::SeqCst) > lease.epoch {
            return None;
        }
        held.until_ns.fetch_max(asked_ns + HELD_NS, Ordering::SeqCst);
        Some(lease.epoch)
    }

    /// The epoch of a lease that was held at some moment of this call.
    pub(super) async fn renew(&self) -> kv::Result<u64> {
        let held = self.inner.lease.get().ok_or_else(|| kv::Error::Internal("only a node has a lease".to_owned()))?;
        let deadline = Instant::now() + CALL_DEADLINE;
        let _one = held.renewing.lock().await;
        loop {
            if let Some(epoch) = held.epoch() {
                return Ok(epoch);
            }
            let asked_ns = held.now_ns();
            let answer::Body::Lease(lease) = self.call_until(call::Body::RenewLease(self.inner.node), deadline).await?
            else {
                return Err(kv::Error::Internal("the meta group answers something else than a lease".to_owned()));
            };
            if let Some(epoch) = self.take_lease(lease, asked_ns) {
                return Ok(epoch);
            }
            if Instant::now() >= deadline {
                return Err(kv::Error::Unavailable { reason: "the meta group withholds this node's lease".to_owned() });
            }
            sleep(WITHHELD_PAUSE).await;
        }
    }
}
