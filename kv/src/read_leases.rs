//! The read leases that this node holds, on shards that are led in another region and have a replica in its own.
//!
//! A lease that is valid *after* a snapshot was taken closes that timestamp: whatever the leader writes later commits above it.
//! The read then goes to the near replica, as one of the past does.
//!
//! # Invariants
//! * A lease counts from before it was asked for, and for less than its leader honours it, by a clock that counts a suspend.
//! * A grant counts only if no revocation has come since it was asked for, which may have overtaken it.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use proto::{
    Epoch, NodeId, ShardId, Timestamp, TxnId,
    kv::{self, READ_LEASE_TIME, request, response},
};
use tokio::time::timeout;

use crate::{Client, Result, Route, client::Routed};

/// The clocks' rates may differ by a tenth, as for the leaders' own leases.
const HELD_TIME: Duration = Duration::from_millis(READ_LEASE_TIME.as_millis() as u64 / 10 * 9);

#[derive(Clone, Copy)]
pub(crate) struct Lease {
    pub(crate) high_water: Timestamp,
    /// The replica to read, and how much of the log it must have applied.
    pub(crate) replica: (NodeId, u64),
    epoch: Epoch,
    expiry: Duration,
}

/// That of the [node's lease](crate::MetaClient::lease_clock).
type Clock = Box<dyn Fn() -> Option<Duration> + Send + Sync>;

pub struct ReadLeases {
    state: Mutex<State>,
    clock: Clock,
}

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
    pub(crate) fn new(clock: Clock) -> Self {
        Self { state: Mutex::default(), clock }
    }

    pub(crate) fn of(&self, route: &Route) -> Option<Lease> {
        route.has_read_leases.then(|| self.held(route.shard))?.filter(|lease| lease.epoch == route.epoch)
    }

    fn held(&self, shard: ShardId) -> Option<Lease> {
        let lease = self.state.lock().slots.get(&shard)?.lease?;
        ((self.clock)()? < lease.expiry).then_some(lease)
    }

    /// The near replica that may serve a snapshot which is taken already, and the index up to which it must have applied the log.
    pub fn replica(&self, route: &Route) -> Option<(NodeId, u64)> {
        self.of(route).map(|lease| lease.replica)
    }

    /// Answers a revocation.
    pub fn give_up(&self, shard: ShardId) {
        self.state.lock().slots.remove(&shard);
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
        let mut state = self.state.lock();
        state.round += 1;
        let (mut earlier, since) = (std::mem::take(&mut state.slots), state.round);
        state.slots =
            shards.map(|shard| (shard, earlier.remove(&shard).unwrap_or(Slot { lease: None, since }))).collect();
        since
    }

    fn accept(&self, shard: ShardId, round: u64, lease: Lease) {
        if let Some(slot) = self.state.lock().slots.get_mut(&shard).filter(|slot| slot.since <= round) {
            *slot = Slot { lease: Some(lease), since: round };
        }
    }
}

async fn acquire(client: Client, route: Route, (holder, replica): (NodeId, NodeId), round: u64) {
    let Some(expiry) = (client.read_leases().clock)().map(|now| now + HELD_TIME) else { return };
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
    use std::sync::Arc;

    use super::*;

    const SHARD: ShardId = ShardId(7);
    const LEASE: Lease =
        Lease { high_water: Timestamp(1), replica: (NodeId(1), 1), epoch: Epoch(1), expiry: HELD_TIME };

    #[test]
    fn a_grant_that_a_revocation_has_overtaken_does_not_count() {
        let leases = ReadLeases::new(Box::new(|| Some(Duration::ZERO)));
        let counts = |round| {
            leases.accept(SHARD, round, LEASE);
            leases.held(SHARD).is_some()
        };
        let first = leases.begin_round([SHARD].into_iter());
        leases.give_up(SHARD);
        assert!(!counts(first));
        let second = leases.begin_round([SHARD].into_iter());
        assert!(!counts(first) && counts(second));
    }

    #[test]
    fn a_lease_expires_while_the_machine_is_suspended() {
        let now = Arc::new(Mutex::new(Duration::ZERO));
        let clock = Arc::clone(&now);
        let leases = ReadLeases::new(Box::new(move || Some(*clock.lock())));
        leases.accept(SHARD, leases.begin_round([SHARD].into_iter()), LEASE);
        assert!(leases.held(SHARD).is_some());
        *now.lock() = HELD_TIME;
        assert!(leases.held(SHARD).is_none());
    }
}
