//! Runs the jobs that are stored in the cluster: backups, schedules, restores and subscriptions. Also deletes expired rows.
//!
//! Every node looks for jobs that nobody has claimed, so one goes on elsewhere when its node is lost. Each kind can start again
//! at any moment: a backup's manifest and a restore's catalog are written last, and a subscription commits its position with
//! its rows. Each job has its own task, and runs for as long as its owner has the rights for it.

#![allow(clippy::disallowed_methods, reason = "jobs tell the time; nothing here is applied by a state machine")]

mod backups;
mod expiry;
mod owner;
mod restores;
mod runner;
mod subscription;

use std::{collections::HashMap, time::Duration};

use catalog_store::{
    jobs::Job,
    records::{self, Record},
};
pub use expiry::expire_rows;
use session::{Engine, FailureStreak};
use sql_error::{SqlError, SqlResult};
use tokio::task::JoinSet;

/// Time between two looks at the jobs.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
/// How long a new job is left to the node that has made it: its client may mean a directory of that machine.
const HEAD_START_MS: u64 = 5_000;
/// Jobs that are shown after their end.
const ENDED_MAX: usize = 100;

/// Runs this node's share of the jobs until it is dropped.
#[boxed::future]
pub async fn run(engine: Engine) {
    let (mut runners, mut running) = (JoinSet::new(), HashMap::new());
    let (mut looks, mut failures) = (FailureStreak::default(), HashMap::<u64, FailureStreak>::new());
    loop {
        let jobs = startable(&engine).await;
        looks.note("could not look for jobs", &jobs);
        if let Ok(jobs) = jobs {
            failures.retain(|id, _| jobs.contains(id));
            for id in jobs {
                if !running.values().any(|known| *known == id) {
                    running.insert(runners.spawn(runner::run(engine.clone(), id)).id(), id);
                }
            }
        }
        tokio::select! {
            () = engine.store().job_added.notified() => {}
            () = tokio::time::sleep(LOOK_INTERVAL) => {}
        }
        while let Some(ended) = runners.try_join_next_with_id() {
            let (task, result) =
                ended.unwrap_or_else(|panicked| (panicked.id(), Err(SqlError::internal(panicked.to_string()))));
            if let Some(id) = running.remove(&task) {
                failures.entry(id).or_default().note(&format!("job {id} has stopped on this node"), &result);
            }
        }
    }
}

/// The jobs that this node may try to claim. Forgets those that have ended longest ago.
async fn startable(engine: &Engine) -> SqlResult<Vec<u64>> {
    let client = engine.client();
    let (jobs, mut ended): (Vec<_>, Vec<_>) = Job::all(client).await?.into_iter().partition(|job| job.task.is_some());
    ended.sort_by_key(|job| std::cmp::Reverse(job.since_ms));
    for job in ended.iter().skip(ENDED_MAX) {
        records::update::<Job>(client, &job.name(), |_| Ok(None)).await?;
    }
    if jobs.is_empty() {
        return Ok(Vec::new());
    }
    let now_ms = client.timestamp().await?.millis();
    let is_free = |job: &Job| job.node == client.node() || job.attempt > 0 || now_ms > job.since_ms + HEAD_START_MS;
    Ok(jobs.iter().filter(|job| job.state.needs_runner() && is_free(job)).map(|job| job.id).collect())
}
