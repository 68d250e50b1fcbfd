//! The seam to the planner: texts kept in the catalog to bound expressions.

use catalog::{Catalog, ColumnDescriptor, TableDescriptor, ViewDescriptor};
use functions::EvalContext;
use plan::{Expr, Using};
use resolver::BindContext;
use sql_error::SqlResult;
use types::SqlType;

/// An expression over a table's row, as a descriptor keeps it: CHECK, the condition of a partial index.
pub fn row_expression(catalog: &Catalog, eval: &EvalContext, table: &TableDescriptor, text: &str) -> SqlResult<Expr> {
    binder::bind_row_expression(text, table, None, &BindContext { catalog, eval })
}

/// The condition of a policy over its table's rows.
pub fn policy(catalog: &Catalog, eval: &EvalContext, table: &TableDescriptor, text: &str) -> SqlResult<Expr> {
    binder::bind_policy(text, table, &BindContext { catalog, eval })
}

/// Checks an expression over a row before a descriptor keeps it, and answers its type.
pub fn check_row_expression(
    catalog: &Catalog,
    eval: &EvalContext,
    table: &TableDescriptor,
    (text, sql_type): (&str, SqlType),
    purpose: binder::RowUse,
) -> SqlResult<SqlType> {
    binder::check_row_expression(text, table, sql_type, purpose, &BindContext { catalog, eval })
}

/// An expression over a row as `pg_get_expr` shows it, however it was written; `None` if it cannot be shown.
pub fn shown_expression(catalog: &Catalog, eval: &EvalContext, table: &TableDescriptor, text: &str) -> Option<String> {
    printer::show_expression(text, table, None, true, &BindContext { catalog, eval }).ok()
}

/// A generated column's value over a table's row.
pub fn generated_expression(
    catalog: &Catalog,
    eval: &EvalContext,
    table: &TableDescriptor,
    text: &str,
    sql_type: SqlType,
) -> SqlResult<Expr> {
    binder::bind_row_expression(text, table, Some(sql_type), &BindContext { catalog, eval })
}

/// What a column gets that no value is given for.
pub fn column_default(catalog: &Catalog, eval: &EvalContext, column: &ColumnDescriptor) -> SqlResult<Expr> {
    binder::bind_default(column, &BindContext { catalog, eval })
}

/// A DEFAULT, converted to the column's type.
pub fn default_expression(catalog: &Catalog, eval: &EvalContext, text: &str, sql_type: SqlType) -> SqlResult<Expr> {
    binder::bind_constant_expression(text, sql_type, &BindContext { catalog, eval })
}

/// The value of a column after ALTER COLUMN TYPE, over the old row: USING, or an assignment cast.
pub fn conversion(
    catalog: &Catalog,
    eval: &EvalContext,
    table: &TableDescriptor,
    at: usize,
    sql_type: SqlType,
    using: Option<&Using>,
) -> SqlResult<Expr> {
    binder::bind_conversion(table, at, sql_type, using, &BindContext { catalog, eval })
}

/// 0A000 if rows cannot be written through a view.
pub fn check_updatable(catalog: &Catalog, eval: &EvalContext, view: &ViewDescriptor) -> SqlResult<()> {
    binder::check_updatable_view(view, &BindContext { catalog, eval })
}

/// Whether a view's query still binds.
pub fn check_view(catalog: &Catalog, eval: &EvalContext, query: &str) -> SqlResult<()> {
    for statement in parser::parse(query)? {
        binder::bind(&statement, &BindContext { catalog, eval }, &[])?;
    }
    Ok(())
}

/// Whether an expression has one value for all rows and all time: nothing volatile in it.
pub fn is_constant(expr: &Expr) -> bool {
    plan::constants::is_constant(expr)
}
