//! Passing over the rows that other workers of a queue have taken, with one request instead of one for each.

use bytes::Bytes;
use proto::{
    ClusterVersion,
    kv::{self, LockMode, WaitPolicy, request, response},
};

use crate::{
    Result, Txn,
    client::{Routed, unexpected},
};

impl Txn {
    /// How many of the first keys others have locked against a mode. It may answer too few, and locks nothing.
    #[boxed::future]
    pub async fn count_locked(&self, mut keys: Vec<Bytes>, mode: LockMode) -> Result<usize> {
        // A row with its own intent is a large transaction's, whoever has the lock.
        if keys.len() < 2 || self.is_large() || self.client.cluster_version() < ClusterVersion::LOCK_ONLY_MODES {
            return Ok(0);
        }
        let route = self.client.ranges().route(&keys[0]).clone();
        keys.truncate(keys.iter().take_while(|key| route.contains(key)).count());
        self.client.inner.releasing.wait(Some(&keys)).await;
        let look =
            kv::Lock { keys, mode: mode.into(), wait: WaitPolicy::Skip.into(), only_look: true, ..kv::Lock::default() };
        match self.client.send(&route, self.id, request::Body::Lock(look)).await? {
            Routed::Done(response::Body::Lock(answer)) => Ok(answer.rows.len()),
            Routed::Done(_) => Err(unexpected("Lock")),
            Routed::Stale(_) => Ok(0),
        }
    }
}
