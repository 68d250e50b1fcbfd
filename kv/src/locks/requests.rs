//! Sending requests for row locks: in order if they may wait, otherwise to all shards at once.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use proto::{
    ClusterVersion,
    kv::{self, WaitPolicy, request, response},
};

use crate::{
    Attempts, Result, Route, RowLock, Txn,
    client::{Routed, unexpected},
    fan_out::fan_out,
    in_flight::InFlight,
    reads::group_by_route,
    retry::Stale,
};

/// Keys of one lock request: a bound on what one answer carries.
const LOCK_KEYS_MAX: usize = 1024;

/// How far a list of keys is locked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Until {
    End,
    /// No further than the first wait after a key without a value.
    Missing,
    /// No further than so many grants.
    Grants(u32),
}

/// A lock as its shard has granted it.
#[derive(Clone, Debug)]
pub(crate) struct Granted {
    pub(crate) newest: kv::Version,
    pub(crate) may_be_replaced: bool,
    pub(crate) tenure: u64,
}

/// What has become of the request for one key.
#[derive(Clone, Debug)]
pub(crate) enum Answer {
    /// Somebody else holds it.
    Skipped,
    /// The transaction has locked and written it.
    Own,
    Granted(Granted),
}

/// Keys to be locked in one way.
pub(crate) struct LockBatch<'k> {
    pub(crate) keys: &'k [Bytes],
    pub(crate) lock: RowLock,
    pub(crate) until: Until,
    /// One for each key. Those that are there already are not asked for.
    pub(crate) answers: Vec<Option<Answer>>,
}

/// One request.
struct Part {
    batch: usize,
    route: Route,
    positions: Vec<usize>,
}

/// Fills in the answers. Records no grant.
pub(crate) async fn request(txn: &mut Txn, batches: &mut [LockBatch<'_>]) -> Result<()> {
    if batches.iter().any(|batch| txn.in_flight.writes_any(batch.keys)) {
        InFlight::settle(txn).await?;
    }
    let may_wait = batches.iter().any(|batch| batch.lock.wait == WaitPolicy::Block);
    let mut attempts = Attempts::of_lock_wait();
    loop {
        let (parts, mut stale) = (parts_of(txn, batches), None);
        if may_wait || parts.len() < 2 {
            for part in &parts {
                let answer = txn.client.send(&part.route, txn.id, batches[part.batch].body(txn, part)).await?;
                if !batches[part.batch].take(part, answer, &mut stale)? {
                    break;
                }
            }
        } else {
            let send = |part: &Part| batches[part.batch].body(txn, part);
            let requests = parts.iter().map(|part| txn.client.send(&part.route, txn.id, send(part))).collect();
            for (part, answer) in parts.iter().zip(Box::pin(fan_out(requests)).await) {
                batches[part.batch].take(part, answer?, &mut stale)?;
            }
        }
        match stale {
            None => return Ok(()),
            Some(reason) => txn.client.reroute(&mut attempts, reason).await?,
        }
    }
}

fn parts_of(txn: &mut Txn, batches: &[LockBatch<'_>]) -> Vec<Part> {
    let mut parts = Vec::new();
    for (batch, LockBatch { keys, answers, .. }) in batches.iter().enumerate() {
        let missing = keys.iter().enumerate().filter(|(at, _)| answers[*at].is_none());
        for (route, positions) in group_by_route(&txn.client, missing) {
            txn.locks.sites.note(&txn.client, txn.id, route.node);
            if positions.len() <= LOCK_KEYS_MAX {
                parts.push(Part { batch, route, positions });
                continue;
            }
            let part = |chunk: &[usize]| Part { batch, route: route.clone(), positions: chunk.to_vec() };
            parts.extend(positions.chunks(LOCK_KEYS_MAX).map(part));
        }
    }
    parts
}

impl LockBatch<'_> {
    fn body(&self, txn: &Txn, part: &Part) -> request::Body {
        // Where the snapshot is kept, what the answer shows must not change below it after the lock is given back.
        let counts_as_read = txn.client.cluster_version() >= ClusterVersion::LOCKING_READS;
        request::Body::Lock(kv::Lock {
            keys: part.positions.iter().map(|at| self.keys[*at].clone()).collect(),
            mode: self.lock.mode.into(),
            wait: self.lock.wait.into(),
            timeout_ms: self.lock.timeout_ms,
            only_look: false,
            beside: txn.beside.load(Ordering::Relaxed),
            until_missing: self.until == Until::Missing,
            grants_max: if let Until::Grants(count) = self.until { count } else { 0 },
            read_ts: txn.kept_snapshot().filter(|_| counts_as_read).unwrap_or_default().0,
            sequence: txn.locks.sites.sequence(),
        })
    }

    /// Takes a shard's answer, and tells whether later keys are to be asked for.
    fn take(&mut self, part: &Part, answer: Routed<response::Body>, stale: &mut Option<Stale>) -> Result<bool> {
        let least = if self.until == Until::End { part.positions.len() } else { 1 };
        let answer = match answer {
            Routed::Done(response::Body::Lock(answer))
                if (least..=part.positions.len()).contains(&answer.rows.len()) =>
            {
                answer
            }
            Routed::Done(_) => return Err(unexpected("Lock")),
            Routed::Stale(reason) => {
                *stale = Some(reason);
                return Ok(true);
            }
        };
        let is_missing = |row: &kv::LockedRow| row.newest.as_ref().is_some_and(|newest| !newest.present);
        let stops = self.until == Until::Missing && answer.rows.iter().any(is_missing);
        for (at, kv::LockedRow { locked, newest, may_be_replaced, tenure }) in part.positions.iter().zip(answer.rows) {
            let tenure = if tenure == 0 { answer.tenure } else { tenure };
            let granted = Granted { newest: newest.unwrap_or_default(), may_be_replaced, tenure };
            self.answers[*at] = Some(if locked { Answer::Granted(granted) } else { Answer::Skipped });
        }
        Ok(!stops)
    }
}
