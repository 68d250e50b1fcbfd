//! CREATE TYPE … AS RANGE.

use catalog::{IndexMethod, RangeDefinition};
use functions::builtin;
use parser::RelationName;
use plan::TypeDefinition;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{Category, Oid, SqlType};

use crate::{Resolver, data_types::type_name};

impl Resolver<'_> {
    pub fn range_definition(
        &self,
        subtype: Option<&ast::DataType>,
        parameters: &[(String, RelationName)],
    ) -> SqlResult<TypeDefinition> {
        let Some(subtype) = subtype else {
            return Err(SqlError::new(SqlState::SyntaxError, "type attribute \"subtype\" is required"));
        };
        let subtype = self.sql_type(subtype)?;
        if matches!(subtype.oid.category(), Some((Category::Pseudo, _))) {
            let message = format!("range subtype cannot be {}", type_name(subtype));
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        }
        let mut definition =
            RangeDefinition { multirange: String::new(), subtype_diff: None, collation: None, operator_class: None };
        for (parameter, value) in parameters {
            let last = value.last().cloned().unwrap_or_default();
            match parameter.as_str() {
                "multirange_type_name" => definition.multirange = last,
                "subtype_diff" => definition.subtype_diff = Some(self.distance(value, subtype)?),
                "collation" => definition.collation = Some(collation(last, subtype, self.catalog())?),
                "subtype_opclass" => definition.operator_class = Some(operator_class(last, subtype)?),
                // Only functions in C could be one: others do not take a type that does not exist yet.
                "canonical" => return Err(SqlError::unsupported("canonical functions of range types")),
                _ => {
                    let message = format!("type attribute \"{parameter}\" not recognized");
                    return Err(SqlError::new(SqlState::SyntaxError, message));
                }
            }
        }
        let collation = definition.collation.as_deref().or_else(|| self.catalog().type_collation(subtype));
        if collation.is_some_and(|name| self.catalog().collator(name).is_some()) {
            return Err(
                SqlError::unsupported("a range type in a linguistic collation").with_hint("Give it COLLATION = \"C\".")
            );
        }
        if definition.operator_class.is_none()
            && builtin::default_operator_class(IndexMethod::Btree, subtype.oid).is_none()
        {
            let message =
                format!("data type {} has no default operator class for access method \"btree\"", type_name(subtype));
            return Err(SqlError::new(SqlState::UndefinedObject, message).with_hint(
                "You must specify an operator class for the range type or define a default operator class for the subtype.",
            ));
        }
        Ok(TypeDefinition::Range { subtype, definition })
    }

    /// The function that tells how far apart two bounds are.
    fn distance(&self, name: &[String], subtype: SqlType) -> SqlResult<Oid> {
        let (function, result) = self.function_of(name, &[subtype.oid; 2])?;
        if result == Oid::FLOAT8 {
            return Ok(function);
        }
        let shown = type_name(subtype);
        let name = name.join(".");
        let message = format!("range subtype diff function {name}({shown}, {shown}) must return type double precision");
        Err(SqlError::new(SqlState::InvalidObjectDefinition, message))
    }
}

fn collation(name: String, subtype: SqlType, catalog: &catalog::Catalog) -> SqlResult<String> {
    if builtin::type_facts(subtype.oid).is_none_or(|facts| facts.collation == Oid::INVALID) {
        let message = "range collation specified but subtype does not support collation";
        return Err(SqlError::new(SqlState::WrongObjectType, message));
    }
    catalog.check_collation(&name).map(|()| name)
}

fn operator_class(name: String, subtype: SqlType) -> SqlResult<String> {
    match builtin::operator_class_named(IndexMethod::Btree, &name) {
        Some(class) if builtin::class_accepts(class, subtype.oid) => Ok(name),
        Some(_) => {
            let message = format!("operator class \"{name}\" does not accept data type {}", type_name(subtype));
            Err(SqlError::new(SqlState::DatatypeMismatch, message))
        }
        None => {
            let message = format!("operator class \"{name}\" does not exist for access method \"btree\"");
            Err(SqlError::new(SqlState::UndefinedObject, message))
        }
    }
}
