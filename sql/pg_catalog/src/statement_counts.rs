//! What statements have cost, for `pg_stat_statements`.
//!
//! Runs are counted by role, database and the statement without its constants. Each node counts its own; who asks gets the
//! sum of all.

use std::{
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64, Ordering},
    },
    time::Instant,
};

use access::clock::micros_now;
use parking_lot::Mutex;
use parser::Shape;
use proto::kv::{ForgetStatements, StatementReport, StatementReports};
use quick_cache::sync::Cache;
use telemetry::round_trips;
use types::Oid;

/// Statements counted apart, as PostgreSQL's `pg_stat_statements.max` is at first. The least used are forgotten.
const STATEMENTS_MAX: usize = 5000;
/// Bytes kept of a statement's text.
const TEXT_BYTES_MAX: usize = 4096;

/// Whose runs are counted together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Key {
    pub role: Oid,
    pub database: Oid,
    pub statement: i64,
}

impl Key {
    fn is_meant(&self, which: &ForgetStatements) -> bool {
        (which.role == 0 || which.role == self.role.0)
            && (which.database == 0 || which.database == self.database.0)
            && (which.statement == 0 || which.statement == self.statement)
    }
}

/// The statements of a process.
#[derive(Debug)]
pub struct StatementCounts {
    kept: Cache<Key, Arc<Counted>>,
    /// Statements that were ever new, those forgotten on demand left out.
    entered: AtomicU64,
    began: AtomicI64,
}

#[derive(Debug)]
struct Counted {
    text: String,
    cost: Mutex<Cost>,
}

/// Times are milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Cost {
    pub(crate) calls: u64,
    pub rows: u64,
    pub(crate) least: f64,
    pub(crate) most: f64,
    pub(crate) mean: f64,
    /// Sum of the squares of what runs differ from the mean.
    pub(crate) squares: f64,
    pub(crate) round_trips: u64,
}

impl Cost {
    fn of_one(time: f64, rows: u64) -> Self {
        Self { calls: 1, rows, least: time, most: time, mean: time, ..Self::default() }
    }

    /// The cost of two groups of runs together.
    pub(crate) fn with(self, other: Self) -> Self {
        if self.calls == 0 {
            return other;
        }
        let calls = self.calls + other.calls;
        let (apart, part) = (other.mean - self.mean, other.calls as f64 / calls as f64);
        Self {
            calls,
            rows: self.rows + other.rows,
            least: self.least.min(other.least),
            most: self.most.max(other.most),
            mean: self.mean + apart * part,
            squares: self.squares + other.squares + apart * apart * self.calls as f64 * part,
            round_trips: self.round_trips + other.round_trips,
        }
    }
}

impl Default for StatementCounts {
    fn default() -> Self {
        Self { kept: Cache::new(STATEMENTS_MAX), entered: AtomicU64::new(0), began: AtomicI64::new(micros_now()) }
    }
}

/// The clock and the session's round trips at the start of a run.
#[derive(Clone, Copy, Debug)]
pub struct Start {
    time: Instant,
    round_trips: u64,
}

impl Start {
    pub fn now() -> Self {
        Self { time: Instant::now(), round_trips: round_trips::count() }
    }
}

/// A run that is to be counted when it has ended.
#[derive(Debug)]
pub struct Run {
    began: Start,
    counted: Arc<Counted>,
}

impl Run {
    /// It has ended with so many rows.
    pub fn end(self, rows: u64) {
        let round_trips = round_trips::count().saturating_sub(self.began.round_trips);
        let cost = Cost { round_trips, ..Cost::of_one(self.began.time.elapsed().as_secs_f64() * 1e3, rows) };
        let mut known = self.counted.cost.lock();
        *known = known.with(cost);
    }
}

impl StatementCounts {
    /// A run that began at this time.
    pub fn run(&self, key: Key, shape: &Shape, began: Start) -> Run {
        let counted = self.kept.get(&key).unwrap_or_else(|| self.enter(key, shape));
        Run { began, counted }
    }

    fn enter(&self, key: Key, shape: &Shape) -> Arc<Counted> {
        let text = &shape.text[..shape.text.floor_char_boundary(TEXT_BYTES_MAX)];
        let counted = Arc::new(Counted { text: text.to_owned(), cost: Mutex::default() });
        self.kept.insert(key, Arc::clone(&counted));
        self.entered.fetch_add(1, Ordering::Relaxed);
        counted
    }

    /// Begins to count some statements anew.
    pub fn forget(&self, which: &ForgetStatements) {
        let before = self.kept.len();
        self.kept.retain(|key, _| !key.is_meant(which));
        self.entered.fetch_sub((before - self.kept.len().min(before)) as u64, Ordering::Relaxed);
        if *which == ForgetStatements::default() {
            self.entered.store(self.kept.len() as u64, Ordering::Relaxed);
            self.began.store(micros_now(), Ordering::Relaxed);
        }
    }

    /// What all of them have cost.
    pub fn reports(&self) -> StatementReports {
        let reports: Vec<StatementReport> =
            self.kept.iter().map(|(key, counted)| report(key, &counted.text, *counted.cost.lock())).collect();
        let forgotten = self.entered.load(Ordering::Relaxed).saturating_sub(reports.len() as u64);
        StatementReports { reports, forgotten, began: self.began.load(Ordering::Relaxed) }
    }
}

fn report(key: Key, text: &str, cost: Cost) -> StatementReport {
    StatementReport {
        role: key.role.0,
        database: key.database.0,
        id: key.statement,
        text: text.to_owned(),
        calls: cost.calls,
        rows: cost.rows,
        least: cost.least,
        most: cost.most,
        mean: cost.mean,
        squares: cost.squares,
        round_trips: cost.round_trips,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn costs_add_up_in_any_order() {
        let one = |time| Cost { round_trips: 2, ..Cost::of_one(time, 1) };
        let all = [2.0, 4.0, 9.0].map(one).into_iter().fold(Cost::default(), Cost::with);
        assert_eq!(all, Cost { calls: 3, rows: 3, least: 2.0, most: 9.0, mean: 5.0, squares: 26.0, round_trips: 6 });
        assert_eq!(one(9.0).with(one(2.0).with(one(4.0))).squares, 26.0);
    }

    #[test]
    fn some_statements_are_forgotten() {
        let counts = StatementCounts::default();
        let shape = parser::shape("select 1").expect("the text has only tokens");
        for (role, rows) in [(1, 5), (2, 7)] {
            let key = Key { role: Oid(role), database: Oid(3), statement: shape.id };
            counts.run(key, &shape, Start::now()).end(rows);
        }
        counts.forget(&ForgetStatements { role: 1, ..ForgetStatements::default() });
        let left = counts.reports();
        assert_eq!((left.reports.len(), left.reports[0].rows, left.forgotten), (1, 7, 0));
        assert_eq!(left.reports[0].text, "select $1");
        counts.forget(&ForgetStatements::default());
        assert_eq!(counts.reports().reports, []);
    }
}
