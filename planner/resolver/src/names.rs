//! Names to catalog objects.

use std::sync::Arc;

use catalog::{
    Descriptor, NamedRelation, TableDescriptor,
    rights::{Privileges, Rights, denied},
    temporary::TEMP_SCHEMA_PREFIX,
};
use parser::fold;
use plan::{
    Field, QualifiedName,
    system_catalog::{VirtualTable, virtual_table, virtual_table_by_oid, virtual_table_in},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::Oid;

use crate::Resolver;

/// What a relation's name stands for.
pub enum Relation<'a> {
    Object(&'a Descriptor),
    Virtual(&'static VirtualTable),
}

/// What a statement wants a table for, which decides how others are refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// INSERT, UPDATE, DELETE.
    Change,
    CopyFrom,
    CopyTo,
    /// ALTER TABLE, LIKE.
    Definition,
    Lock,
    /// VACUUM, ANALYZE.
    Maintenance,
    Truncate,
}

/// Parts of a name, folded, with its place.
pub struct Name {
    pub schema: Option<String>,
    pub name: String,
    pub span: Span,
    /// ONLY: without its children.
    pub only: bool,
}

impl Name {
    /// The name as error messages print it.
    pub fn display(&self) -> String {
        match &self.schema {
            Some(schema) => format!("{schema}.{}", self.name),
            None => self.name.clone(),
        }
    }
}

impl Resolver<'_> {
    /// A name of one or two parts; a database in front must be the present one.
    pub fn object_name(&self, name: &ast::ObjectName) -> SqlResult<Name> {
        let mut parts = Vec::with_capacity(name.0.len());
        let mut span = Span::empty();
        for part in &name.0 {
            let ident = part.as_ident().ok_or_else(|| SqlError::unsupported("computed names"))?;
            if span == Span::empty() {
                span = ident.span;
            }
            parts.push(fold(ident));
        }
        self.name_of_parts(parts, span)
    }

    /// As `object_name` for parts that are folded already.
    pub fn name_of_parts(&self, mut parts: Vec<String>, span: Span) -> SqlResult<Name> {
        if parts.len() > 3 {
            let message = format!("improper qualified name (too many dotted names): {}", parts.join("."));
            return Err(self.at(span, SqlError::new(SqlState::SyntaxError, message)));
        }
        let name = parts.pop().unwrap_or_default();
        let schema = match parts.pop() {
            Some(schema) if schema == "pg_temp" => Some(self.eval_context().temp_schema()),
            schema => schema,
        };
        if let Some(database) = parts.pop()
            && database != *self.eval_context().database
        {
            let all = format!("{database}.{}.{name}", schema.as_deref().unwrap_or_default());
            let message = format!("cross-database references are not implemented: \"{all}\"");
            return Err(self.at(span, SqlError::new(SqlState::FeatureNotSupported, message)));
        }
        Ok(Name { schema, name, span, only: false })
    }

    /// The relation of a name, if there is one.
    pub fn find_relation(&self, name: &Name) -> Option<Relation<'_>> {
        if let Some(found) = self.stored_relation(name) {
            return Some(found);
        }
        match &name.schema {
            Some(schema) => self.relation_in(schema, &name.name),
            None => {
                let path = self.eval_context().relation_path();
                path.iter().find_map(|schema| self.relation_in(schema, &name.name))
            }
        }
    }

    fn relation_in(&self, schema: &str, name: &str) -> Option<Relation<'_>> {
        match self.context.catalog.relation(schema, name) {
            Some(object) => Some(Relation::Object(object)),
            None => virtual_table_in(self.context.catalog, schema, name)?
                .in_version(self.context.eval.format.version)
                .map(Relation::Virtual),
        }
    }

    /// The table of a name, or a materialized view where the statement takes one.
    pub fn table(&self, name: &Name, wanted: Wanted) -> SqlResult<Arc<TableDescriptor>> {
        self.check_schema_of(name)?;
        let kind = match self.find_relation(name) {
            Some(Relation::Object(Descriptor::Table(table))) => {
                self.check_own(table)?;
                if table.materialized.is_none()
                    || matches!(wanted, Wanted::Definition | Wanted::Maintenance | Wanted::CopyTo)
                {
                    return Ok(table.clone());
                }
                "materialized view"
            }
            Some(Relation::Object(Descriptor::View(_))) => "view",
            Some(Relation::Object(Descriptor::Type(_))) => return Err(self.unknown_relation(name)),
            Some(Relation::Object(_)) => "sequence",
            Some(Relation::Virtual(table)) => {
                if !Rights::of(self.catalog(), &self.eval_context().user).is_superuser() {
                    return Err(denied("table", table.name));
                }
                let message = format!("permission denied: \"{}\" is a system catalog", name.name);
                return Err(SqlError::new(SqlState::InsufficientPrivilege, message));
            }
            None if wanted != Wanted::Change
                && let Some(error) = self.missing_schema(name) =>
            {
                return Err(error);
            }
            None => return Err(self.unknown_relation(name)),
        };
        let name = &name.name;
        let error = |message: String| SqlError::new(SqlState::WrongObjectType, message);
        Err(match wanted {
            Wanted::Change => error(format!("cannot change {kind} \"{name}\"")),
            Wanted::CopyFrom if kind == "view" => error(format!("cannot copy to view \"{name}\""))
                .with_hint("To enable copying to a view, provide an INSTEAD OF INSERT trigger."),
            Wanted::CopyFrom => error(format!("cannot copy to {kind} \"{name}\"")),
            Wanted::CopyTo if kind == "sequence" => error(format!("cannot copy from sequence \"{name}\"")),
            Wanted::CopyTo => {
                error(format!("cannot copy from {kind} \"{name}\"")).with_hint("Try the COPY (SELECT ...) TO variant.")
            }
            Wanted::Lock => error(format!("cannot lock relation \"{name}\""))
                .with_detail(format!("This operation is not supported for {kind}s.")),
            Wanted::Definition | Wanted::Maintenance | Wanted::Truncate => error(format!("\"{name}\" is not a table")),
        })
    }

    /// 42501 for a name in a schema that the user may not look into.
    pub fn check_schema_of(&self, name: &Name) -> SqlResult<()> {
        match &name.schema {
            Some(schema) if !self.resolved && self.stored.is_none() => {
                let rights = Rights::of(self.catalog(), &self.eval_context().user);
                rights.check_schema(schema, Privileges::USAGE).map_err(|error| self.at(name.span, error))
            }
            _ => Ok(()),
        }
    }

    /// 3F000 if a name is said to be in a schema that does not exist.
    pub fn missing_schema(&self, name: &Name) -> Option<SqlError> {
        let schema = name.schema.as_deref().filter(|schema| self.catalog().schema(schema).is_none())?;
        Some(SqlError::new(SqlState::InvalidSchemaName, format!("schema \"{schema}\" does not exist")))
    }

    /// Temporary tables belong to the session that made them.
    pub fn check_own(&self, table: &TableDescriptor) -> SqlResult<()> {
        let schema = self.catalog().schema_name(table.schema).unwrap_or_default();
        if !schema.starts_with(TEMP_SCHEMA_PREFIX) || schema == self.eval_context().temp_schema() {
            return Ok(());
        }
        let message = "cannot access temporary tables of other sessions";
        Err(SqlError::new(SqlState::FeatureNotSupported, message))
    }

    /// Whether a relation is a temporary one of this session.
    pub fn is_temporary(&self, relation: Oid) -> bool {
        let schema = match self.catalog().get(relation) {
            Some(Descriptor::Table(table)) => table.schema,
            Some(Descriptor::View(view)) => view.schema,
            Some(Descriptor::Sequence(sequence)) => sequence.schema,
            _ => return false,
        };
        self.catalog().schema_name(schema) == Some(self.eval_context().temp_schema().as_str())
    }

    /// 42P01, or 3F000 when even the schema does not exist and PostgreSQL would say so.
    pub fn unknown_relation(&self, name: &Name) -> SqlError {
        if let Some(Relation::Object(Descriptor::Type(_))) = self.find_relation(name) {
            let message = format!("\"{}\" is a composite type", name.name);
            return self.at(name.span, SqlError::new(SqlState::WrongObjectType, message));
        }
        if self.is_index(name) {
            let message = format!("\"{}\" is an index", name.name);
            return self.at(name.span, SqlError::new(SqlState::WrongObjectType, message));
        }
        let message = format!("relation \"{}\" does not exist", name.display());
        self.at(name.span, SqlError::new(SqlState::UndefinedTable, message))
    }

    /// Whether a name that no other relation has is that of an index.
    pub fn is_index(&self, name: &Name) -> bool {
        let holds = |schema: &String| self.catalog().index_owner(schema, &name.name).is_some();
        name.schema.as_ref().map_or_else(|| self.eval_context().relation_path().iter().any(holds), holds)
    }

    /// Where a new object of this name goes: the schema it gives, or the first of the search path.
    pub fn new_name(&self, name: &Name) -> SqlResult<QualifiedName> {
        let schema = match &name.schema {
            Some(schema) => schema.clone(),
            None => self.creation_schema()?,
        };
        Ok(QualifiedName { schema, name: name.name.clone() })
    }

    /// Where a new temporary object of this name goes.
    pub fn new_temporary_name(&self, name: &Name) -> SqlResult<QualifiedName> {
        let schema = self.eval_context().temp_schema();
        if name.schema.as_ref().is_some_and(|given| *given != schema) {
            let message = "cannot create temporary relation in non-temporary schema";
            return Err(self
                .missing_schema(name)
                .unwrap_or_else(|| SqlError::new(SqlState::InvalidTableDefinition, message)));
        }
        Ok(QualifiedName { schema, name: name.name.clone() })
    }

    fn creation_schema(&self) -> SqlResult<String> {
        let path = &self.eval_context().search_path;
        path.first()
            .cloned()
            .ok_or_else(|| SqlError::new(SqlState::InvalidSchemaName, "no schema has been selected to create in"))
    }

    /// The schema of an existing object that a statement names: found along the search path, or where it would be
    /// created if there is none, so that the executor reports it missing.
    pub fn existing_name(&self, name: &Name) -> SqlResult<QualifiedName> {
        if let Some(schema) = &name.schema {
            return Ok(QualifiedName { schema: schema.clone(), name: name.name.clone() });
        }
        let path = self.eval_context().relation_path();
        let holds = |schema: &&String| {
            self.catalog().relation(schema, &name.name).is_some()
                || self.catalog().index_owner(schema, &name.name).is_some()
                || virtual_table(schema, &name.name).is_some()
        };
        let schema = path.iter().find(holds).or_else(|| self.eval_context().search_path.first()).cloned();
        Ok(QualifiedName { schema: schema.unwrap_or_else(|| "public".to_owned()), name: name.name.clone() })
    }

    /// OID of a relation or index given by name, as `regclass` input reads it.
    pub fn relation_oid(&self, name: &Name) -> Option<Oid> {
        match self.find_relation(name) {
            Some(Relation::Object(object)) => Some(object.oid()),
            Some(Relation::Virtual(table)) => Some(table.oid),
            None => {
                let path = self.eval_context().relation_path();
                let schemas: Vec<&String> = name.schema.iter().chain(&path).collect();
                schemas.into_iter().find_map(|schema| {
                    let owner = self.catalog().index_owner(schema, &name.name)?;
                    owner.indexes.iter().find(|index| index.name == name.name).map(|index| index.oid)
                })
            }
        }
    }

    /// Name of the schema with this OID.
    pub fn schema_name(&self, oid: Oid) -> String {
        self.catalog().schema_name(oid).unwrap_or_default().to_owned()
    }
}

/// Splits text as an identifier list does: parts separated by dots, quoted or folded.
pub fn split_name(text: &str) -> SqlResult<Vec<String>> {
    let invalid = || SqlError::new(SqlState::InvalidName, "invalid name syntax");
    let mut parts = Vec::new();
    let mut rest = text.trim();
    loop {
        let (part, after) = match rest.strip_prefix('"') {
            Some(quoted) => {
                let end = closing_quote(quoted).ok_or_else(invalid)?;
                (quoted[..end].replace("\"\"", "\""), &quoted[end + 1..])
            }
            None => {
                let end = rest.find(|c: char| c == '.' || c.is_ascii_whitespace()).unwrap_or(rest.len());
                (rest[..end].to_ascii_lowercase(), &rest[end..])
            }
        };
        if part.is_empty() {
            return Err(invalid());
        }
        parts.push(part);
        match after.trim_start().strip_prefix('.') {
            Some(next) => rest = next.trim_start(),
            None if after.trim().is_empty() => return Ok(parts),
            None => return Err(invalid()),
        }
    }
}

/// The same for a name of one part.
pub fn single_name(text: &str) -> SqlResult<String> {
    let [name] =
        split_name(text)?.try_into().map_err(|_| SqlError::new(SqlState::InvalidName, "invalid name syntax"))?;
    Ok(name)
}

fn closing_quote(text: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    let mut at = 0;
    while at < bytes.len() {
        match (bytes[at], bytes.get(at + 1)) {
            (b'"', Some(b'"')) => at += 2,
            (b'"', _) => return Some(at),
            _ => at += 1,
        }
    }
    None
}

/// Fields of a table's live columns.
pub fn table_fields(table: &TableDescriptor) -> Vec<Field> {
    let fields = table.columns.iter().map(|column| Field {
        name: column.name.clone(),
        sql_type: column.sql_type,
        origin: (table.oid.0, column.id.0),
    });
    fields.collect()
}

impl Resolver<'_> {
    /// The relation that a name stands for in the stored query that is being bound.
    pub(crate) fn stored_relation(&self, name: &Name) -> Option<Relation<'_>> {
        let known = self.known_as(name)?;
        match self.context.catalog.get(known.oid) {
            Some(object) => Some(Relation::Object(object)),
            None => {
                let names = known.columns.iter().map(|(_, name)| name.as_str());
                Some(Relation::Virtual(virtual_table_by_oid(known.oid)?.with_columns(names)))
            }
        }
    }

    /// What the stored query that is being bound knows of a relation.
    pub fn known_as(&self, name: &Name) -> Option<&NamedRelation> {
        self.stored.as_ref()?.names.relation(name.schema.as_deref(), &name.name)
    }
}

/// Whether a name is the bare word DEFAULT.
pub fn is_default(name: &ast::Ident) -> bool {
    name.quote_style.is_none() && name.value.eq_ignore_ascii_case("default")
}
