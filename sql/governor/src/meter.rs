//! What one session, or one fragment at a shard, uses and waits for.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, AtomicIsize, AtomicU32, AtomicU64, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use proto::kv::Workload;

use crate::{
    guarantee::Guaranteed,
    pool::{Membership, StatementSlot},
    running, watchdog,
};

/// What a statement may compute before it has to take turns: several times what one by key needs.
pub(crate) const SHORT: Duration = Duration::from_millis(2);
/// Checkpoints that a statement passes in any case. Time includes that in which the system has run other threads, so on a busy machine
/// statements by key would pass for long ones, and each would wait with a thread of its own.
const FREE_CHECKPOINTS: u32 = 8;

/// The most that a statement pays in advance. What computes for longer has come to its checkpoints.
const ADVANCE_MAX: Duration = Duration::from_millis(25);

/// Sessions of a pool that are too few to fill the runtime's queue.
const FEW_SESSIONS: usize = 32;

fn nanos(time: Duration) -> i64 {
    time.as_nanos().try_into().unwrap_or(i64::MAX)
}

#[inline]
fn adds_to_overload(membership: &Membership) -> bool {
    membership.peers() > FEW_SESSIONS && watchdog::finds_overload()
}

/// Why a statement is held back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitEvent {
    StatementLimit,
    QueryQueue,
    Processor,
}

impl WaitEvent {
    pub const ALL: [Self; 3] = [Self::StatementLimit, Self::QueryQueue, Self::Processor];

    /// As `pg_stat_activity` shows it.
    pub fn name(self) -> &'static str {
        match self {
            Self::StatementLimit => "StatementLimit",
            Self::QueryQueue => "QueryQueue",
            Self::Processor => "Processor",
        }
    }
}

/// The counts of a session or a fragment, which all its tasks share.
#[derive(Debug)]
pub struct Meter {
    pub(crate) membership: ArcSwap<Membership>,
    /// Nanoseconds that the running statement has computed.
    used: AtomicU64,
    /// The same of the statement before.
    used_before: AtomicU64,
    /// Nanoseconds that it has paid at its admission and not yet computed.
    advance: AtomicI64,
    /// Those that it has come to since it needs a permit.
    checkpoints: AtomicU32,
    /// When it first asked for a permit, in nanoseconds from `made`; 0 until then.
    first_request: AtomicU64,
    made: Instant,
    /// Bytes that its tasks have allocated less those that they have freed, since its transaction began. This overstates what it
    /// has, since tasks of the node free some of them.
    pub(crate) growth: AtomicIsize,
    /// The same when the running statement began.
    pub(crate) growth_before: AtomicIsize,
    /// Bytes of its cursors and prepared statements.
    pub(crate) held: AtomicUsize,
    /// For what its transaction has grown by while the node was full.
    pub(crate) guaranteed: Mutex<Guaranteed>,
    pub(crate) temp_file_bytes: AtomicU64,
    /// How many of its tasks wait, for each event.
    waiting: [AtomicU32; WaitEvent::ALL.len()],
    slots: Mutex<Vec<StatementSlot>>,
    has_slots: AtomicBool,
}

/// Shows a wait for as long as it lives.
#[derive(Debug)]
pub struct Waiting(Arc<Meter>, WaitEvent);

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.waiting[self.1 as usize].fetch_sub(1, Ordering::Relaxed);
    }
}

impl Meter {
    pub fn new(workload: Workload) -> Arc<Self> {
        let (used, checkpoints, growth, growth_before, held, temp_file_bytes, waiting, slots, has_slots) =
            Default::default();
        let (used_before, advance, first_request, guaranteed) = Default::default();
        let membership = ArcSwap::from_pointee(Membership::new(workload));
        Arc::new(Self {
            membership,
            used,
            used_before,
            advance,
            checkpoints,
            first_request,
            made: Instant::now(),
            growth,
            growth_before,
            held,
            guaranteed,
            temp_file_bytes,
            waiting,
            slots,
            has_slots,
        })
    }

    /// Whose work it counts, with their limits.
    pub fn workload(&self) -> Workload {
        self.membership.load().workload.clone()
    }

    /// The OID of the role that it counts for.
    pub fn role(&self) -> u32 {
        self.membership.load().workload.role
    }

    /// Changes the limits for what begins from now on.
    pub fn set_workload(&self, workload: Workload) {
        if self.membership.load().workload != workload {
            self.membership.store(Arc::new(Membership::new(workload)));
        }
    }

    /// A statement begins. Answers whether it needs [`Self::admit`].
    #[inline]
    pub fn begin_statement(&self) -> bool {
        self.settle();
        self.checkpoints.store(0, Ordering::Relaxed);
        let membership = self.membership.load();
        membership.share.takes_turns()
            || adds_to_overload(&membership)
            || membership.pools().any(|(_, limits)| limits.statements.is_some())
    }

    /// Waits until the statement may run. A session keeps its place among the running statements for as long as it may have locks,
    /// so nobody who has a place waits for somebody who needs one. A statement that others may be waiting for all the same passes,
    /// and goes first in the queue for a permit.
    pub async fn admit(self: &Arc<Self>, may_be_awaited: bool) {
        if !self.has_slots.load(Ordering::Relaxed) {
            let (membership, mut slots) = (self.membership.load_full(), Vec::new());
            // All sessions take them in the same order, from the narrowest pool to the widest.
            for (pool, limits) in membership.pools() {
                match limits.statements {
                    Some(limit) if !may_be_awaited => slots.push(pool.take_slot(limit, self).await),
                    Some(_) => slots.push(pool.force_slot()),
                    None => {}
                }
            }
            self.has_slots.store(!slots.is_empty(), Ordering::Relaxed);
            *self.slots.lock() = slots;
        }
        if may_be_awaited {
            // It ranks as if it had asked when the session began.
            self.first_request.store(1, Ordering::Relaxed);
        }
        let is_queued = adds_to_overload(&self.membership.load());
        running::take_turn(is_queued).await;
        self.pay_in_advance();
    }

    /// A statement that first waits for its shards has cost nothing yet, so all that wait behind it would be admitted, too, and then
    /// compute at once. So its pool pays at once what the session's last statement cost.
    fn pay_in_advance(&self) {
        let expected = Duration::from_nanos(self.used_before.load(Ordering::Relaxed)).min(ADVANCE_MAX);
        self.advance.fetch_add(nanos(expected), Ordering::Relaxed);
        self.bill(nanos(expected));
    }

    /// Closes the account of the running statement, if there is one.
    #[inline]
    fn settle(&self) {
        if let used @ 1.. = self.used.load(Ordering::Relaxed) {
            self.used_before.store(used, Ordering::Relaxed);
            self.used.store(0, Ordering::Relaxed);
        }
        self.first_request.store(0, Ordering::Relaxed);
        if self.advance.load(Ordering::Relaxed) > 0 {
            self.bill(-self.advance.swap(0, Ordering::Relaxed));
        }
    }

    fn bill(&self, nanos: i64) {
        self.membership.load().share.unbilled.fetch_add(nanos, Ordering::Relaxed);
    }

    /// The client has all its answers. `has_session_locks` is asked only under a limit.
    #[inline]
    pub fn end_statement(&self, is_in_transaction: bool, has_session_locks: impl FnOnce() -> bool) {
        running::forget_poll();
        self.settle();
        if !is_in_transaction {
            self.growth.store(0, Ordering::Relaxed);
            self.guaranteed.lock().shrink_to(0);
            if self.has_slots.load(Ordering::Relaxed) && !has_session_locks() {
                self.has_slots.store(false, Ordering::Relaxed);
                self.slots.lock().clear();
            }
        }
        self.growth_before.store(self.growth.load(Ordering::Relaxed), Ordering::Relaxed);
    }

    /// Shows a wait.
    pub fn wait_for(self: &Arc<Self>, event: WaitEvent) -> Waiting {
        self.waiting[event as usize].fetch_add(1, Ordering::Relaxed);
        Waiting(Arc::clone(self), event)
    }

    /// What any of its tasks waits for.
    pub fn wait_event(&self) -> Option<WaitEvent> {
        WaitEvent::ALL.into_iter().find(|event| self.waiting[*event as usize].load(Ordering::Relaxed) > 0)
    }

    /// Counts time for the statement and for its pool.
    pub(crate) fn charge(&self, time: Duration) {
        let nanos = nanos(time);
        self.used.fetch_add(nanos.unsigned_abs(), Ordering::Relaxed);
        let draw = |advance: i64| (advance > 0).then(|| (advance - nanos).max(0));
        let advance = self.advance.try_update(Ordering::Relaxed, Ordering::Relaxed, draw).unwrap_or(0);
        self.bill((nanos - advance).max(0));
    }

    /// When the running statement first asked for a permit, which may be `now`.
    pub(crate) fn first_request(&self, now: Instant) -> Instant {
        let age = nanos(now.saturating_duration_since(self.made)).unsigned_abs();
        let earlier = self.first_request.compare_exchange(0, age, Ordering::Relaxed, Ordering::Relaxed).err();
        earlier.map_or(now, |age| self.made + Duration::from_nanos(age))
    }

    pub(crate) fn used(&self) -> Duration {
        Duration::from_nanos(self.used.load(Ordering::Relaxed))
    }

    /// Whether the running statement or the one before has computed for longer than this.
    pub(crate) fn takes_longer_than(&self, time: Duration) -> bool {
        self.used().max(Duration::from_nanos(self.used_before.load(Ordering::Relaxed))) > time
    }

    /// Whether it may compute only with a permit of the scheduler.
    pub(crate) fn needs_permit(&self) -> bool {
        self.used() > SHORT || self.membership.load().share.takes_turns()
    }

    /// Whether it has to wait for one at the checkpoint that it has come to.
    pub(crate) fn waits_at_checkpoint(&self) -> bool {
        self.needs_permit()
            && (self.checkpoints.load(Ordering::Relaxed) >= FREE_CHECKPOINTS
                || self.checkpoints.fetch_add(1, Ordering::Relaxed) >= FREE_CHECKPOINTS)
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, poll};
    use proto::kv::PoolLimits;

    use super::*;

    fn limited(role: u32, database: u32) -> Arc<Meter> {
        let pool = |role, database, limit| PoolLimits { role, database, statements: Some(limit), ..Default::default() };
        Meter::new(Workload { role, pools: vec![pool(role, 0, 1), pool(0, database, 2)], temp_file_bytes: None })
    }

    #[tokio::test]
    async fn a_statement_needs_room_in_each_of_its_pools() {
        let [first, same_role, second, third] = [101, 101, 102, 103].map(|role| limited(role, 100));
        assert!(first.begin_statement());
        first.admit(false).await;
        second.admit(false).await;
        let (mut of_role, mut of_database) = (same_role.admit(false).boxed(), third.admit(false).boxed());
        assert!(poll!(&mut of_role).is_pending() && poll!(&mut of_database).is_pending());
        assert_eq!((third.wait_event(), second.wait_event()), (Some(WaitEvent::StatementLimit), None));
        second.end_statement(true, || false);
        second.end_statement(false, || true);
        assert!(poll!(&mut of_database).is_pending() && second.admit(false).now_or_never().is_some());
        second.end_statement(false, || false);
        assert!(poll!(&mut of_role).is_pending() && poll!(&mut of_database).is_ready());
        first.end_statement(false, || false);
        assert!(poll!(&mut of_role).is_ready());
        assert_eq!(same_role.wait_event(), None);
    }

    #[tokio::test]
    async fn a_statement_pays_in_advance_what_the_last_one_cost_and_in_the_end_what_it_has_cost() {
        let meter = Meter::new(Workload { role: 121, ..Default::default() });
        let billed = || meter.membership.load().share.unbilled.swap(0, Ordering::Relaxed) / 1_000_000;
        let mut bills = Vec::new();
        for milliseconds in [10, 4, 100, 0] {
            meter.begin_statement();
            meter.admit(false).await;
            let at_admission = billed();
            meter.charge(Duration::from_millis(milliseconds));
            meter.end_statement(false, || false);
            bills.push((at_admission, billed()));
        }
        assert_eq!(bills, [(0, 10), (10, -6), (4, 96), (25, -25)]);
    }

    #[test]
    fn a_statement_waits_before_it_begins_while_many_of_its_role_wait_with_threads() {
        let [own, other] = [131, 132].map(|role| Meter::new(Workload { role, ..Default::default() }));
        let pool = Arc::clone(&own.membership.load().share);
        let mut blocked: Vec<_> = std::iter::from_fn(|| (!pool.is_crowded()).then(|| pool.block_thread())).collect();
        assert!(own.begin_statement() && own.needs_permit() && !other.begin_statement());
        blocked.pop();
        assert!(!own.begin_statement());
    }

    #[tokio::test]
    async fn a_holder_of_locks_passes_the_limit_and_counts_against_it() {
        let [first, holder, next] = [111; 3].map(|role| limited(role, 110));
        first.admit(false).await;
        assert!(holder.admit(true).now_or_never().is_some());
        drop(first);
        assert!(next.admit(false).now_or_never().is_none());
        drop(holder);
        assert!(next.admit(false).now_or_never().is_some());
    }
}
