//! INSERT, UPDATE and DELETE.

mod conflict;
mod insert;
mod insert_parts;
pub(super) mod instead;
mod merge;
mod parts;
mod returning;
mod simple_view;
mod through_view;
mod update;
mod writer;
mod written_columns;

use std::sync::Arc;

use catalog::{ColumnId, ConstraintDescriptor, ConstraintKind, Descriptor, TableDescriptor};
pub use conflict::implied_indexes;
pub(super) use instead::replaces;
use parser::{fold, pg_syntax::PgTableFactor};
use plan::Expr;
use resolver::{
    Resolver,
    names::{Name, Relation, Wanted},
};
pub(super) use returning::merge_action;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, TableFactor};
pub(super) use through_view::{Event, Shown, cannot as not_updatable};
use types::SqlType;
pub(super) use update::assigned_columns;

use crate::bind::{Binder, bind_constant_expression, bind_default, bind_row_expression, scope::Scope};

/// What a statement writes to.
struct Target {
    /// The table, with what views above it ask.
    shown: Shown,
    /// The table under the names that the statement knows.
    names: Arc<TableDescriptor>,
}

impl Binder<'_> {
    /// The table that a DML statement writes to, with its alias.
    fn target<'t>(
        &mut self,
        factor: &'t TableFactor,
        event: Event,
    ) -> SqlResult<(Target, Option<&'t ast::TableAlias>)> {
        let TableFactor::Table { name, alias, args: None, sample: None, .. } = factor else {
            return Err(SqlError::new(SqlState::SyntaxError, "syntax error: a table is expected here"));
        };
        let name: Name = self.resolver.object_name(name)?;
        let name = Name { only: factor.is_only(), ..name };
        Ok((self.named_target(&name, event)?, alias.as_ref()))
    }

    /// The table of this name, or the one below the view of this name.
    fn named_target(&mut self, name: &Name, event: Event) -> SqlResult<Target> {
        if let Some(Relation::Object(Descriptor::View(view))) = self.resolver.find_relation(name) {
            let view = Arc::clone(view);
            self.resolver.check_schema_of(name)?;
            self.relations.push(view.oid);
            let columns = (1..).zip(&view.columns).map(|(id, (name, _))| (ColumnId(id), name.clone()));
            self.note_target(name, view.oid, view.schema, columns.collect());
            let shown = self.through_view(&view, event, false)?.known_as(self.resolver.known_as(name));
            return Ok(Target { names: Arc::new(shown.renamed_table()), shown });
        }
        let is_itself = self.view_itself.is_some() && self.view_itself == self.resolver.relation_oid(name);
        let table = self.resolver.table(name, if is_itself { Wanted::Definition } else { Wanted::Change })?;
        let columns = table.columns.iter().map(|column| (column.id, column.name.clone()));
        self.note_target(name, table.oid, table.schema, columns.collect());
        let uses = self.using(table.oid, event.privilege());
        let shown = Shown::table(&table).of_only(name.only).used(uses).known_as(self.resolver.known_as(name));
        let names = if shown.known.is_some() { Arc::new(shown.renamed_table()) } else { table };
        Ok(Target { shown, names })
    }

    /// The value of a column: converted, or DEFAULT.
    fn column_value(
        &mut self,
        tree: &ast::Expr,
        table: &TableDescriptor,
        column: usize,
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        if is_default(tree) {
            return Ok(Expr::Default);
        }
        let value = self.expr(tree, scope)?;
        let column = &table.columns[column];
        self.assign(value, &column.name, column.sql_type)
            .map_err(|error| self.resolver.at(sqlparser::ast::Spanned::span(tree), error))
    }
}

/// Default values of all columns as the target has them: those of a view come first.
fn target_defaults(resolver: &Resolver<'_>, target: &Target) -> SqlResult<Vec<Expr>> {
    let mut defaults = column_defaults(resolver, &target.shown.table)?;
    for column in &target.shown.columns {
        if let (Some(text), Ok(at)) = (&column.default, column.position) {
            defaults[at] = bind_constant_expression(text, target.shown.table.columns[at].sql_type, resolver.context)?;
        }
    }
    Ok(defaults)
}

/// Default values of all columns; NULL for one without.
pub(super) fn column_defaults(resolver: &Resolver<'_>, table: &TableDescriptor) -> SqlResult<Vec<Expr>> {
    table.columns.iter().map(|column| bind_default(column, resolver.context)).collect()
}

/// Generated columns with their values over the row.
pub(super) fn generated_columns(resolver: &Resolver<'_>, table: &TableDescriptor) -> SqlResult<Vec<(usize, Expr)>> {
    let generated = table.columns.iter().enumerate();
    generated
        .filter_map(|(at, column)| Some((at, column.generated.as_ref()?, column.sql_type)))
        .map(|(at, text, sql_type)| Ok((at, bind_row_expression(text, table, Some(sql_type), resolver.context)?)))
        .collect()
}

/// CHECK constraints over the row.
pub(super) fn check_constraints(
    resolver: &Resolver<'_>,
    table: &TableDescriptor,
) -> SqlResult<Vec<(ConstraintDescriptor, Expr)>> {
    let boolean = SqlType::new(types::Oid::BOOL);
    table
        .constraints
        .iter()
        .filter_map(|constraint| match &constraint.kind {
            ConstraintKind::Check { expression, .. } if !constraint.not_enforced => Some((constraint, expression)),
            _ => None,
        })
        .map(|(constraint, text)| {
            Ok((constraint.clone(), bind_row_expression(text, table, Some(boolean), resolver.context)?))
        })
        .collect()
}

/// Position of the column that an INSERT or SET names.
fn target_column(resolver: &Resolver<'_>, table: &TableDescriptor, ident: &ast::Ident) -> SqlResult<usize> {
    let name = fold(ident);
    table.position_by_name(&name).ok_or_else(|| {
        let message = format!("column \"{name}\" of relation \"{}\" does not exist", table.name);
        resolver.at(ident.span, SqlError::new(SqlState::UndefinedColumn, message))
    })
}

/// Whether an expression is the bare word DEFAULT.
pub(super) fn is_default(tree: &ast::Expr) -> bool {
    matches!(tree, ast::Expr::Identifier(name) if resolver::names::is_default(name))
}
