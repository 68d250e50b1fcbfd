//! CREATE, ALTER and DROP DATABASE.

use std::{sync::Arc, time::Duration};

use access::large_objects::spans_of_database;
use catalog::{
    DatabaseDescriptor, Descriptor,
    temporary::{SESSION_BITS, WORKER_IDS},
};
use catalog_store::{home_of, jobs::Job, records, replication::Slot};
use plan::{DatabaseChange, DatabaseOptions, RoleName};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use super::Draft;
use crate::{Changes, who::refused};

/// How long sessions get to leave a database, as in PostgreSQL: clients that have closed their connections may still be seen.
const LEAVING: Duration = Duration::from_secs(5);
/// How often it is looked whether they have.
const LOOK: Duration = Duration::from_millis(50);
/// What a new database is a copy of.
const TEMPLATE: &str = "template1";

impl Changes<'_> {
    pub(crate) async fn create_database(&mut self, name: &str, options: &DatabaseOptions) -> SqlResult<()> {
        let owner = self.draft.role_named(options.owner.as_ref().unwrap_or(&RoleName::CurrentUser))?;
        if !self.draft.rights().may_become(owner.oid) {
            return Err(refused(format!("must be member of role \"{}\"", owner.name)));
        }
        if self.draft.database(name).is_some() {
            return Err(taken(name));
        }
        let template = options.template.as_deref().unwrap_or(TEMPLATE);
        let Some(source) = self.draft.database(template) else {
            let message = format!("template database \"{template}\" does not exist");
            return Err(SqlError::new(SqlState::InvalidCatalogName, message));
        };
        if !source.is_template() && !self.draft.rights().owns(&Descriptor::Database(Arc::clone(&source))) {
            return Err(refused(format!("permission denied to copy database \"{template}\"")));
        }
        let mut database = DatabaseDescriptor::new(self.new_oid().await?, name.to_owned(), owner.oid);
        database.first_free_id = source.first_free_id;
        apply(&mut database, options, self.store.client())?;
        set_locale(&mut database, options, &source)?;
        if database.collator() != source.collator()
            && crate::copy_database::has_objects(&self.store.catalog().get(source.oid).await?.catalog)
        {
            let message =
                format!("new collation is incompatible with the collation of the template database \"{template}\"");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message)
                .with_hint("Use the same collation as in the template database, or use template0 as template."));
        }
        if self.store.client().cluster_version() < proto::ClusterVersion::DESCRIPTOR_OPTIONS
            && database.collator().is_none()
        {
            (database.collate, database.ctype, database.icu_locale) = (None, None, None);
        }
        self.copy_database(&source, database.oid).await?;
        self.put(Descriptor::Database(Arc::new(database)))
    }

    /// Gives a new database what its template has, and a schema `public` in any case.
    async fn copy_database(&mut self, source: &DatabaseDescriptor, target: Oid) -> SqlResult<()> {
        let snapshot = self.store.catalog().get(source.oid).await?;
        if crate::copy_database::has_objects(&snapshot.catalog) {
            self.wait_for_others(source.oid, || format!("source database \"{}\"", source.name)).await?;
            self.copy_objects(&snapshot, target).await?;
        }
        // The template's catalog has no place in a footprint. So it is compared, once nobody can change it any more.
        self.store.lock_version(self.txn.kv, proto::kv::WaitPolicy::Block, self.draft.actor.lock_timeout_ms).await?;
        let newest = self.store.catalog().get(source.oid).await?;
        let counts = |one: &catalog::Difference<'_>| {
            one.new.or(one.old).is_some_and(crate::copy_database::is_own)
                && !catalog_store::changes_only_statistics(one)
        };
        if snapshot.catalog.differences(&newest.catalog).iter().any(counts) {
            return Err(crate::object_locks::outdated());
        }
        if snapshot.catalog.schema("public").is_none() {
            // They belong to the new database, whose catalog this session does not see.
            for object in catalog_store::public_schema() {
                self.txn.kv.put(catalog_store::descriptor_key(target, object.oid()), catalog_store::encode(&object)?);
            }
        }
        Ok(())
    }

    pub(crate) async fn alter_database(&mut self, name: &str, change: &DatabaseChange) -> SqlResult<()> {
        let mut database = DatabaseDescriptor::clone(&*self.draft.database_named(name)?);
        match change {
            DatabaseChange::Rename(new_name) => {
                if self.draft.database(new_name).is_some() {
                    return Err(taken(new_name));
                }
                if database.oid == self.draft.actor.database {
                    let message = "current database cannot be renamed";
                    return Err(SqlError::new(SqlState::FeatureNotSupported, message));
                }
                self.wait_for_others(database.oid, || format!("database \"{name}\"")).await?;
                database.name.clone_from(new_name);
            }
            DatabaseChange::Options(options) => apply(&mut database, options, self.store.client())?,
        }
        self.put(Descriptor::Database(Arc::new(database)))
    }

    pub(crate) async fn drop_database(&mut self, name: &str, if_exists: bool, force: bool) -> SqlResult<()> {
        if if_exists && self.draft.database(name).is_none() {
            self.notice(format!("database \"{name}\" does not exist, skipping"));
            return Ok(());
        }
        let database = self.draft.database_named(name)?;
        if database.is_template() {
            return Err(SqlError::new(SqlState::WrongObjectType, "cannot drop a template database"));
        }
        if database.oid == self.draft.actor.database {
            return Err(SqlError::new(SqlState::ObjectInUse, "cannot drop the currently open database"));
        }
        if database.oid == catalog_store::POSTGRES_DATABASE {
            return Err(SqlError::unsupported("dropping the database \"postgres\"")
                .with_detail("Clients that name no database begin there."));
        }
        self.check_no_subscription(&database).await?;
        if force {
            for backend_pid in self.env.sessions_in(database.oid).await {
                self.env.terminate(backend_pid).await;
            }
        }
        self.wait_for_others(database.oid, || format!("database \"{name}\"")).await?;
        let snapshot = self.store.catalog().get(database.oid).await?;
        self.lost = crate::lost_shards::LostShards::for_drop(self.store.client()).await?;
        for object in snapshot.catalog.objects() {
            if let Descriptor::Table(table) = object {
                self.lost.give_up(table);
                self.lock_table(table).await?;
                self.drop_storage(table)?;
            }
            if let Descriptor::Sequence(sequence) = object {
                self.txn.kv.delete_guarded(catalog_store::sequence_key(sequence.oid));
                self.store.sequences().forget(sequence.oid);
            }
            if home_of(object, database.oid) == database.oid {
                self.txn.kv.delete_guarded(catalog_store::descriptor_key(database.oid, object.oid()));
            }
        }
        for span in spans_of_database(database.oid)? {
            let mut scanner = self.txn.kv.scan(span.start, span.end, kv::ScanOptions::default()).await?;
            while let Some(rows) = self.txn.kv.next_batch(&mut scanner).await? {
                rows.into_iter().for_each(|(key, _)| self.txn.kv.delete_guarded(key));
            }
        }
        self.remove(database.oid);
        let slots = records::all::<Slot>(self.store.client()).await?;
        for slot in slots.iter().filter(|slot| slot.database == database.oid) {
            Slot::remove(self.store.client(), &slot.name).await?;
        }
        Ok(())
    }

    async fn has_subscription(&self, database: Oid) -> SqlResult<bool> {
        let jobs = Job::all(self.store.client()).await?;
        Ok(jobs.iter().filter_map(Job::subscription).any(|one| one.database == database))
    }

    /// 55006 if the database has a subscription.
    async fn check_no_subscription(&self, database: &DatabaseDescriptor) -> SqlResult<()> {
        if !self.has_subscription(database.oid).await? {
            return Ok(());
        }
        let message = format!("database \"{}\" is being used by logical replication subscription", database.name);
        Err(SqlError::new(SqlState::ObjectInUse, message))
    }

    /// Waits a moment for other sessions to leave a database. As with autovacuum in PostgreSQL, the server's own short tasks do
    /// not count: nobody could keep them away, and table locks order them with the statement.
    ///
    /// # Errors
    /// 55006 if some are still there.
    async fn wait_for_others(&self, database: Oid, what: impl Fn() -> String) -> SqlResult<()> {
        let counts_workers = self.has_subscription(database).await?;
        let counts = |pid: &i32| *pid != self.draft.eval.backend_pid && (counts_workers || !is_worker(*pid));
        let mut waited = Duration::ZERO;
        let detail = loop {
            match self.env.sessions_in(database).await.into_iter().filter(counts).count() {
                0 => return Ok(()),
                _ if waited < LEAVING => tokio::time::sleep(LOOK).await,
                1 => break "There is 1 other session using the database.".to_owned(),
                count => break format!("There are {count} other sessions using the database."),
            }
            waited += LOOK;
        };
        let message = format!("{} is being accessed by other users", what());
        Err(SqlError::new(SqlState::ObjectInUse, message).with_detail(detail))
    }
}

impl Draft {
    /// The database of this name, or 3D000.
    pub(crate) fn database_named(&self, name: &str) -> SqlResult<Arc<DatabaseDescriptor>> {
        self.database(name)
            .ok_or_else(|| SqlError::new(SqlState::InvalidCatalogName, format!("database \"{name}\" does not exist")))
    }

    pub fn database(&self, name: &str) -> Option<Arc<DatabaseDescriptor>> {
        self.catalog.objects().find_map(|object| match object {
            Descriptor::Database(database) if database.name == name => Some(database.clone()),
            _ => None,
        })
    }
}

/// Whether a process id is that of a session without a client.
fn is_worker(pid: i32) -> bool {
    pid % (1 << SESSION_BITS) >= (1 << SESSION_BITS) - WORKER_IDS
}

fn apply(database: &mut DatabaseDescriptor, options: &DatabaseOptions, client: &kv::Client) -> SqlResult<()> {
    database.allow_connections = options.allow_connections.or(database.allow_connections);
    database.is_template = options.is_template.or(database.is_template);
    if let Some(limit) = options.connection_limit {
        database.connection_limit = crate::roles::connection_limit(limit)?;
        if database.connection_limit.is_some() {
            client
                .require_version(proto::ClusterVersion::DATABASE_CONNECTION_LIMITS, "CONNECTION LIMIT of a database")?;
        }
    }
    Ok(())
}

fn taken(name: &str) -> SqlError {
    SqlError::new(SqlState::DuplicateDatabase, format!("database \"{name}\" already exists"))
}

fn set_locale(
    database: &mut DatabaseDescriptor,
    options: &DatabaseOptions,
    template: &DatabaseDescriptor,
) -> SqlResult<()> {
    database.collate = options.collate.clone().or_else(|| template.collate.clone());
    database.ctype = options.ctype.clone().or_else(|| template.ctype.clone());
    if options.uses_icu.unwrap_or(template.icu_locale.is_some()) {
        let locale = options.icu_locale.clone().or_else(|| template.icu_locale.clone());
        database.icu_locale =
            Some(locale.ok_or_else(|| SqlError::new(SqlState::InvalidParameterValue, "ICU locale must be specified"))?);
    } else if options.icu_locale.is_some() {
        let message = "ICU locale cannot be specified unless locale provider is ICU";
        return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
    }
    Ok(())
}
