//! GRANT, REVOKE, owners and policies. Objects are found by the executor, inside the transaction.

use catalog::{PolicyCommand, rights::DefaultScope};

use crate::{RoutineName, RoutineWord};

/// A role as a statement names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoleName {
    /// By its name.
    Named(String),
    /// PUBLIC: everybody.
    Public,
    /// CURRENT_USER or CURRENT_ROLE.
    CurrentUser,
    /// SESSION_USER.
    SessionUser,
}

/// The name of an object: one to three parts, folded.
pub type NameParts = Vec<String>;

/// GRANT or REVOKE of privileges on objects.
#[derive(Clone, Debug)]
pub struct Grant {
    /// GRANT, not REVOKE.
    pub grant: bool,
    /// Which privileges; `None` is ALL.
    pub privileges: Option<Vec<NamedPrivilege>>,
    /// On what.
    pub targets: GrantTargets,
    /// To whom, or from whom.
    pub grantees: Vec<RoleName>,
    /// WITH GRANT OPTION, or GRANT OPTION FOR.
    pub grant_option: bool,
    /// GRANTED BY.
    pub granted_by: Option<RoleName>,
    /// CASCADE.
    pub cascade: bool,
}

/// A privilege of a list, perhaps on columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedPrivilege {
    /// Its word in lower case; `None` is ALL, which has columns then.
    pub word: Option<String>,
    /// The columns that it is on; none for the whole object.
    pub columns: Vec<String>,
}

/// Objects of a GRANT.
#[derive(Clone, Debug)]
pub enum GrantTargets {
    /// Tables, views and sequences.
    Relations(Vec<NameParts>),
    /// SEQUENCE.
    Sequences(Vec<NameParts>),
    /// FUNCTION, PROCEDURE, ROUTINE.
    Routines(Vec<RoutineName>),
    /// TYPE, or DOMAIN with `domain`.
    Types { domain: bool, names: Vec<NameParts> },
    /// LANGUAGE.
    Languages(Vec<String>),
    /// LARGE OBJECT.
    LargeObjects(Vec<u32>),
    /// DATABASE.
    Databases(Vec<String>),
    /// SCHEMA.
    Schemas(Vec<String>),
    /// ALL TABLES IN SCHEMA.
    TablesIn(Vec<String>),
    /// ALL SEQUENCES IN SCHEMA.
    SequencesIn(Vec<String>),
    /// ALL FUNCTIONS, PROCEDURES or ROUTINES IN SCHEMA.
    RoutinesIn(RoutineWord, Vec<String>),
}

/// GRANT or REVOKE of membership in roles.
#[derive(Clone, Debug)]
pub struct GrantRole {
    /// GRANT, not REVOKE.
    pub grant: bool,
    /// The roles.
    pub roles: Vec<String>,
    /// Their members.
    pub members: Vec<RoleName>,
    /// Those after WITH. OPTION FOR turns one off.
    pub options: MembershipOptions,
    /// GRANTED BY.
    pub granted_by: Option<RoleName>,
    /// REVOKE also takes the grants that depend on these.
    pub cascade: bool,
}

/// ALTER DEFAULT PRIVILEGES.
#[derive(Clone, Debug)]
pub struct DefaultPrivileges {
    /// FOR ROLE: whose objects; none for those of the present user.
    pub roles: Vec<RoleName>,
    /// IN SCHEMA; none for all.
    pub schemas: Vec<String>,
    /// For which objects.
    pub scope: DefaultScope,
    /// GRANT, not REVOKE.
    pub grant: bool,
    /// Which privileges; `None` is ALL.
    pub privileges: Option<Vec<NamedPrivilege>>,
    /// To whom, or from whom.
    pub grantees: Vec<RoleName>,
    /// WITH GRANT OPTION, or GRANT OPTION FOR.
    pub grant_option: bool,
    /// CASCADE.
    pub cascade: bool,
}

/// An object that gets another owner. Routines and types have statements of their own for that.
#[derive(Clone, Debug)]
pub enum OwnedObject {
    /// A table, view, sequence or index, under the word that the statement has for it.
    Relation { kind: crate::RelationKind, name: NameParts, if_exists: bool },
    /// SCHEMA.
    Schema(String),
    /// DATABASE.
    Database(String),
    /// STATISTICS.
    Statistics(NameParts),
    /// LARGE OBJECT.
    LargeObject(u32),
}

/// CREATE POLICY.
#[derive(Clone, Debug)]
pub struct CreatePolicy {
    /// Its name.
    pub name: String,
    /// The table.
    pub table: NameParts,
    /// AS PERMISSIVE, the default; false: RESTRICTIVE.
    pub permissive: bool,
    /// FOR.
    pub command: PolicyCommand,
    /// TO; none for everybody.
    pub roles: Vec<RoleName>,
    /// USING, as SQL text.
    pub using: Option<String>,
    /// WITH CHECK, as SQL text.
    pub check: Option<String>,
}

/// ALTER POLICY.
#[derive(Clone, Debug)]
pub struct AlterPolicy {
    /// Its name.
    pub name: String,
    /// The table.
    pub table: NameParts,
    /// RENAME TO.
    pub new_name: Option<String>,
    /// TO.
    pub roles: Option<Vec<RoleName>>,
    /// USING, as SQL text.
    pub using: Option<String>,
    /// WITH CHECK, as SQL text.
    pub check: Option<String>,
}

/// What becomes of a table's row-level security.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowSecurityChange {
    /// ENABLE or DISABLE.
    Enabled(bool),
    /// FORCE or NO FORCE.
    Forced(bool),
}

/// A parameter that sessions begin with.
#[derive(Clone, Debug)]
pub enum SettingChange {
    /// SET name = value.
    Set {
        /// Parameter name, lower case.
        name: String,
        /// Its value as text.
        value: String,
    },
    /// SET name FROM CURRENT.
    SetFromCurrent(String),
    /// RESET name; `None` is RESET ALL.
    Reset(Option<String>),
}

/// The options of a membership that a statement names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MembershipOptions {
    pub admin: Option<bool>,
    pub inherit: Option<bool>,
    pub set: Option<bool>,
}
