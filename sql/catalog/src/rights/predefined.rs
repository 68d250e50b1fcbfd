//! Roles that every cluster has.
//!
//! They are no rows of the catalog until one is changed: every snapshot has them, so that clusters from before know them, too.

use std::sync::Arc;

use types::Oid;

use super::Membership;
use crate::{Descriptor, RoleDescriptor};

/// OIDs of predefined roles.
#[derive(Debug)]
pub struct PredefinedRole;

impl PredefinedRole {
    /// No role's: an OID that is never given out.
    pub(super) const NOBODY: Oid = Oid(u32::MAX);
    /// `pg_database_owner`: whoever owns the present database is a member.
    pub const DATABASE_OWNER: Oid = Oid(6171);
    /// `pg_read_all_data`
    pub const READ_ALL_DATA: Oid = Oid(6181);
    /// `pg_write_all_data`
    pub const WRITE_ALL_DATA: Oid = Oid(6182);
    /// `pg_read_all_settings`
    pub const READ_ALL_SETTINGS: Oid = Oid(3374);
    /// `pg_read_all_stats`
    pub const READ_ALL_STATS: Oid = Oid(3375);
    /// `pg_stat_scan_tables`
    pub const STAT_SCAN_TABLES: Oid = Oid(3377);
    /// `pg_read_server_files`
    pub const READ_SERVER_FILES: Oid = Oid(4569);
    /// `pg_write_server_files`
    pub const WRITE_SERVER_FILES: Oid = Oid(4570);
    /// `pg_signal_backend`
    pub const SIGNAL_BACKEND: Oid = Oid(4200);
    /// `pg_checkpoint`
    pub const CHECKPOINT: Oid = Oid(4544);
    /// `pg_maintain`
    pub const MAINTAIN: Oid = Oid(6337);
    /// `pg_monitor`
    pub const MONITOR: Oid = Oid(3373);
}

/// The superuser that a fresh cluster has, who grants what nobody else has granted.
const FIRST_ROLE: Oid = Oid(10);

const MONITOR: Oid = PredefinedRole::MONITOR;

const ROLES: [(Oid, &str, &[Oid]); 13] = [
    (PredefinedRole::DATABASE_OWNER, "pg_database_owner", &[]),
    (PredefinedRole::READ_ALL_DATA, "pg_read_all_data", &[]),
    (PredefinedRole::WRITE_ALL_DATA, "pg_write_all_data", &[]),
    (
        MONITOR,
        "pg_monitor",
        &[PredefinedRole::READ_ALL_SETTINGS, PredefinedRole::READ_ALL_STATS, PredefinedRole::STAT_SCAN_TABLES],
    ),
    (PredefinedRole::READ_ALL_SETTINGS, "pg_read_all_settings", &[]),
    (PredefinedRole::READ_ALL_STATS, "pg_read_all_stats", &[]),
    (PredefinedRole::STAT_SCAN_TABLES, "pg_stat_scan_tables", &[]),
    (PredefinedRole::READ_SERVER_FILES, "pg_read_server_files", &[]),
    (PredefinedRole::WRITE_SERVER_FILES, "pg_write_server_files", &[]),
    (Oid(4571), "pg_execute_server_program", &[]),
    (PredefinedRole::SIGNAL_BACKEND, "pg_signal_backend", &[]),
    (PredefinedRole::CHECKPOINT, "pg_checkpoint", &[]),
    (PredefinedRole::MAINTAIN, "pg_maintain", &[]),
];

/// Every predefined role as a fresh cluster has it.
pub fn predefined_roles() -> impl Iterator<Item = Descriptor> {
    ROLES.into_iter().map(|(oid, name, member_of)| {
        let membership = |role: &Oid| Membership::new(*role, FIRST_ROLE);
        let member_of = member_of.iter().map(membership).collect();
        Descriptor::Role(Arc::new(RoleDescriptor { member_of, ..RoleDescriptor::new(oid, name) }))
    })
}
