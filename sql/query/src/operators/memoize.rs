//! Memoization of subqueries: outer rows with the same values share one run.

use ahash::AHashMap;
use datafusion::execution::memory_pool::MemoryReservation;
use sql_error::SqlResult;
use types::Datum;

use super::{
    Subplan,
    apply::{OuterRow, Prefetched},
    batched_runs::ResultRows,
};
use crate::context::failed;

/// Results that are kept of a LATERAL subquery, and the size of the largest. Each outer row gets a copy of its own.
const RESULTS_MAX: usize = 4096;
const RESULT_BYTES_MAX: usize = 4 << 10;

/// Values by the [identities](OuterRow::identity) of outer rows. When it is full, or the statement has no more memory, it begins anew.
pub(super) struct Memo<V> {
    values: AHashMap<Vec<u8>, V>,
    capacity: usize,
    memory: MemoryReservation,
}

impl<V> Memo<V> {
    pub(super) fn new(capacity: usize, memory: MemoryReservation) -> Self {
        Self { values: AHashMap::new(), capacity, memory }
    }

    pub(super) fn get(&self, identity: &[u8]) -> Option<&V> {
        self.values.get(identity)
    }

    pub(super) fn insert(&mut self, identity: Vec<u8>, value: V, value_bytes: usize) -> SqlResult<()> {
        let bytes = identity.len() + value_bytes;
        if self.values.len() >= self.capacity || self.memory.try_grow(bytes).is_err() {
            self.values.clear();
            self.memory.free();
            self.memory.try_grow(bytes).map_err(failed)?;
        }
        self.values.insert(identity, value);
        Ok(())
    }
}

/// The small results of a LATERAL subquery. Only those of the row interpreter are kept, which runs nothing volatile.
pub(super) struct LateralMemo(Memo<ResultRows>);

impl LateralMemo {
    pub(super) fn new(memory: MemoryReservation) -> Self {
        Self(Memo::new(RESULTS_MAX, memory))
    }

    /// As [`Subplan::ahead`] for all rows of each run.
    pub(super) async fn ahead(&mut self, plan: &Subplan, rows: &[OuterRow]) -> SqlResult<Vec<Option<Prefetched>>> {
        let identities = Vec::from_iter(rows.iter().map(OuterRow::identity));
        let known = |identity: &Vec<u8>| self.0.get(identity).cloned().map(Prefetched::Rows);
        let mut results = Vec::from_iter(identities.iter().map(known));
        let open = Vec::from_iter((0..rows.len()).filter(|at| results[*at].is_none()));
        let found = plan.ahead(open.iter().map(|at| &rows[*at]).collect(), None).await?;
        for (at, result) in open.into_iter().zip(found) {
            if let Some(Prefetched::Rows(rows)) = &result
                && let bytes @ ..=RESULT_BYTES_MAX = bytes_of(rows)
                && self.0.get(&identities[at]).is_none()
            {
                self.0.insert(identities[at].clone(), rows.clone(), bytes)?;
            }
            results[at] = result;
        }
        Ok(results)
    }
}

fn bytes_of(rows: &ResultRows) -> usize {
    let values: usize = rows.iter().flatten().map(|value| size_of::<Datum>() + value.heap_bytes()).sum();
    (rows.len() + 2) * size_of::<ResultRows>() + values
}
