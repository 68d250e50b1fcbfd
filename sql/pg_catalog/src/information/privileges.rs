//! Who was granted what, as far as it concerns the present user: what it has, what was granted in its name, and what
//! everybody has.

use std::collections::HashSet;

use catalog::{
    Descriptor,
    rights::{Acl, AclItem, ObjectKind, PUBLIC, Privileges, Rights},
};
use plan::system_catalog::virtual_tables;
use types::{Datum, Oid};

use super::{database, yes_no};
use crate::{Rows, Source, classes::system_acl, name, objects::role_name};

/// Which entries a view shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shown {
    /// Those of the present user's roles and those of everybody.
    All,
    /// Those of the present user's roles.
    Enabled,
}

/// One privilege of somebody.
pub(super) struct Granted {
    pub(super) grantor: Datum,
    pub(super) grantee: Datum,
    pub(super) privilege: Privileges,
    pub(super) grantable: Datum,
}

/// What a list grants of some privileges.
pub(super) fn granted(
    source: &Source<'_>,
    rights: &Rights<'_>,
    acl: &Acl,
    owner: Oid,
    of: Privileges,
    shown: Shown,
) -> Vec<Granted> {
    let counts = |item: &&AclItem| {
        let everybody = item.grantee == PUBLIC && shown == Shown::All;
        everybody || rights.has_role(item.grantor) || (item.grantee != PUBLIC && rights.has_role(item.grantee))
    };
    let mut found = Vec::new();
    for item in acl.items().iter().filter(counts) {
        let owns = item.grantee != PUBLIC && Rights::of_role(source.catalog, item.grantee).has_role(owner);
        found.extend((item.granted & of).each().map(|privilege| Granted {
            grantor: role_name(source, item.grantor),
            grantee: if item.grantee == PUBLIC { name("PUBLIC") } else { role_name(source, item.grantee) },
            privilege,
            grantable: yes_no(owns || item.grantable.contains(privilege)),
        }));
    }
    found
}

/// A table or view with its lists.
struct Relation<'a> {
    schema: &'a str,
    name: &'a str,
    owner: Oid,
    acl: Acl,
    /// Name and list of each column.
    columns: Vec<(&'a str, Option<&'a Acl>)>,
}

fn relations<'a>(source: &'a Source<'_>) -> Vec<Relation<'a>> {
    let of_users = source.catalog.objects().filter_map(|object| {
        let access = object.relation_access()?;
        let names: Vec<(u16, &str)> = match object {
            Descriptor::Table(table) if table.materialized.is_none() => {
                table.columns.iter().map(|column| (column.id.0, column.name.as_str())).collect()
            }
            Descriptor::View(view) => (1..).zip(view.columns.iter().map(|(name, _)| name.as_str())).collect(),
            _ => return None,
        };
        let list = |number: u16| access.columns.iter().find(|(known, _)| *known == number).map(|(_, acl)| acl);
        Some(Relation {
            schema: source.catalog.schema_name(object.schema()?)?,
            name: object.name(),
            owner: object.owner()?,
            acl: object.effective_acl(),
            columns: names.into_iter().map(|(number, name)| (name, list(number))).collect(),
        })
    });
    let of_system =
        virtual_tables(source.eval.format.version).filter(|table| table.schema != "sharddb").map(|table| Relation {
            schema: table.schema,
            name: table.name,
            owner: catalog_store::BOOTSTRAP_ROLE,
            acl: system_acl(source, table),
            columns: table.columns.iter().map(|column| (column.name, None)).collect(),
        });
    of_users.chain(of_system).collect()
}

pub(super) fn tables(source: &Source<'_>, rows: &mut Rows, shown: Shown) {
    let rights = source.rights();
    for relation in relations(source) {
        for one in granted(source, &rights, &relation.acl, relation.owner, ObjectKind::Table.all(), shown) {
            // The standard does not have it.
            if one.privilege == Privileges::MAINTAIN {
                continue;
            }
            rows.add([
                ("grantor", one.grantor),
                ("grantee", one.grantee),
                ("table_catalog", database(source)),
                ("table_schema", name(relation.schema)),
                ("table_name", name(relation.name)),
                ("privilege_type", Datum::text(one.privilege.word())),
                ("is_grantable", one.grantable),
                ("with_hierarchy", yes_no(one.privilege == Privileges::SELECT)),
            ]);
        }
    }
}

/// What is granted on a whole relation is granted on each of its columns.
pub(super) fn columns(source: &Source<'_>, rows: &mut Rows, shown: Shown) {
    let rights = source.rights();
    let all = ObjectKind::Column.all();
    for relation in relations(source) {
        for (column, acl) in &relation.columns {
            let lists = [Some(&relation.acl), *acl];
            let mut seen = HashSet::new();
            for one in
                lists.into_iter().flatten().flat_map(|acl| granted(source, &rights, acl, relation.owner, all, shown))
            {
                let texts = format!("{:?}{:?}{:?}", one.grantor, one.grantee, one.grantable);
                if !seen.insert((texts, one.privilege)) {
                    continue;
                }
                rows.add([
                    ("grantor", one.grantor),
                    ("grantee", one.grantee),
                    ("table_catalog", database(source)),
                    ("table_schema", name(relation.schema)),
                    ("table_name", name(relation.name)),
                    ("column_name", name(column)),
                    ("privilege_type", Datum::text(one.privilege.word())),
                    ("is_grantable", one.grantable),
                ]);
            }
        }
    }
}

/// Domains, collations, and sequences as far as USAGE was granted on them by name: the view takes their defaults for those of
/// tables.
pub(super) fn usage(source: &Source<'_>, rows: &mut Rows, shown: Shown) {
    let rights = source.rights();
    for object in source.catalog.objects() {
        let (kind, acl) = match object {
            Descriptor::Sequence(sequence) if let Some(acl) = &sequence.acl => ("SEQUENCE", acl.clone()),
            Descriptor::Type(found) if found.domain().is_some() => ("DOMAIN", object.effective_acl()),
            _ => continue,
        };
        let (Some(owner), Some(schema)) = (object.owner(), object.schema()) else { continue };
        for one in granted(source, &rights, &acl, owner, Privileges::USAGE, shown) {
            rows.add([
                ("grantor", one.grantor),
                ("grantee", one.grantee),
                ("object_catalog", database(source)),
                ("object_schema", name(source.catalog.schema_name(schema).unwrap_or_default())),
                ("object_name", name(object.name())),
                ("object_type", Datum::text(kind)),
                ("privilege_type", Datum::text("USAGE")),
                ("is_grantable", one.grantable),
            ]);
        }
    }
    for (schema, collation, owner) in super::objects::all_collations(source) {
        if shown == Shown::All || rights.has_role(owner) {
            rows.add([
                ("grantor", role_name(source, owner)),
                ("grantee", name("PUBLIC")),
                ("object_catalog", database(source)),
                ("object_schema", schema),
                ("object_name", collation),
                ("object_type", Datum::text("COLLATION")),
                ("privilege_type", Datum::text("USAGE")),
                ("is_grantable", yes_no(false)),
            ]);
        }
    }
}

/// Memberships of the present user's roles; `grantable` ones only if asked for.
pub(super) fn memberships(source: &Source<'_>, rows: &mut Rows, only_grantable: bool) {
    let rights = source.rights();
    let mut add = |member: Oid, role: Oid, admin: bool| {
        if rights.has_role(member) && (admin || !only_grantable) {
            rows.add([
                ("grantee", role_name(source, member)),
                ("role_name", role_name(source, role)),
                ("is_grantable", yes_no(admin)),
            ]);
        }
    };
    for member in crate::roles::all(source) {
        member.member_of.iter().for_each(|known| add(member.oid, known.role, known.admin));
    }
    if let Some(owner) = source.catalog.database_owner() {
        add(owner, catalog::rights::PredefinedRole::DATABASE_OWNER, false);
    }
}
