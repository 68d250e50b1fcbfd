//! The simulated cluster: machines, their network, and what has gone wrong so far.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use node::FIRST_NODE;
use parking_lot::Mutex;
use proto::{
    meta::Node as NodeRecord,
    rpc::{JoinRequest, Joined, join_answer::Outcome},
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use crate::{
    clock::Clocks,
    machine::{Ended, Machine, Session},
    network::Network,
    repair::DAMAGED_MAX,
    trace::Trace,
};

/// Time between looks at something that is waited for.
const LOOK: Duration = Duration::from_millis(50);
/// Longest time anything that is waited for takes, by the simulated clock.
const PATIENCE: Duration = Duration::from_secs(90);

/// The machines of a cluster.
#[derive(Clone, Copy, Debug)]
pub struct Layout {
    pub(crate) machines: u64,
    /// Whether those beyond three are further volumes of the others.
    pub(crate) has_further_volumes: bool,
    pub(crate) spread: Spread,
}

/// Where machines are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Spread {
    Together,
    /// In so many zones, which are no farther from each other than their machines are.
    Zones(u64),
    Regions,
}

/// A cluster.
pub struct Cluster {
    pub(crate) network: Network,
    pub(crate) trace: Trace,
    pub(crate) has_regions: bool,
    seed: u64,
    /// Among them those that were replaced, and spare ones for successors.
    machines: BTreeMap<u64, Machine>,
    /// The others.
    members: Mutex<BTreeSet<u64>>,
    random: Mutex<StdRng>,
    violations: Mutex<Vec<String>>,
    _directory: TempDir,
}

impl Cluster {
    /// Machines that never ran, numbered from 1.
    pub(crate) fn new(layout: Layout, seed: u64) -> Arc<Self> {
        let (count, has_regions) = (layout.machines, layout.spread == Spread::Regions);
        let begun = Instant::now();
        let mut random = StdRng::seed_from_u64(seed);
        let trace = Trace::new(begun);
        let network = Network::new(random.random(), has_regions, trace.clone());
        let directory = tempfile::tempdir().expect("a directory for snapshots");
        let mut machine = |id: u64| {
            // Rates may differ by less than a tenth.
            let clocks = Clocks::new(begun, random.random_range(975..1025), random.random_range(-2000..2000));
            let directory = directory.path().join(id.to_string());
            let volume_of = if layout.has_further_volumes { id.saturating_sub(3) } else { 0 };
            let locality = match layout.spread {
                Spread::Together => String::new(),
                Spread::Zones(zones) => format!("zone=z{}", id % zones),
                Spread::Regions => crate::regions::locality(id),
            };
            (id, Machine::new(id, (volume_of, locality), clocks, network.clone(), directory))
        };
        let machines = (1..=count + DAMAGED_MAX).map(&mut machine).collect();
        let members = Mutex::new((1..=count).collect());
        let (random, violations) = (Mutex::new(random), Mutex::default());
        Arc::new(Self {
            network,
            trace,
            has_regions,
            seed,
            machines,
            members,
            random,
            violations,
            _directory: directory,
        })
    }

    /// What determines the simulation.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Draws from the seed's generator.
    pub fn random<T>(&self, choose: impl FnOnce(&mut StdRng) -> T) -> T {
        choose(&mut self.random.lock())
    }

    /// Adds a line to the trace.
    pub fn note(&self, event: std::fmt::Arguments<'_>) {
        self.trace.note(event);
    }

    /// Notes that a promise was broken.
    pub fn violation(&self, what: String) {
        self.trace.note(format_args!("VIOLATION {what}"));
        self.violations.lock().push(what);
    }

    pub(crate) fn violations(&self) -> Vec<String> {
        self.violations.lock().clone()
    }

    pub(crate) fn machine(&self, id: u64) -> &Machine {
        &self.machines[&id]
    }

    /// The volumes that belong to the cluster now.
    pub fn ids(&self) -> Vec<u64> {
        self.members.lock().iter().copied().collect()
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &Machine> {
        self.ids().into_iter().map(|id| self.machine(id))
    }

    /// Whether a volume has been given up.
    pub(crate) fn has_replaced(&self) -> bool {
        let members = self.members.lock();
        members.last().is_some_and(|last| *last > members.len() as u64)
    }

    /// Gives a damaged volume up, and starts its successor.
    pub(crate) fn replace(self: &Arc<Self>, damaged: u64, successor: NodeRecord) {
        let id = successor.id;
        self.trace.note(format_args!("volume {damaged} is replaced by {id}"));
        self.crash(damaged);
        self.machine(id).succeed(self.machine(damaged), successor);
        self.members.lock().remove(&damaged);
        self.members.lock().insert(id);
        self.start(id);
    }

    /// Starts a machine's process.
    pub(crate) fn start(self: &Arc<Self>, id: u64) {
        let slow = self.random(|random| random.random_ratio(1, 10));
        let round = Duration::from_micros(
            self.random(|random| random.random_range(if slow { 20_000..80_000 } else { 200..2000 })),
        );
        let seed = self.random(RngExt::random);
        self.trace.note(format_args!("node {id} starts, its syncs take {round:?}"));
        let cluster = Arc::downgrade(self);
        self.machine(id).start(seed, round, move |ended| {
            let Some(cluster) = cluster.upgrade() else { return };
            let is_damaged = cluster.machine(id).engine().damage().is_some();
            match ended {
                // Its scrubber goes on reporting.
                Ended::Failed(error) if is_damaged && error.sqlstate() == "XX001" => {}
                Ended::Start(_) if is_damaged => {}
                // A torn sync, which was asked for.
                Ended::Log(_) | Ended::Failed(_) if cluster.machine(id).has_lost_power() => {}
                Ended::Log(error) | Ended::Failed(error) => cluster.violation(format!("node {id} ended: {error}")),
                Ended::Start(error) => cluster.violation(format!("node {id} did not start: {error}")),
            }
        });
    }

    /// Crashes a machine.
    pub(crate) fn crash(&self, id: u64) {
        self.trace.note(format_args!("node {id} crashes"));
        let share = self.random(|random| random.random_range(0..=4));
        self.machine(id).crash(|unflushed| unflushed * share / 4);
    }

    /// Founds the cluster and lets the other machines join.
    pub(crate) async fn form(self: &Arc<Self>) {
        for id in self.ids() {
            let mut identity = proto_identity();
            if id != FIRST_NODE {
                let joined = self.join(id).await;
                identity.meta_members = joined.meta_members;
                let members = joined.members.into_iter().map(|member| member.id);
                identity.known = members.filter(|member| *member != id).collect();
            }
            *self.machine(id).identity.lock() = identity;
            self.start(id);
            self.until("the node has started", || self.machine(id).layers().is_some()).await;
        }
    }

    async fn join(&self, id: u64) -> Joined {
        let node = Some(proto::meta::Node { id: 0, ..self.machine(id).record() });
        let request = JoinRequest { node, version_max: proto::ClusterVersion::NEWEST.0, ..JoinRequest::default() };
        let answer = self.network.call((id, 0), FIRST_NODE, "join", move |hub| hub.join(request)).await;
        match answer.ok().and_then(|answer| answer.outcome) {
            Some(Outcome::Joined(joined)) if joined.node == id => joined,
            other => panic!("node {id} is let in, but {other:?}"),
        }
    }

    /// A client of a node, if that runs.
    pub fn session_at(&self, id: u64) -> Option<Session> {
        self.machine(id).session()
    }

    /// A client of one of the running nodes, by chance; waits until there is one.
    pub async fn session(&self, random: &mut StdRng) -> (u64, Session) {
        loop {
            let ids = self.ids();
            let id = ids[random.random_range(0..ids.len())];
            if let Some(session) = self.machine(id).session() {
                return (id, session);
            }
            sleep(LOOK).await;
        }
    }

    /// Waits for something that must come true.
    pub async fn until(&self, what: &str, done: impl Fn() -> bool) {
        self.within(PATIENCE, what, done).await;
    }

    /// Waits for something that must come true within some time.
    pub(crate) async fn within(&self, limit: Duration, what: &str, done: impl Fn() -> bool) {
        let begun = Instant::now();
        while !done() {
            if begun.elapsed() > limit {
                return self.violation(format!("not within {} s: {what}", limit.as_secs()));
            }
            sleep(LOOK).await;
        }
    }
}

fn proto_identity() -> crate::endpoint::Identity {
    let cluster_id = "simulated".to_owned();
    crate::endpoint::Identity { cluster_id, meta_members: vec![FIRST_NODE], ..Default::default() }
}
