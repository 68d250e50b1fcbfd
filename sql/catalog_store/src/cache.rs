//! The newest catalog of every database, read again when meta's number has grown.

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use arc_swap::ArcSwap;
use bytes::Bytes;
use catalog::{DatabaseDescriptor, Descriptor, RoleDescriptor};
use parking_lot::Mutex;
use proto::{CatalogVersion, Timestamp, kv::WaitPolicy};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{
    Snapshot,
    changed::{self, Id},
    codec,
    databases::Databases,
    keys,
    snapshot::Merged,
};

/// How long a catalog change may stay half done before somebody else closes the gap. Committing takes milliseconds.
const HALF_DONE: Duration = Duration::from_secs(2);
const ONE_SNAPSHOT: kv::TxnOptions = kv::TxnOptions { isolation: kv::Isolation::RepeatableRead, read_only: true };

/// Everything that was read at one moment.
struct Loaded {
    version: u64,
    stable: bool,
    /// The version row.
    row: u64,
    /// The snapshot that it was read at.
    read_at: Timestamp,
    /// When it was read, to notice a change that stays half done.
    at: Instant,
    /// What [`read_noted`] has found.
    noted: Stored,
    databases: Databases,
}

/// Keys of descriptors, with their values.
type Stored = Vec<(Bytes, Option<Bytes>)>;

/// Catalog snapshots, shared by all sessions.
pub struct Cache {
    client: kv::Client,
    loaded: ArcSwap<Loaded>,
    /// One reader at a time; the others wait for its answer.
    loading: tokio::sync::Mutex<()>,
    /// The catalog of the past that was read last.
    past: Mutex<Option<PastCatalog>>,
    /// The snapshot of the past that was merged last: merging looks at every object.
    merged: Mutex<Option<Arc<Snapshot>>>,
}

/// The databases at some version in the past, with the version row then.
type PastCatalog = (u64, Databases);

impl Cache {
    /// Reads the catalog, which exists.
    #[boxed::future]
    pub async fn open(client: kv::Client) -> SqlResult<Self> {
        let loaded = load(&client, None).await?;
        let cache = Self {
            client,
            loaded: ArcSwap::from_pointee(loaded),
            loading: tokio::sync::Mutex::default(),
            past: Mutex::default(),
            merged: Mutex::default(),
        };
        // This node's last process may have died in the middle of a change.
        let loaded = cache.loaded.load_full();
        if !loaded.stable {
            cache.close_gap(loaded.version, WaitPolicy::Block).await;
        }
        Ok(cache)
    }

    /// Whether a snapshot is the newest. For one with uncommitted changes the answer is no.
    pub fn is_current(&self, snapshot: &Snapshot) -> bool {
        self.client.held_epoch().is_some() && self.is_newest_known(snapshot)
    }

    /// The same by what this node has heard, which without its lease may not be all.
    pub fn is_newest_known(&self, snapshot: &Snapshot) -> bool {
        let (known, heard) = (CatalogVersion(snapshot.version.load(Ordering::Acquire)), self.client.catalog_version());
        if !snapshot.stable || known == heard {
            return snapshot.stable;
        }
        let is_spared = self.client.catalog_changes().spare(snapshot.database.oid.0, known, heard);
        if is_spared {
            snapshot.version.fetch_max(heard.0, Ordering::AcqRel);
        }
        is_spared
    }

    /// Whether the [newest known](Self::is_newest_known) catalog, and a `later` one that may be newer still, differ from a committed
    /// snapshot only in the statistics of other tables than these.
    pub fn lacks_only_statistics(
        &self,
        snapshot: &Snapshot,
        later: Option<&Snapshot>,
        tables: impl Iterator<Item = Oid>,
    ) -> bool {
        let version = |snapshot: &Snapshot| CatalogVersion(snapshot.version.load(Ordering::Acquire));
        let is_shared = |one: &Snapshot| one.stable && one.uncommitted.is_none();
        let (after, heard) = (version(snapshot), self.client.catalog_version());
        let objects = (snapshot.database.oid.0, tables.map(|table| table.0));
        is_shared(snapshot)
            && later.is_none_or(|later| is_shared(later) && version(later) >= after)
            && self.client.catalog_changes().spare_tables(objects, after, later.map_or(heard, version).max(heard))
    }

    /// Whether a later catalog of a snapshot's database has been read, for which plans are kept.
    pub fn has_successor(&self, snapshot: &Arc<Snapshot>) -> bool {
        let loaded = self.loaded.load();
        loaded.databases.get(snapshot.database.oid).is_none_or(|newest| newest.stable && !Arc::ptr_eq(newest, snapshot))
    }

    /// The newest catalog of a database.
    pub async fn get(&self, database: Oid) -> SqlResult<Arc<Snapshot>> {
        self.client.lease_epoch().await?;
        self.get_known(database).await
    }

    /// The same by what this node has heard.
    pub async fn get_known(&self, database: Oid) -> SqlResult<Arc<Snapshot>> {
        if let Some(snapshot) = self.loaded.load().databases.get(database).filter(|known| self.is_newest_known(known)) {
            return Ok(Arc::clone(snapshot));
        }
        let dropped = || SqlError::new(SqlState::InvalidCatalogName, "the database was dropped");
        self.known().await?.databases.get(database).cloned().ok_or_else(dropped)
    }

    /// The version of the last change that has committed. The one that was announced last may still be on its way.
    #[boxed::future]
    pub async fn committed_version(&self) -> SqlResult<CatalogVersion> {
        Ok(CatalogVersion(self.newest().await?.row))
    }

    /// The newest catalog stands for this timestamp, and for later ones until it changes.
    #[boxed::future]
    pub async fn read_at(&self) -> SqlResult<Timestamp> {
        Ok(self.known().await?.read_at)
    }

    /// The catalog of a database as a transaction of the past sees it, with the privileges of now; `None` if it is the present one.
    #[boxed::future]
    pub async fn of_past(
        &self,
        database: Oid,
        snapshot: Timestamp,
        txn: &mut kv::Txn,
    ) -> SqlResult<Option<Arc<Snapshot>>> {
        let present = self.known().await?;
        if present.stable && present.read_at <= snapshot {
            return Ok(None);
        }
        let row = decode_version(txn.get(&[keys::version_key()]).await?.swap_remove(0).as_deref());
        if present.stable && present.row == row {
            return Ok(None);
        }
        let known = self.past.lock().as_ref().filter(|(known, _)| *known == row).map(|(_, found)| found.clone());
        let found = match known {
            Some(found) => found,
            None => {
                // Plans over it are of no use to others.
                let found = read_all(txn, row, false).await?;
                *self.past.lock() = Some((row, found.clone()));
                found
            }
        };
        let missing = || SqlError::new(SqlState::InvalidCatalogName, "the database did not exist at that time");
        self.merge(found.get(database).ok_or_else(missing)?).await.map(Some)
    }

    /// Whether a snapshot is one of the past whose privileges may have changed since it was merged.
    pub fn has_old_privileges(&self, snapshot: &Snapshot) -> bool {
        snapshot.merged.as_ref().is_some_and(|merged| !self.is_current(&merged.present))
    }

    /// A snapshot of the past, merged before or not, with the privileges and policies of now.
    #[boxed::future]
    pub async fn merge(&self, past: &Arc<Snapshot>) -> SqlResult<Arc<Snapshot>> {
        let stored = Arc::clone(past.merged.as_ref().map_or(past, |merged| &merged.stored));
        let present = self.get_known(stored.database.oid).await?;
        let is_it = |known: &Arc<Snapshot>| {
            let merged = known.merged.as_ref();
            merged.is_some_and(|merged| Arc::ptr_eq(&merged.stored, &stored) && Arc::ptr_eq(&merged.present, &present))
        };
        let known = self.merged.lock().clone();
        if let Some(known) = known.filter(is_it) {
            return Ok(known);
        }
        let snapshot = stored.with_changes(Arc::new(stored.catalog.with_privileges_of(&present.catalog)));
        let snapshot = Arc::new(Snapshot { merged: Some(Merged { stored, present }), ..snapshot });
        *self.merged.lock() = Some(Arc::clone(&snapshot));
        Ok(snapshot)
    }

    /// The catalogs of all databases.
    #[boxed::future]
    pub async fn all(&self) -> SqlResult<Vec<Arc<Snapshot>>> {
        Ok(self.newest().await?.databases.all().cloned().collect())
    }

    /// No restored object has an OID from here on. Ids below it may still be set aside by a node.
    pub(crate) async fn first_free_id(&self) -> SqlResult<u32> {
        let loaded = self.newest().await?;
        Ok(loaded.databases.all().filter_map(|snapshot| snapshot.database.first_free_id).max().unwrap_or(0))
    }

    /// The catalogs of all databases but one.
    #[boxed::future]
    pub async fn others(&self, database: Oid) -> SqlResult<Vec<Arc<Snapshot>>> {
        Ok(self.all().await?.into_iter().filter(|snapshot| snapshot.database.oid != database).collect())
    }

    /// The database of this name.
    #[boxed::future]
    pub async fn database(&self, name: &str) -> SqlResult<Option<Arc<DatabaseDescriptor>>> {
        let loaded = self.newest().await?;
        let mut databases = loaded.databases.all().map(|snapshot| &snapshot.database);
        Ok(databases.find(|database| database.name == name).cloned())
    }

    /// Every role.
    #[boxed::future]
    pub async fn roles(&self) -> SqlResult<Vec<Arc<RoleDescriptor>>> {
        let loaded = self.newest().await?;
        let objects = loaded.databases.shared().objects();
        let role = |object: &Descriptor| match object {
            Descriptor::Role(role) => Some(Arc::clone(role)),
            _ => None,
        };
        Ok(objects.filter_map(role).collect())
    }

    /// Applies a change that this process has committed on top of version `base`, which spares it reading the change back. If the cache
    /// is at another version or is being loaded, it catches up as for anybody's change.
    pub(crate) fn apply_own(
        &self,
        (base, version): (CatalogVersion, CatalogVersion),
        written: Vec<(Id, Option<Bytes>)>,
        at: Timestamp,
    ) {
        let Ok(_one) = self.loading.try_lock() else { return };
        let known = self.loaded.load_full();
        if known.row == base.0 {
            let objects = match decode_all(written) {
                Ok(objects) => objects,
                // The next statement reads them back, and fails with this.
                Err(error) => return tracing::error!(%error, "a descriptor that was just committed cannot be read"),
            };
            let (row, databases) = (version.0, known.databases.changed(objects, version.0, |_| true));
            self.loaded.store(Arc::new(Loaded {
                version: row,
                stable: true,
                row,
                read_at: at,
                at: Instant::now(),
                noted: Stored::new(),
                databases,
            }));
        }
    }

    async fn newest(&self) -> SqlResult<Arc<Loaded>> {
        self.client.lease_epoch().await?;
        self.known().await
    }

    async fn known(&self) -> SqlResult<Arc<Loaded>> {
        let loaded = self.loaded.load_full();
        if loaded.stable && loaded.version == self.client.catalog_version().0 {
            return Ok(loaded);
        }
        let _one = self.loading.lock().await;
        let loaded = self.loaded.load_full();
        if loaded.version == self.client.catalog_version().0 && (loaded.stable || !self.has_moved(&loaded).await?) {
            return Ok(loaded);
        }
        let fresh = Arc::new(load(&self.client, Some(&loaded)).await?);
        self.loaded.store(Arc::clone(&fresh));
        Ok(fresh)
    }

    /// Whether the change that was half done when the catalog was read has been committed since.
    async fn has_moved(&self, loaded: &Loaded) -> SqlResult<bool> {
        let row = self.client.read_latest(keys::version_key()).await?;
        if decode_version(row.as_deref()) != loaded.row {
            return Ok(true);
        }
        if !loaded.noted.is_empty() {
            let mut txn = self.client.begin(ONE_SNAPSHOT);
            let noted = read_noted(&mut txn, loaded.row, loaded.version).await?;
            txn.rollback().await;
            if noted != loaded.noted {
                return Ok(true);
            }
        }
        Ok(loaded.at.elapsed() > HALF_DONE && self.close_gap(loaded.version, WaitPolicy::Nowait).await)
    }

    /// Sets the version row for a change that has not committed. Until then the fences that it has left refuse the writers of its
    /// tables. Holds back if its coordinator still has the lock.
    pub(crate) async fn close_gap(&self, version: u64, wait: WaitPolicy) -> bool {
        let mut txn = self.client.begin(kv::TxnOptions::default());
        let lock = kv::RowLock { mode: proto::kv::LockMode::Update, wait, timeout_ms: HALF_DONE.as_millis() as u32 };
        let row = txn.lock(&[keys::version_key()], lock).await.map(|rows| decode_version(rows[0].value.as_deref()));
        // A later change may have committed since the row was read. Setting the row back would hide that from other nodes.
        if !row.as_ref().is_ok_and(|row| *row < version) {
            txn.rollback().await;
            return row.is_ok();
        }
        txn.put(keys::version_key(), encode_version(version));
        match txn.commit().await {
            Ok(_) => true,
            Err(error) => {
                tracing::debug!(%error, "could not close a gap in the catalog's version");
                false
            }
        }
    }
}

/// Reads the catalog at one snapshot: what has changed since it was read last, or everything.
async fn load(client: &kv::Client, known: Option<&Loaded>) -> SqlResult<Loaded> {
    let announced = client.catalog_version().0;
    let mut txn = client.begin(ONE_SNAPSHOT);
    let row = txn.get(&[keys::version_key()]).await?.swap_remove(0);
    let row = decode_version(row.as_deref());
    let (version, stable) = (announced.max(row), row >= announced);
    let noted = if stable { Stored::new() } else { read_noted(&mut txn, row, version).await? };
    let last_note = if noted.is_empty() { row } else { version };
    let changed = match known {
        Some(known) => read_changed(&mut txn, known, (row, last_note), (version, stable)).await?,
        None => None,
    };
    let databases = match changed {
        Some(databases) => databases,
        None => read_all(&mut txn, version, stable).await?,
    };
    let read_at = txn.snapshot().await?;
    txn.rollback().await;
    Ok(Loaded { version, stable, row, read_at, at: Instant::now(), noted, databases })
}

/// The descriptors that notes beyond the version row name. Only [COMMIT PREPARED](crate::prepared_catalog) leaves such a note, and
/// these descriptors then change before the row does.
async fn read_noted(txn: &mut kv::Txn, row: u64, version: u64) -> SqlResult<Stored> {
    let Some(ids) = changed::between(txn, row, version).await? else {
        let (start, end) = keys::descriptor_span();
        return Ok(txn.scan_all(start, end).await?.into_iter().map(|(key, value)| (key, Some(value))).collect());
    };
    let keys: Vec<Bytes> = ids.into_iter().map(|(owner, oid)| keys::descriptor_key(owner, oid)).collect();
    let stored = if keys.is_empty() { Vec::new() } else { txn.get(&keys).await? };
    Ok(keys.into_iter().zip(stored).collect())
}

/// Known catalogs with what has changed since; `None` if everything has to be read.
async fn read_changed(
    txn: &mut kv::Txn,
    known: &Loaded,
    (row, last_note): (u64, u64),
    (version, stable): (u64, bool),
) -> SqlResult<Option<Databases>> {
    let Some(changed) = changed::between(txn, known.row, last_note).await? else { return Ok(None) };
    let ids: Vec<Id> = changed.into_iter().collect();
    let keys: Vec<Bytes> = ids.iter().map(|(owner, oid)| keys::descriptor_key(*owner, *oid)).collect();
    let stored = if keys.is_empty() { Vec::new() } else { txn.get(&keys).await? };
    let changes = txn.client().catalog_changes();
    let is_stable = |database: Oid| stable || changes.spare(database.0, CatalogVersion(row), CatalogVersion(version));
    Ok(Some(known.databases.changed(decode_all(ids.into_iter().zip(stored))?, version, is_stable)))
}

fn decode_all(stored: impl IntoIterator<Item = (Id, Option<Bytes>)>) -> SqlResult<Vec<(Id, Option<Descriptor>)>> {
    stored.into_iter().map(|(id, stored)| Ok((id, stored.as_deref().map(codec::decode).transpose()?))).collect()
}

/// Reads every descriptor: a snapshot for each database, of the shared objects and its own.
async fn read_all(txn: &mut kv::Txn, version: u64, stable: bool) -> SqlResult<Databases> {
    let (start, end) = keys::descriptor_span();
    let mut objects = Vec::new();
    for (key, value) in txn.scan_all(start, end).await? {
        let Some(id) = keys::parse_descriptor_key(&key) else {
            return Err(SqlError::new(SqlState::DataCorrupted, "a catalog key cannot be read"));
        };
        objects.push((id, Some(codec::decode(&value)?)));
    }
    Ok(Databases::none().changed(objects, version, |_| stable))
}

/// The stored form of the version row.
pub(crate) fn encode_version(version: u64) -> Bytes {
    Bytes::copy_from_slice(&version.to_be_bytes())
}

pub(crate) fn decode_version(row: Option<&[u8]>) -> u64 {
    row.and_then(|row| row.try_into().ok()).map_or(0, u64::from_be_bytes)
}
