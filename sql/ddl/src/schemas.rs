//! CREATE SCHEMA and its renaming.

use std::sync::Arc;

use catalog::{Descriptor, SchemaDescriptor, rights::DefaultScope};
use plan::RoleName;
use sql_error::{SqlError, SqlResult, SqlState};

use super::Draft;
use crate::{Changes, who::refused};

impl Changes<'_> {
    pub(crate) async fn create_schema(
        &mut self,
        name: Option<&str>,
        owner: Option<&RoleName>,
        if_not_exists: bool,
    ) -> SqlResult<()> {
        let owner = self.draft.role_named(owner.unwrap_or(&RoleName::CurrentUser))?;
        if !self.draft.rights().may_become(owner.oid) {
            return Err(refused(format!("must be member of role \"{}\"", owner.name)));
        }
        let name = name.unwrap_or(&owner.name);
        check_name(name)?;
        if self.draft.catalog.schema(name).is_some() {
            return self.exists_already("schema", name, SqlState::DuplicateSchema, if_not_exists);
        }
        let mut schema = SchemaDescriptor::new(self.new_oid().await?, name, owner.oid);
        schema.acl = self.draft.new_acl(DefaultScope::Schemas, owner.oid, None)?;
        self.put(Descriptor::Schema(Arc::new(schema)))
    }

    pub(crate) fn rename_schema(&mut self, name: &str, new_name: &str) -> SqlResult<()> {
        let schema = self.draft.schema(name)?;
        check_name(name)?;
        check_name(new_name)?;
        if self.draft.catalog.schema(new_name).is_some() {
            return self.exists_already("schema", new_name, SqlState::DuplicateSchema, false);
        }
        let bare = |view: &Arc<catalog::ViewDescriptor>| view.names.relations.is_empty();
        if self.draft.stored_queries().any(|view| bare(&view) && view.query.contains(&format!("\"{name}\"."))) {
            return Err(SqlError::unsupported("renaming a schema that a view of an earlier version refers to"));
        }
        let renamed = SchemaDescriptor { name: new_name.to_owned(), ..SchemaDescriptor::clone(&schema) };
        self.remove(schema.oid);
        self.put(Descriptor::Schema(Arc::new(renamed)))
    }
}

impl Draft {
    /// Name and owner of the schema that a CREATE SCHEMA makes.
    pub fn names_of_new_schema(&self, name: Option<&str>, owner: Option<&RoleName>) -> SqlResult<(String, String)> {
        let owner = self.role_named(owner.unwrap_or(&RoleName::CurrentUser))?;
        Ok((name.unwrap_or(&owner.name).to_owned(), owner.name.clone()))
    }
}

/// Names that begin with `pg_` are the system's.
fn check_name(name: &str) -> SqlResult<()> {
    if name.starts_with("pg_") || matches!(name, "information_schema" | "sharddb") {
        return Err(SqlError::new(SqlState::ReservedName, format!("unacceptable schema name \"{name}\""))
            .with_detail("The prefix \"pg_\" is reserved for system schemas."));
    }
    Ok(())
}
