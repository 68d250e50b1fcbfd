//! The read leases that this node holds.
//!
//! *Declared* ones are renewed with each heartbeat, for shards that are led in another region and have a replica in this one. An
//! *automatic* one is asked for while this node often reads a shard that it has a replica of and does not lead.
//!
//! A lease that is valid *after* a snapshot was taken closes that timestamp: whatever the leader writes later commits above it.
//! The read then goes to the near replica, as one of the past does.
//!
//! # Invariants
//! * A lease counts from before it was asked for, and for less than its leader honours it, by a clock that counts a suspend.
//! * A grant counts only if no revocation has come since it was asked for, which may have overtaken it.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use proto::{
    Epoch, NodeId, ShardId, Timestamp, TxnId,
    kv::{self, ReadLeaseKind, request, response},
};
use tokio::time::{sleep, timeout};

use crate::{Client, Result, Route, client::Routed};

/// An automatic lease is asked for by each read that is the [`READS_MIN`]th within this time. Two such times end before the lease does.
const DEMAND_TIME: Duration = Duration::from_millis(200);
const _: () = assert!(2 * DEMAND_TIME.as_millis() < held_time(ReadLeaseKind::Automatic).as_millis());
/// The request costs about as much as two reads at the leader, so it adds an eighth at most where it is in vain.
const READS_MIN: u32 = 16;
/// After a refusal nothing is asked for so long. A shard that is being written will hardly be quiet sooner.
const REFUSAL_PAUSE: Duration = Duration::from_secs(1);

/// The clocks' rates may differ by a tenth, as for the leaders' own leases.
const fn held_time(kind: ReadLeaseKind) -> Duration {
    Duration::from_millis(kind.time().as_millis() as u64 / 10 * 9)
}

#[derive(Clone, Copy)]
pub(crate) struct Lease {
    pub(crate) high_water: Timestamp,
    /// The replica to read, and how much of the log it must have applied.
    pub(crate) replica: (NodeId, u64),
    kind: ReadLeaseKind,
    epoch: Epoch,
    expiry: Duration,
}

/// That of the [node's lease](crate::MetaClient::lease_clock).
type Clock = Box<dyn Fn() -> Option<Duration> + Send + Sync>;

pub struct ReadLeases {
    state: Mutex<State>,
    clock: Clock,
    /// This node while it takes automatic leases, and 0 otherwise.
    automatic_holder: AtomicU64,
}

#[derive(Default)]
struct State {
    slots: BTreeMap<ShardId, Slot>,
    /// Requests for leases so far.
    requests: u64,
    /// Until when leaders may honour the automatic leases that were asked for, not counting the requests' time on the way.
    honoured_until: Duration,
    /// Set for good before an orderly stop.
    is_stopping: bool,
}

struct Slot {
    lease: Option<Lease>,
    /// The first request whose grant counts.
    since: u64,
    demand: Demand,
}

/// The reads of a shard that an automatic lease would serve.
#[derive(Default)]
struct Demand {
    reads: u32,
    /// When the count begins anew.
    until: Duration,
}

impl Demand {
    /// Counts a read, and answers whether a lease is to be asked for.
    fn note_read(&mut self, now: Duration) -> bool {
        if now >= self.until {
            *self = Self { reads: 0, until: now + DEMAND_TIME };
        }
        self.reads = self.reads.saturating_add(1);
        self.reads == READS_MIN
    }
}

/// One request for a lease.
#[derive(Clone, Copy)]
struct Request {
    number: u64,
    kind: ReadLeaseKind,
    holder: NodeId,
    /// The replica that is to be read.
    replica: NodeId,
}

impl State {
    fn slot(&mut self, shard: ShardId) -> &mut Slot {
        let since = self.requests + 1;
        self.slots.entry(shard).or_insert_with(|| Slot { lease: None, since, demand: Demand::default() })
    }

    /// Numbers a request for a lease on a shard.
    fn begin_request(&mut self, shard: ShardId) -> u64 {
        self.slot(shard);
        self.requests += 1;
        self.requests
    }

    fn accept(&mut self, shard: ShardId, request: u64, lease: Lease) {
        if let Some(slot) = self.slots.get_mut(&shard).filter(|slot| slot.since <= request) {
            (slot.lease, slot.since) = (Some(lease), request);
        }
    }
}

impl ReadLeases {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { state: Mutex::default(), clock, automatic_holder: AtomicU64::new(0) }
    }

    /// The declared lease on a shard.
    pub(crate) fn declared(&self, route: &Route) -> Option<Lease> {
        let lease = route.has_read_leases.then(|| self.held(route.shard))??;
        (lease.epoch == route.epoch && lease.kind == ReadLeaseKind::Declared).then_some(lease)
    }

    fn held(&self, shard: ShardId) -> Option<Lease> {
        let lease = self.state.lock().slots.get(&shard)?.lease?;
        ((self.clock)()? < lease.expiry).then_some(lease)
    }

    /// The near replica that may serve a snapshot which is taken already, and the index up to which it must have applied the log.
    /// Only a declared lease counts: within a region a query scans faster at the leader, which has the columns cached.
    pub fn replica(&self, route: &Route) -> Option<(NodeId, u64)> {
        self.declared(route).map(|lease| lease.replica)
    }

    /// The lease under which to read some rows of a shard. The read counts as demand for an automatic one.
    pub(crate) fn for_read(client: &Client, route: &Route) -> Option<Lease> {
        let (this, regions) = (client.read_leases(), client.regions());
        let holder = NodeId(this.automatic_holder.load(Ordering::Relaxed));
        // A write in another region would wait for a far revocation that no option has asked for.
        let is_far = regions.are_several() && !regions.is_home(route.node);
        if route.node == holder || is_far || !route.replicas.contains(&holder) {
            return this.declared(route);
        }
        let (now, mut state) = ((this.clock)()?, this.state.lock());
        let slot = state.slot(route.shard);
        let lease = slot.lease.filter(|lease| lease.epoch == route.epoch);
        if slot.demand.note_read(now) && !state.is_stopping {
            let (number, kind) = (state.begin_request(route.shard), ReadLeaseKind::Automatic);
            state.honoured_until = now + kind.time();
            drop(state);
            tokio::spawn(acquire(client.clone(), route.clone(), Request { number, kind, holder, replica: holder }));
        }
        lease.filter(|lease| now < lease.expiry)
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

    /// Asks in the background for every declared lease that is of use here, and forgets the shards that are no longer read.
    pub fn renew(client: &Client, holder: NodeId, takes_automatic: bool) {
        let this = client.read_leases();
        this.automatic_holder.store(if takes_automatic { holder.0 } else { 0 }, Ordering::Relaxed);
        let mut wanted = BTreeMap::new();
        if client.regions().are_several() {
            let map = client.ranges();
            let far = map.all().filter(|route| route.has_read_leases && !client.regions().is_home(route.node));
            wanted.extend(far.filter_map(|route| Some((route.shard, (route.clone(), client.near(route)?)))));
        }
        let (now, mut state) = ((this.clock)().unwrap_or_default(), this.state.lock());
        state.slots.retain(|shard, slot| wanted.contains_key(shard) || now < slot.demand.until + DEMAND_TIME);
        for (route, replica) in wanted.into_values() {
            let (number, kind) = (state.begin_request(route.shard), ReadLeaseKind::Declared);
            tokio::spawn(acquire(client.clone(), route, Request { number, kind, holder, replica }));
        }
    }

    /// Takes no automatic lease any more, and returns once the last one has expired. After that no write waits for this node.
    pub async fn stop(&self) {
        let honoured_until = {
            let mut state = self.state.lock();
            state.is_stopping = true;
            state.honoured_until
        };
        if let Some(left) = (self.clock)().and_then(|now| honoured_until.checked_sub(now)) {
            sleep(left).await;
        }
    }
}

async fn acquire(client: Client, route: Route, request: Request) {
    let (leases, held) = (client.read_leases(), held_time(request.kind));
    let Some(asked) = (leases.clock)() else { return };
    let lease = timeout(held, ask(&client, &route, request, asked + held)).await.ok().flatten();
    let mut state = leases.state.lock();
    match (lease, state.slots.get_mut(&route.shard)) {
        (Some(lease), _) => state.accept(route.shard, request.number, lease),
        (None, Some(slot)) => slot.demand = Demand { reads: READS_MIN, until: asked + REFUSAL_PAUSE },
        (None, None) => {}
    }
}

/// `None` if the shard is being written or has another leader, or the replica lags.
async fn ask(client: &Client, route: &Route, request: Request, expiry: Duration) -> Option<Lease> {
    let Request { kind, holder, replica, .. } = request;
    let body = match kind {
        ReadLeaseKind::Declared => request::Body::AcquireReadLease(holder.0),
        ReadLeaseKind::Automatic => request::Body::AcquireAutomaticReadLease(holder.0),
    };
    let answer = client.send(route, TxnId::default(), body).await;
    let answer =
        answer.inspect_err(|error| tracing::debug!(shard = %route.shard, %error, "could not get a read lease"));
    let Routed::Done(response::Body::HighWater(kv::HighWater { ts: ts @ 1.., index: index @ 1.. })) = answer.ok()?
    else {
        return None;
    };
    let lease = Lease { high_water: Timestamp(ts), replica: (replica, index), kind, epoch: route.epoch, expiry };
    // A near leader answers sooner than a replica that lags, so reads come only once a first one has been served.
    if kind == ReadLeaseKind::Automatic {
        let probe = request::Body::Get(kv::Get { keys: Vec::new(), read_ts: ts, deleted_since: 0 });
        client.read_at_replica(route, lease.replica, false, probe).await.ok()??;
    }
    Some(lease)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    const SHARD: ShardId = ShardId(7);
    const KIND: ReadLeaseKind = ReadLeaseKind::Declared;
    const LEASE: Lease = Lease {
        high_water: Timestamp(1),
        replica: (NodeId(1), 1),
        kind: KIND,
        epoch: Epoch(1),
        expiry: held_time(KIND),
    };

    #[test]
    fn a_grant_that_a_revocation_has_overtaken_does_not_count() {
        let leases = ReadLeases::new(Box::new(|| Some(Duration::ZERO)));
        let counts = |request| {
            leases.state.lock().accept(SHARD, request, LEASE);
            leases.held(SHARD).is_some()
        };
        let first = leases.state.lock().begin_request(SHARD);
        leases.give_up(SHARD);
        assert!(!counts(first));
        leases.state.lock().slot(SHARD);
        assert!(!counts(first), "nor once the shard is read again");
        let second = leases.state.lock().begin_request(SHARD);
        assert!(!counts(first) && counts(second));
    }

    #[test]
    fn a_lease_expires_while_the_machine_is_suspended() {
        let now = Arc::new(Mutex::new(Duration::ZERO));
        let clock = Arc::clone(&now);
        let leases = ReadLeases::new(Box::new(move || Some(*clock.lock())));
        let request = leases.state.lock().begin_request(SHARD);
        leases.state.lock().accept(SHARD, request, LEASE);
        assert!(leases.held(SHARD).is_some());
        *now.lock() = held_time(KIND);
        assert!(leases.held(SHARD).is_none());
    }

    #[test]
    fn only_frequent_reads_ask_for_a_lease_and_not_more_often_for_being_more() {
        let requests_in_a_second = |reads: u32| {
            let mut demand = Demand::default();
            (0..reads).filter(|read| demand.note_read(Duration::from_secs(1) / reads * *read)).count()
        };
        assert_eq!([50, 100, 100_000].map(requests_in_a_second), [0, 5, 5]);
    }
}
