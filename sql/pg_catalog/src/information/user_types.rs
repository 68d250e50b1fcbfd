//! Domains, composite types and their attributes, and where types are used.

use catalog::{TypeDescriptor, TypeKind};
use types::{Datum, Oid, SqlType};

use super::{data_type, database, relations, udt_name, udt_schema, yes_no};
use crate::{Rows, Source, name, objects::schema_name, user_types};

fn domains<'a>(source: &'a Source<'_>) -> impl Iterator<Item = (&'a TypeDescriptor, &'a catalog::Domain)> {
    user_types::types(source).filter_map(|found| Some((found, found.domain()?)))
}

/// `domains`
pub(super) fn fill_domains(source: &Source<'_>, rows: &mut Rows) {
    for (found, domain) in domains(source) {
        rows.add([
            ("domain_catalog", database(source)),
            ("domain_schema", schema_name(source, found.schema)),
            ("domain_name", name(&found.name)),
            ("data_type", Datum::text(data_type(domain.base))),
            ("domain_default", user_types::default_of(source, domain)),
            ("udt_catalog", database(source)),
            ("udt_schema", udt_schema(source, domain.base.declared())),
            ("udt_name", udt_name(source, domain.base.declared())),
            ("dtd_identifier", Datum::text("1")),
        ]);
        relations::add_sizes(domain.base, rows);
        relations::add_collation(source, domain.collation.as_deref(), rows);
    }
}

/// `domain_constraints`
pub(super) fn constraints(source: &Source<'_>, rows: &mut Rows) {
    for (found, domain) in domains(source) {
        for check in &domain.checks {
            rows.add([
                ("constraint_catalog", database(source)),
                ("constraint_schema", schema_name(source, found.schema)),
                ("constraint_name", name(&check.name)),
                ("domain_catalog", database(source)),
                ("domain_schema", schema_name(source, found.schema)),
                ("domain_name", name(&found.name)),
                ("is_deferrable", yes_no(false)),
                ("initially_deferred", yes_no(false)),
            ]);
        }
    }
}

/// `check_constraints` of domains.
pub(super) fn checks(source: &Source<'_>, rows: &mut Rows) {
    for (found, domain) in domains(source) {
        for check in &domain.checks {
            let condition = match user_types::expression(source, domain, &check.expression, true) {
                Datum::Text(text) if !source.eval.presents_18() => Datum::text(format!("({text})")),
                other => other,
            };
            rows.add([
                ("constraint_catalog", database(source)),
                ("constraint_schema", schema_name(source, found.schema)),
                ("constraint_name", name(&check.name)),
                ("check_clause", condition),
            ]);
        }
    }
}

/// `domain_udt_usage`
pub(super) fn domain_types(source: &Source<'_>, rows: &mut Rows) {
    for (found, domain) in domains(source) {
        rows.add([
            ("udt_catalog", database(source)),
            ("udt_schema", udt_schema(source, domain.base.declared())),
            ("udt_name", udt_name(source, domain.base.declared())),
            ("domain_catalog", database(source)),
            ("domain_schema", schema_name(source, found.schema)),
            ("domain_name", name(&found.name)),
        ]);
    }
}

/// `column_domain_usage`, and with `all` the types of all columns: `column_udt_usage`.
pub(super) fn column_types(source: &Source<'_>, all: bool, rows: &mut Rows) {
    relations::all_columns(source, &mut |column| {
        let domain = column.sql_type.domain;
        if !all && (domain == Oid::INVALID || domain.element_type().is_some()) {
            return;
        }
        let shown = if all { relations::shown_type(column.sql_type) } else { domain };
        let [catalog, schema, type_name] = match all {
            true => ["udt_catalog", "udt_schema", "udt_name"],
            false => ["domain_catalog", "domain_schema", "domain_name"],
        };
        rows.add([
            (catalog, database(source)),
            (schema, udt_schema(source, shown)),
            (type_name, udt_name(source, shown)),
            ("table_catalog", database(source)),
            ("table_schema", column.schema.clone()),
            ("table_name", name(column.table)),
            ("column_name", name(column.name)),
        ]);
    });
}

/// `user_defined_types`: composite ones.
pub(super) fn composites(source: &Source<'_>, rows: &mut Rows) {
    for found in user_types::types(source).filter(|found| matches!(found.kind, TypeKind::Composite { .. })) {
        rows.add([
            ("user_defined_type_catalog", database(source)),
            ("user_defined_type_schema", schema_name(source, found.schema)),
            ("user_defined_type_name", name(&found.name)),
            ("user_defined_type_category", Datum::text("STRUCTURED")),
            ("is_instantiable", yes_no(true)),
        ]);
    }
}

/// Whether a domain of the type's refuses NULL.
pub(super) fn refuses_null(source: &Source<'_>, mut sql_type: SqlType) -> bool {
    while let Some(domain) = source.catalog.user_type(sql_type.domain).and_then(|found| found.domain()) {
        if domain.not_null {
            return true;
        }
        sql_type = domain.base;
    }
    false
}

/// `element_types` of attributes.
pub(super) fn element_types(source: &Source<'_>, rows: &mut Rows) {
    for found in user_types::types(source) {
        for attribute in found.attributes() {
            let Some(element) = attribute.sql_type.element() else { continue };
            let data_type = if element.domain == Oid::INVALID { data_type(element) } else { "USER-DEFINED" };
            rows.add([
                ("object_catalog", database(source)),
                ("object_schema", schema_name(source, found.schema)),
                ("object_name", name(&found.name)),
                ("object_type", Datum::text("USER-DEFINED TYPE")),
                ("collection_type_identifier", Datum::text(attribute.id.0.to_string())),
                ("data_type", Datum::text(data_type)),
                ("udt_catalog", database(source)),
                ("udt_schema", udt_schema(source, element.declared())),
                ("udt_name", udt_name(source, element.declared())),
                ("dtd_identifier", Datum::text(format!("a{}", attribute.id.0))),
            ]);
        }
    }
}

/// `attributes`
pub(super) fn attributes(source: &Source<'_>, rows: &mut Rows) {
    for found in user_types::types(source) {
        for attribute in found.attributes() {
            let declared = attribute.sql_type.declared();
            let is_domain = attribute.sql_type.domain != Oid::INVALID && declared.element_type().is_none();
            let data_type = if is_domain { "USER-DEFINED" } else { data_type(attribute.sql_type) };
            rows.add([
                ("udt_catalog", database(source)),
                ("udt_schema", schema_name(source, found.schema)),
                ("udt_name", name(&found.name)),
                ("attribute_name", name(&attribute.name)),
                ("ordinal_position", Datum::Int4(i32::from(attribute.id.0))),
                ("is_nullable", yes_no(!refuses_null(source, attribute.sql_type))),
                ("data_type", Datum::text(data_type)),
                ("attribute_udt_catalog", database(source)),
                ("attribute_udt_schema", udt_schema(source, declared)),
                ("attribute_udt_name", udt_name(source, declared)),
                ("dtd_identifier", Datum::text(attribute.id.0.to_string())),
                ("is_derived_reference_attribute", yes_no(false)),
            ]);
            relations::add_sizes(attribute.sql_type, rows);
        }
    }
}
