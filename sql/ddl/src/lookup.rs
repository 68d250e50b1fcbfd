//! Finding the objects that DDL statements name.

use std::sync::Arc;

use catalog::{Descriptor, IndexId, SequenceDescriptor, TableDescriptor};
use plan::{QualifiedName, RelationKind, system_catalog::virtual_table};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{Changes, errors};

/// A relation by kind.
pub enum Found {
    Table(Arc<TableDescriptor>),
    View(Arc<catalog::ViewDescriptor>),
    Sequence(Arc<SequenceDescriptor>),
    Index(Arc<TableDescriptor>, IndexId),
}

impl Found {
    pub(crate) fn kind(&self) -> RelationKind {
        match self {
            Self::Table(table) if table.materialized.is_some() => RelationKind::MaterializedView,
            Self::Table(_) => RelationKind::Table,
            Self::View(_) => RelationKind::View,
            Self::Sequence(_) => RelationKind::Sequence,
            Self::Index(..) => RelationKind::Index,
        }
    }

    pub(crate) fn oid(&self) -> Oid {
        match self {
            Self::Table(table) => table.oid,
            Self::View(view) => view.oid,
            Self::Sequence(sequence) => sequence.oid,
            Self::Index(table, index) => table.index(*index).map_or(Oid::INVALID, |index| index.oid),
        }
    }
}

impl Changes<'_> {
    /// The relation of this name and kind that an ALTER names; `None` after a notice when it is missing and may be.
    pub fn find(&mut self, kind: RelationKind, name: &QualifiedName, if_exists: bool) -> SqlResult<Option<Found>> {
        match self.draft.find_relation(name) {
            Some(found) if found.kind() == kind => Ok(Some(found)),
            Some(_) => Err(errors::wrong_kind(kind, &name.name)),
            None if if_exists => {
                self.notice(format!("relation \"{}\" does not exist, skipping", name.name));
                Ok(None)
            }
            None => Err(self.draft.undefined_relation(name)),
        }
    }

    /// The same for a DROP.
    pub(crate) fn find_to_drop(
        &mut self,
        kind: RelationKind,
        name: &QualifiedName,
        if_exists: bool,
    ) -> SqlResult<Option<Found>> {
        if self.draft.catalog.schema(&name.schema).is_none() {
            if !if_exists {
                let message = format!("schema \"{}\" does not exist", name.schema);
                return Err(SqlError::new(SqlState::InvalidSchemaName, message));
            }
            self.notice(format!("schema \"{}\" does not exist, skipping", name.schema));
            return Ok(None);
        }
        match self.draft.find_relation(name) {
            Some(found) if found.kind() == kind => Ok(Some(found)),
            Some(found) => Err(errors::wrong_kind_to_drop(kind, found.kind(), &name.name)),
            None if virtual_table(&name.schema, &name.name).is_some() => Err(system_catalog(&name.name)),
            None if self.draft.composite_named(name).is_some() => Err(errors::wrong_kind(kind, &name.name)),
            None if if_exists => {
                self.notice(format!("{} \"{}\" does not exist, skipping", errors::kind_word(kind), name.name));
                Ok(None)
            }

            None => Err(errors::undefined(kind, name)),
        }
    }

    /// The sequence that ALTER SEQUENCE names.
    pub(crate) fn find_sequence(
        &mut self,
        name: &QualifiedName,
        if_exists: bool,
    ) -> SqlResult<Option<Arc<SequenceDescriptor>>> {
        match self.draft.find_relation(name) {
            Some(Found::Sequence(sequence)) => Ok(Some(sequence)),
            Some(_) => {
                let message = format!("\"{}\" is not a sequence", name.name);
                Err(SqlError::new(SqlState::WrongObjectType, message))
            }
            None if if_exists => {
                self.notice(format!("relation \"{}\" does not exist, skipping", name.name));
                Ok(None)
            }
            None => Err(self.draft.undefined_relation(name)),
        }
    }
}

impl Draft {
    /// The relation or index of this name, of whatever kind.
    pub(crate) fn find_relation(&self, name: &QualifiedName) -> Option<Found> {
        match self.catalog.relation(&name.schema, &name.name) {
            Some(Descriptor::Table(table)) => return Some(Found::Table(Arc::clone(table))),
            Some(Descriptor::View(view)) => return Some(Found::View(Arc::clone(view))),
            Some(Descriptor::Sequence(sequence)) => return Some(Found::Sequence(Arc::clone(sequence))),
            // Nothing else has a relation's name.
            _ => {}
        }
        let table = self.catalog.index_owner(&name.schema, &name.name)?;
        let index = table.indexes.iter().find(|index| index.name == name.name && !index.columns.is_empty())?;
        Some(Found::Index(Arc::clone(table), index.id))
    }

    /// The table that ALTER TABLE and the like name: they call it a relation.
    pub(crate) fn find_table(&self, name: &QualifiedName, if_exists: bool) -> SqlResult<Option<Arc<TableDescriptor>>> {
        match self.find_relation(name) {
            Some(Found::Table(table)) => Ok(Some(table)),
            Some(_) => {
                let message = format!("\"{}\" is not a table", name.name);
                Err(SqlError::new(SqlState::WrongObjectType, message))
            }
            None if if_exists => Ok(None),
            None => Err(self.undefined_relation(name)),
        }
    }

    /// 42P01, with the schema where it is not on the search path.
    pub(crate) fn undefined_relation(&self, name: &QualifiedName) -> SqlError {
        if self.catalog.schema(&name.schema).is_none() {
            let message = format!("schema \"{}\" does not exist", name.schema);
            return SqlError::new(SqlState::InvalidSchemaName, message);
        }
        if self.composite_named(name).is_some() {
            return SqlError::new(SqlState::WrongObjectType, format!("\"{}\" is a composite type", name.name));
        }
        if virtual_table(&name.schema, &name.name).is_some() {
            return system_catalog(&name.name);
        }
        let on_path = self.actor.search_path.contains(&name.schema);
        let shown = if on_path { name.name.clone() } else { format!("{}.{}", name.schema, name.name) };
        SqlError::new(SqlState::UndefinedTable, format!("relation \"{shown}\" does not exist"))
    }
}

/// 42501 for a table of the system.
fn system_catalog(name: &str) -> SqlError {
    SqlError::new(SqlState::InsufficientPrivilege, format!("permission denied: \"{name}\" is a system catalog"))
}

/// 42809 where only a table proper will do.
pub(crate) fn refuse_materialized(table: &TableDescriptor) -> SqlResult<()> {
    if table.materialized.is_some() { Err(errors::wrong_kind(RelationKind::Table, &table.name)) } else { Ok(()) }
}
