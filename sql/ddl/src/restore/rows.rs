//! Writing the rows and index entries of restored tables under their new storage ids.
//!
//! The first version of each key is [loaded](kv::Txn::load), in a cluster by a task for each file. Later ones are committed over
//! them by small transactions, which nobody sees either: the restore's own transaction would have to keep an intent for each.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use access::rows::{row_spans, wire_span, yield_point};
use bytes::Bytes;
use catalog::key;
use catalog_store::history::{BaseFile, Versions};
use futures::{StreamExt, TryStreamExt, stream};
use kv::{NewKey, RowLock, Tasks, TxnOptions};
use prost::Message;
use proto::kv::{LockMode, Revision, TaskKind, WaitPolicy};
use sql_error::{SqlError, SqlResult};

use super::{
    FileTask, Plan, Source,
    large_objects::{self, LargeObjects},
    relocation::{Target, is_loaded},
};
use crate::Changes;

/// Bytes that are gathered before they are written, with what each key takes beside itself and its value.
const GATHERED_BYTES: usize = 32 << 20;
const ENTRY_BYTES: usize = 96;
/// Tasks that wait or run, each with the descriptors of its tables.
const QUEUED_FILES_MAX: usize = 256;
/// Keys of one small transaction, and how many of those run at once.
const COMMIT_KEYS: usize = 1024;
const COMMITS_AT_ONCE: usize = 4;

type Write = (Bytes, Option<Bytes>);

struct Loader<'l, 'c> {
    changes: &'l mut Changes<'c>,
    /// By the storage id that they had.
    targets: HashMap<u32, Target>,
    /// Those whose storage will be reclaimed if the restore fails.
    noted: BTreeSet<u32>,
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
        targets.insert(old.storage_id, Target { table: Arc::clone(new), indexes });
    }
    let (files, mut versions) = source.versions(spans, kv::can_distribute(changes.store.client()))?;
    let (noted, first, newer) = Default::default();
    let mut loader = Loader { changes, targets, noted, large_objects, first, newer, bytes: 0 };
    if !files.is_empty() {
        loader.distribute(source, files).await?;
    }
    let mut pacer = kv::Pacer::default();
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
        for revision in revisions {
            let (is_loaded, Revision { key, value, commit_ts }) = (is_first && is_loaded(&revision), revision);
            yield_point().await?;
            let Some((key, value)) = self.moved(&key, value).await? else { continue };
            self.bytes += key.len() + value.as_ref().map_or(0, Bytes::len) + ENTRY_BYTES;
            match value {
                Some(value) if is_loaded => {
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
        let target = proto::table_id(key).and_then(|storage| self.targets.get_key_value(&storage));
        let Some((&storage, target)) = target else { return self.large_objects.moved(key, value.as_deref()) };
        let Some((key, value)) = target.moved(key, value.as_deref()) else { return Ok(None) };
        self.note(storage).await?;
        Ok(Some((key.into(), value.map(Bytes::from))))
    }

    /// Has a target's storage reclaimed if the restore fails.
    async fn note(&mut self, storage: u32) -> SqlResult<()> {
        if self.noted.insert(storage) {
            let txn = &mut self.changes.txn;
            Box::pin(txn.own_storage.note(txn.kv, catalog_store::dropped(&self.targets[&storage].table)?)).await?;
        }
        Ok(())
    }

    /// Has a task load each file, and writes itself what cannot be loaded.
    async fn distribute(&mut self, source: &dyn Source, files: Vec<BaseFile>) -> SqlResult<()> {
        let (mut tasks, mut files) = (Tasks::new(self.changes.store.client()), files.into_iter());
        let (mut wanted, mut unfinished) = (QUEUED_FILES_MAX, Vec::new());
        loop {
            for file in files.by_ref().take(std::mem::replace(&mut wanted, 1)) {
                let mut input = FileTask { file: file.reference.clone(), targets: Vec::new() };
                for storage in &file.storages {
                    let Some(target) = self.targets.get(storage) else { continue };
                    input.targets.push(target.encode(*storage)?);
                    self.note(*storage).await?;
                }
                tasks.push(TaskKind::Restore, input.encode_to_vec().into(), Vec::new(), file);
            }
            let Some((file, has_others)) = tasks.next::<bool>().await? else { break };
            source.note_loaded(&file);
            unfinished.extend(has_others.then_some(file));
        }
        let loaded: Vec<_> = self.noted.iter().flat_map(|storage| row_spans(&self.targets[storage].table)).collect();
        tasks.hand_loads_to(self.changes.txn.kv, &loaded);
        for file in unfinished {
            let mut revisions = source.read(&file).await?;
            revisions.retain(|revision| !is_loaded(revision));
            self.add(revisions, true).await?;
        }
        Ok(())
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
