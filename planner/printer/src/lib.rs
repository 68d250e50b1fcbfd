//! Stored expressions and views as SQL text, in the words and with the brackets that PostgreSQL shows definitions with.
//!
//! Two forms: the plain one puts brackets around every operation, the pretty one only where they are needed. Implicit
//! conversions are shown where they decide which operator is meant and left out where the reader cannot miss them.

mod constant;
mod expression;
mod routine;
mod simple;
mod sql_json;
mod view;
mod worded;
mod xml;

use std::rc::Rc;

use binder::stepwise::{bind_shown, bind_value_shown};
use catalog::{SystemColumn, TableDescriptor};
pub(crate) use expression::{Names, Writer};
use plan::Expr;
use resolver::BindContext;
pub use routine::{show_default, show_trigger_condition};
pub(crate) use simple::converts_by_function;
use sql_error::{SqlError, SqlResult};
use types::SqlType;
pub use view::show_view;

/// An expression over a table's row as `pg_get_expr` shows it. `expected` is the type of the column that a DEFAULT is
/// for.
pub fn show_expression(
    text: &str,
    table: &TableDescriptor,
    expected: Option<SqlType>,
    pretty: bool,
    context: &BindContext<'_>,
) -> SqlResult<String> {
    let expr = bind_shown(text, table, expected, Rc::new(view::Showing::beside(&table.name, pretty)), context)?;
    let names = RowNames(table);
    let mut writer = Writer::new(&names, pretty, &context.eval.format, 0);
    writer.expr(&expr, false);
    let text = writer.finish().ok_or_else(|| SqlError::unsupported("showing this expression"))?;
    Ok(spelled(text, context))
}

/// The condition of a domain's CHECK as `pg_get_constraintdef` shows it.
pub fn show_domain_check(text: &str, base: SqlType, pretty: bool, context: &BindContext<'_>) -> SqlResult<String> {
    show_alone(&bind_value_shown(text, Some(base), None, context)?, pretty, context)
}

/// The DEFAULT of a domain as `pg_type` has it.
pub fn show_domain_default(text: &str, base: SqlType, context: &BindContext<'_>) -> SqlResult<String> {
    show_alone(&bind_value_shown(text, None, Some(base), context)?, false, context)
}

fn show_alone(expr: &Expr, pretty: bool, context: &BindContext<'_>) -> SqlResult<String> {
    let mut writer = Writer::new(&ValueName, pretty, &context.eval.format, 0);
    writer.expr(expr, false);
    let text = writer.finish().ok_or_else(|| SqlError::unsupported("showing this expression"))?;
    Ok(spelled(text, context))
}

/// The one column that a domain's CHECK reads.
struct ValueName;

impl Names for ValueName {
    fn column(&self, _: usize) -> String {
        "VALUE".to_owned()
    }

    fn outer(&self, _: usize, index: usize) -> String {
        self.column(index)
    }
}

/// Text with the names of user-defined types.
pub(crate) fn spelled(text: String, context: &BindContext<'_>) -> String {
    match &context.eval.format.names {
        Some(names) => names.spell(&text).into_owned(),
        None => text,
    }
}

/// Columns of one table, by their bare names.
struct RowNames<'a>(&'a TableDescriptor);

impl Names for RowNames<'_> {
    fn column(&self, index: usize) -> String {
        let name = self.0.columns.get(index).map(|column| types::quote::quote_identifier(&column.name).into_owned());
        // What else an expression over a row can name.
        name.unwrap_or_else(|| SystemColumn::TableOid.name().to_owned())
    }

    fn outer(&self, _: usize, index: usize) -> String {
        self.column(index)
    }
}
