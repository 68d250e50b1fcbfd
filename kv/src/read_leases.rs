//! The read leases that this node holds, on shards that are led in another region and have a replica in its own.
//!
//! A lease that is valid *after* a snapshot was taken closes that timestamp: whatever the leader writes later commits above it.
//! The read then goes to the near replica, as one of the past does.
//!
//! # Invariants
//! * A lease counts from before it was asked for, and for less than its leader honours it.
//! * A grant counts only if no revocation has come since it was asked for, which may have overtaken it.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use proto::{
    Epoch, NodeId, ShardId, Timestamp, TxnId,
    kv::{self, READ_LEASE_TIME, request, response},
};
use tokio::time::{Instant, timeout};

use crate::{Client, Result, Route, client::Routed};

/// The clocks' rates may differ by a tenth, as for the leaders' own leases.
const HELD_TIME: Duration = Duration::from_millis(READ_LEASE_TIME.as_millis() as u64 / 10 * 9);

#[derive(Clone, Copy)]
pub(crate) struct Lease {
    pub(crate) high_water: Timestamp,
    /// The replica to read, and how much of the log it must have applied.
    pub(crate) replica: (NodeId, u64),
    epoch: Epoch,
    expiry: Instant,
}

#[derive(Default)]
pub struct ReadLeases(Mutex<State>);

#[derive(Default)]
struct State {
    slots: BTreeMap<ShardId, Slot>,
    /// Rounds of renewals so far.
    round: u64,
}

struct Slot {
    lease: Option<Lease>,
    /// The first round whose grant counts.
    since: u64,
}

impl ReadLeases {
    pub(crate) fn of(&self, route: &Route) -> Option<Lease> {
        let lease = route.has_read_leases.then(|| self.0.lock().slots.get(&route.shard)?.lease)??;
        (lease.epoch == route.epoch && Instant::now() < lease.expiry).then_some(lease)
    }

    /// The near replica that may serve a snapshot which is taken already, and the index up to which it must have applied the log.
    pub fn replica(&self, route: &Route) -> Option<(NodeId, u64)> {
        self.of(route).map(|lease| lease.replica)
    }

    /// Answers a revocation.
    pub fn give_up(&self, shard: ShardId) {
        self.0.lock().slots.remove(&shard);
    }

    /// Sends one.
    #[boxed::future]
    pub async fn revoke(client: &Client, shard: ShardId, holder: NodeId) -> Result<()> {
        client.to_node(holder, shard, request::Body::RevokeReadLease(kv::Done {})).await
    }

    /// Asks in the background for every lease that is of use here.
    pub fn renew(client: &Client, holder: NodeId) {
        if !client.regions().are_several() {
            return;
        }
        let map = client.ranges();
        let far = map.all().filter(|route| route.has_read_leases && !client.regions().is_home(route.node));
        let wanted: Vec<_> = far.filter_map(|route| Some((route.clone(), client.near(route)?))).collect();
        let round = client.read_leases().begin_round(wanted.iter().map(|(route, _)| route.shard));
        for (route, replica) in wanted {
            tokio::spawn(timeout(HELD_TIME, acquire(client.clone(), route, (holder, replica), round)));
        }
    }

    fn begin_round(&self, shards: impl Iterator<Item = ShardId>) -> u64 {
        let mut state = self.0.lock();
        state.round += 1;
        let (mut earlier, since) = (std::mem::take(&mut state.slots), state.round);
        state.slots =
            shards.map(|shard| (shard, earlier.remove(&shard).unwrap_or(Slot { lease: None, since }))).collect();
        since
    }

    fn accept(&self, shard: ShardId, round: u64, lease: Lease) {
        if let Some(slot) = self.0.lock().slots.get_mut(&shard).filter(|slot| slot.since <= round) {
            *slot = Slot { lease: Some(lease), since: round };
        }
    }
}

async fn acquire(client: Client, route: Route, (holder, replica): (NodeId, NodeId), round: u64) {
    let expiry = Instant::now() + HELD_TIME;
    match client.send(&route, TxnId::default(), request::Body::AcquireReadLease(holder.0)).await {
        Ok(Routed::Done(response::Body::HighWater(kv::HighWater { ts: ts @ 1.., index: index @ 1.. }))) => {
            let lease = Lease { high_water: Timestamp(ts), replica: (replica, index), epoch: route.epoch, expiry };
            client.read_leases().accept(route.shard, round, lease);
        }
        // The shard is being written or has another leader. The next round asks again.
        Ok(_) => {}
        Err(error) => tracing::debug!(shard = %route.shard, %error, "could not get a read lease"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grant_that_a_revocation_has_overtaken_does_not_count() {
        let (leases, shard) = (ReadLeases::default(), ShardId(7));
        let lease =
            Lease { high_water: Timestamp(1), replica: (NodeId(1), 1), epoch: Epoch(1), expiry: Instant::now() };
        let counts = |round| {
            leases.accept(shard, round, lease);
            leases.0.lock().slots.get(&shard).is_some_and(|slot| slot.lease.is_some())
        };
        let first = leases.begin_round([shard].into_iter());
        leases.give_up(shard);
        assert!(!counts(first));
        let second = leases.begin_round([shard].into_iter());
        assert!(!counts(first) && counts(second));
    }
}
