//! A simulation from beginning to end.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::future::join_all;
use meta::placement::SHARD_MAX_BYTES;
use proto::meta::Setting;
use rand::RngExt;
use tokio::{runtime::Runtime, task::JoinHandle, time::sleep};

use crate::{
    check,
    cluster::{Cluster, Layout, Spread},
    faults,
    machine::Machine,
    panics, random, repair,
    system_time::Simulated,
    workload::insist,
};

/// Seeds below this have three nodes, which take less time. With more of them replicas move.
const SEEDS_OF_THREE: u64 = 1000;

/// The clients of a simulation.
pub trait Workloads: Sized {
    /// Whether volumes are also damaged and repaired. The check of a repair has to know which keys are never reclaimed.
    const DAMAGES: bool;
    /// Whether the machines are in three regions.
    const REGIONS: bool = false;
    /// Whether they do all their work in [`Self::check`], on three nodes, and strike faults themselves.
    const IS_SCRIPTED: bool = false;
    /// The stack that they need.
    const STACK_BYTES: usize;

    /// The machines that a seed has.
    fn layout(seed: u64) -> Layout {
        let machines = if seed < SEEDS_OF_THREE || Self::IS_SCRIPTED { 3 } else { 3 + seed % 3 };
        let spread = if Self::REGIONS { Spread::Regions } else { Spread::Together };
        Layout { machines, has_further_volumes: seed.is_multiple_of(2), spread }
    }

    /// Sets up their data while nothing goes wrong. Clients end once `stop` is set.
    fn prepare(cluster: &Arc<Cluster>, stop: Arc<AtomicBool>) -> impl Future<Output = Self>;

    /// Keys at which shards may be cut meanwhile.
    fn cuts(&self) -> Vec<Bytes>;

    /// Starts the clients.
    fn start(&self) -> Vec<JoinHandle<()>>;

    /// Checks what needs working clients and no other fault than its own.
    fn before_faults(&self, _cluster: &Arc<Cluster>) -> impl Future<Output = ()> {
        async {}
    }

    /// Notes what is wrong once they have ended. Answers how many operations were acknowledged, and how many there were.
    fn check(&self, cluster: &Arc<Cluster>) -> impl Future<Output = (usize, usize)>;
}

/// What came of a simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Report {
    /// What happened, line by line.
    pub(crate) trace: Vec<String>,
    /// Promises that were broken.
    pub(crate) violations: Vec<String>,
    /// Operations that were acknowledged, and all that there were.
    pub(crate) operations: (usize, usize),
}

/// Simulates a cluster. Everything that happens depends on the seed.
pub(crate) fn simulate<W: Workloads>(seed: u64, runtime: fn() -> Runtime) -> Report {
    panics::watch();
    let work = move || {
        random::seed(seed);
        runtime().block_on(Box::pin(run::<W>(seed)))
    };
    // A thread of its own has no randomness yet.
    let thread = std::thread::Builder::new().name(format!("seed-{seed}")).stack_size(W::STACK_BYTES).spawn(work);
    match thread.expect("a thread starts").join() {
        Ok(report) => report,
        Err(panic) => std::panic::resume_unwind(panic),
    }
}

async fn run<W: Workloads>(seed: u64) -> Report {
    let cluster = Cluster::new(W::layout(seed), seed);
    // Not before: the names of temporary files are seeded by the clock, and those of two processes would collide.
    let _time = Simulated::begin();
    let chance = |times, of| cluster.random(|random| random.random_ratio(times, of));
    cluster.form().await;
    if W::IS_SCRIPTED {
        cluster.until("every shard has its replicas", || is_replicated(&cluster)).await;
        let operations = Box::pin(W::prepare(&cluster, Arc::default()).await.check(&cluster)).await;
        check::quiet(&cluster).await;
        return report(&cluster, operations);
    }
    let has_tiny_shards = chance(1, 3);
    if has_tiny_shards {
        let small = |client: kv::Client| async move {
            let setting = Setting { name: SHARD_MAX_BYTES.to_owned(), value: Some("1".to_owned()) };
            client.meta().cluster().put_setting(setting).await
        };
        insist(&cluster, "have shards split by themselves", 1, small).await;
    }
    let stop = Arc::default();
    let workloads = Box::pin(W::prepare(&cluster, Arc::clone(&stop))).await;
    let is_redundant = chance(3, 4);
    if is_redundant {
        cluster.until("every shard has its replicas", || is_replicated(&cluster)).await;
    }
    let (replicas, clients) = (check::replicas(&cluster), workloads.start());
    Box::pin(workloads.before_faults(&cluster)).await;
    let rounds = cluster.random(|random| random.random_range(1..=3));
    let damages = W::DAMAGES && is_redundant && chance(1, 3);
    join_all(faults::start(&cluster, rounds, damages, workloads.cuts())).await;
    heal(&cluster, is_redundant).await;
    // Whoever waits for something that was lost has time to find out.
    sleep(Duration::from_secs(2)).await;
    stop.store(true, Ordering::Relaxed);
    join_all(clients).await;
    repair::finish(&cluster).await;
    cluster.until("every node has started", || cluster.members().all(|machine| machine.layers().is_some())).await;
    // In the time that this takes, tiny shards would multiply until each row has one.
    if seed % 16 == 1 && !has_tiny_shards {
        check::map_is_corrected(&cluster).await;
    }
    let operations = Box::pin(workloads.check(&cluster)).await;
    check::quiet(&cluster).await;
    check::remembered(&cluster, &replicas);
    check::voters_stay(&cluster).await;
    report(&cluster, operations)
}

fn report(cluster: &Cluster, operations: (usize, usize)) -> Report {
    panics::take().into_iter().for_each(|panic| cluster.violation(panic));
    Report { violations: cluster.violations(), operations, trace: cluster.trace.take() }
}

/// Lets nothing go wrong any more. A volume that has failed stays offline, unless it may hold the only replica of a shard.
async fn heal(cluster: &Arc<Cluster>, is_redundant: bool) {
    cluster.trace.note(format_args!("everything is mended"));
    cluster.network.mend();
    cluster.network.behave();
    for id in cluster.ids() {
        cluster.machine(id).disarm();
        if !is_redundant && cluster.machine(id).is_offline() {
            cluster.crash(id);
        }
        if !cluster.machine(id).runs() {
            cluster.start(id);
        }
    }
    let has_started = |machine: &Machine| machine.layers().is_some() || machine.engine().damage().is_some();
    cluster.until("every sound node has started", || cluster.members().all(has_started)).await;
}

/// Whether the meta group and every shard have three replicas, as its leader knows them.
fn is_replicated(cluster: &Cluster) -> bool {
    let Some(layers) = cluster.machine(1).layers() else { return false };
    let running = cluster.members().filter_map(|machine| machine.layers());
    let ranges: Vec<_> = running.flat_map(|layers| layers.node().descriptors()).collect();
    let has_all = |shard: u64| ranges.iter().any(|range| range.shard == shard && range.replicas.len() >= 3);
    let has_meta = |machine: &Machine| machine.layers()?.meta().local().filter(|meta| meta.members().len() >= 3);
    cluster.members().filter_map(has_meta).count() >= 3
        && layers.client().ranges().all().all(|route| has_all(route.shard.0))
}
