//! Cutting exported versions into data files, which are compressed and stored while the next ones are read.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::{StreamExt, stream::FuturesOrdered};
use object_store::PutMode;
use proto::kv::Revision;
use sql_error::{SqlError, SqlResult};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use crate::{
    Manifest, Repository, blocking, data_file,
    manifest::{FileEntry, Part},
};

/// Bytes of keys and values from which a file is full. With [`UPLOADS_MAX`] it bounds the memory of a backup.
const FILE_BYTES: u64 = 8 << 20;
/// What a version takes in memory beside its key and value.
const REVISION_BYTES: u64 = size_of::<Revision>() as u64;
const UPLOADS_MAX: usize = 3;

/// Bytes of keys and values that a job has moved, and about how many it will; 0 if that is not known.
#[derive(Debug, Default)]
pub struct Progress {
    pub bytes: AtomicU64,
    pub total_bytes: AtomicU64,
}

pub(crate) struct Writer<'a> {
    repository: &'a Repository,
    progress: &'a Progress,
    manifest: Manifest,
    /// Bytes a second, and when the bytes so far are due at that rate.
    rate: u64,
    due: Instant,
    pub(crate) pacer: kv::Pacer,
    part: Part,
    gathered: Vec<Revision>,
    gathered_bytes: u64,
    uploads: FuturesOrdered<AbortOnDropHandle<SqlResult<FileEntry>>>,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(repository: &'a Repository, manifest: Manifest, rate: u64, progress: &'a Progress) -> Self {
        let (gathered, uploads, pacer) = Default::default();
        let (due, part) = (Instant::now(), Part::Catalog);
        Self { repository, progress, manifest, rate, due, pacer, part, gathered, gathered_bytes: 0, uploads }
    }

    pub(crate) async fn add(&mut self, part: Part, mut page: Vec<Revision>) -> SqlResult<()> {
        if part != self.part || self.gathered_bytes + REVISION_BYTES * self.gathered.len() as u64 >= FILE_BYTES {
            self.close_file().await?;
            self.part = part;
        }
        if part == Part::Base {
            // No restore reads them, and they would not compress.
            page.iter_mut().for_each(|revision| revision.commit_ts = 0);
        }
        let bytes =
            page.iter().map(|one| one.key.len() + one.value.as_ref().map_or(0, |value| value.len())).sum::<usize>();
        self.gathered.append(&mut page);
        self.gathered_bytes += bytes as u64;
        self.progress.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        // Time that was lost waiting for the store is not made up for with a burst.
        self.due = Instant::now().max(self.due + Duration::from_secs_f64(bytes as f64 / self.rate as f64));
        self.pacer.sleep_until(self.due).await;
        Ok(())
    }

    async fn close_file(&mut self) -> SqlResult<()> {
        if self.gathered.is_empty() {
            return Ok(());
        }
        self.wait_for_uploads(UPLOADS_MAX - 1).await?;
        let name = self.manifest.file_name(self.manifest.files.len() + self.uploads.len());
        let (repository, key) = (self.repository.clone(), self.repository.key_of(&self.manifest).await?);
        let (revisions, raw_bytes) = (std::mem::take(&mut self.gathered), std::mem::take(&mut self.gathered_bytes));
        let (part, name) = (self.part, Arc::<str>::from(name));
        self.uploads.push_back(AbortOnDropHandle::new(tokio::spawn(async move {
            let storages: BTreeSet<u32> = revisions.iter().filter_map(|one| proto::table_id(&one.key)).collect();
            let own_name = Arc::clone(&name);
            let stored = blocking(move || data_file::encode(&own_name, revisions, key.as_deref())).await??;
            let (bytes, crc32c) = (stored.len() as u64, crc32c::crc32c(&stored));
            repository.location().put(&name, stored, PutMode::Overwrite).await?;
            Ok(FileEntry { part, bytes, crc32c, raw_bytes, storages: storages.into_iter().collect() })
        })));
        Ok(())
    }

    async fn wait_for_uploads(&mut self, left: usize) -> SqlResult<()> {
        while self.uploads.len() > left
            && let Some(done) = self.uploads.next().await
        {
            self.manifest.files.push(done.map_err(|error| SqlError::internal(error.to_string()))??);
        }
        Ok(())
    }

    /// The manifest, once all of its files are stored.
    pub(crate) async fn finish(mut self) -> SqlResult<Manifest> {
        self.close_file().await?;
        self.wait_for_uploads(0).await?;
        Ok(self.manifest)
    }
}
