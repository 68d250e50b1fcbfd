//! How a DDL statement waits for others.
//!
//! It locks the relations that it names before it runs, and then reads the newest catalog. What else it has touched or needs is
//! known only afterwards, from its [`Footprint`]. If that was changed meanwhile, the statement runs again, now with those locks.

use std::sync::Arc;

use catalog::{Catalog, ColumnDescriptor, ColumnId, Descriptor, Difference, TableDescriptor};
use catalog_store::{
    Footprint, LockClass, changed_concurrently, descriptor_lock, prepared_transactions, private::stored_under,
    reserved_ids,
};
use plan::{AlterTable, Ddl};
use proto::{ClusterVersion, LockedObject, ObjectMode, ObjectModes, kv::WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use telemetry::round_trips::fork;
use types::{Oid, SqlType};

use crate::{
    Changes,
    lock_modes::{adds_foreign_key, locked_relations},
    privacy::Scope,
    role_uses::has_own_use,
};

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

/// The part of a statement's footprint that is known before it runs, and so can be locked with its relations.
fn foreseen(ddl: &Ddl, catalog: &Catalog) -> SqlResult<Footprint> {
    let Ddl::AlterTable { table, actions, .. } = ddl else { return Ok(Footprint::default()) };
    let adds = |action: &AlterTable| matches!(action, AlterTable::AddColumn { if_not_exists: false, .. });
    let Some(old @ Descriptor::Table(table)) =
        catalog.relation(&table.schema, &table.name).filter(|_| actions.iter().any(adds))
    else {
        return Ok(Footprint::default());
    };
    // Whatever the new column is, it has the locks of one that refers to nothing.
    let mut new = TableDescriptor { next_column: table.next_column + 1, ..TableDescriptor::clone(table) };
    new.columns.push(ColumnDescriptor::new(ColumnId(table.next_column), "", SqlType::new(Oid::INT4)));
    let new = Descriptor::Table(Arc::new(new));
    Footprint::of(&[Difference { oid: table.oid, old: Some(old), new: Some(&new) }], catalog)
}

impl Changes<'_> {
    /// Locks the relations that a statement names, if it may run. Answers them, for `pg_locks`.
    #[boxed::future]
    pub async fn lock_named(&mut self, ddl: &Ddl) -> SqlResult<Vec<(Oid, ObjectMode)>> {
        // It writes the catalog of another database, which has no place in a footprint.
        if matches!(ddl, Ddl::DropDatabase { .. }) {
            self.draft.authorize(ddl)?;
            self.lock_unless_private(false, Vec::new(), WaitPolicy::Block).await?;
            self.store.lock_version(self.txn.kv, WaitPolicy::Block, self.draft.actor.lock_timeout_ms).await?;
            self.read_newest().await?;
        }
        for _ in 0..LOOKUPS_MAX {
            self.draft.authorize(ddl)?;
            let named = locked_relations(ddl, &self.draft.catalog);
            let mut locks: Vec<_> = named.iter().flat_map(|(oid, mode)| self.locks_on(*oid, *mode)).flatten().collect();
            if !locks.is_empty() {
                locks.extend(foreseen(ddl, &self.draft.catalog)?.locks());
            }
            let oids: Vec<Oid> = named.iter().map(|(oid, _)| *oid).collect();
            let is_private = self.store.client().cluster_version() >= ClusterVersion::PRIVATE_CATALOGS
                && self.privacy.admits(ddl, &oids, &self.draft);
            // One request locks in the order of OIDs. But a writer of the table may go on to the table that a new key refers to.
            let first =
                named.first().filter(|_| adds_foreign_key(ddl)).and_then(|(oid, mode)| self.locks_on(*oid, *mode));
            let (first, mut has_new_locks) = (first.map(Vec::from), false);
            for locks in first.into_iter().chain([locks]) {
                has_new_locks |= self.lock_unless_private(is_private, locks, WaitPolicy::Block).await?;
            }
            if !is_private && oids.iter().any(|oid| self.privacy.has(*oid, &self.draft.catalog)) {
                self.privacy.scope = Scope::Publishing;
            }
            if !has_new_locks || !self.read_newest().await? {
                return Ok(named);
            }
        }
        Err(outdated())
    }

    /// Keeps others from changing some tables while this statement stores their statistics or the state of an index.
    #[boxed::future]
    pub async fn lock_for_maintenance(&mut self, tables: &[Oid], wait: WaitPolicy) -> SqlResult<()> {
        let locks = tables.iter().filter_map(|table| self.locks_on(*table, ObjectMode::ShareUpdateExclusive));
        let is_private = !tables.is_empty() && tables.iter().all(|table| self.privacy.has(*table, &self.draft.catalog));
        if self.lock_unless_private(is_private, locks.flatten().collect(), wait).await? {
            self.read_newest().await?;
        }
        Ok(())
    }

    /// A statement's first locks, with the catalog's own unless it is about private relations. Answers whether any is new.
    #[boxed::future]
    pub(crate) async fn lock_unless_private(
        &mut self,
        is_private: bool,
        mut locks: Vec<(LockedObject, ObjectModes)>,
        wait: WaitPolicy,
    ) -> SqlResult<bool> {
        if is_private || self.privacy.scope != Scope::Private {
            return self.lock(locks, wait).await;
        }
        self.privacy.scope = Scope::Shared;
        locks.push((LockClass::Catalog.of(Oid::INVALID, 0), ObjectMode::AccessShare.into()));
        let client = self.store.client();
        let (has_new, prepared) =
            tokio::join!(fork(self.lock(locks, wait)), fork(prepared_transactions::catalog_changes(client)));
        self.prepared = prepared?;
        has_new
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
        if self.privacy.scope != Scope::Private {
            Box::pin(crate::journaling::finish(&mut self)).await?;
        }
        let mut differences = self.base.catalog.differences(&self.draft.catalog);
        // What is stored again unchanged would undo another transaction's change just as well.
        differences.extend(self.touched.iter().filter_map(|&oid| {
            let (old, new) = (self.base.catalog.get(oid)?, self.draft.catalog.get(oid)?);
            old.is_same(new).then_some(Difference { oid, old: Some(old), new: Some(new) })
        }));
        let is_private = |one: &Difference<'_>| one.new.or(one.old).is_some_and(|object| self.privacy.covers(object));
        let (private, mut shared): (Vec<_>, Vec<_>) = differences.into_iter().partition(is_private);
        let mut footprint = Footprint::of(&shared, &self.draft.catalog)?;
        let known = shared.len();
        if self.privacy.schema.is_some()
            && self.privacy.must_publish((&private, &footprint), &self.draft.catalog, self.txn.private)?
        {
            shared
                .extend(self.base.committed().catalog.differences(&self.draft.catalog).into_iter().filter(is_private));
            footprint = Footprint::of(&shared, &self.draft.catalog)?;
            self.privacy.schema = None;
        }
        for object in shared[known..].iter().filter_map(|difference| difference.new) {
            self.txn.kv.put_guarded(self.draft.key(object), catalog_store::encode(object)?);
        }
        let is_new = |one: &&Difference<'_>| one.old.and_then(stored_under) != one.new.and_then(stored_under);
        let ids = shared.iter().filter(is_new).filter_map(|one| stored_under(one.new?));
        let ids: Vec<u32> = ids.filter(|id| self.txn.private.has_id(*id)).collect();
        let drops_role = |one: &&Difference<'_>| matches!((one.old, one.new), (Some(Descriptor::Role(_)), None));
        let dropped_roles: Vec<Oid> = shared.iter().filter(drops_role).map(|one| one.oid).collect();
        let is_private = shared.is_empty();
        reserved_ids::publish(self.txn.kv, &ids).await?;
        let has_new_locks =
            self.lock_unless_private(is_private, footprint.locks().collect(), WaitPolicy::Block).await?;
        let footprint = (self.privacy.scope != Scope::Private).then_some(&footprint);
        let own = self.base.after_statement(self.draft.catalog, footprint, self.privacy.schema);
        let newest = self.store.catalog().rebase(&own).await?.ok_or_else(outdated)?;
        // What another database has given the role meanwhile is not in this one's catalog.
        if has_new_locks && !dropped_roles.is_empty() {
            let others = self.store.catalog().others(self.draft.actor.database).await?;
            if others.iter().any(|other| dropped_roles.iter().any(|role| has_own_use(&other.catalog, *role))) {
                return Err(outdated());
            }
        }
        *self.txn.changes = Some(newest);
        Ok(())
    }
}
