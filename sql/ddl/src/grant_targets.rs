//! The objects that GRANT and its like name.

use catalog::{
    Descriptor,
    rights::{ObjectKind, Privileges, SystemObject},
};
use plan::{GrantTargets, NameParts, QualifiedName, RoutineName};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, quote::quote_identifier};

use super::Draft;
use crate::{
    Changes,
    languages::listed_language,
    lookup::Found,
    system_grants::{builtin_named, member_named, system_tables_in},
};

/// One object of a GRANT.
pub enum Granted {
    /// It is in the catalog.
    Own(Oid),
    /// The system brings it along.
    System(SystemObject),
}

impl Changes<'_> {
    /// The objects of a GRANT, and what kind they are.
    pub fn targets(&mut self, targets: &GrantTargets) -> SqlResult<(ObjectKind, Vec<Granted>)> {
        let (kind, oids) = match targets {
            GrantTargets::Relations(names) => {
                let found = names.iter().map(|name| match self.draft.system_table(name) {
                    Some(table) => Ok(Granted::System(SystemObject::Relation(table.oid))),
                    None => self.draft.relation_named(name, false).map(Granted::Own),
                });
                return Ok((ObjectKind::Table, found.collect::<SqlResult<_>>()?));
            }
            GrantTargets::Languages(names) => {
                let found = names.iter().map(|name| listed_language(name).map(SystemObject::Language));
                return Ok((
                    ObjectKind::Language,
                    found.map(|found| found.map(Granted::System)).collect::<SqlResult<_>>()?,
                ));
            }
            GrantTargets::Routines(names) => return Ok((ObjectKind::Function, self.routines_granted(names)?)),
            GrantTargets::TablesIn(schemas) => {
                let table = |object: &Descriptor| matches!(object, Descriptor::Table(_) | Descriptor::View(_));
                let own = self.draft.objects_in(schemas, table)?.into_iter().map(Granted::Own);
                let of_system = system_tables_in(schemas).map(|oid| Granted::System(SystemObject::Relation(oid)));
                return Ok((ObjectKind::Table, own.chain(of_system).collect()));
            }
            GrantTargets::Sequences(names) => {
                let oids = names.iter().map(|name| self.draft.relation_named(name, true));
                (ObjectKind::Sequence, oids.collect::<SqlResult<Vec<_>>>()?)
            }
            GrantTargets::Databases(names) => {
                let oids = names.iter().map(|name| self.draft.database_named(name).map(|database| database.oid));
                (ObjectKind::Database, oids.collect::<SqlResult<_>>()?)
            }
            GrantTargets::LargeObjects(_) => return Err(SqlError::internal("large objects are none of the catalog")),
            GrantTargets::Schemas(names) => {
                let oids = names.iter().map(|name| self.draft.schema(name).map(|schema| schema.oid));
                (ObjectKind::Schema, oids.collect::<SqlResult<_>>()?)
            }
            GrantTargets::SequencesIn(schemas) => {
                let sequence = |object: &Descriptor| matches!(object, Descriptor::Sequence(_));
                (ObjectKind::Sequence, self.draft.objects_in(schemas, sequence)?)
            }
            GrantTargets::RoutinesIn(word, schemas) => {
                let routine =
                    |object: &Descriptor| matches!(object, Descriptor::Routine(routine) if word.means(routine.kind));
                (ObjectKind::Function, self.draft.objects_in(schemas, routine)?)
            }
            GrantTargets::Types { domain, names } => {
                let oids = names.iter().map(|name| self.draft.type_named(name, *domain));
                (ObjectKind::Type, oids.collect::<SqlResult<_>>()?)
            }
        };
        Ok((kind, oids.into_iter().map(Granted::Own).collect()))
    }

    fn routines_granted(&mut self, names: &[RoutineName]) -> SqlResult<Vec<Granted>> {
        let mut found = Vec::with_capacity(names.len());
        for name in names {
            match builtin_named(name) {
                Some(function) => found.push(Granted::System(SystemObject::Function(function))),
                None if let Some(function) = member_named(name, &self.draft.catalog) => {
                    let what = "privileges on the functions of extensions";
                    self.store.client().require_version(proto::ClusterVersion::EXTENSION_MEMBERS, what)?;
                    found.push(Granted::System(SystemObject::Function(function)));
                }
                None => found.extend(self.named_routine(name, false)?.map(|routine| Granted::Own(routine.oid))),
            }
        }
        Ok(found)
    }
}

impl Draft {
    /// Where a name leads: its schema, or the first on the search path that has such a relation.
    pub fn resolved(&self, parts: &NameParts) -> SqlResult<QualifiedName> {
        let (schema, name) = match parts.as_slice() {
            [name] => {
                let path = self.eval.relation_path();
                let holds = |schema: &&String| {
                    self.catalog.schema(schema).is_some_and(|schema| self.relation_exists(schema.oid, name))
                };
                let schema = path.iter().find(holds).or_else(|| self.eval.search_path.first()).cloned();
                (schema.unwrap_or_else(|| "public".to_owned()), name)
            }
            [schema, name] | [_, schema, name] if schema == "pg_temp" => (self.actor.temp_schema.clone(), name),
            [schema, name] => (schema.clone(), name),
            [database, schema, name] if **database == *self.eval.database => (schema.clone(), name),
            [_, _, _] => {
                let message = format!("cross-database references are not implemented: \"{}\"", parts.join("."));
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
            _ => {
                let message = format!("improper qualified name (too many dotted names): {}", parts.join("."));
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
        };
        if parts.len() > 1 {
            self.rights().check_schema(&schema, Privileges::USAGE)?;
        }
        Ok(QualifiedName { schema, name: name.clone() })
    }

    fn relation_named(&self, parts: &NameParts, is_sequence: bool) -> SqlResult<Oid> {
        let name = self.resolved(parts)?;
        let wrong = |what: &str| SqlError::new(SqlState::WrongObjectType, format!("\"{}\" is {what}", name.name));
        match self.find_relation(&name) {
            None => Err(self.undefined_relation(&name)),
            Some(Found::Index(..)) => Err(wrong("an index")),
            Some(Found::Sequence(sequence)) => Ok(sequence.oid),
            Some(_) if is_sequence => Err(wrong("not a sequence")),
            Some(Found::Table(table)) => Ok(table.oid),
            Some(Found::View(view)) => Ok(view.oid),
        }
    }

    fn objects_in(&self, schemas: &[String], wanted: impl Fn(&Descriptor) -> bool) -> SqlResult<Vec<Oid>> {
        let mut found = Vec::new();
        for name in schemas {
            let schema = self.schema(name)?;
            self.rights().check_schema(name, Privileges::USAGE)?;
            let within = |object: &&Descriptor| object.schema() == Some(schema.oid) && wanted(object);
            found.extend(self.catalog.objects().filter(within).map(Descriptor::oid));
        }
        Ok(found)
    }

    /// The type of a name, which must be a domain if it is called one.
    fn type_named(&self, name: &NameParts, domain: bool) -> SqlResult<Oid> {
        let shown = name.iter().map(|part| quote_identifier(part)).collect::<Vec<_>>().join(".");
        let oid = Oid(functions::resolve_object(&self.eval, Oid::REGTYPE, &shown)?);
        if oid.element_type().is_some() {
            let message = "cannot set privileges of array types";
            return Err(SqlError::new(SqlState::InvalidGrantOperation, message)
                .with_hint("Set the privileges of the element type instead."));
        }
        let Some(found) = self.catalog.user_type(oid).filter(|found| self.catalog.get(found.oid).is_some()) else {
            return Err(SqlError::unsupported("changing privileges on built-in types"));
        };
        if domain && found.domain().is_none() {
            return Err(SqlError::new(SqlState::WrongObjectType, format!("\"{}\" is not a domain", found.name)));
        }
        Ok(found.oid)
    }
}
