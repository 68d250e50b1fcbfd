//! Functions and their parameters.

use functions::builtin::BuiltinFunction;
use types::{Datum, Oid, SqlType};

use super::{data_type, database, udt_name, udt_schema, yes_no};
use crate::{Rows, Source, name, objects::schema_name, routines::compiled};

/// `name_oid`, which is unique.
fn specific_name(function: &BuiltinFunction) -> Datum {
    name(&format!("{}_{}", function.name, function.oid))
}

pub(super) fn routines(source: &Source<'_>, rows: &mut Rows) {
    for (function, schema) in compiled(source) {
        let result = SqlType::new(function.result);
        let sql = function.language == Oid(14);
        rows.add([
            ("specific_catalog", database(source)),
            ("specific_schema", schema_name(source, schema)),
            ("specific_name", specific_name(function)),
            ("routine_catalog", database(source)),
            ("routine_schema", schema_name(source, schema)),
            ("routine_name", name(function.name)),
            ("routine_type", if function.kind == 'f' { Datum::text("FUNCTION") } else { Datum::Null }),
            ("data_type", Datum::text(data_type(result))),
            ("type_udt_catalog", database(source)),
            ("type_udt_schema", udt_schema(source, function.result)),
            ("type_udt_name", udt_name(source, function.result)),
            ("dtd_identifier", name("0")),
            ("routine_body", Datum::text(if sql { "SQL" } else { "EXTERNAL" })),
            ("external_language", Datum::text(if sql { "SQL" } else { "INTERNAL" })),
            ("routine_definition", Datum::text(function.source)),
            ("parameter_style", Datum::text("GENERAL")),
            ("is_deterministic", yes_no(function.volatility == 'i')),
            ("sql_data_access", Datum::text("MODIFIES")),
            ("is_null_call", yes_no(function.strict)),
            ("schema_level_routine", yes_no(true)),
            ("max_dynamic_result_sets", Datum::Int4(0)),
            ("security_type", Datum::text("INVOKER")),
            ("as_locator", yes_no(false)),
            ("is_udt_dependent", yes_no(false)),
        ]);
    }
}

pub(super) fn parameters(source: &Source<'_>, rows: &mut Rows) {
    for (function, schema) in compiled(source) {
        let types = if function.all_args.is_empty() { &function.args } else { &function.all_args };
        let mut modes = function.modes.chars();
        for (at, (oid, number)) in types.iter().zip(1..).enumerate() {
            let mode = match modes.next() {
                Some('o' | 't') => "OUT",
                Some('b') => "INOUT",
                _ => "IN",
            };
            let parameter = function.arg_names.get(at).filter(|name| !name.is_empty());
            rows.add([
                ("specific_catalog", database(source)),
                ("specific_schema", schema_name(source, schema)),
                ("specific_name", specific_name(function)),
                ("ordinal_position", Datum::Int4(number)),
                ("parameter_mode", Datum::text(mode)),
                ("is_result", yes_no(false)),
                ("as_locator", yes_no(false)),
                ("parameter_name", parameter.map_or(Datum::Null, |parameter| name(parameter))),
                ("data_type", Datum::text(data_type(SqlType::new(*oid)))),
                ("udt_catalog", database(source)),
                ("udt_schema", udt_schema(source, *oid)),
                ("udt_name", udt_name(source, *oid)),
                ("dtd_identifier", name(&number.to_string())),
            ]);
        }
    }
}
