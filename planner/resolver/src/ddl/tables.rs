//! What CREATE TABLE names beside its columns.

use std::sync::Arc;

use catalog::{Descriptor, TableDescriptor, TypeDescriptor};
use parser::TableClauses;
use plan::{ConstraintDefinitionKind, CreateTable, OnCommit, QualifiedName};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};

use crate::{
    Resolver,
    names::{Name, Relation, Wanted, split_name},
};

impl Resolver<'_> {
    /// Foreign keys of a table to itself were looked up before there was one, and not where temporary tables are.
    pub fn refer_to_itself(&self, table: &mut CreateTable) {
        for constraint in &mut table.constraints {
            if let ConstraintDefinitionKind::ForeignKey { table: referred, .. } = &mut constraint.kind
                && referred.name == table.name.name
                && self.catalog().relation(&referred.schema, &referred.name).is_none()
            {
                referred.schema.clone_from(&table.name.schema);
            }
        }
    }

    /// The composite type of OF.
    pub fn table_type(&self, name: &[String]) -> SqlResult<Arc<TypeDescriptor>> {
        let name = self.name_of_parts(name.to_vec(), Span::empty())?;
        let (state, message) = match self.find_relation(&name) {
            Some(Relation::Object(Descriptor::Type(found))) => return Ok(Arc::clone(found)),
            None if let Some(error) = self.missing_schema(&name) => return Err(error),
            Some(Relation::Object(Descriptor::Sequence(_))) | None => {
                (SqlState::UndefinedObject, format!("type \"{}\" does not exist", name.name))
            }
            Some(_) => (SqlState::WrongObjectType, format!("type {} is the row type of another table", name.name)),
        };
        Err(SqlError::new(state, message))
    }

    /// The table of PARTITION OF.
    pub fn partitioned_parent(&self, clauses: &TableClauses) -> SqlResult<Option<Arc<TableDescriptor>>> {
        let Some(partition) = &clauses.partition_of else { return Ok(None) };
        let name = self.name_of_parts(partition.parent.clone(), Span::empty())?;
        self.table(&name, Wanted::Definition).map(Some)
    }

    /// The existing relation that an option names.
    pub(crate) fn named_in_text(&self, text: &str) -> SqlResult<QualifiedName> {
        self.existing_name(&self.name_of_parts(split_name(text)?, Span::empty())?)
    }

    pub fn new_table_name(&self, name: &Name, temporary: bool) -> SqlResult<QualifiedName> {
        if temporary { self.new_temporary_name(name) } else { self.new_name(name) }
    }

    pub fn on_commit(&self, clause: Option<&ast::OnCommit>, name: &Name, temporary: bool) -> SqlResult<OnCommit> {
        let temporary = temporary || name.schema.as_ref() == Some(&self.eval_context().temp_schema());
        if clause.is_some() && !temporary {
            let message = "ON COMMIT can only be used on temporary tables";
            return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
        }
        Ok(match clause {
            None | Some(ast::OnCommit::PreserveRows) => OnCommit::PreserveRows,
            Some(ast::OnCommit::DeleteRows) => OnCommit::DeleteRows,
            Some(ast::OnCommit::Drop) => OnCommit::Drop,
        })
    }
}
