//! Column references.

use catalog::SystemColumn;
use parser::fold;
use plan::{Expr, worded::keyword};
use resolver::Resolver;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::Oid;

use crate::bind::{
    Binder,
    causes::{UnknownColumn, UnknownQualifier},
    expr::similar::similar_column,
    scope::{Clause, Scope, ScopeColumn},
};

impl Binder<'_> {
    /// A name without qualifier.
    pub(super) fn column(&mut self, ident: &ast::Ident, scope: &Scope<'_>) -> SqlResult<Expr> {
        let name = fold(ident);
        if ident.quote_style.is_none() && matches!(name.as_str(), "current_role" | "current_schema") {
            if self.keeps_conversions
                && let Some(value) = keyword(&name, Oid::NAME)
            {
                return Ok(value);
            }
            let function = if name == "current_role" { "current_user" } else { "current_schema" };
            return self.call(function, Vec::new());
        }
        let found = self.with_variable(std::slice::from_ref(ident), ident.span, |binder| {
            let found = find_column(&binder.resolver, None, &name, ident.span, scope)?;
            Ok(found.map(|column| binder.read_column(column, std::slice::from_ref(ident), scope)))
        })?;
        match found {
            Some(column) => Ok(column),
            None if name == "default" && ident.quote_style.is_none() => {
                let message = "DEFAULT is not allowed in this context";
                Err(self.resolver.at(ident.span, SqlError::new(SqlState::SyntaxError, message)))
            }
            None => {
                if let Some(row) = self.whole_row(&None, &name, scope) {
                    return Ok(row);
                }
                // Not a reserved word, since applications have columns of this name.
                if name == "system_user" && ident.quote_style.is_none() {
                    return self.call(&name, Vec::new());
                }
                let message = format!("column \"{name}\" does not exist");
                let error = missing_column(message, similar_column(None, &name, scope));
                Err(self.resolver.at(ident.span, error.with_cause(UnknownColumn(name))))
            }
        }
    }

    fn read_column(&mut self, column: ScopeColumn, parts: &[ast::Ident], scope: &Scope<'_>) -> Expr {
        if let Some(respelling) = self.respelling() {
            respelling.column(parts, scope);
        }
        self.note_column(column.origin);
        column.expr
    }

    /// A name with a table, and perhaps a schema and database, in front.
    pub(super) fn qualified_column(&mut self, parts: &[ast::Ident], scope: &Scope<'_>) -> SqlResult<Expr> {
        let span = parts.first().map_or_else(Span::empty, |first| first.span);
        let found = self.with_variable(parts, span, |binder| binder.column_of_table(parts, span, scope).map(Some))?;
        found.ok_or_else(|| SqlError::internal("a name without a meaning"))
    }

    fn column_of_table(&mut self, parts: &[ast::Ident], span: Span, scope: &Scope<'_>) -> SqlResult<Expr> {
        let names: Vec<String> = parts.iter().map(fold).collect();
        let (schema, table, name) = match names.as_slice() {
            [table, name] => (None, table, name),
            [schema, table, name] | [_, schema, table, name] => (Some(schema.clone()), table, name),
            _ => {
                let message = format!("improper qualified name (too many dotted names): {}", names.join("."));
                return Err(self.resolver.at(span, SqlError::new(SqlState::SyntaxError, message)));
            }
        };
        match find_column(&self.resolver, Some((&schema, table)), name, span, scope)? {
            Some(column) => Ok(self.read_column(column, parts, scope)),
            None if scope.find_table(&schema, table).is_some() => {
                let row = self.whole_row(&schema, table, scope);
                if let (Some(row), Some(name)) = (row, parts.last())
                    && let Some(value) = self.function_of_row(row, name, scope)
                {
                    return Ok(value);
                }
                let message = format!("column {table}.{name} does not exist");
                Err(self.resolver.at(span, missing_column(message, similar_column(Some(table), name, scope))))
            }
            None => Err(missing_table(&self.resolver, table, span, scope)),
        }
    }
}

fn find_column(
    resolver: &Resolver<'_>,
    qualifier: Option<(&Option<String>, &str)>,
    name: &str,
    span: Span,
    scope: &Scope<'_>,
) -> SqlResult<Option<ScopeColumn>> {
    let found = scope.find(qualifier, name).map_err(|error| resolver.at(span, error))?;
    let is_system = |column: &ScopeColumn| column.is_hidden() && SystemColumn::named(name).is_some();
    if scope.clause.get() == Clause::MergeWhen && name != "tableoid" && found.as_ref().is_some_and(is_system) {
        let message = format!("cannot use system column \"{name}\" in MERGE WHEN condition");
        return Err(resolver.at(span, SqlError::new(SqlState::InvalidColumnReference, message)));
    }
    Ok(found)
}

/// 42P01 for a qualifier that names no relation of FROM.
pub(in crate::bind) fn missing_table(resolver: &Resolver<'_>, table: &str, span: Span, scope: &Scope<'_>) -> SqlError {
    let hint = scope.hint_for(table);
    let cause = UnknownQualifier { name: table.to_owned(), is_hidden: hint.is_some() };
    let error = match hint {
        Some(hint) => {
            let message = format!("invalid reference to FROM-clause entry for table \"{table}\"");
            SqlError::new(SqlState::UndefinedTable, message).with_hint(hint)
        }
        None => {
            let message = format!("missing FROM-clause entry for table \"{table}\"");
            SqlError::new(SqlState::UndefinedTable, message)
        }
    };
    resolver.at(span, error.with_cause(cause))
}

fn missing_column(message: String, hint: Option<String>) -> SqlError {
    let error = SqlError::new(SqlState::UndefinedColumn, message);
    match hint {
        Some(hint) => error.with_hint(hint),
        None => error,
    }
}
