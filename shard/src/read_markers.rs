//! Read markers: how a serializable transaction's point reads stay valid up to a commit timestamp that is not known yet.
//!
//! A staged transaction commits at the highest timestamp of its prepares, so a shard cannot raise its timestamp cache to that when it
//! validates a read. It stores a marker on the key instead. A writer of the key learns the outcome of the marker's transaction, and
//! commits above it. Markers are no locks: a transaction that has only locked the key does not fail the reader.
//!
//! # Invariants
//! * A reader latches its markers and then looks for writers; a writer latches its keys and then looks for markers. One sees the other.
//! * A marker is stored before its latch goes, and its transaction's commit timestamp counts as applied before the marker goes.
//! * Of two transactions that both have markers, only the one with the lower id waits, so waits form no cycle.
//! * A waiting writer latches nothing. Releasing a latch wakes every waiter, so two such writers would keep each other running.

use std::sync::Arc;

use bytes::Bytes;
use proto::{
    Timestamp, TxnId,
    kv::{self, txn_status},
};
use tokio::time::timeout;

use crate::{
    checks::conflict,
    node::PENDING_RECHECK,
    replica::{Failure, Replica},
    serving::At,
    write::Latched,
};

/// What a commit or a prepare latches.
pub(crate) struct Writer<'w> {
    pub(crate) txn: TxnId,
    /// In key order.
    pub(crate) writes: &'w [kv::Write],
    /// Its own markers, if it stores locks or markers in this shard.
    pub(crate) markers: Option<Arc<[Bytes]>>,
    /// It may have markers in some shard.
    pub(crate) has_markers: bool,
}

/// Another transaction's marker on a written key.
struct Marker {
    key: Bytes,
    txn: TxnId,
    /// `None` while it is only latched.
    stored: Option<kv::KeptLock>,
}

impl Writer<'_> {
    /// Latches the keys at a timestamp above `floor` and above every transaction that has marked one of them.
    pub(crate) async fn latch<'r>(
        &self,
        replica: &'r Arc<Replica>,
        at: At,
        mut floor: Timestamp,
    ) -> Result<(Timestamp, Latched<'r>), Failure> {
        let mut ended = Vec::new();
        loop {
            let (ts, latched) = Latched::with_markers(replica, self.txn, self.writes, self.markers.clone(), floor);
            // Otherwise a marker may have come and gone since the timestamp was picked.
            if self.first_marker(replica, &ended).is_none() && replica.shared.latches.applied() < ts.0 {
                return Ok((ts, latched));
            }
            drop(latched);
            floor = floor.max(Box::pin(self.await_markers(replica, at, &mut ended)).await?);
        }
    }

    /// Waits until only `ended` transactions have markers on the keys. Answers the highest commit timestamp of those that it adds.
    async fn await_markers(&self, replica: &Replica, at: At, ended: &mut Vec<TxnId>) -> Result<Timestamp, Failure> {
        let mut highest = Timestamp::ZERO;
        loop {
            let changed = replica.shared.latches.changed();
            replica.check_still(at)?;
            let Some(marker) = self.first_marker(replica, ended) else { return Ok(highest) };
            match self.outcome(replica, &marker).await? {
                Some(commit_ts) => {
                    highest = highest.max(commit_ts);
                    ended.push(marker.txn);
                }
                None => drop(timeout(PENDING_RECHECK, changed).await),
            }
        }
    }

    fn first_marker(&self, replica: &Replica, ended: &[TxnId]) -> Option<Marker> {
        let matters = |txn: TxnId, key: &Bytes| {
            txn != self.txn && !ended.contains(&txn) && self.writes.binary_search_by(|write| write.key.cmp(key)).is_ok()
        };
        let latched = replica.shared.latches.find_marker(matters).map(|(txn, key)| Marker { key, txn, stored: None });
        latched.or_else(|| {
            let (txn, key, stored) = replica.shared.kept.find_marker(matters)?;
            Some(Marker { key, txn, stored: Some(stored) })
        })
    }

    /// When a marker's transaction has committed, or zero if it is aborted. `None` while it is undecided.
    async fn outcome(&self, replica: &Replica, marker: &Marker) -> Result<Option<Timestamp>, Failure> {
        if let Some(commit_ts) = replica.environment.commits.commit_ts(marker.txn) {
            return Ok(Some(commit_ts));
        }
        if let Some(stored) = &marker.stored {
            let status = replica.environment.query_to_end(&crate::replicated_locks::owner(marker.txn, stored)).await?;
            if status.state() != txn_status::State::Pending {
                return Ok(Some(Timestamp(status.commit_ts)));
            }
            // A transaction whose record was forgotten looks pending.
            if replica.shared.kept.get(marker.txn, &marker.key).is_none() {
                return Ok(None);
            }
            if self.has_markers && self.txn > marker.txn {
                return Err(conflict(&marker.key, kv::READ_CONFLICT));
            }
        }
        Ok(None)
    }
}
