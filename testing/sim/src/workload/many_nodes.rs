//! A cluster that is large enough for its timestamps to go through relays.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use bytes::Bytes;
use chaos::check::{append, register};
use futures::future::join_all;
use meta::{HEARTBEAT_MS, RELAY_FAN_IN};
use parking_lot::Mutex;
use proto::Timestamp;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep},
};

use super::all::{check_histories, new_run};
use crate::{
    Workloads,
    cluster::{Cluster, Layout, Spread},
    workload::{self, Run, insist},
};

/// Seeds from this one on have a hundred nodes.
const SEEDS_OF_A_HUNDRED: u64 = 1000;
const ZONES: u64 = 3;
/// The timestamps that each node asks for in a row, while all others do.
const TIMESTAMPS: u32 = 50;
/// After so long every node has heard of all others, and passes no relay over that was slow to start.
const SETTLING_TIME: Duration = Duration::from_millis(8 * HEARTBEAT_MS);

/// Clients on twelve nodes or a hundred, in three zones.
pub struct ManyNodesWorkloads {
    bank: Run<chaos::workload::bank::Action>,
    append: Run<append::Txn>,
    register: Run<(i64, register::Call)>,
}

/// Has every running node take timestamps at once. Each must be unique, and above all that were answered before it was asked for.
async fn take_timestamps(cluster: &Cluster) -> Duration {
    let (taken, begun) = (&Mutex::new(BTreeSet::<Timestamp>::new()), Instant::now());
    let take = |node: u64| async move {
        let Some(session) = cluster.session_at(node) else { return };
        for _ in 0..TIMESTAMPS {
            let before = taken.lock().last().copied();
            match session.client.timestamp().await {
                Ok(timestamp) if Some(timestamp) > before && taken.lock().insert(timestamp) => {}
                answer => cluster.violation(format!("node {node} has got {answer:?} after {before:?}")),
            }
        }
    };
    join_all(cluster.ids().into_iter().map(take)).await;
    begun.elapsed()
}

/// The oracle is asked by one node of each zone and its own children, and no relay by more than its fan-in.
async fn check_relays(cluster: &Arc<Cluster>) {
    sleep(SETTLING_TIME).await;
    cluster.network.take_timestamp_requests();
    let took = take_timestamps(cluster).await;
    let requests = cluster.network.take_timestamp_requests();
    let leads_meta = |node: u64| cluster.machine(node).layers().is_some_and(|layers| layers.leads_meta());
    for (&node, senders) in &requests {
        let (count, sum) = (senders.len(), senders.values().sum::<u64>());
        cluster
            .note(format_args!("in {took:?}, node {node} has had {sum} requests for timestamps from {count} others"));
        if count > RELAY_FAN_IN + if leads_meta(node) { ZONES as usize } else { 0 } {
            cluster.violation(format!("{count} nodes ask node {node} for timestamps"));
        }
    }
    let Some(&relay) = requests.keys().find(|node| !leads_meta(**node)) else {
        return cluster.violation("no node is a relay".to_owned());
    };
    cluster.crash(relay);
    take_timestamps(cluster).await;
    cluster.start(relay);
}

impl Workloads for ManyNodesWorkloads {
    const DAMAGES: bool = false;
    const STACK_BYTES: usize = 2 << 20;

    fn layout(seed: u64) -> Layout {
        let machines = if seed < SEEDS_OF_A_HUNDRED { 12 } else { 100 };
        Layout { machines, has_further_volumes: false, spread: Spread::Zones(ZONES) }
    }

    async fn prepare(cluster: &Arc<Cluster>, stop: Arc<AtomicBool>) -> Self {
        let cuts = &[workload::bank::cuts(), workload::append::cuts(), workload::register::cuts()].concat();
        insist(cluster, "cut shards", 1, |client| async move { client.split_at(cuts).await }).await;
        let begun = Instant::now();
        let workloads = Self {
            bank: new_run(cluster, &stop, begun),
            append: new_run(cluster, &stop, begun),
            register: new_run(cluster, &stop, begun),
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
        tasks.extend(workload::register::start_with_pairs(&self.register));
        tasks
    }

    async fn before_faults(&self, cluster: &Arc<Cluster>) {
        let is_replicated =
            || cluster.session_at(1).is_some_and(|at| at.client.ranges().all().all(|route| route.replicas.len() >= 3));
        cluster.until("the shards outlive a relay", is_replicated).await;
        check_relays(cluster).await;
    }

    async fn check(&self, cluster: &Arc<Cluster>) -> (usize, usize) {
        let mut books = Vec::new();
        // The last ones are farthest from the oracle.
        for (client, node) in cluster.ids().into_iter().rev().take(ZONES as usize).enumerate() {
            books.push(workload::bank::audit(&self.bank, node).await);
            workload::append::audit(&self.append, node, 100 + client).await;
            workload::register::audit(&self.register, node, 100 + client).await;
        }
        check_histories((&self.bank, &books), &self.append, &self.register)
    }
}
