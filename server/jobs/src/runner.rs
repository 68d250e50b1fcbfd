//! One job on this node: claiming it, telling its progress, and what becomes of its failures.

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use backup::{JobAttempt, Progress};
use catalog_store::{
    jobs::{BackupTask, Job, JobState, Task},
    records::{self, Claim, Record},
    replication::StreamStatus,
};
use parking_lot::Mutex;
use session::Engine;
use sql_error::{SqlError, SqlResult, SqlState};

use crate::{backups, owner, restores, subscription};

/// How often a runner stores its progress, and so learns that it is to stop.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
/// Starts after which a backup or a restore fails for good, whether they ended in transient errors or with their node.
const ATTEMPTS_MAX: u64 = 8;
/// The pause before a schedule or a subscription goes on after an error.
const RETRY_PAUSE: Duration = Duration::from_secs(3);

/// A job that this node has started.
pub(crate) struct Running {
    pub(crate) engine: Engine,
    /// As it was at the start.
    pub(crate) job: Job,
    pub(crate) progress: Arc<Progress>,
    pub(crate) stream: Mutex<Option<StreamStatus>>,
}

pub(crate) fn superseded() -> SqlError {
    SqlError::new(SqlState::QueryCanceled, "the job was cancelled, changed or taken over")
}

/// Runs a job unless another node has claimed it. The job's own errors are stored with it; those returned are of claiming and storing.
pub(crate) async fn run(engine: Engine, id: u64) -> SqlResult<()> {
    let claimed = async {
        let (client, name) = (engine.client(), id.to_string());
        let Some(claim) = Claim::take::<Job>(client, &name, 0).await? else { return Ok(()) };
        let start = |job: Option<Job>| match job.filter(|job| job.state.needs_runner()) {
            Some(job) => {
                let (job, credentials) = (
                    Job { attempt: job.attempt + 1, node: client.node(), stream: None, ..job },
                    &engine.store().credentials,
                );
                // Anew, since the cluster may have been upgraded or got another secret. `supervise` reports a failure.
                credentials
                    .open(job.clone())
                    .map_or(Ok(job), |opened| credentials.seal(opened, client.cluster_version()))
                    .map(Some)
            }
            None => Err(superseded()),
        };
        let job = records::update(client, &name, start).await?.ok_or_else(superseded)?;
        let ended = Running { engine: engine.clone(), job, progress: Arc::default(), stream: Mutex::default() }
            .supervise()
            .await;
        claim.release().await;
        ended
    };
    claimed.await.or_else(|error| if error.state() == SqlState::QueryCanceled { Ok(()) } else { Err(error) })
}

/// Why a job has not come to its end.
enum Stop {
    Failed(SqlError),
    /// Its owner has lost the rights for it.
    Revoked(SqlError),
}

impl Running {
    pub(crate) fn attempt(&self) -> JobAttempt {
        JobAttempt { id: self.job.id, attempt: self.job.attempt }
    }

    async fn work(&self, recurs: bool) -> SqlResult<()> {
        let Some(task) = &self.engine.store().credentials.open(self.job.clone())?.task else { return Ok(()) };
        match task {
            _ if !recurs && self.job.attempt > ATTEMPTS_MAX => {
                Err(SqlError::new(SqlState::ConnectionFailure, format!("the job was interrupted {ATTEMPTS_MAX} times")))
            }
            Task::Backup(task) => Box::pin(backups::run(self, task)).await,
            Task::Restore(task) => {
                let began = Instant::now();
                Box::pin(restores::run(self, task)).await?;
                telemetry::metrics::JobKind::Restore.histogram().observe(began.elapsed());
                Ok(())
            }
            Task::Subscription(subscription) => Box::pin(subscription::run(self, subscription)).await,
        }
    }

    /// Begins the work only if the owner has the rights for it, and drops it when they are lost.
    async fn while_allowed(&self, work: impl Future<Output = SqlResult<()>>) -> Result<(), Stop> {
        if let Some(refusal) = owner::refusal(&self.engine, &self.job).await.map_err(Stop::Failed)? {
            return Err(Stop::Revoked(refusal));
        }
        tokio::select! {
            done = work => done.map_err(Stop::Failed),
            refusal = owner::revoked(&self.engine, &self.job) => Err(Stop::Revoked(refusal)),
        }
    }

    async fn supervise(&self) -> SqlResult<()> {
        let Some(task) = &self.job.task else { return Ok(()) };
        let recurs = matches!(task, Task::Subscription(_) | Task::Backup(BackupTask { schedule: Some(_), .. }));
        let (goes_on, error) = match self.watched(self.while_allowed(self.work(recurs))).await? {
            Ok(()) => return Ok(()),
            Err(Stop::Failed(error)) => {
                (recurs || (error.state().is_transient() && self.job.attempt < ATTEMPTS_MAX), error)
            }
            // A subscription keeps its slot and its position for another owner.
            Err(Stop::Revoked(error)) => (matches!(task, Task::Subscription(_)), error),
        };
        *self.stream.lock() = None;
        tracing::warn!(job = self.job.id, what = self.job.what, %error, "a job has met an error");
        let now_ms = self.engine.client().timestamp().await?.millis();
        let fail = |job: &mut Job| {
            job.error = Some((error.code().to_owned(), error.message().to_owned()));
            job.stream = None;
            if !goes_on {
                job.end(JobState::Failed, now_ms);
            }
        };
        self.update(fail).await?;
        if recurs && goes_on {
            self.watched(tokio::time::sleep(RETRY_PAUSE)).await?;
        }
        Ok(())
    }

    /// Drops the work as soon as the job is no longer this runner's.
    async fn watched<T>(&self, work: impl Future<Output = T>) -> SqlResult<T> {
        let watch = async {
            loop {
                tokio::time::sleep(REPORT_INTERVAL).await;
                match self.report().await {
                    Err(error) if !error.state().is_transient() => return error,
                    _ => {}
                }
            }
        };
        tokio::select! {
            biased;
            done = work => Ok(done),
            error = watch => Err(error),
        }
    }

    async fn report(&self) -> SqlResult<()> {
        let stored = Job::get(self.engine.client(), self.job.id).await?;
        // A restore ends its job itself, and then has the other nodes to tell.
        let stored = stored
            .filter(|job| job.attempt == self.job.attempt || job.state == JobState::Done)
            .ok_or_else(superseded)?;
        let (bytes, total) =
            (self.progress.bytes.load(Ordering::Relaxed), self.progress.total_bytes.load(Ordering::Relaxed));
        let stream = *self.stream.lock();
        if stored.state != JobState::Running || (stored.bytes, stored.stream) == (bytes, stream) {
            return Ok(());
        }
        let total = if total == 0 { 0 } else { total.max(bytes) };
        let reported = self.update(|job| (job.bytes, job.total_bytes, job.stream) = (bytes, total, stream));
        // The next look tells why the job is no longer this runner's.
        reported.await.or_else(|error| if error.state() == SqlState::QueryCanceled { Ok(()) } else { Err(error) })
    }

    pub(crate) async fn update(&self, change: impl FnOnce(&mut Job)) -> SqlResult<()> {
        let checked = |job: Option<Job>| {
            let mut job = job.filter(|job| job.attempt == self.job.attempt).ok_or_else(superseded)?;
            change(&mut job);
            Ok(Some(job))
        };
        records::update(self.engine.client(), &self.job.name(), checked).await.map(drop)
    }
}
