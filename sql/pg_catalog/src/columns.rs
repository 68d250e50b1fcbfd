//! Columns: `pg_attribute`, `pg_attrdef` and comments.

use std::ops::Range;

use catalog::{
    ColumnDescriptor, ColumnId, CommentDescriptor, Descriptor, Identity, IndexColumn, IndexDescriptor, IndexMethod,
    RelationAccess, TableDescriptor, attribute_names, partition::Inheritance,
};
use catalog_store::is_shared_class;
use functions::builtin;
use plan::system_catalog::virtual_tables;
use types::{Datum, Oid, SqlType};

use crate::{
    Rows, Source,
    classes::{tables, texts, visible_indexes},
    code, name, oid,
    roles::acl,
    sharding_hints::ShardingHints,
    user_types::collation_of,
};

/// `pg_class` as `pg_description.classoid` names it.
const CLASS_OF_CLASSES: Oid = Oid(1259);

/// What an attribute is besides its name and type.
#[derive(Default)]
struct Attribute {
    not_null: bool,
    has_default: bool,
    identity: Option<char>,
    generated: bool,
    inheritance: Inheritance,
}

fn add(rows: &mut Rows, relation: Oid, number: u16, attname: &str, sql_type: SqlType, attribute: &Attribute) {
    let Some(facts) = functions::builtin::user_types::facts_of(sql_type) else { return };
    rows.add([
        ("attrelid", oid(relation)),
        ("atttypid", oid(sql_type.declared())),
        ("attstattarget", Datum::Int4(-1)),
        ("attlen", Datum::Int2(facts.length)),
        ("attnum", Datum::Int2(number.cast_signed())),
        ("attndims", Datum::Int4(i32::from(sql_type.oid.element_type().is_some()))),
        ("attcacheoff", Datum::Int4(-1)),
        // A domain keeps its length to itself.
        ("atttypmod", Datum::Int4(if sql_type.domain == Oid::INVALID { sql_type.modifier } else { -1 })),
        ("attbyval", Datum::Bool(facts.by_value)),
        ("attalign", code(facts.alignment)),
        ("attstorage", code(facts.storage)),
        ("attcompression", Datum::Char(0)),
        ("attnotnull", Datum::Bool(attribute.not_null)),
        ("atthasdef", Datum::Bool(attribute.has_default)),
        ("attidentity", attribute.identity.map_or(Datum::Char(0), code)),
        ("attgenerated", if attribute.generated { code('s') } else { Datum::Char(0) }),
        ("attislocal", Datum::Bool(!attribute.inheritance.only)),
        ("attinhcount", Datum::Int4(attribute.inheritance.parents.into())),
        ("attcollation", oid(facts.collation)),
    ]);
    rows.work_out("attname", || name(attname));
}

/// The system columns, which have negative numbers. They are alike in all tables, so those of the `first` are copied.
fn add_system_columns(source: &Source<'_>, relation: Oid, first: &mut Option<Range<usize>>, rows: &mut Rows) {
    if let Some(first) = first {
        return first.clone().for_each(|position| rows.add_like(position, [("attrelid", oid(relation))]));
    }
    let start = rows.len();
    let columns = [
        ("ctid", Oid::TID),
        ("xmin", Oid::XID),
        ("cmin", Oid::CID),
        ("xmax", Oid::XID),
        ("cmax", Oid::CID),
        ("tableoid", Oid::OID),
    ];
    for ((column, of), number) in columns.into_iter().zip(1_u16..) {
        add(
            rows,
            relation,
            number.wrapping_neg(),
            column,
            SqlType::new(of),
            &Attribute { not_null: true, ..Attribute::default() },
        );
        if !source.eval.presents_18() {
            rows.set([("attstattarget", Datum::Int4(0))]);
        }
    }
    *first = Some(start..rows.len());
}

fn attribute(column: &ColumnDescriptor) -> Attribute {
    Attribute {
        not_null: column.not_null,
        has_default: default_of(column).is_some(),
        identity: column.identity.as_ref().map(|identity| match identity {
            Identity::Always => 'a',
            Identity::ByDefault => 'd',
        }),
        generated: column.generated.is_some(),
        inheritance: column.inheritance,
    }
}

/// Expression of a default or generated column; an identity column has none.
pub(crate) fn default_of(column: &ColumnDescriptor) -> Option<&str> {
    if column.identity.is_some() {
        return None;
    }
    column.generated.as_deref().or(column.default.as_deref())
}

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    let (hints, mut system_columns) = (ShardingHints::for_dump(source), None);
    for object in source.objects() {
        match object {
            Descriptor::Table(table) => {
                fill_table(source, table, hints.as_ref(), rows);
                if source.focus.covers_attributes(..0) {
                    add_system_columns(source, table.oid, &mut system_columns, rows);
                }
                fill_indexes(source, table, rows);
            }
            Descriptor::View(view) => {
                for ((column, sql_type), number) in view.columns.iter().zip(1..) {
                    let has_default = view.defaults.iter().any(|(column, _)| column.0 == number);
                    add(rows, view.oid, number, column, *sql_type, &Attribute { has_default, ..Attribute::default() });
                    rows.set([("attacl", column_acl(source, &view.access, number))]);
                    let collation = source.catalog.column_collation(view.oid, ColumnId(number));
                    let collation = collation.map(|collation| source.catalog.collation_oid(collation));
                    if let Some(collation) = collation.or_else(|| collation_of(source, *sql_type)) {
                        rows.set([("attcollation", oid(collation))]);
                    }
                }
            }
            Descriptor::Sequence(sequence) => {
                let columns = [("last_value", Oid::INT8), ("log_cnt", Oid::INT8), ("is_called", Oid::BOOL)];
                for ((column, oid), number) in columns.into_iter().zip(1..) {
                    let not_null = Attribute { not_null: true, ..Attribute::default() };
                    add(rows, sequence.oid, number, column, SqlType::new(oid), &not_null);
                }
            }
            Descriptor::Type(found) => {
                for attribute in found.attributes() {
                    let (number, sql_type) = (attribute.id.0, attribute.sql_type);
                    add(rows, found.oid, number, &attribute.name, sql_type, &Attribute::default());
                }
            }
            // Nothing else has columns.
            _ => {}
        }
    }
    for table in virtual_tables(source.eval.format.version).filter(|table| source.focus.covers(table.oid, table.name)) {
        for (column, number) in table.columns.iter().zip(1..) {
            let plain = Attribute { not_null: column.not_null, ..Attribute::default() };
            add(rows, table.oid, number, column.name, column.sql_type, &plain);
        }
    }
}

fn column_acl(source: &Source<'_>, access: &RelationAccess, column: u16) -> Datum {
    acl(source, access.columns.iter().find(|(known, _)| *known == column).map(|(_, acl)| acl))
}

fn fill_table(source: &Source<'_>, table: &TableDescriptor, mut hints: Option<&ShardingHints>, rows: &mut Rows) {
    for column in &table.columns {
        let (number, hints) = (i32::from(column.id.0), hints.take());
        if !source.focus.covers_attributes(number..=number) {
            continue;
        }
        add(rows, table.oid, column.id.0, &column.name, column.sql_type, &attribute(column));
        let tuning = &column.tuning;
        if tuning.is_virtual && column.generated.is_some() && source.eval.presents_18() {
            rows.set([("attgenerated", code('v'))]);
        }
        if let Some(target) = tuning.statistics {
            rows.set([("attstattarget", Datum::Int4(target.into()))]);
        }
        if let Some(storage) = tuning.storage {
            rows.set([("attstorage", code(storage))]);
        }
        if let Some(method) = tuning.compression {
            rows.set([("attcompression", code(method))]);
        }
        let collation = tuning.collation.as_ref().map(|collation| source.catalog.collation_oid(collation));
        if let Some(collation) = collation.or_else(|| collation_of(source, column.sql_type)) {
            rows.set([("attcollation", oid(collation))]);
        }
        let mut options = tuning.options.clone();
        if let Some(hints) = hints {
            hints.append(table, &mut options);
        }
        rows.set([("atthasmissing", Datum::Bool(column.missing.is_some())), ("attoptions", texts(&options))]);
        rows.work_out("attmissingval", || texts(column.missing.as_slice()));
        rows.set([("attacl", column_acl(source, &table.access, column.id.0))]);
    }
    fill_dropped(table, rows);
}

fn fill_indexes(source: &Source<'_>, table: &TableDescriptor, rows: &mut Rows) {
    for index in visible_indexes(table).filter(|index| source.focus.covers(index.oid, &index.name)) {
        let keys = index.columns.iter().map(|key| key.sql_type(table).map(|of| entry_type(index, key, of)));
        let included = index.include.iter().map(|id| table.column(*id).map(|column| column.sql_type));
        for ((name, sql_type), number) in attribute_names(table, index).iter().zip(keys.chain(included)).zip(1..) {
            if let Some(sql_type) = sql_type {
                add(rows, index.oid, number, name, sql_type, &Attribute::default());
                if let Some(key) = index
                    .columns
                    .get(usize::from(number) - 1)
                    .filter(|_| types::collation::of_type(sql_type.oid).is_some())
                {
                    rows.work_out("attcollation", || crate::indexes::collation(source, table, key, sql_type.oid));
                }
                if let Some((_, target)) = index.statistics.iter().find(|(column, _)| *column == number) {
                    rows.set([("attstattarget", Datum::Int4((*target).into()))]);
                }
            }
        }
    }
}

/// Columns that are gone keep their numbers, and whoever counts columns expects rows for them.
fn fill_dropped(table: &TableDescriptor, rows: &mut Rows) {
    for number in (1..table.next_column).filter(|number| table.column(ColumnId(*number)).is_none()) {
        rows.add([
            ("attrelid", oid(table.oid)),
            ("attname", name(&ColumnId(number).dropped_name())),
            ("attnum", Datum::Int2(number.cast_signed())),
            ("attcacheoff", Datum::Int4(-1)),
            ("atttypmod", Datum::Int4(-1)),
            ("attalign", code('i')),
            ("attstorage", code('p')),
            ("attisdropped", Datum::Bool(true)),
            ("attislocal", Datum::Bool(true)),
        ]);
    }
}

/// What an index holds of a key: elements of an array, a hash, or the key itself.
fn entry_type(index: &IndexDescriptor, key: &IndexColumn, of: SqlType) -> SqlType {
    if index.method == IndexMethod::Hash {
        return SqlType::new(Oid::INT4);
    }
    let class = match &key.operator_class {
        Some(name) => builtin::operator_class_named(index.method, name),
        None => builtin::default_operator_class(index.method, of.oid),
    };
    match class.map_or(Oid::INVALID, |class| class.key) {
        Oid::INVALID => of,
        Oid::ANYELEMENT => of.element().unwrap_or(of),
        kept if kept == of.oid => of,
        kept => SqlType::new(kept),
    }
}

pub(crate) fn fill_defaults(source: &Source<'_>, rows: &mut Rows) {
    for table in tables(source) {
        for column in &table.columns {
            let Some(text) = default_of(column) else { continue };
            rows.add([
                ("oid", oid(functions::default_oid(table.oid, column.id.0))),
                ("adrelid", oid(table.oid)),
                ("adnum", Datum::Int2(column.id.0.cast_signed())),
            ]);
            rows.work_out("adbin", || source.value(table, column, text));
        }
    }
    for object in source.objects() {
        let Descriptor::View(view) = object else { continue };
        for (column, text) in &view.defaults {
            rows.add([
                ("oid", oid(functions::default_oid(view.oid, column.0))),
                ("adrelid", oid(view.oid)),
                ("adnum", Datum::Int2(column.0.cast_signed())),
                ("adbin", Datum::text(text.as_str())),
            ]);
        }
    }
}

pub(crate) fn fill_comments(source: &Source<'_>, rows: &mut Rows) {
    for (class, object, text) in builtin::descriptions().filter(|(_, object, _)| source.focus.covers(*object, "")) {
        if source.catalog.comment(class, object, 0).is_none() {
            rows.add([("objoid", oid(object)), ("classoid", oid(class)), ("description", Datum::text(text))]);
        }
    }
    for table in tables(source) {
        let own = table.comment.iter().map(|comment| (0, comment));
        let columns =
            table.columns.iter().filter_map(|column| Some((i32::from(column.id.0), column.comment.as_ref()?)));
        for (number, comment) in own.chain(columns) {
            rows.add([
                ("objoid", oid(table.oid)),
                ("classoid", oid(CLASS_OF_CLASSES)),
                ("objsubid", Datum::Int4(number)),
                ("description", Datum::text(comment.as_str())),
            ]);
        }
    }
    for comment in comments(source).filter(|comment| !is_shared_class(comment.class)) {
        rows.add([
            ("objoid", oid(comment.object)),
            ("classoid", oid(comment.class)),
            ("objsubid", Datum::Int4(comment.column)),
            ("description", Datum::text(comment.text.as_str())),
        ]);
    }
}

/// Comments on what all databases share.
pub(crate) fn fill_shared_comments(source: &Source<'_>, rows: &mut Rows) {
    for comment in comments(source).filter(|comment| is_shared_class(comment.class)) {
        rows.add([
            ("objoid", oid(comment.object)),
            ("classoid", oid(comment.class)),
            ("description", Datum::text(comment.text.as_str())),
        ]);
    }
}

fn comments<'a>(source: &'a Source<'_>) -> impl Iterator<Item = &'a CommentDescriptor> {
    source.objects().filter_map(|object| match object {
        Descriptor::Comment(comment) => Some(&**comment),
        _ => None,
    })
}
