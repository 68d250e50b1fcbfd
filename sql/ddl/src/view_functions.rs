//! The functions of the extension pg_stat_statements. In PostgreSQL its views read them; here they read the views.

use catalog::{ArgumentMode, Language, RoutineArgument, RoutineDescriptor};
use plan::system_catalog::virtual_table;
use types::{Oid, PgVersion, SqlType};

use crate::trigger_functions::trigger_function;

pub(crate) const STATEMENTS: &str = "pg_stat_statements";

/// Without OIDs. They keep the columns that the views have in a version.
pub(crate) fn statement_functions(schema: Oid, owner: Oid, version: PgVersion) -> Vec<RoutineDescriptor> {
    let argument = |mode, name: &str, of| RoutineArgument { name: name.to_owned(), mode, of, default: None };
    let of_view = |name: &str| {
        let columns = &virtual_table("pg_catalog", name)?.in_version(version)?.columns;
        let value = |name| if name == "query" { "CASE WHEN $1 THEN query END" } else { name };
        let values = Vec::from_iter(columns.iter().map(|column| value(column.name))).join(", ");
        let input = (name == STATEMENTS).then(|| argument(ArgumentMode::In, "showtext", SqlType::new(Oid::BOOL)));
        let outputs = columns.iter().map(|column| argument(ArgumentMode::Out, column.name, column.sql_type));
        let presented = if version == PgVersion::V18 { "18" } else { "15" };
        Some(RoutineDescriptor {
            returns_set: input.is_some(),
            rows: if input.is_some() { 1000.0 } else { 0.0 },
            arguments: input.into_iter().chain(outputs).collect(),
            result: SqlType::new(Oid::RECORD),
            language: Language::Sql,
            strict: true,
            settings: vec![("sharddb.postgresql_version".to_owned(), presented.to_owned())],
            ..trigger_function((Oid::INVALID, schema, name), owner, format!("SELECT {values} FROM pg_catalog.{name}"))
        })
    };
    [STATEMENTS, "pg_stat_statements_info"].into_iter().filter_map(of_view).collect()
}
