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
    encryption::Key,
    manifest::{FileEntry, Part},
};

/// Bytes of keys and values from which a file is full. With [`UPLOADS_MAX`] it bounds the memory of a backup.
pub(crate) const FILE_BYTES: u64 = 8 << 20;
/// What a version takes in memory beside its key and value.
const REVISION_BYTES: u64 = size_of::<Revision>() as u64;
const UPLOADS_MAX: usize = 3;

/// Bytes of keys and values that a job has moved, and about how many it will; 0 if that is not known.
#[derive(Debug, Default)]
pub struct Progress {
    pub bytes: AtomicU64,
    pub total_bytes: AtomicU64,
}

/// The versions of one file.
pub(crate) struct Gathered {
    part: Part,
    revisions: Vec<Revision>,
    raw_bytes: u64,
}

impl Gathered {
    pub(crate) fn new(part: Part) -> Self {
        Self { part, revisions: Vec::new(), raw_bytes: 0 }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.revisions.is_empty()
    }

    pub(crate) fn memory(&self) -> u64 {
        self.raw_bytes + REVISION_BYTES * self.revisions.len() as u64
    }

    /// Answers the bytes of the page's keys and values.
    pub(crate) fn add(&mut self, mut page: Vec<Revision>) -> u64 {
        if self.part == Part::Base {
            // No restore reads them, and they would not compress.
            page.iter_mut().for_each(|revision| revision.commit_ts = 0);
        }
        let bytes = raw_bytes(&page);
        self.revisions.append(&mut page);
        self.raw_bytes += bytes;
        bytes
    }

    pub(crate) async fn store(
        self,
        repository: Repository,
        name: String,
        key: Option<Arc<Key>>,
    ) -> SqlResult<FileEntry> {
        let (Self { part, revisions, raw_bytes }, own_name) = (self, name.clone());
        let storages: BTreeSet<u32> = revisions.iter().filter_map(|one| proto::table_id(&one.key)).collect();
        let stored = blocking(move || data_file::encode(&own_name, revisions, key.as_deref())).await??;
        let (bytes, crc32c) = (stored.len() as u64, crc32c::crc32c(&stored));
        repository.location().put(&name, stored, PutMode::Overwrite).await?;
        Ok(FileEntry { part, bytes, crc32c, raw_bytes, storages: storages.into_iter().collect(), id: None })
    }
}

pub(crate) fn raw_bytes(page: &[Revision]) -> u64 {
    page.iter().map(|one| (one.key.len() + one.value.as_ref().map_or(0, |value| value.len())) as u64).sum()
}

/// Bytes a second, and when the bytes so far are due at that rate.
pub(crate) struct Throttle {
    rate: u64,
    due: Instant,
}

impl Throttle {
    pub(crate) fn new(rate: u64) -> Self {
        Self { rate, due: Instant::now() }
    }

    /// Time that was lost waiting for the store is not made up for with a burst.
    pub(crate) fn due_after(&mut self, bytes: u64) -> Instant {
        self.due = Instant::now().max(self.due + Duration::from_secs_f64(bytes as f64 / self.rate as f64));
        self.due
    }
}

pub(crate) struct Writer<'a> {
    repository: &'a Repository,
    progress: &'a Progress,
    manifest: Manifest,
    throttle: Throttle,
    pacer: kv::Pacer,
    gathered: Gathered,
    uploads: FuturesOrdered<AbortOnDropHandle<SqlResult<FileEntry>>>,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(repository: &'a Repository, manifest: Manifest, rate: u64, progress: &'a Progress) -> Self {
        let (throttle, gathered, (uploads, pacer)) =
            (Throttle::new(rate), Gathered::new(Part::Catalog), Default::default());
        Self { repository, progress, manifest, throttle, pacer, gathered, uploads }
    }

    pub(crate) async fn add(&mut self, part: Part, page: Vec<Revision>) -> SqlResult<()> {
        if part != self.gathered.part || self.gathered.memory() >= FILE_BYTES {
            self.close_file().await?;
            self.gathered.part = part;
        }
        let bytes = self.gathered.add(page);
        self.progress.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.pacer.sleep_until(self.throttle.due_after(bytes)).await;
        Ok(())
    }

    /// An incremental backup does not pause: it has to keep up with the writes that it would yield to.
    pub(crate) async fn pace(&mut self, client: &kv::Client) {
        if self.manifest.is_full() {
            self.pacer.pace(client).await;
        }
    }

    async fn close_file(&mut self) -> SqlResult<()> {
        if self.gathered.is_empty() {
            return Ok(());
        }
        self.wait_for_uploads(UPLOADS_MAX - 1).await?;
        let name = self.manifest.file_name(self.manifest.files.len() + self.uploads.len());
        let (key, next) = (self.repository.key_of(&self.manifest).await?, Gathered::new(self.gathered.part));
        let upload = std::mem::replace(&mut self.gathered, next).store(self.repository.clone(), name, key);
        self.uploads.push_back(AbortOnDropHandle::new(tokio::spawn(upload)));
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
