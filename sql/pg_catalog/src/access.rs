//! Databases, schemas and other things around relations.

use catalog::{
    Descriptor, IndexMethod,
    rights::{Acl, SystemObject, listed_schema_name},
};
use types::{Datum, Oid};

use crate::{Rows, Source, code, name, oid, roles::acl};

pub(crate) fn namespaces(source: &Source<'_>, rows: &mut Rows) {
    for object in source.catalog.objects() {
        if let Descriptor::Schema(schema) = object {
            rows.add([
                ("oid", oid(schema.oid)),
                ("nspname", name(listed_schema_name(&schema.name))),
                ("nspowner", oid(schema.owner)),
                ("nspacl", acl(source, schema.acl.as_ref())),
            ]);
        }
    }
}

pub(crate) fn databases(source: &Source<'_>, rows: &mut Rows) {
    let all = source.catalog.objects().filter_map(|object| match object {
        Descriptor::Database(database) => Some(database),
        _ => None,
    });
    // The one that a new PostgreSQL shows first stands first: clients take the first row for it.
    let (first, others): (Vec<_>, Vec<_>) = all.partition(|database| database.oid == catalog_store::POSTGRES_DATABASE);
    let has_login_trigger =
        source.catalog.event_triggers().iter().any(|(trigger, _)| trigger.event == catalog::DdlEvent::Login);
    for database in first.into_iter().chain(others) {
        rows.add([
            ("oid", oid(database.oid)),
            ("datname", name(&database.name)),
            ("datdba", oid(database.owner)),
            ("encoding", Datum::Int4(6)),
            ("datlocprovider", code(if database.icu_locale.is_some() { 'i' } else { 'c' })),
            ("daticulocale", database.icu_locale.as_deref().map_or(Datum::Null, Datum::text)),
            ("datlocale", database.icu_locale.as_deref().map_or(Datum::Null, Datum::text)),
            ("datcollversion", crate::collations::version(database.collator())),
            ("datistemplate", Datum::Bool(database.is_template())),
            ("datallowconn", Datum::Bool(database.allows_connections())),
            ("dathasloginevt", Datum::Bool(database.oid == source.database && has_login_trigger)),
            ("datconnlimit", Datum::Int4(crate::roles::connection_limit(database.connection_limit))),
            ("dattablespace", Datum::Oid(1663)),
            ("datcollate", Datum::text(database.collate.as_deref().unwrap_or("C.UTF-8"))),
            ("datctype", Datum::text(database.ctype.as_deref().unwrap_or("C.UTF-8"))),
            ("datacl", acl(source, database.acl.as_ref())),
        ]);
    }
}

pub(crate) fn methods(source: &Source<'_>, rows: &mut Rows) {
    let added = IndexMethod::OF_EXTENSIONS.into_iter().filter(|(_, of)| source.catalog.extension(of).is_some());
    let added = added.map(|(method, _)| (method.oid().0, method.name(), 0, 'i'));
    let all = [
        (2, "heap", 3, 't'),
        (403, "btree", 330, 'i'),
        (405, "hash", 331, 'i'),
        (783, "gist", 332, 'i'),
        (2742, "gin", 333, 'i'),
        (3580, "brin", 335, 'i'),
        (4000, "spgist", 334, 'i'),
    ];
    for (number, method, handler, kind) in all.into_iter().chain(added) {
        rows.add([
            ("oid", Datum::Oid(number)),
            ("amname", name(method)),
            ("amhandler", Datum::Oid(handler)),
            ("amtype", code(kind)),
        ]);
    }
}

pub(crate) fn tablespaces(rows: &mut Rows) {
    for (number, space) in [(1663, "pg_default"), (1664, "pg_global")] {
        let owner = oid(catalog_store::BOOTSTRAP_ROLE);
        rows.add([("oid", Datum::Oid(number)), ("spcname", name(space)), ("spcowner", owner)]);
    }
}

pub(crate) fn languages(source: &Source<'_>, rows: &mut Rows) {
    for (number, language, trusted) in
        [(12, "internal", false), (13, "c", false), (14, "sql", true), (13563, "plpgsql", true)]
    {
        rows.add([
            ("oid", Datum::Oid(number)),
            ("lanname", name(language)),
            ("lanowner", oid(catalog_store::BOOTSTRAP_ROLE)),
            ("lanpltrusted", Datum::Bool(trusted)),
            ("lanacl", acl(source, Acl::changed_of_system(source.catalog, SystemObject::Language(Oid(number))))),
        ]);
        if language == "plpgsql" {
            let functions = [("lanplcallfoid", 13_560), ("laninline", 13_561), ("lanvalidator", 13_562)];
            rows.set(functions.map(|(column, function)| (column, Datum::Oid(function))));
            rows.set([("lanispl", Datum::Bool(true))]);
        }
    }
}
