//! Privileges on the tables of the system, which are no objects of the catalog.

use super::{Acl, AclItem, PUBLIC, PredefinedRole, Privileges, Rights, SYSTEM_OWNER, SystemObject};

/// Those of `pg_catalog` that only superusers read at first, with the word for what they are.
const SECRET: [(&str, &str); 12] = [
    ("pg_authid", "table"),
    ("pg_config", "view"),
    ("pg_file_settings", "view"),
    ("pg_hba_file_rules", "view"),
    ("pg_ident_file_mappings", "view"),
    ("pg_largeobject", "table"),
    ("pg_replication_origin_status", "view"),
    ("pg_shadow", "view"),
    ("pg_statistic", "table"),
    ("pg_statistic_ext_data", "table"),
    ("pg_subscription", "table"),
    ("pg_user_mapping", "table"),
];

/// Those that whoever reads statistics may read, too. `sharddb.planned_jobs` is work for the meta group's leader, and
/// `sharddb.volumes` names directories.
const OF_STATISTICS: [&str; 4] = ["pg_backend_memory_contexts", "pg_shmem_allocations", "planned_jobs", "volumes"];

/// `sharddb.replica_checksums`, which reads every replica of every shard: for those who may scan tables to monitor them.
const CHECKSUMS: &str = "replica_checksums";

/// What the system's own schema is called in statements, and in `pg_namespace`, where clients take `pg_` for a sign that a schema
/// is nobody's. Statements know it by both names.
const OWN_SCHEMA: (&str, &str) = ("sharddb", "pg_sharddb");

/// The name of a schema as the catalog keeps it.
pub fn kept_schema_name(name: &str) -> &str {
    if name == OWN_SCHEMA.1 { OWN_SCHEMA.0 } else { name }
}

/// The name of a schema as `pg_namespace` lists it.
pub fn listed_schema_name(name: &str) -> &str {
    if name == OWN_SCHEMA.0 { OWN_SCHEMA.1 } else { name }
}

impl Rights<'_> {
    /// Which of `wanted` the role has on something of the system, which has this name.
    pub fn on_system(&self, object: SystemObject, name: &str, wanted: Privileges) -> Privileges {
        if self.is_superuser() {
            return wanted;
        }
        let held = Acl::of_system(self.catalog(), object, name).held(self, wanted);
        let is_data =
            matches!(object, SystemObject::Relation(_)) && !OF_STATISTICS.contains(&name) && name != CHECKSUMS;
        let reads = is_data && self.has_role(PredefinedRole::READ_ALL_DATA);
        if reads { held | (wanted & Privileges::SELECT) } else { held }
    }
}

/// Who reads a table of the system at first, besides its owner.
pub(super) fn first_readers(name: &str) -> Acl {
    let reader = match name {
        CHECKSUMS => Some(PredefinedRole::STAT_SCAN_TABLES),
        _ if OF_STATISTICS.contains(&name) => Some(PredefinedRole::READ_ALL_STATS),
        _ if SECRET.iter().any(|(secret, _)| *secret == name) => None,
        _ => Some(PUBLIC),
    };
    let (granted, grantable) = (Privileges::SELECT, Privileges::NONE);
    reader.into_iter().map(|grantee| AclItem { grantee, grantor: SYSTEM_OWNER, granted, grantable }).collect()
}

/// As messages name a table of the system that somebody may not read.
pub fn system_word(name: &str) -> &'static str {
    let found = SECRET.iter().find(|(secret, _)| *secret == name);
    found.map_or("view", |(_, word)| word)
}
