//! Who was granted what on routines and types, under the rules that the views of privileges have in common.

use catalog::{
    Descriptor, TypeKind,
    rights::{Acl, ObjectKind, Privileges, SystemObject},
};

use types::Oid;

use super::{
    database,
    privileges::{Shown, granted},
};
use crate::{Rows, Source, name};

/// EXECUTE on functions and procedures.
pub(super) fn routines(source: &Source<'_>, rows: &mut Rows, shown: Shown) {
    let rights = source.rights();
    let mut add = |schema: &str, (oid, routine): (Oid, &str), owner: Oid, acl: &Acl| {
        for one in granted(source, &rights, acl, owner, Privileges::EXECUTE, shown) {
            rows.add([
                ("grantor", one.grantor),
                ("grantee", one.grantee),
                ("specific_catalog", database(source)),
                ("specific_schema", name(schema)),
                ("specific_name", name(&format!("{routine}_{oid}"))),
                ("routine_catalog", database(source)),
                ("routine_schema", name(schema)),
                ("routine_name", name(routine)),
                ("privilege_type", name("EXECUTE")),
                ("is_grantable", one.grantable),
            ]);
        }
    };
    for (function, schema) in crate::routines::compiled(source) {
        let acl = Acl::of_system(source.catalog, SystemObject::Function(function.oid), function.name);
        add(
            source.catalog.schema_name(schema).unwrap_or_default(),
            (function.oid, function.name),
            catalog_store::BOOTSTRAP_ROLE,
            &acl,
        );
    }
    for object in source.catalog.objects() {
        let Descriptor::Routine(routine) = object else { continue };
        let schema = source.catalog.schema_name(routine.schema).unwrap_or_default();
        add(schema, (routine.oid, &routine.name), routine.owner, &object.effective_acl());
    }
}

/// USAGE of composite types, those of relations included.
pub(super) fn types(source: &Source<'_>, rows: &mut Rows, shown: Shown) {
    let rights = source.rights();
    for object in source.catalog.objects() {
        let is_row = match object {
            Descriptor::Type(found) => matches!(found.kind, TypeKind::Composite { .. }),
            Descriptor::Table(_) | Descriptor::View(_) => true,
            _ => false,
        };
        let (true, Some(owner), Some(schema)) = (is_row, object.owner(), object.schema()) else { continue };
        let acl = match object {
            Descriptor::Type(_) => object.effective_acl(),
            _ => ObjectKind::Type.default_acl(owner),
        };
        for one in granted(source, &rights, &acl, owner, Privileges::USAGE, shown) {
            rows.add([
                ("grantor", one.grantor),
                ("grantee", one.grantee),
                ("udt_catalog", database(source)),
                ("udt_schema", name(source.catalog.schema_name(schema).unwrap_or_default())),
                ("udt_name", name(object.name())),
                ("privilege_type", name("TYPE USAGE")),
                ("is_grantable", one.grantable),
            ]);
        }
    }
}
