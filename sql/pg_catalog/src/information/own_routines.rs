//! Functions and procedures that somebody has defined, and their parameters.

use catalog::{ArgumentMode, Descriptor, Language, RoutineDescriptor, RoutineKind, Volatility};
use types::{Datum, SqlType};

use super::{data_type, database, udt_name, udt_schema, yes_no};
use crate::{Rows, Source, name, objects::schema_name, own_routines};

/// `name_oid`, which is unique.
fn specific_name(routine: &RoutineDescriptor) -> Datum {
    name(&format!("{}_{}", routine.name, routine.oid))
}

/// Type name of the standard, schema and name of PostgreSQL's type.
fn shown(source: &Source<'_>, of: SqlType) -> [Datum; 3] {
    let declared = of.declared();
    [Datum::text(data_type(of)), udt_schema(source, declared), udt_name(source, declared)]
}

pub(super) fn routines(source: &Source<'_>, rows: &mut Rows) {
    for routine in own_routines::routines(source) {
        let is_function = routine.kind != RoutineKind::Procedure;
        let of_function = |value: Datum| if is_function { value } else { Datum::Null };
        let [sql_type, type_schema, type_name] = shown(source, routine.result);
        let is_aggregate = routine.kind == RoutineKind::Aggregate;
        let language = match routine.language {
            _ if is_aggregate => "INTERNAL",
            Language::PlPgSql => "PLPGSQL",
            _ => "SQL",
        };
        rows.add([
            ("specific_catalog", database(source)),
            ("specific_schema", schema_name(source, routine.schema)),
            ("specific_name", specific_name(routine)),
            ("routine_catalog", database(source)),
            ("routine_schema", schema_name(source, routine.schema)),
            ("routine_name", name(&routine.name)),
            (
                "routine_type",
                if is_aggregate {
                    Datum::Null
                } else {
                    Datum::text(if is_function { "FUNCTION" } else { "PROCEDURE" })
                },
            ),
            ("data_type", of_function(sql_type)),
            ("type_udt_catalog", of_function(database(source))),
            ("type_udt_schema", of_function(type_schema)),
            ("type_udt_name", of_function(type_name)),
            ("dtd_identifier", of_function(name("0"))),
            ("routine_body", Datum::text(if language == "SQL" { "SQL" } else { "EXTERNAL" })),
            ("routine_definition", own_routines::source_text(routine)),
            ("external_language", Datum::text(language)),
            ("parameter_style", Datum::text("GENERAL")),
            ("is_deterministic", yes_no(routine.volatility == Volatility::Immutable)),
            ("sql_data_access", Datum::text("MODIFIES")),
            ("is_null_call", of_function(yes_no(routine.strict))),
            ("schema_level_routine", yes_no(true)),
            ("max_dynamic_result_sets", Datum::Int4(0)),
            ("security_type", Datum::text(if routine.security_definer { "DEFINER" } else { "INVOKER" })),
            ("as_locator", yes_no(false)),
            ("is_udt_dependent", yes_no(false)),
        ]);
    }
}

pub(super) fn parameters(source: &Source<'_>, rows: &mut Rows) {
    for routine in own_routines::routines(source) {
        for (argument, number) in routine.arguments.iter().zip(1..) {
            let mode = match argument.mode {
                ArgumentMode::In | ArgumentMode::Variadic => "IN",
                ArgumentMode::Out | ArgumentMode::Table => "OUT",
                ArgumentMode::InOut => "INOUT",
            };
            let [sql_type, type_schema, type_name] = shown(source, argument.of);
            let default = functions::argument_default(source.eval, argument);
            rows.add([
                ("specific_catalog", database(source)),
                ("specific_schema", schema_name(source, routine.schema)),
                ("specific_name", specific_name(routine)),
                ("ordinal_position", Datum::Int4(number)),
                ("parameter_mode", Datum::text(mode)),
                ("is_result", yes_no(false)),
                ("as_locator", yes_no(false)),
                ("parameter_name", if argument.name.is_empty() { Datum::Null } else { name(&argument.name) }),
                ("data_type", sql_type),
                ("udt_catalog", database(source)),
                ("udt_schema", type_schema),
                ("udt_name", type_name),
                ("dtd_identifier", name(&number.to_string())),
                ("parameter_default", default.map_or(Datum::Null, Datum::text)),
            ]);
        }
    }
}

/// `routine_table_usage`, or else `routine_routine_usage`: what a body in standard SQL uses, if the user owns that.
pub(super) fn usage(source: &Source<'_>, of_tables: bool, rows: &mut Rows) {
    let rights = source.rights();
    for routine in own_routines::routines(source) {
        for used in
            routine.depends_on.iter().filter_map(|used| source.catalog.get(*used)).filter(|used| rights.owns(used))
        {
            let (shown, shown_name) = match used {
                Descriptor::Table(_) | Descriptor::View(_) if of_tables => (routine, name(&routine.name)),
                Descriptor::Routine(called) if !of_tables && routine.kind != RoutineKind::Aggregate => {
                    (&**called, specific_name(called))
                }
                _ => continue,
            };
            rows.add([
                ("specific_catalog", database(source)),
                ("specific_schema", schema_name(source, routine.schema)),
                ("specific_name", specific_name(routine)),
                ("routine_catalog", database(source)),
                ("routine_schema", schema_name(source, shown.schema)),
                ("routine_name", shown_name),
                ("table_catalog", database(source)),
                ("table_schema", schema_name(source, used.schema().unwrap_or_default())),
                ("table_name", name(used.name())),
            ]);
        }
    }
}
