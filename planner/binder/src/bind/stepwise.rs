//! Binding a query clause by clause, for whoever writes it out as SQL: bound plans no longer say how they were written.

use sql_error::SqlResult;
use sqlparser::ast;

pub use super::{
    Binder,
    aggregate::Grouping,
    clause::Clause,
    expr::{Shape, function_name, is_hypothetical},
    query::{order_items, plain_query, sort_key},
    routines::{bind_shown_condition, trigger_condition_param},
    scope::{CallKind, Scope, ScopeColumn},
    select::{Item, named_windows},
    standalone::{bind_shown, bind_value_shown},
    window::WindowParts,
};

/// Writes the parts of an expression whose text is kept beside their bound form.
pub trait Printer {
    /// A subquery.
    fn subquery(&self, binder: &mut Binder<'_>, query: &ast::Query, scope: &Scope<'_>) -> SqlResult<String>;

    /// What stands behind OVER.
    fn window(
        &self,
        binder: &Binder<'_>,
        over: &ast::WindowType,
        parts: &WindowParts,
        scope: &Scope<'_>,
    ) -> SqlResult<String>;
}

impl Binder<'_> {
    /// The text of a subquery in an expression, if expressions are bound to be shown.
    pub(super) fn shown_query(&mut self, query: &ast::Query, scope: &Scope<'_>) -> SqlResult<Option<Box<str>>> {
        let Some(printer) = self.printer.clone() else { return Ok(None) };
        let text = printer.subquery(self, query, scope);
        self.printer = Some(printer);
        text.map(|text| Some(text.into()))
    }

    /// The same for what stands behind OVER.
    pub fn shown_window(
        &self,
        over: &ast::WindowType,
        parts: &WindowParts,
        scope: &Scope<'_>,
    ) -> SqlResult<Option<Box<str>>> {
        self.printer.as_ref().map(|printer| printer.window(self, over, parts, scope).map(Into::into)).transpose()
    }
}
