//! `information_schema`.

mod constraints;
mod granted;
mod objects;
mod own_routines;
mod privileges;
mod relations;
mod routines;
mod triggers;
mod user_types;
mod view_usage;

use privileges::Shown;
use types::{Datum, Oid, SqlType};

use crate::{Rows, Source, name};

pub(crate) fn fill(table: &str, source: &Source<'_>, rows: &mut Rows) {
    match table {
        "tables" => relations::tables(source, rows),
        "views" => relations::views(source, rows),
        "columns" => relations::columns(source, rows),
        "element_types" => relations::element_types(source, rows),
        "column_column_usage" => relations::computed_columns(source, rows),
        "view_table_usage" => view_usage::tables(source, rows),
        "view_column_usage" => view_usage::columns(source, rows),
        "view_routine_usage" => view_usage::routines(source, rows),
        "schemata" => objects::schemata(source, rows),
        "sequences" => objects::sequences(source, rows),
        "character_sets" => objects::character_sets(source, rows),
        "information_schema_catalog_name" => rows.add([("catalog_name", database(source))]),
        "collations" => objects::collations(source, rows),
        "collation_character_set_applicability" => objects::collation_sets(source, rows),
        "sql_implementation_info" => objects::implementation(rows),
        "enabled_roles" => objects::roles(source, rows),
        "table_constraints" => constraints::tables(source, rows),
        "key_column_usage" => constraints::keys(source, rows),
        "referential_constraints" => constraints::references(source, rows),
        "constraint_column_usage" => constraints::columns(source, rows),
        "constraint_table_usage" => constraints::table_usage(source, rows),
        "check_constraints" => {
            constraints::checks(source, rows);
            user_types::checks(source, rows);
        }
        "table_privileges" => privileges::tables(source, rows, Shown::All),
        "role_table_grants" => privileges::tables(source, rows, Shown::Enabled),
        "column_privileges" => privileges::columns(source, rows, Shown::All),
        "role_column_grants" => privileges::columns(source, rows, Shown::Enabled),
        "usage_privileges" => privileges::usage(source, rows, Shown::All),
        "role_usage_grants" => privileges::usage(source, rows, Shown::Enabled),
        "routine_privileges" => granted::routines(source, rows, Shown::All),
        "role_routine_grants" => granted::routines(source, rows, Shown::Enabled),
        "udt_privileges" => granted::types(source, rows, Shown::All),
        "role_udt_grants" => granted::types(source, rows, Shown::Enabled),
        "applicable_roles" => privileges::memberships(source, rows, false),
        "administrable_role_authorizations" => privileges::memberships(source, rows, true),
        "routines" => {
            routines::routines(source, rows);
            own_routines::routines(source, rows);
        }
        "parameters" => {
            routines::parameters(source, rows);
            own_routines::parameters(source, rows);
        }
        "routine_table_usage" => own_routines::usage(source, true, rows),
        "routine_routine_usage" => own_routines::usage(source, false, rows),
        "triggers" => triggers::triggers(source, rows),
        "triggered_update_columns" => triggers::columns(source, rows),
        "domains" => user_types::fill_domains(source, rows),
        "domain_constraints" => user_types::constraints(source, rows),
        "domain_udt_usage" => user_types::domain_types(source, rows),
        "column_domain_usage" => user_types::column_types(source, false, rows),
        "column_udt_usage" => user_types::column_types(source, true, rows),
        "user_defined_types" => user_types::composites(source, rows),
        "attributes" => user_types::attributes(source, rows),
        // Foreign tables and the standard's own descriptions: there are none.
        _ => {}
    }
}

fn database(source: &Source<'_>) -> Datum {
    Datum::text(source.eval.database.as_ref())
}

fn yes_no(yes: bool) -> Datum {
    Datum::text(if yes { "YES" } else { "NO" })
}

/// Name of a type as the standard has it.
fn data_type(sql_type: SqlType) -> &'static str {
    if sql_type.oid.element_type().is_some() {
        return "ARRAY";
    }
    sql_type.oid.type_info().map_or("USER-DEFINED", |info| info.sql_name)
}

/// `typname`
fn udt_name(source: &Source<'_>, oid: Oid) -> Datum {
    if let Some(info) = oid.type_info() {
        return name(info.name);
    }
    let element = oid.element_type();
    let found = source.catalog.type_name(element.unwrap_or(oid)).map_or("", |(_, name)| name);
    if element.is_some() { Datum::text(format!("_{found}")) } else { name(found) }
}

/// The schema that a type is in.
fn udt_schema(source: &Source<'_>, oid: Oid) -> Datum {
    match source.catalog.type_name(oid.element_type().unwrap_or(oid)) {
        Some((schema, _)) => crate::objects::schema_name(source, schema),
        None => name("pg_catalog"),
    }
}
