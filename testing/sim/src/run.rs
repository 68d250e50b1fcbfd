//! A simulation from beginning to end.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use chaos::{
    check::{Violation, append, bank, register},
    history::{History, Operation, Outcome},
    workload::Isolation,
};
use futures::future::join_all;
use meta::placement::SHARD_MAX_BYTES;
use proto::meta::Setting;
use rand::{Rng, SeedableRng, rngs::StdRng};
use tokio::{
    runtime::Runtime,
    task::JoinHandle,
    time::{Instant, sleep},
};

use crate::{check, cluster::Cluster, faults, machine::Machine, panics, random, repair, workload};
use workload::{
    Run,
    feed::Feed,
    insist,
    migrations::Migrations,
    storage::{Sharding, Storages},
};

/// Seeds below this have three nodes, which take less time. With more of them replicas move.
const SEEDS_OF_THREE: u64 = 1000;

/// What came of a simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// What happened, line by line.
    pub trace: Vec<String>,
    /// Promises that were broken.
    pub violations: Vec<String>,
    /// Operations that were acknowledged, and all that there were.
    pub operations: (usize, usize),
}

/// Simulates a cluster. Everything that happens depends on the seed. The runtime has one thread and a paused clock, which
/// tokio has for tests only.
pub fn simulate(seed: u64, runtime: impl FnOnce() -> Runtime + Send + 'static) -> Report {
    panics::watch();
    let work = move || {
        random::seed(seed);
        runtime().block_on(Simulation::new(seed).run())
    };
    // A thread of its own has no randomness yet.
    let thread = std::thread::Builder::new().name(format!("seed-{seed}")).spawn(work);
    match thread.expect("a thread starts").join() {
        Ok(report) => report,
        Err(panic) => std::panic::resume_unwind(panic),
    }
}

struct Simulation {
    seed: u64,
    random: StdRng,
}

/// The workloads of a simulation.
struct Workloads {
    bank: Run<chaos::workload::bank::Action>,
    append: Run<append::Txn>,
    register: Run<(i64, register::Call)>,
    tables: Run<u32>,
    reclaim: Run<()>,
    storages: Arc<Storages>,
    migrations: Arc<Migrations>,
    feed: Arc<Feed>,
}

impl Simulation {
    fn new(seed: u64) -> Self {
        Self { seed, random: StdRng::seed_from_u64(seed) }
    }

    fn isolation(&mut self) -> Isolation {
        [Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable][self.random.random_range(0..3)]
    }

    async fn run(mut self) -> Report {
        let count = if self.seed < SEEDS_OF_THREE { 3 } else { self.random.random_range(3..=5) };
        let cluster = Cluster::new(count, self.seed);
        cluster.form().await;
        let sharding = if self.random.random() { Sharding::Range } else { Sharding::Hash };
        let cut = |client: kv::Client| async move { client.split_at(&workload::cuts(sharding)).await };
        insist(&cluster, "cut shards", 1, cut).await;
        if self.random.random_ratio(1, 3) {
            let small = |client: kv::Client| async move {
                let setting = Setting { name: SHARD_MAX_BYTES.to_owned(), value: Some("1".to_owned()) };
                client.meta().cluster().put_setting(setting).await
            };
            insist(&cluster, "have shards split by themselves", 1, small).await;
        }
        let workloads = self.workloads(&cluster, sharding).await;
        workload::bank::prepare(&workloads.bank).await;
        let is_redundant = self.random.random_ratio(3, 4);
        if is_redundant {
            cluster.until("every shard has its replicas", || is_replicated(&cluster)).await;
        }
        let (replicas, clients) = (check::replicas(&cluster), workloads.start());
        let rounds = self.random.random_range(1..=3);
        let damages = is_redundant && self.random.random_ratio(1, 3);
        join_all(faults::start(&cluster, rounds, damages)).await;
        heal(&cluster, is_redundant).await;
        // Whoever waits for something that was lost has time to find out.
        sleep(Duration::from_secs(2)).await;
        workloads.bank.stop.store(true, Ordering::Relaxed);
        join_all(clients).await;
        repair::finish(&cluster).await;
        cluster.until("every node has started", || cluster.members().all(|machine| machine.layers().is_some())).await;
        let operations = workloads.check(&cluster).await;
        check::quiet(&cluster).await;
        check::remembered(&cluster, &replicas);
        check::voters_stay(&cluster).await;
        panics::take().into_iter().for_each(|panic| cluster.violation(panic));
        Report { violations: cluster.violations(), operations, trace: cluster.trace.take() }
    }

    async fn workloads(&mut self, cluster: &Arc<Cluster>, sharding: Sharding) -> Workloads {
        let stop = Arc::default();
        let begun = Instant::now();
        macro_rules! run {
            () => {
                Run {
                    cluster: Arc::clone(cluster),
                    history: History::new(begun),
                    stop: Arc::clone(&stop),
                    isolation: self.isolation(),
                }
            };
        }
        let storages = Arc::default();
        Workloads {
            bank: run!(),
            append: run!(),
            register: run!(),
            tables: run!(),
            reclaim: run!(),
            migrations: Migrations::prepare(run!(), Arc::clone(&storages), sharding).await,
            feed: Feed::prepare(run!()).await,
            storages,
        }
    }
}

fn acknowledged<T>(history: &[Operation<T>]) -> usize {
    history.iter().filter(|operation| operation.outcome == Outcome::Ok).count()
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

impl Workloads {
    fn start(&self) -> Vec<JoinHandle<()>> {
        let mut tasks = workload::bank::start(&self.bank, 2, 1);
        tasks.extend(workload::append::start(&self.append, 3));
        tasks.extend(workload::register::start(&self.register, 2));
        tasks.push(workload::tables::start(&self.tables, &self.storages));
        tasks.extend(self.migrations.start());
        tasks.push(workload::storage::start(&self.reclaim, &self.storages));
        tasks.extend(self.feed.start());
        tasks
    }

    /// Looks at everything at every node, and checks the histories.
    async fn check(&self, cluster: &Arc<Cluster>) -> (usize, usize) {
        // From here on no loader whose outcome is unknown can commit.
        workload::storage::reclaim_all(&self.reclaim, &self.storages).await;
        let (mut books, made) = (Vec::new(), self.tables.history.take());
        for (client, node) in cluster.ids().into_iter().enumerate() {
            books.push(workload::bank::audit(&self.bank, node).await);
            workload::append::audit(&self.append, node, 100 + client).await;
            workload::register::audit(&self.register, node, 100 + client).await;
            let mut in_use = workload::tables::audit(&self.tables, node).await;
            let wrong = workload::tables::check(&made, &in_use);
            wrong.into_iter().for_each(|found| cluster.violation(format!("tables: {found}")));
            in_use.extend(self.migrations.audit(node).await);
            workload::storage::audit(&self.reclaim, node, &in_use).await;
        }
        self.feed.audit(cluster.ids()[0]).await;
        let note = |workload: &str, found: Vec<Violation>| {
            found.into_iter().for_each(|violation| cluster.violation(format!("{workload}: {violation}")));
        };
        let (transfers, lists) = (self.bank.history.take(), self.append.history.take());
        let registers = self.register.history.take();
        note("bank", bank::check(&transfers, &books));
        note("append", append::check(&lists, self.append.isolation));
        note("register", register::check(&registers));
        let counts = [acknowledged(&transfers), acknowledged(&lists), acknowledged(&registers)];
        (counts.iter().sum(), transfers.len() + lists.len() + registers.len())
    }
}
