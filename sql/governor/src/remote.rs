//! Counts the reads and writes by key that other nodes ask for, and the Raft entries that they send.
//!
//! They have no meter and never wait for a permit, since their sessions have been admitted at their own nodes. But they use their
//! pool's share here, so that the long computations of other pools leave room for them.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use parking_lot::Mutex;
use proto::kv::CpuShare;

use crate::pool::{DEFAULT_WEIGHT, Pool, PoolId};

/// What one request counts as.
const REQUEST_NANOS: i64 = 50_000;
/// What a follower needs for an append: to write, sync, answer and apply it.
const APPEND_NANOS: i64 = 200_000;
/// The pool that appends count for. No role or database has this OID.
const REPLICATION: PoolId = (u32::MAX, u32::MAX);
/// Pools that are told apart between two ticks. The requests of further ones count for nobody.
const POOLS_MAX: usize = 4096;

/// The latest weight of each pool, and its requests since the last tick.
static REQUESTS: Mutex<BTreeMap<PoolId, (u32, i64)>> = Mutex::new(BTreeMap::new());
static APPENDS: AtomicU32 = AtomicU32::new(0);

/// A leader has sent entries. They name no role, and on a follower they may be all that a busy role needs.
#[inline]
pub fn note_replication() {
    APPENDS.fetch_add(1, Ordering::Relaxed);
}

/// Another node has asked for a read or a write by key.
pub fn note_remote_request(CpuShare { role, database, weight }: CpuShare) {
    let mut requests = REQUESTS.lock();
    if let Some(known) = requests.get_mut(&(role, database)) {
        *known = (weight, known.1 + 1);
    } else if requests.len() < POOLS_MAX {
        requests.insert((role, database), (weight, 1));
    }
}

/// Bills the pools for what was noted. Answers them, since nobody else may keep them alive.
///
/// Appends count only beside a crowd of long computations. A few leave room enough, and would be held back by their own writes.
pub(crate) fn bill(has_long_crowd: bool) -> Vec<Arc<Pool>> {
    let billed = |id: PoolId, weight: u32, nanos: i64| {
        let pool = Pool::weighted(id, weight);
        pool.unbilled.fetch_add(nanos, Ordering::Relaxed);
        pool
    };
    let (requests, appends) = (std::mem::take(&mut *REQUESTS.lock()), i64::from(APPENDS.swap(0, Ordering::Relaxed)));
    let replication =
        (has_long_crowd && appends > 0).then(|| billed(REPLICATION, DEFAULT_WEIGHT, appends * APPEND_NANOS));
    let pools = requests.into_iter().map(|(id, (weight, count))| billed(id, weight, count * REQUEST_NANOS));
    pools.chain(replication).collect()
}

#[cfg(test)]
mod tests {
    use proto::kv::{PoolLimits, Workload};

    use super::*;
    use crate::{Meter, current_share};

    fn bills(has_long_crowd: bool) -> Vec<(PoolId, u32, i64)> {
        let read = |pool: Arc<Pool>| (pool.id, pool.cpu_share().weight, pool.unbilled.load(Ordering::Relaxed));
        bill(has_long_crowd).into_iter().map(read).collect()
    }

    #[test]
    fn a_request_counts_for_the_pool_of_its_sender_and_an_append_only_beside_a_crowd() {
        let pools = vec![PoolLimits { role: 141, database: 140, cpu_weight: Some(7), ..PoolLimits::default() }];
        let share = Meter::new(Workload { role: 141, pools, temp_file_bytes: None }).enter(current_share);
        assert_eq!((share, current_share()), (Some(CpuShare { role: 141, database: 140, weight: 7 }), None));
        [share; 3].into_iter().flatten().for_each(note_remote_request);
        note_replication();
        assert_eq!(bills(false), [((141, 140), 7, 3 * REQUEST_NANOS)]);
        assert_eq!(bills(true), []);
        note_replication();
        assert_eq!(bills(true), [(REPLICATION, DEFAULT_WEIGHT, APPEND_NANOS)]);
    }
}
