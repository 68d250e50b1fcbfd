//! User-defined types: CREATE, ALTER and DROP TYPE and DOMAIN.
//!
//! What rows hold never changes behind their back: a label keeps its position, a domain's values are those of its base type, and
//! where a composite type gets or loses attributes, the columns with such values are rewritten.

mod attribute_users;
mod composites;
mod domains;
mod enums;
pub(crate) mod values;

use std::sync::Arc;

use bytes::Bytes;
use catalog::{
    Attribute, ColumnId, Descriptor, Domain, DomainCheck, RangeDefinition, TypeDescriptor, TypeKind,
    rights::DefaultScope,
};
use plan::{AlterTable, QualifiedName, TypeChange, TypeDefinition};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType, UserType};

use super::Draft;
use crate::{Changes, depend::Target, inheritance::column_change, names};

impl Changes<'_> {
    pub(crate) async fn create_type(&mut self, name: &QualifiedName, definition: &TypeDefinition) -> SqlResult<()> {
        let schema = self.schema_for_new(&name.schema, &name.name).await?.oid;
        self.draft.check_type_name(schema, &name.name)?;
        let (oid, kind) = match definition {
            TypeDefinition::Enum(labels) => (self.new_type(UserType::Enum).await?, self.new_enum(labels).await?),
            TypeDefinition::Domain(domain) => {
                let mut checks: Vec<DomainCheck> = Vec::with_capacity(domain.checks.len());
                for (given, expression) in &domain.checks {
                    let check = self.new_check(&name.name, &checks, given.as_deref(), expression).await?;
                    checks.push(check);
                }
                let (base, not_null, default) = (domain.base, domain.not_null, domain.default.clone());
                let domain = Domain { base, not_null, default, collation: domain.collation.clone(), checks };
                (self.new_type(UserType::Domain).await?, TypeKind::Domain(domain))
            }
            TypeDefinition::Composite(fields) => {
                if self.draft.relation_exists(schema, &name.name) {
                    return self.exists_already("relation", &name.name, SqlState::DuplicateTable, false);
                }
                let attribute = |((name, sql_type), number): (&(String, types::SqlType), u16)| Attribute {
                    id: ColumnId(number),
                    name: name.clone(),
                    sql_type: *sql_type,
                };
                let attributes: Vec<Attribute> = fields.iter().zip(1..).map(attribute).collect();
                let next = attributes.len() as u16 + 1;
                (self.new_oid().await?, TypeKind::Composite { attributes, next })
            }
            TypeDefinition::Range { subtype, definition } => {
                self.draft.new_range(schema, name, *subtype, definition)?
            }
        };
        let owner = self.draft.actor.role;
        let acl = self.draft.new_acl(DefaultScope::Types, owner, Some(schema))?;
        let descriptor = TypeDescriptor { oid, schema, name: name.name.clone(), owner, kind, acl };
        self.put(Descriptor::Type(Arc::new(descriptor)))
    }

    /// The OID of a new type that is no relation. Numbers are counted in a row of the catalog, in a transaction of their own.
    async fn new_type(&self, kind: UserType) -> SqlResult<Oid> {
        let key = catalog_store::type_numbers_key();
        let mut txn = self.store.client().begin(kv::TxnOptions::default());
        let stored = catalog_store::sequence::lock_position(&mut txn, &key).await?;
        let number = stored.and_then(|bytes| bytes.as_ref().try_into().ok()).map_or(0, u32::from_be_bytes);
        if number >= catalog::system_domains::FIRST_NUMBER {
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, "the cluster has used up its type OIDs"));
        }
        txn.put(key, Bytes::copy_from_slice(&(number + 1).to_be_bytes()));
        txn.commit().await?;
        Ok(kind.oid(number))
    }

    pub(crate) async fn alter_type(
        &mut self,
        domain: bool,
        name: &QualifiedName,
        change: &TypeChange,
    ) -> SqlResult<()> {
        if let TypeChange::OwnerTo(role) = change {
            self.draft.role_oid(role)?;
        }
        let about_attributes = matches!(change, TypeChange::RenameAttribute { .. } | TypeChange::Attributes { .. });
        let found = self.draft.find_type(name, domain).map_err(|error| match error.state() {
            // A type with attributes is a relation.
            SqlState::UndefinedObject if about_attributes => self.draft.undefined_relation(name),
            _ => error,
        })?;
        if about_attributes && !matches!(found.kind, TypeKind::Composite { .. }) {
            return Err(self.draft.undefined_relation(name));
        }
        let mut changed = TypeDescriptor::clone(&found);
        if matches!(
            change,
            TypeChange::RenameAttribute { cascade: false, .. } | TypeChange::Attributes { cascade: false, .. }
        ) {
            self.draft.check_no_typed_table(found.type_oid(), &found.name)?;
        }
        match change {
            TypeChange::Rename(new_name) => {
                self.draft.check_renamed(&found, found.schema, new_name)?;
                new_name.clone_into(&mut changed.name);
            }
            TypeChange::SetSchema(schema) => {
                let schema = self.draft.destination(schema, &found.name)?.oid;
                if schema == found.schema {
                    return Ok(());
                }
                self.draft.check_renamed(&found, schema, &found.name)?;
                changed.schema = schema;
            }
            TypeChange::OwnerTo(role) => {
                let role = self.draft.role_with(self.draft.role_oid(role)?)?;
                return self.give(found.oid, &role);
            }
            TypeChange::AddValue { label, place, if_not_exists } => {
                self.add_value(&mut changed, label, place.as_ref(), *if_not_exists).await?;
            }
            TypeChange::RenameValue { label, new_label } => self.rename_value(&mut changed, label, new_label)?,
            TypeChange::RenameAttribute { name: attribute, new_name, .. } => {
                self.draft.rename_attribute(&mut changed, attribute, new_name)?;
                self.put(Descriptor::Type(Arc::new(changed)))?;
                self.check_type_texts(attribute, &|| {
                    SqlError::unsupported("renaming an attribute that a view, default or constraint refers to")
                })?;
                let rename = AlterTable::RenameColumn { name: attribute.clone(), new_name: new_name.clone() };
                return self.change_typed_tables(found.type_oid(), &[rename]).await;
            }
            TypeChange::Attributes { changes, cascade } => {
                self.part_with_attributes(&changed, changes, *cascade).await?;
                self.alter_attributes(changed, changes).await?;
                let actions: Vec<AlterTable> = changes.iter().map(column_change).collect();
                return self.change_typed_tables(found.type_oid(), &actions).await;
            }
            _ => return self.alter_domain(changed, change).await,
        }
        self.put(Descriptor::Type(Arc::new(changed)))
    }

    pub(crate) async fn drop_types(
        &mut self,
        domains: bool,
        names: &[QualifiedName],
        if_exists: bool,
        cascade: bool,
    ) -> SqlResult<()> {
        let mut roots = Vec::with_capacity(names.len());
        for name in names {
            let missing = match self.draft.type_oid(name) {
                Ok(oid) => {
                    roots.push(self.draft.type_target(oid, domains)?);
                    continue;
                }
                Err(_) if let Some(shown) = builtin(name) => {
                    let message = format!("cannot drop type {shown} because it is required by the database system");
                    return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
                }
                Err(error) if if_exists => error,
                Err(error) => return Err(error),
            };
            self.notice(format!("{}, skipping", missing.message()));
        }
        let all = self.closure(&roots, cascade)?;
        self.drop_all(&all).await
    }

    /// A new CHECK of a domain, under its name or a made-up one.
    async fn new_check(
        &self,
        domain: &str,
        checks: &[DomainCheck],
        given: Option<&str>,
        expression: &str,
    ) -> SqlResult<DomainCheck> {
        let taken = |name: &str| checks.iter().any(|check| check.name == name);
        let name = match given {
            Some(name) if taken(name) => {
                let message = format!("constraint \"{name}\" for domain \"{domain}\" already exists");
                return Err(SqlError::new(SqlState::DuplicateObject, message));
            }
            Some(name) => name.to_owned(),
            None => names::choose(domain, None, "check", taken),
        };
        Ok(DomainCheck { oid: self.new_oid().await?, name, expression: expression.to_owned(), validated: true })
    }
}

impl Draft {
    /// A range type with its multirange type, whose name is made of the range's if none is given.
    fn new_range(
        &self,
        schema: Oid,
        name: &QualifiedName,
        subtype: SqlType,
        definition: &RangeDefinition,
    ) -> SqlResult<(Oid, TypeKind)> {
        let free = (0..UserType::RANGES).find_map(|number| {
            let oid = UserType::range_oid(subtype.oid, number)?;
            self.catalog.get(oid).is_none().then_some(oid)
        });
        let Some(oid) = free else { return Err(SqlError::unsupported("ranges of a user-defined type")) };
        let mut definition = definition.clone();
        if definition.multirange.is_empty() {
            definition.multirange = match name.name.find("range") {
                Some(at) => format!("{}multi{}", &name.name[..at], &name.name[at..]),
                None => format!("{}_multirange", name.name),
            };
        }
        self.check_type_name(schema, &definition.multirange)?;
        Ok((oid, TypeKind::Range(definition)))
    }

    /// 42710 if a schema has a type of this name, the rows of a relation among them.
    pub(crate) fn check_type_name(&self, schema: Oid, name: &str) -> SqlResult<()> {
        if self.catalog.type_in(schema, name).is_none() {
            return Ok(());
        }
        Err(SqlError::new(SqlState::DuplicateObject, format!("type \"{name}\" already exists")))
    }

    /// The same for a relation, whose rows get a type of its name.
    pub(crate) fn check_row_type_name(&self, schema: Oid, name: &str) -> SqlResult<()> {
        self.check_type_name(schema, name).map_err(|error| {
            error.with_hint(
                "A relation has an associated type of the same name, so you must use a name that doesn't conflict with \
                 any existing type.",
            )
        })
    }

    fn check_renamed(&self, found: &TypeDescriptor, schema: Oid, name: &str) -> SqlResult<()> {
        if matches!(found.kind, TypeKind::Composite { .. }) && self.relation_exists(schema, name) {
            return Err(SqlError::new(SqlState::DuplicateTable, format!("relation \"{name}\" already exists")));
        }
        self.check_type_name(schema, name)
    }

    /// The type that ALTER names: 42704, or 42809 if it is not of the kind.
    pub(crate) fn find_type(&self, name: &QualifiedName, domain: bool) -> SqlResult<Arc<TypeDescriptor>> {
        let oid = self.type_oid(name).map_err(|error| match builtin(name) {
            Some(shown) => {
                let kind = if domain { "a domain" } else { "an enum" };
                SqlError::new(SqlState::WrongObjectType, format!("{shown} is not {kind}"))
            }
            None => error,
        })?;
        let Some(found) = self.catalog.user_type(oid) else {
            let shown = self.shown_type(oid);
            return Err(SqlError::new(SqlState::WrongObjectType, format!("{shown} is a table's row type"))
                .with_hint("Use ALTER TABLE instead."));
        };
        if domain && found.domain().is_none() {
            let message = format!("{} is not a domain", self.shown_type(oid));
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        Ok(Arc::clone(found))
    }

    fn type_oid(&self, name: &QualifiedName) -> SqlResult<Oid> {
        if self.catalog.schema(&name.schema).is_none() {
            let message = format!("schema \"{}\" does not exist", name.schema);
            return Err(SqlError::new(SqlState::InvalidSchemaName, message));
        }
        let oid = self.catalog.type_named(&name.schema, &name.name).ok_or_else(|| self.undefined_type(name))?;
        match catalog::system_domains::get(oid) {
            Some(_) => Err(SqlError::unsupported("changing a domain of information_schema")),
            None => Ok(oid),
        }
    }

    fn undefined_type(&self, name: &QualifiedName) -> SqlError {
        let on_path = self.actor.search_path.contains(&name.schema);
        let shown = if on_path { name.name.clone() } else { format!("{}.{}", name.schema, name.name) };
        SqlError::new(SqlState::UndefinedObject, format!("type \"{shown}\" does not exist"))
    }

    /// A type's name for messages.
    pub(crate) fn shown_type(&self, oid: Oid) -> String {
        let element = oid.element_type().unwrap_or(oid);
        let Some((schema, name)) = self.catalog.type_name(element) else { return types::type_names::type_name(oid) };
        let suffix = if element == oid { "" } else { "[]" };
        self.shown_name(schema, name) + suffix
    }

    fn type_target(&self, oid: Oid, domains: bool) -> SqlResult<Target> {
        let shown = self.shown_type(oid);
        if let Some(element) = oid.element_type() {
            let element = self.shown_type(element);
            let message = format!("cannot drop type {shown} because type {element} requires it");
            return Err(SqlError::new(SqlState::DependentObjectsStillExist, message)
                .with_hint(format!("You can drop type {element} instead.")));
        }
        if let Some(extension) = self.extension_with(oid) {
            let message = format!("cannot drop type {shown} because extension {extension} requires it");
            return Err(SqlError::new(SqlState::DependentObjectsStillExist, message)
                .with_hint(format!("You can drop extension {extension} instead.")));
        }
        match self.catalog.user_type(oid) {
            found if domains && found.is_none_or(|found| found.domain().is_none()) => {
                Err(SqlError::new(SqlState::WrongObjectType, format!("\"{shown}\" is not a domain")))
            }
            Some(found) => Ok(Target::Type(found.oid)),
            None => {
                let relation = match self.catalog.get(oid.row_relation().unwrap_or_default()) {
                    Some(Descriptor::View(_)) => "view",
                    _ => "table",
                };
                let message = format!("cannot drop type {shown} because {relation} {shown} requires it");
                Err(SqlError::new(SqlState::DependentObjectsStillExist, message)
                    .with_hint(format!("You can drop {relation} {shown} instead.")))
            }
        }
    }
}

/// What a type of the system is called, if the name is one.
fn builtin(name: &QualifiedName) -> Option<&'static str> {
    types::all_types().find(|info| info.name == name.name).map(|info| info.sql_name)
}
