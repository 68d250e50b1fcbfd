//! Tables, views and their columns.

use access::bind;
use catalog::{
    CheckOption, ColumnDescriptor, Descriptor, Identity, SequenceDescriptor, TableDescriptor, TriggerDescriptor,
    TriggerEvent, TriggerTiming, temporary::TEMP_SCHEMA_PREFIX,
};
use functions::{
    builtin,
    type_sizes::{character_size, moment_size, numeric_size},
    updatable_columns, updatable_events,
};
use plan::system_catalog::{VirtualTable, virtual_tables};
use types::{Datum, Oid, SqlType};

use super::{data_type, database, udt_name, udt_schema, user_types, yes_no};
use crate::{
    Rows, Source,
    classes::tables as all_tables,
    columns::default_of,
    name,
    objects::{schema_name, view_text},
};

/// Bits of INSERT, and of UPDATE and DELETE, in what can be done to a relation.
const INSERT: i32 = 1 << 3;
const CHANGE: i32 = (1 << 2) | (1 << 4);

/// Tools take whatever is outside of PostgreSQL's two schemas for the user's, so the schema `sharddb` is left out.
fn listed_system_tables(source: &Source<'_>) -> Vec<&'static VirtualTable> {
    virtual_tables(source.eval.format.version)
        .filter(|table| table.schema != "sharddb" && source.focus.covers(table.oid, table.name))
        .collect()
}

pub(super) fn tables(source: &Source<'_>, rows: &mut Rows) {
    let mut add = |schema: Datum, relation: &str, kind: &str, writable: bool, of_type: Option<Oid>| {
        rows.add([
            ("table_catalog", database(source)),
            ("table_schema", schema),
            ("table_name", name(relation)),
            ("table_type", Datum::text(kind)),
            ("is_insertable_into", yes_no(writable)),
            ("is_typed", yes_no(of_type.is_some())),
        ]);
        if let Some(of) = of_type {
            rows.set([
                ("user_defined_type_catalog", database(source)),
                ("user_defined_type_schema", udt_schema(source, of)),
                ("user_defined_type_name", udt_name(source, of)),
            ]);
        }
    };
    let rights = source.rights();
    for object in source.objects().filter(|object| source.sees(&rights, object.oid())) {
        match object {
            Descriptor::Table(table) if table.materialized.is_none() => {
                let schema = source.catalog.schema_name(table.schema).unwrap_or_default();
                let temporary = schema.starts_with(TEMP_SCHEMA_PREFIX);
                let kind = if temporary { "LOCAL TEMPORARY" } else { "BASE TABLE" };
                add(name(schema), &table.name, kind, true, table.family.of_type);
            }
            Descriptor::View(view) => {
                let inserts = updatable_events(source.eval, view.oid.0, false) & INSERT != 0;
                add(schema_name(source, view.schema), &view.name, "VIEW", inserts, None);
            }
            _ => {}
        }
    }
    for table in listed_system_tables(source) {
        add(name(table.schema), table.name, if table.is_view() { "VIEW" } else { "BASE TABLE" }, false, None);
    }
}

pub(super) fn views(source: &Source<'_>, rows: &mut Rows) {
    let rights = source.rights();
    for object in source.objects().filter(|object| source.sees(&rights, object.oid())) {
        let Descriptor::View(view) = object else { continue };
        let text = if rights.owns(object) { view_text(source, view) } else { Datum::Null };
        let events = updatable_events(source.eval, view.oid.0, false);
        let replaced = |event| {
            let instead = |trigger: &TriggerDescriptor| trigger.timing == TriggerTiming::InsteadOf;
            yes_no(view.triggers.iter().any(|trigger| instead(trigger) && trigger.events.contains(&event)))
        };
        let check = match view.check_option {
            None => "NONE",
            Some(CheckOption::Local) => "LOCAL",
            Some(CheckOption::Cascaded) => "CASCADED",
        };
        rows.add([
            ("table_catalog", database(source)),
            ("table_schema", schema_name(source, view.schema)),
            ("table_name", name(&view.name)),
            ("view_definition", text),
            ("check_option", Datum::text(check)),
            ("is_updatable", yes_no(events & CHANGE == CHANGE)),
            ("is_insertable_into", yes_no(events & INSERT != 0)),
            ("is_trigger_updatable", replaced(TriggerEvent::Update)),
            ("is_trigger_deletable", replaced(TriggerEvent::Delete)),
            ("is_trigger_insertable_into", replaced(TriggerEvent::Insert)),
        ]);
    }
}

/// A column with its place.
pub(super) struct Column<'a> {
    pub(super) schema: Datum,
    pub(super) table: &'a str,
    number: i32,
    pub(super) name: &'a str,
    pub(super) sql_type: SqlType,
    not_null: bool,
    writable: bool,
    collation: Option<&'a str>,
    /// Of a table that can be written to.
    descriptor: Option<(&'a TableDescriptor, &'a ColumnDescriptor)>,
}

/// Every column of tables and views.
pub(super) fn all_columns(source: &Source<'_>, visit: &mut dyn FnMut(&Column<'_>)) {
    let rights = source.rights();
    for table in all_tables(source).filter(|table| table.materialized.is_none()) {
        for column in table.columns.iter().filter(|column| source.sees_column(&rights, table.oid, column.id.0)) {
            visit(&Column {
                schema: schema_name(source, table.schema),
                table: &table.name,
                number: i32::from(column.id.0),
                name: &column.name,
                // `refcursor` is a domain only inside of ShardDB.
                sql_type: if column.sql_type.domain == Oid::REFCURSOR {
                    SqlType::new(Oid::REFCURSOR)
                } else {
                    column.sql_type
                },
                not_null: column.not_null,
                writable: true,
                collation: source.catalog.collation_of(column),
                descriptor: Some((table, column)),
            });
        }
    }
    for object in source.objects() {
        let Descriptor::View(view) = object else { continue };
        let writable = updatable_columns(source.eval, view);
        let columns = view.columns.iter().zip(1u16..);
        for ((column, sql_type), number) in columns.filter(|(_, at)| source.sees_column(&rights, view.oid, *at)) {
            let place = schema_name(source, view.schema);
            let plain = plain_column(place, &view.name, i32::from(number), column, *sql_type);
            let collation = source.catalog.column_collation(view.oid, catalog::ColumnId(number));
            visit(&Column { writable: writable.get(usize::from(number) - 1) == Some(&true), collation, ..plain });
        }
    }
    for table in listed_system_tables(source) {
        for (column, number) in table.columns.iter().zip(1..) {
            let plain = plain_column(name(table.schema), table.name, number, column.name, column.sql_type);
            visit(&Column { not_null: column.not_null, ..plain });
        }
    }
}

fn plain_column<'a>(schema: Datum, table: &'a str, number: i32, name: &'a str, sql_type: SqlType) -> Column<'a> {
    let (not_null, writable, descriptor) = (false, false, None);
    Column { schema, table, number, name, sql_type, not_null, writable, collation: None, descriptor }
}

pub(super) fn columns(source: &Source<'_>, rows: &mut Rows) {
    all_columns(source, &mut |column| {
        let identity = column.descriptor.filter(|(_, descriptor)| descriptor.identity.is_some());
        let sequence = identity.and_then(|(table, descriptor)| {
            // It has another name than the table, by which rows may be asked for.
            source.catalog.objects().find_map(|object| match object {
                Descriptor::Sequence(sequence) if sequence.owned_by == Some((table.oid, descriptor.id)) => {
                    Some(&**sequence)
                }
                _ => None,
            })
        });
        rows.add([
            ("table_catalog", database(source)),
            ("table_schema", column.schema.clone()),
            ("table_name", name(column.table)),
            ("column_name", name(column.name)),
            ("ordinal_position", Datum::Int4(column.number)),
            ("is_nullable", yes_no(!column.not_null && !user_types::refuses_null(source, column.sql_type))),
            ("data_type", Datum::text(data_type(column.sql_type))),
            ("udt_catalog", database(source)),
            ("udt_schema", udt_schema(source, shown_type(column.sql_type))),
            ("udt_name", udt_name(source, shown_type(column.sql_type))),
            ("dtd_identifier", Datum::text(column.number.to_string())),
            ("is_self_referencing", yes_no(false)),
            ("is_updatable", yes_no(column.writable)),
        ]);
        add_domain(source, column.sql_type, rows);
        add_sizes(column.sql_type, rows);
        add_values(source, column, rows);
        add_identity(column.descriptor.map(|(_, descriptor)| descriptor), sequence, rows);
        let of_type = builtin::type_facts(column.sql_type.oid).filter(|facts| facts.collation == Oid(950));
        add_collation(source, column.collation.or(of_type.map(|_| "C")), rows);
    });
}

/// The collation of the last row.
pub(super) fn add_collation(source: &Source<'_>, collation: Option<&str>, rows: &mut Rows) {
    let Some(collation) = collation.filter(|collation| *collation != "default") else { return };
    let home = source.catalog.collation(collation).map(|(schema, _)| schema_name(source, schema));
    rows.set([
        ("collation_catalog", database(source)),
        ("collation_schema", home.unwrap_or_else(|| name("pg_catalog"))),
        ("collation_name", name(collation)),
    ]);
}

/// What a type is called where its domain has a place of its own: arrays of a domain are arrays of that.
pub(super) fn shown_type(sql_type: SqlType) -> Oid {
    if sql_type.domain.element_type().is_some() { sql_type.domain } else { sql_type.oid }
}

/// The domain of the last row.
fn add_domain(source: &Source<'_>, sql_type: SqlType, rows: &mut Rows) {
    if sql_type.domain == Oid::INVALID || sql_type.domain.element_type().is_some() {
        return;
    }
    rows.set([
        ("domain_catalog", database(source)),
        ("domain_schema", udt_schema(source, sql_type.domain)),
        ("domain_name", udt_name(source, sql_type.domain)),
    ]);
}

/// Lengths and precisions of the last row.
pub(super) fn add_sizes(sql_type: SqlType, rows: &mut Rows) {
    let (length, octets) = character_size(sql_type);
    let (precision, radix, scale) = numeric_size(sql_type);
    let (fraction, fields) = moment_size(sql_type);
    rows.set([
        ("character_maximum_length", length),
        ("character_octet_length", octets),
        ("numeric_precision", precision),
        ("numeric_precision_radix", radix),
        ("numeric_scale", scale),
        ("datetime_precision", fraction),
        ("interval_type", fields),
    ]);
}

/// Default and generation expression of the last row.
fn add_values(source: &Source<'_>, column: &Column<'_>, rows: &mut Rows) {
    let generated = column.descriptor.is_some_and(|(_, descriptor)| descriptor.generated.is_some());
    let shown = column.descriptor.and_then(|(table, descriptor)| {
        let text = default_of(descriptor)?;
        Some(source.value(table, descriptor, text))
    });
    let shown = shown.unwrap_or(Datum::Null);
    let (default, expression) = if generated { (Datum::Null, shown) } else { (shown, Datum::Null) };
    rows.set([
        ("column_default", default),
        ("is_generated", Datum::text(if generated { "ALWAYS" } else { "NEVER" })),
        ("generation_expression", expression),
    ]);
}

/// Identity of the last row.
fn add_identity(column: Option<&ColumnDescriptor>, sequence: Option<&SequenceDescriptor>, rows: &mut Rows) {
    let identity = column.and_then(|column| column.identity.as_ref());
    rows.set([
        ("is_identity", yes_no(identity.is_some())),
        (
            "identity_generation",
            identity.map_or(Datum::Null, |identity| {
                Datum::text(if *identity == Identity::Always { "ALWAYS" } else { "BY DEFAULT" })
            }),
        ),
        ("identity_cycle", yes_no(sequence.is_some_and(|sequence| sequence.cycle))),
    ]);
    let Some(sequence) = sequence else { return };
    rows.set([
        ("identity_start", Datum::text(sequence.start.to_string())),
        ("identity_increment", Datum::text(sequence.increment.to_string())),
        ("identity_maximum", Datum::text(sequence.max.to_string())),
        ("identity_minimum", Datum::text(sequence.min.to_string())),
    ]);
}

/// Element types of array columns.
pub(super) fn element_types(source: &Source<'_>, rows: &mut Rows) {
    all_columns(source, &mut |column| {
        let Some(element) = column.sql_type.element() else { return };
        // An element that is declared as a domain is one.
        let data_type = if element.domain == Oid::INVALID { data_type(element) } else { "USER-DEFINED" };

        rows.add([
            ("object_catalog", database(source)),
            ("object_schema", column.schema.clone()),
            ("object_name", name(column.table)),
            ("object_type", Datum::text("TABLE")),
            ("collection_type_identifier", Datum::text(column.number.to_string())),
            ("data_type", Datum::text(data_type)),
            ("udt_catalog", database(source)),
            ("udt_schema", udt_schema(source, element.declared())),
            ("udt_name", udt_name(source, element.declared())),
            ("dtd_identifier", Datum::text(format!("a{}", column.number))),
        ]);
    });
    user_types::element_types(source, rows);
}

/// Columns that generated ones are computed from.
pub(super) fn computed_columns(source: &Source<'_>, rows: &mut Rows) {
    for table in all_tables(source) {
        for column in &table.columns {
            let Some(text) = &column.generated else { continue };
            let Ok(value) = bind::row_expression(source.catalog, source.eval, table, text) else { continue };
            for from in plan::visit::columns_of(&value).into_iter().filter_map(|at| table.columns.get(at)) {
                rows.add([
                    ("table_catalog", database(source)),
                    ("table_schema", schema_name(source, table.schema)),
                    ("table_name", name(&table.name)),
                    ("column_name", name(&from.name)),
                    ("dependent_column", name(&column.name)),
                ]);
            }
        }
    }
}
