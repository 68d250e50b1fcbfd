//! How much a query may do before it gives up. The unit is one row through one operator, about a third of a microsecond.

use std::sync::atomic::{AtomicUsize, Ordering};

use sql_error::SqlError;
use types::Datum;

/// Some ten milliseconds of work. Shards read more rows faster, and beside each other.
const UNITS_MAX: usize = 32_000;

/// The same for a query that has no other way to run: some hundred thousand rows, or 512 MB.
const UNITS_MAX_IN_PLACE: usize = 512_000;

/// A key that a shard sends, a row that is decoded, a step of a cursor that needs the shards, and a span that it seeks.
pub(super) const KEY_COST: usize = 2;
pub(super) const ROW_COST: usize = 3;
pub(super) const REQUEST_COST: usize = 8;
pub(super) const SEEK_COST: usize = 4;

/// More spans than this use up the budget.
pub(super) const SPANS_MAX: usize = UNITS_MAX / SEEK_COST;

/// A row of the system catalog that is made, filtered and joined.
const CATALOG_ROW_COST: usize = 8;
/// Bytes that count as one unit. So the budget bounds memory, too.
pub(super) const UNIT_BYTES: usize = 1024;

/// Why an attempt has ended without rows.
pub(super) enum Stop {
    /// The budget is used up, or no index serves these values.
    TooMany,
    /// Something could not be computed. The vectorized path decides whether that is the statement's error.
    Evaluation(SqlError),
    /// The shards could not be read.
    Read(SqlError),
}

pub(super) type Attempt<T> = Result<T, Stop>;

impl From<SqlError> for Stop {
    fn from(error: SqlError) -> Self {
        Self::Evaluation(error)
    }
}

/// What all parts of a query have spent.
#[derive(Default)]
pub(super) struct Spent {
    units: AtomicUsize,
    /// Those of the units that count only against the limit of the whole query.
    exempt: AtomicUsize,
}

/// What a part of a query may spend of what all its parts share.
#[derive(Clone, Copy)]
pub(super) struct Budget<'b> {
    spent: &'b Spent,
    /// Without the exempt units.
    limit: usize,
    /// Of the whole query.
    units_max: usize,
}

impl<'b> Budget<'b> {
    /// With room to go through so many rows of the system catalog besides.
    pub(super) fn new(spent: &'b Spent, catalog_rows: usize) -> Self {
        let limit = (UNITS_MAX + CATALOG_ROW_COST * catalog_rows).min(UNITS_MAX_IN_PLACE);
        Self { spent, limit, units_max: limit }
    }

    pub(super) fn in_place(spent: &'b Spent) -> Self {
        Self { spent, limit: UNITS_MAX_IN_PLACE, units_max: UNITS_MAX_IN_PLACE }
    }

    fn end(self) -> usize {
        (self.limit + self.spent.exempt.load(Ordering::Relaxed)).min(self.units_max)
    }

    pub(super) fn left(self) -> usize {
        self.end().saturating_sub(self.spent.units.load(Ordering::Relaxed))
    }

    /// At most so many of the units that are left.
    pub(super) fn part(self, units: usize) -> Self {
        let end = self.end() - self.left().saturating_sub(units);
        Self { limit: end.saturating_sub(self.spent.exempt.load(Ordering::Relaxed)), ..self }
    }

    /// Lets every part spend so many units more, within the limit of the whole query.
    pub(super) fn exempt(self, units: usize) {
        self.spent.exempt.fetch_add(units, Ordering::Relaxed);
    }

    pub(super) fn spend(self, units: usize) -> Attempt<()> {
        // One task spends, so no locked instruction is needed for each row.
        let spent = self.spent.units.load(Ordering::Relaxed) + units;
        self.spent.units.store(spent, Ordering::Relaxed);
        if spent > self.end() { Err(Stop::TooMany) } else { Ok(()) }
    }

    /// Gives up ahead of work that the vectorized path does faster, unless the query has a larger budget because it would not.
    pub(super) fn decline_if(self, is_much: bool) -> Attempt<()> {
        if is_much && self.units_max == UNITS_MAX { Err(Stop::TooMany) } else { Ok(()) }
    }

    /// Pays for a row that was made.
    pub(super) fn spend_row(self, row: &[Datum]) -> Attempt<()> {
        self.spend(1 + row.iter().map(Datum::heap_bytes).sum::<usize>() / UNIT_BYTES)
    }
}
