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
    locks::rows::Grant,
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
                self.locks.rows.remove(key);
            }
        }
        let mut nodes = self.locks.sites.known();
        // A lock that was granted may have an answer that was lost.
        let routes = group_by_route(&self.client, keys.iter().enumerate());
        nodes.extend(routes.iter().map(|(route, _)| route.node));
        nodes.sort_unstable();
        nodes.dedup();
        for node in nodes {
            let header = kv::Header { txn: self.id.0, ..kv::Header::default() };
            let release = self.locks.sites.release_of(keys.to_vec(), keep_share.then_some(LockMode::Share.into()));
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
            self.locks.sites.note(&self.client, self.id, route.node);
            let header = kv::Header { txn: from.0, ..kv::Header::default() };
            let keys = positions.into_iter().map(|at| keys[at].clone()).collect();
            let release = kv::ReleaseLocks { keys, new_owner: self.id.0, ..kv::ReleaseLocks::default() };
            self.client.exchange(route.node, header, request::Body::ReleaseLocks(release)).await;
        }
        let tenures = self.client.tenures(self.id, keys, mode).await?.ok_or(Error::LockLost)?;
        for (key, tenure) in keys.iter().zip(tenures) {
            self.locks.rows.insert(key.clone(), Grant::inherited(mode, tenure));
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
        Ok(self.tenures(txn, keys, mode).await?.is_some())
    }

    /// Their tenures, if it has.
    async fn tenures(&self, txn: TxnId, keys: &[Bytes], mode: LockMode) -> Result<Option<Vec<u64>>> {
        let (mut tenures, mut attempts) = (vec![None; keys.len()], Attempts::default());
        loop {
            let missing = keys.iter().enumerate().filter(|(at, _)| tenures[*at].is_none());
            let Some((route, mut positions)) = group_by_route(self, missing).into_iter().next() else {
                return Ok(tenures.into_iter().collect());
            };
            positions.truncate(KEYS_MAX);
            let asked = positions.iter().map(|at| keys[*at].clone()).collect();
            let look = kv::Lock { keys: asked, mode: mode.into(), only_look: true, ..kv::Lock::default() };
            match self.send(&route, txn, request::Body::Lock(look)).await? {
                Routed::Done(response::Body::Lock(answer)) => {
                    if answer.rows.len() != positions.len() || !answer.rows.iter().all(|row| row.locked) {
                        return Ok(None);
                    }
                    positions.into_iter().zip(answer.rows).for_each(|(at, row)| tenures[at] = Some(row.tenure));
                }
                Routed::Done(_) => return Err(unexpected("Lock")),
                Routed::Stale(reason) => self.reroute(&mut attempts, reason).await?,
            }
        }
    }
}
