//! The workloads of a cluster in three regions. Writes are rare enough for read leases to be granted between them.

use std::{
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use bytes::Bytes;
use chaos::check::{append, register};
use kv::{Client, TxnOptions};
use proto::{
    kv::ReadLeaseKind,
    meta::{PlacementRule, PutReplication, SURVIVAL_GOAL, Setting},
};
use rand::RngExt;
use tokio::{task::JoinHandle, time::Instant};

use super::all::{check_histories, new_run};
use crate::{
    Workloads,
    cluster::Cluster,
    regions,
    workload::{self, Run, insist, key},
};

const PAUSE_MAX_MS: u64 = 1500;
/// How soon after the loss of a region the others must write again.
const RESUMPTION_MAX: Duration = Duration::from_secs(10);
/// How soon a leased shard must be written after a split or a transfer of its lead: sooner than a lease can expire.
const HANDOVER_MAX: Duration = ReadLeaseKind::Declared.time().saturating_sub(Duration::from_millis(500));

/// Clients that read under read leases and at local snapshots.
pub struct RegionalWorkloads {
    bank: Run<chaos::workload::bank::Action>,
    append: Run<append::Txn>,
    register: Run<(i64, register::Call)>,
}

fn slow_run<T>(cluster: &Arc<Cluster>, stop: &Arc<AtomicBool>, begun: Instant) -> Run<T> {
    Run { pause_max_ms: PAUSE_MAX_MS, ..new_run(cluster, stop, begun) }
}

/// Keys that no client uses, in the first shard and in a leased one.
fn probes() -> [Bytes; 2] {
    [workload::bank::TABLE - 1, workload::register::TABLE].map(|table| key(table, &[255; 8]))
}

async fn place(cluster: &Cluster, table: u32, rule: PlacementRule) {
    let put =
        &PutReplication { start: key(table, &[]), end: key(table + 1, &[]), replication_factor: 0, rule: Some(rule) };
    let work = |client: Client| async move {
        client.split_at(&[put.start.clone(), put.end.clone()]).await?;
        client.meta().cluster().put_replication(put.clone()).await
    };
    insist(cluster, "place a table", 1, work).await;
}

async fn write(cluster: &Cluster, what: &str, node: u64, keys: &[Bytes]) {
    let work = |client: Client| async move {
        let mut txn = client.begin(TxnOptions::default());
        workload::lock_rows(&mut txn, keys).await?;
        keys.iter().for_each(|key| txn.put(key.clone(), Bytes::new()));
        txn.commit().await
    };
    insist(cluster, what, node, work).await;
}

async fn await_lease(cluster: &Cluster, keys: &[Bytes]) {
    let holds_lease =
        |client: Client| keys.iter().any(|key| client.read_leases().replica(client.ranges().route(key)).is_some());
    let sessions = || cluster.ids().into_iter().filter_map(|id| cluster.session_at(id));
    cluster.until("a read lease is granted", || sessions().any(|session| holds_lease(session.client))).await;
}

/// Splits a leased shard and moves the lead of its new part between the regions that were not cut off.
/// Neither new leader may wait for leases.
async fn check_handovers(cluster: &Cluster, survivors: &[u64]) {
    let ([_, probe], node) = (&probes(), survivors[0]);
    let keys = std::slice::from_ref(probe);
    let write_soon_after = |what: &'static str| async move {
        let begun = Instant::now();
        write(cluster, "write a leased shard", node, keys).await;
        cluster.note(format_args!("a leased shard is written {} ms after {what}", begun.elapsed().as_millis()));
        if begun.elapsed() > HANDOVER_MAX {
            cluster.violation(format!("a leased shard was written only {:?} after {what}", begun.elapsed()));
        }
    };
    insist(cluster, "split a leased shard", node, |client| async move { client.split_at(keys).await }).await;
    write_soon_after("a split").await;

    await_lease(cluster, keys).await;
    let transfer = |client: Client| async move {
        let route = client.ranges().route(probe).clone();
        let leader = client.shard_at_leader(route.shard).await?.leader_node;
        let is_survivor = |voter: u64| survivors.iter().any(|survivor| regions::of(*survivor) == regions::of(voter));
        let successor = route.replicas.iter().find(|voter| voter.0 != leader && is_survivor(voter.0));
        client.place_leader(route.shard, *successor.expect("a majority of the voters has survived")).await
    };
    insist(cluster, "move the lead of a leased shard", node, transfer).await;
    write_soon_after("a transfer of its lead").await;
}

impl Workloads for RegionalWorkloads {
    const DAMAGES: bool = false;
    const REGIONS: bool = true;
    const STACK_BYTES: usize = 2 << 20;

    async fn prepare(cluster: &Arc<Cluster>, stop: Arc<AtomicBool>) -> Self {
        let set_up = |client: Client| async move {
            client.split_at(&[workload::bank::cuts(), workload::register::cuts()].concat()).await?;
            client
                .meta()
                .cluster()
                .put_setting(Setting { name: SURVIVAL_GOAL.to_owned(), value: Some("region".to_owned()) })
                .await
        };
        insist(cluster, "ask to survive a region", 1, set_up).await;
        let leased = PlacementRule { read_leases: true, ..PlacementRule::default() };
        let mut accounts = PlacementRule {
            leader_in: regions::locality(2),
            read_leases: cluster.random(RngExt::random),
            ..leased.clone()
        };
        if cluster.members().filter(|machine| machine.record().volume_of == 0).count() > 3 {
            accounts.replicas_in = [1, 2].map(regions::locality).join("|");
            (accounts.read_replicas_in, accounts.survival_goal) = (regions::locality(3), "node".to_owned());
        }
        place(cluster, workload::bank::TABLE, accounts).await;
        place(cluster, workload::append::TABLE, leased.clone()).await;
        place(cluster, workload::register::TABLE, leased).await;
        let begun = Instant::now();
        let workloads = Self {
            bank: slow_run(cluster, &stop, begun),
            append: slow_run(cluster, &stop, begun),
            register: slow_run(cluster, &stop, begun),
        };
        workload::bank::prepare(&workloads.bank).await;
        cluster
            .until("the probes survive a region", || probes().iter().all(|key| regions::survives(cluster, key)))
            .await;
        workloads
    }

    fn cuts(&self) -> Vec<Bytes> {
        workload::extra_cuts()
    }

    fn start(&self) -> Vec<JoinHandle<()>> {
        let mut tasks = workload::bank::start(&self.bank, 1, 3);
        tasks.extend(workload::append::start(&self.append, 2));
        tasks.extend(workload::register::start_with_pairs(&self.register));
        tasks
    }

    async fn before_faults(&self, cluster: &Arc<Cluster>) {
        await_lease(cluster, &probes()).await;
        let (survivors, begun) = (regions::cut_off(cluster), Instant::now());
        for &node in &survivors {
            write(cluster, "write without a region", node, &probes()).await;
            if begun.elapsed() > RESUMPTION_MAX {
                cluster.violation(format!("node {node} wrote only {:?} after the loss of a region", begun.elapsed()));
            }
        }
        cluster.note(format_args!("writes have resumed after {} ms", begun.elapsed().as_millis()));
        cluster.network.mend();
        // Not earlier: a request that looks for the new leader in the lost region would wait about as long as for a lease.
        check_handovers(cluster, &survivors).await;
    }

    async fn check(&self, cluster: &Arc<Cluster>) -> (usize, usize) {
        let mut books = Vec::new();
        for (client, node) in cluster.ids().into_iter().enumerate() {
            books.push(workload::bank::audit(&self.bank, node).await);
            workload::append::audit(&self.append, node, 100 + client).await;
            workload::register::audit(&self.register, node, 100 + client).await;
        }
        check_histories((&self.bank, &books), &self.append, &self.register)
    }
}
