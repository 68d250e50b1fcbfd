//! Row versions that commits have replaced or deleted, and that garbage collection may not remove yet: `n_dead_tup`.
//!
//! Each node counts the commits of its own sessions by their time. A version stops counting once the safe point has passed its
//! commit, so the sum over all nodes grows while an old snapshot is held, and falls when that is released.

use std::sync::Arc;

use parking_lot::Mutex;
use proto::kv::RelationReport;
use quick_cache::sync::Cache;
use types::Oid;

/// Tables that are counted, with up to a kilobyte each. The least used are forgotten, and so at last those that were dropped.
const TABLES_MAX: usize = 16_384;
/// Periods that are kept apart for one table. Beyond that the closest two are merged, which keeps their rows counted a little longer.
const PERIODS_MAX: usize = 32;
/// The shortest period.
const PERIOD_MS: u64 = 1000;

/// The counts of a process, by database and [change key](crate::relation_counts::change_key).
#[derive(Debug)]
pub struct DeadRows(Cache<(Oid, Oid), Arc<Mutex<Periods>>>);

impl Default for DeadRows {
    fn default() -> Self {
        Self(Cache::new(TABLES_MAX))
    }
}

impl DeadRows {
    /// Counts the versions that a commit at `at_ms` has made dead. `safe_ms` is the safe point.
    pub fn add(&self, database: Oid, key: Oid, rows: u64, at_ms: u64, safe_ms: u64) {
        let (key, new) = ((database, key), || Ok::<_, std::convert::Infallible>(Arc::default()));
        let Ok(periods) = self.0.get(&key).map_or_else(|| self.0.get_or_insert_with(&key, new), Ok);
        periods.lock().add(rows, at_ms, safe_ms);
    }

    /// The tables of a database that have dead rows above the safe point.
    pub fn reports(&self, database: Oid, safe_ms: u64) -> impl Iterator<Item = RelationReport> {
        let of_database = self.0.iter().filter(move |((of, _), _)| *of == database);
        of_database.filter_map(move |((_, key), periods)| {
            let dead = periods.lock().above(safe_ms);
            (dead > 0).then(|| RelationReport { relation: key.0, dead, ..RelationReport::default() })
        })
    }
}

/// In the order of time.
#[derive(Debug, Default)]
struct Periods(Vec<Period>);

/// The commits between two times, both included.
#[derive(Clone, Copy, Debug)]
struct Period {
    first_ms: u64,
    last_ms: u64,
    rows: u64,
}

impl Periods {
    fn add(&mut self, rows: u64, at_ms: u64, safe_ms: u64) {
        if let Some(newest) =
            self.0.last_mut().filter(|newest| at_ms < (newest.first_ms + PERIOD_MS).max(newest.last_ms))
        {
            (newest.last_ms, newest.rows) = (newest.last_ms.max(at_ms), newest.rows + rows);
            return;
        }
        self.0.retain(|period| period.last_ms >= safe_ms);
        if self.0.len() == PERIODS_MAX {
            let merged_length = |at: &usize| self.0[*at].last_ms - self.0[at - 1].first_ms;
            let at = (1..PERIODS_MAX).min_by_key(merged_length).expect("there are several periods");
            let later = self.0.remove(at);
            let earlier = &mut self.0[at - 1];
            (earlier.last_ms, earlier.rows) = (later.last_ms, earlier.rows + later.rows);
        }
        self.0.push(Period { first_ms: at_ms, last_ms: at_ms, rows });
    }

    fn above(&self, safe_ms: u64) -> u64 {
        self.0.iter().filter(|period| period.last_ms >= safe_ms).map(|period| period.rows).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_count_until_the_safe_point_has_passed_them() {
        let mut periods = Periods::default();
        for (rows, at_ms) in [(1, 5000), (2, 5400), (4, 5300), (8, 9000)] {
            periods.add(rows, at_ms, 0);
        }
        assert_eq!([0, 5400, 5401, 9001].map(|safe_ms| periods.above(safe_ms)), [15, 15, 8, 0]);
    }

    #[test]
    fn a_long_retention_loses_no_row_and_keeps_few_too_long() {
        let (mut periods, retention) = (Periods::default(), 10_000);
        for second in 1..=5 * retention {
            periods.add(1, second * 1000, second.saturating_sub(retention) * 1000);
            assert!(periods.0.len() <= PERIODS_MAX);
        }
        assert!((retention..retention * 11 / 10).contains(&periods.above(4 * retention * 1000)));
    }
}
