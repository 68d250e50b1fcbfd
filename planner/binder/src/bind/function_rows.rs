//! Functions of FROM whose rows are those of a relation or composite type, in queries that the catalog keeps.
//!
//! A view reads the columns that such a type had when the view was made, under the names they had, and they cannot be dropped while
//! it does. What the type was like is noted beside the relations that the query names ([`catalog::QueryNames`]), without a name.

use catalog::{ColumnId, Descriptor, NamedRelation};
use plan::{Field, Relation};
use resolver::Resolver;
use sql_error::SqlResult;
use sqlparser::ast;
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    from::{Source, source},
    scope::{Scope, ScopeTable},
    stored::stored_source,
};

impl Binder<'_> {
    /// The rows of a function as a relation of FROM. `row_type` is their type, if it has a name.
    pub(super) fn function_rows<'s>(
        &mut self,
        (relation, mut fields): (Relation, Vec<Field>),
        row_type: Option<SqlType>,
        name: &str,
        alias: Option<&ast::TableAlias>,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Source<'s>> {
        let scalar = fields.len() == 1 && row_type.is_none() && fields[0].sql_type.oid != Oid::RECORD;
        let row_type = row_type.map_or(Oid::INVALID, |sql_type| sql_type.oid);
        let mut table = ScopeTable { scalar, row_type, ..ScopeTable::plain(name) };
        if matches!(relation, Relation::Function { ordinality: true, .. }) {
            // A row with its number is none of the type.
            table.row_type = Oid::INVALID;
        }
        let known = match row_type.row_relation() {
            Some(of) if self.is_kept() => {
                number_fields(&self.resolver, of, &mut fields);
                self.known_rows(of, name, &fields)
            }
            _ => None,
        };
        let Some(known) = known else { return source(relation, fields, table, alias, parent) };
        let mut source = stored_source(relation, &fields, table, &known, alias, parent)?;
        source.scope.tables.iter_mut().for_each(|table| table.schema = None);
        self.respell_rows(&known, &mut source.scope);
        Ok(source)
    }

    /// What the stored query that is being bound knows of a function's rows, with ORDINALITY behind them. Of a query that is going to be
    /// stored it is noted.
    fn known_rows(&mut self, of: Oid, name: &str, fields: &[Field]) -> Option<NamedRelation> {
        let Some(stored) = &self.resolver.stored else {
            self.note_rows(of, fields);
            return None;
        };
        let known = stored.names.relations.iter().find(|known| known.name.is_empty() && known.oid == of)?;
        let mut known = NamedRelation { name: name.to_owned(), ..known.clone() };
        let added = fields.iter().filter(|field| field.origin.0 == 0);
        known.columns.extend(added.map(|field| (ColumnId(0), field.name.clone())));
        Some(known)
    }
}

/// Says which columns of a relation the first fields are.
fn number_fields(resolver: &Resolver<'_>, relation: Oid, fields: &mut [Field]) {
    let numbers: Vec<ColumnId> = match resolver.catalog().get(relation) {
        Some(Descriptor::Table(table)) => table.columns.iter().map(|column| column.id).collect(),
        Some(Descriptor::Type(found)) => found.attributes().iter().map(|attribute| attribute.id).collect(),
        Some(Descriptor::View(view)) => (1..).take(view.columns.len()).map(ColumnId).collect(),
        _ => Vec::new(),
    };
    for (field, number) in fields.iter_mut().zip(numbers) {
        field.origin = (relation.0, number.0);
    }
}
