//! What a node tells the meta group all the time: signs of life, ranges the map does not know yet, and waits that may be part
//! of a deadlock.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use proto::{
    ClusterVersion,
    meta::{
        HeartbeatAnswer, Node, NodeHeartbeat, NodeStatistics, RangeDescriptor, ShardLoad, ShardUse, Shards, Victim,
        Wait, WaitReport,
    },
};
use tokio::{task::JoinHandle, time::sleep};

use super::RemoteMeta;
use crate::{
    HEARTBEAT_MS,
    deadlock::{REPORT_AFTER, report_pause},
    loads::is_news,
};

/// Signs of life in a row for which a node must have used a shard most before that is told: leaders follow who stays.
const USE_BEATS: u32 = 3;
/// Uses told at a time. Each stands for dozens of requests a second, so no node has as many.
const USES_MAX: usize = 4096;

/// Loads told at a time.
const LOADS_MAX: usize = 4096;

/// What a node says of itself.
pub trait HeartbeatSource: Send + Sync + 'static {
    /// Its record with its present addresses.
    fn node(&self) -> Node;

    /// How much it holds.
    fn statistics(&self) -> NodeStatistics;

    /// The shards that it leads and holds the lease of.
    fn leads(&self) -> BTreeSet<u64>;

    /// Shards that it leads and that got most of their requests from one node since the last call, with that node.
    fn users(&self) -> BTreeMap<u64, u64>;

    /// The size and load of each shard that it leads.
    fn loads(&self) -> Vec<ShardLoad> {
        Vec::new()
    }

    /// Grows whenever it has another replica, one less, or one with another range.
    fn ranges_version(&self) -> u64;

    /// The ranges of all its replicas, as they know them.
    fn ranges(&self) -> Vec<RangeDescriptor>;

    /// Why its storage has failed, if it has.
    fn failure(&self) -> Option<String> {
        None
    }

    /// Its join token; empty where nodes need none.
    fn join_token(&self) -> String {
        String::new()
    }

    /// Takes note of what the meta group answered.
    fn heard(&self, answer: &HeartbeatAnswer);
}

/// Waits of a node, as its shards know them.
pub trait Waits: Send + Sync + 'static {
    /// Waits that have lasted for at least `age`. Of those ahead in a queue the nearest is enough as a holder.
    fn waits(&self, age: Duration) -> Vec<Wait>;

    /// Ends a wait that is part of a deadlock, if it lasts still.
    fn end(&self, victim: Victim);
}

/// What the leader of the meta group has been told.
#[derive(Default)]
struct Said {
    /// Which node used a shard more than all others, and for how many signs of life in a row.
    used: BTreeMap<u64, (u64, u32)>,
    leads: Option<BTreeSet<u64>>,
    loads: BTreeMap<u64, ShardLoad>,
    /// The version of the ranges when the map was found to know them.
    ranges: Option<u64>,
}

impl Said {
    /// The loads that are to be told, which count as told from now on.
    fn changed_loads(&mut self, loads: Vec<ShardLoad>) -> Vec<ShardLoad> {
        let (before, mut news) = (std::mem::take(&mut self.loads), Vec::new());
        for load in loads {
            let mut told = before.get(&load.shard).copied();
            if news.len() < LOADS_MAX && told.is_none_or(|told| is_news(&told, &load)) {
                news.push(load);
                told = Some(load);
            }
            self.loads.extend(told.map(|told| (load.shard, told)));
        }
        news
    }

    /// The uses that have lasted for a while. The others may be a moment's.
    fn lasting_uses(&mut self, used: BTreeMap<u64, u64>) -> Vec<ShardUse> {
        let before = std::mem::take(&mut self.used);
        for (shard, node) in used {
            let times = before.get(&shard).filter(|(same, _)| *same == node).map_or(0, |(_, times)| *times);
            self.used.insert(shard, (node, times.saturating_add(1)));
        }
        let lasting = self.used.iter().filter(|(_, (_, times))| *times >= USE_BEATS);
        lasting.take(USES_MAX).map(|(shard, (node, _))| ShardUse { shard: *shard, node: *node }).collect()
    }
}

impl RemoteMeta {
    /// Gives signs of life until the task is aborted. Puts ranges that the map does not know: whoever split a shard may have
    /// ended before it said so.
    pub fn keep_heartbeat(&self, source: Arc<dyn HeartbeatSource>) -> JoinHandle<()> {
        let remote = self.clone();
        tokio::spawn(async move {
            let mut said = Said::default();
            loop {
                match remote.beat(source.as_ref(), &mut said).await {
                    Ok(answer) => source.heard(&answer),
                    Err(error) => {
                        said = Said::default();
                        tracing::warn!(%error, "the meta group took no sign of life");
                    }
                }
                sleep(Duration::from_millis(HEARTBEAT_MS)).await;
            }
        })
    }

    /// Gives a sign of life, with what is new since the last one.
    async fn beat(&self, source: &dyn HeartbeatSource, said: &mut Said) -> kv::Result<HeartbeatAnswer> {
        let leads = source.leads();
        let news = Some(&leads).filter(|leads| said.leads.as_ref() != Some(*leads));
        let shards = news.map(|leads| Shards { shards: leads.iter().copied().collect() });
        let (adopted, newest) = (self.cluster_version().0, ClusterVersion::NEWEST.0);
        let statistics = NodeStatistics { cluster_version: adopted, binary_version: newest, ..source.statistics() };
        // Any leader then leaves the version alone, also one whose binary knows nothing of holding it.
        let binary_version = if statistics.holds_version { adopted } else { newest };
        let (node, statistics) = (Some(source.node()), Some(statistics));
        let uses = said.lasting_uses(source.users());
        let agreed = self.cluster_version() >= ClusterVersion::JOIN_TOKENS;
        let join_token = if agreed { String::new() } else { source.join_token() };
        let loads = said.changed_loads(source.loads());
        let failure = source.failure().unwrap_or_default();
        let heartbeat =
            NodeHeartbeat { node, statistics, leads: shards, uses, binary_version, join_token, loads, failure };
        let answer = self.heartbeat(heartbeat).await?;
        said.leads = (!answer.want_leads).then_some(leads);
        if answer.want_leads {
            said.loads.clear();
        }
        let version = Some(source.ranges_version());
        if said.ranges != version && self.put_news(source.ranges()).await? {
            said.ranges = version;
        }
        Ok(answer)
    }

    /// Puts the ranges that are newer than what the map knows. Answers whether the map knows all of them now. Ranges of
    /// replicas that do not lead count as well: parts of a split may be led by different nodes, and make no map one by one.
    /// A replica that waits for its first snapshot knows a range but no voters, and nobody could find the shard by that.
    async fn put_news(&self, ranges: Vec<RangeDescriptor>) -> kv::Result<bool> {
        let table = self.range_table().await?;
        let is_news = |range: &RangeDescriptor| table.at(&range.start).is_none_or(|known| known.epoch < range.epoch);
        let news: Vec<RangeDescriptor> =
            ranges.into_iter().filter(|range| !range.replicas.is_empty() && is_news(range)).collect();
        if news.is_empty() {
            return Ok(true);
        }
        match self.put(news).await {
            Ok(()) => Ok(true),
            Err(kv::Error::Refused { message, .. }) => {
                tracing::debug!(message, "the range map does not take this node's ranges yet");
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// Reports waits, and ends those that are part of a deadlock over several nodes, until the task is aborted. Without waits
    /// nothing is sent.
    pub fn keep_reporting_waits(&self, waits: Arc<dyn Waits>) -> JoinHandle<()> {
        let remote = self.clone();
        tokio::spawn(async move {
            // The first turn of a leader is above every turn of those before; 0 proves nothing.
            let mut turn = 0;
            let mut reported = false;
            loop {
                let present = waits.waits(REPORT_AFTER);
                let count = present.len();
                if count > 0 || reported {
                    let report = WaitReport { node: remote.inner.node, waits: present, turn };
                    match remote.report_waits(report).await {
                        Ok(answer) => {
                            turn = answer.turn;
                            answer.victims.into_iter().for_each(|victim| waits.end(victim));
                        }
                        // Waits go on, and are reported again.
                        Err(error) => tracing::warn!(%error, "waits could not be reported"),
                    }
                }
                reported = count > 0;
                sleep(report_pause(count)).await;
            }
        })
    }
}
