//! Attributes of composite types.

use std::sync::Arc;

use catalog::{Attribute, ColumnId, Descriptor, TableDescriptor, TypeDescriptor, TypeKind};
use plan::{AttributeChange, QualifiedName};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use super::{Changes, values::ValueChange};
use crate::Draft;

fn attributes_of(found: &mut TypeDescriptor) -> SqlResult<(&mut Vec<Attribute>, &mut u16)> {
    match &mut found.kind {
        TypeKind::Composite { attributes, next } => Ok((attributes, next)),
        TypeKind::Domain(_) | TypeKind::Enum(_) | TypeKind::Range(_) | TypeKind::Base => {
            Err(SqlError::new(SqlState::WrongObjectType, format!("{} is not a composite type", found.name)))
        }
    }
}

fn undefined(attribute: &str, type_name: &str) -> SqlError {
    let message = format!("column \"{attribute}\" of relation \"{type_name}\" does not exist");
    SqlError::new(SqlState::UndefinedColumn, message)
}

fn exists(attribute: &str, type_name: &str) -> SqlError {
    let message = format!("column \"{attribute}\" of relation \"{type_name}\" already exists");
    SqlError::new(SqlState::DuplicateColumn, message)
}

impl Changes<'_> {
    /// ADD, DROP and ALTER ATTRIBUTE, and what they mean for the values there are.
    pub(super) async fn alter_attributes(
        &mut self,
        mut found: TypeDescriptor,
        changes: &[AttributeChange],
    ) -> SqlResult<()> {
        let (oid, type_name) = (found.type_oid(), found.name.clone());
        let before: Vec<ColumnId> = found.attributes().iter().map(|attribute| attribute.id).collect();
        for change in changes {
            let (attributes, next) = attributes_of(&mut found)?;
            match change {
                AttributeChange::Add { name, sql_type } => {
                    if attributes.iter().any(|attribute| attribute.name == *name) {
                        return Err(exists(name, &type_name));
                    }
                    self.draft.check_not_inside(oid, *sql_type)?;
                    let attribute = Attribute { id: ColumnId(*next), name: name.clone(), sql_type: *sql_type };
                    attributes.push(attribute);
                    *next += 1;
                }
                AttributeChange::Drop { name, if_exists } => {
                    match attributes.iter().position(|attribute| attribute.name == *name) {
                        Some(at) => drop(attributes.remove(at)),
                        None if *if_exists => {
                            self.notice(format!("{}, skipping", undefined(name, &type_name).message()));
                        }
                        None => return Err(undefined(name, &type_name)),
                    }
                }
                AttributeChange::SetType { name, sql_type } => {
                    self.draft.check_unused(oid, &format!("type \"{type_name}\""))?;
                    self.draft.check_not_inside(oid, *sql_type)?;
                    let attribute = attributes.iter_mut().find(|attribute| attribute.name == *name);
                    attribute.ok_or_else(|| undefined(name, &type_name))?.sql_type = *sql_type;
                }
            }
        }
        let after: Vec<(ColumnId, SqlType)> =
            found.attributes().iter().map(|attribute| (attribute.id, attribute.sql_type)).collect();
        self.rewrite_rows_of(oid, &before, &after).await?;
        self.put(Descriptor::Type(Arc::new(found)))?;
        for change in changes {
            if let AttributeChange::Drop { name, .. } | AttributeChange::SetType { name, .. } = change {
                self.check_type_texts(name, &|| {
                    let message = format!(
                        "cannot alter column {name} of composite type {type_name} because other objects depend on it"
                    );
                    SqlError::new(SqlState::DependentObjectsStillExist, message)
                })?;
            }
        }
        Ok(())
    }

    /// Drops an attribute whose type goes.
    pub(crate) async fn drop_attribute_of(&mut self, relation: Oid, attribute: ColumnId) -> SqlResult<()> {
        let Some(Descriptor::Type(found)) = self.draft.catalog.get(relation).cloned() else { return Ok(()) };
        let known = found.attributes().iter().find(|known| known.id == attribute);
        let Some(name) = known.map(|known| known.name.clone()) else { return Ok(()) };
        let change = AttributeChange::Drop { name, if_exists: false };
        self.alter_attributes(TypeDescriptor::clone(&found), &[change]).await
    }

    /// A table has got or lost columns: rows of it that are values of columns elsewhere follow. Columns whose type has changed
    /// must not have such values.
    pub(crate) async fn table_columns_changed(
        &mut self,
        old: &TableDescriptor,
        new: &TableDescriptor,
    ) -> SqlResult<()> {
        let Some(row_type) = new.oid.row_type() else { return Ok(()) };
        let of = |table: &TableDescriptor| -> Vec<(ColumnId, SqlType)> {
            table.columns.iter().map(|column| (column.id, column.sql_type)).collect()
        };
        let (before, after) = (of(old), of(new));
        if before == after {
            return Ok(());
        }
        let retyped = |(id, sql_type): &(ColumnId, SqlType)| {
            after.iter().any(|(known, new_type)| known == id && new_type.oid != sql_type.oid)
        };
        if before.iter().any(retyped) {
            self.draft.check_unused(row_type, &format!("table \"{}\"", new.name))?;
        }
        let before: Vec<ColumnId> = before.into_iter().map(|(id, _)| id).collect();
        self.rewrite_rows_of(row_type, &before, &after).await
    }

    /// Gives values of a row type the fields it has now; new ones are NULL.
    async fn rewrite_rows_of(
        &mut self,
        row_type: Oid,
        before: &[ColumnId],
        after: &[(ColumnId, SqlType)],
    ) -> SqlResult<()> {
        if before.iter().eq(after.iter().map(|(id, _)| id)) {
            return Ok(());
        }
        let place = |(id, sql_type): &(ColumnId, SqlType)| (before.iter().position(|known| known == id), sql_type.oid);
        self.rewrite_values(&ValueChange::Fields(row_type, after.iter().map(place).collect())).await
    }
}

impl Draft {
    /// The composite type of this name.
    pub(crate) fn composite_named(&self, name: &QualifiedName) -> Option<Arc<TypeDescriptor>> {
        match self.catalog.relation(&name.schema, &name.name)? {
            Descriptor::Type(found) => Some(Arc::clone(found)),
            _ => None,
        }
    }

    pub(crate) fn attribute_number(&self, found: &TypeDescriptor, name: &str) -> SqlResult<i32> {
        let attribute = found.attributes().iter().find(|attribute| attribute.name == name);
        attribute.map(|attribute| i32::from(attribute.id.0)).ok_or_else(|| undefined(name, &found.name))
    }

    pub(super) fn rename_attribute(&self, found: &mut TypeDescriptor, name: &str, new_name: &str) -> SqlResult<()> {
        let type_name = found.name.clone();
        let (attributes, _) = attributes_of(found)?;
        if attributes.iter().any(|attribute| attribute.name == new_name) {
            return Err(exists(new_name, &type_name));
        }
        let attribute = attributes.iter_mut().find(|attribute| attribute.name == name);
        let attribute = attribute.ok_or_else(|| undefined(name, &type_name))?;
        new_name.clone_into(&mut attribute.name);
        Ok(())
    }

    /// 42P16 for a type that would contain itself.
    pub(crate) fn check_not_inside(&self, row_type: Oid, sql_type: SqlType) -> SqlResult<()> {
        if !self.contains_type(sql_type.oid, row_type) {
            return Ok(());
        }
        let message = format!("composite type {} cannot be made a member of itself", self.shown_type(row_type));
        Err(SqlError::new(SqlState::InvalidTableDefinition, message))
    }

    /// 0A000 if a column has values with this type inside.
    pub(crate) fn check_unused(&self, oid: Oid, what: &str) -> SqlResult<()> {
        let user = self.tables().find_map(|table| {
            if let Some(column) = table.columns.iter().find(|column| self.contains_type(column.sql_type.oid, oid)) {
                return Some(format!("column \"{}.{}\"", table.name, column.name));
            }
            table.indexes.iter().find_map(|index| {
                let mut keys = index.columns.iter().filter_map(|key| key.expression.as_ref());
                let key = keys.find(|key| self.contains_type(key.sql_type.oid, oid))?;
                Some(format!("column \"{}.{}\"", index.name, key.name))
            })
        });
        match user {
            None => Ok(()),
            Some(column) => {
                let message = match what.starts_with("table") {
                    true => format!("cannot alter {what} because {column} uses its row type"),
                    false => format!("cannot alter {what} because {column} uses it"),
                };
                Err(SqlError::new(SqlState::FeatureNotSupported, message))
            }
        }
    }
}
