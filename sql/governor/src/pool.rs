//! Resource pools: what all sessions of a role, of a database, or of a role in one database use of this node together.
//!
//! A pool only counts. Its limits come with each session or fragment, from the catalog that its statement sees.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicI64, AtomicU32, AtomicUsize, Ordering},
    },
};

use parking_lot::Mutex;
use proto::kv::{CpuShare, PoolLimits, Workload};
use tokio::sync::Notify;

use crate::{Meter, WaitEvent};

/// The weight of a role for which none is set.
pub(crate) const DEFAULT_WEIGHT: u32 = 100;

/// Computations of a pool that wait with a thread each, from which on it is [crowded](Pool::is_crowded).
const BLOCKED_THREADS_MAX: u32 = 16;

/// The OIDs of a role and of a database; 0 stands for all.
pub(crate) type PoolId = (u32, u32);

static POOLS: Mutex<BTreeMap<PoolId, Weak<Pool>>> = Mutex::new(BTreeMap::new());

#[derive(Debug, Default)]
pub(crate) struct Pool {
    pub(crate) id: PoolId,
    pub(crate) weight: AtomicU32,
    /// Nanoseconds of work that the scheduler has not yet taken from its balance; negative after a refund.
    pub(crate) unbilled: AtomicI64,
    /// It has used more than its share, or has a rival and a crowd that waits.
    pub(crate) is_throttled: AtomicBool,
    /// Its computations that wait for a permit at a checkpoint.
    blocked_threads: AtomicU32,
    /// Bytes that operators, cursors and prepared statements have counted.
    pub(crate) memory: AtomicUsize,
    /// Bytes that its work has taken of its [guarantee](crate::guarantee).
    pub(crate) guaranteed: AtomicUsize,
    /// Those that run under a limit.
    statements: AtomicU32,
    /// Held by the statement that is next. Its waiters are served in order.
    front: tokio::sync::Mutex<()>,
    left: Notify,
}

impl Pool {
    pub(crate) fn named(id: PoolId) -> Arc<Self> {
        let mut pools = POOLS.lock();
        pools.get(&id).and_then(Weak::upgrade).unwrap_or_else(|| {
            pools.retain(|_, pool| pool.strong_count() > 0);
            let pool = Arc::new(Self { id, weight: AtomicU32::new(DEFAULT_WEIGHT), ..Self::default() });
            pools.insert(id, Arc::downgrade(&pool));
            pool
        })
    }

    /// The same, with the weight that it has from now on.
    pub(crate) fn weighted(id: PoolId, weight: u32) -> Arc<Self> {
        let pool = Self::named(id);
        pool.weight.store(weight.max(1), Ordering::Relaxed);
        pool
    }

    pub(crate) fn cpu_share(&self) -> CpuShare {
        CpuShare { role: self.id.0, database: self.id.1, weight: self.weight.load(Ordering::Relaxed) }
    }

    /// Those that somebody uses.
    pub(crate) fn all() -> Vec<Arc<Self>> {
        POOLS.lock().values().filter_map(Weak::upgrade).collect()
    }

    /// Each waiting thread keeps some megabytes in the allocator, so further work should wait before it begins, where it needs none.
    pub(crate) fn is_crowded(&self) -> bool {
        self.blocked_threads.load(Ordering::Relaxed) >= BLOCKED_THREADS_MAX
    }

    /// Whether even its short statements wait for their turn.
    #[inline]
    pub(crate) fn takes_turns(&self) -> bool {
        self.is_throttled.load(Ordering::Relaxed) || self.is_crowded()
    }

    /// Counts a thread as waiting at a checkpoint.
    pub(crate) fn block_thread(self: &Arc<Self>) -> BlockedThread {
        self.blocked_threads.fetch_add(1, Ordering::Relaxed);
        BlockedThread(Arc::clone(self))
    }

    /// Counts a statement as running, whatever the limit.
    pub(crate) fn force_slot(self: &Arc<Self>) -> StatementSlot {
        self.statements.fetch_add(1, Ordering::Relaxed);
        StatementSlot(Arc::clone(self))
    }

    /// Waits until fewer than `limit` statements run.
    pub(crate) async fn take_slot(self: &Arc<Self>, limit: u32, meter: &Arc<Meter>) -> StatementSlot {
        let _waiting = meter.wait_for(WaitEvent::StatementLimit);
        let _front = self.front.lock().await;
        while self.statements.load(Ordering::Relaxed) >= limit {
            self.left.notified().await;
        }
        self.force_slot()
    }
}

pub(crate) struct BlockedThread(Arc<Pool>);

impl Drop for BlockedThread {
    fn drop(&mut self) {
        self.0.blocked_threads.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A running statement of a pool.
#[derive(Debug)]
pub(crate) struct StatementSlot(Arc<Pool>);

impl Drop for StatementSlot {
    fn drop(&mut self) {
        self.0.statements.fetch_sub(1, Ordering::Relaxed);
        self.0.left.notify_one();
    }
}

/// The pools that a piece of work counts for.
#[derive(Debug)]
pub(crate) struct Membership {
    pub(crate) workload: Workload,
    /// One for each of the workload's limits.
    pools: Vec<Arc<Pool>>,
    /// Whose share of the processors it uses: the first pool with a weight, or else its role's.
    pub(crate) share: Arc<Pool>,
}

impl Membership {
    /// About how many sessions and fragments have the same share of the processors.
    pub(crate) fn peers(&self) -> usize {
        Arc::strong_count(&self.share)
    }

    pub(crate) fn new(workload: Workload) -> Self {
        let weighted = workload.pools.iter().find_map(|pool| Some(((pool.role, pool.database), pool.cpu_weight?)));
        let (id, weight) = weighted.unwrap_or(((workload.role, 0), DEFAULT_WEIGHT));
        let share = Pool::weighted(id, weight);
        let pools = workload.pools.iter().map(|limits| Pool::named((limits.role, limits.database))).collect();
        Self { workload, pools, share }
    }

    pub(crate) fn pools(&self) -> impl Iterator<Item = (&Arc<Pool>, &PoolLimits)> {
        self.pools.iter().zip(&self.workload.pools)
    }
}
