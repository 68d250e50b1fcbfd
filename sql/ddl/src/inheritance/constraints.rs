//! CHECK constraints that children have from their parents.

use std::sync::Arc;

use access::bind;
use catalog::{ConstraintDescriptor, ConstraintKind, TableDescriptor, partition::Inheritance};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{Changes, Draft};

impl Changes<'_> {
    /// Gives a new table the conditions of its parents.
    pub(crate) async fn add_parents_checks(
        &mut self,
        table: &mut TableDescriptor,
        parents: &[Arc<TableDescriptor>],
    ) -> SqlResult<()> {
        for parent in parents {
            for constraint in parent.constraints.iter().filter(|constraint| is_inherited(constraint)) {
                self.add_parents_check(table, constraint).await?;
            }
        }
        Ok(())
    }

    /// Gives a child a condition of one of its parents.
    async fn add_parents_check(
        &mut self,
        table: &mut TableDescriptor,
        constraint: &ConstraintDescriptor,
    ) -> SqlResult<()> {
        let ConstraintKind::Check { expression, .. } = &constraint.kind else { return Ok(()) };
        if let Some(at) = table.constraints.iter().position(|known| known.name == constraint.name) {
            if !self.draft.says_the_same(table, &table.constraints[at], (expression, constraint.not_enforced)) {
                let message = format!(
                    "check constraint name \"{}\" appears multiple times but with different expressions",
                    constraint.name
                );
                return Err(SqlError::new(SqlState::DuplicateObject, message));
            }
            table.constraints[at].inheritance.parents += 1;
            return Ok(());
        }
        let kind = self.draft.check_kind(table, expression)?;
        let inheritance = Inheritance { parents: 1, only: true };
        let oid = self.new_oid().await?;
        let own = ConstraintDescriptor::new(oid, constraint.name.clone(), kind);
        let not_enforced = constraint.not_enforced;
        table.constraints.push(ConstraintDescriptor { inheritance, not_enforced, validated: !not_enforced, ..own });
        Ok(())
    }

    /// Merges a condition that a child defines with the same one of a parent; answers whether it was one.
    pub(crate) fn merge_check(&mut self, table: &mut TableDescriptor, name: &str, check: (&str, bool)) -> bool {
        let known = table.constraints.iter().position(|known| known.name == name && known.inheritance.parents > 0);
        let Some(at) = known.filter(|at| self.draft.says_the_same(table, &table.constraints[*at], check)) else {
            return false;
        };
        self.notice(format!("merging constraint \"{name}\" with inherited definition"));
        table.constraints[at].inheritance.only &= table.family.is_partition();
        true
    }
}

impl Draft {
    /// A condition with the columns that it reads.
    pub(crate) fn check_kind(&self, table: &TableDescriptor, expression: &str) -> SqlResult<ConstraintKind> {
        let condition = bind::row_expression(&self.catalog, &self.eval, table, expression)?;
        let columns = plan::visit::columns_of(&condition).into_iter().map(|at| table.columns[at].id).collect();
        Ok(ConstraintKind::Check { expression: expression.to_owned(), columns })
    }

    /// Whether a constraint is this condition, however it was written.
    pub(super) fn says_the_same(
        &self,
        table: &TableDescriptor,
        constraint: &ConstraintDescriptor,
        (expression, not_enforced): (&str, bool),
    ) -> bool {
        let ConstraintKind::Check { expression: known, .. } = &constraint.kind else { return false };
        let shown = |text: &str| bind::shown_expression(&self.catalog, &self.eval, table, text);
        constraint.not_enforced == not_enforced && (known == expression || shown(known) == shown(expression))
    }
}

/// Whether children have a constraint of their parent.
pub(super) fn is_inherited(constraint: &ConstraintDescriptor) -> bool {
    matches!(constraint.kind, ConstraintKind::Check { .. }) && !constraint.no_inherit
}
