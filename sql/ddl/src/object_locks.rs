//! How a DDL statement waits for others.
//!
//! It locks the relations that it names before it runs, and then reads the newest catalog. What else it has touched or needs is
//! known only afterwards, from its [`Footprint`]. If that was changed meanwhile, the statement runs again, now with those locks.

use std::sync::Arc;

use catalog::{Catalog, Descriptor, Difference};
use catalog_store::{Footprint, changed_concurrently, descriptor_lock};
use plan::Ddl;
use proto::{LockedObject, ObjectMode, ObjectModes, kv::WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{Changes, lock_modes::locked_relations};

/// How often a name may lead to another relation after a wait.
const LOOKUPS_MAX: usize = 100;

struct OutdatedCatalog;

/// Whether a statement failed only because it ran on a catalog that others have changed since.
pub fn is_outdated(error: &SqlError) -> bool {
    error.has_cause::<OutdatedCatalog>()
}

pub(crate) fn outdated() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "an object was changed while the statement waited for it")
        .with_cause(OutdatedCatalog)
}

impl Changes<'_> {
    /// Locks the relations that a statement names, if it may run. Answers them, for `pg_locks`.
    #[boxed::future]
    pub async fn lock_named(&mut self, ddl: &Ddl) -> SqlResult<Vec<(Oid, ObjectMode)>> {
        // These read and write the catalogs of other databases, which have no place in a footprint.
        if matches!(ddl, Ddl::CreateDatabase { .. } | Ddl::DropDatabase { .. }) {
            self.draft.authorize(ddl)?;
            self.store.lock_version(self.txn.kv, WaitPolicy::Block, self.draft.actor.lock_timeout_ms).await?;
            self.read_newest().await?;
        }
        for _ in 0..LOOKUPS_MAX {
            self.draft.authorize(ddl)?;
            let named = locked_relations(ddl, &self.draft.catalog);
            let locks: Vec<_> = named.iter().flat_map(|(oid, mode)| self.locks_on(*oid, *mode)).flatten().collect();
            if !self.lock(locks, WaitPolicy::Block).await? || !self.read_newest().await? {
                return Ok(named);
            }
        }
        Err(outdated())
    }

    /// Keeps others from changing some tables while this statement stores their statistics or the state of an index.
    #[boxed::future]
    pub async fn lock_for_maintenance(&mut self, tables: &[Oid], wait: WaitPolicy) -> SqlResult<()> {
        let locks = tables.iter().filter_map(|table| self.locks_on(*table, ObjectMode::ShareUpdateExclusive));
        if self.lock(locks.flatten().collect(), wait).await? {
            self.read_newest().await?;
        }
        Ok(())
    }

    /// The locks on a relation and on its descriptor; `None` if no other session can use it.
    pub(crate) fn locks_on(&self, oid: Oid, mode: ObjectMode) -> Option<[(LockedObject, ObjectModes); 2]> {
        let (committed, database) = (&self.base.committed().catalog, self.draft.actor.database);
        let object = committed.owner_of(oid)?;
        let schema = object.relation_name().and_then(|(schema, _)| committed.schema_name(schema));
        let relation = (LockedObject::relation(database.0, oid.0), mode.into());
        let descriptor = (descriptor_lock(object, database), ObjectMode::ShareUpdateExclusive.into());
        (schema != Some(&self.draft.actor.temp_schema)).then_some([relation, descriptor])
    }

    /// Answers whether any lock is new.
    pub(crate) async fn lock(&mut self, locks: Vec<(LockedObject, ObjectModes)>, wait: WaitPolicy) -> SqlResult<bool> {
        Ok(self.txn.kv.lock_objects(locks, wait, self.draft.actor.lock_timeout_ms).await?)
    }

    /// Goes on with the newest catalog, before anything is changed. Answers whether that is another one.
    pub(crate) async fn read_newest(&mut self) -> SqlResult<bool> {
        debug_assert!(self.touched.is_empty());
        let newest = self.store.catalog().rebase(&self.base).await?.ok_or_else(changed_concurrently)?;
        let has_changed = !Arc::ptr_eq(&newest, &self.base);
        (self.draft.catalog, self.base) = (Catalog::clone(&newest.catalog), newest);
        Ok(has_changed)
    }

    /// Whether the changes so far refer to an object that was dropped after the statement was bound to it.
    pub fn needs_dropped(&self, bound: &Catalog) -> SqlResult<bool> {
        Footprint::needs_dropped(&self.base.catalog.differences(&self.draft.catalog), bound, &self.base.catalog)
    }

    /// The statement has succeeded: the transaction goes on with the changed catalog.
    ///
    /// # Errors
    /// One that [`is_outdated`], if the statement has to be undone and run again.
    pub async fn finish(mut self) -> SqlResult<()> {
        self.check_retention()?;
        Box::pin(crate::journaling::finish(&mut self)).await?;
        let mut differences = self.base.catalog.differences(&self.draft.catalog);
        // What is stored again unchanged would undo another transaction's change just as well.
        differences.extend(self.touched.iter().filter_map(|&oid| {
            let (old, new) = (self.base.catalog.get(oid)?, self.draft.catalog.get(oid)?);
            old.is_same(new).then_some(Difference { oid, old: Some(old), new: Some(new) })
        }));
        let footprint = Footprint::of(&differences, &self.draft.catalog)?;
        let drops_role = |one: &Difference<'_>| matches!((one.old, one.new), (Some(Descriptor::Role(_)), None));
        let drops_role = differences.iter().any(drops_role);
        let has_new_locks = self.lock(footprint.locks().collect(), WaitPolicy::Block).await?;
        let own = self.base.after_statement(self.draft.catalog, &footprint);
        let newest = self.store.catalog().rebase(&own).await?.ok_or_else(outdated)?;
        // What another database has given the role meanwhile is not in this one's catalog.
        if drops_role && has_new_locks && !Arc::ptr_eq(&newest, &own) {
            return Err(outdated());
        }
        *self.txn.changes = Some(newest);
        Ok(())
    }
}
