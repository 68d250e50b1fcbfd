//! CREATE and DROP COLLATION, and the sort keys of indexes. Collations are parts of a schema's descriptor, as operators are.

use catalog::{CollationDescriptor, Descriptor, IndexDescriptor, IndexMethod, TableDescriptor};
use plan::QualifiedName;
use proto::ClusterVersion;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, quote::quote_identifier};

use super::Draft;
use crate::{
    Changes,
    depend::{Dependent, Target, normal},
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
        let catalog = &self.draft.catalog;
        let is_taken =
            || catalog.collation(&name.name).is_some() || !self.draft.users_of_name(&name.name, None).is_empty();
        if catalog.check_collation(&name.name).is_ok()
            && catalog.collator(&name.name) != collation.collator()
            && is_taken()
        {
            return Err(SqlError::unsupported(format!("a second collation \"{}\" with another order", name.name)));
        }
        let new = CollationDescriptor { oid: self.new_oid().await?, owner: self.draft.actor.role, ..collation.clone() };
        self.change_schema(home.oid, |schema| schema.collations.push(new))
    }

    /// 0A000 for an object that a node of the first release would order by bytes, while there may be one.
    pub(crate) fn check_collations_known(&self, object: &Descriptor) -> SqlResult<()> {
        if self.store.client().cluster_version() >= ClusterVersion::LINGUISTIC_COLLATIONS {
            return Ok(());
        }
        let defines = match object {
            Descriptor::Database(database) => database.collator().is_some(),
            Descriptor::Schema(schema) => schema.collations.iter().any(|own| own.collator().is_some()),
            Descriptor::Table(table) => {
                table.indexes.iter().flat_map(|index| &index.columns).any(|key| key.sort_keys.is_some())
            }
            _ => false,
        };
        if defines || object.collations().iter().any(|name| self.draft.catalog.collator(name).is_some()) {
            return Err(SqlError::unsupported("a linguistic collation before every node is upgraded"));
        }
        Ok(())
    }

    pub(crate) async fn drop_collations(&mut self, found: &[(Oid, Oid)], cascade: bool) -> SqlResult<()> {
        for (schema, oid) in found {
            let Some(collation) = self.draft.collation(*schema, *oid) else { continue };
            if !self.draft.rights().has_role(collation.owner) {
                return Err(refused(format!("must be owner of collation {}", collation.name)));
            }
        }
        let roots: Vec<Target> = found.iter().map(|(schema, oid)| Target::Collation(*schema, *oid)).collect();
        let all = self.closure(&roots, cascade)?;
        self.drop_all(&all).await
    }

    pub(crate) fn drop_collation(&mut self, schema: Oid, collation: Oid) -> SqlResult<()> {
        self.remove_comments(collation);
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

    /// An index with the sort keys that its collations call for.
    pub(crate) fn collated(&self, table: &TableDescriptor, mut index: IndexDescriptor) -> SqlResult<IndexDescriptor> {
        let context = resolver::BindContext { catalog: &self.catalog, eval: &self.eval };
        let (method, excludes, keys) = (index.method, index.excludes(), index.columns.len());
        for (at, key) in index.columns.iter_mut().enumerate() {
            let Some(sql_type) = key.sql_type(table) else { continue };
            let value = (Some(key.column), key.expression.as_ref().map(|expression| expression.text.as_str()));
            let found = binder::key_collation(table, value, (sql_type, key.collation.as_deref()), &context)?;
            let for_patterns = key.operator_class.as_ref().is_some_and(|class| class.ends_with("_pattern_ops"));
            key.sort_keys = match found {
                Some(found) if !found.deterministic && (excludes || for_patterns) => {
                    let what = if excludes { "an exclusion constraint" } else { "an operator class for patterns" };
                    return Err(SqlError::unsupported(format!("a nondeterministic collation in {what}")));
                }
                found => found.filter(|_| {
                    matches!(method.of_key(at, keys), IndexMethod::Btree | IndexMethod::Hash)
                        && !excludes
                        && !for_patterns
                }),
            };
        }
        Ok(index)
    }

    /// Objects store only a collation's name. If another schema has one of that name, which orders alike, the users outside this schema
    /// go on with that.
    pub(crate) fn users_of_collation(&self, schema: Oid, oid: Oid) -> Vec<Dependent> {
        let Some(CollationDescriptor { name, .. }) = self.collation(schema, oid) else { return Vec::new() };
        let mut others = self.catalog.extended_schemas().filter(|other| other.oid != schema);
        let has_namesake = others.any(|other| other.collations.iter().any(|known| known.name == *name));
        self.users_of_name(name, has_namesake.then_some(schema))
    }

    /// The names of the collations among what is about to be dropped.
    pub(crate) fn collation_names(&self, targets: &[Target]) -> Vec<String> {
        let name = |target: &Target| match target {
            Target::Collation(schema, oid) => Some(self.collation(*schema, *oid)?.name.clone()),
            _ => None,
        };
        targets.iter().filter_map(name).collect()
    }

    /// 2BP01 if all collations of a name have been dropped at once, each leaving its users to the others.
    pub(crate) fn check_collation_unused(&self, name: &str) -> SqlResult<()> {
        let is_stored =
            |user: &Dependent| matches!(user.target, Target::Column(..) | Target::Index(..) | Target::Type(_));
        if self.catalog.check_collation(name).is_ok() || !self.users_of_name(name, None).iter().any(is_stored) {
            return Ok(());
        }
        let message = format!("cannot drop collation {} because other objects depend on it", quote_identifier(name));
        Err(SqlError::new(SqlState::DependentObjectsStillExist, message)
            .with_hint("Drop the collations of this name one at a time."))
    }

    /// Columns, indexes, domains and views that name a collation: in one schema, or in all.
    fn users_of_name(&self, name: &str, within: Option<Oid>) -> Vec<Dependent> {
        let is_within = |schema: Oid| within.is_none_or(|within| within == schema);
        let is_user = |object: &&Descriptor| {
            matches!(object, Descriptor::Type(own) if is_within(own.schema)) && object.collations().contains(&name)
        };
        let mut found: Vec<_> =
            self.catalog.objects().filter(is_user).map(|domain| normal(Target::Type(domain.oid()))).collect();
        for table in self.tables().filter(|table| is_within(table.schema)) {
            let columns = table.columns.iter().filter(|column| column.tuning.collation.as_deref() == Some(name));
            found.extend(columns.map(|column| normal(Target::Column(table.oid, column.id))));
            let uses = |key: &catalog::IndexColumn| key.collation.as_deref() == Some(name);
            let indexes = table.indexes.iter().filter(|index| index.columns.iter().any(uses));
            found.extend(indexes.map(|index| normal(Target::Index(table.oid, index.id))));
        }
        let collates = |text: &str| text.contains(name) && text.to_ascii_lowercase().contains("collate");
        let views = self.stored_queries().filter(|view| is_within(view.schema) && collates(&view.query));
        found.extend(views.map(|view| normal(self.target_of_view(view.oid))));
        found
    }

    pub(crate) fn collation_shown(&self, schema: Oid, oid: Oid) -> String {
        let name = self.collation(schema, oid).map_or("?", |found| found.name.as_str());
        format!("collation {}", quote_identifier(name))
    }
}
