//! Data files that other nodes write and read.
//!
//! A backup's task writes the next file of one shard and answers what is left of it, so a lost node costs a file or two. Each
//! attempt names its file at random: one that was given up on may still write, and must not replace what the manifest describes.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use kv::{Client, Export, Pacer, TaskAttempt, Tasks};
use prost::Message;
use proto::kv::{self as wire, Revision, TaskKind, export::Mode};
use serde::{Serialize, de::DeserializeOwned};
use sql_error::{SqlError, SqlResult};

use crate::{
    Manifest, Progress, Repository,
    manifest::{FileEntry, Part},
    writer::{FILE_BYTES, Gathered, Throttle},
};

/// One start of a job. A worker reads the location and its credentials from the job, so no task carries them.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct JobAttempt {
    #[prost(uint64, tag = 1)]
    pub id: u64,
    #[prost(uint64, tag = 2)]
    pub attempt: u64,
}

/// One file of a backup, as a worker is told of it.
#[derive(Clone, Message)]
pub struct FileReference {
    #[prost(message, required, tag = 1)]
    pub job: JobAttempt,
    /// JSON of the manifest with only this file.
    #[prost(bytes = "bytes", tag = 2)]
    manifest: Bytes,
}

impl FileReference {
    pub(crate) fn new(job: JobAttempt, manifest: &Manifest, position: usize) -> SqlResult<Self> {
        Ok(Self { job, manifest: to_json(&manifest.with_only(position))? })
    }

    #[boxed::future]
    pub async fn read(&self, repository: &Repository) -> SqlResult<Vec<Revision>> {
        repository.read_file(&from_json(&self.manifest)?, 0).await
    }
}

/// The input of a task of [`TaskKind::Backup`].
#[derive(Message)]
pub struct ExportTask {
    /// A file that the coordinator has written. A worker that does not find it sees another directory or store.
    #[prost(message, required, tag = 1)]
    pub sibling: FileReference,
    /// Its spans are the task's.
    #[prost(message, required, tag = 2)]
    export: wire::Export,
    #[prost(uint64, tag = 3)]
    file_bytes: u64,
}

#[derive(Message)]
struct Output {
    /// JSON of its entry in the manifest, unless there was nothing to write.
    #[prost(bytes = "bytes", optional, tag = 1)]
    file: Option<Bytes>,
    #[prost(message, required, tag = 2)]
    rest: wire::Export,
}

impl ExportTask {
    /// Answers the output.
    #[boxed::future]
    pub async fn run(&self, task: &TaskAttempt, repository: &Repository) -> SqlResult<Vec<u8>> {
        let (client, manifest): (_, Manifest) = (task.client(), from_json(&self.sibling.manifest)?);
        repository.location().check_exists(&manifest.file_name(0)).await?;
        let mut export = Export::resume(client, wire::Export { spans: task.spans().to_vec(), ..self.export.clone() });
        let part = if self.export.mode() == Mode::Snapshot { Part::Base } else { Part::History };
        let (key, mut gathered, mut pacer) =
            (repository.key_of(&manifest).await?, Gathered::new(part), Pacer::default());
        while gathered.memory() < self.file_bytes
            && let Some(page) = export.next_page().await?
        {
            gathered.add(page);
        }
        let mut output = Output { file: None, rest: export.rest() };
        if !gathered.is_empty() {
            // Above every position.
            let id = rand::random::<u64>() | 1 << 63;
            let stored = gathered.store(repository.clone(), manifest.name_of_id(id), key).await?;
            output.file = Some(to_json(&FileEntry { id: Some(id), ..stored })?);
        }
        if manifest.is_full() {
            pacer.pause(client).await;
        }
        Ok(output.encode_to_vec())
    }
}

/// Has tasks write the rest of some exports of one shard each, and adds their files to a manifest that has their beginnings.
pub(crate) async fn finish_exports(
    client: &Client,
    (job, rate): (JobAttempt, u64),
    manifest: &mut Manifest,
    mut rests: Vec<wire::Export>,
    progress: &Progress,
) -> SqlResult<()> {
    let (mut tasks, mut throttle) = (Tasks::new(client), Throttle::new(rate));
    // At a low rate, a whole file at once would be a burst.
    let (sibling, file_bytes) = (FileReference::new(job, manifest, 0)?, rate.clamp(1, FILE_BYTES));
    loop {
        for mut export in rests.drain(..).filter(|rest| !rest.spans.is_empty()) {
            let spans = std::mem::take(&mut export.spans);
            let input = ExportTask { sibling: sibling.clone(), export, file_bytes };
            tasks.push(TaskKind::Backup, input.encode_to_vec().into(), spans, ());
        }
        let Some(((), output)) = tasks.next::<Output>().await? else { return Ok(()) };
        client.check_snapshot(output.rest.since_ts)?;
        rests.push(output.rest);
        if let Some(file) = output.file.as_deref().map(from_json::<FileEntry>).transpose()? {
            progress.bytes.fetch_add(file.raw_bytes, Ordering::Relaxed);
            tokio::time::sleep_until(throttle.due_after(file.raw_bytes)).await;
            manifest.files.push(file);
        }
    }
}

fn to_json(value: &impl Serialize) -> SqlResult<Bytes> {
    serde_json::to_vec(value).map(Bytes::from).map_err(|error| SqlError::internal(error.to_string()))
}

fn from_json<T: DeserializeOwned>(json: &[u8]) -> SqlResult<T> {
    serde_json::from_slice(json).map_err(|error| SqlError::internal(error.to_string()))
}
