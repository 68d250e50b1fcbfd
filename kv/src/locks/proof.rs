//! Having shards vouch for the locks on keys that a transaction does not write.

use bytes::Bytes;
use proto::{
    TxnId,
    kv::{self, request},
};

use crate::{
    Attempts, Client, Result,
    client::Routed,
    fan_out::join_all,
    reads::{group_by_route, point_span},
};

/// Locks in one request.
const LOCKS_MAX: usize = 4096;

/// Locks of one transaction, in key order.
#[derive(Clone, Copy)]
pub(crate) struct Claims<'c> {
    pub(crate) client: &'c Client,
    pub(crate) txn: TxnId,
    pub(crate) locks: &'c [kv::LockedKey],
}

impl Claims<'_> {
    /// Whether none of them can be lost without the transaction: there is no other node.
    pub(crate) fn are_safe(self) -> bool {
        self.locks.is_empty() || !self.client.has_peers()
    }

    /// Fails unless each has been held up to now. That suffices for a transaction without writes, which has nothing left to do.
    pub(crate) async fn verify(self) -> Result<()> {
        self.send(&[], |locked| request::Body::Validate(kv::Validate { locked, ..kv::Validate::default() })).await
    }

    /// The same, and the shards keep them through changes of leader until the transaction is resolved in [these spans](Self::spans).
    pub(crate) async fn store(self, primary: &Bytes, guards: &[kv::Guard]) -> Result<()> {
        self.send(guards, |locked| request::Body::KeepLocks(kv::KeepLocks { primary: primary.clone(), locked })).await
    }

    /// One span around them for each shard.
    pub(crate) fn spans(self) -> Vec<kv::Span> {
        let groups = group_by_route(self.client, self.locks.iter().map(|locked| &locked.key).enumerate());
        let around = |positions: Vec<usize>| {
            let (first, last) = (&self.locks[*positions.first()?], &self.locks[*positions.last()?]);
            Some(kv::Span { start: first.key.clone(), end: point_span(&last.key).end })
        };
        groups.into_iter().filter_map(|(_, positions)| around(positions)).collect()
    }

    /// To all shards at once, one request at a time for each.
    async fn send(self, guards: &[kv::Guard], body: impl Fn(Vec<kv::LockedKey>) -> request::Body) -> Result<()> {
        let (mut left, mut attempts) = ((0..self.locks.len()).collect::<Vec<_>>(), Attempts::default());
        while !left.is_empty() {
            let mut groups = group_by_route(self.client, left.drain(..).map(|at| (at, &self.locks[at].key)));
            groups.iter_mut().for_each(|(_, positions)| left.extend(positions.drain(positions.len().min(LOCKS_MAX)..)));
            let mut requests = Vec::with_capacity(groups.len());
            for (route, positions) in &groups {
                let locked = positions.iter().map(|at| self.locks[*at].clone()).collect();
                requests.push(self.client.send_guarded(route, self.txn, guards.to_vec(), body(locked)));
            }
            let mut stale = None;
            for (answer, (_, positions)) in join_all(requests).await.into_iter().zip(&groups) {
                if let Routed::Stale(reason) = answer? {
                    left.extend(positions);
                    stale = Some(reason);
                }
            }
            if let Some(reason) = stale {
                self.client.reroute(&mut attempts, reason).await?;
            }
        }
        Ok(())
    }
}
