//! Looking for rows that break a constraint which is added or validated.

use std::collections::BTreeMap;

use access::{
    bind,
    partitions::with_children,
    rows::{ForeignKey, TableScanner, yield_point},
};
use catalog::{ConstraintDescriptor, ConstraintKind, TableDescriptor, row};
use plan::walk::needs_session;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::{Changes, errors};

/// 23514 for a condition that does not hold for the rows that there are.
pub fn violated_by_some_row(table: &TableDescriptor, schema: &str, constraint: &str) -> SqlError {
    let message = format!("check constraint \"{constraint}\" of relation \"{}\" is violated by some row", table.name);
    SqlError::new(SqlState::CheckViolation, message).with_table(schema, &table.name).with_constraint(constraint)
}

impl Changes<'_> {
    /// VALIDATE CONSTRAINT.
    pub(crate) async fn validate_constraint(&mut self, table: &mut TableDescriptor, name: &str) -> SqlResult<()> {
        let Some(at) = table.constraints.iter().position(|constraint| constraint.name == name) else {
            let message = format!("constraint \"{name}\" of relation \"{}\" does not exist", table.name);
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        };
        let constraint = table.constraints[at].clone();
        if !matches!(constraint.kind, ConstraintKind::Check { .. } | ConstraintKind::ForeignKey { .. }) {
            let message = format!(
                "constraint \"{name}\" of relation \"{}\" is not a foreign key or check constraint",
                table.name
            );
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        if constraint.not_enforced {
            return Err(SqlError::new(
                SqlState::ObjectNotInPrerequisiteState,
                "cannot validate NOT ENFORCED constraint",
            ));
        }
        if !constraint.validated {
            if matches!(constraint.kind, ConstraintKind::ForeignKey { .. }) {
                let change = plan::ConstraintChange { deferrable: None, enforced: Some(true) };
                return self.change_foreign_key(table, constraint.oid, change).await;
            }
            self.validate_rows(table, constraint.oid).await?;
            table.constraints[at].validated = true;
        }
        Ok(())
    }

    /// Checks every row of a table whose writers are kept out, or keep to the constraint already.
    pub(crate) async fn validate_rows(&mut self, table: &TableDescriptor, constraint: Oid) -> SqlResult<()> {
        let found = table.constraints.iter().find(|found| found.oid == constraint);
        let constraint = found.ok_or_else(|| errors::undefined_constraint("", &table.name))?.clone();
        match &constraint.kind {
            ConstraintKind::Check { expression, .. } => self.validate_check(table, &constraint, expression).await,
            ConstraintKind::ForeignKey { .. } => self.validate_foreign_key(table, &constraint).await,
            ConstraintKind::PrimaryKey { .. } | ConstraintKind::Unique { .. } | ConstraintKind::Exclude { .. } => {
                Ok(())
            }
        }
    }

    async fn validate_check(
        &mut self,
        table: &TableDescriptor,
        constraint: &ConstraintDescriptor,
        expression: &str,
    ) -> SqlResult<()> {
        let condition = bind::row_expression(&self.draft.catalog, &self.draft.eval, table, expression)?;
        if needs_session(&condition) {
            self.left.push((table.oid, constraint.oid));
            return Ok(());
        }
        let decoder = row::RowDecoder::all(table)?;
        let mut scanner = TableScanner::new(self.txn.kv, table, decoder.columns()).await?;
        while let Some(batch) = scanner.next(self.txn.kv).await? {
            for (_, value) in batch {
                yield_point().await?;
                let row = decoder.decode(&value)?;
                if matches!(self.draft.eval_context().value(&condition, &row)?, Datum::Bool(false)) {
                    let schema = self.draft.catalog.schema_name(table.schema).unwrap_or_default();
                    return Err(violated_by_some_row(table, schema, &constraint.name));
                }
            }
        }
        Ok(())
    }

    async fn validate_foreign_key(
        &mut self,
        table: &TableDescriptor,
        constraint: &ConstraintDescriptor,
    ) -> SqlResult<()> {
        let Some(key) = ForeignKey::of(table, constraint, &self.draft.catalog)? else { return Ok(()) };
        for parent in with_children(std::slice::from_ref(&key.parent), &self.draft.catalog) {
            if parent.oid != table.oid {
                self.lock_table(&parent).await?;
            }
        }
        let decoder = row::RowDecoder::all(table)?;
        let mut scanner = TableScanner::new(self.txn.kv, table, decoder.columns()).await?;
        while let Some(batch) = scanner.next(self.txn.kv).await? {
            // Many rows refer to few parents: each is asked for once in a batch, and all of them together.
            let mut children = BTreeMap::new();
            for (_, value) in batch {
                yield_point().await?;
                let row = decoder.decode(&value)?;
                let Some(at) = key.at_parent_of(&row, &self.draft.catalog, &self.draft.eval)? else {
                    return Err(key.missing_parent(&row, &self.draft.catalog, &self.draft.eval));
                };
                if let Some(entry) = at.parent_entry(&row, &self.draft.eval)? {
                    children.entry(entry).or_insert(row);
                }
            }
            let (parents, children): (Vec<_>, Vec<_>) = children.into_iter().unzip();
            let found = scanner.get_beside(self.txn.kv, &parents).await?;
            if let Some(orphan) = found.iter().position(Option::is_none) {
                return Err(key.missing_parent(&children[orphan], &self.draft.catalog, &self.draft.eval));
            }
        }
        Ok(())
    }
}
