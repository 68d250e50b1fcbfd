//! Extensions: `pg_extension`, what belongs to one in `pg_depend`, and `pg_init_privs`.
//!
//! PL/pgSQL is there from the start. What only this server has counts as a part of it, too: `pg_dump` leaves members of an
//! extension out, and so a dump has nothing in it that another server could not make.

use catalog::{
    Descriptor, ExtensionDescriptor,
    check_functions::{AMCHECK, amcheck_acl},
    rights::{Acl, SystemObject},
};
use catalog_store::is_system_schema;
use functions::{EXTENSIONS, Extension, extension_named};
use plan::system_catalog::virtual_tables;
use types::{Datum, Oid};

use crate::{Rows, Source, code, name, oid, own_routines::PLPGSQL, roles::acl};

/// Its OID.
const EXTENSION: Oid = functions::PLPGSQL_EXTENSION;

/// Catalogs as `classid` names them.
const CLASSES: u32 = 1259;
const FUNCTIONS: u32 = 1255;
const LANGUAGES: u32 = 2612;
const SCHEMAS: u32 = 2615;
const EXTENSION_CLASS: u32 = 3079;
const TYPES: u32 = 1247;

/// `pg_extension`
pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    rows.add([
        ("oid", oid(EXTENSION)),
        ("extname", name("plpgsql")),
        ("extowner", oid(catalog_store::BOOTSTRAP_ROLE)),
        ("extnamespace", oid(catalog_store::PG_CATALOG)),
        ("extversion", Datum::text("1.0")),
    ]);
    for (schema, extension, known) in created(source) {
        rows.add([
            ("oid", oid(extension.oid)),
            ("extname", name(known.name)),
            ("extowner", oid(extension.owner)),
            ("extnamespace", oid(schema)),
            ("extrelocatable", Datum::Bool(true)),
            ("extversion", Datum::text(known.version)),
        ]);
    }
}

/// The extensions that the database has, with their schemas.
fn created<'s>(source: &Source<'s>) -> impl Iterator<Item = (Oid, &'s ExtensionDescriptor, &'static Extension)> {
    let all = source.catalog.extended_schemas();
    let all = all.flat_map(|schema| schema.extensions.iter().map(move |extension| (schema.oid, extension)));
    all.filter_map(|(schema, extension)| Some((schema, extension, extension_named(&extension.name)?)))
}

/// `pg_available_extensions`
pub(crate) fn available(source: &Source<'_>, rows: &mut Rows) {
    rows.add([
        ("name", name("plpgsql")),
        ("default_version", Datum::text("1.0")),
        ("installed_version", Datum::text("1.0")),
        ("comment", Datum::text("PL/pgSQL procedural language")),
    ]);
    for known in &EXTENSIONS {
        let installed = source.catalog.extension(known.name).map(|_| Datum::text(known.version));
        rows.add([
            ("name", name(known.name)),
            ("default_version", Datum::text(known.version)),
            ("installed_version", installed.unwrap_or(Datum::Null)),
            ("comment", Datum::text(known.comment)),
        ]);
    }
}

/// `pg_available_extension_versions`
pub(crate) fn available_versions(source: &Source<'_>, rows: &mut Rows) {
    rows.add([
        ("name", name("plpgsql")),
        ("version", Datum::text("1.0")),
        ("installed", Datum::Bool(true)),
        ("superuser", Datum::Bool(true)),
        ("trusted", Datum::Bool(true)),
        ("relocatable", Datum::Bool(false)),
        ("schema", name("pg_catalog")),
        ("comment", Datum::text("PL/pgSQL procedural language")),
    ]);
    for known in &EXTENSIONS {
        rows.add([
            ("name", name(known.name)),
            ("version", Datum::text(known.version)),
            ("installed", Datum::Bool(source.catalog.extension(known.name).is_some())),
            ("superuser", Datum::Bool(true)),
            // CREATE on the database is enough for the others.
            ("trusted", Datum::Bool(known.name != AMCHECK)),
            ("relocatable", Datum::Bool(true)),
            ("requires", known.requires.map_or(Datum::Null, |other| crate::array(Oid::NAME, 1, vec![name(other)]))),
            ("comment", Datum::text(known.comment)),
        ]);
    }
}

/// Its members, in `pg_depend`.
pub(crate) fn members(source: &Source<'_>, rows: &mut Rows) {
    for (schema, extension, known) in created(source) {
        let functions = known.routines_in(source.catalog, schema).into_iter();
        let types = known.types_in(source.catalog, schema).into_iter().map(|(_, member)| (TYPES, member));
        let compiled = functions::members::all().filter(|member| member.extension == known.name);
        let compiled = compiled.map(|member| (FUNCTIONS, member.function.oid));
        for (class, member) in types.chain(compiled).chain(functions.map(|function| (FUNCTIONS, function.oid))) {
            rows.add([
                ("classid", Datum::Oid(class)),
                ("objid", oid(member)),
                ("refclassid", Datum::Oid(EXTENSION_CLASS)),
                ("refobjid", oid(extension.oid)),
                ("deptype", code('e')),
            ]);
        }
    }
    let own = virtual_tables(source.eval.format.version)
        .filter(|table| table.schema == "sharddb")
        .map(|table| (CLASSES, table.oid));
    for (class, object) in [(LANGUAGES, PLPGSQL), (SCHEMAS, catalog_store::SHARDDB_SCHEMA)].into_iter().chain(own) {
        rows.add([
            ("classid", Datum::Oid(class)),
            ("objid", oid(object)),
            ("refclassid", Datum::Oid(EXTENSION_CLASS)),
            ("refobjid", oid(EXTENSION)),
            ("deptype", code('e')),
        ]);
    }
}

/// `pg_init_privs`: privileges that are there from the start, which dumps do not repeat.
pub(crate) fn initial_privileges(source: &Source<'_>, rows: &mut Rows) {
    let mut add = |class: u32, object: Oid, privileges: Datum| {
        rows.add([
            ("objoid", oid(object)),
            ("classoid", Datum::Oid(class)),
            ("privtype", code('i')),
            ("initprivs", privileges),
        ]);
    };
    for table in virtual_tables(source.eval.format.version) {
        let first = SystemObject::Relation(table.oid).first_acl(table.name);
        add(CLASSES, table.oid, acl(source, Some(&first)));
    }
    for (function, first) in Acl::first_of_functions() {
        add(FUNCTIONS, function, acl(source, Some(&first)));
    }
    for object in source.catalog.objects() {
        if let Descriptor::Schema(schema) = object
            && is_system_schema(schema.oid)
        {
            add(SCHEMAS, schema.oid, acl(source, schema.acl.as_ref()));
        }
    }
    for function in created(source).flat_map(|(.., known)| source.catalog.amcheck_members(known.name)) {
        rows.add([
            ("objoid", oid(function.oid)),
            ("classoid", Datum::Oid(FUNCTIONS)),
            ("privtype", code('e')),
            ("initprivs", acl(source, Some(&amcheck_acl(function.owner)))),
        ]);
    }
}
