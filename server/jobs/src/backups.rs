//! One backup, and schedules of them.

use std::{sync::atomic::Ordering, time::Duration};

use backup::{Manifest, Repository, Request};
use catalog_store::jobs::{BackupTask, Job, JobState, Schedule};
use kv::SnapshotPin;
use proto::Timestamp;
use sql_error::SqlResult;

use crate::{owner, runner::Running};

/// While nothing changes, a schedule writes a backup only so often.
const IDLE_MS: u64 = 60_000;

struct Backups<'r> {
    running: &'r Running,
    task: &'r BackupTask,
    repository: Repository,
    newest: Option<Manifest>,
}

pub(crate) async fn run(running: &Running, task: &BackupTask) -> SqlResult<()> {
    let repository = Repository::open(&task.destination, true).await?;
    let mut backups = Backups { running, task, newest: repository.newest().await?, repository };
    if let Some(schedule) = task.schedule {
        return backups.follow(schedule).await;
    }
    let (client, had_one) = (running.engine.client(), backups.newest.is_some());
    backups.create(&backup::timestamp(client).await?, task.full, false).await?;
    let now_ms = client.timestamp().await?.millis();
    let finish = |job: &mut Job| {
        backups.describe(job);
        if job.is_full && had_one && !task.full {
            job.notices
                .push("this backup is a full one: the cluster does not have the history since the last".to_owned());
        }
        job.end(JobState::Done, now_ms);
    };
    running.update(finish).await
}

impl Backups<'_> {
    async fn create(&mut self, at: &SnapshotPin, full: bool, skips_empty: bool) -> SqlResult<()> {
        let (engine, progress) = (&self.running.engine, &self.running.progress);
        // Asked after the timestamp was taken, so nothing that was written after a revocation is copied.
        if let Some(refusal) = owner::refusal(engine, &self.running.job).await? {
            return Err(refusal);
        }
        let database = match self.task.database {
            Some(oid) => Some((oid, engine.store().catalog().get(oid).await?.database.name.clone())),
            None => None,
        };
        [&progress.bytes, &progress.total_bytes].into_iter().for_each(|count| count.store(0, Ordering::Relaxed));
        let BackupTask { standalone, rate, .. } = *self.task;
        let (job, previous) = (self.running.attempt(), self.newest.as_ref());
        let request = Request { job, database, previous, at, full, standalone, skips_empty, rate };
        let began = std::time::Instant::now();
        if let Some(created) = Box::pin(backup::create(engine.client(), &self.repository, request, progress)).await? {
            telemetry::metrics::JobKind::Backup.histogram().observe(began.elapsed());
            self.newest = Some(created);
        }
        Ok(())
    }

    fn describe(&self, job: &mut Job) {
        if let Some(newest) = &self.newest {
            (job.as_of, job.is_full, job.bytes, job.total_bytes) =
                (newest.until, newest.is_full(), newest.bytes(), newest.bytes());
        }
        job.error = None;
    }

    /// A new chain begins at the very timestamp at which the last one ends, so every time between them can be restored.
    async fn follow(&mut self, schedule: Schedule) -> SqlResult<()> {
        let (client, job) = (self.running.engine.client(), &self.running.job);
        // A schedule that has made a backup and is taken over keeps its rhythm.
        let (mut last_ms, mut full) = (Timestamp(job.as_of).millis(), self.task.full && job.as_of == 0);
        loop {
            let waits_ms = (last_ms + schedule.every_ms).saturating_sub(client.timestamp().await?.millis());
            tokio::time::sleep(Duration::from_millis(waits_ms)).await;
            self.running.update(|job| job.state = JobState::Running).await?;
            let at = backup::timestamp(client).await?;
            last_ms = at.timestamp().millis();
            let is_recent =
                self.newest.as_ref().is_some_and(|newest| last_ms < Timestamp(newest.until).millis() + IDLE_MS);
            let is_due = |newest: &Manifest| last_ms >= newest.chain_start().millis() + schedule.full_every_ms;
            self.create(&at, std::mem::take(&mut full), is_recent && !self.newest.as_ref().is_some_and(is_due)).await?;
            if self.newest.as_ref().is_some_and(is_due) {
                self.create(&at, true, false).await?;
            }
            let has_new_chain = self.newest.as_ref().is_some_and(|newest| newest.chain_start() == at.timestamp());
            drop(at);
            if let Some(retention_ms) = schedule.retention_ms.filter(|_| has_new_chain) {
                self.repository.prune(Timestamp::from_millis(last_ms.saturating_sub(retention_ms))).await?;
            }
            let wait = |job: &mut Job| {
                self.describe(job);
                (job.state, job.since_ms) = (JobState::Waiting, Timestamp(job.as_of).millis());
            };
            self.running.update(wait).await?;
        }
    }
}
