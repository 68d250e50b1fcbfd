//! Carries out the [tasks](kv::Tasks) that any node's jobs and statements give to this one.

use std::collections::HashMap;

use access::CancelHandle;
use backup::{ExportTask, FileReference, JobAttempt, Repository};
use catalog_store::jobs::{BackupTask, Job, RestoreTask, Task};
use ddl::restore::FileTask;
use kv::{BoxFuture, Pacer, TaskAttempt, TaskHost};
use parking_lot::Mutex;
use prost::Message;
use proto::kv::TaskKind;
use session::Engine;
use sql_error::{SqlError, SqlResult};

use crate::runner::superseded;

pub(crate) struct Host {
    engine: Engine,
    /// By job, with its attempt. Deriving a key takes longer than a task.
    repositories: Mutex<HashMap<u64, (JobAttempt, Repository)>>,
}

impl TaskHost for Host {
    fn run<'a>(&'a self, task: &'a TaskAttempt) -> BoxFuture<'a, SqlResult<Vec<u8>>> {
        // Watched as a statement is, so that a long computation hands its thread's other work over.
        Box::pin(async move { CancelHandle::default().watch(None, self.dispatch(task)).await })
    }
}

impl Host {
    pub(crate) fn new(engine: Engine) -> Self {
        Self { engine, repositories: Mutex::default() }
    }

    /// Forgets the credentials of all other jobs.
    pub(crate) fn keep_only(&self, jobs: &[Job]) {
        self.repositories.lock().retain(|id, _| jobs.iter().any(|job| job.id == *id));
    }

    async fn dispatch(&self, task: &TaskAttempt) -> SqlResult<Vec<u8>> {
        match task.kind()? {
            TaskKind::Backup => {
                let input: ExportTask = task.input()?;
                input.run(task, &self.repository(input.sibling.job).await?).await
            }
            TaskKind::Restore => self.restore(task).await,
            TaskKind::Backfill => ddl::backfill::run_task(&self.engine, task).await,
            TaskKind::OnlineBackfill => ddl::online_index::run_task(&self.engine, task).await,
            TaskKind::Analyze => access::statistics::run_task(task, &**self.engine.queries()).await,
        }
    }

    async fn restore(&self, task: &TaskAttempt) -> SqlResult<Vec<u8>> {
        let (input, mut pacer): (FileTask, _) = (task.input()?, Pacer::default());
        let file = decode_reference(&input.file)?;
        let output = input.load(task, file.read(&self.repository(file.job).await?).await?).await?;
        pacer.pause(task.client()).await;
        Ok(output)
    }

    async fn repository(&self, of: JobAttempt) -> SqlResult<Repository> {
        if let Some((_, known)) = self.repositories.lock().get(&of.id).filter(|(attempt, _)| *attempt == of) {
            return Ok(known.clone());
        }
        let job = Job::get(self.engine.client(), of.id).await?.filter(|job| job.attempt == of.attempt);
        let destination = match self.engine.store().credentials.open(job.ok_or_else(superseded)?)?.task {
            Some(
                Task::Backup(BackupTask { destination, .. })
                | Task::Restore(RestoreTask { source: Some(destination), .. }),
            ) => destination,
            _ => return Err(superseded()),
        };
        let opened = Repository::open(&destination, false).await?;
        self.repositories.lock().insert(of.id, (of, opened.clone()));
        Ok(opened)
    }
}

pub(crate) fn decode_reference(bytes: &[u8]) -> SqlResult<FileReference> {
    FileReference::decode(bytes).map_err(|error| SqlError::internal(error.to_string()))
}
