//! Whether the replicas of every shard hold the same at one timestamp.
//!
//! The shard's leader closes the timestamp and names the position of its log that has everything up to it (see the shard's
//! `closing`); each replica sums up what it holds once it has applied the log up to there.

use bytes::Bytes;
use futures::future;
use proto::{
    NodeId, ShardId, Timestamp, TxnId,
    kv::{self, failure::Kind, request, response},
};
use sql_error::SqlState;

use crate::{
    Attempts, Client, Error, Result, Route, SnapshotPin,
    client::{Routed, failure_of, unexpected},
    retry::Stale,
};

/// What one replica holds.
#[derive(Clone, Debug)]
pub struct ReplicaChecksum {
    /// Its shard.
    pub shard: ShardId,
    /// First key of the shard.
    pub start: Bytes,
    /// The key behind it; empty is the end of the key space.
    pub end: Bytes,
    /// Where the replica is.
    pub node: NodeId,
    /// `leader`, `voter` or `learner`.
    pub role: &'static str,
    /// What was committed later does not count.
    pub read_at: Timestamp,
    /// The sum over all parts; `None` if the replica did not answer.
    pub sum: Option<kv::ChecksumPart>,
    /// Whether it is that of the leader; `None` if one of them is not known.
    pub agrees: Option<bool>,
    /// Why there is no sum.
    pub error: Option<String>,
    /// Whether that is because a read of its storage has failed. The replica has caught up then.
    pub is_unreadable: bool,
}

/// The replicas of one shard.
struct Checked {
    replicas: Vec<ReplicaChecksum>,
    /// The key behind the shard.
    end: Bytes,
    /// The sums were dropped, since two looks found different ones.
    has_changed: bool,
}

impl Checked {
    fn sums(&self) -> impl Iterator<Item = (NodeId, u64)> {
        self.replicas.iter().filter_map(|replica| Some((replica.node, replica.sum.as_ref()?.checksum)))
    }

    fn differs(&self) -> bool {
        self.sums().zip(self.sums().skip(1)).any(|((_, one), (_, next))| one != next)
    }

    /// Keeps a difference only if an earlier look has found the same sums. Loads and the removal of dropped tables change the past, so
    /// replicas that are read at different positions of the log may differ for a moment.
    fn confirmed_by(mut self, earlier: &Self) -> Self {
        self.has_changed = self.differs() && !self.sums().eq(earlier.sums());
        if self.has_changed {
            for replica in self.replicas.iter_mut().filter(|replica| replica.sum.is_some()) {
                (replica.sum, replica.agrees) = (None, None);
                replica.error = Some("the shard has changed while it was read".to_owned());
            }
        }
        self
    }
}

/// One shard while a timestamp is closed.
struct Closed {
    route: Route,
    ts: Timestamp,
    index: u64,
    leader: kv::ShardDescription,
}

impl Client {
    /// Sums up what every replica of every shard holds now. Reads everything there is, so callers in one process take turns.
    #[boxed::future]
    pub async fn check_replicas(&self) -> Result<Vec<ReplicaChecksum>> {
        let _turn = self.inner.checking.lock().await;
        let ts = self.timestamp().await?;
        let _kept = SnapshotPin::new(self.clone(), ts);
        let (mut sums, mut start) = (Vec::new(), Bytes::new());
        loop {
            let Checked { replicas, end, .. } = self.check_shard(&start, ts).await?;
            sums.extend(replicas);
            if end.is_empty() {
                return Ok(sums);
            }
            start = end;
        }
    }

    /// The same for the shard that holds a key. The answer is empty if it has changed while it was read.
    #[boxed::future]
    pub async fn check_replicas_at(&self, key: &Bytes) -> Result<Vec<ReplicaChecksum>> {
        let ts = self.timestamp().await?;
        let _kept = SnapshotPin::new(self.clone(), ts);
        let checked = self.check_shard(key, ts).await?;
        Ok(if checked.has_changed { Vec::new() } else { checked.replicas })
    }

    /// Checks the shard that holds a key, twice if its replicas differ.
    async fn check_shard(&self, key: &Bytes, ts: Timestamp) -> Result<Checked> {
        let first = self.read_shard(key, ts).await?;
        if first.differs() { Ok(self.read_shard(key, ts).await?.confirmed_by(&first)) } else { Ok(first) }
    }

    async fn read_shard(&self, key: &Bytes, ts: Timestamp) -> Result<Checked> {
        let mut attempts = Attempts::default();
        loop {
            let route = self.ranges().route(key).clone();
            let stale = match self.close_shard(&route, ts).await? {
                Routed::Stale(stale) => stale,
                Routed::Done(closed) => match self.sum_replicas(&closed).await {
                    Ok(replicas) => return Ok(Checked { replicas, end: closed.route.end, has_changed: false }),
                    Err(stale) => stale,
                },
            };
            self.reroute(&mut attempts, stale).await?;
        }
    }

    async fn close_shard(&self, route: &Route, ts: Timestamp) -> Result<Routed<Closed>> {
        let body = request::Body::Close(kv::Close { ts: ts.0 });
        let index = match self.send(route, TxnId::default(), body).await? {
            Routed::Done(response::Body::Closed(closed)) => closed.index,
            Routed::Done(_) => return Err(unexpected("Close")),
            Routed::Stale(stale) => return Ok(Routed::Stale(stale)),
        };
        let leader = self.shard_at_leader(route.shard).await?;
        Ok(Routed::Done(Closed { route: route.clone(), ts, index, leader }))
    }

    async fn sum_replicas(&self, closed: &Closed) -> std::result::Result<Vec<ReplicaChecksum>, Stale> {
        let voters = closed.leader.range.iter().flat_map(|range| &range.replicas);
        let nodes: Vec<u64> = voters.chain(&closed.leader.learners).copied().collect();
        let sums = future::join_all(nodes.iter().map(|node| self.sum_replica(closed, NodeId(*node)))).await;
        let mut replicas = Vec::with_capacity(nodes.len());
        for (node, sum) in nodes.into_iter().zip(sums) {
            if let Err(kind @ Kind::StaleEpoch(_)) = &sum {
                return Err(Stale::old_map(&format!("{} was split meanwhile: {kind:?}", closed.route.shard)));
            }
            replicas.push(closed.replica(node, sum));
        }
        let of_leader =
            replicas.iter().find(|replica| replica.role == "leader").and_then(|replica| replica.sum.clone());
        for replica in &mut replicas {
            let both = replica.sum.as_ref().zip(of_leader.as_ref());
            replica.agrees = both.map(|(own, leader)| (own.checksum, own.rows) == (leader.checksum, leader.rows));
        }
        Ok(replicas)
    }

    /// Sums up what a replica holds, part by part.
    async fn sum_replica(&self, closed: &Closed, node: NodeId) -> std::result::Result<kv::ChecksumPart, Kind> {
        let (route, mut sum) = (&closed.route, kv::ChecksumPart::default());
        let mut rest = Some(kv::Span { start: route.start.clone(), end: route.end.clone() });
        while let Some(span) = rest.take() {
            let before = sum.checksum;
            let part = kv::Checksum { span: Some(span), read_ts: closed.ts.0, min_index: closed.index, before };
            let header = kv::Header { shard: route.shard.0, epoch: route.epoch.0, ..kv::Header::default() };
            let part = match self.exchange(node, header, request::Body::Checksum(part)).await {
                Some(response::Body::Checksum(part)) => part,
                Some(answer) => return Err(failure_of(&answer).unwrap_or_else(wrong_kind)),
                None => return Err(wrong_kind()),
            };
            sum.checksum = part.checksum;
            sum.rows += part.rows;
            sum.bytes += part.bytes;
            sum.applied_index = part.applied_index;
            rest = part.rest;
        }
        Ok(sum)
    }
}

impl Closed {
    fn replica(&self, node: u64, sum: std::result::Result<kv::ChecksumPart, Kind>) -> ReplicaChecksum {
        let role = if node == self.leader.leader_node {
            "leader"
        } else if self.leader.learners.contains(&node) {
            "learner"
        } else {
            "voter"
        };
        let (shard, start, end) = (self.route.shard, self.route.start.clone(), self.route.end.clone());
        let is_unreadable = matches!(&sum, Err(Kind::Refused(refused)) if is_read_failure(&refused.sqlstate));
        let (sum, error) = sum.map_or_else(|kind| (None, Some(reason(kind))), |sum| (Some(sum), None));
        let (node, read_at) = (NodeId(node), self.ts);
        ReplicaChecksum { shard, start, end, node, role, read_at, sum, agrees: None, error, is_unreadable }
    }
}

fn is_read_failure(sqlstate: &str) -> bool {
    matches!(SqlState::from_code(sqlstate), Some(SqlState::DataCorrupted | SqlState::IoError))
}

fn wrong_kind() -> Kind {
    Kind::Internal("an answer of the wrong kind to Checksum".to_owned())
}

/// Why a replica did not tell, for whoever reads it.
fn reason(kind: Kind) -> String {
    match kind {
        Kind::UnknownShard(_) => "the node has no replica of the shard".to_owned(),
        Kind::NotLeader(_) => "the replica has just been replaced".to_owned(),
        Kind::Refused(refused) => refused.message,
        Kind::Unreachable(reason) | Kind::Ambiguous(reason) => reason,
        other => Error::from_failure(other).to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn look(checksums: [u64; 3]) -> Checked {
        let replica = |(node, checksum)| ReplicaChecksum {
            shard: ShardId(1),
            start: Bytes::new(),
            end: Bytes::new(),
            node: NodeId(node),
            role: "voter",
            read_at: Timestamp(1),
            sum: Some(kv::ChecksumPart { checksum, ..kv::ChecksumPart::default() }),
            agrees: Some(checksum == checksums[0]),
            error: None,
            is_unreadable: false,
        };
        Checked { replicas: (1..).zip(checksums).map(replica).collect(), end: Bytes::new(), has_changed: false }
    }

    #[test]
    fn only_a_difference_that_two_looks_find_is_reported() {
        let agreements = |second| -> Vec<Option<bool>> {
            look(second).confirmed_by(&look([7, 7, 0])).replicas.iter().map(|replica| replica.agrees).collect()
        };
        assert_eq!(agreements([7, 7, 0]), [Some(true), Some(true), Some(false)]);
        assert_eq!(agreements([0, 0, 0]), [Some(true); 3]);
        assert_eq!(agreements([0, 7, 0]), [None; 3]);
    }
}
