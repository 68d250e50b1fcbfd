//! Roles, who is a member of which, and what was granted by default.

use catalog::{Descriptor, RoleDescriptor, rights::Acl};
use types::{Datum, Oid};

use crate::{Rows, Source, array, code, name, oid};

const HIDDEN: &str = "********";

/// A list as a value of type aclitem[]; NULL where an object has none.
pub(crate) fn acl(source: &Source<'_>, acl: Option<&Acl>) -> Datum {
    let Some(acl) = acl else { return Datum::Null };
    let items = acl.items().iter().map(|item| {
        Datum::text(catalog::rights::show_item(&item.in_version(source.eval.format.version), source.catalog))
    });
    array(Oid::ACLITEM, 1, items.collect())
}

pub(crate) fn all<'a>(source: &'a Source<'_>) -> impl Iterator<Item = &'a RoleDescriptor> {
    let roles = || {
        source.catalog.objects().filter_map(|object| match object {
            Descriptor::Role(role) => Some(&**role),
            _ => None,
        })
    };
    // PostgreSQL 15 has no pg_maintain, but a listed membership needs its role.
    let maintain = catalog::rights::PredefinedRole::MAINTAIN;
    let lists_all =
        source.eval.presents_18() || roles().flat_map(|role| &role.member_of).any(|known| known.role == maintain);
    roles().filter(move |role| lists_all || role.oid != maintain)
}

/// `name=value` of parameters that sessions begin with.
fn settings<'a>(settings: impl Iterator<Item = (&'a String, &'a String)>) -> Datum {
    let texts: Vec<Datum> = settings.map(|(name, value)| Datum::text(format!("{name}={value}"))).collect();
    if texts.is_empty() { Datum::Null } else { array(Oid::TEXT, 1, texts) }
}

/// Those of a role in a database, or (0) everywhere.
fn settings_of(role: &RoleDescriptor, database: Oid) -> Datum {
    let own = role.settings.iter().filter(|(place, ..)| *place == database);
    settings(own.map(|(_, name, value)| (name, value)))
}

/// `pg_authid`, which only superusers read, and `pg_roles`, which shows no passwords.
pub(crate) fn roles(source: &Source<'_>, rows: &mut Rows, secrets: bool) {
    for role in all(source) {
        let first = role.oid == catalog_store::BOOTSTRAP_ROLE;
        let password = match (secrets, &role.password) {
            (true, password) => password.as_deref().map_or(Datum::Null, Datum::text),
            (false, _) => Datum::text(HIDDEN),
        };
        rows.add([
            ("oid", oid(role.oid)),
            ("rolname", name(&role.name)),
            ("rolsuper", Datum::Bool(role.superuser)),
            ("rolinherit", Datum::Bool(role.inherit)),
            ("rolcreaterole", Datum::Bool(role.create_role)),
            ("rolcreatedb", Datum::Bool(role.create_db)),
            ("rolcanlogin", Datum::Bool(role.login)),
            ("rolreplication", Datum::Bool(role.replication || first)),
            ("rolbypassrls", Datum::Bool(role.bypass_rls || first)),
            ("rolconnlimit", Datum::Int4(connection_limit(role.connection_limit))),
            ("rolpassword", password),
            ("rolvaliduntil", valid_until(role)),
            ("rolconfig", settings_of(role, Oid::INVALID)),
        ]);
    }
}

pub(crate) fn connection_limit(limit: Option<u32>) -> i32 {
    limit.map_or(-1, |limit| i32::try_from(limit).unwrap_or(i32::MAX))
}

fn valid_until(role: &RoleDescriptor) -> Datum {
    role.valid_until.map_or(Datum::Null, Datum::TimestampTz)
}

/// `pg_shadow` and, without passwords, `pg_user`.
pub(crate) fn users(source: &Source<'_>, rows: &mut Rows, secrets: bool) {
    for role in all(source).filter(|role| role.login) {
        let first = role.oid == catalog_store::BOOTSTRAP_ROLE;
        let password = match (secrets, &role.password) {
            (true, password) => password.as_deref().map_or(Datum::Null, Datum::text),
            (false, _) => Datum::text(HIDDEN),
        };
        rows.add([
            ("usename", name(&role.name)),
            ("usesysid", oid(role.oid)),
            ("usecreatedb", Datum::Bool(role.create_db)),
            ("usesuper", Datum::Bool(role.superuser)),
            ("userepl", Datum::Bool(role.replication || first)),
            ("usebypassrls", Datum::Bool(role.bypass_rls || first)),
            ("passwd", password),
            ("valuntil", valid_until(role)),
            ("useconfig", settings_of(role, Oid::INVALID)),
        ]);
    }
}

/// `pg_group`: roles that nobody logs in as.
pub(crate) fn groups(source: &Source<'_>, rows: &mut Rows) {
    for group in all(source).filter(|role| !role.login) {
        let members = all(source).filter(|role| role.member_of.iter().any(|known| known.role == group.oid));
        let members = members.map(|member| oid(member.oid)).collect();
        rows.add([
            ("groname", name(&group.name)),
            ("grosysid", oid(group.oid)),
            ("grolist", array(Oid::OID, 1, members)),
        ]);
    }
}

pub(crate) fn members(source: &Source<'_>, rows: &mut Rows) {
    for member in all(source) {
        for (membership, number) in member.member_of.iter().zip(0..=u16::MAX) {
            rows.add([
                ("roleid", oid(membership.role)),
                ("member", oid(member.oid)),
                ("grantor", oid(membership.grantor)),
                ("admin_option", Datum::Bool(membership.admin)),
                ("oid", oid(functions::default_oid(member.oid, number))),
                ("inherit_option", Datum::Bool(membership.is_inherited_by(member))),
                ("set_option", Datum::Bool(!membership.forbids_set)),
            ]);
        }
    }
}

/// `pg_db_role_setting`
pub(crate) fn role_settings(source: &Source<'_>, rows: &mut Rows) {
    let mut add = |database: Oid, role: Oid, config: Datum| {
        if !config.is_null() {
            rows.add([("setdatabase", oid(database)), ("setrole", oid(role)), ("setconfig", config)]);
        }
    };
    for object in source.catalog.objects() {
        match object {
            Descriptor::Database(database) => {
                let own = database.settings.iter().map(|(name, value)| (name, value));
                add(database.oid, Oid::INVALID, settings(own));
            }
            Descriptor::Role(role) => {
                let mut places: Vec<Oid> = role.settings.iter().map(|(place, ..)| *place).collect();
                places.sort_unstable();
                places.dedup();
                places.into_iter().for_each(|place| add(place, role.oid, settings_of(role, place)));
            }
            _ => {}
        }
    }
}

/// `pg_default_acl`
pub(crate) fn default_acls(source: &Source<'_>, rows: &mut Rows) {
    for object in source.catalog.objects() {
        let (place, defaults) = match object {
            Descriptor::Schema(schema) => (schema.oid, &schema.default_acls),
            Descriptor::Database(database) if database.oid == source.database => (Oid::INVALID, &database.default_acls),
            _ => continue,
        };
        // pg_dump 15 stops at a kind that it does not know.
        for found in defaults
            .iter()
            .filter(|found| source.eval.presents_18() || found.scope != catalog::rights::DefaultScope::LargeObjects)
        {
            rows.add([
                ("oid", oid(found.oid)),
                ("defaclrole", oid(found.role)),
                ("defaclnamespace", oid(place)),
                ("defaclobjtype", code(found.scope.letter())),
                ("defaclacl", acl(source, Some(&found.acl))),
            ]);
        }
    }
}
