//! A transaction's uncommitted changes over the catalog that others have committed since.

use std::sync::Arc;

use catalog::{Catalog, Difference};
use proto::{
    CatalogVersion, ClusterVersion,
    kv::{LockMode, WaitPolicy},
};
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{
    Cache, Footprint, Snapshot, Store,
    cache::decode_version,
    footprint::changes_only_statistics,
    prepared_transactions::{self, not_available},
    snapshot::Uncommitted,
    version_key,
};

/// 40001 for a change of the catalog that conflicts with a committed one.
pub fn changed_concurrently() -> SqlError {
    SqlError::new(SqlState::SerializationFailure, "could not serialize access due to a change of the catalog")
}

impl Cache {
    /// Whether nobody has committed a change that a transaction's own catalog lacks.
    pub fn is_base_current(&self, own: &Snapshot) -> bool {
        self.is_current(own.uncommitted.as_ref().map_or(own, |uncommitted| &uncommitted.base))
    }

    /// The newest catalog with a transaction's changes; `None` if they conflict with what has been committed since.
    #[boxed::future]
    pub async fn rebase(&self, own: &Arc<Snapshot>) -> SqlResult<Option<Arc<Snapshot>>> {
        let newest = self.get(own.database.oid).await?;
        let Some(Uncommitted { base, footprint }) = &own.uncommitted else { return Ok(Some(newest)) };
        if Arc::ptr_eq(base, &newest) {
            return Ok(Some(Arc::clone(own)));
        }
        let mut theirs = base.catalog.differences(&newest.catalog);
        let that_count = theirs.iter().filter(|difference| !changes_only_statistics(difference));
        if let Some(footprint) = footprint
            && footprint.conflicts(&Footprint::of(that_count, &newest.catalog)?)
        {
            return Ok(None);
        }
        // Both have written such a table, and the other one only its statistics.
        let is_own = |Difference { oid, old, .. }: &Difference<'_>| {
            old.is_some_and(|old| own.catalog.get(*oid).is_none_or(|own| !own.is_same(old)))
        };
        theirs.retain(|difference| !is_own(difference));
        let mut catalog = Catalog::clone(&own.catalog);
        catalog.apply(&theirs);
        let uncommitted = Some(Uncommitted { base: Arc::clone(&newest), footprint: footprint.clone() });
        let private_schema = own.private_schema;
        Ok(Some(Arc::new(Snapshot { uncommitted, private_schema, ..newest.with_changes(Arc::new(catalog)) })))
    }
}

impl Store {
    /// Keeps every other change of the catalog from committing until the transaction ends.
    #[boxed::future]
    pub async fn lock_version(&self, txn: &mut kv::Txn, wait: WaitPolicy, timeout_ms: u32) -> SqlResult<()> {
        let rows = txn.lock(&[version_key()], kv::RowLock { mode: LockMode::Update, wait, timeout_ms }).await?;
        // A new leader has the row, and may not have been told of its version.
        self.client().meta().note_catalog_version(CatalogVersion(decode_version(rows[0].value.as_deref())));
        Ok(())
    }

    /// Makes sure that a transaction's changes can commit, and [keeps it so](Self::lock_version). Answers them over the newest catalog.
    #[boxed::future]
    pub async fn validate(&self, txn: &mut kv::Txn, own: &Arc<Snapshot>) -> SqlResult<Arc<Snapshot>> {
        let own = self.rebase_for_good(txn, own).await?;
        self.check_prepared(&own).await?;
        Ok(own)
    }

    /// The first part of that: against committed transactions.
    pub(crate) async fn rebase_for_good(&self, txn: &mut kv::Txn, own: &Arc<Snapshot>) -> SqlResult<Arc<Snapshot>> {
        self.lock_version(txn, WaitPolicy::Block, 0).await?;
        let own = self.catalog().rebase(own).await?.ok_or_else(changed_concurrently)?;
        let has_journals = self.client().cluster_version() >= ClusterVersion::JOURNALS
            && catalog::publication::needs_journals(&own.catalog);
        if has_journals && catalog::publication::lacks_journal(&own.committed().catalog, &own.catalog) {
            return Err(changed_concurrently());
        }
        Ok(own)
    }

    /// The second one: against prepared ones. Whoever prepares such a transaction has the version's lock until it can be found.
    pub(crate) async fn check_prepared(&self, own: &Arc<Snapshot>) -> SqlResult<()> {
        for (gid, change) in prepared_transactions::catalog_changes(self.client()).await? {
            for Difference { oid, old, new } in own.committed().catalog.differences(&own.catalog) {
                if change.clashes(oid, new)? {
                    return Err(not_available(new.or(old).map_or("", |object| object.name()), &gid));
                }
            }
        }
        Ok(())
    }
}
