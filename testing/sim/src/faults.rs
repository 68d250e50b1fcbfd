//! What goes wrong with processes, the network and volumes, and changes that have to work meanwhile.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use bytes::Bytes;
use kv::SplitBy;
use proto::NodeId;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};

use crate::{cluster::Cluster, regions, repair};

/// Longest time that a torn sync is waited for: an idle node syncs nothing.
const TORN_MAX: Duration = Duration::from_secs(3);
/// Longest time that a change may take before the next one.
const CHANGE_MAX: Duration = Duration::from_secs(20);

/// Changes of placement that go with one crash and one partition.
const CHANGES_PER_ROUND: u32 = 5;

/// Starts those who make trouble, for about as long as told. Either a volume fails, or volumes are damaged, or regions are cut off.
pub(crate) fn start(cluster: &Arc<Cluster>, rounds: u32, damages: bool, cuts: Vec<Bytes>) -> Vec<JoinHandle<()>> {
    let trouble =
        || Trouble { random: StdRng::seed_from_u64(cluster.random(RngExt::random)), cluster: Arc::clone(cluster) };
    vec![
        tokio::spawn(trouble().with_processes(rounds)),
        tokio::spawn(trouble().with_the_network(rounds)),
        tokio::spawn(trouble().with_placement(rounds, cuts)),
        match damages {
            true => tokio::spawn(trouble().with_damage(rounds)),
            false if cluster.has_regions => tokio::spawn(trouble().with_regions(rounds)),
            false => tokio::spawn(trouble().with_a_volume(rounds)),
        },
    ]
}

struct Trouble {
    cluster: Arc<Cluster>,
    random: StdRng,
}

impl Trouble {
    async fn pause(&mut self, min_ms: u64, max_ms: u64) {
        sleep(Duration::from_millis(self.random.random_range(min_ms..max_ms))).await;
    }

    fn shuffled(&mut self) -> Vec<u64> {
        let mut ids = self.cluster.ids();
        ids.shuffle(&mut self.random);
        ids
    }

    /// Crashes, restarts, clocks that are set.
    async fn with_processes(mut self, rounds: u32) {
        for _ in 0..rounds {
            self.pause(200, 2500).await;
            let victims = self.shuffled();
            let id = victims[0];
            match self.random.random_range(0..9) {
                0 => victims.iter().for_each(|id| self.cluster.crash(*id)),
                1 => {
                    self.cluster.trace.note(format_args!("node {id} stops in order"));
                    self.cluster.machine(id).stop().await;
                }
                2..4 => {
                    let torn = self.cluster.machine(id).arm(self.random.random());
                    let _idle = timeout(TORN_MAX, torn.cancelled()).await;
                    self.cluster.crash(id);
                }
                4..7 => self.cluster.crash(id),
                _ => {
                    let ms = self.random.random_range(-20_000..20_000);
                    self.cluster.trace.note(format_args!("node {id} sets its clock by {ms} ms"));
                    self.cluster.machine(id).clocks.jump(ms);
                }
            }
            self.pause(10, 2500).await;
            self.start_all();
        }
    }

    /// Where there is a volume to spare, one fails while its process goes on.
    async fn with_a_volume(mut self, rounds: u32) {
        self.pause(200, 3500 * u64::from(rounds)).await;
        let ids = self.shuffled();
        let can_fail = |id: &&u64| {
            let others = ids.iter().filter(|other| other != id);
            let nodes: BTreeSet<u64> = others.map(|other| self.cluster.machine(*other).record().owner()).collect();
            nodes.len() >= 3 && self.cluster.machine(**id).layers().is_some()
        };
        if let Some(&id) = ids.iter().find(can_fail) {
            self.cluster.trace.note(format_args!("volume {id} fails"));
            let failed = self.cluster.machine(id).arm(self.random.random());
            let _idle = timeout(TORN_MAX, failed.cancelled()).await;
        }
    }

    /// Volumes are damaged, half of the time while another one is down and falls behind.
    async fn with_damage(mut self, rounds: u32) {
        self.pause(200, 2500 * u64::from(rounds)).await;
        let ids = self.shuffled();
        if self.random.random() {
            self.cluster.crash(ids[0]);
        }
        self.pause(200, 1500).await;
        repair::damage(&self.cluster, &ids[1..], &mut self.random);
        self.pause(10, 2000).await;
        self.start_all();
    }

    fn start_all(&self) {
        for id in self.cluster.ids() {
            if !self.cluster.machine(id).runs() {
                self.cluster.start(id);
            }
        }
    }

    /// Partitions, delays, losses.
    async fn with_the_network(mut self, rounds: u32) {
        for _ in 0..rounds {
            self.pause(200, 2500).await;
            let ids = self.shuffled();
            let minority = self.random.random_range(1..=(ids.len() - 1) / 2);
            let (some, others) = ids.split_at(minority);
            match self.random.random_range(0..6) {
                0 | 1 => self.cluster.network.cut_apart(some, others, true),
                2 => self.cluster.network.cut_apart(some, others, false),
                3 => self.cluster.network.cut_apart(others, some, false),
                4 => self.cluster.network.cut_apart(&ids[..1], &ids[1..2], true),
                _ => {
                    let (loss, delay_ms) = (self.random.random_range(0..150), self.random.random_range(5..400));
                    self.cluster.trace.note(format_args!("the network loses {loss} of 1000 and takes {delay_ms} ms"));
                    self.cluster.network.misbehave(loss, Duration::from_millis(delay_ms));
                }
            }
            self.pause(200, 3500).await;
            self.cluster.trace.note(format_args!("the network behaves"));
            self.cluster.network.mend();
            self.cluster.network.behave();
        }
    }

    /// Regions are cut off, for less or more time than a read lease lasts.
    async fn with_regions(mut self, rounds: u32) {
        for _ in 0..rounds {
            self.pause(1000, 3500).await;
            regions::cut_off(&self.cluster);
            self.pause(200, 5000).await;
            self.cluster.network.mend();
        }
    }

    /// Shards split and merge, leaders and replicas move, logs are shortened. Any of it may fail.
    async fn with_placement(mut self, rounds: u32, cuts: Vec<Bytes>) {
        for _ in 0..rounds * CHANGES_PER_ROUND {
            self.pause(100, 900).await;
            let (node, session) = self.cluster.session(&mut self.random).await;
            // One in ten is given up half way, as when its job is cancelled.
            let patience = Duration::from_millis(self.random.random_range(1..200));
            let patience = if self.random.random_ratio(1, 10) { patience } else { CHANGE_MAX };
            let change = tokio::select! {
                biased;
                () = session.over.cancelled() => None,
                change = timeout(patience, self.change(node, &session.client, &cuts)) => change.ok(),
            };
            self.cluster.trace.note(format_args!("a change of placement: {change:?}"));
        }
    }

    async fn change(&mut self, node: u64, client: &kv::Client, cuts: &[Bytes]) -> Result<&'static str, String> {
        let routes: Vec<kv::Route> = client.ranges().all().cloned().collect();
        let at = self.random.random_range(0..routes.len());
        let (shard, ids) = (routes[at].shard, self.shuffled());
        self.cluster.trace.note(format_args!("node {node} changes the placement of {shard}"));
        let work = match (self.random.random_range(0..10), routes.get(at + 1)) {
            (0, _) if !cuts.is_empty() => {
                let cut = self.random.random_range(0..cuts.len());
                client.split_at(&cuts[cut..=cut]).await.map(|()| "split at a key")
            }
            (..=2, _) => client.split_shard(shard, SplitBy::Order).await.map(|_| "split"),
            (3..6, Some(right)) => {
                let voters: BTreeSet<u64> = routes[at].replicas.iter().map(|node| node.0).collect();
                let merge = async {
                    // The map may be from before the shard had its replicas. Other faults count on those of the right one.
                    if voters.len() >= 3 {
                        client.place_replicas(right.shard, &voters, &|_, _| {}).await?;
                    }
                    client.merge_shards(shard, right.shard).await
                };
                merge.await.map(|()| "merged")
            }
            (6 | 7, _) if ids.len() > 3 => {
                let voters: BTreeSet<u64> = ids[..3].iter().copied().collect();
                client.place_replicas(shard, &voters, &|_, _| {}).await.map(|()| "moved")
            }
            (..=6 | 8, _) => client.place_leader(shard, NodeId(ids[0])).await.map(|()| "led elsewhere"),
            _ => {
                let Some(layers) = self.cluster.machine(ids[0]).layers() else { return Ok("nothing") };
                // Or nodes would seldom be away for long enough to need a snapshot. The next heartbeat undoes it.
                if self.random.random_bool(0.5) && !repair::is_double_damage(&self.cluster) {
                    layers.raft().wait_for_absent_nodes(Duration::ZERO);
                }
                return layers.raft().compact().await.map(|()| "compacted").map_err(|error| error.to_string());
            }
        };
        work.map_err(|error| error.to_string())
    }
}
