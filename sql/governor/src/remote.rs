//! Counts the reads and writes by key that other nodes ask for.
//!
//! They have no meter and never wait for a permit, since their sessions have been admitted at their own nodes. But they use their
//! pool's share here, so that the long computations of other pools leave room for them.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};

use parking_lot::Mutex;
use proto::kv::CpuShare;

use crate::pool::{Pool, PoolId};

/// What one request counts as.
const REQUEST_NANOS: i64 = 50_000;
/// Pools that are told apart between two ticks. The requests of further ones count for nobody.
const POOLS_MAX: usize = 4096;

/// The latest weight of each pool, and its requests since the last tick.
static REQUESTS: Mutex<BTreeMap<PoolId, (u32, i64)>> = Mutex::new(BTreeMap::new());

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
pub(crate) fn bill() -> Vec<Arc<Pool>> {
    let requests = std::mem::take(&mut *REQUESTS.lock());
    let billed = |(id, (weight, count)): (PoolId, (u32, i64))| {
        let pool = Pool::weighted(id, weight);
        pool.unbilled.fetch_add(count * REQUEST_NANOS, Ordering::Relaxed);
        pool
    };
    requests.into_iter().map(billed).collect()
}

#[cfg(test)]
mod tests {
    use proto::kv::{PoolLimits, Workload};

    use super::*;
    use crate::{Meter, current_share};

    #[test]
    fn a_request_counts_for_the_pool_of_the_work_that_has_sent_it() {
        let pools = vec![PoolLimits { role: 141, database: 140, cpu_weight: Some(7), ..PoolLimits::default() }];
        let share = Meter::new(Workload { role: 141, pools, temp_file_bytes: None }).enter(current_share);
        assert_eq!((share, current_share()), (Some(CpuShare { role: 141, database: 140, weight: 7 }), None));
        [share; 3].into_iter().flatten().for_each(note_remote_request);
        let bills: Vec<_> =
            bill().iter().map(|pool| (pool.cpu_share(), pool.unbilled.load(Ordering::Relaxed))).collect();
        assert_eq!(bills, Vec::from_iter(share.map(|share| (share, 3 * REQUEST_NANOS))));
        assert!(bill().is_empty());
    }
}
