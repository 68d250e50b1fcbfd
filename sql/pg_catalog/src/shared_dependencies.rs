//! `pg_shdepend`: which objects refer to roles. A role that anything here names cannot be dropped.
//!
//! Roles that every cluster has are not listed, as they stay anyway.

use std::collections::BTreeSet;

use catalog::{
    Descriptor, SchemaDescriptor,
    rights::{Acl, DefaultAcl, SystemObject},
};
use types::{Datum, Oid};

use crate::{Rows, Source, code, oid};

/// Catalogs by OID, as `classid` names them.
const CLASS: Oid = Oid(1259);
const DATABASE: Oid = Oid(1262);
const DEFAULT_ACL: Oid = Oid(826);
const LANGUAGE: Oid = Oid(2612);
const POLICY: Oid = Oid(3256);
const ROLE: Oid = Oid(1260);
const ROUTINE: Oid = Oid(1255);
const SCHEMA: Oid = Oid(2615);
const STATISTICS: Oid = Oid(3381);
const TYPE: Oid = Oid(1247);

/// Roles that somebody has made have OIDs from here on.
const FIRST_OWN: Oid = Oid(16_384);

/// Writes rows about one object.
struct Writer<'a> {
    rows: &'a mut Rows,
    /// Where the object is; invalid if all databases have it.
    database: Oid,
    class: Oid,
    object: Oid,
}

impl Writer<'_> {
    fn add(&mut self, column: u16, role: Oid, kind: char) {
        if role < FIRST_OWN {
            return;
        }
        self.rows.add([
            ("dbid", oid(self.database)),
            ("classid", oid(self.class)),
            ("objid", oid(self.object)),
            ("objsubid", Datum::Int4(column.into())),
            ("refclassid", oid(ROLE)),
            ("refobjid", oid(role)),
            ("deptype", code(kind)),
        ]);
    }

    /// Roles that a list names, but for the owner.
    fn granted(&mut self, column: u16, acl: &Acl, owner: Option<Oid>) {
        let named: BTreeSet<Oid> = acl.items().iter().flat_map(|item| [item.grantee, item.grantor]).collect();
        named.into_iter().filter(|role| Some(*role) != owner).for_each(|role| self.add(column, role, 'a'));
    }

    fn defaults(&mut self, defaults: &[DefaultAcl]) {
        let (class, object) = (self.class, self.object);
        self.class = DEFAULT_ACL;
        for found in defaults {
            self.object = found.oid;
            self.add(0, found.role, 'o');
            self.granted(0, &found.acl, Some(found.role));
        }
        (self.class, self.object) = (class, object);
    }
}

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) {
    for object in source.catalog.objects() {
        let Some((class, number, shared)) = place(object) else { continue };
        let database = if shared { Oid::INVALID } else { source.database };
        let mut writer = Writer { rows, database, class, object: number };
        if let Some(owner) = object.owner() {
            writer.add(0, owner, 'o');
        }
        if let Some(acl) = object.acl() {
            writer.granted(0, acl, object.owner());
        }
        if let Some(access) = object.relation_access() {
            access.columns.iter().for_each(|(column, acl)| writer.granted(*column, acl, object.owner()));
            writer.class = POLICY;
            for policy in &access.rows.policies {
                writer.object = policy.oid;
                policy.roles.iter().for_each(|role| writer.add(0, *role, 'r'));
            }
        }
        match object {
            Descriptor::Schema(schema) => {
                writer.defaults(&schema.default_acls);
                parts(schema, &mut writer);
            }
            Descriptor::Database(database) if database.oid == source.database => {
                writer.database = source.database;
                writer.defaults(&database.default_acls);
                for (object, acl) in database.lists_of_system() {
                    writer.class = match object {
                        SystemObject::Relation(_) => CLASS,
                        SystemObject::Function(_) => ROUTINE,
                        SystemObject::Language(_) => LANGUAGE,
                    };
                    writer.object = object.oid();
                    writer.granted(0, acl, None);
                }
            }
            _ => {}
        }
    }
}

/// Owners of what is a part of a schema.
fn parts(schema: &SchemaDescriptor, writer: &mut Writer<'_>) {
    let mut add = |class: u32, object: Oid, owner: Oid| {
        (writer.class, writer.object) = (Oid(class), object);
        writer.add(0, owner, 'o');
    };
    schema.operators.iter().for_each(|known| add(2617, known.oid, known.owner));
    schema.extensions.iter().for_each(|known| add(3079, known.oid, known.owner));
    schema.collations.iter().for_each(|known| add(3456, known.oid, known.owner));
    schema.text_search.dictionaries.iter().for_each(|known| add(3600, known.oid, known.owner));
    schema.text_search.configurations.iter().for_each(|known| add(3602, known.oid, known.owner));
}

/// Catalog and OID of an object that roles have to do with, and whether all databases have it.
fn place(object: &Descriptor) -> Option<(Oid, Oid, bool)> {
    Some(match object {
        Descriptor::Database(database) => (DATABASE, database.oid, true),
        Descriptor::Schema(schema) => (SCHEMA, schema.oid, false),
        Descriptor::Table(_) | Descriptor::View(_) | Descriptor::Sequence(_) => (CLASS, object.oid(), false),
        Descriptor::Routine(routine) => (ROUTINE, routine.oid, false),
        Descriptor::Type(found) => (TYPE, found.type_oid(), false),
        Descriptor::Statistics(found) => (STATISTICS, found.oid, false),
        Descriptor::Role(_) | Descriptor::Comment(_) => return None,
    })
}
