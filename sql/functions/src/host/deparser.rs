//! The part of [`Host`](super::Host) for deparsing.

use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use crate::EvalContext;

/// Definitions written back as SQL, which takes the binder.
pub trait Deparser {
    /// A bound CHECK, DEFAULT or index as `pg_get_constraintdef`, `pg_get_indexdef`, `pg_get_viewdef` and their like
    /// print it; `None` for an OID they do not know. `function` is the function's name.
    fn definition(&self, function: &str, args: &[Datum]) -> SqlResult<Option<String>>;
    /// An expression over a table's row as `pg_get_expr` shows it; `expected` is the type of the column that a DEFAULT
    /// is for. `None` if it cannot be read.
    fn expression(
        &self,
        env: &EvalContext,
        table: &catalog::TableDescriptor,
        text: &str,
        expected: Option<SqlType>,
        pretty: bool,
    ) -> Option<String> {
        let _ = (env, table, text, expected, pretty);
        None
    }
    /// A view's query as `pg_get_viewdef` shows it; `None` if the session cannot tell.
    fn view_text(&self, env: &EvalContext, view: &catalog::ViewDescriptor, pretty: bool) -> Option<String> {
        let _ = (env, view, pretty);
        None
    }
    /// The default of a routine's argument as SQL shows it; `None` if it cannot be read.
    fn argument_default(&self, env: &EvalContext, text: &str, of: SqlType) -> Option<String> {
        let _ = (env, text, of);
        None
    }
    /// The condition of a rule, if it has one, and its actions, with the present names of what they use.
    fn rule_texts(
        &self,
        env: &EvalContext,
        relation: &catalog::Descriptor,
        rule: &catalog::RuleDescriptor,
    ) -> Option<Vec<String>> {
        let _ = (env, relation, rule);
        None
    }
    /// The same for a body that is a part of its routine's definition.
    fn standard_body(&self, env: &EvalContext, routine: &catalog::RoutineDescriptor) -> Option<String> {
        let _ = (env, routine);
        None
    }
    /// The WHEN of a trigger as SQL shows it; `None` if it cannot be read.
    fn trigger_condition(
        &self,
        env: &EvalContext,
        relation: Oid,
        trigger: &catalog::TriggerDescriptor,
        pretty: bool,
    ) -> Option<String> {
        let _ = (env, relation, trigger, pretty);
        None
    }
    /// What a domain's CHECK (an expression over VALUE) or DEFAULT shows; `None` if it cannot be read.
    fn domain_expression(
        &self,
        env: &EvalContext,
        domain: &catalog::Domain,
        text: &str,
        check: bool,
        pretty: bool,
    ) -> Option<String> {
        let _ = (env, domain, text, check, pretty);
        None
    }
    /// The type that a text names, with its modifier.
    fn type_named(&self, env: &EvalContext, name: &str) -> SqlResult<SqlType> {
        let _ = (env, name);
        Err(sql_error::SqlError::internal("names of types are read by sessions"))
    }

    /// The relation that a simple view shows, and for each column of the view the one that it is.
    fn columns_shown(
        &self,
        env: &EvalContext,
        view: &catalog::ViewDescriptor,
    ) -> Option<(Oid, Vec<Option<catalog::ColumnId>>)> {
        let _ = (env, view);
        None
    }
}
