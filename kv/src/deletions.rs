//! Reading which keys others have deleted since a statement has seen them.

use bytes::Bytes;
use proto::{
    Timestamp,
    kv::{self, request, response},
};

use crate::{
    Attempts, Result, Txn,
    client::{Routed, unexpected},
    reads::{GET_KEYS_MAX, group_by_route},
};

/// A key that a transaction has deleted, whether or not it had a value.
#[derive(Clone, Debug)]
pub struct Deletion {
    /// The key.
    pub key: Bytes,
    /// When the transaction committed.
    pub commit_ts: Timestamp,
}

impl Txn {
    /// For each prefix, the deletions of keys that begin with it: those committed after `since`, and no later
    /// than the newest version that this transaction has locked.
    ///
    /// A node of the first release ignores the question, and so knows of none.
    #[boxed::future]
    pub async fn deletions(&mut self, prefixes: &[Bytes], since: Timestamp) -> Result<Vec<Vec<Deletion>>> {
        let deleted_since = since.0;
        let mut found: Vec<Option<Vec<Deletion>>> = vec![None; prefixes.len()];
        let mut attempts = Attempts::default();
        loop {
            self.registered_snapshot().map_or(Ok(()), |snapshot| self.client.check_snapshot(snapshot.0))?;
            let missing = prefixes.iter().enumerate().filter(|(at, _)| found[*at].is_none());
            let mut stale = None;
            for (route, positions) in group_by_route(&self.client, missing) {
                for chunk in positions.chunks(GET_KEYS_MAX) {
                    let keys = chunk.iter().map(|at| prefixes[*at].clone()).collect();
                    let get = kv::Get { keys, read_ts: self.observed.0, deleted_since };
                    match self.client.send(&route, self.read_id(), request::Body::Get(get)).await? {
                        Routed::Done(response::Body::Get(got)) => distribute(got.deletions, chunk, &mut found)?,
                        Routed::Done(_) => return Err(unexpected("Get")),
                        Routed::Stale(reason) => stale = Some(reason),
                    }
                }
            }
            match stale {
                None => return Ok(found.into_iter().map(Option::unwrap_or_default).collect()),
                Some(reason) => self.client.reroute(&mut attempts, reason).await?,
            }
        }
    }
}

/// Files the answer to a request about the prefixes at these positions.
fn distribute(answer: Vec<kv::Deletion>, positions: &[usize], found: &mut [Option<Vec<Deletion>>]) -> Result<()> {
    positions.iter().for_each(|at| found[*at] = Some(Vec::new()));
    for kv::Deletion { prefix, key, commit_ts } in answer {
        let at = positions.get(prefix as usize).ok_or_else(|| unexpected("Get"))?;
        found[*at].get_or_insert_default().push(Deletion { key, commit_ts: Timestamp(commit_ts) });
    }
    Ok(())
}
