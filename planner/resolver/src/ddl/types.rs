//! What statements on types and domains name.

use parser::{RawAttributeChange, RelationName};
use plan::{AttributeChange, QualifiedName};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{self},
    tokenizer::Span,
};
use types::SqlType;

use crate::{Resolver, data_types::type_name};

impl Resolver<'_> {
    pub fn new_type_name(&self, name: &RelationName) -> SqlResult<QualifiedName> {
        self.new_name(&self.name_of_parts(name.clone(), Span::empty())?)
    }

    pub fn existing_type_parts(&self, name: &RelationName) -> SqlResult<QualifiedName> {
        self.existing_type_name(&self.name_of_parts(name.clone(), Span::empty())?)
    }

    pub fn attribute_type(&self, name: &str, data_type: &ast::DataType) -> SqlResult<SqlType> {
        let sql_type = self.sql_type(data_type)?;
        if crate::data_types::is_pseudo(sql_type) {
            let message = format!("column \"{name}\" has pseudo-type {}", type_name(sql_type));
            return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
        }
        Ok(sql_type)
    }

    pub fn attribute_change(&self, change: &RawAttributeChange) -> SqlResult<AttributeChange> {
        Ok(match change {
            RawAttributeChange::Add { name, data_type } => {
                AttributeChange::Add { name: name.clone(), sql_type: self.attribute_type(name, data_type)? }
            }
            RawAttributeChange::Drop { name, if_exists } => {
                AttributeChange::Drop { name: name.clone(), if_exists: *if_exists }
            }
            RawAttributeChange::SetType { name, data_type } => {
                AttributeChange::SetType { name: name.clone(), sql_type: self.attribute_type(name, data_type)? }
            }
        })
    }

    /// The type that a domain's values have. What is no domain has none: the executor says so.
    pub fn base_of_domain(&self, name: &QualifiedName) -> SqlResult<SqlType> {
        let found = self.catalog().type_named(&name.schema, &name.name);
        match found {
            Some(oid) => {
                let domain = self.catalog().user_type(oid).and_then(|found| found.domain());
                let refused = || SqlError::new(SqlState::WrongObjectType, format!("{} is not a domain", name.name));
                domain.map(|domain| domain.base).ok_or_else(refused)
            }
            None if self.catalog().schema(&name.schema).is_none() => {
                Err(SqlError::new(SqlState::InvalidSchemaName, format!("schema \"{}\" does not exist", name.schema)))
            }
            None if let Some(info) = types::all_types().find(|info| info.name == name.name) => {
                Err(SqlError::new(SqlState::WrongObjectType, format!("{} is not a domain", info.sql_name)))
            }
            None => {
                let message = format!("type \"{}\" does not exist", name.name);
                Err(SqlError::new(SqlState::UndefinedObject, message))
            }
        }
    }
}
