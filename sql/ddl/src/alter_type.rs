//! ALTER COLUMN TYPE.

use std::sync::Arc;

use access::bind;
use catalog::{ConstraintDescriptor, ConstraintKind, IndexColumn, TableDescriptor};
use plan::{AlterTable, Using};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use super::Draft;
use crate::{
    Changes, exclusions::retype_exclusion, indexes::operator_class, rewrite::Change, type_widening::changes_time_zone,
};

/// ALTER COLUMN TYPE of one column.
struct NewType<'n> {
    name: &'n str,
    sql_type: SqlType,
    collation: Option<&'n str>,
    using: Option<&'n Using>,
}

impl<'n> NewType<'n> {
    fn of(action: &'n AlterTable) -> Option<Self> {
        let AlterTable::SetType { name, sql_type, collation, using } = action else { return None };
        Some(Self { name, sql_type: *sql_type, collation: collation.as_deref(), using: using.as_ref() })
    }
}

impl Changes<'_> {
    pub(crate) async fn set_type(&mut self, table: &mut TableDescriptor, action: &AlterTable) -> SqlResult<()> {
        self.set_types(table, NewType::of(action).as_slice()).await
    }

    /// Several ALTER COLUMN TYPE of a table without children: each is computed from the rows as they were.
    pub(crate) async fn alter_types(&mut self, table: Oid, actions: &[&AlterTable]) -> SqlResult<()> {
        let mut changed = TableDescriptor::clone(self.draft.table(table)?.as_ref());
        let mut types = Vec::with_capacity(actions.len());
        for action in actions {
            self.draft.check_own(&changed, action)?;
            types.extend(NewType::of(action));
        }
        self.set_types(&mut changed, &types).await?;
        self.put_table(changed)
    }

    async fn set_types(&mut self, table: &mut TableDescriptor, types: &[NewType<'_>]) -> SqlResult<()> {
        let old = table.clone();
        let mut exprs = Vec::with_capacity(types.len());
        for new in types {
            let at = self.draft.check_new_type(&old, new)?;
            if exprs.iter().any(|(known, _)| *known == at) {
                let message = format!("cannot alter type of column \"{}\" twice", new.name);
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
            if let Some(row_type) = old.oid.row_type() {
                self.draft.check_not_inside(row_type, new.sql_type)?;
            }
            let expr = bind::conversion(&self.draft.catalog, &self.draft.eval, &old, at, new.sql_type, new.using)?;
            table.columns[at].sql_type = new.sql_type;
            table.columns[at].tuning.collation = new.collation.map(str::to_owned);
            // The default of an identity column follows its sequence.
            if old.columns[at].identity.is_none() {
                self.draft.check_default(table, at, new.name)?;
            }
            exprs.push((at, expr));
        }
        self.draft.check_comparable(table)?;
        self.table_columns_changed(&old, table).await?;
        let mut is_kept = !self.draft.retype_indexes(table)?;
        self.draft.check_operator_classes(&old, table)?;
        is_kept &= !crate::codebooks::fit_dimensions(self.store.client(), table)?;
        for ((at, expr), new) in exprs.iter().zip(types) {
            if table.columns[*at].identity.is_some() {
                self.set_identity_type(table, *at, new.sql_type.oid).await?;
            }
            is_kept &= self.draft.catalog.collator_of(&old.columns[*at])
                == self.draft.catalog.collator_of(&table.columns[*at]);
            is_kept &= self.draft.keeps_storage(table, *at, old.columns[*at].sql_type, new.using.and(Some(expr)))?;
        }
        let columns: Vec<usize> = exprs.iter().map(|(at, _)| *at).collect();
        if is_kept {
            for at in columns {
                if changes_time_zone(old.columns[at].sql_type, table.columns[at].sql_type) {
                    self.revalidate_checks(table, at).await?;
                }
            }
            return Ok(());
        }
        columns.iter().for_each(|at| table.columns[*at].missing = None);
        self.rewrite(&old, table, &Change::Columns(exprs)).await?;
        for at in columns {
            self.revalidate(table, at).await?;
        }
        Ok(())
    }

    /// SET EXPRESSION, which gives a generated column new values as a new type does.
    pub(crate) async fn set_expression(
        &mut self,
        table: &mut TableDescriptor,
        name: &str,
        text: &str,
    ) -> SqlResult<()> {
        let (old, at) = (table.clone(), self.draft.column_position(table, name)?);
        let Some(expression) = &mut table.columns[at].generated else {
            let message = format!("column \"{name}\" of relation \"{}\" is not a generated column", old.name);
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        };
        text.clone_into(expression);
        self.draft.check_generated(table)?;
        let expr =
            bind::generated_expression(&self.draft.catalog, &self.draft.eval, table, text, old.columns[at].sql_type)?;
        self.rewrite(&old, table, &Change::Columns(vec![(at, expr)])).await?;
        self.revalidate(table, at).await
    }

    /// Values that stay as they are can still fail a CHECK constraint, whose operators follow the column's type.
    async fn revalidate_checks(&mut self, table: &TableDescriptor, at: usize) -> SqlResult<()> {
        let column = table.columns[at].id;
        for constraint in &table.constraints {
            let ConstraintKind::Check { columns, .. } = &constraint.kind else { continue };
            if constraint.validated && columns.contains(&column) {
                self.validate_rows(table, constraint.oid).await?;
            }
        }
        Ok(())
    }

    /// New values of a column must satisfy what the old ones did.
    async fn revalidate(&mut self, table: &TableDescriptor, at: usize) -> SqlResult<()> {
        if table.columns[at].not_null {
            self.check_no_nulls(table, table, at).await?;
        }
        let column = table.columns[at].id;
        for index in table.indexes.iter().filter(|index| index.excludes()) {
            let is_concerned = |key: &IndexColumn| key.column == column || key.expression.is_some();
            if index.predicate.is_some() || index.columns.iter().any(is_concerned) {
                self.check_excluded_rows(table, index.id).await?;
            }
        }
        for constraint in table.constraints.iter().filter(|constraint| constraint.validated) {
            let (ConstraintKind::Check { columns, .. } | ConstraintKind::ForeignKey { columns, .. }) = &constraint.kind
            else {
                continue;
            };
            if columns.contains(&column) {
                self.validate_rows(table, constraint.oid).await?;
            }
        }
        // Children look for their parents in the table as it is now.
        self.put_table(table.clone())?;
        let refers = |constraint: &ConstraintDescriptor| {
            matches!(&constraint.kind, ConstraintKind::ForeignKey { table: parent, referenced, .. }
                if *parent == table.oid && referenced.contains(&column))
        };
        let children: Vec<Arc<TableDescriptor>> =
            self.draft.tables().filter(|child| child.constraints.iter().any(refers)).cloned().collect();
        for child in children {
            for constraint in child.constraints.iter().filter(|constraint| constraint.validated && refers(constraint)) {
                self.validate_rows(&child, constraint.oid).await?;
            }
        }
        Ok(())
    }
}

impl Draft {
    /// The place of a column whose type may change as asked.
    fn check_new_type(&self, table: &TableDescriptor, new: &NewType<'_>) -> SqlResult<usize> {
        let NewType { name, using, .. } = new;
        let at = self.column_position(table, name)?;
        if using.is_some() && table.columns[at].generated.is_some() {
            let message = "cannot specify USING when altering type of generated column";
            return Err(SqlError::new(SqlState::InvalidColumnDefinition, message)
                .with_detail(format!("Column \"{name}\" is a generated column.")));
        }
        self.check_not_in_view(table, name)?;
        self.check_not_in_definition(table, at)?;
        self.check_not_generated_from(table, at)?;
        if let Some(trigger) = self.triggers_using(table, table.columns[at].id).first() {
            let message = "cannot alter type of a column used in a trigger definition";
            let detail = format!("trigger {} on table {} depends on column \"{name}\"", trigger.name, table.name);
            return Err(SqlError::new(SqlState::FeatureNotSupported, message).with_detail(detail));
        }
        if let Some(publication) = crate::published_parts::naming(&self.catalog, table, table.columns[at].id).next() {
            let message = "cannot alter type of a column used by a publication WHERE clause";
            let user = crate::published_parts::shown(&self.catalog, &table.name, publication.oid);
            let detail = format!("{user} depends on column \"{name}\"");
            return Err(SqlError::new(SqlState::FeatureNotSupported, message).with_detail(detail));
        }
        Ok(at)
    }

    /// 0A000 for a column that a generated one is computed from.
    fn check_not_generated_from(&self, table: &TableDescriptor, at: usize) -> SqlResult<()> {
        for column in &table.columns {
            let Some(text) = &column.generated else { continue };
            let value = bind::generated_expression(&self.catalog, &self.eval, table, text, column.sql_type)?;
            if plan::visit::columns_of(&value).contains(&at) {
                let message = "cannot alter type of a column used by a generated column";
                let detail =
                    format!("Column \"{}\" is used by generated column \"{}\".", table.columns[at].name, column.name);
                return Err(SqlError::new(SqlState::FeatureNotSupported, message).with_detail(detail));
            }
        }
        Ok(())
    }

    fn check_default(&self, table: &TableDescriptor, at: usize, name: &str) -> SqlResult<()> {
        let column = &table.columns[at];
        let cannot = |_| {
            let type_name = types::type_names::type_name(column.sql_type.declared());
            let message = format!("default for column \"{name}\" cannot be cast automatically to type {type_name}");
            SqlError::new(SqlState::DatatypeMismatch, message)
        };
        bind::column_default(&self.catalog, &self.eval, column).map(drop).map_err(cannot)
    }

    /// CHECK constraints, and conditions and keys of indexes must still bind with the new type. Answers whether an
    /// expression in an index has another type now.
    fn retype_indexes(&self, table: &mut TableDescriptor) -> SqlResult<bool> {
        let before = table.clone();
        for constraint in &table.constraints {
            if let catalog::ConstraintKind::Check { expression, .. } = &constraint.kind {
                bind::row_expression(&self.catalog, &self.eval, table, expression)?;
            }
        }
        let mut is_changed = false;
        for index in &mut table.indexes {
            if let Some(text) = &index.predicate {
                bind::row_expression(&self.catalog, &self.eval, &before, text)?;
            }
            for expression in index.columns.iter_mut().filter_map(|key| key.expression.as_mut()) {
                let expr = bind::row_expression(&self.catalog, &self.eval, &before, &expression.text)?;
                is_changed |= expression.sql_type != expr.sql_type();
                expression.sql_type = expr.sql_type();
            }
            retype_exclusion(index, &before)?;
            *index = self.collated(&before, index.clone())?;
        }
        Ok(is_changed)
    }

    /// A key that has another type now needs an operator class for it.
    fn check_operator_classes(&self, old: &TableDescriptor, table: &TableDescriptor) -> SqlResult<()> {
        let extensions = functions::Extensions::created_in(&self.catalog);
        for (old_index, index) in old.indexes.iter().zip(&table.indexes) {
            for (at, (old_key, key)) in old_index.columns.iter().zip(&index.columns).enumerate() {
                if let Some(sql_type) = key.sql_type(table).filter(|new| old_key.sql_type(old) != Some(*new)) {
                    operator_class(index.key_method(at), sql_type, key.operator_class.as_deref(), extensions)?;
                }
            }
        }
        Ok(())
    }

    /// 0A000 as in PostgreSQL for a column that a view shows.
    fn check_not_in_view(&self, table: &TableDescriptor, name: &str) -> SqlResult<()> {
        let Some(column) = table.position_by_name(name).map(|at| table.columns[at].id) else { return Ok(()) };
        let view = self.stored_queries().find(|view| self.view_reads(view, table, column));
        view.map_or(Ok(()), |view| Err(self.read_by_view(&view, name)))
    }
}
