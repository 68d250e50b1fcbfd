//! A restore, from backups or from the cluster's own history.

use std::sync::{Arc, atomic::Ordering};

use backup::{Archive, JobAttempt, Progress, Repository};
use catalog_store::{
    history::{BaseFile, CatalogImage, Restored, Versions},
    jobs::{Job, RestoreTask},
};
use futures::{StreamExt, future::BoxFuture};
use kv::{ExportOf, SnapshotPin};
use proto::{
    Timestamp,
    kv::{Revision, Span},
};
use sql_error::{SqlError, SqlResult};
use types::Oid;

use crate::{runner::Running, task_host::decode_reference};

/// Shards whose history is read at once.
const SHARDS_AT_ONCE: usize = 4;

enum Origin {
    Archive(Archive),
    History(kv::Client, SnapshotPin),
}

struct Source {
    job: JobAttempt,
    origin: Origin,
    image: CatalogImage,
    progress: Arc<Progress>,
}

pub(crate) async fn run(running: &Running, task: &RestoreTask) -> SqlResult<()> {
    let (client, at) = (running.engine.client(), task.as_of.map(Timestamp));
    let (image, origin) = match &task.source {
        Some(destination) => {
            let archive = Archive::open(Repository::open(destination, false).await?, at).await?;
            (archive.image().await?, Origin::Archive(archive))
        }
        None => {
            let pin = client.pin_past(at.unwrap_or_default()).await?;
            (CatalogImage::read(client, None, pin.timestamp()).await?, Origin::History(client.clone(), pin))
        }
    };
    let source = Source { job: running.attempt(), origin, image, progress: Arc::clone(&running.progress) };
    Box::pin(ddl::restore::restore(&running.engine, &source, &task.target, &running.job)).await
}

impl ddl::restore::Source for Source {
    fn image(&self) -> &CatalogImage {
        &self.image
    }

    fn database(&self) -> Option<Oid> {
        match &self.origin {
            Origin::Archive(archive) => archive.database(),
            Origin::History(..) => None,
        }
    }

    fn versions(&self, spans: Vec<Span>, for_tasks: bool) -> SqlResult<Restored<'_>> {
        let (client, pin) = match &self.origin {
            Origin::Archive(archive) => {
                return archive.versions(&spans, for_tasks.then_some(self.job), Arc::clone(&self.progress));
            }
            Origin::History(client, pin) => (client, pin),
        };
        let pages = client.export(spans, ExportOf::Snapshot(pin.timestamp())).in_parallel(SHARDS_AT_ONCE);
        let counted = pages.map(|page| {
            let page = page?;
            let bytes: usize =
                page.iter().map(|row| row.key.len() + row.value.as_ref().map_or(0, |value| value.len())).sum();
            self.progress.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
            Ok(Versions::First(page))
        });
        Ok((Vec::new(), counted.boxed()))
    }

    fn read<'a>(&'a self, file: &'a BaseFile) -> BoxFuture<'a, SqlResult<Vec<Revision>>> {
        Box::pin(async {
            match &self.origin {
                Origin::Archive(archive) => decode_reference(&file.reference)?.read(&archive.repository).await,
                Origin::History(..) => Err(SqlError::internal("the cluster's history has no files")),
            }
        })
    }

    fn note_loaded(&self, file: &BaseFile) {
        self.progress.bytes.fetch_add(file.bytes, Ordering::Relaxed);
    }

    fn describe(&self, job: &mut Job) {
        job.as_of = match &self.origin {
            Origin::Archive(archive) => archive.at.0,
            Origin::History(_, pin) => pin.timestamp().0,
        };
        job.bytes = self.progress.bytes.load(Ordering::Relaxed);
        job.total_bytes = job.bytes;
    }
}
