//! Ends statements with 53200 before the kernel ends the process, and holds pools to their limits.
//!
//! Operators count what they keep. For all else the allocator's count is the backstop: work fails at a checkpoint once it has
//! several times what the node has left. So the largest statement fails first, and some room stays for the others.
//! Many statements together can take that room, too, so each pool has a [guarantee](crate::guarantee).

use std::sync::{Arc, atomic::Ordering};

use sql_error::{SqlError, SqlResult, SqlState};

use crate::{
    Meter, current,
    guarantee::Guaranteed,
    heap,
    pool::{Membership, Pool},
    resident, running,
};

/// Work may have so many times what is left, which is four fifths of what the others leave.
const TIMES_WHAT_IS_LEFT: usize = 4;
/// Work is large from one part in so many of the heap. Smaller work is not refused for what RocksDB has, which it could not change.
const LARGE_PART: usize = 8;
/// What a statement may allocate in any case, so that one can still look at a full node, and end transactions there.
const ALLOWANCE_BYTES: usize = 1 << 20;
/// Beyond that, each pool is guaranteed one part in so many of the heap.
const GUARANTEED_PART: usize = 32;

fn megabytes(bytes: usize) -> usize {
    bytes.div_ceil(1 << 20)
}

fn out_of_memory(detail: String, hint: &str) -> SqlError {
    SqlError::new(SqlState::OutOfMemory, "out of memory").with_detail(detail).with_hint(hint)
}

fn over_limit(limit: usize) -> SqlError {
    let detail = format!("The sessions of this role or database may have {} MB on a node.", megabytes(limit));
    out_of_memory(detail, "sharddb.memory_limit sets that.")
}

/// Fails if work that has `own` bytes may not allocate `more`.
fn check_node(own: usize, more: usize) -> SqlResult<()> {
    let (needed, mut left) = (own.saturating_add(more), heap::limit().saturating_sub(heap::total()));
    let is_enough = |left: usize| needed <= left.saturating_sub(more).saturating_mul(TIMES_WHAT_IS_LEFT);
    if needed > heap::limit() / LARGE_PART && is_enough(left) {
        left = left.min(resident::left(is_enough));
    }
    if is_enough(left) {
        return Ok(());
    }
    let detail = format!("The session needs {} MB, and the node has {} MB left.", megabytes(needed), megabytes(left));
    Err(out_of_memory(detail, "The server's --memory sets the memory of a node."))
}

/// Whether the pool's guarantee has room for work that has been refused so many bytes.
fn is_guaranteed(bytes: usize, meter: &Meter, taken: &mut Guaranteed) -> bool {
    taken.cover(bytes, &meter.membership.load().share, heap::limit() / GUARANTEED_PART)
}

/// Fails if a transaction that has grown by so many bytes may not allocate `more`.
fn check_growth(meter: &Meter, growth: usize, more: usize) -> SqlResult<()> {
    let own = growth.min(heap::total());
    match check_node(own, more) {
        Err(_) if is_guaranteed(own.saturating_add(more), meter, &mut meter.guaranteed.lock()) => Ok(()),
        outcome => outcome,
    }
}

/// Fails if one more thread may not wait at a checkpoint. What threads keep in the allocator is no part of the heap.
pub(crate) fn check_thread(pool: &Pool) -> SqlResult<()> {
    if pool.is_crowded() && resident::is_exhausted() {
        let detail = "The node has no memory left for so many long statements of one role.".to_owned();
        return Err(out_of_memory(detail, "With sharddb.max_running_statements they wait instead."));
    }
    Ok(())
}

fn positive(bytes: isize) -> usize {
    bytes.try_into().unwrap_or(0)
}

/// Fails with 53200 if the running work has more memory than it may, or would have with `more` bytes.
pub fn check_memory(more: usize) -> SqlResult<()> {
    let check = |meter: &Meter, in_poll: isize| {
        let growth = meter.growth.load(Ordering::Relaxed);
        let of_statement = growth - meter.growth_before.load(Ordering::Relaxed);
        if positive(of_statement.max(in_poll)).saturating_add(more) <= ALLOWANCE_BYTES {
            return Ok(());
        }
        // The growth of many polls overstates too much for a limit that holds while the node has room.
        let needed = positive(in_poll).saturating_add(more);
        let membership = meter.membership.load();
        if let Some(limit) = limits(&membership).map(|(limit, _)| limit).find(|limit| needed > *limit) {
            return Err(over_limit(limit));
        }
        check_growth(meter, positive(growth.max(in_poll)), more)
    };
    running::with_growth(check).unwrap_or_else(|| if more > ALLOWANCE_BYTES { check_node(0, more) } else { Ok(()) })
}

/// What the running work has allocated less what it has freed. The difference of two answers within a statement is the size of
/// what was built in between.
pub fn allocated() -> isize {
    running::with_growth(|meter, _| meter.growth.load(Ordering::Relaxed)).unwrap_or(0)
}

impl Meter {
    /// Fails with 53200 if the open transaction has more memory than it may. Many statements that are each within their allowance
    /// are refused by this.
    #[inline]
    pub fn check_transaction(&self) -> SqlResult<()> {
        match positive(self.growth.load(Ordering::Relaxed)) {
            ..=ALLOWANCE_BYTES => Ok(()),
            growth => check_growth(self, growth, 0),
        }
    }
}

/// The limit and the counted bytes of each pool that has a limit.
fn limits(membership: &Membership) -> impl Iterator<Item = (usize, usize)> {
    membership.pools().filter_map(|(pool, limits)| {
        Some((limits.memory_bytes?.try_into().unwrap_or(usize::MAX), pool.memory.load(Ordering::Relaxed)))
    })
}

/// Counts memory for the pools of the work that made this. Its user takes back what it has added.
#[derive(Debug)]
pub struct MemoryQuota(Option<Arc<Membership>>);

impl MemoryQuota {
    pub fn of_current() -> Self {
        Self(current().map(|meter| meter.membership.load_full()))
    }

    /// Bytes that every pool still has room for.
    pub fn left(&self) -> usize {
        let pools = self.0.iter().flat_map(|membership| limits(membership));
        pools.map(|(limit, counted)| limit.saturating_sub(counted)).min().unwrap_or(usize::MAX)
    }

    pub fn add(&self, bytes: usize) {
        for (pool, _) in self.0.iter().flat_map(|membership| membership.pools()) {
            pool.memory.fetch_add(bytes, Ordering::Relaxed);
        }
    }

    pub fn subtract(&self, bytes: usize) {
        for (pool, _) in self.0.iter().flat_map(|membership| membership.pools()) {
            let before = pool.memory.fetch_sub(bytes, Ordering::Relaxed);
            debug_assert!(before >= bytes, "only what was added is subtracted");
        }
    }

    fn check(&self, more: usize) -> SqlResult<()> {
        let mut pools = self.0.iter().flat_map(|membership| limits(membership));
        pools.find(|(limit, counted)| counted + more > *limit).map_or(Ok(()), |(limit, _)| Err(over_limit(limit)))
    }
}

/// Memory that a session keeps from one statement to the next, counted for as long as this lives.
#[derive(Debug)]
pub struct HeldMemory {
    meter: Option<Arc<Meter>>,
    quota: MemoryQuota,
    guaranteed: Guaranteed,
    bytes: usize,
}

impl HeldMemory {
    /// None yet, for the running work's session.
    pub fn of_current() -> Self {
        Self { meter: current(), quota: MemoryQuota::of_current(), guaranteed: Guaranteed::default(), bytes: 0 }
    }

    /// So many bytes, which are allocated already.
    pub fn try_new(bytes: usize) -> SqlResult<Self> {
        let mut held = Self::of_current();
        held.try_resize(bytes).map(|()| held)
    }

    /// # Errors
    /// 53200 if it grows beyond what the session or one of its pools may have. It keeps its size then.
    pub fn try_resize(&mut self, bytes: usize) -> SqlResult<()> {
        let Some(meter) = &self.meter else { return Ok(()) };
        let Some(more) = bytes.checked_sub(self.bytes).filter(|more| *more > 0) else {
            self.shrink_to(bytes);
            return Ok(());
        };
        self.quota.check(more)?;
        if let Err(error) = check_node(meter.held.load(Ordering::Relaxed) + more, 0)
            && !is_guaranteed(bytes, meter, &mut self.guaranteed)
        {
            return Err(error);
        }
        self.quota.add(more);
        meter.held.fetch_add(more, Ordering::Relaxed);
        self.bytes = bytes;
        Ok(())
    }

    /// Gives back what it has beyond so many bytes.
    pub fn shrink_to(&mut self, bytes: usize) {
        if let (Some(meter), Some(less @ 1..)) = (&self.meter, self.bytes.checked_sub(bytes)) {
            self.quota.subtract(less);
            self.guaranteed.shrink_to(bytes);
            meter.held.fetch_sub(less, Ordering::Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for HeldMemory {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

#[cfg(test)]
mod tests {
    use proto::kv::Workload;

    use super::*;

    const MB: usize = 1 << 20;

    #[test]
    fn on_a_full_node_each_role_has_its_guarantee_and_no_more() {
        heap::set_limit(4 * MB * GUARANTEED_PART);
        heap::count(heap::limit().cast_signed());
        let session = |role| Meter::new(Workload { role, ..Workload::default() });
        let (one, its_peer, other) = (session(151), session(151), session(152));
        let hold =
            |meter: &Arc<Meter>, bytes| meter.enter(|| HeldMemory::try_new(bytes)).map_err(|error| error.state());
        let may_allocate = |meter: &Arc<Meter>, bytes| meter.enter(|| check_memory(bytes)).is_ok();

        let mut held = hold(&one, 3 * MB).expect("it is within the guarantee");
        assert_eq!(hold(&its_peer, 2 * MB).err(), Some(SqlState::OutOfMemory));
        assert!(!may_allocate(&its_peer, 2 * MB) && may_allocate(&its_peer, ALLOWANCE_BYTES));
        assert!(may_allocate(&other, 4 * MB) && !may_allocate(&other, 4 * MB + 1));

        held.shrink_to(2 * MB);
        assert!(may_allocate(&its_peer, 2 * MB));
        its_peer.end_statement(true, || false);
        assert!(held.try_resize(3 * MB).is_err(), "the transaction keeps its part");
        its_peer.end_statement(false, || false);
        assert!(held.try_resize(4 * MB).is_ok());
        drop(held);
        assert!(hold(&its_peer, 4 * MB).is_ok());
    }
}
