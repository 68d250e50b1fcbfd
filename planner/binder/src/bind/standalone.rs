//! Expressions that stand in the catalog and not in a statement.

use std::{ops::ControlFlow, rc::Rc};

use catalog::{ColumnDescriptor, SystemColumn, TableDescriptor, Volatility};
use parser::{edits::Edits, fold, visit::visit_expressions};
use plan::{Expr, Using, visit};
use resolver::{BindContext, data_types::type_name};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;
use types::{CastContext, Category, Oid, SqlType};

use crate::bind::{
    Binder,
    clause::refuse_subquery,
    collate::Over,
    in_place::check_in_place,
    scope::{Clause, Scope},
    stepwise::Printer,
};

/// Binds a condition or value over a table's row: CHECK, a generated column, the predicate of an index. Columns are
/// addressed by position in `table.columns`.
pub fn bind_row_expression(
    text: &str,
    table: &TableDescriptor,
    expected: Option<SqlType>,
    context: &BindContext<'_>,
) -> SqlResult<Expr> {
    let tree = parser::parse_expression(text)?;
    let mut binder = Binder::new(context, text);
    binder.inlines = true;
    let expr = binder.collated_expr(Over::Table(table), |binder| binder.expr(&tree, &row_scope(table, context)))?;
    match expected {
        Some(expected) => binder.coerce(expr, expected, CastContext::Assignment),
        None => Ok(expr),
    }
}

/// What an expression over a table's row can name: its columns, its table's OID, and the row as a whole.
pub(super) fn row_scope(table: &TableDescriptor, context: &BindContext<'_>) -> Scope<'static> {
    let column = SystemColumn::TableOid;
    let mut scope = Scope::of_table(table, &table.name, 0, None);
    scope.add_computed(column, Expr::Constant { value: column.missing(table.oid), sql_type: column.sql_type() });
    // A table that is being made has no type of rows yet.
    if let (Some(own), true) = (scope.tables.first_mut(), context.catalog.table(table.oid).is_some()) {
        own.row_type = table.oid.row_type().unwrap_or_default();
    }
    scope
}

/// The error for a column that tables do not show where it cannot stand.
fn refused_system_column(tree: &ast::Expr, purpose: RowUse) -> Option<SqlError> {
    let mut found = None;
    let _ = visit_expressions(tree, |expr| {
        let ident = match expr {
            ast::Expr::Identifier(ident) => Some(ident),
            ast::Expr::CompoundIdentifier(parts) => parts.last(),
            _ => None,
        };
        found = found.or(ident.and_then(|ident| SystemColumn::named(&fold(ident))));
        ControlFlow::<()>::Continue(())
    });
    let column = found?;
    let refused = |state, message: String| Some(SqlError::new(state, message));
    match purpose {
        RowUse::Check | RowUse::Generated if column == SystemColumn::TableOid => None,
        RowUse::Check => refused(
            SqlState::InvalidColumnReference,
            format!("system column \"{}\" reference in check constraint is invalid", column.name()),
        ),
        RowUse::Generated => refused(
            SqlState::InvalidColumnReference,
            format!("cannot use system column \"{}\" in column generation expression", column.name()),
        ),
        RowUse::IndexPredicate | RowUse::IndexKey => {
            refused(SqlState::FeatureNotSupported, "index creation on system columns is not supported".to_owned())
        }
    }
}

/// Whether an expression over a table's row calls a routine, even one that is inlined.
pub fn row_expression_calls(
    text: &str,
    table: &TableDescriptor,
    routine: types::Oid,
    context: &BindContext<'_>,
) -> SqlResult<bool> {
    let tree = parser::parse_expression(text)?;
    let expr = Binder::new(context, text).expr(&tree, &row_scope(table, context))?;
    Ok(visit::calls_routine_with(&expr, routine))
}

/// Binds an expression over a table's row to be shown: what was written stays apart from the conversions around it.
pub fn bind_shown(
    text: &str,
    table: &TableDescriptor,
    expected: Option<SqlType>,
    printer: Rc<dyn Printer>,
    context: &BindContext<'_>,
) -> SqlResult<Expr> {
    let tree = parser::parse_expression(text)?;
    let mut binder = Binder::new(context, text);
    binder.keeps_conversions = true;
    binder.printer = Some(printer);
    let mut scope = Scope::of_table(table, &table.name, 0, None);
    let column = SystemColumn::TableOid;
    scope.add_computed(column, Expr::Column { index: table.columns.len(), sql_type: column.sql_type() });
    let expr = binder.expr(&tree, &scope)?;
    match expected {
        Some(expected) => binder.coerce(expr, SqlType::new(expected.oid), CastContext::Assignment),
        None => Ok(expr),
    }
}

/// As `bind_shown` for an expression of a domain: over VALUE of type `value`, or a DEFAULT of type `expected`.
pub fn bind_value_shown(
    text: &str,
    value: Option<SqlType>,
    expected: Option<SqlType>,
    context: &BindContext<'_>,
) -> SqlResult<Expr> {
    let tree = parser::parse_expression(text)?;
    let mut binder = Binder::new(context, text);
    binder.keeps_conversions = true;
    let scope = value.map_or_else(|| Scope::empty(Clause::Default), Scope::of_value);
    let expr = binder.expr(&tree, &scope)?;
    match expected {
        Some(expected) => binder.coerce(expr, SqlType::new(expected.oid), CastContext::Assignment),
        None => Ok(expr),
    }
}

/// What an expression over a row is for, which decides what it may contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowUse {
    /// A CHECK constraint.
    Check,
    /// The value of a generated column.
    Generated,
    /// The condition of a partial index.
    IndexPredicate,
    /// A key of an index.
    IndexKey,
}

/// Binds an expression over a table's row that is about to enter the catalog, and refuses what must not be in it. Answers its
/// type.
///
/// # Errors
/// 42804 for a condition that is not boolean, 0A000 for subqueries, 42P17 for what is not immutable or reads a
/// generated column where that must not be.
pub fn check_row_expression(
    text: &str,
    table: &TableDescriptor,
    expected: SqlType,
    purpose: RowUse,
    context: &BindContext<'_>,
) -> SqlResult<SqlType> {
    let tree = parser::parse_expression(text)?;
    let mut binder = Binder::new(context, text);
    binder.inlines = true;
    if let Some(error) = refused_system_column(&tree, purpose) {
        return Err(error);
    }
    let scope = row_scope(table, context);
    let (clause, place) = match purpose {
        RowUse::Check => (Clause::Check, "check constraint"),
        RowUse::Generated => (Clause::Generated, "column generation expression"),
        RowUse::IndexPredicate => (Clause::IndexPredicate, "index predicate"),
        RowUse::IndexKey => (Clause::IndexKey, "index expression"),
    };
    scope.clause.set(clause);
    refuse_subquery(&tree, place)?;
    let expr = binder.collated_expr(Over::Table(table), |binder| binder.expr(&tree, &scope))?;
    binder.check_uses()?;
    let changes = |node: &Expr, _: usize| match node {
        Expr::Call { function, args, .. } => {
            let is_part = std::ptr::eq(*function, functions::record_field());
            function.volatility != Volatility::Immutable && !is_part && !concatenates_fixed(function.name, args)
        }
        Expr::Routine(call) => call.volatility() != Volatility::Immutable,
        Expr::Cast { input, sql_type, .. } => {
            !matches!(**input, Expr::Constant { .. })
                && !functions::builtin::is_steady_conversion(input.sql_type().oid, sql_type.oid)
        }
        _ => false,
    };
    let expr = match purpose {
        RowUse::Check => return binder.condition(expr, "CHECK").map(|condition| condition.sql_type()),
        RowUse::IndexKey => binder.known_type(expr)?,
        RowUse::IndexPredicate => binder.condition(expr, "WHERE")?,
        // What a domain demands is looked at when there are values.
        RowUse::Generated => {
            let expected = SqlType { domain: Oid::INVALID, ..expected };
            binder.coerce(expr, expected, CastContext::Assignment)?
        }
    };
    if visit::any(&expr, &changes) {
        let message = match purpose {
            RowUse::IndexPredicate => "functions in index predicate must be marked IMMUTABLE",
            RowUse::IndexKey => "functions in index expression must be marked IMMUTABLE",
            RowUse::Generated | RowUse::Check => "generation expression is not immutable",
        };
        return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
    }
    if matches!(purpose, RowUse::IndexKey | RowUse::IndexPredicate) {
        check_in_place(&expr, "an index", context)?;
    }
    let generated = |node: &Expr, _: usize| matches!(node, Expr::Column { index, .. } if table.columns.get(*index).is_some_and(|c| c.generated.is_some()));
    if purpose == RowUse::Generated && visit::any(&expr, &generated) {
        let message = "cannot use generated column in column generation expression";
        return Err(SqlError::new(SqlState::InvalidObjectDefinition, message)
            .with_detail("A generated column cannot reference another generated column."));
    }
    Ok(expr.sql_type())
}

/// Whether `||` appends a value whose text no setting changes: only dates, times and names of objects depend on any.
fn concatenates_fixed(name: &str, args: &[Expr]) -> bool {
    let fixed = |arg: &Expr| {
        let category = arg.sql_type().oid.type_info().map(|info| info.category);
        matches!(category, Some(Category::Numeric | Category::String | Category::Boolean))
    };
    matches!(name, "textanycat" | "anytextcat") && args.iter().all(fixed)
}

/// Binds a value without input, converted as an assignment does: DEFAULT.
pub fn bind_constant_expression(text: &str, expected: SqlType, context: &BindContext<'_>) -> SqlResult<Expr> {
    let tree = parser::parse_expression(text)?;
    let mut binder = Binder::new(context, text);
    let expr = binder.collated_expr(Over::Nothing, |binder| binder.expr(&tree, &Scope::empty(Clause::Default)))?;
    binder.coerce(expr, expected, CastContext::Assignment)
}

/// As [`bind_constant_expression`], for a text of the current user that no statement's privileges cover.
///
/// # Errors
/// Also 42501 for a function that the user may not call.
pub fn bind_users_expression(text: &str, expected: SqlType, context: &BindContext<'_>) -> SqlResult<Expr> {
    let tree = parser::parse_expression(text)?;
    let mut binder = Binder::new(context, text);
    let expr = binder.collated_expr(Over::Nothing, |binder| binder.expr(&tree, &Scope::empty(Clause::Default)))?;
    let expr = binder.coerce(expr, expected, CastContext::Assignment)?;
    binder.check_uses().map(|()| expr)
}

/// Binds a column's own DEFAULT. Identity columns take their values for whoever may insert a row.
pub(super) fn bind_own_default(column: &ColumnDescriptor, text: &str, context: &BindContext<'_>) -> SqlResult<Expr> {
    let mut default = bind_constant_expression(text, column.sql_type, context)?;
    if column.identity.is_some() {
        visit::walk_mut(&mut default, 0, &mut |expr, _| {
            if let Expr::Call { function, .. } = expr
                && function.name == "nextval"
            {
                *function = functions::identity_value();
            }
        });
    }
    Ok(default)
}

/// Whether USING names the row of its table as a whole.
pub fn names_row(using: &Using, table: &TableDescriptor) -> bool {
    let found = |expr: &ast::Expr| match expr {
        ast::Expr::Identifier(ident) if fold(ident) == using.table => ControlFlow::Break(()),
        _ => ControlFlow::Continue(()),
    };
    let tree = parser::parse_expression(&using.text);
    table.position_by_name(&using.table).is_none() && tree.is_ok_and(|tree| visit_expressions(&tree, found).is_break())
}

/// The value of a column that gets another type, over the old row: USING if given, else the column itself, converted
/// as an assignment does.
///
/// # Errors
/// 42804 when there is no such conversion.
pub fn bind_conversion(
    table: &TableDescriptor,
    column: usize,
    sql_type: SqlType,
    using: Option<&Using>,
    context: &BindContext<'_>,
) -> SqlResult<Expr> {
    let mut binder = Binder::new(context, using.map_or("", |using| &using.text));
    let expr = match using {
        Some(using) => {
            let tree = parser::parse_expression(&using.text)?;
            refuse_subquery(&tree, "transform expression")?;
            binder.collated_expr(Over::Table(table), |binder| {
                binder.expr(&tree, &Scope::of_table(table, &using.table, 0, None))
            })?
        }
        None => Expr::Column { index: column, sql_type: table.columns[column].sql_type },
    };
    binder.check_uses()?;
    binder.coerce(expr, sql_type, CastContext::Assignment).map_err(|error| {
        if error.state() != SqlState::DatatypeMismatch {
            return error;
        }
        let (name, target) = (&table.columns[column].name, type_name(sql_type));
        let (subject, hint) = match using {
            Some(_) => ("result of USING clause for column", "You might need to add an explicit cast.".to_owned()),
            None => ("column", format!("You might need to specify \"USING {name}::{target}\".")),
        };
        let message = format!("{subject} \"{name}\" cannot be cast automatically to type {target}");
        SqlError::new(SqlState::DatatypeMismatch, message).with_hint(hint)
    })
}

/// An expression's text with a column renamed.
pub fn rename_in_expression(text: &str, name: &str, new_name: &str) -> SqlResult<String> {
    let mut edits = Edits::new(text);
    let _ = visit_expressions(&parser::parse_expression(text)?, |expr| {
        let ident = match expr {
            ast::Expr::Identifier(ident) => Some(ident),
            ast::Expr::CompoundIdentifier(parts) => parts.last(),
            _ => None,
        };
        if let Some(ident) = ident.filter(|ident| fold(ident) == name) {
            edits.rename(ident, new_name);
        }
        ControlFlow::<()>::Continue(())
    });
    Ok(edits.finish())
}

/// An expression over a table's row after the table, which has its new name already, was renamed.
pub fn rename_table_in_expression(text: &str, table: &TableDescriptor, old_name: &str) -> SqlResult<String> {
    let mut edits = Edits::new(text);
    let _ = visit_expressions(&parser::parse_expression(text)?, |expr| {
        let ident = match expr {
            ast::Expr::Identifier(row) => table.position_by_name(old_name).is_none().then_some(row),
            ast::Expr::CompoundIdentifier(parts) => parts.iter().nth_back(1),
            _ => None,
        };
        if let Some(ident) = ident.filter(|ident| fold(ident) == old_name) {
            edits.rename(ident, &table.name);
        }
        ControlFlow::<()>::Continue(())
    });
    Ok(edits.finish())
}
