//! RESTORE: making databases or a table from the catalog and the rows of another time or cluster.
//!
//! It is one transaction. The rows are loaded under new storage ids that nobody else knows, and the descriptors commit last,
//! together with the end of the job. So a restore that fails leaves nothing visible, and its rows are reclaimed.

mod databases;
mod large_objects;
mod planner;
mod relocation;
mod rows;
mod table;

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use bytes::Bytes;
use catalog::{Descriptor, RoleDescriptor, TableDescriptor};
use catalog_store::{
    POSTGRES_DATABASE, changed_concurrently, descriptor_key,
    history::{BaseFile, CatalogImage, Restored},
    home_of,
    jobs::{Job, JobState, RestoreTarget},
    records::{self, Record},
};
use futures::future::BoxFuture;
use proto::kv::{Revision, Span, WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use self::planner::Planner;
pub use self::relocation::FileTask;
use crate::{Changes, Env, SystemChange};

/// What is restored from: a backup, or the cluster's own history.
pub trait Source: Send + Sync {
    fn image(&self) -> &CatalogImage;
    /// The only database that it has, if it has not all.
    fn database(&self) -> Option<Oid>;
    /// The keys in some spans, perhaps among others. If `for_tasks`, a backup names its files of first versions instead of reading them.
    fn versions(&self, spans: Vec<Span>, for_tasks: bool) -> SqlResult<Restored<'_>>;
    /// Reads such a file after all.
    fn read<'a>(&'a self, file: &'a BaseFile) -> BoxFuture<'a, SqlResult<Vec<Revision>>>;
    /// Counts one towards the job's progress.
    fn note_loaded(&self, file: &BaseFile);
    /// Says in the job what was restored.
    fn describe(&self, job: &mut Job);
}

/// What a restore makes.
#[derive(Default)]
struct Plan {
    /// Descriptors, each with the database that it belongs to.
    objects: Vec<(Oid, Descriptor)>,
    /// Empty databases that are filled, and so lose what they have.
    replaced: Vec<Oid>,
    /// Stored positions of sequences.
    positions: Vec<(Oid, Bytes)>,
    /// Each table as it was and as it will be.
    tables: Vec<(Arc<TableDescriptor>, Arc<TableDescriptor>)>,
    /// Each database's former OID, its new one, and its owner.
    databases: Vec<(Oid, Oid, Oid)>,
    /// OIDs of the roles that there will be, by their former ones.
    roles: HashMap<Oid, Oid>,
    /// What roles of this cluster had set in the restored databases, as `RoleDescriptor::settings` has it.
    role_settings: HashMap<Oid, Vec<(Oid, String, String)>>,
    /// Objects of this cluster that the new ones refer to.
    needed: BTreeSet<Oid>,
    /// See `DatabaseDescriptor::first_free_id`.
    first_free_id: u32,
    notices: Vec<String>,
}

/// Carries out a job and ends it, unless it was cancelled or taken over meanwhile.
#[boxed::future]
pub async fn restore(env: &dyn Env, source: &dyn Source, target: &RestoreTarget, job: &Job) -> SqlResult<()> {
    let database = if let RestoreTarget::Table(table) = target { table.into } else { POSTGRES_DATABASE };
    let mut change = SystemChange::new(env, database);
    let mut changes = change.begin().await?;
    let mut plan = Planner::new(&mut changes, source)?.plan(target).await?;
    check(&changes, &plan).await?;
    rows::load(&mut changes, &mut plan, source).await?;

    changes.store.lock_version(changes.txn.kv, WaitPolicy::Block, 0).await?;
    changes.read_newest().await?;
    check(&changes, &plan).await?;
    // Their OIDs may be those of sequences that were dropped.
    let sequences: Vec<Oid> = plan.positions.iter().map(|(sequence, _)| *sequence).collect();
    sequences.iter().for_each(|sequence| changes.store.sequences().forget(*sequence));
    changes.store.sequences().forget_elsewhere(&sequences).await?;
    store(&mut changes, &plan, matches!(target, RestoreTarget::Table(_)))?;
    if let (RestoreTarget::Table(_), [(_, table)]) = (target, &plan.tables[..]) {
        crate::journaling::finish(&mut changes).await?;
        crate::journaling::record_rows(&mut changes, table.oid).await?;
    }
    let current = records::lock::<Job>(changes.txn.kv, &job.name()).await?;
    let Some(mut job) = current.filter(|current| current.attempt == job.attempt) else {
        return Err(SqlError::new(SqlState::QueryCanceled, "the restore was cancelled"));
    };
    source.describe(&mut job);
    (job.notices, job.error) = (plan.notices, None);
    job.end(JobState::Done, changes.store.client().timestamp().await?.millis());
    records::put(changes.txn.kv, &job)?;
    changes.finish().await?;
    change.commit().await
}

/// Fails unless the plan fits the catalog. With 40001 another plan may.
async fn check(changes: &Changes<'_>, plan: &Plan) -> SqlResult<()> {
    let catalog = &changes.draft.catalog;
    for (home, object) in &plan.objects {
        let is_taken = match object {
            Descriptor::Role(role) => catalog.role(&role.name).is_some(),
            Descriptor::Database(database) => {
                let existing = changes.draft.database(&database.name).map(|existing| existing.oid);
                match plan.replaced.contains(&database.oid) {
                    true => existing != Some(database.oid) || !databases::is_empty(changes, database.oid).await?,
                    false => existing.is_some(),
                }
            }
            _ => catalog.get(object.oid()).is_some_and(|other| home_of(other, *home).is_invalid()),
        };
        let relation = object.relation_name().filter(|_| plan.databases.is_empty());
        let indexes = if let Descriptor::Table(table) = object { &table.indexes[..] } else { &[] };
        let has_names = |(schema, name): (Oid, &str)| {
            let mut names = indexes.iter().map(|index| index.name.as_str()).chain([name]);
            names.any(|name| changes.draft.relation_exists(schema, name))
        };
        if is_taken || relation.is_some_and(has_names) {
            return Err(changed_concurrently());
        }
    }
    if plan.needed.iter().all(|oid| catalog.owner_of(*oid).is_some()) { Ok(()) } else { Err(changed_concurrently()) }
}

/// `is_own_database`: the objects go into the database of `changes`. Those of others have no place in its catalog.
fn store(changes: &mut Changes<'_>, plan: &Plan, is_own_database: bool) -> SqlResult<()> {
    for database in &plan.replaced {
        for object in catalog_store::public_schema() {
            changes.txn.kv.delete_guarded(descriptor_key(*database, object.oid()));
        }
    }
    for (home, object) in &plan.objects {
        let mut object = object.clone();
        if let Descriptor::Database(database) = &mut object {
            let database = Arc::make_mut(database);
            // A backup has no slots.
            (database.first_free_id, database.all_tables_slots) = (Some(plan.first_free_id), Vec::new());
        }
        match home.is_invalid() || is_own_database {
            true => changes.put_as_given(object)?,
            false => changes.txn.kv.put_guarded(descriptor_key(*home, object.oid()), catalog_store::encode(&object)?),
        }
    }
    for (role, settings) in &plan.role_settings {
        let Some(Descriptor::Role(role)) = changes.draft.catalog.get(*role) else { continue };
        let mut role = RoleDescriptor::clone(role);
        role.settings.retain(|own| !settings.iter().any(|restored| (own.0, &own.1) == (restored.0, &restored.1)));
        role.settings.extend_from_slice(settings);
        changes.put_as_given(Descriptor::Role(role.into()))?;
    }
    for (sequence, position) in &plan.positions {
        changes.txn.kv.put_guarded(catalog_store::sequence_key(*sequence), position.clone());
    }
    Ok(())
}
