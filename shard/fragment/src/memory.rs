//! The memory that queries share for sorts, hash tables and kept rows, and the disk that they spill to.
//!
//! Each statement, and each fragment at a shard, has an account of its own, which is DataFusion's memory pool for its operators.
//!
//! # Invariants
//! * An account takes at most three quarters of what the others leave (a dynamic threshold), so no statement starves the rest.
//!   The same holds within the limit of its role or its database.
//! * Within an account, operators that can spill do so before they crowd out those that cannot.
//! * A small allowance is granted whatever the others have taken: large statements never make a short one fail.

use std::{
    collections::HashMap,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use arrow::record_batch::RecordBatch;
use datafusion::{
    common::{Result, human_readable_size, resources_err},
    execution::{
        TaskContext,
        memory_pool::{MemoryConsumer, MemoryPool, MemoryReservation},
        runtime_env::RuntimeEnv,
    },
    prelude::SessionConfig,
};
use encryption::SpillDirectory;
use governor::MemoryQuota;
use parking_lot::Mutex;
use sql_error::SqlResult;

use crate::{error::from_datafusion, spill};

/// The part of all memory that each account may use in any case: 4 MiB of the default.
const ALLOWANCE_PART: usize = 256;

/// The same where the memory of its role or database is used up.
const POOL_ALLOWANCE_BYTES: usize = 1 << 20;

/// Bytes of values at which a batch ends although it has few rows. It has at least one row, however wide.
pub const BATCH_BYTES: usize = 4 << 20;

/// What an operator that can spill is granted for its first batch in any case.
const FIRST_BATCH_BYTES: usize = 8 * BATCH_BYTES;

/// Memory that a sort sets aside for merging what it has spilled, unless that is more than its part of all memory. A sort of
/// several partitions sets it aside for each.
const MERGE_BYTES: usize = 10 << 20;
const MERGE_PART: usize = 128;

/// Memory for queries. Cheap to clone.
#[derive(Clone, Debug)]
pub struct QueryMemory {
    limit: usize,
    /// Of all accounts together.
    used: Arc<AtomicUsize>,
    /// Its disk is every account's.
    runtime: Arc<RuntimeEnv>,
}

impl QueryMemory {
    /// So many bytes, with spill files in a directory or else in the system's place for temporary files.
    pub fn new(limit: usize, spill_directory: Option<&SpillDirectory>) -> SqlResult<Self> {
        let runtime = spill::runtime(spill_directory).map_err(|error| from_datafusion(&error))?;
        Ok(Self { limit, used: Arc::default(), runtime })
    }

    /// Bytes that all accounts have reserved.
    pub fn reserved(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    /// Settings for operators that fit this much memory. Making them costs more than many a query.
    pub fn config(&self) -> SessionConfig {
        SessionConfig::new().with_sort_spill_reservation_bytes(MERGE_BYTES.min(self.limit / MERGE_PART))
    }

    /// A new account, which also counts for the pools of the running work.
    pub fn account(&self) -> Arc<dyn MemoryPool> {
        let quota = MemoryQuota::of_current();
        Arc::new(Account { limit: self.limit, used: Arc::clone(&self.used), quota, own: Mutex::default() })
    }

    /// What operators run with that have a new account.
    pub fn task(&self, config: SessionConfig) -> Arc<TaskContext> {
        let runtime = Arc::new(RuntimeEnv { memory_pool: self.account(), ..RuntimeEnv::clone(&self.runtime) });
        let (scalars, lambdas, aggregates, windows) = (HashMap::new(), HashMap::new(), HashMap::new(), HashMap::new());
        Arc::new(TaskContext::new(None, String::new(), config, scalars, lambdas, aggregates, windows, runtime))
    }
}

#[derive(Debug)]
struct Account {
    limit: usize,
    used: Arc<AtomicUsize>,
    quota: MemoryQuota,
    own: Mutex<Own>,
}

/// What the operators of one account have.
#[derive(Debug, Default)]
struct Own {
    /// Operators that can spill.
    spillers: usize,
    spillable: usize,
    unspillable: usize,
}

impl Own {
    fn of(&mut self, reservation: &MemoryReservation) -> &mut usize {
        if reservation.consumer().can_spill() { &mut self.spillable } else { &mut self.unspillable }
    }

    /// Whether a reservation may grow while the account may have `share`. Spillers take half of the room as they come; each is
    /// sure of an equal part of the other half.
    fn admits(&self, reservation: &MemoryReservation, more: usize, share: usize) -> bool {
        let half = share.saturating_sub(self.unspillable) / 2;
        let need_not_spill =
            || self.spillable + more <= half || reservation.size() + more <= half / self.spillers.max(1);
        self.spillable + self.unspillable + more <= share && (!reservation.consumer().can_spill() || need_not_spill())
    }
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl MemoryPool for Account {
    fn name(&self) -> &str {
        "statement"
    }

    fn register(&self, consumer: &MemoryConsumer) {
        self.own.lock().spillers += usize::from(consumer.can_spill());
    }

    fn unregister(&self, consumer: &MemoryConsumer) {
        self.own.lock().spillers -= usize::from(consumer.can_spill());
    }

    fn grow(&self, reservation: &MemoryReservation, more: usize) {
        let mut own = self.own.lock();
        *own.of(reservation) += more;
        self.used.fetch_add(more, Ordering::Relaxed);
        self.quota.add(more);
    }

    fn shrink(&self, reservation: &MemoryReservation, less: usize) {
        let mut own = self.own.lock();
        *own.of(reservation) -= less;
        self.used.fetch_sub(less, Ordering::Relaxed);
        self.quota.subtract(less);
    }

    fn try_grow(&self, reservation: &MemoryReservation, more: usize) -> Result<()> {
        let mut own = self.own.lock();
        let had = own.spillable + own.unspillable;
        let of_pools = self.quota.left().saturating_add(had);
        let share = |used: usize| self.limit.saturating_sub(used.saturating_sub(had)).min(of_pools) / 4 * 3;
        // An operator cannot spill less than one batch, which is in memory already.
        let is_first_batch = reservation.consumer().can_spill() && reservation.size() == 0 && more <= FIRST_BATCH_BYTES;
        let is_small =
            is_first_batch || had + more <= (self.limit / ALLOWANCE_PART).min(of_pools.max(POOL_ALLOWANCE_BYTES));
        let grown = |used| (is_small || own.admits(reservation, more, share(used))).then_some(used + more);
        if let Err(used) = self.used.try_update(Ordering::Relaxed, Ordering::Relaxed, grown) {
            let (name, more, had) =
                (reservation.consumer().name(), human_readable_size(more), human_readable_size(had));
            let share = human_readable_size(share(used));
            return resources_err!("{name} needs {more} more, while the statement has {had} and may have {share}");
        }
        *own.of(reservation) += more;
        self.quota.add(more);
        Ok(())
    }

    fn reserved(&self) -> usize {
        let own = self.own.lock();
        own.spillable + own.unspillable
    }
}

/// Bytes of a batch's own values, also if it is a slice of a larger one.
pub fn batch_bytes(batch: &RecordBatch) -> usize {
    let sizes = batch.columns().iter().map(|column| {
        let data = column.to_data();
        data.get_slice_memory_size().unwrap_or_else(|_| data.get_array_memory_size())
    });
    sizes.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: usize = 1 << 20;

    fn reservation(account: &Arc<dyn MemoryPool>, spills: bool) -> MemoryReservation {
        MemoryConsumer::new("test").with_can_spill(spills).register(account)
    }

    /// Takes all that is granted.
    fn fill(reservation: &MemoryReservation) -> usize {
        while reservation.try_grow(MB).is_ok() {}
        reservation.size() / MB
    }

    #[test]
    fn each_statement_leaves_room_for_the_next() {
        let memory = QueryMemory::new(1024 * MB, None).unwrap();
        let statements: Vec<_> = (0..7).map(|_| reservation(&memory.account(), false)).collect();
        assert_eq!(statements.iter().map(fill).collect::<Vec<_>>(), [768, 192, 48, 12, 4, 4, 4]);
        drop(statements);
        assert_eq!(memory.reserved(), 0);
    }

    #[test]
    fn what_can_spill_leaves_room_for_what_cannot() {
        let account = QueryMemory::new(1024 * MB, None).unwrap().account();
        let (one, other) = (reservation(&account, true), reservation(&account, true));
        assert_eq!((fill(&one), fill(&other), fill(&reservation(&account, false))), (384, 192, 192));
    }
}
