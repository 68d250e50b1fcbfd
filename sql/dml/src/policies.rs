//! Policies that new rows must fulfil (row-level security).
//!
//! Conditions over the row alone are tested before it is written. Those with subqueries or routines are answered by a query once the
//! statement has run, over the data as it was before (as the session does for a writable CTE): until then the rows are kept.

use optimizer::expr::is_leaky;
use plan::{ConflictAction, Expr, Insert, Merge, MergeAction, MergePolicies, RowCheck, Statement, walk::needs_session};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Datum;

use crate::{Dml, Written};

/// What a row is to the statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checked {
    /// It is inserted, or what an UPDATE has made of one.
    New,
    /// ON CONFLICT DO UPDATE has come upon it.
    Existing,
    /// ON CONFLICT DO UPDATE has changed it, or MERGE.
    Resolved,
    /// MERGE is going to update it.
    Updated,
    /// MERGE is going to delete it.
    Deleted,
}

impl Checked {
    pub const ALL: [Self; 5] = [Self::New, Self::Existing, Self::Resolved, Self::Updated, Self::Deleted];
}

/// Conditions of one kind.
#[derive(Clone, Debug, Default)]
pub struct RowPolicies {
    plain: Vec<RowCheck>,
    /// Others have subqueries, or call routines.
    asks: bool,
}

impl RowPolicies {
    /// Whether every row will do.
    pub fn is_empty(&self) -> bool {
        self.plain.is_empty() && !self.asks
    }

    /// Positions of the columns that they read of a row with so many.
    pub(crate) fn columns(&self, width: usize) -> Vec<usize> {
        if self.asks {
            return (0..width).collect();
        }
        self.plain.iter().flat_map(|check| plan::visit::columns_of(&check.condition)).collect()
    }

    pub fn new(checks: &[RowCheck]) -> Self {
        let (asking, plain): (Vec<RowCheck>, Vec<RowCheck>) =
            checks.iter().cloned().partition(|check| needs_session(&check.condition));
        Self { plain, asks: !asking.is_empty() }
    }
}

/// The policies of a statement for rows of one kind.
pub(crate) fn insert_checks(insert: &Insert, kind: Checked) -> &[RowCheck] {
    match (kind, &insert.on_conflict) {
        (Checked::New, _) => &insert.row_checks,
        (Checked::Existing, Some((_, ConflictAction::Update { existing, .. }))) => existing,
        (Checked::Resolved, Some((_, ConflictAction::Update { row_checks, .. }))) => row_checks,
        _ => &[],
    }
}

fn merge_checks(merge: &Merge, kind: Checked) -> &[RowCheck] {
    let added = merge.actions.iter().find_map(|action| match action {
        MergeAction::Insert(insert) => Some(insert.row_checks.as_slice()),
        _ => None,
    });
    match kind {
        Checked::New => added.unwrap_or_default(),
        Checked::Existing => &[],
        Checked::Resolved => &merge.policies.changed,
        Checked::Updated => &merge.policies.updated,
        Checked::Deleted => &merge.policies.deleted,
    }
}

/// The policies of any statement for rows of one kind that have to be asked once it has run.
pub fn asked_of(statement: &Statement, kind: Checked) -> impl Iterator<Item = &RowCheck> {
    let checks: &[RowCheck] = match statement {
        Statement::Insert(insert) => insert_checks(insert, kind),
        Statement::Update(update) if kind == Checked::New => &update.row_checks,
        Statement::Merge(merge) => merge_checks(merge, kind),
        _ => &[],
    };
    checks.iter().filter(|check| needs_session(&check.condition))
}

/// The policies of a MERGE, ready to be asked.
#[derive(Clone, Debug, Default)]
pub struct MergeChecks {
    pub updated: RowPolicies,
    pub deleted: RowPolicies,
    pub changed: RowPolicies,
}

impl MergeChecks {
    pub fn new(policies: &MergePolicies) -> Self {
        let MergePolicies { updated, deleted, changed } = policies;
        Self {
            updated: RowPolicies::new(updated),
            deleted: RowPolicies::new(deleted),
            changed: RowPolicies::new(changed),
        }
    }
}

/// Whether the WHERE of DO UPDATE may be computed over the existing row before its policies are: only if it is leak-proof.
pub fn precedes_policies(condition: &Expr) -> bool {
    !is_leaky(condition) && !needs_session(condition)
}

/// 42501 for a row that a policy refuses.
pub fn violation(check: &RowCheck, kind: Checked, table: &str) -> SqlError {
    let policy = check.policy.as_ref().map_or_else(String::new, |name| format!(" \"{name}\""));
    let (row, using) = match kind {
        Checked::New | Checked::Resolved => ("new", ""),
        Checked::Existing => ("new", " (USING expression)"),
        Checked::Updated | Checked::Deleted => ("target", " (USING expression)"),
    };
    let message = format!("{row} row violates row-level security policy{policy}{using} for table \"{table}\"");
    SqlError::new(SqlState::InsufficientPrivilege, message)
}

impl Dml<'_> {
    /// Tests a row, and keeps it for policies that ask more than the row tells.
    pub fn check_policies(
        &self,
        policies: &RowPolicies,
        (kind, table): (Checked, &str),
        row: &[Datum],
        written: &mut Written,
    ) -> SqlResult<()> {
        let context = self.context();
        for check in &policies.plain {
            if !matches!(context.value(&check.condition, row)?, Datum::Bool(true)) {
                return Err(violation(check, kind, table));
            }
        }
        if policies.asks {
            written.unchecked.push((kind, row.to_vec()));
        }
        Ok(())
    }
}
