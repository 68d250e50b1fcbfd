//! The workloads of the transaction layer, which all run in every seed.

use std::sync::{Arc, atomic::AtomicBool};

use bytes::Bytes;
use chaos::{
    check::{Violation, append, bank, register},
    history::{History, Operation, Outcome},
    workload::Isolation,
};
use rand::RngExt;
use tokio::{task::JoinHandle, time::Instant};

use crate::{
    Workloads,
    cluster::Cluster,
    workload::{
        self, Run,
        feed::Feed,
        insist,
        migrations::Migrations,
        storage::{Sharding, Storages},
    },
};

const ISOLATIONS: [Isolation; 3] = [Isolation::ReadCommitted, Isolation::RepeatableRead, Isolation::Serializable];

/// Clients that use `kv` as the SQL layer does.
pub struct KeyValueWorkloads {
    bank: Run<chaos::workload::bank::Action>,
    append: Run<append::Txn>,
    register: Run<(i64, register::Call)>,
    tables: Run<u32>,
    reclaim: Run<()>,
    storages: Arc<Storages>,
    migrations: Arc<Migrations>,
    feed: Arc<Feed>,
}

fn acknowledged<T>(history: &[Operation<T>]) -> usize {
    history.iter().filter(|operation| operation.outcome == Outcome::Ok).count()
}

pub(super) fn new_run<T>(cluster: &Arc<Cluster>, stop: &Arc<AtomicBool>, begun: Instant) -> Run<T> {
    let isolation = ISOLATIONS[cluster.random(|random| random.random_range(0..ISOLATIONS.len()))];
    Run {
        cluster: Arc::clone(cluster),
        history: History::new(begun),
        stop: Arc::clone(stop),
        isolation,
        pause_max_ms: workload::PAUSE_MAX_MS,
    }
}

impl Workloads for KeyValueWorkloads {
    const DAMAGES: bool = true;
    const STACK_BYTES: usize = 2 << 20;

    async fn prepare(cluster: &Arc<Cluster>, stop: Arc<AtomicBool>) -> Self {
        let sharding = if cluster.random(RngExt::random) { Sharding::Range } else { Sharding::Hash };
        let cut = |client: kv::Client| async move { client.split_at(&workload::cuts(sharding)).await };
        insist(cluster, "cut shards", 1, cut).await;
        let (begun, storages) = (Instant::now(), Arc::default());
        let workloads = Self {
            bank: new_run(cluster, &stop, begun),
            append: new_run(cluster, &stop, begun),
            register: new_run(cluster, &stop, begun),
            tables: new_run(cluster, &stop, begun),
            reclaim: new_run(cluster, &stop, begun),
            migrations: Migrations::prepare(new_run(cluster, &stop, begun), Arc::clone(&storages), sharding).await,
            feed: Feed::prepare(new_run(cluster, &stop, begun)).await,
            storages,
        };
        workload::bank::prepare(&workloads.bank).await;
        workloads
    }

    fn cuts(&self) -> Vec<Bytes> {
        workload::extra_cuts()
    }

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
        check_histories((&self.bank, &books), &self.append, &self.register)
    }
}

/// Notes what is wrong with them, and counts the operations as [`Workloads::check`] does.
pub(super) fn check_histories(
    (bank, books): (&Run<chaos::workload::bank::Action>, &[chaos::workload::bank::Books]),
    append: &Run<append::Txn>,
    register: &Run<(i64, register::Call)>,
) -> (usize, usize) {
    let note = |workload: &str, found: Vec<Violation>| {
        found.into_iter().for_each(|violation| bank.cluster.violation(format!("{workload}: {violation}")));
    };
    let (transfers, lists) = (bank.history.take(), append.history.take());
    let registers = register.history.take();
    note("bank", bank::check(&transfers, books));
    note("append", append::check(&lists, append.isolation));
    note("register", register::check(&registers));
    let counts = [acknowledged(&transfers), acknowledged(&lists), acknowledged(&registers)];
    (counts.iter().sum(), transfers.len() + lists.len() + registers.len())
}
