//! CREATE and DROP COLLATION. Collations are parts of a schema's descriptor, as operators are.

use catalog::{CollationDescriptor, Descriptor};
use plan::QualifiedName;
use proto::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{
    Changes,
    depend::{Dependent, Target, normal},
    names,
    who::refused,
};

impl Changes<'_> {
    pub(crate) async fn create_collation(
        &mut self,
        name: &QualifiedName,
        collation: &CollationDescriptor,
        if_not_exists: bool,
    ) -> SqlResult<()> {
        let home = self.draft.permanent_schema(&name.schema, &name.name)?;
        if home.collations.iter().any(|known| known.name == name.name) {
            let message = format!("collation \"{}\" already exists", name.name);
            if if_not_exists {
                self.notice(format!("{message}, skipping"));
                return Ok(());
            }
            return Err(SqlError::new(SqlState::DuplicateObject, message));
        }
        let new = CollationDescriptor { oid: self.new_oid().await?, owner: self.draft.actor.role, ..collation.clone() };
        self.change_schema(home.oid, |schema| schema.collations.push(new))
    }

    pub(crate) async fn drop_collations(&mut self, found: &[(Oid, Oid)], cascade: bool) -> SqlResult<()> {
        for (schema, oid) in found {
            let Some(collation) = self.draft.collation(*schema, *oid) else { continue };
            if !self.draft.actor.superuser && !self.draft.rights().is_member_of(collation.owner) {
                return Err(refused(format!("must be owner of collation {}", collation.name)));
            }
        }
        let roots: Vec<Target> = found.iter().map(|(schema, oid)| Target::Collation(*schema, *oid)).collect();
        let all = self.closure(&roots, cascade)?;
        self.drop_all(&all).await
    }

    pub(crate) fn drop_collation(&mut self, schema: Oid, collation: Oid) -> SqlResult<()> {
        self.change_schema(schema, |schema| schema.collations.retain(|known| known.oid != collation))
    }
}

impl Draft {
    fn collation(&self, schema: Oid, oid: Oid) -> Option<&CollationDescriptor> {
        match self.catalog.get(schema) {
            Some(Descriptor::Schema(schema)) => schema.collations.iter().find(|known| known.oid == oid),
            _ => None,
        }
    }

    pub(crate) fn collations_in(&self, schema: Oid) -> Vec<Dependent> {
        let Some(Descriptor::Schema(found)) = self.catalog.get(schema) else { return Vec::new() };
        found.collations.iter().map(|known| normal(Target::Collation(schema, known.oid))).collect()
    }

    /// Columns, indexes and views that name a collation.
    pub(crate) fn users_of_collation(&self, schema: Oid, oid: Oid) -> Vec<Dependent> {
        let Some(name) = self.collation(schema, oid).map(|found| found.name.as_str()) else { return Vec::new() };
        let mut found = Vec::new();
        for table in self.tables() {
            let columns = table.columns.iter().filter(|column| column.tuning.collation.as_deref() == Some(name));
            found.extend(columns.map(|column| normal(Target::Column(table.oid, column.id))));
            let uses = |key: &catalog::IndexColumn| key.collation.as_deref() == Some(name);
            let indexes = table.indexes.iter().filter(|index| index.columns.iter().any(uses));
            found.extend(indexes.map(|index| normal(Target::Index(table.oid, index.id))));
        }
        let collates = |text: &str| text.contains(name) && text.to_ascii_lowercase().contains("collate");
        let views = self.stored_queries().filter(|view| collates(&view.query));
        found.extend(views.map(|view| normal(self.target_of_view(view.oid))));
        found
    }

    pub(crate) fn collation_shown(&self, schema: Oid, oid: Oid) -> String {
        let name = self.collation(schema, oid).map_or("?", |found| found.name.as_str());
        format!("collation {}", names::quote(name))
    }
}
