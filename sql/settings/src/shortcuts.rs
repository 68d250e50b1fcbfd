//! The two settings with which tests make changes of data take their general path, and that of large statements.

use functions::EvalContext;
use sql_error::SqlResult;

use crate::value::invalid_value;

pub(crate) const DISABLED: &str = "sharddb.disabled_shortcuts";
const SMALL_THRESHOLDS: &str = "sharddb.small_thresholds";

/// Work that a change of data saves where its outcome is the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortcut {
    /// Rows pass each stage together, and events fire together.
    Batches,
    /// UPDATE and DELETE find their rows without a query.
    TableScan,
    /// Large values that a change does not need are not read.
    PartialRows,
    /// The locks of several rows are asked for at once.
    Prefetch,
    /// A row's parent is looked for as the row is written.
    EarlyChecks,
    /// The children of several parents are searched for at once.
    ChildSearch,
    /// Many rows are written without a wait for each batch.
    BulkWrites,
    /// Consecutive INSERTs share their round trips.
    DeferredInserts,
    /// A statement that takes one row from a queue keeps its plan.
    Dequeue,
    /// A node sets values of a sequence aside, and OIDs.
    SequenceBlocks,
    /// The row interpreter runs a subquery of a vectorized query for many outer rows at once.
    BatchedSubqueries,
    /// The keys of a hash join filter the scans of its other side.
    RuntimeFilters,
}

const NAMES: [(&str, Shortcut); 12] = [
    ("batches", Shortcut::Batches),
    ("table_scan", Shortcut::TableScan),
    ("partial_rows", Shortcut::PartialRows),
    ("prefetch", Shortcut::Prefetch),
    ("early_checks", Shortcut::EarlyChecks),
    ("child_search", Shortcut::ChildSearch),
    ("bulk_writes", Shortcut::BulkWrites),
    ("deferred_inserts", Shortcut::DeferredInserts),
    ("dequeue", Shortcut::Dequeue),
    ("sequence_blocks", Shortcut::SequenceBlocks),
    ("batched_subqueries", Shortcut::BatchedSubqueries),
    ("runtime_filters", Shortcut::RuntimeFilters),
];

/// What a session has asked for. By default every shortcut is taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Shortcuts {
    /// A bit for each.
    disabled: u16,
    /// Batches, queues and the buffer of writes are full after a few rows.
    pub small_thresholds: bool,
}

impl Shortcuts {
    pub fn of(eval: &EvalContext) -> Self {
        Self::from_settings(|name| eval.host.as_ref()?.setting(name))
    }

    pub fn from_settings(setting: impl Fn(&str) -> Option<String>) -> Self {
        let disabled = setting(DISABLED).and_then(|names| parse(&names).ok()).unwrap_or_default();
        Self { disabled, small_thresholds: setting(SMALL_THRESHOLDS).is_some_and(|value| value == "on") }
    }

    pub fn allow(self, shortcut: Shortcut) -> bool {
        self.disabled & (1 << shortcut as u16) == 0
    }
}

/// The bits for a list of names, or for `all`.
pub(crate) fn parse(names: &str) -> SqlResult<u16> {
    let bits = |name: &str| match NAMES.iter().find(|(known, _)| name.eq_ignore_ascii_case(known)) {
        Some((_, shortcut)) => Ok(1 << *shortcut as u16),
        None if name.eq_ignore_ascii_case("all") => Ok(u16::MAX),
        None => Err(invalid_value(DISABLED, names)),
    };
    names.split(',').map(str::trim).filter(|name| !name.is_empty()).try_fold(0, |all, name| Ok(all | bits(name)?))
}
