//! The parents of a new table, and who may be one.

use std::sync::Arc;

use catalog::{TableDescriptor, temporary::TEMP_SCHEMA_PREFIX};
use plan::{CreateTable, QualifiedName};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{Changes, Draft, lookup::Found};

fn wrong(message: String) -> SqlError {
    SqlError::new(SqlState::WrongObjectType, message)
}

impl Changes<'_> {
    /// Enters a table in its parents' lists of children.
    pub(crate) fn adopt(&mut self, child: Oid, parents: &[Oid]) -> SqlResult<()> {
        for parent in parents {
            let mut parent = TableDescriptor::clone(self.draft.table(*parent)?.as_ref());
            parent.family.children.push(child);
            self.put_table(parent)?;
        }
        Ok(())
    }

    /// Removes a table from its parents' lists.
    pub(crate) fn disown(&mut self, child: Oid, parents: &[Oid]) -> SqlResult<()> {
        for parent in parents {
            let Some(found) = self.draft.catalog.table(*parent) else { continue };
            let mut parent = TableDescriptor::clone(found);
            parent.family.children.retain(|known| *known != child);
            self.put_table(parent)?;
        }
        Ok(())
    }
}

impl Draft {
    /// The tables that a new one names as its parents.
    pub fn parents(&self, definition: &CreateTable) -> SqlResult<Vec<Arc<TableDescriptor>>> {
        let family = &definition.family;
        let temporary = definition.name.schema.starts_with(TEMP_SCHEMA_PREFIX);
        if family.partition_by.is_some() && family.bound.is_none() && !family.parents.is_empty() {
            let message = "cannot create partitioned table as inheritance child";
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
        let mut parents: Vec<Arc<TableDescriptor>> = Vec::with_capacity(family.parents.len());
        for name in &family.parents {
            let parent = self.parent_of_child(name)?;
            match family.bound {
                Some(_) => self.check_partition_persistence(&parent, temporary)?,
                None => self.check_inheritable(&parent, temporary)?,
            }
            self.rights().check_owns(&catalog::Descriptor::Table(Arc::clone(&parent)))?;
            if parents.iter().any(|known| known.oid == parent.oid) {
                let message = format!("relation \"{}\" would be inherited from more than once", parent.name);
                return Err(SqlError::new(SqlState::DuplicateTable, message));
            }
            parents.push(parent);
        }
        Ok(parents)
    }

    /// The table that a child inherits from.
    pub(super) fn parent_of_child(&self, name: &QualifiedName) -> SqlResult<Arc<TableDescriptor>> {
        match self.find_relation(name) {
            Some(Found::Table(parent)) if parent.materialized.is_none() => Ok(parent),
            Some(_) => Err(wrong(format!("inherited relation \"{}\" is not a table or foreign table", name.name))),
            None => Err(self.undefined_relation(name)),
        }
    }

    /// 42809 for a parent that INHERITS cannot have.
    pub(super) fn check_inheritable(&self, parent: &TableDescriptor, temporary: bool) -> SqlResult<()> {
        if parent.family.is_partitioned() {
            return Err(wrong(format!("cannot inherit from partitioned table \"{}\"", parent.name)));
        }
        if parent.family.is_partition() {
            return Err(wrong(format!("cannot inherit from partition \"{}\"", parent.name)));
        }
        if self.is_temporary(parent) && !temporary {
            return Err(wrong(format!("cannot inherit from temporary relation \"{}\"", parent.name)));
        }
        Ok(())
    }

    fn check_partition_persistence(&self, parent: &TableDescriptor, temporary: bool) -> SqlResult<()> {
        let (own, theirs) = match (temporary, self.is_temporary(parent)) {
            (false, true) => ("permanent", "temporary"),
            (true, false) => ("temporary", "permanent"),
            _ => return Ok(()),
        };
        let name = &parent.name;
        Err(wrong(format!("cannot create a {own} relation as partition of {theirs} relation \"{name}\"")))
    }

    pub(super) fn is_temporary(&self, table: &TableDescriptor) -> bool {
        self.catalog.schema_name(table.schema).is_some_and(|schema| schema.starts_with(TEMP_SCHEMA_PREFIX))
    }
}
