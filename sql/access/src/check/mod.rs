//! The consistency check of a table: its indexes against its rows, and its rows against its constraints.
//!
//! # Invariants
//! * Everything is read at one snapshot, with the descriptors of that snapshot, and without a lock.
//! * Rows are read from the primary index by key-value scans. No secondary index and no cache is taken at its word.
//! * Memory does not grow with the table.
//!
//! Does not: repair anything; decide who may check, or as whom expressions run.

mod constraints;
mod findings;
mod foreign_keys;
mod indexes;
mod reader;
mod values;

use catalog::{Catalog, TableDescriptor};
pub use constraints::Conditions;
use findings::Findings;
pub use findings::{Finding, Problem};
use functions::EvalContext;
pub use reader::CheckReader;

use crate::eval;

/// The check of one table that has rows of its own.
pub struct TableCheck<'a> {
    reader: &'a mut CheckReader,
    catalog: &'a Catalog,
    table: &'a TableDescriptor,
    /// For the expressions of indexes and constraints.
    context: eval::Context<'a>,
    findings: Findings<'a>,
}

impl<'a> TableCheck<'a> {
    /// `catalog` is the one that came with the reader. The table's expressions run as `owner`; findings show only the values
    /// that `caller` may select.
    pub fn new(
        reader: &'a mut CheckReader,
        (catalog, table): (&'a Catalog, &'a TableDescriptor),
        owner: &'a EvalContext,
        caller: &'a EvalContext,
    ) -> Self {
        let context = eval::Context { session: owner, params: &[] };
        Self { reader, catalog, table, context, findings: Findings::new(catalog, table, caller) }
    }

    /// What was found so far.
    pub fn into_findings(self) -> Vec<Finding> {
        self.findings.into_list()
    }
}
