//! What a process keeps of the stored catalog, for all of its sessions.

use std::sync::Arc;

use proto::{CatalogVersion, kv::WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use telemetry::round_trips::fork;
use types::OBJECT_OIDS_END;

use crate::{
    Cache, Snapshot, bootstrap, changed, credentials::Credentials, encode_version, note, reserved_ids::ReservedIds,
    sequence::Sequences, version_key,
};

/// Object ids taken from meta at once: a table needs a few, and taking them is a consensus round.
const OBJECT_IDS: u64 = 64;

/// The catalog's cache, the cached values of sequences and unused object ids, with the client that reads them.
pub struct Store {
    client: kv::Client,
    catalog: Cache,
    sequences: Sequences,
    /// The next unused object id, and the end of its block.
    object_ids: tokio::sync::Mutex<(u64, u64)>,
    reserved_ids: ReservedIds,
    /// Notified when this process has stored a job that is to start.
    pub job_added: tokio::sync::Notify,
    pub credentials: Credentials,
}

impl Store {
    /// Reads the catalog, after writing that of a new cluster, which `owner` owns.
    #[boxed::future]
    pub async fn open(client: kv::Client, owner: Option<&str>) -> SqlResult<Self> {
        bootstrap(&client, owner).await?;
        let catalog = Cache::open(client.clone()).await?;
        let (object_ids, job_added, credentials) = Default::default();
        let sequences = Sequences::new(client.clone());
        let reserved_ids = ReservedIds::open(&client).await?;
        Ok(Self { client, catalog, sequences, object_ids, reserved_ids, job_added, credentials })
    }

    /// The transactional client.
    pub fn client(&self) -> &kv::Client {
        &self.client
    }

    /// The newest catalog of every database.
    pub fn catalog(&self) -> &Cache {
        &self.catalog
    }

    /// Values of sequences that this process has set aside.
    pub fn sequences(&self) -> &Sequences {
        &self.sequences
    }

    /// Ids for private objects.
    pub fn reserved_ids(&self) -> &ReservedIds {
        &self.reserved_ids
    }

    /// An OID or storage id that was never used before.
    #[boxed::future]
    pub async fn new_object_id(&self) -> SqlResult<u32> {
        let first_free = self.catalog.first_free_id().await?;
        self.new_object_id_from(first_free).await
    }

    /// The same, at or above `lowest`. Skips as many ids as that takes.
    #[boxed::future]
    pub async fn new_object_id_from(&self, lowest: u32) -> SqlResult<u32> {
        let (mut ids, lowest) = (self.object_ids.lock().await, u64::from(lowest));
        while ids.0 == ids.1 || ids.0 < lowest {
            let next = self.client().meta().allocate_object_ids(OBJECT_IDS).await?;
            *ids = (next, next + OBJECT_IDS);
            if ids.1 < lowest {
                self.client().meta().allocate_object_ids(lowest - ids.1).await?;
            }
        }
        // What lies beyond says of a type what it is.
        let id = u32::try_from(ids.0).ok().filter(|id| *id < OBJECT_OIDS_END);
        let id =
            id.ok_or_else(|| SqlError::new(SqlState::ProgramLimitExceeded, "the cluster has used up its object ids"))?;
        ids.0 += 1;
        Ok(id)
    }

    /// Commits a transaction that has changed the catalog, under a new catalog version, and tells the other nodes.
    #[boxed::future]
    pub async fn commit_changes(&self, mut txn: kv::Txn, own: &Arc<Snapshot>) -> SqlResult<Option<proto::Timestamp>> {
        let (base, version) = match self.next_version(&mut txn, own).await {
            Ok(versions) => versions,
            Err(error) => {
                txn.rollback().await;
                return Err(error);
            }
        };
        let written = changed::written(&txn);
        let (key, note) = note(written.as_deref(), version.0);
        // An older note has the same place. The version row's lock protects both.
        txn.put_guarded(key, note);
        txn.put(version_key(), encode_version(version.0));
        txn.fence_locked_tables(version);
        let change = changed::announcement(version, written.as_deref(), own);
        // Who hears of the version early looks at the version row for each statement until that has it.
        let (committed, ()) = tokio::join!(fork(txn.commit()), fork(self.client.announce_catalog(change)));
        if matches!(
            committed,
            Err(kv::Error::LockLost | kv::Error::Conflict { .. } | kv::Error::ReadWriteConflict { .. })
        ) {
            self.catalog.close_gap(version.0, WaitPolicy::Block).await;
        }
        let committed = committed?;
        if let Some((written, at)) = written.zip(committed) {
            self.catalog.apply_own((base, version), written, at);
        }
        Ok(committed)
    }

    /// [Validates](Self::validate) a transaction's changes. Answers the committed version, and the one that is to follow it.
    async fn next_version(
        &self,
        txn: &mut kv::Txn,
        own: &Arc<Snapshot>,
    ) -> SqlResult<(CatalogVersion, CatalogVersion)> {
        let own = self.rebase_for_good(txn, own).await?;
        // Before a version is drawn, which a failure would leave unused.
        kv::PendingSplit::await_applied(txn).await?;
        let base = self.catalog.committed_version().await?;
        // Each statement has made this check too, so it hardly ever fails and leaves a version unused.
        let (checked, version) = tokio::join!(fork(self.check_prepared(&own)), fork(self.client.meta().bump_catalog()));
        checked?;
        Ok((base, version?))
    }
}
