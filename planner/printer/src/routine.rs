//! Defaults of arguments and conditions of triggers.

use binder::stepwise::{bind_shown_condition, bind_value_shown, trigger_condition_param};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult};
use types::{SqlType, quote::quote_identifier};

use crate::{Names, Writer};

/// Nothing has a name.
struct NoNames;

impl Names for NoNames {
    fn column(&self, _: usize) -> String {
        String::new()
    }

    fn outer(&self, _: usize, _: usize) -> String {
        String::new()
    }
}

/// The default of a routine's argument.
///
/// # Errors
/// What binding answers, and 0A000 for what cannot be shown.
pub fn show_default(text: &str, of: SqlType, context: &BindContext<'_>) -> SqlResult<String> {
    let expr = bind_value_shown(text, None, Some(of), context)?;
    written(&expr, &NoNames, false, context)
}

/// OLD and NEW.
struct RowNames(Vec<(String, SqlType)>);

fn row_name(parameter: usize) -> &'static str {
    if parameter == 0 { "old" } else { "new" }
}

impl Names for RowNames {
    fn column(&self, _: usize) -> String {
        String::new()
    }

    fn outer(&self, _: usize, _: usize) -> String {
        String::new()
    }

    fn parameter(&self, index: usize) -> String {
        let (row, system) = trigger_condition_param(index);
        format!("{}.{}", row_name(row), system.map_or("*", catalog::SystemColumn::name))
    }

    fn field(&self, parameter: usize, position: usize) -> Option<String> {
        let (name, _) = self.0.get(position)?;
        Some(format!("{}.{}", row_name(parameter), quote_identifier(name)))
    }
}

/// The WHEN of a trigger over a relation with these columns.
///
/// # Errors
/// As [`show_default`].
pub fn show_trigger_condition(
    text: &str,
    columns: Vec<(String, SqlType)>,
    pretty: bool,
    context: &BindContext<'_>,
) -> SqlResult<String> {
    let expr = bind_shown_condition(text, columns.clone(), context)?;
    written(&expr, &RowNames(columns), pretty, context)
}

fn written(expr: &plan::Expr, names: &dyn Names, pretty: bool, context: &BindContext<'_>) -> SqlResult<String> {
    let mut writer = Writer::new(names, pretty, &context.eval.format, 0);
    writer.expr(expr, false);
    let text = writer.finish().ok_or_else(|| SqlError::unsupported("showing this expression"))?;
    Ok(crate::spelled(text, context))
}
