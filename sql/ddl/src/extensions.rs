//! CREATE, ALTER and DROP EXTENSION. An extension is a part of its schema's descriptor; its types have descriptors of their own.

use std::sync::Arc;

use catalog::{
    Descriptor, ExtensionDescriptor, IndexColumn, IndexDescriptor, RoutineDescriptor, TableDescriptor, TypeDescriptor,
    TypeKind,
    check_functions::{AMCHECK, amcheck_functions},
    rights::{DefaultScope, Privileges},
};
use functions::{
    Extension, LO, MODDATETIME, builtin, extension_named,
    members::{self, Member},
};
use plan::{DomainDefinition, ExtensionChange, QualifiedName, TypeDefinition};
use proto::ClusterVersion;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Oid, SqlType,
    quote::quote_identifier,
    textsearch::{DictionaryDescriptor, Template},
};

use super::Draft;
use crate::{
    Changes,
    depend::{Dependent, Target, normal, owned},
    trigger_functions::{lo_functions, moddatetime},
    view_functions::{STATEMENTS, statement_functions},
    who::refused,
};

/// The catalog of extensions, as comments name it.
pub(crate) const EXTENSIONS: Oid = Oid(3079);

/// Likewise that of functions.
pub(crate) const FUNCTIONS: Oid = Oid(1255);

/// The one that brings a dictionary.
const UNACCENT: &str = "unaccent";

/// Those that a node of the first release does not know.
const SINCE_VERSION_2: [&str; 4] = ["fuzzystrmatch", "intarray", MODDATETIME, "vector"];

const SINCE_VERSION_3: [&str; 4] = ["cube", "earthdistance", LO, "tsm_system_rows"];
/// The one that is there from the start.
const PLPGSQL: &str = "plpgsql";

impl Changes<'_> {
    pub(crate) async fn change_extension(&mut self, change: &ExtensionChange) -> SqlResult<()> {
        match change {
            ExtensionChange::Create { name, schema, version, if_not_exists, cascade } => {
                if name == PLPGSQL || self.draft.catalog.extension(name).is_some() {
                    return self.exists_already("extension", name, SqlState::DuplicateObject, *if_not_exists);
                }
                let required = extension_named(name).and_then(|found| found.requires);
                if let Some(required) = required.filter(|required| self.draft.catalog.extension(required).is_none()) {
                    if !cascade {
                        let message = format!("required extension \"{required}\" is not installed");
                        return Err(SqlError::new(SqlState::UndefinedObject, message)
                            .with_hint("Use CREATE EXTENSION ... CASCADE."));
                    }
                    self.notice(format!("installing required extension \"{required}\""));
                    Box::pin(self.create_extension(required, schema.as_deref(), None)).await?;
                }
                self.create_extension(name, schema.as_deref(), version.as_deref()).await
            }
            ExtensionChange::Update { name, version } => self.update_extension(name, version.as_deref()),
            ExtensionChange::SetSchema { name, schema } => self.move_extension(name, schema),
            ExtensionChange::Drop { names, if_exists, cascade } => {
                self.drop_extensions(names, *if_exists, *cascade).await
            }
        }
    }

    async fn create_extension(&mut self, name: &str, schema: Option<&str>, version: Option<&str>) -> SqlResult<()> {
        if !self.draft.actor.superuser && !self.draft.rights().on_database(Privileges::CREATE) {
            return Err(refused(format!("permission denied to create extension \"{name}\""))
                .with_hint("Must have CREATE privilege on current database to create this extension."));
        }
        let Some(found) = extension_named(name) else {
            let message = format!("extension \"{name}\" is not available");
            return Err(SqlError::new(SqlState::FeatureNotSupported, message)
                .with_hint("Functions of common extensions may be built in: see the documentation."));
        };
        check_version(found, version)?;
        if name == AMCHECK {
            if !self.draft.actor.superuser {
                return Err(refused(format!("permission denied to create extension \"{name}\""))
                    .with_hint("Must be superuser to create this extension."));
            }
            self.store.client().require_version(ClusterVersion::INDEX_CHECKS, &format!("the extension {name}"))?;
        }
        if SINCE_VERSION_3.contains(&name) {
            self.store.client().require_version(ClusterVersion::EXTENSION_MEMBERS, &format!("the extension {name}"))?;
        }
        if SINCE_VERSION_2.contains(&name) {
            self.store.client().require_version(ClusterVersion::MORE_EXTENSIONS, &format!("the extension {name}"))?;
        }
        let schema = match schema.or(self.draft.actor.search_path.first().map(String::as_str)) {
            Some(schema) => self.draft.permanent_schema(schema, name)?.oid,
            None => {
                let message = "no schema has been selected to create in";
                return Err(SqlError::new(SqlState::InvalidSchemaName, message));
            }
        };
        self.add_member_types(found, schema, self.draft.actor.role)?;
        let oid = self.new_oid().await?;
        let new = ExtensionDescriptor { oid, name: name.to_owned(), owner: self.draft.actor.role };
        self.change_schema(schema, |schema| schema.extensions.push(new))?;
        if name == UNACCENT {
            let mut dictionary = DictionaryDescriptor::new(name.to_owned(), Template::Unaccent, Vec::new(), None);
            (dictionary.oid, dictionary.owner) = (self.new_oid().await?, self.draft.actor.role);
            self.change_schema(schema, |schema| schema.text_search.dictionaries.push(dictionary))?;
        }
        if let Some(domain) = found.domain {
            Box::pin(self.create_member_domain(schema, domain)).await?;
        }
        if name == MODDATETIME {
            let function = moddatetime(self.new_oid().await?, schema, self.draft.actor.role);
            self.put_new_member(function)?;
        }
        let functions = match name {
            AMCHECK => amcheck_functions(schema, self.draft.actor.role),
            STATEMENTS => statement_functions(schema, self.draft.actor.role, self.draft.eval.format.version),
            _ => Vec::new(),
        };
        for function in functions {
            let oid = self.new_oid().await?;
            self.put_new_member(RoutineDescriptor { oid, ..function })?;
        }
        self.put_comment(EXTENSIONS, oid, 0, Some(found.comment)).await
    }

    /// Creates the types of an extension that the database lacks and every node knows.
    fn add_member_types(&mut self, extension: &Extension, schema: Oid, owner: Oid) -> SqlResult<()> {
        let version = self.store.client().cluster_version();
        let is_known = |oid: Oid| match oid {
            Oid::HALFVEC => version >= ClusterVersion::VECTOR_INDEXES,
            Oid::SPARSEVEC => version >= ClusterVersion::SPARSE_VECTORS,
            _ => true,
        };
        for (name, oid) in extension.types.iter().filter(|(_, oid)| is_known(*oid)) {
            if self.draft.catalog.user_type(*oid).is_none() {
                self.draft.check_type_name(schema, name)?;
                let acl = self.draft.new_acl(DefaultScope::Types, owner, Some(schema))?;
                let (oid, name, kind) = (*oid, (*name).to_owned(), TypeKind::Base);
                self.put(Descriptor::Type(Arc::new(TypeDescriptor { oid, schema, name, owner, kind, acl })))?;
            }
        }
        Ok(())
    }

    async fn create_member_domain(&mut self, schema: Oid, (name, base): (&str, Oid)) -> SqlResult<()> {
        let (home, base) = (self.draft.catalog.schema_name(schema).unwrap_or_default().to_owned(), SqlType::new(base));
        let domain = DomainDefinition { base, not_null: false, default: None, collation: None, checks: Vec::new() };
        self.create_type(&QualifiedName { schema: home, name: name.to_owned() }, &TypeDefinition::Domain(domain))
            .await?;
        if name != LO {
            return Ok(());
        }
        let domain = self.draft.catalog.type_in(schema, LO).unwrap_or_default();
        for function in lo_functions(schema, self.draft.actor.role, SqlType { domain, ..base }) {
            let oid = self.new_oid().await?;
            self.put_new_member(RoutineDescriptor { oid, ..function })?;
        }
        Ok(())
    }

    /// Adds an extension's function to a schema that must not have one like it.
    fn put_new_member(&mut self, function: RoutineDescriptor) -> SqlResult<()> {
        let is_like = |known: &Arc<RoutineDescriptor>| {
            known.schema == function.schema && known.signature() == function.signature()
        };
        if self.draft.catalog.routines_named(&function.name).any(is_like) {
            let message = format!("function \"{}\" already exists with same argument types", function.name);
            return Err(SqlError::new(SqlState::DuplicateFunction, message));
        }
        self.put(Descriptor::Routine(Arc::new(function)))
    }

    /// There is one version of each.
    fn update_extension(&mut self, name: &str, version: Option<&str>) -> SqlResult<()> {
        let (schema, installed) = self.draft.owned_extension(name)?;
        if let Some(found) = extension_named(name) {
            check_version(found, version)?;
            self.add_member_types(found, schema, installed.owner)?;
            let (name, version) = (found.name, found.version);
            self.notice(format!("version \"{version}\" of extension \"{name}\" is already installed"));
        }
        Ok(())
    }

    fn move_extension(&mut self, name: &str, schema: &str) -> SqlResult<()> {
        let (from, found) = self.draft.owned_extension(name)?;
        let to = self.draft.destination(schema, name)?.oid;
        if from == to {
            return Ok(());
        }
        let functions = self.draft.functions_of(from, name);
        let types = extension_named(name).map(|known| known.types_in(&self.draft.catalog, from));
        for (name, oid) in types.iter().flatten() {
            self.draft.check_type_name(to, name)?;
            if let Some(known) = self.draft.catalog.user_type(*oid) {
                let moved = TypeDescriptor { schema: to, ..TypeDescriptor::clone(known) };
                self.put(Descriptor::Type(Arc::new(moved)))?;
            }
        }
        for function in functions {
            self.put_new_member(RoutineDescriptor { schema: to, ..RoutineDescriptor::clone(&function) })?;
        }
        let dictionary = self.draft.dictionary_of(from, name);
        if let Some(dictionary) = dictionary.cloned() {
            self.change_schema(from, |schema| {
                schema.text_search.dictionaries.retain(|known| known.oid != dictionary.oid);
            })?;
            self.change_schema(to, |schema| schema.text_search.dictionaries.push(dictionary))?;
        }
        self.change_schema(from, |schema| schema.extensions.retain(|known| known.oid != found.oid))?;
        self.change_schema(to, |schema| schema.extensions.push(found))
    }

    async fn drop_extensions(&mut self, names: &[String], if_exists: bool, cascade: bool) -> SqlResult<()> {
        let mut roots = Vec::with_capacity(names.len());
        for name in names {
            if name == PLPGSQL {
                let message = "cannot drop extension plpgsql because it is required by the database system";
                return Err(SqlError::new(SqlState::DependentObjectsStillExist, message));
            }
            match self.draft.owned_extension(name) {
                Ok((schema, found)) => roots.push(Target::Extension(schema, found.oid)),
                Err(error) if if_exists && error.state() == SqlState::UndefinedObject => {
                    self.notice(format!("{}, skipping", error.message()));
                }
                Err(error) => return Err(error),
            }
        }
        let all = self.closure(&roots, cascade)?;
        self.drop_all(&all).await
    }

    pub(crate) fn drop_extension(&mut self, schema: Oid, extension: Oid) -> SqlResult<()> {
        self.remove_comments(extension);
        if let Some(name) = self.draft.extension_of(schema, extension).map(|found| found.name.clone()) {
            self.forget_member_acls(&name)?;
            members::all()
                .filter(|member| member.extension == name)
                .for_each(|member| self.remove_comments(member.function.oid));
        }
        self.change_schema(schema, |schema| schema.extensions.retain(|known| known.oid != extension))
    }
}

impl Draft {
    /// An extension with its schema: 42704 if there is none, 42501 if it is another's.
    pub(crate) fn owned_extension(&self, name: &str) -> SqlResult<(Oid, ExtensionDescriptor)> {
        let Some((schema, found)) = self.catalog.extension(name) else {
            return Err(SqlError::new(SqlState::UndefinedObject, format!("extension \"{name}\" does not exist")));
        };
        if !self.rights().has_role(found.owner) {
            return Err(refused(format!("must be owner of extension {}", found.name)));
        }
        Ok((schema, found.clone()))
    }

    /// The compiled-in function that a name means, if it does: 42501 if its extension is another's.
    pub(crate) fn owned_member_function(&self, name: &plan::RoutineName) -> SqlResult<Option<&'static Member>> {
        let member = crate::system_grants::member_named(name, &self.catalog).and_then(members::get);
        member.map(|member| self.owned_extension(member.extension).map(|_| member)).transpose()
    }

    /// 2BP01 for the dictionary of an extension.
    pub(crate) fn check_no_member_dictionary(&self, oid: Oid) -> SqlResult<()> {
        let dictionary = self.catalog.extension(UNACCENT).and_then(|(schema, _)| self.dictionary_of(schema, UNACCENT));
        match dictionary.filter(|known| known.oid == oid) {
            Some(known) => Err(required_by(&format!("text search dictionary {}", known.name), UNACCENT)),
            None => Ok(()),
        }
    }

    /// An extension for COMMENT, which takes the one that is there from the start too.
    pub(crate) fn commented_extension(&self, name: &str) -> SqlResult<Oid> {
        match name {
            PLPGSQL if self.actor.superuser => Ok(functions::PLPGSQL_EXTENSION),
            PLPGSQL => Err(refused(format!("must be owner of extension {name}"))),
            _ => Ok(self.owned_extension(name)?.1.oid),
        }
    }

    /// The routines that an extension has brought.
    fn functions_of(&self, schema: Oid, extension: &str) -> Vec<Arc<RoutineDescriptor>> {
        extension_named(extension).map(|known| known.routines_in(&self.catalog, schema)).unwrap_or_default()
    }

    /// The dictionary that an extension has brought.
    fn dictionary_of(&self, schema: Oid, extension: &str) -> Option<&DictionaryDescriptor> {
        let Some(Descriptor::Schema(schema)) = self.catalog.get(schema).filter(|_| extension == UNACCENT) else {
            return None;
        };
        schema.text_search.dictionaries.iter().find(|known| known.template == Template::Unaccent)
    }

    fn extension_of(&self, schema: Oid, oid: Oid) -> Option<&ExtensionDescriptor> {
        match self.catalog.get(schema) {
            Some(Descriptor::Schema(schema)) => schema.extensions.iter().find(|known| known.oid == oid),
            _ => None,
        }
    }

    /// Name of the extension that has a type.
    pub(crate) fn extension_with(&self, oid: Oid) -> Option<&'static str> {
        self.find_extension(|known, schema| known.types_in(&self.catalog, schema).iter().any(|(_, own)| *own == oid))
    }

    /// The extension that has brought a routine.
    pub(crate) fn extension_with_routine(&self, oid: Oid) -> Option<&'static str> {
        self.find_extension(|known, schema| known.routines_in(&self.catalog, schema).iter().any(|own| own.oid == oid))
    }

    fn find_extension(&self, has: impl Fn(&Extension, Oid) -> bool) -> Option<&'static str> {
        let has = |known: &&Extension| self.catalog.extension(known.name).is_some_and(|(schema, _)| has(known, schema));
        functions::EXTENSIONS.iter().find(has).map(|known| known.name)
    }

    pub(crate) fn extensions_in(&self, schema: Oid) -> Vec<Dependent> {
        let Some(Descriptor::Schema(found)) = self.catalog.get(schema) else { return Vec::new() };
        found.extensions.iter().map(|known| normal(Target::Extension(schema, known.oid))).collect()
    }

    /// Its types, which go with it, and what calls its functions.
    pub(crate) fn dependents_of_extension(&self, schema: Oid, oid: Oid) -> Vec<Dependent> {
        let Some(known) = self.extension_of(schema, oid).and_then(|found| extension_named(&found.name)) else {
            return Vec::new();
        };
        let types = known.types_in(&self.catalog, schema);
        let types = types.iter().filter(|(_, oid)| self.catalog.user_type(*oid).is_some());
        let mut found: Vec<Dependent> = types.map(|(_, oid)| owned(Target::Type(*oid))).collect();
        let requiring = functions::EXTENSIONS.iter().filter(|other| other.requires == Some(known.name));
        let requiring = requiring.filter_map(|other| self.catalog.extension(other.name));
        found.extend(requiring.map(|(home, other)| normal(Target::Extension(home, other.oid))));
        let dictionary = self.dictionary_of(schema, known.name);
        found.extend(dictionary.map(|dictionary| owned(Target::SearchObject(schema, dictionary.oid))));
        found.extend(self.functions_of(schema, known.name).iter().map(|function| owned(Target::Routine(function.oid))));
        let views = self.stored_queries().filter(|view| known.is_called_in(&view.query));
        found.extend(views.map(|view| normal(self.target_of_view(view.oid))));
        for table in self.tables() {
            let uses = |index: &&IndexDescriptor| index.columns.iter().any(|key| is_needed(known, table, index, key));
            // Columns of its own types go anyway, with their constraints.
            let needed = |index: &IndexDescriptor| match index.constraint.filter(|_| known.types.is_empty()) {
                Some(constraint) => normal(Target::Constraint(table.oid, constraint)),
                None => normal(Target::Index(table.oid, index.id)),
            };
            found.extend(table.indexes.iter().filter(uses).map(needed));
            let calls = |text: &Option<String>| text.as_deref().is_some_and(|text| known.is_called_in(text));
            for column in &table.columns {
                if calls(&column.generated) {
                    found.push(normal(Target::Column(table.oid, column.id)));
                } else if calls(&column.default) {
                    found.push(normal(Target::Default(table.oid, column.id)));
                }
            }
        }
        found
    }

    pub(crate) fn extension_shown(&self, schema: Oid, oid: Oid) -> String {
        format!(
            "extension {}",
            quote_identifier(self.extension_of(schema, oid).map_or("?", |found| found.name.as_str()))
        )
    }
}

/// Whether a key of an index calls a function of an extension, or goes by an operator class of it.
fn is_needed(
    extension: &'static Extension,
    table: &TableDescriptor,
    index: &IndexDescriptor,
    key: &IndexColumn,
) -> bool {
    let class = match &key.operator_class {
        Some(name) => builtin::operator_class_named(index.method, name),
        None => key.sql_type(table).and_then(|of| builtin::default_operator_class(index.method, of.oid)),
    };
    class.and_then(builtin::extension_of_class) == Some(extension.name)
        || key.expression.as_ref().is_some_and(|key| extension.is_called_in(&key.text))
}

/// 2BP01 for a member that is to be dropped alone.
pub(crate) fn required_by(member: &str, extension: &str) -> SqlError {
    SqlError::new(
        SqlState::DependentObjectsStillExist,
        format!("cannot drop {member} because extension {extension} requires it"),
    )
    .with_hint(format!("You can drop extension {extension} instead."))
}

/// 22023 for a version that there is not.
fn check_version(extension: &Extension, version: Option<&str>) -> SqlResult<()> {
    match version.filter(|version| *version != extension.version) {
        None => Ok(()),
        Some(version) => {
            let message = format!(
                "extension \"{}\" has no installation script nor update path for version \"{version}\"",
                extension.name
            );
            Err(SqlError::new(SqlState::InvalidParameterValue, message))
        }
    }
}
