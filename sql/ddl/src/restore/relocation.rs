//! Moving the keys of restored tables to their new storage, at the coordinator and in the tasks that load a file each.

use std::{collections::HashMap, sync::Arc};

use access::rows::{decode_table, encode_table, yield_point};
use bytes::Bytes;
use catalog::{IndexId, TableDescriptor, key};
use kv::{PackedKeys, TaskAttempt};
use prost::Message;
use proto::{NewEntry, kv::Revision};
use sql_error::SqlResult;

use super::large_objects;

/// A larger value would keep its whole batch from being loaded.
const LOADED_VALUE_MAX: usize = 1 << 20;

/// A table as it will be, and the indexes that are restored.
pub(super) struct Target {
    pub(super) table: Arc<TableDescriptor>,
    pub(super) indexes: Vec<IndexId>,
}

impl Target {
    /// Key and value here; `None` for a key that is not restored. They are copies, so a few rows do not keep a file in memory.
    pub(super) fn moved(&self, key: &[u8], value: Option<&[u8]>) -> Option<(Vec<u8>, Option<Vec<u8>>)> {
        let index = key::index_of(key).filter(|index| self.indexes.contains(index))?;
        let moved =
            |value: &[u8]| if key::points_to_rows(index) { key::moved_to(&self.table, value) } else { value.to_vec() };
        Some((key::moved_to(&self.table, key), value.map(moved)))
    }

    pub(super) fn encode(&self, former_storage: u32) -> SqlResult<EncodedTarget> {
        let indexes = self.indexes.iter().map(|index| index.0).collect();
        Ok(EncodedTarget { former_storage, table: encode_table(&self.table)?, indexes })
    }
}

/// Whether the first version of a key is loaded. Others are written by transactions of the coordinator.
pub(super) fn is_loaded(first: &Revision) -> bool {
    first.value.as_ref().is_some_and(|value| value.len() <= LOADED_VALUE_MAX) && !large_objects::is_theirs(&first.key)
}

#[derive(Message)]
pub(super) struct EncodedTarget {
    #[prost(uint32, tag = 1)]
    former_storage: u32,
    #[prost(bytes = "bytes", tag = 2)]
    table: Bytes,
    #[prost(uint32, repeated, tag = 3)]
    indexes: Vec<u32>,
}

/// The input of a task of [`TaskKind::Restore`](proto::kv::TaskKind::Restore). Its output says whether the file also has keys
/// that are not loaded.
#[derive(Message)]
pub struct FileTask {
    /// See [`BaseFile::reference`](super::BaseFile::reference).
    #[prost(bytes = "bytes", tag = 1)]
    pub file: Bytes,
    #[prost(message, repeated, tag = 2)]
    pub(super) targets: Vec<EncodedTarget>,
}

impl FileTask {
    /// Loads what the worker has read from the file. Answers the output.
    #[boxed::future]
    pub async fn load(&self, task: &TaskAttempt, revisions: Vec<Revision>) -> SqlResult<Vec<u8>> {
        let mut targets = HashMap::new();
        for target in &self.targets {
            let indexes = target.indexes.iter().copied().map(IndexId).collect();
            targets.insert(target.former_storage, Target { table: decode_table(&target.table)?, indexes });
        }
        let (mut entries, has_others) = (PackedKeys::default(), !revisions.iter().all(is_loaded));
        for Revision { key, value, .. } in revisions.into_iter().filter(is_loaded) {
            yield_point().await?;
            let target = proto::table_id(&key).and_then(|storage| targets.get(&storage));
            if let Some((key, Some(value))) = target.and_then(|target| target.moved(&key, value.as_deref())) {
                entries.push(NewEntry { key: &key, value: &value, alone: false });
            }
        }
        task.load(entries).await?;
        Ok(has_others.encode_to_vec())
    }
}
