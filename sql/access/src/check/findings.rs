//! What a check has found, in words for whoever asked, with the statement that repairs it.

use std::collections::BTreeMap;

use catalog::{Catalog, IndexDescriptor, SystemColumn, TableDescriptor, system_column};
use functions::EvalContext;
use types::{
    Datum,
    quote::{quote_identifier, quote_literal},
};

use crate::{
    rows::{Readable, describe_entry},
    text::datum_text,
};

/// Examples of one problem of one index. A single REINDEX repairs them all.
const LISTED_ENTRIES_MAX: u64 = 10;
/// Rows with one problem of one constraint. Each needs a statement of its own.
const LISTED_ROWS_MAX: u64 = 100;

/// A kind of inconsistency. Findings of one index are listed in this order, in which their repairs succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Problem {
    /// Two rows have the same unique key. One of them also lacks its entry.
    DuplicateKey,
    /// A row lacks an entry that it should have.
    MissingEntry,
    /// An entry belongs to no row.
    StrayEntry,
    /// Scans of an index differ from its rows, though each lookup agrees.
    UnreadableIndex,
    /// Queries do without an index that could not be rebuilt, though it agrees with the rows by now.
    DisabledIndex,
    /// A row is stored under a key that is not its primary key.
    MisplacedRow,
    /// A row refers to none in the foreign key's parent.
    OrphanRow,
    CheckViolation,
    NullValue,
    /// A value is of another type than its column, or exceeds its length or precision.
    InvalidValue,
    DomainViolation,
}

impl Problem {
    pub fn name(self) -> &'static str {
        match self {
            Self::MissingEntry => "missing entry",
            Self::StrayEntry => "stray entry",
            Self::UnreadableIndex => "unreadable index",
            Self::DisabledIndex => "disabled index",
            Self::DuplicateKey => "duplicate key",
            Self::MisplacedRow => "misplaced row",
            Self::OrphanRow => "orphan row",
            Self::CheckViolation => "check violation",
            Self::NullValue => "null value",
            Self::InvalidValue => "invalid value",
            Self::DomainViolation => "domain violation",
        }
    }

    fn is_of_entries(self) -> bool {
        matches!(self, Self::MissingEntry | Self::StrayEntry | Self::UnreadableIndex | Self::DisabledIndex)
    }

    fn listed_max(self) -> u64 {
        if self.is_of_entries() { LISTED_ENTRIES_MAX } else { LISTED_ROWS_MAX }
    }
}

/// One inconsistency, or the number of those of its kind that are not listed.
#[derive(Clone, Debug)]
pub struct Finding {
    /// Quoted, with its schema.
    pub table: String,
    /// The name of the index, constraint or column.
    pub object: String,
    pub problem: Problem,
    pub count: u64,
    pub detail: String,
    /// `None` if no statement can be named, or the caller may not see the row's key.
    pub repair: Option<String>,
}

/// The findings of one table.
pub(super) struct Findings<'a> {
    table: &'a TableDescriptor,
    /// Quoted.
    schema: String,
    pub(super) caller: &'a EvalContext,
    listed: Vec<Finding>,
    counts: BTreeMap<(String, Problem), u64>,
}

impl<'a> Findings<'a> {
    pub(super) fn new(catalog: &Catalog, table: &'a TableDescriptor, caller: &'a EvalContext) -> Self {
        let schema = quote_identifier(catalog.schema_name(table.schema).unwrap_or_default()).into_owned();
        Self { table, schema, caller, listed: Vec::new(), counts: BTreeMap::new() }
    }

    /// Counts a case. Answers whether it is among the first, which the caller then [lists](Self::list).
    pub(super) fn count(&mut self, object: &str, problem: Problem) -> bool {
        let count = self.counts.entry((object.to_owned(), problem)).or_default();
        *count += 1;
        *count <= problem.listed_max()
    }

    pub(super) fn total(&self) -> u64 {
        self.counts.values().sum()
    }

    /// `row` is the one that has to go, unless the problem is with entries alone.
    pub(super) fn list(&mut self, (object, problem): (&str, Problem), detail: String, row: Option<(&[u8], &[Datum])>) {
        let finding = self.finding((object, problem), detail, row);
        self.listed.push(finding);
    }

    pub(super) fn into_list(mut self) -> Vec<Finding> {
        for ((object, problem), count) in std::mem::take(&mut self.counts) {
            let count = count.saturating_sub(problem.listed_max());
            if count > 0 {
                let rest = self.finding((&object, problem), format!("{count} more are not listed."), None);
                self.listed.push(Finding { count, ..rest });
            }
        }
        self.listed.sort_by(|a, b| (&a.object, a.problem).cmp(&(&b.object, b.problem)));
        self.listed
    }

    fn finding(&self, (object, problem): (&str, Problem), detail: String, row: Option<(&[u8], &[Datum])>) -> Finding {
        let table = format!("{}.{}", self.schema, quote_identifier(&self.table.name));
        let reindex = format!("REINDEX INDEX {}.{};", self.schema, quote_identifier(object));
        let condition = row.and_then(|row| self.condition(row));
        let delete = condition.map(|condition| format!("DELETE FROM ONLY {table} WHERE {condition};"));
        let repair = if problem.is_of_entries() { Some(reindex) } else { delete };
        Finding { table, object: object.to_owned(), problem, count: 1, detail, repair }
    }

    /// `the row with (id)=(7)`, or `a row` for a caller who may not read that.
    pub(super) fn row_name(&self, (key, row): (&[u8], &[Datum])) -> String {
        let shown = match self.table.has_hidden_row_id() {
            true => self.ctid(key).map(|ctid| format!("ctid {ctid}")),
            false => describe_entry(self.table, self.table.primary(), row, &[], self.caller),
        };
        shown.map_or_else(|| "a row".to_owned(), |shown| format!("the row with {shown}"))
    }

    /// ` (a, b)=(1, x)`, to follow the word "key"; nothing for a caller who may not read it.
    pub(super) fn key_name(&self, index: &IndexDescriptor, row: &[Datum], computed: &[Datum]) -> String {
        describe_entry(self.table, index, row, computed, self.caller).map(|key| format!(" {key}")).unwrap_or_default()
    }

    fn ctid(&self, key: &[u8]) -> Option<String> {
        let text = || datum_text(&system_column::place(key), SystemColumn::Ctid.sql_type(), &self.caller.format);
        matches!(Readable::of(self.table, self.caller), Readable::Rows).then(text)
    }

    /// A condition that selects one row without a secondary index.
    fn condition(&self, (key, row): (&[u8], &[Datum])) -> Option<String> {
        if self.table.has_hidden_row_id() {
            return self.ctid(key).map(|ctid| format!("ctid = {}", quote_literal(&ctid)));
        }
        let readable = Readable::of(self.table, self.caller);
        let equality = |id| {
            let at = self.table.position(id).filter(|at| readable.has(id) && !row[*at].is_null())?;
            let column = &self.table.columns[at];
            let value = quote_literal(&datum_text(&row[at], column.sql_type, &self.caller.format));
            Some(format!("{} = {value}", quote_identifier(&column.name)))
        };
        let parts: Option<Vec<String>> = self.table.primary().columns.iter().map(|key| equality(key.column)).collect();
        parts.map(|parts| parts.join(" AND "))
    }
}
