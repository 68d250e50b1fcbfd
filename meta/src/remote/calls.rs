//! The calls, each with its answer.

use std::sync::atomic::Ordering;

use proto::{
    CatalogVersion, ClusterVersion, Timestamp,
    meta::{
        ClaimVolume, Claimed, Damage, Empty, Event, Events, HeartbeatAnswer, Job, Joined, LeaseHolders, Node,
        NodeHeartbeat, Nodes, Order, PinBorders, PutRanges, PutReplication, RangeDescriptor, ReadRanges,
        ReportSafePoint, SetNodeState, Setting, Settings, WaitAnswer, WaitReport, answer, call,
    },
};
use tokio::time::Instant;

use super::{CALL_DEADLINE, RemoteMeta};
use crate::{RangeTable, upgrade};

/// How long the leader is asked for the range map before any member will do.
const RANGES_PATIENCE: std::time::Duration = std::time::Duration::from_secs(3);

const _: () = assert!(RANGES_PATIENCE.as_millis() < CALL_DEADLINE.as_millis());

pub(super) fn unexpected() -> kv::Error {
    kv::Error::Internal("an answer of the wrong kind from the meta group".to_owned())
}

/// Calls and takes the one kind of answer there is to it.
macro_rules! ask {
    ($self:ident, $call:expr, $answer:ident) => {
        match $self.call($call).await? {
            answer::Body::$answer(answer) => Ok(answer),
            _ => Err(unexpected()),
        }
    };
}

impl RemoteMeta {
    /// Asks for a node id. A store that has one gets it again.
    #[boxed::future]
    pub async fn join(&self, node: Node) -> kv::Result<Joined> {
        ask!(self, call::Body::Join(node), Joined)
    }

    /// Gives a sign of life; notes the members that the answer names.
    #[boxed::future]
    pub async fn heartbeat(&self, heartbeat: NodeHeartbeat) -> kv::Result<HeartbeatAnswer> {
        let asked_ns = self.inner.lease.get().map_or(0, super::HeldLease::now_ns);
        let answer: kv::Result<HeartbeatAnswer> = ask!(self, call::Body::Heartbeat(heartbeat), Heartbeat);
        if let Ok(answer) = &answer {
            self.set_members(answer.meta_members.clone());
            answer.lease.and_then(|lease| self.take_lease(lease, asked_ns));
        }
        answer
    }

    pub(super) async fn lease_holders(&self, silent: LeaseHolders) -> kv::Result<LeaseHolders> {
        ask!(self, call::Body::LeaseHolders(silent), LeaseHolders)
    }

    /// Every node, with what the leader knows of it.
    #[boxed::future]
    pub async fn nodes(&self) -> kv::Result<Nodes> {
        ask!(self, call::Body::Nodes(Empty {}), Nodes)
    }

    /// Renews the lease of a shared volume's primary, or asks for a promotion.
    #[boxed::future]
    pub async fn claim_volume(&self, claim: ClaimVolume) -> kv::Result<Claimed> {
        ask!(self, call::Body::ClaimVolume(claim), Claimed)
    }

    /// Reports a damaged volume; answers its successor once it has one.
    #[boxed::future]
    pub async fn report_damage(&self, damage: Damage) -> kv::Result<Option<Node>> {
        match self.call(call::Body::Damage(damage)).await? {
            answer::Body::Successor(successor) => Ok(Some(successor)),
            answer::Body::Done(_) => Ok(None),
            _ => Err(unexpected()),
        }
    }

    /// Adds to the events.
    #[boxed::future]
    pub async fn put_event(&self, job: Job) -> kv::Result<()> {
        ask!(self, call::Body::PutEvent(job), Done).map(|Empty {}| ())
    }

    /// The cluster settings that are set.
    #[boxed::future]
    pub async fn settings(&self) -> kv::Result<Settings> {
        ask!(self, call::Body::Settings(Empty {}), Settings)
    }

    /// The cluster version as the leader has it now.
    #[boxed::future]
    pub async fn read_cluster_version(&self) -> kv::Result<ClusterVersion> {
        let settings = self.settings().await?.settings;
        let stored = settings.iter().find(|setting| setting.name == upgrade::CLUSTER_VERSION);
        Ok(upgrade::parse(stored.and_then(|setting| setting.value.as_deref())))
    }

    /// Raises the cluster version to the newest that the leader's binary knows, although nodes hold it.
    #[boxed::future]
    pub async fn finalize_upgrade(&self) -> kv::Result<()> {
        ask!(self, call::Body::FinalizeUpgrade(Empty {}), Done).map(|Empty {}| ())
    }

    /// Sets a cluster setting, or resets it.
    #[boxed::future]
    pub async fn put_setting(&self, name: String, value: Option<String>) -> kv::Result<()> {
        ask!(self, call::Body::PutSetting(Setting { name, value }), Done).map(|Empty {}| ())
    }

    /// Drains or decommissions a node or a volume, or takes it back.
    #[boxed::future]
    pub async fn set_node_state(&self, set: SetNodeState) -> kv::Result<()> {
        ask!(self, call::Body::SetNodeState(set), Done).map(|Empty {}| ())
    }

    /// Sets the replication factor of the ranges in a span.
    #[boxed::future]
    pub async fn put_replication(&self, put: PutReplication) -> kv::Result<()> {
        ask!(self, call::Body::PutReplication(put), Done).map(|Empty {}| ())
    }

    /// Reports this node's waits; answers those to end.
    #[boxed::future]
    pub async fn report_waits(&self, report: WaitReport) -> kv::Result<WaitAnswer> {
        ask!(self, call::Body::Waits(report), Waits)
    }

    /// Changes of placement under way or ended not long ago.
    #[boxed::future]
    pub async fn jobs(&self) -> kv::Result<Vec<Job>> {
        let jobs: kv::Result<proto::meta::Jobs> = ask!(self, call::Body::Jobs(Empty {}), Jobs);
        Ok(jobs?.jobs)
    }

    /// What placement would do from now on, if nothing changed.
    #[boxed::future]
    pub async fn plan(&self) -> kv::Result<Vec<Job>> {
        let jobs: kv::Result<proto::meta::Jobs> = ask!(self, call::Body::Plan(Empty {}), Jobs);
        Ok(jobs?.jobs)
    }

    /// The latest changes of placement.
    #[boxed::future]
    pub async fn events(&self) -> kv::Result<Vec<Event>> {
        let events: kv::Result<Events> = ask!(self, call::Body::Events(Empty {}), Events);
        Ok(events?.events)
    }

    /// Gives placement an order; answers the number of its job.
    #[boxed::future]
    pub async fn order(&self, order: Order) -> kv::Result<u64> {
        ask!(self, call::Body::Order(order), First)
    }

    /// The shards that have no replica left.
    #[boxed::future]
    pub async fn lost_shards(&self) -> kv::Result<proto::meta::LostShards> {
        ask!(self, call::Body::LostShards(Empty {}), LostShards)
    }

    /// Pins borders between shards, or lets them be merged away.
    #[boxed::future]
    pub async fn pin_borders(&self, pin: PinBorders) -> kv::Result<()> {
        ask!(self, call::Body::PinBorders(pin), Done).map(|Empty {}| ())
    }

    /// A copy of the whole range map.
    #[boxed::future]
    pub async fn ranges(&self) -> kv::Result<Vec<RangeDescriptor>> {
        Ok(self.range_table().await?.to_vec())
    }

    /// The whole range map of the leader, with the leaders, loads and states of shards that it heard of last.
    #[boxed::future]
    pub async fn range_reports(&self) -> kv::Result<Vec<RangeDescriptor>> {
        let ranges: kv::Result<proto::meta::Ranges> =
            ask!(self, call::Body::Ranges(ReadRanges { report: true, ..ReadRanges::default() }), Ranges);
        Ok(ranges?.ranges)
    }

    /// The range map. Only what changed since the last call is sent.
    #[boxed::future]
    pub async fn range_table(&self) -> kv::Result<RangeTable> {
        let read = ReadRanges { known_version: self.inner.ranges.lock().version(), ..ReadRanges::default() };
        let of_leader = self.call_until(call::Body::Ranges(read), Instant::now() + RANGES_PATIENCE).await;
        let answer = match of_leader {
            Err(kv::Error::Unavailable { reason }) => {
                self.ranges_of_any(read).await.ok_or(kv::Error::Unavailable { reason })
            }
            answered => answered,
        };
        let answer::Body::Ranges(changed) = answer? else { return Err(unexpected()) };
        let mut known = self.inner.ranges.lock();
        known.merge(changed);
        Ok(known.clone())
    }

    /// What any member answers, without a leader. An old map serves better than none: shards know what is theirs.
    async fn ranges_of_any(&self, read: ReadRanges) -> Option<answer::Body> {
        for member in self.members(self.local().as_deref()) {
            let body = Some(call::Body::Ranges(ReadRanges { any_member: true, ..read }));
            if let Ok(answer) = self.ask(member, proto::meta::Call { body, clock_ms: 0 }).await
                && let Some(ranges @ answer::Body::Ranges(_)) = answer.body
            {
                return Some(ranges);
            }
        }
        None
    }

    pub(super) async fn put(&self, ranges: Vec<RangeDescriptor>) -> kv::Result<()> {
        ask!(self, call::Body::PutRanges(PutRanges { ranges }), Done).map(|Empty {}| ())
    }

    pub(super) async fn bump(&self) -> kv::Result<CatalogVersion> {
        let version: u64 = ask!(self, call::Body::BumpCatalog(Empty {}), CatalogVersion)?;
        self.inner.catalog_version.fetch_max(version, Ordering::SeqCst);
        Ok(CatalogVersion(version))
    }

    pub(super) async fn allocate(&self, body: call::Body) -> kv::Result<u64> {
        ask!(self, body, First)
    }

    pub(super) async fn report_snapshot(&self, oldest: Timestamp) -> kv::Result<Timestamp> {
        let report = ReportSafePoint { node: self.inner.node, timestamp: oldest.0 };
        ask!(self, call::Body::ReportSafePoint(report), SafePoint).map(Timestamp)
    }
}
