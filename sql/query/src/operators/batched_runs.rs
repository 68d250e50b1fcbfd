//! Runs of a correlated subquery in the row interpreter, which plans it once and shares the requests of many outer rows.
//!
//! An attempt has the interpreter's budget. One that gives up has had no effect, and is repeated for fewer rows. What a single row
//! cannot have within the budget, or fails for, the vectorized path computes in that row's turn.

use std::sync::{Arc, OnceLock};

use futures::future::try_join_all;
use optimizer::{expr::parameterize_outer, ir::Rel};
use parking_lot::Mutex;
use sql_error::SqlResult;
use types::Datum;

use super::{apply::OuterRow, run_ahead::ROWS_MAX};
use crate::{context::Statement, interpreter::RowPlan};

/// By how much an attempt has fewer rows than one that gave up.
const SHRINKING: usize = 4;

/// After the first attempt for some outer rows, so many are under way at once, and share the time of their round trips.
const ATTEMPTS_AT_ONCE_MAX: usize = SHRINKING;

/// The rows of one run.
pub(super) type ResultRows = Vec<Vec<Datum>>;

#[derive(Debug)]
pub(super) struct BatchedRuns {
    /// Made when a row first asks.
    plan: OnceLock<Option<Arc<RowPlan>>>,
    backoff: Mutex<Backoff>,
}

#[derive(Debug, PartialEq, Eq)]
struct Backoff {
    /// Outer rows of the next attempt.
    rows: usize,
    /// Outer rows that go the vectorized way before it, and after the next single row that is too much.
    skipped: usize,
    pause: usize,
}

impl Default for BatchedRuns {
    fn default() -> Self {
        Self { plan: OnceLock::new(), backoff: Mutex::new(Backoff { rows: ROWS_MAX, skipped: 0, pause: 1 }) }
    }
}

impl Backoff {
    /// An attempt for so many rows has ended. Pauses double, so failed attempts cost the logarithm of the runs.
    fn note(&mut self, rows: usize, has_succeeded: bool) {
        match (has_succeeded, rows) {
            (true, _) => (self.rows, self.pause) = ((self.rows + self.rows.div_ceil(8)).min(ROWS_MAX), 1),
            (false, 1) => (self.rows, self.skipped, self.pause) = (1, self.pause, self.pause.saturating_mul(2)),
            (false, _) => self.rows = rows.div_ceil(SHRINKING),
        }
    }
}

impl BatchedRuns {
    /// For each outer row at least the `wanted` first rows of the subquery, or `None`. `outer` are the outer columns that it reads.
    pub(super) async fn results(
        &self,
        statement: &Statement,
        (rel, outer): (&Rel, &[usize]),
        rows: &[&OuterRow],
        wanted: Option<usize>,
    ) -> SqlResult<Vec<Option<ResultRows>>> {
        let plan = self.plan.get_or_init(|| {
            let mut rel = rel.clone();
            parameterize_outer(&mut rel, &|column| outer.partition_point(|known| *known < column));
            RowPlan::of_subquery(rel).map(Arc::new)
        });
        let (mut results, reader) = (Vec::with_capacity(rows.len()), statement.reader());
        let mut at_once = 1;
        while let Some(plan) = plan.as_ref().filter(|_| results.len() < rows.len()) {
            let left = &rows[results.len()..];
            let (skipped, count) = {
                let mut backoff = self.backoff.lock();
                let skipped = backoff.skipped.min(left.len());
                backoff.skipped -= skipped;
                (skipped, backoff.rows.min(left.len()))
            };
            if skipped > 0 {
                results.resize(results.len() + skipped, None);
                continue;
            }
            let batches: Vec<_> = left.chunks(count).take(at_once).collect();
            let attempt = |rows: &&[&OuterRow]| {
                let params = Vec::from_iter(rows.iter().map(|row| row.values.clone()));
                plan.rows_of_each(&reader, &statement.eval, params.into_iter(), wanted)
            };
            let attempts = try_join_all(Vec::from_iter(batches.iter().map(attempt))).await?;
            let has_succeeded = attempts.iter().all(Option::is_some);
            self.backoff.lock().note(count, has_succeeded);
            at_once = if count > 1 || has_succeeded { ATTEMPTS_AT_ONCE_MAX } else { 1 };
            results.extend(attempts.into_iter().map_while(|found| found).flatten().map(Some));
        }
        results.resize(rows.len(), None);
        Ok(results)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_shrink_to_one_row_and_then_pause_longer_and_longer() {
        let mut backoff = BatchedRuns::default().backoff.into_inner();
        let mut fail = || {
            backoff.note(backoff.rows, false);
            (backoff.rows, backoff.skipped)
        };
        assert_eq!([(); 7].map(|()| fail()), [(64, 0), (16, 0), (4, 0), (1, 0), (1, 1), (1, 2), (1, 4)]);
        backoff.note(1, true);
        assert_eq!((backoff.rows, backoff.pause), (2, 1));
    }
}
