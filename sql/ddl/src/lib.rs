//! DDL: changes of the catalog and of the storage behind it, inside the transaction.
//!
//! Called with bound statements; works on a [`Changes`], which holds the catalog as changed so far. Everything commits
//! with the transaction: descriptors are rows, new storage is written under ids nobody else knows.

#![allow(clippy::disallowed_methods, reason = "statements tell the time; nothing here is applied by a state machine")]

mod alter_table;
mod alter_type;
mod authorize;
pub mod backfill;
pub mod borders;
mod changes;
mod class_options;
mod codebooks;
mod collations;
mod columns;
mod comments;
mod constraints;
mod copy_database;
mod create_table;
mod databases;
mod default_privileges;
mod definitions;
mod depend;
mod describe;
mod drop;
mod env;
mod errors;
mod event_report;
mod event_triggers;
mod exclusions;
mod extensions;
mod foreign_keys;
mod grant_targets;
mod grantors;
mod grants;
mod identity;
mod index_changes;
mod index_methods;
mod index_numbers;
mod indexes;
mod inheritance;
pub mod journaling;
mod languages;
mod large_objects;
mod lock_modes;
mod lookup;
pub mod lost_shards;
mod materialized;
mod memberships;
pub(crate) mod names;
mod object_identity;
mod object_locks;
pub mod online_index;
mod operator_classes;
mod operators;
mod owned;
mod owned_parts;
mod owners;
mod policies;
mod privacy;
mod publications;
mod published_parts;
mod rename;
mod reserved_names;
mod reshard;
pub mod restore;
mod restored_sharding;
mod retention;
mod rewrite;
mod role_uses;
mod roles;
mod routines;
mod rules;
mod schemas;
mod scram;
mod search_files;
mod search_users;
mod sequences;
mod set_schema;
mod settings;
mod shard_quota;
mod sharding;
mod shared_groups;
mod spare_groups;
pub mod staging;
mod statistics;
mod system_change;
mod system_grants;
pub mod table_statistics;
mod tags;
pub mod temporary;
mod text_search;
mod texts;
mod trigger_functions;
mod triggers;
mod truncate;
mod tuning;
mod type_uses;
mod type_widening;
mod types;
mod unique_keys;
mod validate;
pub mod verification;
mod view_functions;
mod views;
mod who;

pub use changes::{Actor, Changes, Draft};
pub use env::{Env, SessionSequences, Txn};
pub use event_report::{DdlCommand, DroppedObject, EventReport};
pub use event_triggers::fires_event_triggers;
pub use index_changes::check_reindexed_alone;
pub use lock_modes::check_not_in_use;
pub use object_identity::ObjectIdentity;
pub use object_locks::is_outdated;
use plan::{Ddl, GrantTargets, OwnedObject, ReindexTarget};
pub use retention::Retention;
use sql_error::{SqlError, SqlResult};
pub(crate) use system_change::SystemChange;
pub use tags::tag;
pub use validate::violated_by_some_row;

impl Changes<'_> {
    /// Runs one statement; CREATE TABLE AS only makes the table.
    #[boxed::future]
    pub async fn run(&mut self, ddl: &Ddl) -> SqlResult<()> {
        self.draft.authorize(ddl)?;
        self.draft.check_named_types(ddl)?;
        self.choose_table_locks(ddl);
        let before = definitions::changes_names(ddl).then(|| self.draft.catalog.clone());
        self.run_authorized(ddl).await?;
        before.map_or(Ok(()), |before| self.follow_names(&before))
    }

    async fn run_authorized(&mut self, ddl: &Ddl) -> SqlResult<()> {
        match ddl {
            Ddl::CreateSchema { name, owner, if_not_exists, .. } => {
                self.create_schema(name.as_deref(), owner.as_ref(), *if_not_exists).await
            }
            Ddl::DropSchema { names, if_exists, cascade } => self.drop_schemas(names, *if_exists, *cascade).await,
            Ddl::RenameSchema { name, new_name } => self.rename_schema(name, new_name),
            Ddl::CreateTable(table) | Ddl::CreateTableAs { table, .. } => self.create_table(table).await.map(drop),
            Ddl::Drop { kind, names, if_exists, cascade, .. } => {
                self.drop_relations(*kind, names, *if_exists, *cascade).await
            }
            Ddl::DropMissing { missing, if_exists, .. } => self.drop_missing(missing, *if_exists),
            Ddl::Extension(change) => self.change_extension(change).await,
            Ddl::TextSearch(change) => self.change_text_search(change).await,
            Ddl::ObjectFile(file) => Err(self.draft.refuse_object_file(file)),
            Ddl::AlterTable { table, if_exists, only, actions } => {
                self.alter_table(table, *if_exists, *only, actions).await
            }
            Ddl::Rename { kind, name, new_name, if_exists } => self.rename(*kind, name, new_name, *if_exists),
            Ddl::SetSchema { kind, name, schema, if_exists } => self.set_schema(*kind, name, *if_exists, schema).await,
            Ddl::CreateIndex(index) => self.create_index(index).await,
            Ddl::AttachIndex { index, partition } => self.attach_index(index, partition),
            Ddl::AlterIndex { name, if_exists, change } => self.alter_index(name, *if_exists, change),
            Ddl::Reindex { target, name, concurrently } => self.reindex(*target, name, *concurrently).await,
            Ddl::Cluster { table, index } => self.cluster(table.as_ref(), index.as_deref()).await,
            Ddl::CreateView(view) => self.create_view(view).await,
            Ddl::AlterView { kind, name, if_exists, change } => self.alter_view(*kind, name, *if_exists, change),
            Ddl::CreateMaterializedView { view, table, with_data } => {
                self.create_materialized(view, table, *with_data).await.map(drop)
            }
            Ddl::Refresh { name, concurrently, with_data } => {
                self.refresh(name, *concurrently, *with_data).await.map(drop)
            }
            Ddl::CreateSequence { name, options, if_not_exists } => {
                self.create_sequence(name, options, *if_not_exists).await
            }
            Ddl::AlterSequence { name, options, if_exists } => self.alter_sequence(name, options, *if_exists).await,
            Ddl::CreateType { name, definition } => self.create_type(name, definition).await,
            Ddl::AlterType { domain, name, change } => self.alter_type(*domain, name, change).await,
            Ddl::DropTypes { domains, names, if_exists, cascade } => {
                self.drop_types(*domains, names, *if_exists, *cascade).await
            }
            Ddl::Truncate { tables, restart_identity, cascade } => {
                self.truncate(tables, *restart_identity, *cascade).await
            }
            Ddl::Statistics(change) => self.statistics(change).await,
            Ddl::Comment { object, text } => self.comment(object, text.as_deref()).await,
            Ddl::CreateDatabase { name, options } => self.create_database(name, options).await,
            Ddl::AlterDatabase { name, change } => self.alter_database(name, change).await,
            Ddl::DropDatabase { name, if_exists, force } => self.drop_database(name, *if_exists, *force).await,
            Ddl::CreateRoutine(create) => self.create_routine(create).await,
            Ddl::DropRoutines { routines, missing, if_exists, cascade, .. } => {
                self.drop_missing(missing, *if_exists)?;
                self.drop_routines(routines, *if_exists, *cascade).await
            }
            Ddl::AlterRoutine { routine, change } => self.alter_routine(routine, change).await,
            Ddl::CreateRule(create) => self.create_rule(create).await,
            Ddl::AlterRule(alter) => self.alter_rule(alter).await,
            Ddl::Operator(change) => self.change_operators(change).await,
            Ddl::CreateTrigger(create) => self.create_trigger(create).await,
            Ddl::EventTrigger { name, change } => self.change_event_trigger(name, change).await,
            Ddl::DropEventTriggers { names, if_exists } => self.drop_event_triggers(names, *if_exists),
            Ddl::AlterTrigger(alter) => self.alter_trigger(alter).await,
            Ddl::EnableTriggers(enable) => self.enable_triggers(enable).await,
            other => self.run_about_roles(other).await,
        }
    }

    fn choose_table_locks(&mut self, ddl: &Ddl) {
        self.allows_writers = lock_modes::allows_writers(ddl);
        self.allows_lockers = lock_modes::allows_lockers(ddl);
    }

    /// Runs a statement about roles and who may see what.
    async fn run_about_roles(&mut self, ddl: &Ddl) -> SqlResult<()> {
        match ddl {
            Ddl::CreateRole { name, options } => self.create_role(name, options).await,
            Ddl::AlterRole { role, options } => self.alter_role(role, options),
            Ddl::RenameRole { name, new_name } => self.rename_role(name, new_name),
            Ddl::AlterGroup { group, add, members } => self.alter_group(group, *add, members),
            Ddl::AlterRoleSetting { role, database, change } => {
                self.alter_role_setting(role.as_ref(), database.as_deref(), change)
            }
            Ddl::AlterDatabaseSetting { name, change } => self.alter_database_setting(name, change),
            Ddl::DropRole { names, if_exists } => self.drop_roles(names, *if_exists).await,
            Ddl::Grant(grant) => match &grant.targets {
                GrantTargets::LargeObjects(objects) => self.grant_on_large_objects(objects, grant).await,
                _ => self.grant(grant),
            },
            Ddl::GrantRole(grant) => self.grant_role(grant),
            Ddl::DefaultPrivileges(change) => self.alter_default_privileges(change).await,
            Ddl::OwnerTo { object: OwnedObject::LargeObject(object), owner } => {
                self.give_large_object(*object, owner).await
            }
            Ddl::OwnerTo { object, owner } => self.owner_to(object, owner),
            Ddl::ReassignOwned { roles, new_owner } => self.reassign_owned(roles, new_owner).await,
            Ddl::DropOwned { roles, cascade } => self.drop_owned(roles, *cascade).await,
            Ddl::CreatePolicy(create) => self.create_policy(create).await,
            Ddl::AlterPolicy(alter) => self.alter_policy(alter),
            Ddl::DropPolicy { name, table, if_exists } => self.drop_policy(name, table, *if_exists),
            Ddl::RowSecurity { table, if_exists, changes } => self.set_row_security(table, *if_exists, changes),
            Ddl::Publication { name, change } => self.change_publication(name, change).await,
            Ddl::DropPublications { names, if_exists } => self.drop_publications(names, *if_exists),
            _ => Err(SqlError::internal("a statement that nothing runs")),
        }
    }
}

/// What a statement is called that is a transaction of its own; `None` for any other.
pub fn runs_alone(ddl: &Ddl) -> Option<&'static str> {
    match ddl {
        Ddl::CreateDatabase { .. } | Ddl::DropDatabase { .. } => Some(tag(ddl)),
        Ddl::CreateIndex(index) if index.concurrently => Some("CREATE INDEX CONCURRENTLY"),
        Ddl::Drop { concurrently: true, .. } => Some("DROP INDEX CONCURRENTLY"),
        Ddl::Reindex { concurrently: true, .. } => Some("REINDEX CONCURRENTLY"),
        Ddl::Reindex { target: ReindexTarget::Schema, .. } => Some("REINDEX SCHEMA"),
        Ddl::Reindex { target: ReindexTarget::Database, .. } => Some("REINDEX DATABASE"),
        Ddl::Reindex { target: ReindexTarget::System, .. } => Some("REINDEX SYSTEM"),
        _ => None,
    }
}
