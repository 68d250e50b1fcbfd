//! Faults that a workload strikes at moments of its own choice, in place of random ones.

use std::{sync::Arc, time::Duration};

use meta::{Clock, oracle::WINDOW_MS};
use proto::{NodeId, meta::CLOCK_TOLERANCE_MS};
use tokio::time::sleep;

use crate::Cluster;

/// Attempts to give a lead to a node, which placement may take away again meanwhile.
const PLACEMENTS_MAX: u32 = 100;
const PLACEMENT_PAUSE: Duration = Duration::from_millis(100);

/// What happens to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mishap {
    /// It loses power.
    Crash,
    /// It stops in order.
    Stop,
    /// It hears nobody, and nobody hears it.
    Partition,
    /// Its wall clock is set ahead by so many milliseconds.
    Leap(i64),
}

impl Cluster {
    /// Lets it happen.
    pub async fn strike(&self, node: u64, mishap: Mishap) {
        self.note(format_args!("node {node}: {mishap:?}"));
        match mishap {
            Mishap::Crash => self.crash(node),
            Mishap::Stop => self.machine(node).stop().await,
            Mishap::Partition => self.network.cut_apart(
                &[node],
                &self.ids().into_iter().filter(|id| *id != node).collect::<Vec<_>>(),
                true,
            ),
            Mishap::Leap(ms) => self.machine(node).clocks.jump(ms),
        }
    }

    /// Ends it, and waits until the node runs.
    pub async fn recover(self: &Arc<Self>, node: u64, mishap: Mishap) {
        match mishap {
            Mishap::Crash | Mishap::Stop => self.start(node),
            Mishap::Partition => self.network.mend(),
            Mishap::Leap(ms) => self.machine(node).clocks.jump(-ms),
        }
        self.until("the node has started", || self.machine(node).layers().is_some()).await;
    }

    /// What no timestamp may exceed: the time of the fastest clock, and the window that a new leader may have to skip.
    pub fn timestamp_bound_ms(&self) -> u64 {
        let fastest = self.ids().into_iter().map(|id| self.machine(id).clocks.now_ms()).max();
        fastest.expect("a cluster has nodes") + WINDOW_MS + CLOCK_TOLERANCE_MS
    }

    /// Has one node lead every shard, and another one the meta group.
    pub async fn assign_leads(&self, shards: u64, oracle: u64) {
        for _ in 0..PLACEMENTS_MAX {
            match self.try_to_assign_leads(shards, oracle).await {
                Ok(()) => return,
                Err(reason) => self.note(format_args!("the leads are not assigned yet: {reason}")),
            }
            sleep(PLACEMENT_PAUSE).await;
        }
        self.violation("the leads cannot be assigned".to_owned());
    }

    async fn try_to_assign_leads(&self, shards: u64, oracle: u64) -> Result<(), String> {
        let mut running = self.members().filter_map(|machine| machine.layers());
        let leader = running.find(|layers| layers.leads_meta()).ok_or("nobody leads the meta group")?;
        if leader.raft().node() != oracle {
            leader.transfer_meta_lead(oracle).await?;
        }
        let client = self.session_at(shards).ok_or("the node does not run")?.client;
        client.refresh_ranges().await.map_err(|error| error.to_string())?;
        let all: Vec<_> = client.ranges().all().map(|route| route.shard).collect();
        for shard in all {
            client.place_leader(shard, NodeId(shards)).await.map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}
