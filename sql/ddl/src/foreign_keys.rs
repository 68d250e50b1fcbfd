//! Adding and removing FOREIGN KEY constraints.

use std::sync::Arc;

use catalog::{ColumnId, ConstraintDescriptor, ConstraintKind, IndexDescriptor, ReferentialAction, TableDescriptor};
use functions::cast::cast_context;
use plan::{ConstraintChange, ConstraintDefinition, ConstraintDefinitionKind, QualifiedName};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Category, Oid, SqlType};

use super::Draft;
use crate::{
    Changes,
    constraints::{Work, column_names},
    create_table::is_system_column,
    errors, names,
};

impl Changes<'_> {
    /// ALTER CONSTRAINT says when and whether a foreign key is checked.
    pub(crate) async fn alter_constraint(
        &mut self,
        table: &mut TableDescriptor,
        name: &str,
        change: ConstraintChange,
    ) -> SqlResult<()> {
        let Some(constraint) = table.constraints.iter().find(|constraint| constraint.name == name) else {
            return Err(errors::undefined_constraint(name, &table.name));
        };
        if !matches!(constraint.kind, ConstraintKind::ForeignKey { .. }) {
            let message =
                format!("constraint \"{name}\" of relation \"{}\" is not a foreign key constraint", table.name);
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        if let Some(above) = constraint.parent {
            return Err(self.draft.derived(&table.name, name, above));
        }
        if change.enforced == Some(false) {
            self.store.client().require_version(proto::ClusterVersion::CONSTRAINT_OPTIONS, "NOT ENFORCED")?;
        }
        let enforced = change.enforced.filter(|enforced| *enforced == constraint.not_enforced);
        self.change_foreign_key(table, constraint.oid, ConstraintChange { enforced, ..change }).await
    }

    /// Changes a foreign key with its parts in all partitions. To enforce one is to validate it.
    #[boxed::future]
    pub(crate) async fn change_foreign_key(
        &mut self,
        table: &mut TableDescriptor,
        key: Oid,
        change: ConstraintChange,
    ) -> SqlResult<()> {
        let parts = table.reference_parts(key);
        for found in table.constraints.iter_mut().filter(|found| found.oid == key || parts.contains(&found.oid)) {
            if let ConstraintKind::ForeignKey { deferrable, .. } = &mut found.kind {
                *deferrable = change.deferrable.unwrap_or(*deferrable);
            }
            if let Some(enforced) = change.enforced {
                (found.not_enforced, found.validated) = (!enforced, enforced);
            }
        }
        if change.enforced == Some(true) {
            self.validate_rows(table, key).await?;
        }
        for child in self.draft.partitions(table) {
            let Some(part) = child.constraints.iter().find(|part| part.parent == Some(key) && !part.reference_part)
            else {
                continue;
            };
            self.lock_table(&child).await?;
            let mut changed = TableDescriptor::clone(&*self.draft.table(child.oid)?);
            self.change_foreign_key(&mut changed, part.oid, change).await?;
            self.put_table(changed)?;
        }
        Ok(())
    }

    pub(crate) async fn add_foreign_key(
        &mut self,
        table: &mut TableDescriptor,
        definition: &ConstraintDefinition,
        fresh: bool,
    ) -> SqlResult<Work> {
        let ConstraintDefinitionKind::ForeignKey {
            columns,
            table: parent_name,
            referenced,
            on_delete,
            on_update,
            deferrable,
            match_full,
            set_columns,
        } = &definition.kind
        else {
            return Err(SqlError::internal("not a foreign key"));
        };
        let parent = self.draft.parent(table, parent_name)?;
        self.draft.check_same_persistence(table, &parent)?;
        let columns = foreign_columns(table, columns)?;
        check_generated(table, &columns, (*on_delete, *on_update))?;
        let referenced = referenced_columns(&parent, referenced, columns.len())?;
        let joined = names::join_columns(column_names(table, &columns));
        let name =
            definition.name.clone().unwrap_or_else(|| names::choose_constraint_name(table, Some(&joined), "fkey"));
        self.draft.check_references(parent.oid, &referenced)?;
        check_types(table, &columns, &parent, &referenced, &name, &self.draft.catalog)?;
        let oid = self.new_oid().await?;
        let set_columns = columns_to_set(table, set_columns, &columns)?;
        let kind = ConstraintKind::ForeignKey {
            columns,
            table: parent.oid,
            referenced,
            on_delete: *on_delete,
            on_update: *on_update,
            deferrable: *deferrable,
            match_full: *match_full,
            set_columns,
        };
        let not_enforced = definition.not_enforced;
        let validated = !not_enforced && (fresh || !definition.not_valid);
        let key = ConstraintDescriptor { validated, not_enforced, ..ConstraintDescriptor::new(oid, name, kind) };
        table.constraints.push(key.clone());
        self.add_reference_parts(table, &key).await?;
        self.note_reference(table, parent.oid)?;
        Ok(if fresh || !validated { Work::None } else { Work::Validate(oid) })
    }

    /// Enters the table in its parent's list of references.
    fn note_reference(&mut self, table: &mut TableDescriptor, parent: Oid) -> SqlResult<()> {
        if parent == table.oid {
            if !table.referenced_by.contains(&parent) {
                table.referenced_by.push(parent);
            }
            return Ok(());
        }
        let mut parent = TableDescriptor::clone(self.draft.table(parent)?.as_ref());
        if parent.referenced_by.contains(&table.oid) {
            return Ok(());
        }
        parent.referenced_by.push(table.oid);
        self.put_table(parent)
    }

    /// Removes the table from its parent's list once it has no foreign key to it any more.
    pub(crate) fn forget_reference(&mut self, table: &mut TableDescriptor, parent: Oid) -> SqlResult<()> {
        let refers =
            |kind: &ConstraintKind| matches!(kind, ConstraintKind::ForeignKey { table, .. } if *table == parent);
        let still = table.constraints.iter().any(|constraint| refers(&constraint.kind) && !constraint.reference_part);
        if still {
            return Ok(());
        }
        if parent == table.oid {
            table.referenced_by.retain(|oid| *oid != parent);
            return Ok(());
        }
        let Some(found) = self.draft.catalog.table(parent) else { return Ok(()) };
        let mut parent = TableDescriptor::clone(found);
        parent.referenced_by.retain(|oid| *oid != table.oid);
        self.put_table(parent)
    }
}

impl Draft {
    /// XX000 for a constraint that changes with the one it is a part of.
    fn derived(&self, table: &str, name: &str, above: Oid) -> SqlError {
        let whole = self.tables().find_map(|table| {
            let found = table.constraints.iter().find(|constraint| constraint.oid == above)?;
            Some(format!("\"{}\" of relation \"{}\"", found.name, table.name))
        });
        let whole = whole.unwrap_or_default();
        SqlError::internal(format!("cannot alter constraint \"{name}\" on relation \"{table}\""))
            .with_detail(format!("Constraint \"{name}\" is derived from constraint {whole}."))
            .with_hint("You may alter the constraint it derives from, instead.")
    }

    fn parent(&self, table: &TableDescriptor, name: &QualifiedName) -> SqlResult<Arc<TableDescriptor>> {
        let own_schema = self.catalog.schema_name(table.schema).unwrap_or_default();
        if name.name == table.name && name.schema == own_schema {
            return Ok(Arc::new(table.clone()));
        }
        match self.find_relation(name) {
            Some(crate::lookup::Found::Table(parent)) if parent.materialized.is_none() => Ok(parent),
            Some(_) => {
                let message = format!("referenced relation \"{}\" is not a table", name.name);
                Err(SqlError::new(SqlState::WrongObjectType, message))
            }
            None => Err(self.undefined_relation(name)),
        }
    }

    /// 42804 for a foreign key from or to a table with new types whose columns cannot be compared any more.
    pub(crate) fn check_comparable(&self, table: &TableDescriptor) -> SqlResult<()> {
        for child in self.tables().map(|child| &**child).filter(|child| child.oid != table.oid).chain([table]) {
            for key in &child.constraints {
                let ConstraintKind::ForeignKey { columns, table: to, referenced, .. } = &key.kind else { continue };
                let parent = if *to == table.oid { Some(table) } else { self.catalog.table(*to).map(|found| &**found) };
                let concerned = child.oid == table.oid || *to == table.oid;
                if let (Some(parent), true) = (parent, concerned) {
                    check_types(child, columns, parent, referenced, &key.name, &self.catalog)?;
                }
            }
        }
        Ok(())
    }
}

/// 42601 for an action that would set a generated column.
fn check_generated(
    table: &TableDescriptor,
    columns: &[ColumnId],
    (on_delete, on_update): (ReferentialAction, ReferentialAction),
) -> SqlResult<()> {
    use ReferentialAction as R;
    if !columns.iter().any(|id| table.column(*id).is_some_and(|column| column.generated.is_some())) {
        return Ok(());
    }
    let event = match (on_delete, on_update) {
        (_, R::SetNull | R::SetDefault | R::Cascade) => "UPDATE",
        (R::SetNull | R::SetDefault, _) => "DELETE",
        _ => return Ok(()),
    };
    let message = format!("invalid ON {event} action for foreign key constraint containing generated column");
    Err(SqlError::new(SqlState::SyntaxError, message))
}

fn foreign_columns(table: &TableDescriptor, columns: &[String]) -> SqlResult<Vec<ColumnId>> {
    let find = |name: &String| {
        table.position_by_name(name).map(|at| table.columns[at].id).ok_or_else(|| {
            if is_system_column(name) {
                let message = "system columns cannot be used in foreign keys";
                return SqlError::new(SqlState::FeatureNotSupported, message);
            }
            let message = format!("column \"{name}\" referenced in foreign key constraint does not exist");
            SqlError::new(SqlState::UndefinedColumn, message)
        })
    };
    columns.iter().map(find).collect()
}

/// The columns of ON DELETE SET NULL or SET DEFAULT, which the key has to have.
fn columns_to_set(table: &TableDescriptor, names: &[String], key: &[ColumnId]) -> SqlResult<Vec<ColumnId>> {
    let columns = foreign_columns(table, names)?;
    match columns.iter().zip(names).find(|(column, _)| !key.contains(column)) {
        None => Ok(columns),
        Some((_, name)) => {
            let message = format!("column \"{name}\" referenced in ON DELETE SET action must be part of foreign key");
            Err(SqlError::new(SqlState::InvalidColumnReference, message))
        }
    }
}

/// The referenced columns: those named, which must be a key, or the primary key.
fn referenced_columns(parent: &TableDescriptor, names: &[String], count: usize) -> SqlResult<Vec<ColumnId>> {
    let columns = if names.is_empty() {
        match parent.primary_key().map(|key| &key.kind) {
            Some(ConstraintKind::PrimaryKey { .. }) if parent.has_hidden_row_id() => {
                return Err(deferrable_key("primary key", parent));
            }
            Some(ConstraintKind::PrimaryKey { columns }) => columns.clone(),
            _ => {
                let message = format!("there is no primary key for referenced table \"{}\"", parent.name);
                return Err(SqlError::new(SqlState::UndefinedObject, message));
            }
        }
    } else {
        foreign_columns(parent, names)?
    };
    if columns.len() != count {
        let message = "number of referencing and referenced columns for foreign key disagree";
        return Err(SqlError::new(SqlState::InvalidForeignKey, message));
    }
    let mut keys = parent.indexes.iter().filter(|index| {
        index.unique
            && index.state == catalog::IndexState::Ready
            && index.predicate.is_none()
            && index.columns.len() == columns.len()
            && index.columns.iter().all(|column| columns.contains(&column.column))
    });
    let Some(first) = keys.next() else {
        let message =
            format!("there is no unique constraint matching given keys for referenced table \"{}\"", parent.name);
        return Err(SqlError::new(SqlState::InvalidForeignKey, message));
    };
    if !first.is_always_unique() && !keys.any(IndexDescriptor::is_always_unique) {
        return Err(deferrable_key("unique constraint", parent));
    }
    Ok(columns)
}

fn deferrable_key(what: &str, parent: &TableDescriptor) -> SqlError {
    let message = format!("cannot use a deferrable {what} for referenced table \"{}\"", parent.name);
    SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
}

fn check_types(
    table: &TableDescriptor,
    columns: &[ColumnId],
    parent: &TableDescriptor,
    referenced: &[ColumnId],
    name: &str,
    catalog: &catalog::Catalog,
) -> SqlResult<()> {
    for (column, referenced) in columns.iter().zip(referenced) {
        let (Some(column), Some(referenced)) = (table.column(*column), parent.column(*referenced)) else { continue };
        let message = format!("foreign key constraint \"{name}\" cannot be implemented");
        let equality = |column| catalog.collator_of(column)?.for_equality();
        if equality(column) != equality(referenced) {
            let detail = format!(
                "Key columns \"{}\" and \"{}\" must have the same collation if either is nondeterministic.",
                column.name, referenced.name
            );
            return Err(SqlError::new(SqlState::CollationMismatch, message).with_detail(detail));
        }
        if !comparable(column.sql_type, referenced.sql_type) {
            let type_name = |sql_type: SqlType| types::type_names::type_name(sql_type.declared());
            let detail = format!(
                "Key columns \"{}\" and \"{}\" are of incompatible types: {} and {}.",
                column.name,
                referenced.name,
                type_name(column.sql_type),
                type_name(referenced.sql_type)
            );
            return Err(SqlError::new(SqlState::DatatypeMismatch, message).with_detail(detail));
        }
    }
    Ok(())
}

/// Whether a referencing value can be looked up among referenced ones.
fn comparable(from: SqlType, to: SqlType) -> bool {
    let is_integer = |oid| matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8);
    let category = |oid: Oid| oid.category().map(|(category, _)| category);
    from.oid == to.oid
        || (is_integer(from.oid) && (is_integer(to.oid) || matches!(to.oid, Oid::NUMERIC | Oid::FLOAT8)))
        || (category(from.oid) == Some(Category::String) && category(to.oid) == Some(Category::String))
        || cast_context(from.oid, to.oid) == Some(CastContext::Implicit)
}
