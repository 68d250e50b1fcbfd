//! Functions that are defined by system tables: their rows are those of a view, or they read fields of a catalog row.

use plan::{Expr, Field, Relation};
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use crate::bind::Binder;

/// Each function, its view in `pg_catalog`, and its columns of that.
const FUNCTIONS: [(&str, &str, &str); 8] = [
    ("pg_available_extensions", "pg_available_extensions", "name, default_version, comment"),
    (
        "pg_available_extension_versions",
        "pg_available_extension_versions",
        "name, version, superuser, trusted, relocatable, schema, requires, comment",
    ),
    ("pg_cursor", "pg_cursors", "*"),
    ("pg_lock_status", "pg_locks", "*"),
    ("pg_prepared_statement", "pg_prepared_statements", "*"),
    ("pg_show_all_settings", "pg_settings", "*"),
    ("pg_timezone_abbrevs", "pg_timezone_abbrevs", "*"),
    ("pg_timezone_names", "pg_timezone_names", "*"),
];

impl Binder<'_> {
    /// The rows of a call without arguments; `None` for any other function.
    pub(super) fn catalog_function(
        &mut self,
        name: &str,
        ordinality: bool,
    ) -> SqlResult<Option<(Relation, Vec<Field>)>> {
        let Some((_, view, columns)) = FUNCTIONS.iter().find(|(function, ..)| *function == name) else {
            return Ok(None);
        };
        let number = if ordinality { ", pg_catalog.row_number() OVER () AS ordinality" } else { "" };
        let tree = parser::parse_query(&format!("SELECT {columns}{number} FROM pg_catalog.{view}"))?;
        // A routine's variables may be named like the columns.
        let variables = self.variables.take();
        let query = self.query(&tree, None);
        self.variables = variables;
        let query = query?;
        let fields = query.fields.clone();
        Ok(Some((Relation::Derived { query: Box::new(query), lateral: false }, fields)))
    }

    /// `_pg_truetypid` or `_pg_truetypmod` of rows of `pg_attribute` and `pg_type`: the column's, or its domain's base's.
    pub(super) fn true_type_call(&mut self, name: &str, args: &[Expr]) -> SqlResult<Option<Expr>> {
        let (of_domain, of_column) = match name {
            "_pg_truetypid" => ("typbasetype", "atttypid"),
            "_pg_truetypmod" => ("typtypmod", "atttypmod"),
            _ => return Ok(None),
        };
        let [column, declared] = args else { return Ok(None) };
        let kind = self.field(declared.clone(), "typtype")?;
        let domain = Expr::Constant { value: Datum::text("d"), sql_type: SqlType::new(Oid::UNKNOWN) };
        let branches = vec![(self.operator("=", kind, domain)?, self.field(declared.clone(), of_domain)?)];
        let otherwise = Box::new(self.field(column.clone(), of_column)?);
        Ok(Some(Expr::Case { branches, sql_type: otherwise.sql_type(), otherwise }))
    }
}
