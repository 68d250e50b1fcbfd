//! Relations: `pg_class`.

use catalog::{
    CheckOption, ConstraintKind, Descriptor, IndexDescriptor, TableDescriptor, TypeKind, ViewDescriptor,
    rights::{Acl, SystemObject},
    temporary::TEMP_SCHEMA_PREFIX,
    tuning::ReplicaIdentity,
};
use plan::system_catalog::{VirtualTable, virtual_tables};
use types::{Datum, Oid};

use crate::{Rows, Source, array, code, name, oid, roles::acl};

/// `heap` in `pg_am`.
const HEAP: Oid = Oid(2);

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    for object in source.objects() {
        match object {
            Descriptor::Table(table) => add_table(source, table, persistence(source, table.schema), rows),
            Descriptor::View(view) => {
                let kind = ('v', persistence(source, view.schema));
                add(rows, (view.oid, &view.name, view.schema, view.owner), kind, view.columns.len(), Oid::INVALID);
                let lists = ("relacl", acl(source, view.access.acl.as_ref()));
                rows.set([
                    ("reloptions", options(&view_options(view))),
                    lists,
                    ("relhastriggers", Datum::Bool(!view.triggers.is_empty())),
                ]);
            }
            Descriptor::Sequence(sequence) => {
                let names = (sequence.oid, sequence.name.as_str(), sequence.schema, sequence.owner);
                let owner = sequence.owned_by.and_then(|(table, _)| source.catalog.table(table));
                let unlogged = sequence.unlogged.or(owner.map(|table| table.tuning.unlogged)) == Some(true);
                let persistence = if unlogged { code('u') } else { persistence(source, sequence.schema) };
                add(rows, names, ('S', persistence), 3, Oid::INVALID);
                rows.set([
                    ("relacl", acl(source, sequence.acl.as_ref())),
                    ("relpages", Datum::Int4(1)),
                    ("reltuples", Datum::Float4(1.0)),
                ]);
            }
            Descriptor::Type(found) if matches!(found.kind, TypeKind::Composite { .. }) => {
                let names = (found.oid, found.name.as_str(), found.schema, found.owner);
                add(rows, names, ('c', code('p')), found.attributes_ever(), Oid::INVALID);
                rows.set([("relfilenode", Datum::Oid(0))]);
            }
            // Nothing else is a relation.
            _ => {}
        }
    }
    for table in virtual_tables(source.eval.format.version).filter(|table| source.focus.covers(table.oid, table.name)) {
        let kind = if table.is_view() { 'v' } else { 'r' };
        let names = (table.oid, table.name, system_schema(table.schema), catalog_store::BOOTSTRAP_ROLE);
        add(rows, names, (kind, code('p')), table.columns.len(), if kind == 'r' { HEAP } else { Oid::INVALID });
        rows.set([("relacl", acl(source, Some(&system_acl(source, table))))]);
    }
}

/// Who may use a table of the system.
pub(crate) fn system_acl(source: &Source<'_>, table: &VirtualTable) -> Acl {
    Acl::of_system(source.catalog, SystemObject::Relation(table.oid), table.name)
}

type Names<'n> = (Oid, &'n str, Oid, Oid);

fn add(
    rows: &mut Rows,
    (relation, relname, schema, owner): Names<'_>,
    (kind, persistence): (char, Datum),
    columns: usize,
    method: Oid,
) {
    rows.add([
        ("oid", oid(relation)),
        ("relname", name(relname)),
        ("relnamespace", oid(schema)),
        ("reltype", oid(row_type(relation, kind))),
        ("relowner", oid(owner)),
        ("relam", oid(method)),
        ("relfilenode", oid(if kind == 'v' { Oid::INVALID } else { relation })),
        ("reltuples", Datum::Float4(-1.0)),
        ("relpersistence", persistence),
        ("relkind", code(kind)),
        ("relnatts", Datum::Int2(i16::try_from(columns).unwrap_or(i16::MAX))),
        ("relispopulated", Datum::Bool(true)),
        ("relreplident", code(if kind == 'r' { 'd' } else { 'n' })),
        ("relhasrules", Datum::Bool(kind == 'v')),
    ]);
}

/// The type of a relation's rows; a sequence has none.
fn row_type(relation: Oid, kind: char) -> Oid {
    relation.row_type().filter(|_| kind != 'S').unwrap_or_default()
}

/// The OID of the schema of a system table.
pub(crate) fn system_schema(name: &str) -> Oid {
    match name {
        "pg_catalog" => catalog_store::PG_CATALOG,
        "information_schema" => catalog_store::INFORMATION_SCHEMA,
        _ => catalog_store::SHARDDB_SCHEMA,
    }
}

/// `t` for what is in a session's schema of temporary relations.
fn persistence(source: &Source<'_>, schema: Oid) -> Datum {
    let name = source.catalog.schema_name(schema).unwrap_or_default();
    code(if name.starts_with(TEMP_SCHEMA_PREFIX) { 't' } else { 'p' })
}

/// As of the last ANALYZE or VACUUM; of a partitioned table, those of its partitions that had one.
fn counted_rows(source: &Source<'_>, table: &TableDescriptor) -> Option<f32> {
    if !table.family.is_partitioned() {
        return table.statistics.as_ref().map(|statistics| statistics.rows as f32);
    }
    let partitions = table.family.children.iter().filter_map(|child| source.catalog.table(*child));
    partitions.filter_map(|partition| counted_rows(source, partition)).reduce(|sum, rows| sum + rows)
}

fn add_table(source: &Source<'_>, table: &TableDescriptor, persistence: Datum, rows: &mut Rows) {
    let persistence = if table.tuning.unlogged { code('u') } else { persistence };
    let family = &table.family;
    let partitioned = family.is_partitioned();
    let checks = table.constraints.iter().filter(|found| matches!(found.kind, ConstraintKind::Check { .. })).count();
    let has_indexes = table.indexes.len() > 1 || !table.has_hidden_row_id();
    // PostgreSQL shows the others with the TOAST table.
    let own_options =
        Vec::from_iter(table.tuning.options.iter().filter(|option| !option.starts_with("toast.")).cloned());
    let tuples = counted_rows(source, table).unwrap_or(-1.0);
    let pages =
        table.statistics.as_ref().map_or(0, |statistics| i32::try_from(statistics.bytes / 8192 + 1).unwrap_or(0));
    rows.add([
        ("oid", oid(table.oid)),
        ("relname", name(&table.name)),
        ("relnamespace", oid(table.schema)),
        ("reltype", oid(row_type(table.oid, 'r'))),
        ("relowner", oid(table.owner)),
        ("relam", oid(if partitioned { Oid::INVALID } else { HEAP })),
        ("relfilenode", oid(table.file().unwrap_or_default())),
        ("relpages", Datum::Int4(pages)),
        ("reltuples", Datum::Float4(tuples)),
        ("relhasindex", Datum::Bool(has_indexes)),
        ("relpersistence", persistence.clone()),
        ("relkind", code(table_kind(table))),
        ("relnatts", Datum::Int2(i16::try_from(table.next_column - 1).unwrap_or(i16::MAX))),
        ("relchecks", Datum::Int2(i16::try_from(checks).unwrap_or(i16::MAX))),
        ("relhasrules", Datum::Bool(table.materialized.is_some() || !table.rules.is_empty())),
        ("relhastriggers", Datum::Bool(has_triggers(table))),
        ("relhassubclass", Datum::Bool(!family.children.is_empty())),
        ("relispopulated", Datum::Bool(table.is_populated())),
        ("relreplident", code(replica_identity(table))),
        ("relispartition", Datum::Bool(family.is_partition())),
        ("reloftype", oid(family.of_type.unwrap_or(Oid::INVALID))),
        ("reloptions", texts(&own_options)),
        ("relpartbound", crate::families::bound(source, table)),
        ("relrowsecurity", Datum::Bool(table.access.rows.enabled)),
        ("relforcerowsecurity", Datum::Bool(table.access.rows.forced)),
        ("relacl", acl(source, table.access.acl.as_ref())),
    ]);
    for index in visible_indexes(table) {
        rows.add([
            ("oid", oid(index.oid)),
            ("relname", name(&index.name)),
            ("relnamespace", oid(table.schema)),
            ("relowner", oid(table.owner)),
            ("relam", oid(index.method.oid())),
            ("relfilenode", oid(table.file().map_or(Oid::INVALID, |_| index.file()))),
            ("relpersistence", persistence.clone()),
            ("relkind", code(if partitioned { 'I' } else { 'i' })),
            ("relhassubclass", Datum::Bool(partitioned && !family.children.is_empty())),
            ("relispartition", Datum::Bool(index.parent.is_some())),
            ("relnatts", Datum::Int2(i16::try_from(index.columns.len() + index.include.len()).unwrap_or(i16::MAX))),
            ("relispopulated", Datum::Bool(true)),
            ("relreplident", code('n')),
            ("reloptions", options(&index.options)),
        ]);
    }
}

fn replica_identity(table: &TableDescriptor) -> char {
    match table.tuning.replica_identity {
        ReplicaIdentity::Default => 'd',
        ReplicaIdentity::Nothing => 'n',
        ReplicaIdentity::Full => 'f',
        ReplicaIdentity::Index(_) => 'i',
    }
}

/// As what `pg_class` knows a table.
fn table_kind(table: &TableDescriptor) -> char {
    match () {
        () if table.materialized.is_some() => 'm',
        () if table.family.is_partitioned() => 'p',
        () => 'r',
    }
}

/// An array of text; NULL if there is none.
pub(crate) fn texts(values: &[String]) -> Datum {
    if values.is_empty() {
        return Datum::Null;
    }
    array(Oid::TEXT, 1, values.iter().map(|value| Datum::text(value.as_str())).collect())
}

/// `reloptions`: NULL when there are none.
fn options(options: &[(String, String)]) -> Datum {
    texts(&options.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>())
}

fn view_options(view: &ViewDescriptor) -> Vec<(String, String)> {
    let named = |name: &str, value: Option<String>| value.map(|value| (name.to_owned(), value));
    let check = view.check_option.map(|option| match option {
        CheckOption::Local => "local".to_owned(),
        CheckOption::Cascaded => "cascaded".to_owned(),
    });
    let all = [
        named("security_barrier", view.security_barrier.map(|on| on.to_string())),
        named("security_invoker", view.security_invoker.map(|on| on.to_string())),
        named("check_option", check),
    ];
    let mut given: Vec<(String, String)> = all.into_iter().flatten().collect();
    given.sort_by_key(|(name, _)| view.option_order.iter().position(|known| known == name));
    given
}
/// Whether PostgreSQL would have triggers for foreign keys: psql looks for keys only where there are some.
pub(crate) fn has_triggers(table: &TableDescriptor) -> bool {
    let foreign = table
        .constraints
        .iter()
        .any(|found| matches!(found.kind, ConstraintKind::ForeignKey { .. }) && !found.not_enforced);
    foreign || !table.referenced_by.is_empty() || !table.triggers.is_empty()
}

/// Indexes that PostgreSQL would have too: not the hidden row id.
pub(crate) fn visible_indexes(table: &TableDescriptor) -> impl Iterator<Item = &IndexDescriptor> {
    table.indexes.iter().filter(|index| !index.columns.is_empty())
}

/// Every table with its indexes.
pub(crate) fn tables<'a>(source: &'a Source<'_>) -> impl Iterator<Item = &'a TableDescriptor> {
    source.objects().filter_map(|object| match object {
        Descriptor::Table(table) => Some(&**table),
        _ => None,
    })
}
