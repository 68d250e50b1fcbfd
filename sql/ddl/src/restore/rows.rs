//! Writing the rows and index entries of restored tables under their new storage ids.
//!
//! The first version of each key is [loaded](kv::Txn::load). Later ones are committed over them by small transactions, which
//! nobody sees either: the restore's own transaction would have to keep an intent for each.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use access::rows::{wire_span, yield_point};
use bytes::Bytes;
use catalog::{IndexId, TableDescriptor, key};
use catalog_store::history::Versions;
use futures::{StreamExt, TryStreamExt, stream};
use kv::{NewKey, RowLock, TxnOptions};
use proto::kv::{LockMode, Revision, WaitPolicy};
use sql_error::{SqlError, SqlResult};

use super::{
    Plan, Source,
    large_objects::{self, LargeObjects},
};
use crate::Changes;

/// Bytes that are gathered before they are written, with what each key takes beside itself and its value.
const GATHERED_BYTES: usize = 32 << 20;
const ENTRY_BYTES: usize = 96;
/// A larger value would keep its whole batch from being loaded.
const LOADED_VALUE_MAX: usize = 1 << 20;
/// Keys of one small transaction, and how many of those run at once.
const COMMIT_KEYS: usize = 1024;
const COMMITS_AT_ONCE: usize = 4;

type Write = (Bytes, Option<Bytes>);

struct Target {
    table: Arc<TableDescriptor>,
    indexes: Vec<IndexId>,
    /// Its storage will be reclaimed if the restore fails.
    is_noted: bool,
}

struct Loader<'l, 'c> {
    changes: &'l mut Changes<'c>,
    /// By the storage id that they had.
    targets: HashMap<u32, Target>,
    large_objects: LargeObjects,
    first: Vec<NewKey>,
    /// The newest version so far of each key, with its timestamp.
    newer: BTreeMap<Bytes, (u64, Option<Bytes>)>,
    bytes: usize,
}

pub(super) async fn load(changes: &mut Changes<'_>, plan: &mut Plan, source: &dyn Source) -> SqlResult<()> {
    let large_objects = LargeObjects::new(plan)?;
    let (mut spans, mut targets): (Vec<_>, _) = (large_objects.spans().collect(), HashMap::new());
    for (old, new) in &plan.tables {
        let (indexes, of_indexes): (_, Vec<_>) = key::stored_spans(old).into_iter().unzip();
        spans.extend(of_indexes.into_iter().flatten().map(wire_span));
        targets.insert(old.storage_id, Target { table: Arc::clone(new), indexes, is_noted: false });
    }
    let mut loader = Loader { changes, targets, large_objects, first: Vec::new(), newer: BTreeMap::new(), bytes: 0 };
    let (mut versions, mut pacer) = (source.versions(spans), kv::Pacer::default());
    while let Some(batch) = versions.try_next().await? {
        match batch {
            Versions::First(revisions) => loader.add(revisions, true).await?,
            Versions::Newer(revisions) => loader.add(revisions, false).await?,
        }
        if kv::Pacer::is_wanted(loader.changes.store.client()) {
            loader.settle().await?;
        }
        pacer.pace(loader.changes.store.client()).await;
    }
    loader.write().await?;
    loader.settle().await?;
    plan.first_free_id = plan.first_free_id.max(loader.large_objects.highest + 1);
    // The commit must land above everything that the small transactions have written.
    changes.txn.kv.newest_reader().await?;
    Ok(())
}

impl Loader<'_, '_> {
    async fn add(&mut self, revisions: Vec<Revision>, is_first: bool) -> SqlResult<()> {
        for Revision { key, value, commit_ts } in revisions {
            yield_point().await?;
            let Some((key, value)) = self.moved(&key, value).await? else { continue };
            self.bytes += key.len() + value.as_ref().map_or(0, Bytes::len) + ENTRY_BYTES;
            match value {
                Some(value) if is_first && value.len() <= LOADED_VALUE_MAX && !large_objects::is_theirs(&key) => {
                    self.first.push(NewKey { key, value, guarded: true });
                }
                value if self.newer.get(&key).is_none_or(|(known, _)| *known < commit_ts) => {
                    self.newer.insert(key, (commit_ts, value));
                }
                _ => {}
            }
        }
        // Only between batches: within one, an older version may follow a newer one.
        if self.bytes >= GATHERED_BYTES { self.write().await } else { Ok(()) }
    }

    /// Key and value here; `None` for a key that is not restored.
    async fn moved(&mut self, key: &[u8], value: Option<Bytes>) -> SqlResult<Option<Write>> {
        let target = proto::table_id(key).and_then(|storage| self.targets.get_mut(&storage));
        let Some(target) = target else { return self.large_objects.moved(key, value.as_deref()) };
        let Some(index) = key::index_of(key).filter(|index| target.indexes.contains(index)) else { return Ok(None) };
        if !std::mem::replace(&mut target.is_noted, true) {
            let txn = &mut self.changes.txn;
            Box::pin(txn.own_storage.note(txn.kv, catalog_store::dropped(&target.table)?)).await?;
        }
        // Copied, so that a few rows do not keep a whole file in memory.
        let value =
            value.map(
                |value| if key::points_to_rows(index) { key::moved_to(&target.table, &value) } else { value.to_vec() },
            );
        Ok(Some((key::moved_to(&target.table, key).into(), value.map(Bytes::from))))
    }

    async fn write(&mut self) -> SqlResult<()> {
        self.bytes = 0;
        let mut first = std::mem::take(&mut self.first);
        self.settle().await?;
        if !first.is_empty() && !self.changes.txn.kv.load(&mut first).await? {
            commit_all(self.changes.store.client(), first.into_iter().map(|new| (new.key, Some(new.value))).collect())
                .await?;
        }
        if self.newer.is_empty() {
            return Ok(());
        }
        self.settle().await?;
        let writes = std::mem::take(&mut self.newer).into_iter().map(|(key, (_, value))| (key, value));
        let (shared, own): (Vec<Write>, _) = writes.partition(|(key, _)| large_objects::is_theirs(key));
        for (key, value) in shared {
            match value {
                Some(value) => self.changes.txn.kv.put_guarded(key, value),
                None => self.changes.txn.kv.delete_guarded(key),
            }
        }
        self.changes.txn.kv.relieve().await?;
        commit_all(self.changes.store.client(), own).await
    }

    async fn settle(&mut self) -> SqlResult<()> {
        let is_whole = self.changes.txn.kv.settle_pipelined().await?;
        if is_whole { Ok(()) } else { Err(catalog_store::changed_concurrently()) }
    }
}

async fn commit_all(client: &kv::Client, writes: Vec<Write>) -> SqlResult<()> {
    let chunks: Vec<_> = writes.chunks(COMMIT_KEYS).map(|chunk| commit(client, chunk)).collect();
    stream::iter(chunks).buffer_unordered(COMMITS_AT_ONCE).try_collect().await
}

async fn commit(client: &kv::Client, writes: &[Write]) -> Result<(), SqlError> {
    let mut txn = client.begin(TxnOptions::default());
    let keys: Vec<Bytes> = writes.iter().map(|(key, _)| key.clone()).collect();
    // The locks put the commit above the versions that there are.
    txn.lock(&keys, RowLock { mode: LockMode::Update, wait: WaitPolicy::Block, timeout_ms: 0 }).await?;
    for (key, value) in writes {
        match value {
            Some(value) => txn.put(key.clone(), value.clone()),
            None => txn.delete(key.clone()),
        }
        txn.relieve().await?;
    }
    Ok(txn.commit().await.map(drop)?)
}
