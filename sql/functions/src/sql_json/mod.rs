//! SQL/JSON: constructors, IS JSON, the query functions and JSON_TABLE.
//!
//! The binder makes the calls, so no name resolves to these functions. Their first argument is a list of [`Options`].

mod construct;
mod query;
mod table;

pub(crate) use construct::check_unique;
use sql_error::{SqlError, SqlResult};
pub(crate) use table::ROWS;
use types::Oid;

use crate::{Function, ScalarFn};

/// What the clauses of a call say, as words.
#[derive(Clone, Copy)]
pub struct Options<'o>(pub &'o str);

impl Options<'_> {
    pub fn has(self, word: &str) -> bool {
        self.0.split(' ').any(|given| given == word)
    }
}

const fn form(name: &'static str, eval: ScalarFn) -> Function {
    crate::table::function(name, &[Oid::TEXT], Oid::ANYELEMENT, eval).variadic(Oid::ANY).lenient()
}

pub(crate) static FUNCTIONS: &[Function] = &[
    form("sql_json_array", construct::array),
    form("sql_json_object", construct::object).stable(),
    form("sql_json_arrayagg", construct::parse),
    form("sql_json_objectagg", construct::parse),
    form("sql_json_parse", construct::parse),
    form("sql_json_scalar", construct::parse),
    form("sql_json_serialize", construct::serialize),
    form("sql_json_is", construct::is_json),
    form("sql_json_exists", query::exists),
    form("sql_json_column", query::value),
    form("sql_json_value", query::value),
    form("sql_json_query", query::query),
    form("sql_json_value_stable", query::value).stable(),
    form("sql_json_query_stable", query::query).stable(),
];

/// The function of a form. It `needs_session` if the type of its result is read by settings or from the catalog.
pub fn function(form: &str, needs_session: bool) -> SqlResult<&'static Function> {
    let name = format!("sql_json_{form}{}", if needs_session { "_stable" } else { "" });
    FUNCTIONS
        .iter()
        .find(|function| function.name == name)
        .ok_or_else(|| SqlError::internal(format!("no function {name}")))
}
