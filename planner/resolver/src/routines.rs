//! Names and types of routines.

use std::sync::Arc;

use catalog::{Descriptor, RoutineDescriptor};
use parser::{RawArgument, RawSignature, RawType};
use plan::{RoutineName, RoutineWord};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Span;
use types::{Oid, SqlType, quote::quote_identifier};

use crate::{
    BindContext, Resolver,
    names::{Name, Relation, table_fields},
};

impl Resolver<'_> {
    /// Schemas in which the bare name of a routine or an operator is looked for: never that of temporary relations, where anybody
    /// could put one in front of another.
    pub fn routine_path(&self) -> Vec<String> {
        let mut path = self.eval_context().relation_path();
        let temporary = self.eval_context().temp_schema();
        path.retain(|schema| *schema != temporary);
        path
    }

    /// The routines that a name can mean, those of earlier schemas of the search path first.
    pub fn routines_of(&self, schema: Option<&str>, name: &str) -> Vec<Arc<RoutineDescriptor>> {
        let built_in = catalog::session_functions::functions_named(name);
        let named: Vec<&Arc<RoutineDescriptor>> = self.catalog().routines_named(name).chain(built_in).collect();
        if named.is_empty() {
            return Vec::new();
        }
        let path = match schema {
            Some(schema) => vec![schema.to_owned()],
            None => self.routine_path(),
        };
        let mut found: Vec<Arc<RoutineDescriptor>> = Vec::new();
        for schema in path {
            let Some(schema) = self.catalog().schema(&schema).map(|schema| schema.oid) else { continue };
            for routine in named.iter().filter(|routine| routine.schema == schema) {
                // One of an earlier schema hides those with the same arguments.
                let hidden = found.iter().any(|known| known.signature() == routine.signature());
                if !hidden {
                    found.push(Arc::clone(routine));
                }
            }
        }
        found
    }

    /// A routine's name, with its schema where the name alone does not find it.
    pub fn shown_routine(&self, routine: &RoutineDescriptor) -> String {
        let name = quote_identifier(&routine.name);
        let visible = self.routines_of(None, &routine.name).iter().any(|found| found.oid == routine.oid);
        if visible {
            return name.into_owned();
        }
        format!("{}.{name}", quote_identifier(&self.schema_name(routine.schema)))
    }

    /// The type that a definition names. A routine's types have no length or precision.
    pub fn routine_type(&self, raw: &RawType) -> SqlResult<SqlType> {
        let found = match raw {
            RawType::Named(data_type) => self.sql_type(data_type)?,
            RawType::Like(path) => self.type_of_column(path)?,
        };
        Ok(SqlType { modifier: -1, ..found })
    }

    /// `table.column%TYPE`
    pub(crate) fn type_of_column(&self, path: &[String]) -> SqlResult<SqlType> {
        let Some((column, relation)) = path.split_last().filter(|(_, relation)| !relation.is_empty()) else {
            let message = format!("improper %TYPE reference (too few dotted names): {}", path.join("."));
            return Err(SqlError::new(SqlState::SyntaxError, message));
        };
        let name = self.name_of_parts(relation.to_vec(), Span::empty())?;
        let found = self.relation_columns(&name)?.into_iter().find(|(known, _)| known == column);
        found.map(|(_, sql_type)| sql_type).ok_or_else(|| {
            let message = format!("column \"{column}\" of relation \"{}\" does not exist", name.name);
            SqlError::new(SqlState::UndefinedColumn, message)
        })
    }

    /// Names and types of a relation's columns.
    pub fn relation_columns(&self, name: &Name) -> SqlResult<Vec<(String, SqlType)>> {
        match self.find_relation(name) {
            Some(Relation::Object(object)) => Ok(self.columns_of_relation(object.oid()).unwrap_or_default()),
            Some(Relation::Virtual(table)) => {
                Ok(table.columns.iter().map(|column| (column.name.to_owned(), column.sql_type)).collect())
            }
            None => Err(self.unknown_relation(name)),
        }
    }

    /// The same by OID.
    pub(crate) fn columns_of_relation(&self, relation: Oid) -> Option<Vec<(String, SqlType)>> {
        match self.catalog().get(relation)? {
            Descriptor::Table(table) => {
                Some(table_fields(table).into_iter().map(|field| (field.name, field.sql_type)).collect())
            }
            Descriptor::View(view) => Some(view.columns.clone()),
            _ => None,
        }
    }

    /// A routine as DROP, ALTER and COMMENT name it.
    pub fn routine_name(&self, word: RoutineWord, raw: &RawSignature) -> SqlResult<RoutineName> {
        let name = self.name_of_parts(raw.name.clone(), Span::empty())?;
        let arguments = match &raw.arguments {
            Some(arguments) => Some(self.input_types(arguments)?),
            None => None,
        };
        let schemas = match &name.schema {
            Some(schema) => vec![schema.clone()],
            None => self.routine_path(),
        };
        Ok(RoutineName { word, schemas, shown: name.display(), name: name.name, arguments })
    }

    fn input_types(&self, arguments: &[RawArgument]) -> SqlResult<Vec<SqlType>> {
        let inputs = arguments.iter().filter(|argument| argument.mode.is_input());
        inputs.map(|argument| self.routine_type(&argument.data_type)).collect()
    }
}

/// The type that a variable of a routine is declared with.
///
/// # Errors
/// 42704 for an unknown type.
pub fn declared_type(text: &str, context: &BindContext<'_>) -> SqlResult<VariableType> {
    if text.trim().eq_ignore_ascii_case("record") {
        return Ok(VariableType::Unassigned);
    }
    let data_type = parser::parse_type(text)?;
    Resolver::new(context, text).sql_type(&data_type).map(VariableType::Value)
}

/// The type of `table.column%TYPE`.
///
/// # Errors
/// 42P01 and 42703 for what does not exist.
pub fn column_type(path: &[String], context: &BindContext<'_>) -> SqlResult<SqlType> {
    Resolver::new(context, "").type_of_column(path)
}

/// The type of the rows of `table%ROWTYPE`.
///
/// # Errors
/// 42P01 for an unknown relation.
pub fn row_type(path: &[String], context: &BindContext<'_>) -> SqlResult<SqlType> {
    let resolver = Resolver::new(context, "");
    let name = resolver.name_of_parts(path.to_vec(), Span::empty())?;
    let relation = match resolver.find_relation(&name) {
        Some(Relation::Object(object)) => object.oid().row_type(),
        Some(Relation::Virtual(_)) => return Err(SqlError::unsupported("rows of the system catalog as variables")),
        None => return Err(resolver.unknown_relation(&name)),
    };
    relation.map(SqlType::new).ok_or_else(|| SqlError::internal("a relation without a row type"))
}

/// The columns of a table or view; none for what is no relation.
pub fn relation_columns(relation: Oid, context: &BindContext<'_>) -> Vec<(String, SqlType)> {
    Resolver::new(context, "").columns_of_relation(relation).unwrap_or_default()
}

/// The type of a variable.
#[derive(Clone, Debug, PartialEq)]
pub enum VariableType {
    /// A plain value.
    Value(SqlType),
    /// A row with these fields.
    Row(Vec<(String, SqlType)>),
    /// A record that has no row yet.
    Unassigned,
}
