//! Locks that outlive statements and are given back one by one, whoever leads their shards by then.
//!
//! Locks on rows are checked by the commit that they protect. These protect what the client does elsewhere; so it may ask
//! whether they are still held.

use bytes::Bytes;
use proto::{
    TxnId,
    kv::{self, LockMode, request, response},
};

use crate::{
    Attempts, Client, Error, Result, Txn,
    client::{Routed, unexpected},
    locks::Grant,
    reads::group_by_route,
};

/// Keys that are asked for with one request.
const KEYS_MAX: usize = 1024;

impl Txn {
    /// Gives locks back, or keeps only a share of the keys.
    #[boxed::future]
    pub async fn give_back(&mut self, keys: &[Bytes], keep_share: bool) {
        if !keep_share {
            for key in keys {
                self.locks.remove(key);
            }
        }
        let mut nodes = self.lock_spans.known();
        // A lock that was granted may have an answer that was lost.
        let routes = group_by_route(&self.client, keys.iter().enumerate());
        nodes.extend(routes.iter().map(|(route, _)| route.node));
        nodes.sort_unstable();
        nodes.dedup();
        for node in nodes {
            let header = kv::Header { txn: self.id.0, ..kv::Header::default() };
            let release = kv::ReleaseLocks { keys: keys.to_vec(), keep_share, ..kv::ReleaseLocks::default() };
            self.client.exchange(node, header, request::Body::ReleaseLocks(release)).await;
        }
    }
}

impl Txn {
    /// Takes over locks of another transaction of the same session, on keys that have no value and that it has not locked itself.
    /// Fails if one was lost.
    #[boxed::future]
    pub async fn inherit(&mut self, from: TxnId, keys: &[Bytes], mode: LockMode) -> Result<()> {
        for (route, positions) in group_by_route(&self.client, keys.iter().enumerate()) {
            self.lock_spans.note(&self.client, self.id, route.node);
            let header = kv::Header { txn: from.0, ..kv::Header::default() };
            let keys = positions.into_iter().map(|at| keys[at].clone()).collect();
            let release = kv::ReleaseLocks { keys, new_owner: self.id.0, ..kv::ReleaseLocks::default() };
            self.client.exchange(route.node, header, request::Body::ReleaseLocks(release)).await;
        }
        if !self.client.holds(self.id, keys, mode).await? {
            return Err(Error::Conflict { key: keys.first().cloned().unwrap_or_default() });
        }
        for key in keys {
            self.locks.insert(key.clone(), Grant::inherited(mode));
            self.guard(key, mode.table_mode());
        }
        Ok(())
    }
}

impl Client {
    /// Gives back the lock that a transaction has on a key.
    #[boxed::future]
    pub async fn release(&self, txn: TxnId, key: &Bytes) -> Result<()> {
        let release = kv::ReleaseLocks { keys: vec![key.clone()], ..kv::ReleaseLocks::default() };
        self.send_to_key(key, txn, request::Body::ReleaseLocks(release)).await.map(drop)
    }

    /// Whether a transaction has all of these locks still. They go with the node that keeps them, and to whom they went
    /// meanwhile nobody knows.
    pub async fn holds(&self, txn: TxnId, keys: &[Bytes], mode: LockMode) -> Result<bool> {
        let mut attempts = Attempts::default();
        let mut rest: Vec<&Bytes> = keys.iter().collect();
        while !rest.is_empty() {
            let (route, mut positions) = group_by_route(self, rest.iter().copied().enumerate()).swap_remove(0);
            positions.truncate(KEYS_MAX);
            let keys = positions.iter().map(|at| rest[*at].clone()).collect();
            let look = kv::Lock { keys, mode: mode.into(), only_look: true, ..kv::Lock::default() };
            match self.send(&route, txn, request::Body::Lock(look)).await? {
                Routed::Done(response::Body::Lock(answer)) => {
                    if answer.rows.len() != positions.len() || !answer.rows.iter().all(|row| row.locked) {
                        return Ok(false);
                    }
                    let mut at = 0..;
                    rest.retain(|_| at.next().is_none_or(|at| positions.binary_search(&at).is_err()));
                }
                Routed::Done(_) => return Err(unexpected("Lock")),
                Routed::Stale(reason) => self.reroute(&mut attempts, reason).await?,
            }
        }
        Ok(true)
    }
}
