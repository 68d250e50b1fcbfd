//! Memoization for LATERAL: outer rows with the same values share one run, as they do for a subquery in an expression.
//!
//! Only results of the row interpreter are kept, and it runs nothing volatile.

use ahash::AHashMap;
use datafusion::execution::memory_pool::MemoryReservation;
use sql_error::SqlResult;
use types::Datum;

use super::{
    Subplan,
    apply::{Ahead, OuterRow},
    batched_runs::Found,
};

/// The largest result that is kept. Each outer row gets a copy of its own.
const RESULT_BYTES_MAX: usize = 4 << 10;

/// Of all results. Beyond it, or when the statement has no more memory, they are forgotten and begun anew.
const BYTES_MAX: usize = 16 << 20;

pub(super) struct Memoized {
    results: AHashMap<Vec<u8>, Found>,
    memory: MemoryReservation,
}

impl Memoized {
    pub(super) fn new(memory: MemoryReservation) -> Self {
        Self { results: AHashMap::new(), memory }
    }

    /// As [`Subplan::ahead`] for all rows of each run.
    pub(super) async fn ahead(&mut self, plan: &Subplan, rows: &[OuterRow]) -> SqlResult<Vec<Option<Ahead>>> {
        let identities = Vec::from_iter(rows.iter().map(OuterRow::identity));
        let known = |identity| self.results.get(identity).cloned().map(Ahead::Rows);
        let mut results = Vec::from_iter(identities.iter().map(known));
        let open = Vec::from_iter((0..rows.len()).filter(|at| results[*at].is_none()));
        let found = plan.ahead(open.iter().map(|at| &rows[*at]).collect(), None).await?;
        for (at, result) in open.into_iter().zip(found) {
            if let Some(Ahead::Rows(rows)) = &result {
                self.keep(&identities[at], rows);
            }
            results[at] = result;
        }
        Ok(results)
    }

    fn keep(&mut self, identity: &[u8], rows: &Found) {
        let values: usize = rows.iter().flatten().map(|value| size_of::<Datum>() + value.heap_bytes()).sum();
        let bytes = identity.len() + (rows.len() + 2) * size_of::<Found>() + values;
        if bytes > RESULT_BYTES_MAX || self.results.contains_key(identity) {
            return;
        }
        if self.memory.size() + bytes > BYTES_MAX || self.memory.try_grow(bytes).is_err() {
            self.results.clear();
            self.memory.free();
            return;
        }
        self.results.insert(identity.to_vec(), rows.clone());
    }
}
